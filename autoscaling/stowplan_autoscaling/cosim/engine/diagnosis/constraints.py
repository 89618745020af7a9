"""Find the cause that keeps a pod off every node, by undoing each suspect.

The run's own scheduler gives every filter's verdict on every node, so each node has a set of suspects that must all be
undone before it takes the pod. The cheapest set is the cause. A forgotten cordon is thus blamed before a lack of room,
and a lack of room before the taint of the control plane.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Container, Iterator, Mapping, Sequence
from enum import IntEnum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.node_pools import pool_name
from stowplan_autoscaling.cosim.results.findings.causes.constraint import (
    Constraint,
    MissingLabel,
    Shortfall,
    Untolerated,
    UnusableVolume,
)
from stowplan_autoscaling.cosim.results.findings.wording import reason_clause
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.pools import WINDOWS_ONLY
from stowplan_scheduler.config import PodTopologySpreadArgs
from stowplan_scheduler.explain import explain
from stowplan_scheduler.minimal_changes import Rejection
from stowplan_scheduler.objects import Affinity, Taint, claim_keys, controller_of
from stowplan_scheduler.plugins.inter_pod_affinity.filtering import AFFINITY, EXISTING_ANTI_AFFINITY
from stowplan_scheduler.plugins.node_affinity import NOT_ENFORCED
from stowplan_scheduler.plugins.pod_topology_spread.filtering import MISSING_LABEL
from stowplan_scheduler.quantity import format_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import HARD_EFFECTS, is_tolerated

from .node_labels import similar_key, unmet_label

if TYPE_CHECKING:
    from stowplan_scheduler.cache.node_info import NodeInfo
    from stowplan_scheduler.objects import Node, Pod, TopologySpreadConstraint
    from stowplan_scheduler.scheduler import Scheduler

CORDON: Final = "node.kubernetes.io/unschedulable"
_OF_FAILURE: Final = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
_OF_CONDITION: Final = "node.kubernetes.io/"
_OF_CONTROL_PLANE: Final = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")
_OF_SCALE_DOWN: Final = ("ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted")


class _Suspect(IntEnum):
    """What can keep a pod off a node, the cheapest to undo first."""

    LEFT_OUT_OF_SERVICE = auto()
    """The user's own node is cordoned or NotReady."""
    STRAY_TAINT = auto()
    """The user's own node has the taint of a condition, or one that equal nodes lack and none of its pods needs."""
    HOST_PORT = auto()
    SPREAD = auto()
    POD_AFFINITY = auto()
    OTHER_FILTER = auto()
    ROOM = auto()
    VOLUME = auto()
    OUT_OF_SERVICE = auto()
    """A drain or a fault of the run has taken the node."""
    TAINT = auto()
    DEVICE = auto()
    """The node has none of a resource, such as a GPU."""
    RESERVED = auto()
    """The node is of the control plane, or runs Windows."""
    LABELS = auto()


_BY_PLUGIN: Final = {
    "NodeAffinity": _Suspect.LABELS,
    "NodePorts": _Suspect.HOST_PORT,
    "PodTopologySpread": _Suspect.SPREAD,
    "InterPodAffinity": _Suspect.POD_AFFINITY,
    **dict.fromkeys(("VolumeBinding", "VolumeZone", "VolumeRestrictions", "NodeVolumeLimits"), _Suspect.VOLUME),
}


class _Place(NamedTuple):
    """A node, with the verdict of the filter behind each of its suspects."""

    node: Node
    info: NodeInfo
    suspects: Mapping[_Suspect, Rejection]

    @property
    def cost(self) -> list[_Suspect]:
        """Return a sort key: its suspects, the costliest first."""
        return sorted(self.suspects, reverse=True)


def binding_constraint(
    scheduler: Scheduler, pod: Pod, leaving: Container[str], given: Mapping[str, Collection[str]]
) -> Constraint | None:
    """Return what keeps a Pending pod off the nodes that are not `leaving`, or None if one takes it or none stays.

    `given` has the keys of the taints that each node has in the user's own cluster.
    """
    if pod.spec.scheduling_gates:
        return Constraint("scheduling-gate", said=some_of([gate.name for gate in pod.spec.scheduling_gates]))
    if pod.spec.scheduler_name not in scheduler.profiles:
        return Constraint("no-scheduler", said=pod.spec.scheduler_name)
    return _Inquiry(scheduler, pod, leaving, given).cause()


