"""Queues with a known speed, and recorded clusters whose workers KEDA scales on them."""

import math

import numpy as np

from stowplan_autoscaling.questions.fitting.queues.speed import QueueTrace
from support.recorded_cluster import NAMESPACE, Life


def fluid_queue(times, rates, pods, speed, ceiling=math.inf):
    """Return the trace of a queue. `rates` and `pods` hold from each time to the next."""
    rates, pods = (np.broadcast_to(values, times.shape).astype(float) for values in (rates, pods))
    seconds, backlog = np.diff(times), [0.0]
    for length, rate, count in zip(seconds, rates, pods, strict=False):
        backlog.append(max(backlog[-1] + length * (rate - min(count * speed, ceiling)), 0.0))
    return QueueTrace(times=times.astype(float), arrived=rates[:-1] * seconds, backlog=np.array(backlog), pods=pods)


def scaled_object(name, trigger, annotations=None, **spec):
    metadata = {"name": name, "namespace": NAMESPACE, "annotations": annotations or {}}
    spec = {"scaleTargetRef": {"name": name}, "triggers": [trigger], **spec}
    return {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": metadata, "spec": spec}


def add_worker(cluster, name, trigger, rush, annotations=None):
    """Add four pods that each finish 2 messages a second, with 0.1 core-seconds for one.

    3 messages arrive a second, and `rush` from the fifth to the tenth minute. Returns the backlog and the counter.
    """
    trace = fluid_queue(cluster.times, np.where((cluster.times >= 300) & (cluster.times < 600), rush, 3), 4, 2)
    cores = 0.1 * trace.finished / trace.seconds
    cluster.workload(name, [Life()] * 4, lambda at: np.interp(at, trace.times[1:] - trace.seconds / 2, cores))
    if trigger is not None:
        cluster.add(scaled_object(name, trigger, annotations, minReplicaCount=4, maxReplicaCount=4))
    return trace.backlog, np.append(0, trace.arrived.cumsum())
