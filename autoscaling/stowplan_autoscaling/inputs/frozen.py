"""The part of a dumped cluster that cannot be modelled and is frozen instead: it keeps its replicas and its room."""

from __future__ import annotations

from typing import Final

import msgspec

from stowplan_autoscaling.base.text.terms import Term, field_advice
from stowplan_autoscaling.inputs.keys import Key

NO_CONTROLLER: Final = "no-controller"
AUTOSCALER: Final = "autoscaler"
OTHER_SCHEDULER: Final = "other-scheduler"
EXTENDER: Final = "extender"
NATIVE_GANG: Final = "native-gang"
OF_SCHEDULERS: Final = (OTHER_SCHEDULER, EXTENDER, NATIVE_GANG)
"""The reasons of the pods that a run cannot place."""
FARGATE: Final = "fargate"
RESOURCE_CLAIMS: Final = "resource-claims"
SCHEDULE: Final = "schedule"
RUN_TIME: Final = "run-time"

LEAST_SHOWN: Final = 0.0005
"""A smaller share would be printed as 0.0%."""

_HEADINGS: Final = {
    AUTOSCALER: "autoscalers that cannot be modelled are left out",
    NO_CONTROLLER: "pods without their controller",
    OTHER_SCHEDULER: "pods of another scheduler",
    EXTENDER: "pods of a scheduler extender",
    NATIVE_GANG: "pods of Kubernetes' own gangs",
    FARGATE: "pods on Fargate",
    RESOURCE_CLAIMS: "pods with resource claims that cannot be allocated",
    SCHEDULE: "CronJobs whose schedule cannot be read",
    RUN_TIME: "running Jobs without a known run time",
}
_NAMED: Final = 3


def _usual_remedy(reason: str) -> str:
    or_model_it = field_advice(", or model it in spec.workloads")
    remedies = {
        AUTOSCALER: "plan with Prometheus history that has its metric, once the autoscaler has run",
        NO_CONTROLLER: f"take a whole snapshot with `stowplan snapshot`{or_model_it}",
        OTHER_SCHEDULER: f"add its scheduler's profile with {Term.PROFILES}, or try it on a test cluster",
        EXTENDER: "try it on a test cluster, since no simulation calls that extender",
        NATIVE_GANG: "try it on a test cluster, since only kube-scheduler places the gangs of scheduling.k8s.io",
        FARGATE: "work out its cost from the number and size of its pods",
        RESOURCE_CLAIMS: "take a snapshot that has the ResourceSlices and DeviceClasses",
        SCHEDULE: "correct its schedule",
        RUN_TIME: field_advice("give its run time in spec.workloads.tasks"),
    }
    return remedies.get(reason, "")


class FrozenWorkload(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """One workload. `reason` is a stable code, `object` is what cannot be modelled, and `detail` says why.

    `cpu` (cores) and `memory` (bytes) are the requests of its pods in the dump. `advice` replaces the usual remedy
    for its reason.
    """

    workload: str
    reason: str
    object: str
    detail: str = ""
    pods: int = 0
    cpu: float = 0.0
    memory: int = 0
    advice: str = ""

    @property
    def cause(self) -> str:
        """Return why the workload is frozen, with the object that causes it if that is another one."""
        return f"{self.object}: " * (self.object != self.workload) + (self.detail or self.reason)

    @property
    def remedy(self) -> str:
        """What the user can do to have it simulated."""
        return self.advice or _usual_remedy(self.reason)


class Frozen(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """All frozen workloads, the largest first, and their share of the requests of all pods in the dump (0 to 1)."""

    cpu_share: float
    memory_share: float
    workloads: tuple[FrozenWorkload, ...]

    @property
    def of_other_schedulers(self) -> dict[str, FrozenWorkload]:
        """Return the workloads whose pods a run cannot place, by name. Those of DaemonSets have their node."""
        unplaced = (frozen for frozen in self.workloads if frozen.reason in OF_SCHEDULERS)
        return {frozen.workload: frozen for frozen in unplaced if Key.parse(frozen.workload).kind != "DaemonSet"}

    @property
    def is_notable(self) -> bool:
        """Return whether its share of the requests is large enough to state."""
        return max(self.cpu_share, self.memory_share) >= LEAST_SHOWN

    @property
    def summary(self) -> str:
        """One line: how much is frozen, and the largest workloads for each reason."""
        causes = []
        for reason, heading in _HEADINGS.items():
            found = [each for each in self.workloads if each.reason == reason]
            if found:
                first, *others = found[:_NAMED]
                names = [first.object + f" ({first.detail})" * bool(first.detail), *(each.object for each in others)]
                listed = ", ".join(names)
                if more := len(found) - len(names):
                    listed += f" and {more:,} more"
                place = field_advice(" in spec.workloads.tasks") if reason == RUN_TIME else ""
                causes.append(f"{heading}{place}, {listed}")
        if not self.is_notable:
            return f"frozen: {'; '.join(causes)}"
        return (
            f"frozen: {self.cpu_share:.1%} of the cluster's CPU requests and {self.memory_share:.1%} of its memory "
            f"requests keep their replicas and their room: {'; '.join(causes)}"
        )
