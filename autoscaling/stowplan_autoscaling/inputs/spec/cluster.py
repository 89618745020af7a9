"""spec.cluster and spec.workloads: nodes, what runs on them, and what is asked of them."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field

from stowplan_scheduler.versions import VERSION_PATTERN

from .base import (
    NAME_PATTERN,
    FreeForm,
    FromList,
    GrownPart,
    KubernetesObject,
    Labels,
    Names,
    ObjectRef,
    Part,
    needed,
    option,
    parts,
)
from .demand import RunTime
from .sizes import MOST_ENTRIES
from .values import Amount, Bytes, Number, Share

Amounts = dict[str, Amount]


class Taint(Part):
    """A taint of the nodes of a group."""

    key: str = needed("Key of the taint.", min_length=1, max_length=316)
    value: str = option("", "Value of the taint.", max_length=63)
    effect: Literal["NoSchedule", "PreferNoSchedule", "NoExecute"] = needed(
        "Effect on pods that do not tolerate the taint."
    )


class Reservations(Part):
    """What of the capacity pods cannot have: allocatable = capacity - kube - system - evictionHard (as kubelet)."""

    kube: Amounts = option(
        {}, "kubelet's --kube-reserved, by resource.", source="kubelet v1.37.2: nothing", max_length=16
    )
    system: Amounts = option(
        {}, "kubelet's --system-reserved, by resource.", source="kubelet v1.37.2: nothing", max_length=16
    )
    eviction_hard: dict[str, str] = option(
        {"memory.available": "100Mi", "nodefs.available": "10%"},
        "kubelet's --eviction-hard: amounts or shares by signal.",
        source="kubelet v1.37.2",
        max_length=16,
    )


class NodeGroup(Part):
    """Nodes that are alike. They are there from the start and stay."""

    name: str = needed(
        "Name of the group; every node has it as label stowplan.io/node-group.", pattern=NAME_PATTERN, max_length=50
    )
    count: int = needed("Number of nodes.", ge=0, le=100_000)
    name_prefix: str = option(
        "", "Nodes are named PREFIX1, PREFIX2, ... Empty: the group's name and a dash.", max_length=200
    )
    capacity: Amounts = needed(
        "Capacity by resource (status.capacity of each node). pods defaults to 110, kubelet's --max-pods.",
        min_length=1,
        max_length=32,
    )
    reserved: Reservations = option({}, "Capacity that is not allocatable to pods.")
    labels: Labels = option({}, "Labels of every node, in addition to those that kubelet sets.", max_length=64)
    taints: Annotated[tuple[Taint, ...], FromList] = parts("Taints of every node.", max_length=32)
    zones: Names = parts(
        "Zones (label topology.kubernetes.io/zone), assigned to the nodes round-robin. Empty: no zone label.",
        max_length=16,
    )
    instance_type: str = option("", "Label node.kubernetes.io/instance-type; empty: no such label.", max_length=63)
    price: Number | None = option(
        None, "Hourly price of each node. Absent: the price of its instance type, or 0 if it has none."
    )


class ClusterSpec(Part):
    """The nodes, and objects that are there from the start. Sources add up; names must be unique over all."""

    objects: Annotated[tuple[KubernetesObject, ...], FromList] = parts(
        "Kubernetes objects that exist at the start, such as Nodes, Namespaces and PriorityClasses.", max_length=10_000
    )
    files: Names = parts(
        "Files, directories and glob patterns (nodes/*.yaml), relative to this file. Only the command line can read "
        "files.",
        max_length=256,
    )
    snapshot: str = option(
        "",
        "The output of `stowplan snapshot` or `kubectl get -A -o json`, relative to this file. Its objects are used "
        "unchanged; pods stay on their nodes.",
        max_length=4096,
    )
    node_groups: Annotated[tuple[NodeGroup, ...], FromList] = parts(
        "Fixed-size groups of identical nodes.", max_length=256
    )
    pod_ips: int | None = option(
        None,
        "Total number of pod IP addresses. When they run out, a new pod waits on its node for one. Absent: no limit.",
        ge=0,
        alias="podIPs",
    )


class Task(GrownPart):
    """What the pods of a Job or CronJob do that no entry of spec.demand makes."""

    LATER = ("peak_memory",)

    target: ObjectRef = needed("The Job or CronJob.")
    run_time: RunTime = needed("Run time of each pod after its containers start, if it gets all the CPU that it needs.")
    cpu: Number | None = option(None, "CPU demand of a running pod, in cores. Absent: its request.")
    wait: Share = option(0, "Fraction of the run time that uses no CPU; it comes first.")
    memory: Bytes | None = option(None, "Working set of a running pod. Absent: its request.")
    peak_memory: Bytes = option(0, "Largest recorded working set of any pod, if above `memory`. A limit must clear it.")


class WorkloadsSpec(Part):
    """What runs: Deployments, StatefulSets, Jobs, HPAs, ScaledObjects of KEDA, as ordinary Kubernetes objects."""

    objects: Annotated[tuple[KubernetesObject, ...], FromList] = parts("Kubernetes objects.", max_length=10_000)
    files: Names = parts("Files, directories and glob patterns, relative to this file.", max_length=256)
    tasks: Annotated[tuple[Task, ...], FromList] = parts(
        "Run time and resource usage of the pods of Jobs and CronJobs. Pods of unlisted Jobs run for one minute.",
        max_length=MOST_ENTRIES,
    )


class SchedulerSpec(GrownPart):
    """The scheduler's profiles, in kube-scheduler's own words. All of them belong to one scheduler."""

    LATER = ("routes", "kubernetes_versions", "second_schedulers")

    configuration: FreeForm | None = option(None, "A KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1).")
    file: str = option("", "Path of a KubeSchedulerConfiguration, relative to this file.", max_length=4096)
    routes: Labels = option(
        {},
        "The schedulerName of new pods in a namespace, by the value of its label stowplan.io/profile. The snapshot's "
        "Active SchedulerProfiles need no entry; default-scheduler turns a route off.",
    )
    kubernetes_versions: dict[str, Annotated[str, Field(pattern=VERSION_PATTERN, max_length=63)]] = option(
        {},
        "The release by which a profile scores nodes, by schedulerName, as in a SchedulerProfile's "
        "spec.kubernetesVersion. The snapshot's Active SchedulerProfiles need no entry.",
        max_length=256,
    )
    second_schedulers: dict[str, Annotated[str, Field(max_length=63)]] = option(
        {},
        "The process that runs a profile beside kube-scheduler, such as a worker group, by schedulerName. Only the "
        "warning about two schedulers on the same nodes reads it. The snapshot's profiles need no entry.",
        max_length=256,
    )
