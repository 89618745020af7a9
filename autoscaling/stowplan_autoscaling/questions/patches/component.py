"""Write edits as a Kustomize component whose patches `kubectl` applies too, and the component that undoes them."""

from __future__ import annotations

import re
import shlex
from collections import Counter
from collections.abc import Iterable, Sequence
from textwrap import wrap
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.base.text.kubectl import with_context
from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.cosim.edits.edit import Identity, Object, ObjectEdit, written_key
from stowplan_autoscaling.cosim.edits.groups.offers import offer_for
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.pools.group_objects import is_group_object
from stowplan_autoscaling.cosim.loading.workloads.managers import place_to_edit, release_of, service_among
from stowplan_autoscaling.inputs.ecosystem.clouds.records import Service
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import Key
from stowplan_scheduler.config.schema import API_VERSION, CONFIGURATION_KIND

from .groups.instructions import APPENDS, instructions_for
from .groups.steps import SCRIPT_FILE, script_of
from .patches import Patch, patches_of
from .rollback import rollback_of
from .targets import MARKS, exact_target, with_marks
from .undo import RECORD_FILE, Prediction, record_of

KUSTOMIZATION: Final = "kustomization.yaml"
HEADER: Final = b"# The next run replaces the files of this folder, unless you remove this line.\n"
NODES_FILE: Final = "nodes.yaml"
NODES_NOTE: Final = "Do not apply this file. It describes the nodes to add, for stowplan plan and drill."
UNPATCHED: Final = "stowplan.io/unpatched"
"""This annotation of a component names the parts of its change that --patch does not simulate."""

_LONGEST_NAME: Final = 200
_MOST_MERGED: Final = 500
"""Kustomize compares all pairs of objects after each merge patch (ApplySmPatch), but not after a JSON patch."""
_UNDO: Final = (
    "This component rolls the patches back. Run `stowplan plan --patch` of this folder first. It tells whether the "
    "undo would overwrite later edits and, on a history from after the change, whether the change paid."
)


class Components(NamedTuple):
    """The files of a set of patches and those of its undo, by name."""

    patches: dict[str, bytes]
    undo: dict[str, bytes]


def components_of(
    edits: Sequence[ObjectEdit],
    cluster: Sequence[Key],
    comments: Sequence[str],
    *,
    objects: Sequence[Object] = (),
    by_hand: Sequence[str] = (),
    unpatched: Sequence[str] = (),
    prediction: Prediction | None = None,
) -> Components:
    """Return the files for edits of different objects.

    `by_hand` names the parts of the change that have no patch. `unpatched` are those of them that no file describes.
    `objects` are the cluster's, whose autoscalers decide whether the undo may write replicas.
    """
    edits = [edit for edit in edits if edit.old != edit.new]
    of_groups = offer_for([edit for edit in edits if is_group_object(edit.latest)]).edits
    rollback = rollback_of([*(edit for edit in edits if not is_group_object(edit.latest)), *of_groups], objects)
    by_hand = [*by_hand, *rollback.by_hand]
    undo_comments = [_UNDO, *(f"Roll back by hand: {text}" for text in (*by_hand, *rollback.spared))]
    service = service_among(objects)
    undo = _component(rollback.inverse, cluster, service, undo_comments, is_undo=True)
    undo[RECORD_FILE] = record_of(rollback.edits, undo, by_hand, prediction, cluster, rollback.spared)
    return Components(_component(edits, cluster, service, comments, unpatched), undo)