def added_affinity(scheduler: Scheduler, pod: Pod) -> Constraint | None:
    """Return the addedAffinity of a pod's profile if nothing else keeps the pod off some node."""
    profile, own = scheduler.profiles.get(pod.spec.scheduler_name), (pod.spec.affinity or Affinity()).node_affinity
    for verdict in explain(scheduler, scheduler.pods.interner.info(pod), profile).nodes if profile else ():
        if len(verdict.rejections) == 1 and NOT_ENFORCED in verdict.rejections[0].reasons:
            # The plugin gives only this reason, also if the pod's own selection rules the node out.
            info = scheduler.cache.get_node(verdict.name)
            labels = info.node.metadata.labels if info and info.node else {}
            if required_node_affinity_matches(pod.spec.node_selector, own, labels, verdict.name):
                return Constraint("added-affinity", by=pod.spec.scheduler_name)
    return None


def untolerated(pod: Pod, taints: Sequence[Taint]) -> list[Taint]:
    """Return the taints that keep a pod off a node, without those of a cordon or a failure."""
    hard = [taint for taint in taints if taint.effect in HARD_EFFECTS and taint.key not in (CORDON, *_OF_FAILURE)]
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
    reserved = (*_OF_CONTROL_PLANE, "CriticalAddonsOnly")
    key, value, effect = min(counts, key=lambda taint: (taint[0] in reserved, -counts[taint], taint))
    said = f"{key}={value}:{effect}" if value else f"{key}:{effect}"
    # Kubernetes sets these itself while a node is short of something, so a toleration is no cure.
    rule = "node-condition" if key.startswith(_OF_CONDITION) else "taint"
    return Untolerated(rule, said=said, taint_key=key, taint_value=value, taint_effect=effect)


