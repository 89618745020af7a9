"""Find a container's resources among the values of a Flux HelmRelease. Its chart is not at hand, so go by value."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.edits.edit import Object, written_key
from stowplan_autoscaling.edits.fields import value_at, with_field
from stowplan_autoscaling.edits.helm_releases import HelmReleases, ReleaseRecord
from stowplan_autoscaling.edits.undo import ObjectRecord
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.loading.owners import at, entries

from .places import Field
from .rendering import shown_path
from .selection import Selection
from .values import FieldPath, Rendered, same_resources, values_of, walk

_VALUES: Final = ("spec", "values")


class FluxValues:
    """The HelmReleases that a folder renders, and what the cluster runs for them."""

    def __init__(self, rendered: Rendered, helm: HelmReleases, file_with: Callable[[Key], Path]) -> None:
        self._rendered, self._file_with = rendered, file_with
        self._installed = [release for release in helm.releases if release.flux is not None]
        self._by_workload = {workload.target: release for release in self._installed for workload in release.workloads}

    def holds(self, record: ObjectRecord) -> bool:
        """Return whether the folder has the HelmRelease of a workload, or of an autoscaler's workload."""
        release = self._release_of(record)
        return release is not None and bool(self._manifests_of(release))

    def offer(self, record: ObjectRecord, selection: Selection) -> None:
        """Give a selection the advice for an object that it `holds`."""
        release = self._release_of(record)
        if release is None:
            return
        manifests = self._manifests_of(release)
        manifest = manifests[0]
        by_hand = f"Set it in the values of {release.flux} in {shown_path(self._file_with(written_key(manifest)))}"
        for value in values_of(record):
            if value.container is None:
                selection.leave(value, f"{by_hand}. Only requests and limits can be found without the chart")
            elif doubt := self._doubt_about(release, manifests, record.target):
                selection.leave(value, f"{by_hand}. {doubt}")
            else:
                blocks = _blocks_for(release, record, value.container, manifest)
                if _has_twin(release, record.target, value.container):
                    selection.leave(value, f"{by_hand}. Another container of the release has the same resources")
                elif len(blocks) > 1:
                    selection.leave(value, f"{by_hand}. Several blocks of its values equal the container's resources")
                elif not blocks:
                    selection.leave(value, f"{by_hand}. No block of its values equals the resources in the cluster")
                elif _is_disabled(manifest, blocks[0]):
                    selection.leave(value, f"{by_hand}. The only block that equals its resources is not enabled")
                else:
                    selection.consider(record, value, Field(manifest, (*blocks[0], *value.edit.path[-2:])))

    def _release_of(self, record: ObjectRecord) -> ReleaseRecord | None:
        if not record.scales:
            return self._by_workload.get(record.target)
        scaled = record.target.namespace, record.scales
        return next((release for key, release in self._by_workload.items() if key[1:] == scaled), None)

    def _manifests_of(self, release: ReleaseRecord) -> list[Object]:
        """Return a release's HelmRelease. One in a repository often gets its namespace when it is applied."""
        if release.flux is None:
            return []
        return self._rendered.named(release.flux) or self._rendered.named(release.flux._replace(namespace=""))

    def _doubt_about(self, release: ReleaseRecord, manifests: list[Object], workload: Key) -> str:
        """Return why an edit of the values might not size this workload, or an empty string."""
        key = written_key(manifests[0])
        if len(manifests) > 1:
            return "The folder defines it more than once"
        if len({other.flux for other in self._installed if other.flux and other.flux.name == key.name}) > 1:
            if key != release.flux:
                return "The manifest has no namespace, and several namespaces have a HelmRelease of this name"
        patches = [text for _, text in walk(at(manifests[0], "spec").get("postRenderers")) if isinstance(text, str)]
        if any("resources" in text for text in patches):
            return f"Its postRenderers may set the resources of {workload.name}"
        sources = entries(at(manifests[0], "spec"), "valuesFrom")
        if any("resources" in str(source.get("targetPath")) for source in sources):
            return f"A targetPath of its valuesFrom may set the resources of {workload.name}"
        return ""


def _resources_of(release: ReleaseRecord) -> Mapping[tuple[Key, str], Any]:
    return {
        (workload.target, name): container.resources
        for workload in release.workloads
        for name, container in workload.containers.items()
    }


def _has_twin(release: ReleaseRecord, workload: Key, container: str) -> bool:
    """Return whether another container of a release has the same resources, and so may get them from one block."""
    resources = _resources_of(release)
    own = resources.get((workload, container))
    return bool(own) and sum(same_resources(own, other) for other in resources.values()) > 1


def _blocks_for(release: ReleaseRecord, record: ObjectRecord, container: str, manifest: Object) -> list[FieldPath]:
    """Return the blocks of the values that equal a container's resources, with or without the advice."""
    running = _resources_of(release)
    today = advised = running.get((record.target, container))
    if found := _blocks_equal_to(today, manifest):
        return found
    # Until Flux has synced a merge, only its result is there. But that block may be another container's.
    for value in values_of(record):
        if value.container == container:
            advised = with_field(advised, value.edit.path[-2:], value.edit.new)
    if any(same_resources(advised, other) for other in running.values()):
        return []
    return _blocks_equal_to(advised, manifest)


def _blocks_equal_to(resources: Any, manifest: Object) -> list[FieldPath]:
    """Return the paths of the values that have these resources. Having none is no sign of belonging together."""
    if same_resources(resources, {}):
        return []
    return [path for path, block in walk(at(manifest, *_VALUES), _VALUES) if same_resources(block, resources)]


def _is_disabled(manifest: Object, block: FieldPath) -> bool:
    """Return whether a block lies in a part of the values that says `enabled: false`."""
    return any(at(value_at(manifest, block[:depth])).get("enabled") is False for depth in range(len(block)))
