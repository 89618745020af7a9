"""Noise is measured: harmless changes pass on a cluster that consolidates, and harm to one workload is still found."""

from functools import partial
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest
import yaml

from benchmarks.typical_cluster import TypicalCluster
from benchmarks.typical_history import write_simulation
from stowplan_autoscaling.base.streams import Streams
from stowplan_autoscaling.cosim.engine.restarts import restarted_pods
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.judge.plan import FIRST_SEEDS, MOST_SEEDS
from stowplan_autoscaling.questions.judge.verdicts.statistics import Sample, Weight, weigh
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.planning.gate import statuses_of, tripped


@pytest.mark.parametrize(
    ("before", "after", "weight"),
    [
        pytest.param([10, 10], [10.5, 10.5], Weight.NONE, id="within the tolerance"),
        pytest.param([0], [5], Weight.REAL, id="one seed"),
        pytest.param([0, 0], [5, 90], Weight.REAL, id="new in every seed"),
        pytest.param([5, 90], [0, 0], Weight.REAL, id="gone in every seed"),
        pytest.param([10, 50, 90], [15, 55, 96], Weight.REAL, id="the same step under varying load"),
        pytest.param([0, 40, 0], [50, 0, 20], Weight.NOISE, id="as much as the baseline varies"),
        pytest.param([0, 0, 0], [0, 60, 0], Weight.UNDECIDED, id="new in one seed"),
        pytest.param([3, 5, 15], [6, 11, 30], Weight.UNDECIDED, id="doubled in three seeds"),
        pytest.param([3, 5, 15] * 2, [6, 11, 30] * 2, Weight.UNDECIDED, id="doubled in six seeds"),
        pytest.param([3, 5, 15, 90] * 2, [6, 11, 30, 180] * 2, Weight.REAL, id="doubled in eight seeds"),
        pytest.param([100, 101], [58, 62], Weight.REAL, id="a large saving in two seeds"),
    ],
)
def test_a_difference_is_weighed_against_the_baselines_own(before, after, weight):
    assert weigh(Sample(before, after, 1)) is weight


def test_noisy_workloads_explain_a_single_event_but_hide_no_steady_harm():
    peers = [Sample([0, 80, 0], [0, 0, 0], 1)]
    assert weigh(Sample([0, 0, 0], [0, 60, 0], 1), peers) is Weight.NOISE
    assert weigh(Sample([0, 0, 0], [5, 9, 30], 1), peers) is Weight.UNDECIDED
    assert weigh(Sample([0, 0, 0], [9, 9, 9], 1), peers) is Weight.REAL


@pytest.mark.parametrize("seeds", [2, 3, 8])
def test_chance_among_a_hundred_workloads_is_rarely_called_real(seeds):
    rng = Random(seeds)

    def outages():
        return [rng.uniform(10, 90) if rng.random() < 0.2 else 0.0 for _ in range(seeds)]

    clusters = [[Sample(outages(), outages(), 1) for _ in range(100)] for _ in range(40)]
    assert sum(any(weigh(each, cluster) is Weight.REAL for each in cluster) for cluster in clusters) <= 2


def shares_called_real(before, after, draws):
    """Return how often a difference is real with two seeds, with eight, and with seeds added while it is undecided."""
    two = eight = added = 0
    for _ in range(draws):
        old, new = ([draw() for _ in range(MOST_SEEDS)] for draw in (before, after))
        looks = [Sample(old[:seeds], new[:seeds], 1) for seeds in range(FIRST_SEEDS, MOST_SEEDS + 1)]
        two += weigh(looks[0]) is Weight.REAL
        eight += weigh(looks[-1]) is Weight.REAL
        added += next((weight for weight in map(weigh, looks) if weight is not Weight.UNDECIDED), None) is Weight.REAL
    return two / draws, eight / draws, added / draws


@pytest.mark.parametrize(
    ("draw", "fixed", "with_added_seeds"),
    [
        pytest.param(lambda rng: rng.gauss(0, 3), 0.02, 0.05, id="normal"),
        pytest.param(lambda rng: rng.gauss(0, 100), 0.02, 0.05, id="far beyond the tolerance"),
        pytest.param(lambda rng: rng.uniform(10, 90) if rng.random() < 0.1 else 0, 0.02, 0.05, id="a rare event"),
        pytest.param(lambda rng: rng.uniform(10, 90) if rng.random() < 0.5 else 0, 1 / 7, 1 / 6, id="every other run"),
    ],
)
def test_chance_is_called_real_no_more_often_than_the_manual_says(draw, fixed, with_added_seeds):
    chance = partial(draw, Random(0))
    two, eight, added = shares_called_real(chance, chance, 3000)
    assert two < fixed
    assert eight < 0.02
    assert added < with_added_seeds


@pytest.mark.parametrize(("deviations", "found"), [(2, 0.6), (3, 0.9), (-3, 0.9), (5, 0.99)])
def test_a_real_difference_is_found_as_often_as_the_manual_says(deviations, found):
    rng = Random(0)
    *_, added = shares_called_real(partial(rng.gauss, 0, 3), partial(rng.gauss, 3 * deviations, 3), 600)
    assert added > found


def test_a_likely_harm_among_noisy_workloads_is_undecided_rather_than_noise():
    assert weigh(Sample([10, 50, 90], [15, 56, 97], 1), [Sample([0, 80, 0], [0, 0, 0], 1)]) is Weight.UNDECIDED


