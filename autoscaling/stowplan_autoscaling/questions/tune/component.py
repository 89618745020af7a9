"""Give the advice its reasons as comments, and add the post-renderers for Flux's Helm releases."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from stowplan_autoscaling.cosim.edits.candidate import object_of
from stowplan_autoscaling.cosim.edits.edit import Object, ObjectEdit
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.workloads.managers import Release, release_of
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.questions.patches.component import Components, commented, components_of, manifest_of
from stowplan_autoscaling.questions.patches.fields import combined
from stowplan_autoscaling.questions.patches.patches import patches_of
from stowplan_autoscaling.questions.patches.targets import target_of
from stowplan_autoscaling.questions.patches.undo import Prediction

from .changes import Change
from .result import ChangeReport, TuningReport
from .wording import BY_HAND, COVERAGE, ELSEWHERE, notes


def component_of(
    changes: Sequence[Change], report: TuningReport, objects: Sequence[Manifest], prediction: Prediction | None = None
) -> Components:
    """Return the patches of the advice and their undo. `objects` are all objects of the cluster."""
    reports = {(change.subject, change.edits): change for change in report.changes}
    explained, by_hand = [], []
    for change in changes:
        advice = reports[change.subject, change.edits]
        explained += [edit._replace(source="\n".join(_comment(advice))) for edit in change.patches]
        if not change.patches:
            by_hand.append(f"{advice.subject}: {advice.text}")
    edits = combined(explained)
    header = [report.summary]
    header += [
        f"{title}: {item}"
        for title, items in notes(report)
        if title in {BY_HAND, ELSEWHERE, COVERAGE}
        for item in items
    ]
    cluster = [manifest.ref for manifest in objects]
    components = components_of(
        edits, cluster, header, objects=list(map(object_of, objects)), by_hand=by_hand, unpatched=by_hand,
        prediction=prediction,
    )  # fmt: skip
    components.patches.update(_post_renderers(edits))
    return components


def _post_renderers(edits: Sequence[ObjectEdit]) -> Iterator[tuple[str, bytes]]:
    rendered: dict[Release, list[Object]] = defaultdict(list)
    for _, old, new in edits:
        if old is not None and (release := release_of(old)) and release.is_flux:
            target = target_of(manifest_of(old), may_be_bare=True)
            rendered[release] += [
                {"target": target, "patch": dumped(body).decode()} for _, body in patches_of(old, new)
            ]
    for release, patches in rendered.items():
        comment = [f"Append this entry to spec.postRenderers of the {release.described}."]
        yield release.file, commented(comment, [{"kustomize": {"patches": patches}}])


def _comment(change: ChangeReport) -> Iterator[str]:
    yield f"{change.subject}: {change.text}"
    share = "This is a repair." if change.is_repair else f"Share of the saving: {change.share:.0%}."
    yield f"{change.reason} {share} {change.manual}"
