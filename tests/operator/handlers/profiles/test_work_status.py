"""A profile's status shows what it has placed, and says when the new pods of its namespaces miss it."""

import json
import subprocess

import msgspec
import pytest
from msgspec.structs import replace

from gitops.monitoring import MONITORING
from stowplan_operator.handlers.observed import Health, WorkerReport, heard
from stowplan_operator.handlers.profiles.work_status import HOLD_MINUTES
from stowplan_operator.resources.profile_status import SchedulerProfileStatus
from stowplan_operator.worker.settings import Mode
from stowplan_scheduler.objects import Namespace, ObjectMeta, OwnerReference
from stowplan_scheduler.objects.pod import PodSchedulingGroup
from stowplan_scheduler.timestamps import format_time
from support import machines
from support.machines import Desk, small, waiting
from support.prometheus import program
from support.situations import Cluster, profile

DEFAULT = "default-scheduler"


def namespace(name, label="dense"):
    return Namespace(metadata=ObjectMeta(name=name, labels={"stowplan.io/profile": label} if label else {}))


class Site:
    """An operator with the Ready profile dense, and its worker."""

    def __init__(self, *objects):
        self.cluster = Cluster(profile())
        self.cluster.settle()
        self.cluster.later(60)
        self.start_worker(*objects)

    def start_worker(self, *objects):
        self.desk = Desk(*objects, given=machines.settings(machines.profile("dense", profile="dense")))

    def create(self, name, scheduler, where="images", metadata=None, **spec):
        pod = waiting(name, scheduler=scheduler)
        metadata = {"namespace": where, "creation_timestamp": format_time(self.cluster.now), **(metadata or {})}
        pod = replace(pod, metadata=replace(pod.metadata, **metadata), spec=replace(pod.spec, **spec))
        self.desk.see(pod)
        return pod

    def report(self, after=30):
        """Return the Events that the worker's next report causes."""
        self.cluster.later(after)
        document = {"work": msgspec.json.decode(msgspec.json.encode(self.desk.machine.work()))}
        work = heard(WorkerReport(group="", name="", health=Health.ANSWERS), document).work
        writes = self.cluster.step(self.cluster.reports(work=work)).statuses
        SchedulerProfileStatus.model_validate(self.cluster.status("dense"))
        return [(event.type, event.reason) for write in writes for event in write.happenings]

    @property
    def work(self):
        return self.cluster.status("dense").get("work", {})


def test_the_status_counts_the_profiles_pods_and_how_full_their_nodes_are():
    site = Site(small("n1"), small("n2"), small("n3"), namespace("images"), namespace("idle"), namespace("other", "x"))
    site.create("a", "dense", node_name="n1")
    site.create("b", "dense", "shop", node_name="n2")
    site.create("neighbour", DEFAULT, "shop", node_name="n2")
    site.create("elsewhere", DEFAULT, "shop", node_name="n3")
    site.create("waits", "dense")
    site.report()
    assert site.work == {"pods": 2, "nodes": 2, "utilizationPercent": 60, "namespaces": ["idle", "images", "shop"]}
    site.create("c", "dense", node_name="n1")
    site.report(after=29)
    assert site.work["pods"] == 2, "the status is written at most twice a minute"
    assert (site.report(after=1), site.work["pods"]) == ([], 3)


def test_an_overbooked_node_reaches_the_status_with_the_next_report():
    site = Site(small())
    site.create("a", "dense", node_name="n1")
    site.create("b", "dense", node_name="n1")
    site.report()
    assert "overbooked" not in site.work
    site.create("late", DEFAULT)
    site.create("late", DEFAULT, node_name="n1")
    site.report(after=1)
    assert site.work["overbooked"] == 1


def test_a_pod_that_misses_the_profile_is_reported_until_one_reaches_it():
    site = Site(namespace("images"))
    site.create("a", DEFAULT)
    assert site.report() == [("Warning", "PodsNotRouted")]
    assert "namespaceProfiles.enabled" in site.cluster.condition("dense", "Unrouted")["message"]
    assert "no known problems" not in str(site.cluster.status("dense"))
    assert {"Ready=True/Ready@1", "Degraded=False/AsExpected@1"} <= set(site.cluster.shown("dense").split())
    site.start_worker(namespace("images"))
    assert (site.report(), site.work["unroutedNamespaces"]) == ([], ["images"])
    site.create("b", "dense")
    site.report()
    assert "Unrouted" in site.cluster.shown("dense"), "the new worker cannot know when a pod last missed"
    site.report(after=HOLD_MINUTES * 60)
    assert "Unrouted" not in site.cluster.shown("dense")