def patch(workload, kind=None, **spec):
    target = {"kind": kind or workload.kind, "namespace": workload.namespace, "name": workload.name}
    return {"target": target, "patch": {"spec": spec}}


def container(workload, **fields):
    return patch(workload, template={"spec": {"containers": [{"name": "app", **fields}]}})


class Consolidating:
    """A small cluster in the evening, when Karpenter removes nodes."""

    def __init__(self, folder):
        cluster = TypicalCluster(scale=0.05, from_hour=19, hours=0.4, cores="2,4,8")
        self.services = [each for each in cluster.workloads if each.kind == "Deployment"]
        self.small = min(self.services, key=lambda each: (each.replicas.max(), each.cpu))
        self.large = max(self.services, key=lambda each: each.replicas.max())
        self.risks = []
        self.source, self.results = Path(write_simulation(cluster, folder)), str(folder / "results")

    def gate(self, name, change):
        """Return the gate conditions that a change meets, with seeds added as `plan` does."""
        document = yaml.safe_load(self.source.read_text())
        document["spec"] |= {"seeds": FIRST_SEEDS, "candidates": [{"name": "current"}, {"name": name, **change}]}
        self.source.write_text(yaml.safe_dump(document))
        report = compare(plan_of(str(self.source), most_seeds=MOST_SEEDS), self.results, InProcess())
        print(f"{name}, {len(report.seeds)} seeds: {report.verdict.summary}")
        self.risks += [ruling.text for ruling in report.rulings if "LossRisk" in ruling.metric]
        return tripped(statuses_of(report), ("harm", "worse", "trade-off"))

    def harmless(self):
        services = self.services
        budgets = [patch(each, "PodDisruptionBudget", maxUnavailable="30%") for each in services if each.has_budget]
        patches = {"release": [container(each, image="next:2") for each in services[::2]], "budgets": budgets}
        for number, each in enumerate(services[:5]):
            patches[f"image-{number}"] = [container(each, image="next:2")]
            patches[f"cpu-{number}"] = [container(each, resources={"requests": {"cpu": f"{each.cpu + 1}m"}})]
        for number, each in enumerate(services[-2:]):
            patches[f"grace-{number}"] = [patch(each, template={"spec": {"terminationGracePeriodSeconds": 35}})]
            tolerations = [{"key": key, "operator": "Exists"} for key in (each.pool, "unused")]
            patches[f"toleration-{number}"] = [patch(each, template={"spec": {"tolerations": tolerations}})]
        patches["replica"] = [patch(self.small, replicas=int(self.small.replicas.max()) + 1)]
        changes = {name: {"patches": each} for name, each in patches.items()}
        changes["slower-start"] = {"spec": {"provider": {"request": "4s"}}}
        changes["profile"] = {"spec": {"schedulerProfiles": {"configuration": PROFILE}}}
        changes["pool"] = {"patches": [POOL]}
        return changes

    def harmful(self):
        def sized(workload, **amounts):
            return container(workload, resources={"requests": amounts, "limits": amounts})

        probe = {"httpGet": {"path": "/", "port": 80}, "initialDelaySeconds": 86_400}
        patches = {
            "oom": sized(self.small, memory="16Mi"),
            "starved": sized(self.large, cpu="5m"),
            "too-large": sized(self.small, cpu="500"),
            "never-ready": container(self.small, readinessProbe=probe),
            "capped": patch(self.large, "HorizontalPodAutoscaler", minReplicas=1, maxReplicas=1),
        }
        return {name: {"patches": [each]} for name, each in patches.items()}


PROFILE = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"score": {"enabled": [{"name": "NodeResourcesBalancedAllocation", "weight": 2}]}}}],
}
POOL = {
    "target": {"kind": "NodePool", "name": "general"},
    "patch": {"spec": {"disruption": {"consolidateAfter": "65s"}}},
}


@pytest.mark.slow
def test_a_release_passes_and_harm_to_one_small_workload_does_not(tmp_path):
    cluster = Consolidating(tmp_path)
    assert cluster.gate("release", cluster.harmless()["release"]) == []
    assert "harm" in cluster.gate("never-ready", cluster.harmful()["never-ready"])


@pytest.mark.exhaustive
def test_at_most_one_of_twenty_harmless_changes_is_blocked_and_every_harm_is_found(tmp_path):
    cluster = Consolidating(tmp_path)
    harmless = cluster.harmless()
    assert len(harmless) == 20
    blocked = [name for name, change in harmless.items() if cluster.gate(name, change)]
    assert len(blocked) <= 1, blocked
    assert cluster.risks == []
    assert [name for name, change in cluster.harmful().items() if "harm" not in cluster.gate(name, change)] == []


def test_seed_zero_keeps_the_recorded_pods_and_the_others_restart_different_ones(tmp_path):
    loaded = load_simulation(str(Consolidating(tmp_path).source))

    def restarted(seed):
        spec = loaded.spec.model_copy(update={"seed": seed})
        return restarted_pods(SimpleNamespace(spec=spec, simulation=loaded, streams=Streams(seed)))

    assert restarted(0) == set()
    assert restarted(1) == restarted(1) != restarted(2)
    assert 0 < len(restarted(1)) < len(loaded.of("Pod")) / 5
