"""Find the release of a cluster that a values file belongs to. One chart often serves several."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.patches.helm_releases import (
    HelmReleases,
    ReleaseRecord,
    WorkloadRecord,
    workload_record,
)

from .charts import DEFAULTS_FILE, Chart
from .kustomizations import readable_documents
from .rendering import RenderError
from .values import same_resources, walk

_IMAGE_KEYS: Final = frozenset({"image", "repository"})
_NAME_ONE: Final = "Name one with --helm-release"


class NoReleaseError(Exception):
    """No release of the cluster, or more than one, may be that of a values file. The text ends with the remedy."""


class _Match(NamedTuple):
    """A release, the chart with its names, the workloads that this renders, and how many settings of them differ."""

    release: ReleaseRecord
    chart: Chart
    workloads: dict[Key, WorkloadRecord]
    differences: int


class Installed(NamedTuple):
    """A chart with the names of its release, and the number of releases that this was chosen from."""

    chart: Chart
    choices: int


def as_installed(chart: Chart, file: Path, helm: HelmReleases) -> Installed:
    """Return the release that a chart with a values `file` fits best. Raises NoReleaseError, RenderError, OSError."""
    names = chart.names
    labelled = [release for release in helm.releases if any(own.chart in names for own in release.workloads)]
    candidates = labelled or [release for release in helm.releases if not any(own.chart for own in release.workloads)]
    images = _images_of(_workloads_in(chart.render({})).values())
    # Any chart renders a Deployment with any release's name, so the images must agree too. Only where a chart has
    # one release and the file names no image may a pipeline set it.
    needs_images = len(labelled) != 1 or _names_an_image(chart.values_files[-1], images)
    if needs_images:
        candidates = [release for release in candidates if _runs_one_of(release, images, chart.release)]
    running = {workload.target for release in helm.releases for workload in release.workloads}
    matches = [match for match in _matches(chart, candidates, running) if not needs_images or _has_its_images(match)]
    if not matches:
        cause = "no Helm release of the cluster has the workloads and images that it renders"
        raise NoReleaseError(f"{cause}. {_NAME_ONE}")
    best = min(matches, key=lambda match: match.differences)
    # Labels can split one release into several, whose workloads are then all rendered together.
    rivals = [match for match in matches if not _shared(match.release, best.workloads)]
    if equals := [match.release for match in rivals if match.differences == best.differences]:
        raise NoReleaseError(f"it fits the releases {_listed(best.release, *equals)} equally well. {_NAME_ONE}")
    if file == chart.folder / DEFAULTS_FILE:
        own_name = chart.name
        users = [release for release in labelled if any(own.chart == own_name for own in release.workloads)]
        if others := [release for release in users if not _shared(release, best.workloads)]:
            raise NoReleaseError(
                f"it has the defaults of the releases {_listed(best.release, *others)}. Give each a values file. "
                "If only one is installed from this folder, name it with --helm-release"
            )
    return Installed(best.chart, 1 + len(rivals))


def _listed(*releases: ReleaseRecord) -> str:
    return some_of([str(release) for release in releases])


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


def _runs_one_of(release: ReleaseRecord, images: set[str], placeholder: str) -> bool:
    """Return whether a release has one of the images, which were rendered with a `placeholder` for its name."""
    return any(image.replace(placeholder, release.name) in _images_of(release.workloads) for image in images)


def _has_its_images(match: _Match) -> bool:
    """Return whether each container has its rendered image. One is not enough, since programs share sidecars."""
    for running in _shared(match.release, match.workloads):
        rendered = match.workloads[running.target].containers
        for name, container in running.containers.items():
            if name in rendered and _image_name(container.image) != _image_name(rendered[name].image):
                return False
    return True


def _names_an_image(file: Path, images: set[str]) -> bool:
    """Return whether a values file sets one of these images."""
    values = walk(readable_documents(file))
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