class _Inquiry:
    """The suspects of one pod on each node."""

    def __init__(
        self, scheduler: Scheduler, pod: Pod, leaving: Container[str], given: Mapping[str, Collection[str]]
    ) -> None:
        self._scheduler = scheduler
        self._pod = pod
        self._given = given
        self._asked = scheduler.pods.interner.info(pod).shape.fit
        self._resources = list(pod_requests(pod, use_status=False, pod_level=True))
        verdicts = self._verdicts(pod)
        infos = [(info.node, info) for info in scheduler.cluster.table.infos if info.node and info.name not in leaving]
        self._untainted = {_kind_of(node, info) for node, info in infos if not untolerated(pod, node.spec.taints)}
        self._places = [
            _Place(node, info, dict(self._suspects(node, info, verdicts[info.name]))) for node, info in infos
        ]
        self._usable = [place for place in self._places if max(place.suspects, default=0) <= _Suspect.ROOM]

    def _verdicts(self, pod: Pod) -> dict[str, Sequence[Rejection]]:
        scheduler = self._scheduler
        answer = explain(scheduler, scheduler.pods.interner.info(pod), scheduler.profiles[pod.spec.scheduler_name])
        return {verdict.name: verdict.rejections for verdict in answer.nodes}

    def _suspects(
        self, node: Node, info: NodeInfo, rejections: Sequence[Rejection]
    ) -> Iterator[tuple[_Suspect, Rejection]]:
        for rejection in rejections:
            if rejection.plugin == "NodeResourcesFit":
                has_all = all(info.allocatable.get(resource) for resource in self._lacking(rejection))
                yield _Suspect.ROOM if has_all else _Suspect.DEVICE, rejection
            elif rejection.plugin == "TaintToleration" and (taints := untolerated(self._pod, node.spec.taints)):
                yield max(self._of_taint(taint, node, info) for taint in taints), rejection
                if _is_failed(node):
                    yield self._of_service(node), rejection
            elif rejection.plugin in {"TaintToleration", "NodeUnschedulable"}:
                yield self._of_service(node), rejection
            else:
                yield _BY_PLUGIN.get(rejection.plugin, _Suspect.OTHER_FILTER), rejection

    def _of_service(self, node: Node) -> _Suspect:
        given = self._given.get(node.metadata.name, ())
        is_given = any(key in given for key in _OF_FAILURE) if _is_failed(node) else CORDON in given
        return _Suspect.LEFT_OUT_OF_SERVICE if is_given else _Suspect.OUT_OF_SERVICE

    def _of_taint(self, taint: Taint, node: Node, info: NodeInfo) -> _Suspect:
        if taint.key in (*_OF_CONTROL_PLANE, WINDOWS_ONLY):
            return _Suspect.RESERVED
        if taint.key in _OF_SCALE_DOWN or taint.key not in self._given.get(info.name, ()):
            return _Suspect.TAINT
        tolerations = (rule for other in info.pods if not _is_daemon(other.pod) for rule in other.pod.spec.tolerations)
        is_stray = _kind_of(node, info) in self._untainted and all(rule.key != taint.key for rule in tolerations)
        return _Suspect.STRAY_TAINT if is_stray or taint.key.startswith(_OF_CONDITION) else _Suspect.TAINT

    def _lacking(self, fit: Rejection) -> list[str]:
        return [resource for resource in self._resources if f"Insufficient {resource}" in fit.reasons]

    def cause(self) -> Constraint | None:
        """Return the costliest suspect of the cheapest node, and the next one if undoing it alone is not enough."""
        cheapest = min((place.cost for place in self._places), default=[])
        if not cheapest:
            return None
        nearest = [place for place in self._places if place.cost == cheapest]
        if cheapest[0] is _Suspect.ROOM and max(cheapest[1:], default=0) >= _Suspect.HOST_PORT:
            # No room on any node would get the pod past the rule.
            cheapest = [*cheapest[1:], _Suspect.ROOM]
        found, *others = (self._described(suspect, nearest) for suspect in cheapest[:2])
        if others:
            found = replace(found, also=reason_clause(others[0].evidence))
        if not self._usable:
            return found
        largest = max(self._usable, key=lambda place: (place.info.allocatable.milli_cpu, place.info.allocatable.memory))
        return replace(found, pool=group_of(largest.node.metadata.labels))

    def _described(self, suspect: _Suspect, places: Sequence[_Place]) -> Constraint:
        """Return a suspect that all of these places have, with its values."""
        pod, rejection = self._pod, places[0].suspects[suspect]
        match suspect:
            case _Suspect.LABELS:
                labels = [place.node.metadata.labels for place in self._places]
                return added_affinity(self._scheduler, pod) or unmet_label(pod, labels) or _in_its_words(rejection)
            case _Suspect.TAINT | _Suspect.RESERVED:
                return binding_taint(pod, [place.node.spec.taints for place in places])
            case _Suspect.STRAY_TAINT:
                return _stray_taint(pod, places)
            case _Suspect.LEFT_OUT_OF_SERVICE | _Suspect.OUT_OF_SERVICE:
                cordoned = [place.info.name for place in places if not _is_failed(place.node)]
                names = some_of(cordoned or [place.info.name for place in places])
                return Constraint("cordon" if cordoned else "node-not-ready", said=names)
            case _Suspect.VOLUME:
                [(reasons, _)] = Counter(place.suspects[suspect].reasons for place in places).most_common(1)
                return UnusableVolume("volume", said=", ".join(reasons), claims=some_of(list(claim_keys(pod))))
            case _Suspect.ROOM | _Suspect.DEVICE:
                return self._room(suspect, places)
            case _Suspect.HOST_PORT:
                ports = self._scheduler.pods.interner.info(pod).shape.host_ports
                return Constraint("host-port", said=some_of([str(port.port) for port in ports]))
            case _Suspect.SPREAD:
                return self._spread(places)
            case _Suspect.POD_AFFINITY:
                return _pod_affinity(pod, rejection)
            case _Suspect.OTHER_FILTER:
                return _in_its_words(rejection)

    def _spread(self, places: Sequence[_Place]) -> Constraint:
        """Ask the scheduler again with each constraint alone, and with tainted nodes left out of the count."""
        spec, rejection = self._pod.spec, places[0].suspects[_Suspect.SPREAD]
        rules = [rule for rule in spec.topology_spread_constraints if rule.when_unsatisfiable == "DoNotSchedule"]
        if not rules:
            return Constraint("default-spread", said=self._default_topology(), by=spec.scheduler_name)
        if MISSING_LABEL in rejection.reasons:
            nodes = [place.node.metadata.labels for place in places]
            key = min((rule.topology_key for rule in rules), key=lambda key: sum(key in labels for labels in nodes))
            return MissingLabel("spread-label", said=key, label=key, present="", meant=similar_key(key, nodes))
        binding = [rule for rule in rules if len(rules) == 1 or not self._allows([rule], places)] or rules
        said = " and ".join(f"maxSkew {rule.max_skew} over {rule.topology_key}" for rule in binding)
        if domains := max(rule.min_domains or 0 for rule in binding):
            said += f", minDomains {domains}"
        honoring = [replace(rule, node_taints_policy="Honor") for rule in rules]
        return Constraint("spread-taints" if self._allows(honoring, places) else "spread", said=said)

    def _default_topology(self) -> str:
        profile = self._scheduler.profiles[self._pod.spec.scheduler_name].made_of
        args = profile.args["PodTopologySpread"] if profile else None
        rules = args.default_constraints if isinstance(args, PodTopologySpreadArgs) else ()
        return next((rule.topology_key for rule in rules if rule.when_unsatisfiable == "DoNotSchedule"), "")

    def _allows(self, rules: Sequence[TopologySpreadConstraint], places: Sequence[_Place]) -> bool:
        """Return whether the pod may be on one of these places if it has no other spread constraints."""
        pod = replace(self._pod, spec=replace(self._pod.spec, topology_spread_constraints=tuple(rules)))
        verdicts = self._verdicts(pod)
        return any(
            all(rejection.plugin != "PodTopologySpread" for rejection in verdicts[place.info.name]) for place in places
        )

    def _room(self, suspect: _Suspect, places: Sequence[_Place]) -> Constraint:
        """Return what the nearest of these nodes lacks."""

        def free(place: _Place, resource: str) -> int:
            return max(place.info.allocatable.get(resource) - place.info.requested.get(resource), 0)

        def shares(place: _Place) -> dict[str, float]:
            lacking = self._lacking(place.suspects[suspect])
            return {resource: free(place, resource) / self._asked.get(resource) for resource in lacking}

        nearest = max(places, key=lambda place: min(shares(place).values(), default=1.0))
        if not (lacking := shares(nearest)):
            return Shortfall("max-pods", said=str(nearest.info.allocatable.allowed_pod_number))
        offered = {name for name in lacking if any(place.info.allocatable.get(name) for place in self._places)}
        resource = min(
            lacking, key=lambda name: (nearest.info.allocatable.get(name) > 0, name in offered, lacking[name])
        )
        asked = self._asked.get(resource)
        found = Shortfall("no-resource", resource=resource, asked=format_quantity(resource, asked))
        if suspect is _Suspect.DEVICE:
            return found
        largest = max(place.info.allocatable.get(resource) - _of_daemons(place.info, resource) for place in places)
        if largest < asked:
            return replace(found, rule="too-large", room=format_quantity(resource, max(largest, 0)))
        is_tied = any(place.cost == [_Suspect.VOLUME] for place in self._places)
        claims = some_of(list(claim_keys(self._pod))) if is_tied else ""
        return replace(found, rule="no-room", room=format_quantity(resource, free(nearest, resource)), claims=claims)


