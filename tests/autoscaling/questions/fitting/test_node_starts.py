"""The start of a new node is measured for each pool, from what its pods saw."""

import json

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.inputs.spec.node_pools import ProviderSpec
from stowplan_autoscaling.inputs.spec.node_starts import provider_of, used_measurements
from stowplan_autoscaling.inputs.spec.simulation import API_VERSION
from stowplan_autoscaling.questions.fitting import Settings, fit
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_autoscaling.questions.judge.checks.launch_timeouts import with_slow_boots
from stowplan_autoscaling.questions.judge.confidence.boot_time import pools_with_assumed_boot
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

LENGTH = 7200
TIMES = START + np.arange(0.0, LENGTH + 1, 30)
GROUP = "eks.amazonaws.com/nodegroup"
WEB = {"namespace": NAMESPACE, "owner_kind": "ReplicaSet", "owner_name": "web-abc"}


class Scene:
    """Two groups of at most five nodes, each with one old node. Times are seconds since the start of the window."""

    def __init__(self):
        self.cluster = RecordedCluster(LENGTH)
        self.signals = {Signal.CPU: [Series({**WEB, "container": "app"}, TIMES, np.full(len(TIMES), 0.1))]}
        self.node("a-old", -3600)
        self.node("b-old", -3600)
        autoscaler = {"name": "app", "image": "cluster-autoscaler", "command": ["./cluster-autoscaler"]}
        autoscaler["command"] += ["--nodes=1:5:a", "--nodes=1:5:b"]
        self.cluster.workload("cluster-autoscaler", [Life(node="a-old")], 0.1, containers=[autoscaler])
        self.cluster.workload("web", [Life(node="a-old")], 0.1)

    def record(self, signal, value, times=TIMES, **labels):
        self.signals.setdefault(signal, []).append(Series(labels, times, np.full(len(times), float(value))))

    def node(self, name, joined, gone=np.inf, cpu=None):
        cpu = cpu or {"a": 8, "b": 16}[name[0]]
        self.cluster.node(name, cpu, joined, gone, labels={GROUP: name[0]})
        self.record(Signal.NODES, 1, TIMES[(START + joined <= TIMES) & (START + gone > TIMES)], node=name)
        self.record(Signal.NODE_CREATED, START + joined, node=name)
        self.record(Signal.NODE_ALLOCATABLE, cpu, node=name, resource="cpu")
        self.record(Signal.NODE_ALLOCATABLE, cpu * 2**32, node=name, resource="memory")

    def pod(self, node, created, bound, start=3, **owner):
        name = {"namespace": NAMESPACE, "pod": f"{node}-{bound}"}
        self.record(Signal.NODE_FIRST_PODS, START + created, node=node, **name)
        self.record(Signal.POD_SCHEDULED, START + bound, **WEB | name | owner)
        self.record(Signal.POD_READY, START + bound + start, **WEB | name | owner)

    def scale_ups(self, pool, waits, setup=22, start=3, cpu=None, **owner):
        """Each node is gone before the next one comes."""
        for number, wait in enumerate(waits, start=1):
            joined = 1000 * number
            self.node(f"{pool}-{number}", joined, joined + 900, cpu)
            self.pod(f"{pool}-{number}", joined - wait, joined + setup, start, **owner)

    def load(self, folder):
        history = History(
            start=START, end=START + LENGTH, step=30, coarse_step=90, rate_window=90, signals=self.signals
        )
        write_files(folder, fit(json.loads(json.dumps(self.cluster.objects)), history, None, Settings()))
        return load_simulation(str(folder / "simulation.yaml"))

    def find(self, kind):
        return [value for value in self.cluster.objects if value["kind"] == kind]


def times_of(spec, pool):
    provider = provider_of(spec, pool)
    return provider.boot.median / 1e9, provider.initialization / 1e9


@pytest.mark.parametrize(
    ("waits", "boot"),
    [
        pytest.param([484, 484], 480, id="twice eight minutes"),
        pytest.param([124], 120, id="a single scale-up"),
        pytest.param([484], 22, id="a single one that may include a backoff"),
        pytest.param([124, 604], 120, id="one outlier"),
        pytest.param([124, 124, 124, 604, 604, 604], 120, id="stock-outs half of the time"),
        pytest.param([484, 10, 484, 484], 480, id="a latecomer"),
        pytest.param([31, 31], 22, id="two that are about as long as the default"),
        pytest.param([10, 12, 9], 22, id="only latecomers"),
    ],
)
def test_a_boot_is_measured_for_its_own_pool_only(tmp_path, waits, boot):
    scene = Scene()
    scene.scale_ups("a", waits)
    loaded = scene.load(tmp_path)
    assert times_of(loaded.spec, "a") == (boot, 20)
    assert ("a" in pools_with_assumed_boot(loaded)) == (boot == 22)
    assert times_of(loaded.spec, "b") == times_of(loaded.spec, "added") == (22, 20)


def test_three_scale_ups_show_a_boot_that_is_only_a_little_longer(tmp_path):
    scene = Scene()
    scene.scale_ups("a", [44, 44, 44])
    assert times_of(scene.load(tmp_path).spec, "a") == (40, 20)


