"""Made-up clusters in a real store, and the history that is read from it."""

import csv
from io import StringIO

import numpy as np

from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from support.recorded_cluster import NAMESPACE, START

HOUR = 3600
MI = 2**20


def history_of(url, cluster, start=START, end=START + HOUR):
    with Client(direct_endpoint(url, Credentials())) as client:
        return read_history(client, start, end, {"cluster": cluster} if cluster else {})


def values_of(series, files):
    rows = csv.DictReader(StringIO(files[series["csv"]["file"]].decode()))
    return {int(row["time"]): float(row["value"]) for row in rows}


SECONDS = np.arange(-300, HOUR + 1)


def workload(cluster, name, lives, use, containers=None):
    """`use(number, is_ready, ready_pods)` returns the cores and bytes of a pod for each second."""
    before = len(cluster.lines)
    cluster.workload(name, lives, 0, containers=containers)
    cluster.lines[before:] = [each for each in cluster.lines[before:] if not each.startswith("container_")]
    ready = [(life.ready <= SECONDS) & (life.deleted > SECONDS) for life in lives]
    for number, life in enumerate(lives):
        cores, size = (each * (life.created < SECONDS) for each in use(number, ready[number], sum(ready)))
        pod = {"since": life.created, "namespace": NAMESPACE, "pod": f"{name}-abc-{number}", "container": "app"}
        cluster.series("container_cpu_usage_seconds_total", np.cumsum(cores)[cluster.times + 300].round(3), **pod)
        cluster.series("container_memory_working_set_bytes", size[cluster.times + 300].round(), **pod)
