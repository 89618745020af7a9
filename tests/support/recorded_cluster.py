"""A made-up cluster, as kubectl dumps it at the end and as cAdvisor and kube-state-metrics showed it on the way.

Times are seconds since START. Pods of a workload share its load evenly while they are ready.
"""

import json
import math
import re
from typing import NamedTuple

import numpy as np

from stowplan_autoscaling.questions.fitting.output import timestamp

START = 1_767_600_000
"""2026-01-05T08:00:00Z. VictoriaMetrics drops samples from the future."""

NAMESPACE = "shop"
_LEAD = 300


class Life(NamedTuple):
    created: float = -3600
    ready: float = -3590
    deleted: float = math.inf
    node: str = "node-0"


def hpa(name, target=70, metrics=None, **spec):
    cpu = {
        "type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": target}},
    }
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"scaleTargetRef": reference, "minReplicas": 2, "maxReplicas": 60, "metrics": metrics or [cpu], **spec},
    }


def container(name="app", cpu="500m", **more):
    return {"name": name, "image": name, "resources": {"requests": {"cpu": cpu, "memory": "256Mi"}}, **more}


def without_honor_labels(line):
    if not line.startswith("kube_"):
        return line
    return re.sub(r"\b(namespace|pod|container|node)=", r"exported_\1=", line).replace("{", '{pod="ksm",node="a",')


