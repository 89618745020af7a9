"""Generate the recording of `stowplan plan --example`: `make example-recording`.

The load is made up. The real controllers and kube-scheduler play it (see recorded_day.py), a real Prometheus serves the
series, and the code of `stowplan snapshot --history` records them.
"""

import json
import random
import sys
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from stowplan_operator.planning import Inputs
from stowplan_operator.planning.recorder import record
from stowplan_operator.sources.recording import write_recording
from support import example_jobs, example_mailer
from support import recorded_day as days
from support.prometheus import serving

NAMESPACE = "bookshop"
NODE_PRICE = 0.20
RUSH = {5: 0.25, 25: 1.0, 35: 1.0, 50: 0.25}
"""The share of the peak load, by minute of the window."""
DEPLOY_MINUTE = 60


def load(rng, peak):
    """Return the millicores of each minute."""
    seconds = np.arange(0, days.UNTIL + 1, 60)
    shares = np.interp((seconds - days.LEAD) / 60, list(RUSH), list(RUSH.values()))
    return [[int(t), int(peak * share * rng.uniform(0.98, 1.02))] for t, share in zip(seconds, shares, strict=True)]


def one_per_node(name):
    term = {"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": "kubernetes.io/hostname"}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def bookshop():
    """Return a rush and then a release. Search requests too much CPU, and checkout too little memory."""
    rng = random.Random(1)
    hpa = days.autoscaler(days.utilization("cpu", 50), low=6)
    apps = (
        days.App("storefront", 900, load(rng, 14_000), hpa, replicas=8, used=360),
        days.App("search", 1800, load(rng, 800), replicas=2, memory=2048, used=600, placement=one_per_node("search")),
        days.App("checkout", 250, load(rng, 300), replicas=2, memory=256, used=400, placement=one_per_node("checkout")),
    )
    # The stand-in for Karpenter knows no zones, so the cluster has one.
    day = days.Day(rng, zones="a", pool={"nodes": 30, "capacity": "on-demand", "minutes": 10})
    for number, app in enumerate(apps):
        deploy = (days.LEAD + 60 * (DEPLOY_MINUTE + 2 * number) + 7, "rollout", 0)
        day.add(replace(app, namespace=NAMESPACE, steps=[deploy]))
    return day


def record_prices(store, played):
    """Write Karpenter's series about the instance type."""
    prefix = "karpenter_cloudprovider_instance_type"
    for t in played.samples:
        store.put(f"{prefix}_cpu_cores", t, 4, instance_type=days.NODE_TYPE)
        store.put(f"{prefix}_memory_bytes", t, 16 << 30, instance_type=days.NODE_TYPE)
        store.put(
            f"{prefix}_offering_price_estimate", t, NODE_PRICE, instance_type=days.NODE_TYPE, capacity_type="on-demand"
        )


def write_example(controllers, target):
    """Write the recording to `target`. `controllers` is the program that `make oracle` builds."""
    day, queue = bookshop(), example_mailer.settled_queue(controllers)
    example_mailer.add_mailer(day, queue, NAMESPACE)
    services, jobs = days.Played(controllers, day), example_jobs.played_jobs(controllers)

    cluster = days.dump_of(services)
    cluster["items"] += example_jobs.objects_of(jobs)
    example_mailer.add_scaled_object(cluster["items"], NAMESPACE)

    store = days.Store(day)
    record_prices(store, services)
    example_jobs.record_placement(store, jobs)
    example_mailer.record_queue(store, queue)
    series = "".join(days.history_of(played).removesuffix("# EOF\n") for played in (services, jobs)) + store.text()
    with TemporaryDirectory() as folder:
        snapshot, history = Path(folder, "cluster.json"), Path(folder, "history.om")
        snapshot.write_text(json.dumps(cluster))
        history.write_text(series)
        with serving(history, Path(folder, "prometheus")) as url:
            inputs = Inputs(snapshot=str(snapshot), prometheus_url=url, history=days.UNTIL - days.LEAD, end=days.END)
            contents = record(inputs)
    with Path(target).open("wb") as file:
        write_recording(replace(contents, taken=days.END, is_generated=True), file)


if __name__ == "__main__":
    write_example(*sys.argv[1:])
