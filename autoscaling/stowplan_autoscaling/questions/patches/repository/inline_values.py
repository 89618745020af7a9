"""Find a container's resources among the inline values of a Flux HelmRelease or an Argo CD Application."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.edit import Identity, Object, written_key
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.workloads.managers import APPLICATION, HELM_RELEASE
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.fields import value_at, with_field
from stowplan_autoscaling.questions.patches.helm_releases import ContainerRecord, HelmReleases
from stowplan_autoscaling.questions.patches.helm_values import (
    Block,
    Match,
    ValuesMatcher,
    amounts_in,
    blocks_in,
    is_in_name,
)
from stowplan_autoscaling.questions.patches.undo import ObjectRecord

from .places import Field
from .rendering import shown_path
from .selection import Selection
from .values import AdvisedValue, Rendered, is_higher, same_resources, values_of, walk

_TOP_LEVEL: Final = ("values", "valuesObject")

_Containers = dict[str, ContainerRecord]


class InlineValues:
    """The HelmReleases and Applications that a folder renders, and what the cluster runs for each such installer."""

    def __init__(self, rendered: Rendered, helm: HelmReleases, file_with: Callable[[Key], Path]) -> None:
        self._rendered, self._file_with = rendered, file_with
        # An Application without inline resources leaves its workloads to the manifests or values files that it names.
        self._applications = [value for value in rendered.objects if any(_helm_sources(value)) and _blocks_of(value)]
        self._workloads: dict[Key, dict[Key, _Containers]] = defaultdict(dict)
        self._installers: dict[Key, Key] = {}
        for release in helm.releases:
            if installer := release.flux or release.application:
                for workload in release.workloads:
                    self._workloads[installer][workload.target] = workload.containers
                    self._installers[workload.target] = installer

    def holds(self, record: ObjectRecord) -> bool:
        """Return whether the folder has the installer of a workload, or of an autoscaler's workload."""
        installer = self._installer_of(record)
        return installer is not None and bool(self._manifests_of(installer))

    def offer(self, record: ObjectRecord, selection: Selection) -> None:
        """Give a selection the advice for an object that it `holds`."""
        installer = self._installer_of(record)
        if installer is None:
            return
        manifests, workloads = self._manifests_of(installer), self._workloads[installer]
        manifest = manifests[0]
        blocks = _blocks_of(manifest)
        matcher = ValuesMatcher(blocks, workloads)
        by_hand = f"Set it in the values of {installer} in {shown_path(self._file_with(written_key(manifest)))}"
        for value in values_of(record):
            if value.container is None:
                selection.leave(value, f"{by_hand}. Only requests and limits can be found without the chart")
                continue
            place = record.target, value.container
            match = matcher.matches.get(place) or _merged_already(record, value.container, blocks, workloads)
            if doubt := self._doubt_about(installer, manifests, record.target):
                selection.leave(value, f"{by_hand}. {doubt}")
            elif match is None:
                selection.leave(value, f"{by_hand}. {matcher.doubts[place]}")
            elif place in matcher.matches and (doubt := _doubt_about_edit(value, match, workloads[record.target])):
                selection.leave(value, f"{by_hand}. {doubt}")
            else:
                path = *match.block.path, *value.edit.path[-2:]
                has_text = any(at(helm, "values") for _, helm in _helm_sources(manifest))
                selection.consider(record, value, Field(manifest, path, can_be_added=not has_text))

    def _installer_of(self, record: ObjectRecord) -> Key | None:
        if not record.scales:
            return self._installers.get(record.target)
        scaled = record.target.namespace, record.scales
        return next((installer for key, installer in self._installers.items() if key[1:] == scaled), None)

    def _manifests_of(self, installer: Key) -> list[Object]:
        """Return an installer's manifests. One in a repository often gets its namespace when it is applied."""
        if installer.kind == "HelmRelease":
            return self._rendered.named(installer) or self._rendered.named(installer._replace(namespace=""))
        # Workloads name the namespace of their Application only if it is not that of Argo CD.
        named = [value for value in self._applications if written_key(value).name == installer.name]
        if not installer.namespace:
            return named
        return [value for value in named if written_key(value).namespace in {installer.namespace, ""}]

    def _doubt_about(self, installer: Key, manifests: list[Object], workload: Key) -> str:
        """Return why an edit of the values might not size this workload, or an empty string."""
        key, spec = written_key(manifests[0]), at(manifests[0], "spec")
        if len(manifests) > 1:
            return "The folder defines it more than once"
        namesakes = [other for other in self._workloads if (other.kind, other.name) == (key.kind, key.name)]
        if len(namesakes) > 1 and key != installer:
            return f"The manifest may be another one, since several namespaces have {key.kind}s of this name"
        if (destination := at(spec, "destination").get("namespace")) and destination != workload.namespace:
            return f"Its destination is the namespace {destination}"
        if any("resources" in text for _, text in walk(spec.get("postRenderers")) if isinstance(text, str)):
            return f"Its postRenderers may set the resources of {workload.name}"
        if any("resources" in str(source.get("targetPath")) for source in entries(spec, "valuesFrom")):
            return f"A targetPath of its valuesFrom may set the resources of {workload.name}"
        for _, helm in _helm_sources(manifests[0]):
            if any("resources" in str(parameter.get("name")) for parameter in entries(helm, "parameters")):
                return f"Its Helm parameters may set the resources of {workload.name}"
        return ""


