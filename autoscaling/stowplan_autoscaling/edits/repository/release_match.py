"""Find the release of a cluster that a values file belongs to. One chart often serves several."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from stowplan_autoscaling.edits.edit import Object
from stowplan_autoscaling.edits.helm_releases import HelmReleases, ReleaseRecord, WorkloadRecord, workload_record
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.spec.errors import some_of

from .charts import Chart
from .kustomizations import readable_documents
from .rendering import RenderError
from .values import same_resources, walk

_IMAGE_KEYS: Final = frozenset({"image", "repository"})


class NoReleaseError(Exception):
    """No release of the cluster, or more than one, may be that of a values file."""


class _Match(NamedTuple):
    """A release, the chart with its names, the workloads that this renders, and how many settings of them differ."""

    release: ReleaseRecord
    chart: Chart
    workloads: dict[Key, WorkloadRecord]
    differences: int


def as_installed(chart: Chart, helm: HelmReleases) -> Chart:
    """Return a chart with the names of the release that it fits best. Raises NoReleaseError, RenderError, OSError."""
    names = chart.names
    labelled = [release for release in helm.releases if any(own.chart in names for own in release.workloads)]
    candidates = labelled or [release for release in helm.releases if not any(own.chart for own in release.workloads)]
    if candidates:
        images = _images_of(_workloads_in(_named(chart, candidates[0]).render({})).values())
        # Any chart renders a Deployment with any release's name, so an image must agree too. Only where a chart has
        # one release and the file names no image may a pipeline set it.
        if len(labelled) != 1 or _names_an_image(chart, images):
            candidates = [release for release in candidates if images & _images_of(release.workloads)]
    running = {workload.target for release in helm.releases for workload in release.workloads}
    matches = sorted(_matches(chart, candidates, running), key=lambda match: match.differences)
    if not matches:
        raise NoReleaseError("no Helm release of the cluster has the workloads and images that it renders")
    best = matches[0]
    # Labels can split one release into several, whose workloads are then all rendered together.
    rivals = [
        str(match.release)
        for match in matches[1:]
        if match.differences == best.differences and not _shared(match.release, best.workloads)
    ]
    if rivals:
        raise NoReleaseError(f"it fits the releases {some_of([str(best.release), *rivals])} equally well")
    return best.chart


def _matches(chart: Chart, releases: Sequence[ReleaseRecord], running: set[Key]) -> Iterator[_Match]:
    """Yield the releases of which the chart renders a workload. Raises RenderError if it renders for none."""
    errors = []
    for release in releases:
        named = _named(chart, release)
        try:
            workloads = _workloads_in(named.render({}))
        except RenderError as error:
            errors.append(error)
            continue
        if shared := _shared(release, workloads):
            differences = sum(_differences(own, workloads[own.target]) for own in shared)
            yield _Match(release, named, workloads, differences + len(workloads.keys() - running))
    if errors and len(errors) == len(releases):
        raise errors[0]


def _named(chart: Chart, release: ReleaseRecord) -> Chart:
    return replace(chart, release=release.name, namespace=release.namespace)


def _workloads_in(objects: Sequence[Object]) -> dict[Key, WorkloadRecord]:
    return {workload.target: workload for workload in map(workload_record, objects) if workload is not None}


def _shared(release: ReleaseRecord, rendered: dict[Key, WorkloadRecord]) -> list[WorkloadRecord]:
    return [workload for workload in release.workloads if workload.target in rendered]


def _images_of(workloads: Iterable[WorkloadRecord]) -> set[str]:
    """Return the images without their registries and tags, which a pipeline often sets."""
    return {_image_name(container.image) for workload in workloads for container in workload.containers.values()}


def _names_an_image(chart: Chart, images: set[str]) -> bool:
    """Return whether the last values file sets one of these images."""
    values = walk(readable_documents(chart.values_files[-1]))
    return any(_IMAGE_KEYS.intersection(path) and _image_name(str(value)) in images for path, value in values)


def _image_name(image: str) -> str:
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _differences(running: WorkloadRecord, rendered: WorkloadRecord) -> int:
    found = len(running.containers.keys() ^ rendered.containers.keys())
    if rendered.replicas is not None and rendered.replicas != running.replicas:
        found += 1
    for name in running.containers.keys() & rendered.containers.keys():
        own, other = running.containers[name], rendered.containers[name]
        found += sum((own.image != other.image, not same_resources(own.resources, other.resources)))
    return found
