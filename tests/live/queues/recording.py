"""Play the messages on one cluster, in which every twin has its own queue, Deployment and HPA."""

import json
import math
import statistics
import time
from collections import Counter
from itertools import accumulate

from integration.kube_api import sure
from integration.scheduling_load import node
from live.queues.adapter import autoscaler, start_adapter
from live.queues.broker import Broker
from live.queues.workers import WORKERS, arms, messages
from live.recordings import keep
from live.twins import deployment, running

TWINS = {f"{name}-{arm}": (name, change) for name, worker in WORKERS.items() for arm, change in arms(worker).items()}


class Consumers:
    """One consumer process for each ready pod."""

    def __init__(self, broker, folder):
        self._broker, self._folder = broker, folder
        self._by_pod = {}

    def follow(self, pods):
        """Start and stop processes. The pods must not include those that are being deleted."""
        ready = {pod["metadata"]["name"]: app_of(pod) for pod in pods if pod["status"].get("phase") == "Running"}
        for name in self._by_pod.keys() - ready.keys():
            self._by_pod.pop(name).terminate()
        for name, queue in ready.items():
            if name not in self._by_pod or self._by_pod[name].poll() is not None:
                prefetch, log = str(WORKERS[TWINS[queue][0]].prefetch), self._folder / f"{queue}.began"
                self._by_pod[name] = self._broker.start_client("consume", queue, prefetch, log)


def app_of(pod):
    return pod["metadata"]["labels"]["app"]


def set_up(cluster):
    """Start the programs and the unchanged workers, and return the broker."""
    for number in range(4):
        manifest = node(f"node-{number}", cpu="16", memory="64Gi", fake=True)
        del manifest["status"]["conditions"]  # kwok adds the kubelet's port when it makes a node ready.
        sure(cluster.api.create(manifest))
    broker = Broker(cluster, TWINS)
    start_adapter(cluster, broker)
    for twin, (name, _) in TWINS.items():
        workload = deployment(twin, {"cpu": "250m", "memory": "256Mi"})
        workload["spec"]["replicas"] = max(WORKERS[name].min, math.ceil(WORKERS[name].calm_load))
        sure(cluster.api.create(workload))
        sure(cluster.api.create(autoscaler(twin, WORKERS[name])))
    cluster.publish_usage(cluster.nodes(), dict.fromkeys(TWINS, "20m"))
    cluster.start_prometheus({"rabbitmq": broker.metrics_port})
    return broker


def start_publisher(broker, path, sent, begin):
    schedule = []
    for twin, (name, _) in TWINS.items():
        schedule += [(begin + arrival, twin, number, work) for number, (arrival, work) in enumerate(sent[name])]
    path.write_text(json.dumps(sorted(schedule)))
    broker.start_client("publish", path)


def apply_changes(cluster):
    for twin, (name, change) in TWINS.items():
        changed = autoscaler(twin, WORKERS[name]._replace(**change))
        sure(cluster.api.patch(changed, {"spec": changed["spec"]}))


def record(folder, seed, warm_up, window):
    """Write the real figures to truth.json, and keep the objects and series in logs/."""
    sent = {name: messages(name, seed, warm_up, window) for name in WORKERS}
    with running(folder / "logs") as cluster:
        broker = set_up(cluster)
        begin = math.ceil(time.time()) + warm_up
        start_publisher(broker, cluster.work / "schedule.json", sent, begin)
        consumers, pod_seconds, late = Consumers(broker, cluster.work), Counter(), 0
        # Prometheus needs one more scrape after the window.
        for seconds in range(-warm_up, window + 35):
            time.sleep(max(0, begin + seconds - time.time()))
            if seconds == 0:
                apply_changes(cluster)
            pods = cluster.pods()
            consumers.follow(pods)
            if 0 <= seconds < window:
                pod_seconds.update(map(app_of, pods))
                late = max(late, time.time() - begin - seconds)
            if seconds % 60 == 0:
                print(f"{seconds} s: {len(pods)} pods", flush=True)
        truth = {"seed": seed, "seconds": window, "mostSecondsLate": late, "twins": {}}
        for twin, (name, _) in TWINS.items():
            arrivals = [arrival for arrival, _ in sent[name]]
            began = read_starts(cluster.work / f"{twin}.began", begin)
            truth["twins"][twin] = {"replicas": pod_seconds[twin] / window, **wait_and_backlog(arrivals, began, window)}
        (folder / "truth.json").write_text(json.dumps(truth, indent=1))
        keep(cluster, begin, window)


def read_starts(path, begin):
    """Return when the work on each message began, by its number."""
    lines = path.read_text().splitlines() if path.exists() else []
    return {int(number): float(moment) - begin for number, moment in map(str.split, lines)}


def wait_and_backlog(arrivals, began, window):
    """Return the figures of the window. A message that still waits at its end counts with its age."""
    waits, steps = [], [(0, 0)]
    for number, arrival in enumerate(arrivals):
        taken = min(began.get(number, window), window)
        steps += [(arrival, 1), (taken, -1)]
        if 0 <= arrival < window:
            waits.append(taken - arrival)
    moments, changes = zip(*sorted(steps), strict=True)
    lengths = [length for moment, length in zip(moments, accumulate(changes), strict=True) if 0 <= moment < window]
    return {"p95Wait": statistics.quantiles(waits, n=20, method="inclusive")[-1], "largestBacklog": max(lengths)}
