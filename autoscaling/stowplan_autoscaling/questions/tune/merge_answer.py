"""Build the answer after a merge, which is about what was edited."""

from __future__ import annotations

import math
import os
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.blocks import Answer, Block, Cell, Column, Listing, Paragraph, Table
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.loading.workloads.managers import Release
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.patches.fields import shown_field
from stowplan_autoscaling.questions.patches.repository.kustomizations import git_root
from stowplan_autoscaling.questions.patches.repository.rendering import shown_path
from stowplan_autoscaling.questions.patches.repository.values import AdvisedValue, Merge

from .answer import CONTAINER, about_cost, job_savings_of, remarks_of, repairs_of
from .result import ContainerAdvice, TuningReport
from .rules import CPU, MEMORY
from .settings import quantity

_LINES: Final = 40
_CONTAINERS: Final = 8
_ITEMS: Final = 5
_LONGEST_NAMES: Final = 60
_MIB: Final = 2**20


def merge_answer(merge: Merge, report: TuningReport | None = None) -> Answer:
    """Return what a merge edited and what it left. With the advice's `report`, add the usage and its remarks."""
    doubts = [sentence(text) for text in merge_warnings(merge)]
    blocks: list[Block] = [Paragraph(merge_headline(merge), "headline")]
    repairs: list[Block] = []
    remarks: list[Block] = [Listing("Not certain", doubts)]
    if report is not None:
        report = _without_notes_on_held_releases(RealNames(report.rollouts).view(report), merge)
        repairs = [repairs_of(report), job_savings_of(report)]
        remarks = remarks_of(report, doubts)
        if merge.edited and (report.trade_offs or (merge.prediction is None and not not_edited(merge))):
            blocks.append(Paragraph(f"{report.headline} {about_cost(report)}".strip(), is_apart=True))
    others = [edited.value.text for edited in merge.edited if not _is_request(edited.value)]
    blocks += [
        _requests(merge, report),
        Listing("Other edits", [*others, *merge.removed], most=_ITEMS),
        *repairs,
        Listing(f"Also part of {_other_overlays(merge)}", list(map(shown_path, _shared_files(merge))), most=3),
        Listing("Not edited", [sentence(text) for text in not_edited(merge)], most=_ITEMS, least=3),
        *remarks,
        Listing("Edited values", merge.merged, is_folded=True),
        step_after(merge),
    ]
    return Answer("merged advice", blocks, lines=_LINES)


def merge_headline(merge: Merge) -> str:
    """Return what was edited, and what that saves."""
    targets = _names(merge.targets)
    if not merge.changed and merge.doubt:
        return "Nothing was edited, since a run of the advice showed harm."
    if not merge.changed:
        cause = (
            f"none of the new advice fits {targets}" if not_edited(merge) else f"there is no new advice for {targets}"
        )
        return f"Nothing was edited, since {cause}."
    if merge.shared:
        shared = _shared_files(merge)
        if len(merge.changed) == 1:
            subject = "the edited file is"
        else:
            subject = f"{len(shared)} of the {len(merge.changed)} edited files {'is' if len(shared) == 1 else 'are'}"
        edits = f"Caution: {subject} also part of {_other_overlays(merge)}."
    elif merge.edited:
        edits = f"Edited {counted(len(merge.edited), 'value')} in {counted(len(merge.changed), 'file')}."
    else:
        edits = f"Edited {counted(len(merge.changed), 'file')}."
    return f"{edits} {_saving(merge)}".rstrip()


def not_edited(merge: Merge) -> list[str]:
    """Return the advice that is left for a person. One line names the objects that no target holds."""
    left = [merge.doubt, *merge.left] if merge.doubt else merge.left
    if not merge.absent:
        return left
    names = some_of(list(map(str, merge.absent)), 10)
    verb = "is" if len(merge.absent) == 1 else "are"
    absent = f"{names} {verb} not defined in {_names(merge.targets)}. That advice is in patches/ of the results"
    return [absent, *left]


def merge_warnings(merge: Merge) -> list[str]:
    """Return what the merge could not check."""
    if not merge.unrendered:
        return merge.warnings
    names = some_of([f"{key.kind} {key.name}" for key in dict.fromkeys(merge.unrendered)])
    found = f"the values of {names} were found by their amounts, and were not rendered with the chart"
    return [found, *merge.warnings]


