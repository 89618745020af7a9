"""One-off pods from their series to a run: pools at zero, first nodes, run times and the backtest of waits."""

import csv
from pathlib import Path

import numpy as np
import pytest
import yaml

from stowplan_autoscaling.cosim.edits.setters.workloads import setters_of
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD
from stowplan_autoscaling.cosim.loading.queries.job_groups import runs_by_group
from stowplan_autoscaling.cosim.results.survey import read_incidents
from stowplan_autoscaling.cosim.results.workload_findings import recorded_findings
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.diff.effects import Changes
from stowplan_autoscaling.questions.fitting import Change, History, Series, Settings, Signal, write_directory
from stowplan_autoscaling.questions.judge.confidence.backtest import backtest_of
from stowplan_autoscaling.questions.judge.confidence.coverage import coverage_of
from stowplan_autoscaling.questions.judge.confidence.wait_backtest import wait_gap
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_operator.planning.fitting import analyze_and_fit
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container

LENGTH = 1800
GPU = "nvidia.com/gpu"
GROUP = "eks.amazonaws.com/nodegroup"


class Story:
    """Half an hour of two fixed nodes with one small Deployment, to which a test adds pods and nodes."""

    def __init__(self):
        self.cluster, self.signals = RecordedCluster(LENGTH), {Signal.NODE_TRAITS: []}
        for name in ("node-0", "node-1"):
            self.cluster.node(name)
            self.record(Signal.NODES, 1, node=name)
        self.cluster.workload("web", [Life()], 0.1)
        self.record(Signal.CPU, 0.1, container="app", owner_kind="ReplicaSet", owner_name="web-abc")

    def record(self, signal, amount, since=0, until=LENGTH, **labels):
        times = START + np.arange(since, until + 1, 30.0)
        series = Series({"namespace": NAMESPACE, **labels}, times, np.full(len(times), float(amount)))
        self.signals.setdefault(signal, []).append(series)

    def pod(self, name, node, created, began=None, ended=None, cpu=2, gpus=0, sidecar="", pull=0, **owner):
        def fact(fact, amount=1, **labels):
            self.record(Signal.ONE_OFF_PODS, amount, LENGTH, pod=name, uid="1", fact=fact, **owner, **labels)

        times = {"created": created, "appeared": max(created, 0), "vanished": ended or LENGTH}
        if node:
            times |= {"scheduled": began, "first": max(began + pull, 0), "last": ended, "completed": ended}
            fact("node", node=node)
        else:
            spec = {"restartPolicy": "Never", "containers": [container("main")]}
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec}
            self.cluster.add(pod | {"status": {"phase": "Pending"}}, created)
        for event, time in times.items():
            fact(event, START + time)
        fact("requests", cpu, container="main", resource="cpu")
        for part in ("main", sidecar) if sidecar else ():
            fact("container", container=part)
        if gpus:
            for part in ("requests", "limits"):
                fact(part, gpus, container="main", resource="nvidia_com_gpu")
            fact("toleration", key=GPU, operator="Exists")

    def gpu_node(self, name, since, until):
        self.record(Signal.NODES, 1, since, until, node=name)
        self.record(Signal.NODE_TYPES, 1, node=name, instance_type="g5.2xlarge")
        self.record(Signal.NODE_TRAITS, 1, node=name, fact="pool", nodepool="gpu", capacity_type="on-demand", zone="a")
        self.record(Signal.NODE_TRAITS, 1, node=name, fact="taint", key=GPU)
        for resource, amount in {"cpu": 7.9, "memory": 28 * 2**30, "nvidia_com_gpu": 1}.items():
            self.record(Signal.NODE_ALLOCATABLE, amount, node=name, resource=resource)

    def gpu_pool(self, policy="WhenEmpty"):
        template = {
            "requirements": [{"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["g5.2xlarge"]}],
            "nodeClassRef": {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"},
            "taints": [{"key": GPU, "effect": "NoSchedule"}],
        }
        spec = {"template": {"spec": template}, "disruption": {"consolidationPolicy": policy, "consolidateAfter": "1m"}}
        self.cluster.add(
            {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "gpu"}, "spec": spec}
        )

    def plan(self, folder):
        history = History(
            start=START, end=START + LENGTH, step=30, coarse_step=90, rate_window=90, signals=self.signals
        )
        return plan_of(
            write_directory(str(folder / "plan"), analyze_and_fit(self.cluster.objects, history, None, Settings()))
        )


def played(loaded, folder):
    """Run a simulation, and return the rows of its one-off pods."""
    assert run_cell(loaded, str(folder / "run")).state == "complete"
    rows = csv.DictReader(Path(folder, "run/pods.csv").read_text().splitlines())
    return [row for row in rows if row["workload"].startswith("Pod ")]


def test_a_pool_at_zero_launches_its_recorded_nodes_without_a_catalog(tmp_path):
    story = Story()
    story.gpu_pool()
    story.gpu_node("gpu-0", 360, 1290)
    story.pod("train-1", "gpu-0", 300, 360, 1200, gpus=1)
    loaded = story.plan(tmp_path).first
    assert [node.name for node in loaded.of("Node")] == ["node-0", "node-1"]
    assert not loaded.gaps
    assert not any("no pod can use" in warning for warning in loaded.warnings)
    (pod,) = played(loaded, tmp_path)
    assert pod["node"].startswith("gpu")
    assert abs(backtest_of(loaded, [str(tmp_path / "run")]).error_of("nodeHours")) < 0.05


def test_a_node_group_that_nothing_describes_is_a_gap(tmp_path):
    story = Story()
    story.gpu_node("gpu-0", 360, 1290)
    story.pod("train-1", "gpu-0", 300, 360, 1200, gpus=1)
    assert [(gap.code, gap.bears_on) for gap in story.plan(tmp_path).first.gaps] == [("pool-unknown", "Nodes")]


@pytest.mark.parametrize(
    ("recorded", "is_protected"),
    [("karpenter.sh/do-not-disrupt", False), ("cluster-autoscaler.kubernetes.io/safe-to-evict", True)],
)
def test_a_sibling_lends_only_the_annotations_that_are_not_recorded(tmp_path, recorded, is_protected):
    story = Story()
    story.pod("train-1", "node-0", 200, 200, 320)
    story.pod("train-2", "", 900)
    story.cluster.objects[-1]["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
    story.record(Signal.ONE_OFF_PODS, 1, pod="train-2", fact="annotation", key=recorded, value="true")
    _, deleted = story.plan(tmp_path).first.timeline.pods["train"]
    assert bool(deleted.value["metadata"]["annotations"]) == is_protected


@pytest.mark.parametrize("name", ["train-2", "another-name"])
def test_a_deleted_job_retries_like_a_similar_one(tmp_path, name):
    """The helper container has no requests, so no series names it."""
    story = Story()
    story.pod("train-1-b4zqw", "node-0", 200, 200, 320, owner_kind="Job", owner_name="train-1")
    pod = {"restartPolicy": "Never", "containers": [container("main"), {"name": "helper", "image": "helper"}]}
    spec = {
        "completionMode": "Indexed",
        "completions": 1,
        "backoffLimit": 2**31 - 1,
        "backoffLimitPerIndex": 0,
        "podFailurePolicy": {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]},
        "template": {"spec": pod},
    }
    metadata = {"name": name, "namespace": NAMESPACE}
    story.cluster.add({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})
    timeline = story.plan(tmp_path).first.timeline
    assert timeline.retries == {"train": 0}
    assert timeline.failure_policies["train"].rules[0].action == "Ignore"


def test_retries_that_nothing_tells_are_a_stated_assumption(tmp_path):
    story = Story()
    story.pod("train-1-b4zqw", "node-0", 200, 200, 320, owner_kind="Job", owner_name="train-1")
    assumptions = story.plan(tmp_path).first.spec.recording.assumptions
    assert any("shop/train are assumed to retry" in text for text in assumptions)


def test_running_pods_begin_on_their_node_while_they_fit(tmp_path):
    """The default scheduler would spread them."""
    story = Story()
    for number in range(5):
        story.pod(f"train-{number}", "node-1", -600, -600, 900)
    pods = played(story.plan(tmp_path).first, tmp_path)
    assert sorted(pod["node"] for pod in pods) == ["node-0", *["node-1"] * 4]


@pytest.mark.parametrize("created", [-7200, 100])
def test_a_pod_that_never_started_runs_as_long_as_its_like(tmp_path, created):
    story = Story()
    story.pod("other-1", "node-0", 200, 200, 1500)
    story.pod("train-1", "node-0", 200, 200, 320)
    story.pod("train-2", "", created)
    pending = story.plan(tmp_path).first.timeline.changes[0]
    assert (pending.at, pending.seconds) == (max(created, -1), pytest.approx(120, abs=15))


@pytest.mark.parametrize(
    ("policy", "removed", "is_protected"),
    [("WhenEmptyOrUnderutilized", 990, True), ("WhenEmptyOrUnderutilized", 900, False), ("WhenEmpty", 990, False)],
)
def test_pods_count_as_protected_only_if_consolidation_spared_them(tmp_path, policy, removed, is_protected):
    story = Story()
    story.gpu_pool(policy)
    for number in range(10):
        story.gpu_node(f"gpu-{number}", 60, removed)
        story.pod(f"train-{number}", f"gpu-{number}", 0, 60, 900, gpus=1)
    ((_, pod),) = story.plan(tmp_path).first.timeline.pods.values()
    assert ("karpenter.sh/do-not-disrupt" in pod.value["metadata"]["annotations"]) == is_protected


@pytest.mark.parametrize(
    ("cpu", "scope", "blocked"),
    [
        pytest.param(2, "", [True], id="a queue held them back"),
        pytest.param(2, "Deployment shop/web", [False], id="another workload changes"),
        pytest.param(0.01, "", [False], id="too small to matter to the cluster"),
        pytest.param(0.01, "Pod shop/study", [True], id="their own group changes"),
        pytest.param(8, "", [], id="they waited for room"),
    ],
)
def test_waits_that_the_replay_misses_block_the_changes_that_depend_on_them(tmp_path, cpu, scope, blocked):
    story = Story()
    for number in range(4):
        story.pod(f"study-{number}", "node-1", 60, 60 + 400 * number, 460 + 400 * number, cpu=cpu)
    plan = story.plan(tmp_path)
    played(plan.first, tmp_path)
    backtest = backtest_of(plan.first, [str(tmp_path / "run")])
    gaps = coverage_of(plan, {"current": Changes(affected={scope: {"Any"}})}, backtest).gaps
    assert [bool(gap.candidates) for gap in gaps if gap.code == "waits-not-reproduced"] == blocked


def test_a_container_without_requests_stays_even_in_a_pod_that_never_started(tmp_path):
    story = Story()
    story.pod("build-1", "node-0", 100, 100, 400, sidecar="dind")
    story.pod("build-2", "", 1700)
    pods = story.plan(tmp_path).first.timeline.pods.values()
    assert {tuple(part["name"] for part in pod.value["spec"]["containers"]) for _, pod in pods} == {("main", "dind")}


def test_a_size_without_a_container_name_is_for_the_one_that_has_resources():
    pod = {"spec": {"containers": [container("runner"), {"name": "dind", "resources": {}}]}}
    template = {"kind": RECORDED_POD, "spec": {"template": pod}}
    setters_of(template)["cpu"](template, "", "3")
    assert [part["resources"].get("requests", {}).get("cpu") for part in pod["spec"]["containers"]] == ["3", None]


def test_memory_grows_as_it_was_recorded(tmp_path):
    """The pod outgrows its node in its tenth minute, and must not be killed at its start."""
    story, too_much = Story(), 100 * 2**30
    story.pod("build-1", "node-0", 120, 120, 900)
    story.record(Signal.ONE_OFF_PODS, too_much, LENGTH, pod="build-1", fact="memory")
    times = np.arange(180, 901, 60.0)
    memory = Series({"namespace": NAMESPACE, "pod": "build-1"}, START + times, np.where(times > 660, too_much, 2**30))
    story.signals[Signal.ONE_OFF_MEMORY] = [memory]
    loaded = story.plan(tmp_path).first
    ((run,),) = runs_by_group(loaded).values()
    assert run.growth == ((pytest.approx(540, abs=5), 2**30),)
    (row,) = played(loaded, tmp_path)
    assert float(row["ended"]) == pytest.approx(660, abs=15)


def test_evictions_are_incidents_of_a_workload_or_a_group(tmp_path):
    story = Story()
    story.record(Signal.EVICTIONS, 1, LENGTH, pod="web-abc-1", owner_kind="ReplicaSet", owner_name="web-abc")
    for name in ("linux-runner-b4zqw", "linux-runner-x7k2p"):
        story.record(Signal.EVICTIONS, 1, LENGTH, pod=name, owner_kind="EphemeralRunner", owner_name=name)
    for name, time in (("cache", "2099-01-01T00:00:00Z"), ("old", "2001-01-01T00:00:00Z")):
        status = {"phase": "Failed", "reason": "Evicted", "conditions": [{"type": "Ready", "lastTransitionTime": time}]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": NAMESPACE}, "status": status}
        story.cluster.add(pod | {"spec": {"containers": [container()]}})
    incidents = story.plan(tmp_path).first.spec.recording.incidents
    assert {incident.workload: incident.evictions for incident in incidents} == {
        "Deployment shop/web": 1,
        "EphemeralRunner shop/linux-runner": 2,
        "Pod shop/cache": 1,
    }
    (found,) = recorded_findings(incidents)
    assert found.message.startswith(
        "kubelets in the real cluster evicted 4 pods: EphemeralRunner shop/linux-runner (2)"
    )


@pytest.mark.parametrize(
    ("created", "cause"), [(330, "a new node took no pod for 11.5 min"), (1000, "new nodes took"), (-600, "Kueue")]
)
def test_the_time_since_the_creation_of_a_pods_node_is_not_blamed_on_a_queue(tmp_path, created, cause):
    story = Story()
    story.gpu_pool()
    story.gpu_node("gpu-0", created, 1500)
    story.record(Signal.NODE_CREATED, START + created, node="gpu-0")
    story.pod("train-1", "gpu-0", 300, 1020, 1400, gpus=1)
    loaded = story.plan(tmp_path).first
    played(loaded, tmp_path)
    assert cause in wait_gap(backtest_of(loaded, [str(tmp_path / "run")]).missed_waits).remedy
    (wait,) = read_incidents(loaded.source)
    assert (wait.kind, wait.seconds, wait.lacked_node) == ("job-wait", 720, created == 330)


@pytest.mark.parametrize(
    ("owner", "policy"), [({}, "WhenEmpty"), ({"owner_kind": "Job", "owner_name": "ci"}, "WhenEmptyOrUnderutilized")]
)
def test_a_written_pool_allows_for_the_pods_that_only_the_history_has(owner, policy):
    story, label = Story(), "eks.amazonaws.com/nodegroup"
    web, build = (value for value in story.cluster.objects if value["kind"] == "Node")
    for node, group in ((web, "web"), (build, "build")):
        node["metadata"]["labels"] |= {label: group, "node.kubernetes.io/instance-type": "m5.2xlarge"}
    build.setdefault("spec", {})["taints"] = [{"key": "ci", "effect": "NoSchedule"}]
    story.pod("runner-1", "node-1", 300, 300, 900, **owner)
    history = History(start=START, end=START + LENGTH, step=30, coarse_step=90, rate_window=90, signals=story.signals)
    files = analyze_and_fit(story.cluster.objects, history, Change(migrates=True), Settings())
    pools = {pool["metadata"]["name"]: pool["spec"] for pool in yaml.safe_load_all(files["data/nodepools.yaml"])}
    assert pools["build"]["disruption"]["consolidationPolicy"] == policy
    assert pools["web"]["disruption"]["consolidationPolicy"] == "WhenEmptyOrUnderutilized"
    assert pools["build"]["template"]["metadata"]["labels"][label] == "build"


def test_a_late_container_is_no_wait_if_the_history_lacks_the_time_of_binding(tmp_path, monkeypatch):
    story = Story()
    record = story.record

    def without_bindings(*arguments, **labels):
        if labels.get("fact") != "scheduled":
            record(*arguments, **labels)

    monkeypatch.setattr(story, "record", without_bindings)
    story.gpu_pool()
    story.gpu_node("gpu-0", 0, 1500)
    story.pod("train-1", "gpu-0", 300, 600, 1400, gpus=1)
    assert read_incidents(story.plan(tmp_path).first.source) == ()


@pytest.mark.parametrize(("recorded", "resources"), [(0.5, {"requests": {"cpu": "1"}}), (2, None)])
def test_a_sibling_lends_its_pod_level_requests_unless_the_containers_had_more(tmp_path, recorded, resources):
    story = Story()
    story.pod("train-1", "node-0", 200, 200, 320, cpu=recorded)
    story.pod("train-2", "", 900, cpu=0.5)
    story.cluster.objects[-1]["spec"]["resources"] = {"requests": {"cpu": "1"}}
    *_, deleted = story.plan(tmp_path).first.timeline.pods["train"]
    assert deleted.value["spec"].get("resources") == resources


@pytest.mark.parametrize(
    ("wait", "other_cpu", "last_node", "selector"),
    [
        (90, 2, "tests-0", {GROUP: "tests"}),
        pytest.param(0, 2, "tests-0", None, id="none waited"),
        pytest.param(90, 1, "tests-0", None, id="they may fit nowhere else"),
        pytest.param(90, 2, "builds-0", None, id="one ran elsewhere"),
    ],
)
def test_deleted_pods_stay_in_the_pool_that_they_waited_for(tmp_path, wait, other_cpu, last_node, selector):
    story = Story()
    for pool in ("builds", "tests"):
        story.cluster.node(f"{pool}-0", labels={GROUP: pool})
        story.record(Signal.NODES, 1, node=f"{pool}-0")
    story.pod("build-1", "builds-0", 30, 30, 90, cpu=other_cpu)
    for number, node in enumerate(["tests-0", "tests-0", last_node], start=1):
        story.pod(f"e2e-{number}", node, 300 * number, 300 * number + wait, 300 * number + 200)
    _, pod = story.plan(tmp_path).first.timeline.pods["e2e"]
    assert pod.value["spec"].get("nodeSelector") == selector


@pytest.mark.parametrize(
    ("pull", "joined", "expected"), [(615, 200, [(600e9, 2)]), (75, 200, []), pytest.param(615, -900, [], id="old")]
)
def test_a_pull_is_measured_without_a_warm_start(tmp_path, pull, joined, expected):
    story = Story()
    for group, start in (("windows", pull), ("linux", 0)):
        for name in (f"{group}-1", f"{group}-2"):
            story.cluster.node(name, created=joined)
            story.record(Signal.NODES, 1, max(joined, 0), node=name)
            story.pod(name, name, 240, 240, 1200, pull=start)
    measured = story.plan(tmp_path).first.spec.recording.measured
    assert [(each.value, each.nodes) for each in measured if each.timing == "FirstRun"] == expected