def with_parsed_values(manifest: Object) -> Object:
    """Return an Application with a mapping in place of the text in `helm.values`, and any other object as it is."""
    for path, helm in list(_helm_sources(manifest)):
        if isinstance(text := helm.get("values"), str):
            with suppress(InputError):
                documents = list(read_yaml(text.encode(errors="replace"), "", is_lenient=True))
                if len(documents) == 1 and at(documents[0].value):
                    manifest = with_field(manifest, (*path, "values"), documents[0].value)
    return manifest


def _helm_sources(manifest: Object) -> Iterator[tuple[tuple[str | int, ...], Object]]:
    """Yield the field `helm` of each source of an Application, with its path. `sources` overrides `source`."""
    if Identity.of(manifest)[:2] != APPLICATION:
        return
    count = len(entries(at(manifest, "spec"), "sources"))
    paths: list[tuple[str | int, ...]] = [("spec", "sources", index, "helm") for index in range(count)]
    for path in paths or [("spec", "source", "helm")]:
        yield path, at(value_at(manifest, path))


def _blocks_of(manifest: Object) -> list[Block]:
    if Identity.of(manifest)[:2] == HELM_RELEASE:
        return list(blocks_in(at(manifest, "spec", "values"), ("spec", "values")))
    blocks: list[Block] = []
    for path, helm in _helm_sources(manifest):
        # Argo CD ignores `values` if there is a `valuesObject`.
        field = "values" if helm.get("valuesObject") is None else "valuesObject"
        blocks += blocks_in(helm.get(field), (*path, field))
    return blocks


def _merged_already(
    record: ObjectRecord, container: str, blocks: list[Block], workloads: dict[Key, _Containers]
) -> Match | None:
    """Return the match of a container whose advice is in the values, and is not synced to the cluster yet."""
    containers = workloads[record.target]
    advised = containers[container].resources
    for value in values_of(record):
        if value.container == container:
            advised = with_field(advised, value.edit.path[-2:], value.edit.new)
    synced = containers | {container: replace(containers[container], resources=advised)}
    match = ValuesMatcher(blocks, workloads | {record.target: synced}).matches.get((record.target, container))
    changed = amounts_in(advised).items() - amounts_in(containers[container].resources).items()
    return match if match and changed <= match.block.amounts.items() else None


def _doubt_about_edit(value: AdvisedValue, match: Match, containers: _Containers) -> str:
    """Return why a value must not be written into the block that matches its container, or an empty string."""
    resources, edit = containers[match.container].resources, value.edit
    if match.block.amounts != amounts_in(resources):
        # A few common amounts may be equal by chance, so the block's key has to fit too.
        key = match.block.keys[-2]
        if not (key in _TOP_LEVEL or is_in_name(key, match.workload.name) or is_in_name(key, match.container)):
            return "No block of its values equals all of the resources in the cluster"
        if edit.old is not None and edit.keys[-2:] not in match.block.amounts:
            return "The present amount is not among them, and may be a default of the chart"
    is_lower_limit = edit.keys[-2] == "limits" and not is_higher(edit.new, edit.old)
    for follower in match.followers:
        if is_lower_limit or not same_resources(resources, containers[follower].resources):
            return f"The init container {follower} may get it too, and what that needs is not known"
    return ""
