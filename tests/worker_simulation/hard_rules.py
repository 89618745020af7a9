"""I17: a bind keeps its pod's hard spread and required affinities.

A decision counts the pods that were assumed before it. That is right only if their binds leave too, so each bind is
judged at the end of the run, without the pods that its worker assumed and then withdrew. Binds leave concurrently, so
their order does not matter. A pod whose bind failed still counts, as it does in kube-scheduler.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from reference.profile import Profile
from stowplan_operator.worker.story import StoryRecord
from stowplan_scheduler.objects import Node, Pod

from .judge import feasible_nodes, known_pods
from .plan import Fault, Plan
from .profiles import reference_profiles
from .violation import Violation

if TYPE_CHECKING:
    from .process import Process


@dataclass
class Choice:
    """A node that was chosen for a pod. Only for a pod with a hard rule does it keep what the worker knew."""

    pod: Pod
    node: str
    profile: Profile
    nodes: list[Node] = field(default_factory=list)
    counted: list[Pod] = field(default_factory=list)
    earlier: list[Choice] = field(default_factory=list)
    """The choices for those of the counted pods that were only assumed."""
    is_sent: bool = False
    is_withdrawn: bool = False


class HardRules:
    """The choices of all workers in one run."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._latest: dict[tuple[str, str], Choice] = {}
        """By process and pod UID."""
        self._with_rules: list[Choice] = []

    def decided(self, process: Process, record: StoryRecord) -> None:
        """Note a pod that was assumed."""
        pod = process.view[record.pod]
        choice = Choice(pod, record.node, reference_profiles(process.strategy)[pod.spec.scheduler_name])
        self._latest[process.name, record.uid] = choice
        has_rule = pod.spec.topology_spread_constraints or pod.spec.affinity
        if has_rule and Fault.SECOND_SCHEDULER in self._plan.faults:
            assumed = [(process.name, uid) for uid, _ in process.assumed.values()]
            choice.nodes = list(process.nodes.values())
            choice.counted = known_pods(process, record.uid)
            choice.earlier = [self._latest[key] for key in assumed if key in self._latest]
            self._with_rules.append(choice)

    def sent(self, process: Process, uid: str) -> None:
        """Note a bind that the worker asks for."""
        self._latest[process.name, uid].is_sent = True

    def given_up(self, process: Process, record: StoryRecord) -> None:
        """Note an assumed pod that lost its node. It is withdrawn unless kube-scheduler would have failed it too."""
        choice = self._latest.get((process.name, record.uid))
        pod = process.view.get(record.pod)
        if choice is None or choice.is_sent or pod is None or pod.metadata.uid != record.uid:
            return
        cannot_be_bound = pod.is_terminating or pod.spec.node_name or record.node not in process.nodes
        is_preempted = "preempted by" in record.message
        choice.is_withdrawn = process.machine.leading and not cannot_be_bound and not is_preempted

    def check(self) -> None:
        """Judge the binds that were sent, by the scalar reference."""
        for choice in self._with_rules:
            if not choice.is_sent:
                continue
            self._plan.fired["a bind was judged by its hard rules"] += 1
            withdrawn = {other.pod.key for other in choice.earlier if other.is_withdrawn}
            placed = [pod for pod in choice.counted if pod.key not in withdrawn]
            if choice.node not in feasible_nodes(choice.nodes, placed, choice.profile, choice.pod, []):
                text = f"the bind to {choice.node} breaks a hard rule without {sorted(withdrawn)}, which never left"
                raise Violation("I17", text, choice.pod.key)