def test_a_pool_that_a_change_adds_starts_like_the_fastest_of_several(tmp_path):
    scene = Scene()
    scene.scale_ups("a", [94, 94])
    scene.scale_ups("b", [424, 424], setup=380)
    loaded = scene.load(tmp_path)
    assert [times_of(loaded.spec, pool) for pool in ("a", "b", "added")] == [(90, 20), (420, 380), (90, 20)]
    slow = with_slow_boots(loaded).spec
    assert [round(times_of(slow, pool)[0]) for pool in ("a", "b")] == [138, 460]


def test_a_wait_at_the_maximum_is_no_boot(tmp_path):
    scene = Scene()
    for number in range(4):
        scene.node(f"a-full{number}", -3600, gone=900 + 1000 * number)
        scene.node(f"a-{number}", 1000 + 1000 * number)
        scene.pod(f"a-{number}", 500 + 1000 * number, 1022 + 1000 * number)
    assert times_of(scene.load(tmp_path).spec, "a") == (22, 20)


def test_a_wait_in_a_namespace_with_a_job_queue_is_no_boot(tmp_path):
    scene = Scene()
    scene.scale_ups("a", [484, 484], setup=200)
    scene.find("Pod")[-1]["metadata"]["labels"] = {"app": "web", "kueue.x-k8s.io/managed": "true"}
    assert times_of(scene.load(tmp_path).spec, "a") == (22, 20)


def test_the_nodes_of_a_group_that_is_empty_now_say_nothing_about_the_others(tmp_path):
    scene = Scene()
    scene.scale_ups("c", [484, 484], setup=380, cpu=64)
    spec = scene.load(tmp_path).spec
    assert times_of(spec, "a") == times_of(spec, "b") == (22, 20)


@pytest.mark.parametrize(("owner", "expected"), [({}, 30), ({"owner_kind": "DaemonSet"}, 900)])
def test_a_node_that_flapped_was_ready_when_it_took_an_ordinary_pod(tmp_path, owner, expected):
    scene = Scene()
    scene.find("Node")[0]["status"]["conditions"][0]["lastTransitionTime"] = timestamp(START - 2700)
    scene.pod("a-old", -3575, -3570, **owner)
    assert times_of(scene.load(tmp_path).spec, "a")[1] == pytest.approx(expected, abs=5)


def test_a_value_in_the_spec_wins_over_a_measured_one(tmp_path):
    scene = Scene()
    scene.scale_ups("a", [484, 484], setup=380)
    spec = scene.load(tmp_path).spec
    stated = ProviderSpec.model_validate({"boot": {"median": "40s"}, "initialization": "20s"})
    spec = spec.model_copy(update={"provider": stated})
    assert times_of(spec, "a") == (40, 380)
    assert {each.timing for each in used_measurements(spec)} == {"NodeReady"}


def test_karpenters_claims_count_for_their_own_pool(tmp_path):
    scene = Scene()
    scene.scale_ups("a", [484, 484])
    for pool, initialized in (("a", 43), ("b", 400)):
        reached = {"Launched": 3, "Registered": 33, "Initialized": initialized}
        conditions = [
            {"type": name, "status": "True", "lastTransitionTime": timestamp(START + seconds)}
            for name, seconds in reached.items()
        ]
        claim = {"apiVersion": "karpenter.sh/v1", "kind": "NodeClaim", "spec": {}, "status": {"conditions": conditions}}
        scene.cluster.add(claim | {"metadata": {"name": pool, "labels": {"karpenter.sh/nodepool": pool}}}, created=0)
    spec = scene.load(tmp_path).spec
    assert [times_of(spec, pool) for pool in ("a", "b")] == [(30, 10), (30, 367)]


@pytest.mark.parametrize(("nodes", "start", "pull"), [(2, 243, 240), (1, 243, None), (3, 20, None)])
def test_a_slow_first_start_becomes_a_pull_on_new_nodes(tmp_path, nodes, start, pull):
    scene = Scene()
    scene.scale_ups("a", [10] * nodes, start=start)
    scene.pod("a-1", 1500, 1500)
    kubelet = scene.load(tmp_path).spec.kubelet
    pulls = [(image.name, image.size / kubelet.pull_rate, image.cached) for image in kubelet.images]
    assert pulls == ([("app", pull, True)] if pull else [])
    # The pull is not counted again in the start of every pod.
    assert not pull or kubelet.container_start < 2e9


def test_the_slow_first_start_of_jobs_is_only_recorded(tmp_path):
    scene = Scene()
    job = {"owner_kind": "Job", "owner_name": "render"}
    scene.scale_ups("a", [10, 10], start=243, **job)
    scene.pod("a-1", 1500, 1500, **job)
    spec = scene.load(tmp_path).spec
    assert not spec.kubelet.images
    assert ("FirstRun", 240e9, NAMESPACE) in [
        (each.timing, each.value, each.subject) for each in spec.recording.measured
    ]


def test_what_a_node_pool_states_wins_over_a_measured_time(tmp_path):
    scene = Scene()
    scene.scale_ups("a", [484, 484])
    machine = {"name": "small", "cpu": "2", "memory": "8Gi", "price": "0.1"}
    spec = {"machines": [machine], "max": 3, "provider": {"boot": {"median": "50s"}}}
    scene.cluster.add({"apiVersion": API_VERSION, "kind": "NodePool", "metadata": {"name": "own"}, "spec": spec})
    loaded = scene.load(tmp_path)
    assert times_of(loaded.spec, "own") == (50, 20)
    assert not [note for note in loaded.notes if "spec.provider is not used" in note.warning]