def _shared_files(merge: Merge) -> list[Path]:
    return sorted({file for files in merge.shared.values() for file in files})


def _other_overlays(merge: Merge) -> str:
    """Name the overlays that an edit reaches too, or the one folder beside the targets that has them all."""
    if not merge.shared:
        return ""
    common = Path(os.path.commonpath(list(merge.shared)))
    is_apart = not any(target.is_relative_to(common) for target in merge.targets)
    return _names([common] if is_apart else list(merge.shared))


def _saving(merge: Merge) -> str:
    if merge.doubt:
        return "Only repairs were merged, since a run of the advice showed harm."
    prediction = merge.prediction
    if prediction is None or not merge.edited:
        return "Some of the advice is not edited." if not_edited(merge) else ""
    amount = f"about {money(abs(prediction.saving), prediction.currency)} a month"
    if prediction.cost:
        amount += f" ({abs(prediction.saving) / prediction.cost:.0%})"
    verb = "save" if prediction.saving >= 0 else "add"
    if not_edited(merge):
        return f"That is only a part of the advice, all of which would {verb} {amount}."
    return f"The edits would {verb} {amount} in this cluster."


def _requests(merge: Merge, report: TuningReport | None) -> Table:
    """Return a row for each container whose requests were edited, in the order of the report."""
    edits: dict[tuple[Key, str], dict[str, str]] = defaultdict(dict)
    for edited in merge.edited:
        value = edited.value
        if _is_request(value) and value.container is not None:
            change = f"{shown_field(value.edit.old)} → {shown_field(value.edit.new)}"
            edits[value.target, value.container][value.edit.keys[-1]] = change
    columns = [CONTAINER, Column("CPU request", "value"), Column("Memory request", "value")]
    known: dict[tuple[Key, str], list[str]] = {}
    if report is not None:
        columns += [Column("CPU p95", "figure"), Column("Memory peak", "figure")]
        known = {(Key.parse(row.workload), row.container): _today(row) for row in report.containers}
    containers, rows = list(known | edits), []
    for workload, container in containers:
        if own := edits.get((workload, container)):
            is_alone = sum(other == workload for other, _ in containers) == 1
            cpu, memory, *usage = known.get((workload, container), ["-"] * (len(columns) - 1))
            name = workload.path if is_alone else f"{workload.path} {container}"
            rows.append([Cell(text) for text in (name, own.get(CPU, cpu), own.get(MEMORY, memory), *usage)])
    title = f"Edited in {_names(list(dict.fromkeys(edited.target for edited in merge.edited)))}"
    return Table(title, columns, rows, most=_CONTAINERS, is_plain=True)


def _today(row: ContainerAdvice) -> list[str]:
    """Return a container's requests of CPU and memory, and its usage of both."""
    peak = math.ceil(row.memory.usage / _MIB) * _MIB
    amounts = (CPU, row.cpu.request), (MEMORY, row.memory.request), (CPU, row.cpu.usage), (MEMORY, peak)
    return [quantity(resource, amount) if amount else "-" for resource, amount in amounts]


def _is_request(value: AdvisedValue) -> bool:
    return value.container is not None and value.edit.keys[-2] == "requests"


def _without_notes_on_held_releases(report: TuningReport, merge: Merge) -> TuningReport:
    """Drop the advice to edit a release by hand, where the merge says what it did with each of its values."""

    def held() -> Iterator[Release]:
        for release in merge.releases:
            yield Release(release.namespace, release.name)
            if release.flux is not None:
                yield Release(release.flux.namespace, release.flux.name, is_flux=True)

    subjects = {release.described for release in held()}
    return replace(report, by_hand=tuple(note for note in report.by_hand if note.subject not in subjects))


def step_after(merge: Merge) -> Paragraph:
    """Return the next step, which is empty if nothing was edited."""
    return Paragraph(_next_step(merge), is_apart=True)


def _next_step(merge: Merge) -> str:
    if merge.new_components:
        return f"Next: add the new component {_names(merge.new_components)} to `components` of your kustomization."
    if not merge.changed:
        return ""
    return "Next: read `git diff`." if git_root(merge.targets[0]) else f"Next: read {some_of(merge.changed)}."


def _names(paths: list[Path]) -> str:
    names = list(map(shown_path, paths))
    return some_of(names, 3 if len(", ".join(names[:3])) <= _LONGEST_NAMES else 1)
