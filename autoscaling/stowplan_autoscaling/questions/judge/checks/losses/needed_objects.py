"""Find the objects and keys that a sync takes away from manifests and webhooks that still need them."""

from __future__ import annotations

from collections.abc import Iterator

from stowplan_autoscaling.cosim.edits.edit import Object, without_hash, written_key
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.review import LOSS
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.diff.cluster_checks import unmet_services
from stowplan_autoscaling.questions.diff.packaged import sees_pods
from stowplan_autoscaling.questions.diff.references import (
    Need,
    creation_policy,
    keys_given_by,
    needs_of,
    needs_of_webhooks,
)
from stowplan_autoscaling.questions.diff.sync import HOOKS, Sync
from stowplan_autoscaling.questions.judge.checks.checked import Checked
from stowplan_autoscaling.questions.judge.checks.failures import stated_check


def lost_objects(sync: Sync, candidate: str) -> Checked:
    """Return harm for each reference that keeps the old name of a renamed object, and a gap for any other loss."""
    harms, reasons = [], []
    for source, need, target in _unmet_needs(sync):
        if target in sync.after.suppliers:
            keys = some_of(sorted(_lost_keys(sync, target).intersection(need.keys)))
            reasons.append(f"{source} needs {keys}, which the change deletes from {target}")
        elif twin := _twin_of(sync, target):
            clauses = f"{source} would lack {target}", f"the change renames it to {twin.name}, but not its reference"
            fix = f"replace {target.name} by {twin.name} in {source}"
            harms.append(stated_check(candidate, LOSS, str(source.simulated), clauses, Finding(fix=fix)))
        elif (supplier := written_key(sync.before.suppliers[target])) == target:
            reasons.append(f"{source} needs {target}, which the change deletes")
        else:
            reasons.append(f"{source} needs {target}, which {supplier} would no longer make")
    return Checked(harms=harms, gaps=[new_gap("object-removed", reason) for reason in dict.fromkeys(reasons)])


def lost_webhook_servers(sync: Sync) -> Iterator[Gap]:
    """Yield a gap for each webhook that would lack its Service: a new one, or one of the cluster that guards pods."""
    for source, service in unmet_services(sync):
        if service not in sync.live:
            yield new_gap("object-removed", f"{source} needs {service}, which neither Git nor the cluster has")
    for key, value in sync.live.items():
        if key not in sync.pruned and "webhooks" in value and not sync.after.find(key):
            guards = list(filter(sees_pods, entries(value, "webhooks")))
            for need in dict.fromkeys(needs_of_webhooks(guards)):
                if need.target in sync.pruned:
                    yield new_gap("object-removed", f"{key} stays, and needs {need.target}, which the change deletes")


def _unmet_needs(sync: Sync) -> Iterator[tuple[Key, Need, Key]]:
    """Yield each new manifest with each need that only the old ones meet, and with the object that met it."""
    before, after = sync.before.suppliers, sync.after.suppliers
    if before.keys() <= after.keys() and not any(_lost_keys(sync, key) for key in after):
        return
    for manifest in sync.new:
        source, unmet = written_key(manifest), {}
        for need in needs_of(manifest):
            if target := sync.after.find(need.target):
                is_met = not need.keys or _lost_keys(sync, target).isdisjoint(need.keys)
            elif target := sync.before.find(need.target):
                is_met = _stays(sync, target)
            else:
                continue
            if not is_met and _may_start(sync, manifest):
                unmet[target] = need
        yield from ((source, need, target) for target, need in unmet.items())


def _lost_keys(sync: Sync, key: Key) -> set[str]:
    """Return the keys that a ConfigMap or a Secret is known to lose."""
    old = sync.before.version_of(key)
    had, has = keys_given_by(old) if old else None, keys_given_by(sync.after.suppliers[key])
    return set() if had is None or has is None else had - has


def _stays(sync: Sync, target: Key) -> bool:
    """Return whether an object stays in the cluster, although no manifest supplies it any more."""
    supplier = sync.before.suppliers[target]
    if creation_policy(supplier) in {"Orphan", "CreateOrMerge"}:
        return True
    return written_key(supplier) not in sync.after.suppliers and sync.is_kept(supplier)


def _may_start(sync: Sync, manifest: Object) -> bool:
    """Return whether a manifest's needs count. Those of a workload that gets no new pod do not."""
    key = written_key(manifest)
    if dig(manifest, "spec", "replicas") == 0:
        return sync.is_scaled(key)
    conditions = entries(at(sync.live.get(key), "status"), "conditions")
    is_complete = any((each.get("type"), each.get("status")) == ("Complete", "True") for each in conditions)
    if not is_complete or any(edit.target == key for edit in sync.edits):
        return True
    expires = dig(manifest, "spec", "ttlSecondsAfterFinished") is not None
    return expires or not HOOKS.isdisjoint(at(manifest, "metadata", "annotations"))


def _twin_of(sync: Sync, key: Key) -> Key | None:
    """Return the new object that differs from a deleted one only in its name, or in Kustomize's suffix."""
    for other, supplier in sync.after.suppliers.items():
        if other[:2] != key[:2] or other in sync.before.suppliers:
            continue
        leaves = (leaf for leaf in changed_leaves(sync.before.suppliers[key], supplier) if leaf.keys[0] != "metadata")
        is_renamed = all((leaf.old, leaf.new) == (key.name, other.name) for leaf in leaves)
        if is_renamed or without_hash(key.name) == without_hash(other.name):
            return other
    return None
