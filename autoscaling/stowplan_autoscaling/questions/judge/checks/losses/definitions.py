"""Find the custom objects that the API server deletes together with their CustomResourceDefinition."""

from __future__ import annotations

from collections.abc import Iterator

from stowplan_autoscaling.cosim.edits.edit import Object, written_key
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.diff.sync import Sync


def lost_custom_objects(sync: Sync) -> Iterator[Gap]:
    """Yield a gap for each deleted definition whose objects the change does not delete."""
    for edit in sync.edits:
        if edit.target.kind != "CustomResourceDefinition" or edit.target not in sync.pruned:
            continue
        group, kind = dig(edit.old, "spec", "group"), dig(edit.old, "spec", "names", "kind")
        lost = {written_key(value) for value in sync.new if _is_of(value, group, kind)}
        # A snapshot lacks most custom objects, but has the pods, workloads and claims that they own.
        for value in sync.cluster:
            namespace = written_key(value).namespace
            if Key("Namespace", "", namespace) in sync.pruned:
                continue
            for owner in entries(at(value, "metadata"), "ownerReferences"):
                key = Key(str(kind), namespace, str(owner.get("name")))
                if _is_of(owner, group, kind) and sync.before.find(key) not in sync.pruned:
                    lost.add(sync.after.find(key) or key)
        if lost:
            names = sorted(map(str, lost))
            reason = f"{some_of(names, 2)} would be deleted with the definition {edit.target.name}"
            remedy = "keep the definition. If those objects may go, or your tool does not prune it, apply the change"
            yield new_gap("object-removed", reason, remedy=remedy, workloads=names)


def _is_of(value: Object, group: object, kind: object) -> bool:
    return value.get("kind") == kind and str(value.get("apiVersion")).partition("/")[0] == group
