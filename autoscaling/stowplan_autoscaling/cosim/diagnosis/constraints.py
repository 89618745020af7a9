"""Name the hard constraint that keeps a pod off every node, and the smallest change that places it.

The run's own scheduler gives every filter's verdict on every node. The nodes are then narrowed down rule by rule, and
the rule that takes the last ones away is the one that binds. So a tainted control plane is not blamed while the
workers are full, and full nodes are not blamed while the pod may use none of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Mapping, Sequence
from difflib import get_close_matches
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.loading.checks.pool_use import problem_of
from stowplan_autoscaling.spec.errors import some_of
from stowplan_scheduler.explain import Rejection, explain
from stowplan_scheduler.objects import Affinity, NodeAffinity, Taint, Toleration, claim_keys
from stowplan_scheduler.plugins.inter_pod_affinity.filtering import AFFINITY, EXISTING_ANTI_AFFINITY
from stowplan_scheduler.plugins.pod_topology_spread.filtering import MISSING_LABEL
from stowplan_scheduler.quantity import NANOS, format_quantity, parse_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.tolerations import HARD_EFFECTS, is_tolerated

if TYPE_CHECKING:
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.cache.node_info import NodeInfo
    from stowplan_scheduler.framework.pod_info import PodInfo
    from stowplan_scheduler.objects import Node, Pod
    from stowplan_scheduler.scheduler import Scheduler

Evidence = dict[str, float | str]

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
_OF_PLATFORM: Final = ("kubernetes.io/arch", "kubernetes.io/os")
"""An image runs only where it was built for, so arm64 is no typo of amd64."""
_TYPO: Final = 0.8


class Constraint(NamedTuple):
    """A key of `REASONS`, and the values that its sentences and its remedy need."""

    rule: str
    facts: Evidence

    @property
    def evidence(self) -> Evidence:
        """Return what a finding carries to name this constraint."""
        return {"reason": self.rule, **self.facts}


class _Place(NamedTuple):
    """A node with the objections of the filter plugins to one pod, by plugin."""

    node: Node
    info: NodeInfo
    rejections: Mapping[str, Rejection]


def binding_constraint(scheduler: Scheduler, pod: Pod) -> Constraint | None:
    """Return what keeps a Pending pod off the present nodes, or None if one would take it or there is none."""
    if pod.spec.scheduling_gates:
        return Constraint("scheduling-gate", {"said": some_of([gate.name for gate in pod.spec.scheduling_gates])})
    profile = scheduler.profiles.get(pod.spec.scheduler_name)
    if profile is None:
        return Constraint("no-scheduler", {"said": pod.spec.scheduler_name})
    info = scheduler.pods.interner.info(pod)
    verdicts = explain(scheduler, info, profile).nodes
    places = [
        _Place(node.node, node, {rejection.plugin: rejection for rejection in verdict.rejections})
        for node, verdict in zip(scheduler.cluster.table.infos, verdicts, strict=True)
        if node.node is not None
    ]
    if not places or not all(place.rejections for place in places):
        return None
    selected = [place for place in places if "NodeAffinity" not in place.rejections]
    for rejects, describe in _RULES_OF_NODES:
        left = [place for place in places if not rejects(pod, place)]
        if not left:
            return describe(pod, places)
        places = left
    constraint = _among_usable(info, places)
    if constraint.rule == "spread" and _counts_closed_domain(pod, selected, places):
        return constraint._replace(rule="spread-taints")
    return constraint


def pool_constraint(pod: Pod, matching: Sequence[Pool], served: Container[str]) -> Constraint | None:
    """Return what keeps a pod off any new node of its `matching_pools`, or None if one would take it."""
    tolerated = [pool for pool in matching if not _untolerated(pod, pool.taints)]
    if matching and not tolerated:
        return _taint(pod, [pool.taints for pool in matching])
    if not tolerated or not all(problem_of(pod, pool, served) for pool in tolerated):
        return None
    types = [machine for pool in tolerated for machine in pool.types]
    facts: Evidence = {"pool": some_of([pool.name for pool in tolerated]), "said": ""}
    for resource, amount in pod_requests(pod, use_status=False, pod_level=True).items():
        largest = max((parse_quantity(machine.allocatable.get(resource, 0)) for machine in types), default=0)
        if resource not in served and amount > largest:
            unit = NANOS // 1000 if resource == "cpu" else NANOS
            asked, room = (format_quantity(resource, quantity // unit) for quantity in (amount, largest))
            facts["said"] = f"it requests {asked} {resource}, and the largest has {room}"
    return Constraint("no-type-fits", facts)


def matching_pools(pod: Pod, pools: Sequence[Pool]) -> list[Pool]:
    """Return the pools that can launch a node with the labels that the pod requires."""
    tolerant = (Toleration(operator="Exists"),)
    bare = replace(pod.spec, tolerations=tolerant, containers=(), init_containers=(), overhead={}, resources=None)
    return [pool for pool in pools if not problem_of(replace(pod, spec=bare), pool)]


# ---- what a node is --------------------------------------------------------------------------------------------------


def _labels(pod: Pod, places: Sequence[_Place]) -> Constraint:
    nodes = [place.node.metadata.labels for place in places]
    selector = pod.spec.node_selector or {}
    for key, value in selector.items():
        values = sorted({labels[key] for labels in nodes if key in labels})
        if value in values:
            continue
        facts: Evidence = {"label": key, "said": f"{key}={value}", "present": some_of(values)}
        if key not in _OF_PLATFORM and (meant := get_close_matches(value, values, n=1)):
            return Constraint("selector-value", {**facts, "meant": meant[0]})
        if values:
            return Constraint("selector-unmet", facts)
        if keys := get_close_matches(key, {key for labels in nodes for key in labels}, 1, _TYPO):
            return Constraint("selector-key", {**facts, "meant": keys[0]})
        return Constraint("node-selector", facts)
    if selector and not any(selector.items() <= labels.items() for labels in nodes):
        pairs = " and ".join(f"{key}={value}" for key, value in selector.items())
        return Constraint("selector-conflict", {"said": pairs})
    affinity = (pod.spec.affinity or Affinity()).node_affinity or NodeAffinity()
    required = affinity.required_during_scheduling_ignored_during_execution
    if required is None:
        return _in_its_words(places[0].rejections["NodeAffinity"])
    terms = [
        " and ".join(
            f"{rule.key} {rule.operator} {', '.join(rule.values)}".strip()
            for rule in (*term.match_expressions, *term.match_fields)
        )
        for term in required.node_selector_terms
    ]
    return Constraint("node-affinity", {"said": ", or ".join(terms)})


def _untolerated(pod: Pod, taints: Sequence[Taint]) -> list[Taint]:
    hard = [taint for taint in taints if taint.effect in HARD_EFFECTS and taint.key not in _OF_HEALTH]
    return [taint for taint in hard if not is_tolerated(taint, pod.spec.tolerations)]


def _taint(pod: Pod, nodes: Sequence[Sequence[Taint]]) -> Constraint:
    """Name the taint whose toleration opens most nodes, and that of the control plane only if there is no other."""
    missing = [_untolerated(pod, taints) for taints in nodes]
    fewest = min(map(len, missing))
    counts = Counter((taint.key, taint.value, taint.effect) for own in missing if len(own) == fewest for taint in own)
    key, value, effect = min(counts, key=lambda taint: (taint[0] in _OF_CONTROL_PLANE, -counts[taint], taint))
    said = f"{key}={value}:{effect}" if value else f"{key}:{effect}"
    # Kubernetes sets these itself while a node is short of something, so a toleration is no cure.
    rule = "node-condition" if key.startswith("node.kubernetes.io/") else "taint"
    return Constraint(rule, {"said": said, "taint_key": key, "taint_value": value, "taint_effect": effect})


def _is_tainted(pod: Pod, place: _Place) -> bool:
    return "TaintToleration" in place.rejections and bool(_untolerated(pod, place.node.spec.taints))


def _is_out_of_service(_: Pod, place: _Place) -> bool:
    return "TaintToleration" in place.rejections or "NodeUnschedulable" in place.rejections


def _out_of_service(_: Pod, places: Sequence[_Place]) -> Constraint:
    alive = [place for place in places if not any(taint.key in _OF_FAILURE for taint in place.node.spec.taints)]
    if cordoned := [place.info.name for place in alive]:
        return Constraint("cordon", {"said": some_of(cordoned)})
    return Constraint("node-not-ready", {"said": some_of([place.info.name for place in places])})


def _volume(pod: Pod, places: Sequence[_Place]) -> Constraint:
    rejections = [place.rejections[plugin] for place in places for plugin in _VOLUMES if plugin in place.rejections]
    [(reasons, _)] = Counter(rejection.reasons for rejection in rejections).most_common(1)
    return Constraint("volume", {"said": ", ".join(reasons), "claims": some_of(list(claim_keys(pod)))})


_Rejects = Callable[["Pod", _Place], bool]
_Describe = Callable[["Pod", Sequence[_Place]], Constraint]
_RULES_OF_NODES: Final[Sequence[tuple[_Rejects, _Describe]]] = (
    (lambda _, place: "NodeAffinity" in place.rejections, _labels),
    (_is_tainted, lambda pod, places: _taint(pod, [place.node.spec.taints for place in places])),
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
            return _between_pods(pod, rejection)
    return _room(pod, [place for place in places if len(place.rejections) == 1] or places)


def _between_pods(info: PodInfo, rejection: Rejection) -> Constraint:
    spec = info.pod.spec
    affinity = spec.affinity or Affinity()
    if rejection.plugin == "NodePorts":
        return Constraint("host-port", {"said": some_of([str(port.port) for port in info.shape.host_ports])})
    rules = [rule for rule in spec.topology_spread_constraints if rule.when_unsatisfiable == "DoNotSchedule"]
    if rejection.plugin == "PodTopologySpread" and rules:
        if MISSING_LABEL in rejection.reasons:
            return Constraint("spread-label", {"said": " or ".join(rule.topology_key for rule in rules)})
        said = " and ".join(f"maxSkew {rule.max_skew} over {rule.topology_key}" for rule in rules)
        return Constraint("spread", {"said": said})
    if rejection.plugin == "InterPodAffinity" and EXISTING_ANTI_AFFINITY not in rejection.reasons:
        is_affinity = AFFINITY in rejection.reasons
        own = affinity.pod_affinity if is_affinity else affinity.pod_anti_affinity
        terms = () if own is None else own.required_during_scheduling_ignored_during_execution
        keys = " and ".join(dict.fromkeys(term.topology_key for term in terms))
        return Constraint("pod-affinity" if is_affinity else "anti-affinity", {"said": keys})
    if rejection.plugin == "InterPodAffinity":
        return Constraint("others-anti-affinity", {})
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
    return Constraint("filter", {"by": rejection.plugin, "said": ", ".join(rejection.reasons)})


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
        return Constraint("max-pods", {"said": str(nearest.info.allocatable.allowed_pod_number)})
    resource = min(lacking(nearest), key=lambda resource: free(nearest, resource) / asked.get(resource))
    facts: Evidence = {"resource": resource, "asked": format_quantity(resource, asked.get(resource))}
    largest = max(place.info.allocatable.get(resource) for place in places)
    if not largest:
        return Constraint("no-resource", facts)
    if largest < asked.get(resource):
        return Constraint("too-large", {**facts, "room": format_quantity(resource, largest)})
    return Constraint("no-room", {**facts, "room": format_quantity(resource, free(nearest, resource))})
