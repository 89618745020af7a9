"""Without kube_pod_owner, a pod's usage goes to its own workload or to none."""

import re

import pytest

from stowplan_autoscaling.questions.fitting import History, Series
from stowplan_autoscaling.questions.fitting.pod_names import STEMS, UNOWNED, PodNames
from stowplan_autoscaling.questions.fitting.snapshot import Owners, owner_key

LONG = "monitoring-kube-prometheus-stack-kube-state-metrics-x"
WORKLOADS = ["Deployment web", "StatefulSet web-db", "DaemonSet agent", "CronJob web", f"Deployment {LONG}"]
WORKLOADS += ["StatefulSet twice", "DaemonSet twice", f"DaemonSet {LONG}-exporter"]


@pytest.mark.parametrize(
    ("pod", "workload"),
    [
        ("web-5d8f7c9b64-x7k2q", "Deployment web"),
        ("web-db-12", "StatefulSet web-db"),
        ("agent-24567", "DaemonSet agent"),
        ("web-29456789-x7k2q", "CronJob web"),
        (f"{LONG}-5d8fx7k2q", f"Deployment {LONG}"),
        (f"{LONG}-expox7k2q", f"DaemonSet {LONG}-exporter"),
        ("web-migrate-x7k2q", "Pods web-migrate"),
        ("twice-0", "Pods twice"),
        ("debug", "Pods debug"),
    ],
)
def test_a_deleted_pod_is_found_by_its_name(pod, workload):
    objects = [{"kind": kind, "metadata": {"name": name}} for kind, name in map(str.split, WORKLOADS)]
    history = History(start=0, end=1, step=1, coarse_step=1, rate_window=1)
    stem = [found[1] for pattern in STEMS if (found := re.fullmatch(pattern, pod))][-1]
    names = PodNames(objects, history)
    (series,) = names.owned([Series({"namespace": "default", "owner_kind": UNOWNED, "owner_name": stem}, None, None)])
    top = Owners(objects, names.with_replica_sets(history)).top(owner_key(series))
    assert f"{top.kind} {top.name}" == workload
