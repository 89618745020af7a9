"""Name the hard constraint that keeps a pod off every node.

The run's own scheduler gives every filter's verdict on every node. The nodes are then narrowed down rule by rule, and
the rule that takes the last ones away is the one that binds. So a tainted control plane is not blamed while the
workers are full, and full nodes are not blamed while the pod may use none of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.ecosystem.clouds import group_of
from stowplan_autoscaling.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.supply.pools import WINDOWS_ONLY
from stowplan_scheduler.explain import Rejection, explain
from stowplan_scheduler.objects import Affinity, Taint, claim_keys, controller_of
from stowplan_scheduler.plugins.inter_pod_affinity.filtering import AFFINITY, EXISTING_ANTI_AFFINITY
from stowplan_scheduler.plugins.pod_topology_spread.filtering import MISSING_LABEL
from stowplan_scheduler.quantity import format_quantity
from stowplan_scheduler.tolerations import HARD_EFFECTS, is_tolerated

from .node_labels import meant_key, unmet_label

if TYPE_CHECKING:
    from stowplan_scheduler.cache.node_info import NodeInfo
    from stowplan_scheduler.framework.pod_info import PodInfo
    from stowplan_scheduler.objects import Node, Pod
    from stowplan_scheduler.scheduler import Scheduler


POD_RULES: Final = frozenset(
    {"spread", "spread-taints", "spread-label", "anti-affinity", "others-anti-affinity", "pod-affinity"}
)
"""These rules are about where other pods run, so they can keep a pod off a new node as well."""
ROOM_RULES: Final = frozenset({"no-room", "too-large", "no-resource", "max-pods"})

_FIT: Final = "NodeResourcesFit"
_VOLUMES: Final = ("VolumeBinding", "VolumeZone", "VolumeRestrictions", "NodeVolumeLimits")
_OF_FAILURE: Final = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
_OF_HEALTH: Final = (*_OF_FAILURE, "node.kubernetes.io/unschedulable")
_OF_CONTROL_PLANE: Final = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")


class _Place(NamedTuple):
    """A node with the objections of the filter plugins to one pod, by plugin."""

    node: Node
    info: NodeInfo
    rejections: Mapping[str, Rejection]


def binding_constraint(scheduler: Scheduler, pod: Pod, leaving: Container[str] = ()) -> Constraint | None:
    """Return what keeps a Pending pod off the nodes that are not `leaving`, or None if one takes it or none stays."""
    if pod.spec.scheduling_gates:
        return Constraint("scheduling-gate", said=some_of([gate.name for gate in pod.spec.scheduling_gates]))
    profile = scheduler.profiles.get(pod.spec.scheduler_name)
    if profile is None:
        return Constraint("no-scheduler", said=pod.spec.scheduler_name)
    info = scheduler.pods.interner.info(pod)
    verdicts = explain(scheduler, info, profile).nodes
    places = [
        _Place(node.node, node, {rejection.plugin: rejection for rejection in verdict.rejections})
        for node, verdict in zip(scheduler.cluster.table.infos, verdicts, strict=True)
        if node.node is not None and node.name not in leaving
    ]
    if not places or not all(place.rejections for place in places):
        return None
    selected = [place for place in places if "NodeAffinity" not in place.rejections]
    for rejects, describe in _RULES_OF_NODES:
        left = [place for place in places if not rejects(pod, place)]
        if not left:
            return describe(pod, places)
        places = left
    largest = max(places, key=lambda place: (place.info.allocatable.milli_cpu, place.info.allocatable.memory))
    constraint = replace(_among_usable(info, places), pool=group_of(largest.node.metadata.labels))
    if constraint.rule == "spread" and _counts_closed_domain(pod, selected, places):
        return replace(constraint, rule="spread-taints")
    return constraint


# ---- what a node is --------------------------------------------------------------------------------------------------


def _labels(pod: Pod, places: Sequence[_Place]) -> Constraint:
    unmet = unmet_label(pod, [place.node.metadata.labels for place in places])
    return unmet or _in_its_words(places[0].rejections["NodeAffinity"])


def untolerated(pod: Pod, taints: Sequence[Taint]) -> list[Taint]:
    """Return the taints that keep a pod off a node, without those of a cordon or a failure."""
    hard = [taint for taint in taints if taint.effect in HARD_EFFECTS and taint.key not in _OF_HEALTH]
    return [taint for taint in hard if not is_tolerated(taint, pod.spec.tolerations)]


def binding_taint(pod: Pod, nodes: Sequence[Sequence[Taint]]) -> Constraint:
    """Name the taint whose toleration opens most nodes, and that of the control plane only if there is no other."""
    missing = [untolerated(pod, taints) for taints in nodes]
    # Only simulated nodes have this taint, and no toleration lets a Linux pod run on Windows.
    missing = [own for own in missing if all(taint.key != WINDOWS_ONLY for taint in own)]
    if not missing:
        return Constraint("windows-only")
    fewest = min(map(len, missing))
    counts = Counter((taint.key, taint.value, taint.effect) for own in missing if len(own) == fewest for taint in own)
    key, value, effect = min(counts, key=lambda taint: (taint[0] in _OF_CONTROL_PLANE, -counts[taint], taint))
    said = f"{key}={value}:{effect}" if value else f"{key}:{effect}"
    # Kubernetes sets these itself while a node is short of something, so a toleration is no cure.
    rule = "node-condition" if key.startswith("node.kubernetes.io/") else "taint"
    return Constraint(rule, said=said, taint_key=key, taint_value=value, taint_effect=effect)


def _is_tainted(pod: Pod, place: _Place) -> bool:
    return "TaintToleration" in place.rejections and bool(untolerated(pod, place.node.spec.taints))


def _is_out_of_service(_: Pod, place: _Place) -> bool:
    return "TaintToleration" in place.rejections or "NodeUnschedulable" in place.rejections


def _out_of_service(_: Pod, places: Sequence[_Place]) -> Constraint:
    alive = [place for place in places if not any(taint.key in _OF_FAILURE for taint in place.node.spec.taints)]
    if cordoned := [place.info.name for place in alive]:
        return Constraint("cordon", said=some_of(cordoned))
    return Constraint("node-not-ready", said=some_of([place.info.name for place in places]))


def _volume(pod: Pod, places: Sequence[_Place]) -> Constraint:
    rejections = [place.rejections[plugin] for place in places for plugin in _VOLUMES if plugin in place.rejections]
    [(reasons, _)] = Counter(rejection.reasons for rejection in rejections).most_common(1)
    return Constraint("volume", said=", ".join(reasons), claims=some_of(list(claim_keys(pod))))


_Rejects = Callable[["Pod", _Place], bool]
_Describe = Callable[["Pod", Sequence[_Place]], Constraint]
_RULES_OF_NODES: Final[Sequence[tuple[_Rejects, _Describe]]] = (
    (lambda _, place: "NodeAffinity" in place.rejections, _labels),
    (_is_tainted, lambda pod, places: binding_taint(pod, [place.node.spec.taints for place in places])),
    (_is_out_of_service, _out_of_service),
    (lambda _, place: any(plugin in place.rejections for plugin in _VOLUMES), _volume),
)
"""These rules hold whatever runs on a node. Each has its test, and the function that names its value."""


# ---- what runs on a node ---------------------------------------------------------------------------------------------


def _among_usable(pod: PodInfo, places: Sequence[_Place]) -> Constraint:
    """Return the rule that closes all nodes or the ones with room, or else what the nearest node lacks."""
    roomy = [place for place in places if _FIT not in place.rejections]
    counts = Counter(plugin for place in roomy or places for plugin in place.rejections if plugin != _FIT)
    if counts:
        [(plugin, count)] = counts.most_common(1)
        if roomy or count == len(places):
            rejection = next(place.rejections[plugin] for place in roomy or places if plugin in place.rejections)
            return _between_pods(pod, rejection, places)
    return _room(pod, [place for place in places if len(place.rejections) == 1] or places)


def _between_pods(info: PodInfo, rejection: Rejection, places: Sequence[_Place]) -> Constraint:
    spec = info.pod.spec
    affinity = spec.affinity or Affinity()
    if rejection.plugin == "NodePorts":
        return Constraint("host-port", said=some_of([str(port.port) for port in info.shape.host_ports]))
    rules = [rule for rule in spec.topology_spread_constraints if rule.when_unsatisfiable == "DoNotSchedule"]
    if rejection.plugin == "PodTopologySpread" and rules:
        if MISSING_LABEL in rejection.reasons:
            nodes = [place.node.metadata.labels for place in places]
            key = min((rule.topology_key for rule in rules), key=lambda key: sum(key in labels for labels in nodes))
            return Constraint("spread-label", said=key, label=key, meant=meant_key(key, nodes))
        said = " and ".join(f"maxSkew {rule.max_skew} over {rule.topology_key}" for rule in rules)
        if domains := max(rule.min_domains or 0 for rule in rules):
            said += f", minDomains {domains}"
        return Constraint("spread", said=said)
    if rejection.plugin == "InterPodAffinity" and EXISTING_ANTI_AFFINITY not in rejection.reasons:
        is_affinity = AFFINITY in rejection.reasons
        own = affinity.pod_affinity if is_affinity else affinity.pod_anti_affinity
        terms = () if own is None else own.required_during_scheduling_ignored_during_execution
        keys = " and ".join(dict.fromkeys(term.topology_key for term in terms))
        selectors = [term.label_selector.match_labels or {} for term in terms if term.label_selector]
        sought = some_of([f"{key}={value}" for labels in selectors for key, value in labels.items()])
        return Constraint("pod-affinity" if is_affinity else "anti-affinity", said=keys, present=sought)
    if rejection.plugin == "InterPodAffinity":
        return Constraint("others-anti-affinity")
    return _in_its_words(rejection)


def _counts_closed_domain(pod: Pod, selected: Sequence[_Place], usable: Sequence[_Place]) -> bool:
    """Return whether a spread constraint counts a domain in which the pod may use no node."""
    for rule in pod.spec.topology_spread_constraints:
        if rule.when_unsatisfiable == "DoNotSchedule" and rule.node_taints_policy != "Honor":
            tainted = (place for place in selected if "TaintToleration" in place.rejections)
            closed = {place.node.metadata.labels.get(rule.topology_key) for place in tainted}
            if closed - {None, *(place.node.metadata.labels.get(rule.topology_key) for place in usable)}:
                return True
    return False


def _in_its_words(rejection: Rejection) -> Constraint:
    return Constraint("filter", by=rejection.plugin, said=", ".join(rejection.reasons))


def _room(pod: PodInfo, places: Sequence[_Place]) -> Constraint:
    asked = pod.shape.fit

    def lacking(place: _Place) -> list[str]:
        reasons = place.rejections[_FIT].reasons if _FIT in place.rejections else ()
        return [reason.removeprefix("Insufficient ") for reason in reasons if reason.startswith("Insufficient ")]

    def free(place: _Place, resource: str) -> int:
        return max(place.info.allocatable.get(resource) - place.info.requested.get(resource), 0)

    def share_that_fits(place: _Place) -> float:
        return min((free(place, resource) / asked.get(resource) for resource in lacking(place)), default=1.0)

    nearest = max(places, key=share_that_fits)
    if not lacking(nearest):
        return Constraint("max-pods", said=str(nearest.info.allocatable.allowed_pod_number))
    resource = min(lacking(nearest), key=lambda resource: free(nearest, resource) / asked.get(resource))
    found = Constraint("no-resource", resource=resource, asked=format_quantity(resource, asked.get(resource)))
    largest = max(place.info.allocatable.get(resource) - _of_daemons(place.info, resource) for place in places)
    if not any(place.info.allocatable.get(resource) for place in places):
        return found
    if largest < asked.get(resource):
        return replace(found, rule="too-large", room=format_quantity(resource, max(largest, 0)))
    return replace(found, rule="no-room", room=format_quantity(resource, free(nearest, resource)))


def _of_daemons(node: NodeInfo, resource: str) -> int:
    owners = ((pod, controller_of(pod.pod.metadata)) for pod in node.pods)
    return sum(pod.shape.fit.get(resource) for pod, owner in owners if owner and owner.kind in {"DaemonSet", "Node"})