def _kind_of(node: Node, info: NodeInfo) -> tuple[str, str, int]:
    """Return what equal nodes have in common."""
    return pool_name(node.metadata.labels), group_of(node.metadata.labels), info.allocatable.milli_cpu


def _is_failed(node: Node) -> bool:
    return any(taint.key in _OF_FAILURE for taint in node.spec.taints)


def _stray_taint(pod: Pod, places: Sequence[_Place]) -> Constraint:
    found = binding_taint(pod, [place.node.spec.taints for place in places])
    names = [place.info.name for place in places if binding_taint(pod, [place.node.spec.taints]) == found]
    rule = "stray-taint" if found.rule == "taint" else found.rule
    return replace(found, rule=rule, by=some_of(names or [places[0].info.name]))


def _pod_affinity(pod: Pod, rejection: Rejection) -> Constraint:
    if EXISTING_ANTI_AFFINITY in rejection.reasons:
        return Constraint("others-anti-affinity")
    affinity, is_affinity = pod.spec.affinity or Affinity(), AFFINITY in rejection.reasons
    own = affinity.pod_affinity if is_affinity else affinity.pod_anti_affinity
    terms = () if own is None else own.required_during_scheduling_ignored_during_execution
    keys = " and ".join(dict.fromkeys(term.topology_key for term in terms))
    selectors = [term.label_selector.match_labels or {} for term in terms if term.label_selector]
    sought = some_of([f"{key}={value}" for labels in selectors for key, value in labels.items()])
    return MissingLabel("pod-affinity" if is_affinity else "anti-affinity", said=keys, present=sought)


def _in_its_words(rejection: Rejection) -> Constraint:
    return Constraint("filter", by=rejection.plugin, said=", ".join(rejection.reasons))


def _is_daemon(pod: Pod) -> bool:
    owner = controller_of(pod.metadata)
    return owner is not None and owner.kind in {"DaemonSet", "Node"}


def _of_daemons(node: NodeInfo, resource: str) -> int:
    return sum(pod.shape.fit.get(resource) for pod in node.pods if _is_daemon(pod.pod))