def _component(
    edits: Sequence[ObjectEdit],
    cluster: Sequence[Key],
    service: Service,
    comments: Sequence[str],
    unpatched: Sequence[str] = (),
    *,
    is_undo: bool = False,
) -> dict[str, bytes]:
    prefers_json = len(edits) > _MOST_MERGED
    namesakes = Counter((key.kind, key.name) for key in {*cluster, *(edit.target for edit in edits)})
    files: dict[str, bytes] = {}
    resources, patches, targets = [], [], []

    def add(manifest: Manifest, own: Iterable[Patch], reasons: Sequence[str]) -> None:
        target = exact_target(manifest, may_be_bare=namesakes[manifest.kind, manifest.name] == 1)
        owner = place_to_edit(manifest.value, service)
        if owner:
            reasons = [
                f"Make this change through {owner}, because the owner of this object would undo a patch.",
                *reasons,
            ]
        elif release := release_of(manifest.value):
            reasons = [
                f"Make this change in the values of {release.described}. A direct patch can make its upgrades fail.",
                *reasons,
            ]
        for number, patch in enumerate(own):
            if number:
                reasons = [*reasons, "Skip this patch if the first patch of this object fails."]
            path = _file_name(manifest, files)
            command = b"" if owner else _patch_command(manifest, patch, path)
            files[path] = command + commented(reasons, patch.body)
            patches.append({"path": path, "target": target})
        targets.append(manifest)

    of_groups = instructions_for([edit for edit in edits if is_group_object(edit.latest)])
    if of_groups.steps:
        files[SCRIPT_FILE] = script_of(of_groups.steps)
        comments = [*comments, f"No patch changes a node group or a managed autoscaler: see {SCRIPT_FILE}."]
        unpatched = [*unpatched, f"the commands of {SCRIPT_FILE}"]
    for deployment, flags in of_groups.patches:
        add(manifest_of(deployment), [flags], [APPENDS])
    for edit in edits:
        if is_group_object(edit.latest):
            continue
        manifest, reasons = manifest_of(edit.latest), edit.source.splitlines()
        if manifest.kind == SCHEDULER:
            note = "This is the scheduler's configuration, which no patch changes. See `stowplan profile --help`."
            configuration = {"apiVersion": API_VERSION, "kind": CONFIGURATION_KIND, "profiles": [edit.latest["spec"]]}
            files[_file_name(manifest, files)] = commented([note], configuration)
            unpatched = [*unpatched, f"the configuration of the scheduler {manifest.name}"]
        elif edit.old is None:
            path = _file_name(manifest, files)
            files[path] = _command("apply", "-f", path) + commented(reasons, edit.new)
            resources.append(path)
        else:
            add(manifest, patches_of(edit.old, edit.new, is_undo=is_undo, prefers_json=prefers_json), reasons)
    component: dict[str, Any] = {
        "apiVersion": "kustomize.config.k8s.io/v1alpha1",
        "kind": "Component",
        "resources": resources,
        "patches": with_marks(patches, targets, cluster),
    }
    if unpatched:
        component["metadata"] = {"annotations": {UNPATCHED: "; ".join(unpatched)}}
    return {KUSTOMIZATION: HEADER + commented([*comments, MARKS] if patches else comments, component), **files}


def manifest_of(value: Object) -> Manifest:
    """Return an object with its kind and name at hand."""
    key, version = written_key(value), str(value["apiVersion"])
    return Manifest(kind=key.kind, api_version=version, namespace=key.namespace, name=key.name, value=value, place="")


def commented(comments: Iterable[str], value: Any) -> bytes:
    """Return a YAML document below comments."""
    lines = [line for text in comments for line in wrap(one_line(text), 116, break_on_hyphens=False)]
    return "".join(f"# {line}\n" for line in lines).encode(errors="replace") + dumped(value)


def _file_name(manifest: Manifest, files: dict[str, bytes]) -> str:
    name = re.sub(r"[^a-z0-9.-]+", "_", manifest.described.lower())[:_LONGEST_NAME]
    return f"{name}_{len(files)}.yaml" if f"{name}.yaml" in files else f"{name}.yaml"


def _patch_command(manifest: Manifest, patch: Patch, path: str) -> bytes:
    resource = f"{manifest.kind.lower()}.{Identity.of(manifest.value).group}".rstrip(".")
    if manifest.api_version == "autoscaling/v1":
        # kubectl would patch the preferred version, which has other fields.
        resource = f"{manifest.kind.lower()}.v1.autoscaling"
    namespace = ["-n", manifest.namespace] if manifest.namespace else []
    if patch.form == "delete":
        return _command("delete", resource, manifest.name, *namespace)
    return _command("patch", resource, manifest.name, *namespace, "--type", patch.form, "--patch-file", path)


def _command(*arguments: str) -> bytes:
    command = with_context(shlex.join(["kubectl", *arguments]))
    return f"# {one_line(command)}\n".encode(errors="replace")
