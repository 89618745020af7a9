"""The codes of what a snapshot shows as broken, with their causes."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.results.quotes import Topic

from .causes import eviction, faults, replicas
from .causes.cause import Cause, Code, Next
from .causes.traits import Trait
from .symptom_code import SYMPTOM, TARGET_MISSING

_PODS: Final = "{object} has {pods:pod}"
_NO_DRAIN: Final = "Node {node} is cordoned and cannot be drained"
_NO_EVICTION: Final = "{object} allows no eviction of {by}"
_CONDITION: Final = "{many:its|their} condition {detail}"
_DESCRIBE: Final = Next("read the Events of such a pod", "kubectl describe pod -n {namespace} {pod}")
_LAST_LOG: Final = Next(
    "read the log of the last attempt", "kubectl logs -n {namespace} {pod} -c {container} --previous"
)
_REFUSED: Final = "a kubelet refused {pods:pod} in {within} as {detail}"
_OVER: Final = Trait.CONCLUSIVE | Trait.ENDED
_DRAINING: Final = "{names} {nodes:has|have} been draining for {lasted:duration}"

CODES: Final = {
    SYMPTOM: Code(
        when="The snapshot of `stowplan plan` shows a failing container, a pod that has been unready for 20 minutes, "
        "a pod that its custom scheduler has not tried for two minutes, "
        "or another of these states that has lasted ten minutes, and no run finds its cause. Events start it only "
        "[with an effect](rules/causes.md#events). Only the baseline has this finding.",
        causes={
            "pending": Cause(title=_PODS + " stuck in Pending", fault=faults.NO_NODE),
            "no-scale-up": Cause(
                ("a new node of {pool} would take {pods:it|them}", "the node autoscaler has added none"),
                Next("read the log of the node autoscaler"),
                title=_PODS + " stuck in Pending",
                if_known=("the launches of {pool} fail with {failure}",),
                traits=Trait.AUTOSCALER_IDLE,
                fault=faults.NO_NEW_NODE,
            ),
            "scale-up-failed": Cause(
                "the scale-up of a node group for {pods:its pod|its pods} failed",
                title=_PODS + " stuck in Pending",
                fault=faults.NO_NEW_NODE,
            ),
            "scheduler": Cause(
                "{pods:the pod has|the pods have} the schedulerName {detail}",
                Next("check that a scheduler of that name is running"),
                title=_PODS + " stuck in Pending",
                fault=faults.NO_NODE,
            ),
            "gated": Cause(
                "{pods:the pod waits|the pods wait} behind the scheduling gate {detail}",
                Next("check the controller that should remove it from schedulingGates"),
                title=_PODS + " stuck in Pending",
                fault=faults.quoting(Topic.PENDING),
            ),
            "claim": Cause(
                "the PersistentVolumeClaim {detail} is not bound",
                title=_PODS + " stuck in Pending",
                fault=faults.NO_NODE,
            ),
            "image": Cause(
                fix=Next("check the image's name and the pull secret"),
                title=_PODS + " whose image cannot be pulled ({detail})",
                fault=faults.CONTAINERS,
            ),
            "crash": Cause(
                fix=_LAST_LOG,
                title=_PODS + " with a failing container ({detail})",
                if_known=(
                    "that container has restarted {restarts:time}",
                    "its last exit code was {exit_code}",
                    "the reason of that kill is {kill_reason}, and not OOMKilled",
                ),
                fault=faults.CRASHES,
            ),
            "container-not-created": Cause(
                title=_PODS + " with a container that cannot be created ({detail})",
                fix=_DESCRIBE,
                fault=faults.CONTAINERS,
                traits=Trait.SENDS_TO_EVENTS,
            ),
            "readiness-gate": Cause(
                "the containers are ready, but a readiness gate is not{detail: (%)}",
                Next("check the controller that sets the gate's condition, such as that of a load balancer"),
                title=_PODS + " stuck without becoming Ready",
                fault=faults.CONTAINERS,
            ),
            "stuck-terminating": Cause(
                "it creates a new pod only when the old one has gone",
                _DESCRIBE,
                title=_PODS + " stuck in Terminating",
                if_known=("the pod's node {node} is not ready",),
                fault=faults.quoting(Topic.TERMINATING),
                traits=Trait.SENDS_TO_EVENTS,
            ),
            "unready": Cause(
                fix=Next("read the log of such a pod", "kubectl logs -n {namespace} {pod} --all-containers"),
                title=_PODS + " stuck without becoming Ready",
                fault=faults.CONTAINERS,
            ),
            "not-started": Cause(
                "{pods:it has a node|they have nodes}, but the kubelet has started no container",
                _DESCRIBE,
                title=_PODS + " stuck before the first start",
                fault=faults.CONTAINERS,
                traits=Trait.SENDS_TO_EVENTS,
            ),
            "no-pods": Cause(title="{object} has no pods", fault=faults.NOT_CREATED),
            "refused": Cause(
                "it has fewer pods than it wants, and Events with the reason FailedCreate",
                title="the API server refuses the pods of {object}",
                fault=faults.NOT_CREATED,
            ),
            "not-created": Cause(
                _CONDITION, title="the API server refuses the pods of {object}", fault=faults.NOT_CREATED
            ),
            "rollout": Cause(title="the rollout of {object} is past its progress deadline", fault=faults.ROLLOUT),
            "autoscaler": Cause("its condition {detail}", title="{object} does not scale", fault=faults.NOT_SCALING),
            "no-request": Cause("{detail}", title="{object} cannot compute a utilization", fault=faults.NOT_SCALING),
            "at-max": Cause(title="{object} asks for more than its maxReplicas", fault=faults.AT_MAXIMUM),
            "budget": Cause(_CONDITION, title="{object} cannot count its pods, and so allows no eviction"),
            "pool": Cause(_CONDITION, title="{objects} cannot launch nodes"),
            "pool-unregistered": Cause(
                "its condition NodeRegistrationHealthy is False",
                title="the new nodes of {object} do not register",
            ),
            "autoscaler-down": Cause(
                ("none of its replicas works", "no node is added or removed"),
                title="the node autoscaler {object} is down",
            ),
            "autoscaler-silent": Cause(
                ("it no longer writes its status", "its node groups still have nodes"),
                Next("check whether the Cluster Autoscaler still runs"),
                title="the Cluster Autoscaler is down",
            ),
            "autoscaler-halted": Cause(
                ("its status calls the cluster Unhealthy", "it waits until more of the nodes are ready"),
                Next("find the nodes that are not ready", "kubectl get nodes"),
                title="the Cluster Autoscaler has stopped scaling all node groups",
            ),
            "launch": Cause(_CONDITION, title="{objects} did not become {many:a usable node|usable nodes}"),
            "node": Cause(
                _CONDITION,
                Next("check the machine, and read the log of its kubelet"),
                title="new pods are kept off {objects}",
            ),
            "volume-in-use": Cause(
                "a pod of {by} has that volume on another node",
                replicas.FREE_VOLUME,
                title=_PODS + " waiting for the ReadWriteOnce volume of {detail}",
                fault=faults.HELD_UP,
            ),
            "drain": Cause(_NO_EVICTION, eviction.OPEN_BUDGET, title=_NO_DRAIN, fault=faults.DRAIN),
            "drain-unhealthy": Cause(
                (_NO_EVICTION, "only {healthy} of its {pods:pod} {healthy:is|are} healthy"),
                Next(
                    "find out why the other pods of {by} are not ready, and keep the budget, which protects the rest",
                    "kubectl get pods -n {namespace}",
                ),
                title=_NO_DRAIN,
                fault=faults.DRAIN,
            ),
            "deleting": Cause(title=_DRAINING, fault=faults.DRAIN),
            "deleting-budget": Cause(_NO_EVICTION, eviction.OPEN_BUDGET, title=_DRAINING, fault=faults.DRAIN),
            "shared-selector": Cause(
                "its selector also matches the pods of {by}",
                Next("find a label that only its own pods have, for a new workload with that selector"),
                title="{object} stays at its maxReplicas below its target",
                traits=Trait.CONCLUSIVE,
                fault=faults.AT_MAXIMUM,
            ),
            "evictions": Cause(
                title="{object} lost {pods:pod} to evictions in the last {window:duration}, and has {ready} of "
                "{replicas} ready",
                fault=faults.EVICTED,
            ),
            "overbooked": Cause(
                ("the schedulers {by} place pods on {node}", "two schedulers can promise the same room twice"),
                Next("plan a tainted pool that only the pods of one scheduler select and tolerate"),
                title=_REFUSED,
                traits=_OVER,
                fault=faults.quoting(Topic.FAILED_POD),
            ),
            "kubelet-refused": Cause(
                "{node} had less room than the scheduler thought",
                Next("see what that node holds", "kubectl describe node {host}"),
                title=_REFUSED,
                traits=_OVER,
                fault=faults.quoting(Topic.FAILED_POD),
            ),
            "jobs-drained": Cause(
                "the node autoscaler evicted {jobs:its pod|their pods} to remove a node, and no retry was left",
                Next("plan their pods with the annotation {annotation}, to see what it costs to keep their nodes"),
                title="a scale-down made {jobs:Job} fail ({objects})",
                traits=_OVER,
                fault=faults.EVICTED,
            ),
            "restarts": Cause(
                fix=_LAST_LOG,
                if_known=("the last restart was {ago:duration} ago", "its exit code was {exit_code}"),
                title="the container {container} of {object} has restarted {restarts:time}",
                fault=faults.CRASHES,
            ),
            "autoscaler-warns": Cause(
                title="{object} has warned {warnings:time} in the last {window:duration}",
                fault=faults.NOT_SCALING,
            ),
            "cordoned": Cause(
                "{many:it is|they are} cordoned: spec.unschedulable is true",
                Next("check whether the maintenance is over, and only `kubectl uncordon` is missing"),
                title="{objects} cannot take new pods",
                fault=faults.DRAIN,
            ),
        },
        traits=Trait.BROKEN,
        fault=faults.BAD_STATUS,
    ),
    TARGET_MISSING: Code(
        when="The scaleTargetRef of an HPA or a ScaledObject names a workload that the cluster does not have.",
        title="{object} scales nothing",
        causes={
            "misnamed": Cause(
                ("its scaleTargetRef names {target}, which does not exist", "{meant} has no autoscaler"),
                Next("check whether it should point at {meant}"),
            ),
            "similar": Cause(
                (
                    "its scaleTargetRef names {target}, which does not exist",
                    "{meant} has a similar name, and no autoscaler",
                ),
                Next("check whether its workload has been renamed"),
            ),
            "absent": Cause(
                "its scaleTargetRef names {target}, which does not exist",
                Next("check whether its workload is gone for good"),
            ),
        },
        traits=Trait.BROKEN | Trait.NOT_SCALING | Trait.OF_ONE_MOMENT,
        fault=faults.NOT_SCALING,
    ),
}