class RecordedCluster:
    def __init__(self, length, interval=30, **labels):
        """`labels` are on every series."""
        self.length = length
        self.times = np.arange(-_LEAD, length + 1, interval)
        self.objects = []
        self.lines = []
        self.labels = labels

    @property
    def window(self):
        """The arguments of `stowplan plan`."""
        return ["--history", f"{self.length}s", "--end", timestamp(START + self.length)]

    def series(self, name, /, values, since=-math.inf, until=math.inf, **labels):
        """`values`: a number, an array for all times, or a function of the times."""
        values = np.broadcast_to(values(self.times) if callable(values) else values, self.times.shape)
        text = ",".join(f"{key}={json.dumps(value)}" for key, value in {**self.labels, **labels}.items())
        there = (self.times >= since) & (self.times < until)
        pairs = zip(values[there].tolist(), (self.times[there] + START).tolist(), strict=True)
        self.lines.append("".join(f"{name}{{{text}}} {value} {time}\n" for value, time in pairs))

    def add(self, value, created=-3600, owner=None):
        """An object of the dump."""
        meta = value["metadata"]
        meta |= {"uid": f"{value['kind']}-{meta['name']}", "creationTimestamp": timestamp(START + created)}
        if owner is not None:
            named = {"name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"], "controller": True}
            meta["ownerReferences"] = [{"apiVersion": owner["apiVersion"], "kind": owner["kind"], **named}]
        self.objects.append(value)
        return value

    def node(self, name, cpu=8, created=-3600, gone=math.inf, labels=None):
        for metric, value, more in (
            ("kube_node_info", 1, {}),
            ("kube_node_created", START + created, {}),
            ("kube_node_status_allocatable", cpu, {"resource": "cpu"}),
            ("kube_node_status_allocatable", cpu * 2**32, {"resource": "memory"}),
        ):
            self.series(metric, value, created, gone, node=name, **more)
        if gone > self.length:
            amounts = {"cpu": str(cpu), "memory": f"{4 * cpu}Gi", "pods": "110"}
            ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(START + created + 20)}
            known = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
            known |= {"node.kubernetes.io/instance-type": f"size-{cpu}", "topology.kubernetes.io/zone": "a"}
            status = {"capacity": amounts, "allocatable": amounts, "conditions": [ready]}
            meta = {"name": name, "labels": known | (labels or {})}
            self.add({"apiVersion": "v1", "kind": "Node", "metadata": meta, "spec": {}, "status": status}, created)

    def workload(self, name, lives, load, *, kind="Deployment", idle=0.0, memory=2**27, containers=None, shares=None):
        """`load`: cores, as a number or a function of times. `shares`: of the CPU, by container."""
        containers = containers or [container()]
        template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": containers}}
        spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
        if kind != "DaemonSet":
            spec["replicas"] = sum(life.deleted > self.length for life in lives)
            wanted = sum((self.times >= life.created) & (self.times < life.deleted) for life in lives)
            metric = "kube_deployment_spec_replicas" if kind == "Deployment" else "kube_statefulset_replicas"
            self.series(metric, wanted, namespace=NAMESPACE, **{kind.lower(): name})
        meta = {"name": name, "namespace": NAMESPACE}
        owner = self.add({"apiVersion": "apps/v1", "kind": kind, "metadata": meta, "spec": spec})
        if kind == "Deployment":
            meta = {"name": f"{name}-abc", "namespace": NAMESPACE, "labels": {"app": name}}
            owner = self.add(
                {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": meta, "spec": spec}, owner=owner
            )
            labels = {"replicaset": f"{name}-abc", "owner_kind": kind, "owner_name": name}
            self.series("kube_replicaset_owner", 1, namespace=NAMESPACE, **labels)
        seconds = np.arange(-_LEAD, self.length + 1)
        ready = [(seconds >= life.ready) & (seconds < life.deleted) for life in lives]
        each = (load(seconds) if callable(load) else load) / np.maximum(sum(ready), 1)
        for number, (life, is_ready) in enumerate(zip(lives, ready, strict=True)):
            used = np.cumsum(each * is_ready + idle * (seconds >= life.created))[self.times + _LEAD]
            self.pod(f"{owner['metadata']['name']}-{number}", owner, template, life, used, memory, shares or {"app": 1})

    def pod(self, name, owner, template, life, cpu_seconds, memory, shares):
        """Its series; and the object, if it lasts to the end."""
        span = {"since": life.created, "until": life.deleted, "namespace": NAMESPACE, "pod": name}
        self.series("kube_pod_owner", 1, owner_kind=owner["kind"], owner_name=owner["metadata"]["name"], **span)
        self.series("kube_pod_status_scheduled_time", START + int(life.created), **span)
        self.series("kube_pod_status_ready_time", START + int(life.ready), **span | {"since": life.ready})
        for each, share in shares.items():
            self.series("container_cpu_usage_seconds_total", (cpu_seconds * share).round(3), container=each, **span)
            size = (memory(self.times) if callable(memory) else memory) * share
            self.series("container_memory_working_set_bytes", size, container=each, **span)
        if life.deleted > self.length:
            ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(START + life.ready)}
            pod = {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {"name": name, "namespace": NAMESPACE, **template["metadata"]},
                "spec": {**template["spec"], "nodeName": life.node},
                "status": {"phase": "Running", "startTime": timestamp(START + life.created), "conditions": [ready]},
            }
            self.add(pod, life.created, owner)

    def job(self, name, created, seconds, cores=0.5, cron_job=None):
        """A Job that has completed and is gone from the dump."""
        span = {"since": created, "namespace": NAMESPACE, "job_name": name}
        self.series("kube_job_created", START + created, **span)
        self.series("kube_job_status_start_time", START + created, **span)
        self.series("kube_job_status_completion_time", START + created + seconds, **span | {"since": created + seconds})
        if cron_job:
            self.series("kube_job_owner", 1, owner_kind="CronJob", owner_name=cron_job, **span)
        life, owner = Life(created, created, created + seconds + 1), {"kind": "Job", "metadata": {"name": name}}
        self.pod(f"{name}-x", owner, None, life, (self.times - created) * cores, 2**26, {"work": 1})
        labels = {"namespace": NAMESPACE, "pod": f"{name}-x", "container": "work", "resource": "cpu"}
        self.series("kube_pod_container_resource_requests", 1, life.created, life.deleted, **labels)

    def write(self, folder):
        """The paths of the dump and of the history."""
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": self.objects}))
        with (folder / "history.om").open("w") as file:
            file.writelines([*self.lines, "# EOF\n"])
        return folder / "cluster.json", folder / "history.om"