def test_a_worker_that_is_replaced_while_the_profile_stays_ready_does_not_end_the_hold():
    site = Site(namespace("images"))
    site.report(after=24 * 3600)
    site.create("forgotten", DEFAULT)
    site.report()
    site.start_worker(namespace("images"))
    site.create("patched", "dense")
    site.report()
    assert "Unrouted" in site.cluster.shown("dense")
    site.report(after=HOLD_MINUTES * 60 - 60)
    site.create("patched-again", "dense")
    site.report()
    assert "Unrouted" not in site.cluster.shown("dense")


def test_a_namespace_stays_reported_for_a_fixed_time_after_the_last_miss():
    site = Site(namespace("images"))
    site.desk.lose(site.create("forgotten", DEFAULT))
    site.create("patched", "dense")
    assert site.report() == [("Warning", "PodsNotRouted")]
    site.report(after=HOLD_MINUTES * 60 - 60)
    assert "Unrouted" in site.cluster.shown("dense")
    site.report()
    assert "Unrouted" not in site.cluster.shown("dense")
    assert site.report() == []


def test_a_namespace_whose_newest_pod_missed_stays_reported():
    site = Site(namespace("images"))
    site.desk.lose(site.create("nightly", DEFAULT))
    site.report()
    site.report(after=24 * 3600)
    assert "Unrouted" in site.cluster.shown("dense")


@pytest.mark.parametrize(("every", "fires"), [(4, True), (1000, False)], ids=["a quarter", "none"])
def test_the_alert_fires_and_stays_if_some_short_jobs_miss_the_profile(tmp_path, every, fires):
    site, samples = Site(namespace("images")), []
    for minute in range(1, 61):
        site.desk.lose(site.create(f"job-{minute}", "dense" if minute % every else DEFAULT))
        site.report(after=60)
        samples.append("1" if "Unrouted" in site.cluster.shown("dense") else "stale")
    series = 'stowplan_condition{kind="SchedulerProfile",name="dense",type="Unrouted"}'
    firing = 'count(ALERTS{alertname="StowplanPodsNotRouted",alertstate="firing"})'
    expected = [{"value": 1}] if fires else []
    test = {
        "interval": "1m",
        "input_series": [{"series": series, "values": " ".join(samples)}],
        "promql_expr_test": [{"expr": firing, "eval_time": f"{at}m", "exp_samples": expected} for at in range(15, 60)],
    }
    (tmp_path / "test.json").write_text(json.dumps({"rule_files": [str(MONITORING / "alerts.yaml")], "tests": [test]}))
    command = [program("promtool"), "test", "rules", tmp_path / "test.json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_pod_that_came_while_the_profile_was_a_shadow_is_not_reported():
    shadow = machines.profile("dense", Mode.SHADOW, profile="dense")
    site = Site()
    site.desk = Desk(namespace("images"), given=machines.settings(shadow))
    site.create("a", DEFAULT)
    assert site.report() == []


def test_removing_the_label_ends_the_report():
    site = Site(namespace("images"))
    site.create("a", DEFAULT)
    site.report()
    site.desk.see(namespace("images", ""))
    site.report()
    assert "Unrouted" not in site.cluster.shown("dense")


@pytest.mark.parametrize(
    "pod",
    [
        {"scheduler": "volcano"},
        {"where": "kube-system"},
        {"where": "stowplan-system"},
        {"where": "unlabelled"},
        {"node_name": "n1"},
        {"scheduling_group": PodSchedulingGroup(pod_group_name="train")},
        {"priority_class_name": "system-cluster-critical"},
        {"metadata": {"labels": {"stowplan.io/route": "false"}}},
        {"metadata": {"owner_references": (OwnerReference(kind="DaemonSet", name="agent"),)}},
        {"metadata": {"creation_timestamp": "2000-01-01T00:00:00Z"}},
    ],
    ids=str,
)
def test_a_pod_that_the_policy_leaves_alone_or_that_came_before_the_profile_is_not_reported(pod):
    site = Site(small(), *map(namespace, ("images", "kube-system", "stowplan-system")))
    site.create("a", **{"scheduler": DEFAULT, **pod})
    assert site.report() == []
    assert "unroutedNamespaces" not in site.work


def test_a_pod_that_came_before_the_label_is_not_reported():
    site = Site(namespace("images", ""))
    site.create("a", DEFAULT)
    site.desk.see(namespace("images"))
    assert site.report() == []
