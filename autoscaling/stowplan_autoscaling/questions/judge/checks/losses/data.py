"""Find the bound claims that a sync deletes together with their volumes."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object, ObjectEdit, written_key
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries, is_claim_of, pod_spec_in, template_in
from stowplan_autoscaling.cosim.loading.workloads.managers import managers_of
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.review import LOSS
from stowplan_autoscaling.inputs.keys import ORDERED, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.diff.exemptions import tools_sparing
from stowplan_autoscaling.questions.diff.sync import RELEASE_KINDS, Sync, deletes_its_claims
from stowplan_autoscaling.questions.judge.checks.checked import Checked
from stowplan_autoscaling.questions.judge.checks.failures import stated_check

_POLICY: Final = "spec", "persistentVolumeReclaimPolicy"
_RETENTION: Final = "spec", "persistentVolumeClaimRetentionPolicy"


def lost_data(sync: Sync, candidate: str) -> Checked:
    """Return harm for each claim that a workload loses while it goes on running, and a gap for all others."""
    edits = {written_key(edit.old): edit for edit in (*sync.edits, *sync.of_releases) if edit.old}
    sets = [
        (sync.live[key], edits.get(key)) for key in edits | sync.uninstalled if key.kind in ORDERED and key in sync.live
    ]
    harms, others = [], []
    for key, claim in sync.live.items():
        if key.kind != "PersistentVolumeClaim" or not _holds_data(claim):
            continue
        volume = Key("PersistentVolume", "", str(dig(claim, "spec", "volumeName")))
        policy = dig(sync.live.get(volume), *_POLICY)
        if volume in edits and dig(edits[volume].new, *_POLICY) == "Delete":
            policy = "Delete"
        if policy == "Retain":
            continue
        is_certain = key in sync.pruned and (key in sync.uninstalled or not sync.may_be_kept(edits[key].latest))
        if Key("Namespace", "", key.namespace) in sync.pruned or any(_drops(sync, key, *own) for own in sets):
            others.append(key)
        elif is_certain and policy == "Delete" and (user := _remaining_user(sync, key, edits)):
            clauses = (
                f"{user} would lose the data of claim {key.name}",
                f"volume {volume.name} has the reclaim policy Delete",
            )
            fix = f"keep {key}, and delete it once nothing mounts it"
            harms.append(stated_check(candidate, LOSS, str(user.simulated), clauses, Finding(fix=fix)))
        elif _is_deleted(sync, key):
            others.append(key)
    if not others:
        return Checked(harms=harms)
    claims = f"{'claim' if len(others) == 1 else 'claims'} {some_of([key.path for key in others])}"
    reason = f"the data of the volume {claims} would be deleted{_cause(sync, others[0])}"
    # A reviewer accepts a gap for the objects that it lists.
    return Checked(harms=harms, gaps=[new_gap("data-deleted", reason, workloads=map(str, others))])


def _cause(sync: Sync, claim: Key) -> str:
    """Return a clause on why a claim goes, if the diff alone would not make the reader expect it."""
    if release := sync.uninstalled.get(claim):
        return f", since {release} would be uninstalled"
    if claim in sync.recreated:
        return f", since a forced sync would create {claim.name} again"
    if claim not in sync.pruned or not tools_sparing(sync.live[claim]):
        return ""
    if sync.tools_of(sync.live[claim]):
        return f", since a tool that applies {claim.name} ignores its exemption"
    return f", unless the unknown tool that applies {claim.name} reads its exemption"


def _is_deleted(sync: Sync, key: Key) -> bool:
    return key in sync.pruned or key in sync.recreated or key in sync.uninstalled


def _holds_data(claim: Object) -> bool:
    """Return whether a claim is bound, and is meant to outlive its pod."""
    owners = entries(at(claim, "metadata"), "ownerReferences")
    return bool(dig(claim, "spec", "volumeName")) and all(owner.get("kind") != "Pod" for owner in owners)


def _drops(sync: Sync, claim: Key, live: Object, edit: ObjectEdit | None) -> bool:
    """Return whether a claim goes by the retention policy of a StatefulSet that is deleted or scaled down."""
    key = written_key(live)
    if claim.namespace != key.namespace or not is_claim_of(claim.name, live):
        return False
    if _is_deleted(sync, key):
        return deletes_its_claims(live)
    if edit is None:
        return False
    is_reset = sync.resets_replicas(edit)
    replicas = 1 if is_reset else dig(edit.new, "spec", "replicas")
    if dig(edit.new, *_RETENTION, "whenScaled") != "Delete" or not isinstance(replicas, int):
        return False
    if not is_reset and replicas == dig(edit.old, "spec", "replicas") and sync.is_scaled(key):
        return False
    place = int(claim.name.rpartition("-")[2]) - (dig(live, "spec", "ordinals", "start") or 0)
    return bool(replicas <= place < (dig(live, "spec", "replicas") or 0))


def _remaining_user(sync: Sync, claim: Key, edits: dict[Key, ObjectEdit]) -> Key | None:
    """Return a workload whose new template still names a claim, or mounts in its place one that the cluster lacks."""
    for key, live in sync.live.items():
        is_written = key.kind not in {"Job", "Pod"} and not dig(live, "metadata", "ownerReferences")
        if key.namespace != claim.namespace or not is_written or not template_in(live):
            continue
        before = _claims_of(live)
        if claim.name not in before or _is_rendered_again(sync, live):
            continue
        after = _claims_of(edits[key].new or {}) if key in edits else before
        if claim.name in after or any(claim._replace(name=name) not in sync.live for name in after - before):
            return key
    return None


def _is_rendered_again(sync: Sync, workload: Object) -> bool:
    """Return whether the change edits the release of a workload, whose new template is then unknown."""
    managers = {(manager.kind, manager.name) for manager in managers_of(workload)}
    edited = (edit.target for edit in sync.edits if edit.old and edit.new)
    return any(key.kind in RELEASE_KINDS and (key.kind, key.name) in managers for key in edited)


def _claims_of(workload: Object) -> set[str]:
    names = (dig(volume, "persistentVolumeClaim", "claimName") for volume in entries(pod_spec_in(workload), "volumes"))
    return {str(name) for name in names if name}
