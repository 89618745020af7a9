"""Find the DaemonSets that run on fewer nodes of the rebuilt cluster with a change. They lack no pod there."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.engine.diagnosis.launches import selects
from stowplan_autoscaling.cosim.loading.queries.placement import may_run
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_scheduler.tolerations import find_untolerated_taint

from .failures import failed_check
from .references import may_be_off

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.rehearsals.rebuilt import RebuiltCluster
    from stowplan_autoscaling.cosim.results.review import StaticFinding
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.objects import Node, Pod

_NOT_CUSTOM: Final = (
    "kubernetes.io",
    "karpenter.sh",
    "stowplan.io",
    *(domain for cloud in CLOUDS for domain in cloud.label_domains),
)
"""The labels of these domains describe a machine, so a DaemonSet that selects one is meant only for such machines."""
_ROLES: Final = ("node-role.kubernetes.io", "node-restriction.kubernetes.io")


class LostDaemons(NamedTuple):
    """`harms` lose nodes to an edit of a pool's labels or taints. `side_effects` lose them in any other way."""

    harms: list[StaticFinding]
    side_effects: list[StaticFinding]


class _Member(NamedTuple):
    """A node, with its pool and the labels that the pool's template gives it."""

    node: Node
    pool: Pool | None
    template: Mapping[str, str]


class _Succession(NamedTuple):
    """A node of the cluster with the change, and the nodes without the change whose place it takes."""

    new: _Member
    old: Sequence[_Member]


def lost_daemons(old: RebuiltCluster, new: RebuiltCluster, stopped: Collection[str]) -> LostDaemons:
    """Compare where the DaemonSets run without a change and with it. The change deletes those in `stopped`."""
    found, after = LostDaemons([], []), new.simulation
    successions = _successions(_members(old), _members(new), {node.name for node in old.simulation.of("Node")})
    optional = {
        manifest.described for manifest in after.written if manifest.kind == "DaemonSet" and may_be_off(manifest)
    }
    old_pods, old_pools = old.daemon_pods(), {pool.name for pool in old.simulation.pools}
    for name, pod in new.daemon_pods().items():
        if name not in old_pods or name in stopped or name in optional:
            continue
        without = [succession for succession in successions if not may_run(pod, succession.new.node)]
        losses = [
            succession
            for succession in without
            if succession.old and all(may_run(old_pods[name], member.node) for member in succession.old)
        ]
        if not losses:
            continue
        nodes, left = counted(len(losses), "node"), len(successions) - len(without)
        causes = (_edit_of_pool(pod, loss.old[0], loss.new, old_pools) for loss in losses)
        if cause := next(filter(None, causes), None):
            symptom = f"{name} would no longer run on {nodes} once they are replaced"
            found.harms.append(failed_check(after.candidate, "rebuilt", name, cause, symptom))
        else:
            cause = Constraint("daemon-leaves", said=some_of(sorted({_place(loss.new) for loss in losses})))
            finding = failed_check(after.candidate, "fit", name, cause, f"takes {name} off {nodes}")
            title = f"{name} would run on {counted(left, 'node') if left else 'no node'}, and no longer on {nodes}"
            found.side_effects.append(replace(finding, title=title))
    return found


def _members(cluster: RebuiltCluster) -> dict[str, _Member]:
    """Return the nodes that have started, since a starting node has taints that pass."""
    machines, members = cluster.machines(), {}
    for name, node in cluster.nodes().items():
        machine = machines.get(name)
        if machine is None:
            members[name] = _Member(node, None, {})
        elif not machine.is_coming:
            members[name] = _Member(node, machine.pool, machine.pool.labels(machine.type, machine.offer))
    return members


def _successions(old: Mapping[str, _Member], new: Mapping[str, _Member], today: Collection[str]) -> list[_Succession]:
    """Pair the nodes of both sides. A successor has its node's name, and a launched node stands for those with none."""
    gone = [member for name, member in old.items() if name in today and name not in new]
    successions = []
    for name, member in new.items():
        if name in today and name in old:
            formers = [old[name]]
        else:
            formers = [former for former in gone if _place(former) == _place(member)] or gone
        successions.append(_Succession(_with_agent_labels(member, formers), formers))
    return successions


def _with_agent_labels(new: _Member, formers: Sequence[_Member]) -> _Member:
    """Give a new node the labels that no template gave its predecessor, since an agent may set them again."""
    if not formers or new.pool is None or formers[0].pool is None:
        return new
    node, _, template = formers[0]
    labels = {key: value for key, value in node.metadata.labels.items() if key not in template}
    metadata = replace(new.node.metadata, labels={**labels, **new.node.metadata.labels})
    return new._replace(node=replace(new.node, metadata=metadata))


def _edit_of_pool(pod: Pod, old: _Member, new: _Member, old_pools: Collection[str]) -> Constraint | None:
    """Return the new taint or the changed custom label of a pool that keeps a daemon off a node."""
    if old.pool is None or new.pool is None or not may_run(pod, old.node):
        return None
    if new.pool.name != old.pool.name and new.pool.name in old_pools:
        # The pods have moved to a pool that does without this daemon today.
        return None
    if taint := find_untolerated_taint(new.pool.taints, pod.spec.tolerations):
        return Constraint("daemon-untolerated", by=new.pool.name, said=taint.key)
    labels = dict(new.node.metadata.labels)
    edited = {key for key, _ in old.template.items() ^ new.template.items()}
    for key in filter(_is_custom, sorted(edited)):
        # The cause is the label whose old state lets the daemon return.
        if key in old.template:
            labels[key] = old.template[key]
        else:
            labels.pop(key, None)
        if selects(pod, labels, new.node.metadata.name):
            return Constraint("daemon-label", by=new.pool.name, said=key)
    return None


def _is_custom(key: str) -> bool:
    domain = key.rpartition("/")[0]
    return domain in _ROLES or not any(f".{domain}".endswith(f".{known}") for known in _NOT_CUSTOM)


def _place(member: _Member) -> str:
    return f"Node {member.node.metadata.name}" if member.pool is None else f"pool {member.pool.name}"
