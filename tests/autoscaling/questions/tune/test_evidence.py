"""A cut needs evidence: each hold is tested with a workload that it stops, and with one that it must not stop."""

from dataclasses import replace

import pytest
from msgspec.structs import replace as changed

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.questions.fitting.lookback.records import (
    DAY,
    ContainerUse,
    LastChange,
    Lookback,
    ResourceUse,
    WorkloadUse,
    covers,
)
from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_autoscaling.questions.tune.evidence import Evidence
from stowplan_autoscaling.questions.tune.held_back import held_back, opportunity, why_held
from stowplan_autoscaling.questions.tune.settings import Amount
from stowplan_autoscaling.questions.tune.sizing import sizing_of
from stowplan_autoscaling.tuning import Rules
from support.recorded_cluster import START, hpa
from support.tuning import deployment, prepared, simulation, usage

MI, HOUR = 2**20, 3600
PROBE = {"tcpSocket": {"port": 80}}
CPU, MEMORY = ResourceUse(level=0.2, peak=0.2), ResourceUse(level=400 * MI, peak=400 * MI)
TODAY, CUT = (1000, 2048), (220, 464)
"""The requests in millicores and Mi, without advice and after two weeks of history."""


def with_pod(value, volumes=(), **container):
    pod = value["spec"]["template"]["spec"]
    pod["containers"][0] |= container
    pod["volumes"] = list(volumes)
    return value


@pytest.fixture(scope="module")
def inventory(tmp_path_factory):
    mount = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    in_memory = {"name": "data", "emptyDir": {"medium": "Memory", "sizeLimit": "1Gi"}}
    liveness = PROBE | {"initialDelaySeconds": 100}
    young = deployment("young", "1", "2Gi")
    young["metadata"]["creationTimestamp"] = timestamp(START - HOUR)
    workloads = [
        deployment("web", "1", "2Gi"),
        deployment("small", "100m", "256Mi"),
        deployment("limited", "250m", "512Mi", limits={"cpu": "300m", "memory": "512Mi"}),
        deployment("scaled", "1", "2Gi"),
        young,
        with_pod(deployment("java", "1", "2Gi"), readinessProbe=PROBE, livenessProbe=liveness),
        with_pod(deployment("model", "1", "2Gi"), startupProbe=PROBE | {"failureThreshold": 241}),
        with_pod(deployment("unprobed", "1", "2Gi"), livenessProbe=liveness),
        with_pod(deployment("database", "1", "2Gi"), [claim], **mount),
        with_pod(deployment("scratch", "1", "2Gi"), [in_memory], **mount),
    ]
    volume = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "shop"}}
    volume["spec"] = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
    demand = [usage(workload["metadata"]["name"], 0.4) for workload in workloads]
    document = simulation([*workloads, hpa("scaled"), volume], demand)
    return prepared(tmp_path_factory.mktemp("evidence"), document).inventory


class Advised:
    """The advice for one workload. `container` has fields of its ContainerUse, and `workload` of its WorkloadUse."""

    def __init__(
        self, inventory, name, days=14, pods=(), start_cores=0.0, window=None, workload=None, rules=None, **container
    ):
        own = ContainerUse(**{"cpu": CPU, "memory": MEMORY, "seconds": days * DAY, **container})
        use = WorkloadUse(**{"seconds": days * DAY, "peak_cores": 0.4, "containers": {"app": own}, **(workload or {})})
        lookback = Lookback(
            **{"seconds": 14 * DAY, "workloads": {}, "end": START, "is_chosen": False, **(window or {})}
        )
        subject, rules = inventory.workloads[f"Deployment shop/{name}"], rules or Rules()
        evidence = Evidence(
            workload=subject, use=use, pods=pods, loaded=inventory.loaded, lookback=lookback, rules=rules,
            start_cores=start_cores,
        )  # fmt: skip
        self.workload = replace(subject, holds=evidence.holds())
        self.sizing = sizing_of(self.workload, use, rules)
        self.held = list(held_back(self.workload, use, self.sizing, rules))
        self.codes = {held.setting: held.code for held in self.held}
        self.size = self.sizing.sized.sizes[0]
        self.requests = self.size.cpu.request, self.size.memory.request // MI


def pod(start_seconds, ready="True"):
    running = {"name": "app", "state": {"running": {"startedAt": timestamp(START)}}}
    condition = {"type": "Ready", "status": ready, "lastTransitionTime": timestamp(START + start_seconds)}
    value = {"status": {"containerStatuses": [running], "conditions": [condition]}}
    return Manifest(kind="Pod", api_version="v1", namespace="shop", name="pod", value=value, place="")


@pytest.mark.parametrize(("days", "requests"), [(0.9, TODAY), (1, (400, 800)), (2, (300, 608)), (14, CUT)])
def test_the_margin_of_a_cut_is_one_over_the_days(inventory, days, requests):
    assert Advised(inventory, "web", days).requests == requests


def test_a_short_history_is_named_with_the_time_to_ask_again(inventory):
    advised = Advised(inventory, "web", 3 / 24)
    said = "only 3 h of history. Ask again tomorrow (this holds back cpu, memory)"
    assert why_held(advised.workload, advised.held) == said


@pytest.mark.parametrize(("name", "window", "is_cut"), [("web", 2, True), ("young", 2, False), ("young", 1, True)])
def test_a_chosen_window_is_enough_unless_the_workload_was_created_in_it(inventory, name, window, is_cut):
    advised = Advised(inventory, name, 1 / 24, window={"is_chosen": True, "seconds": window * HOUR})
    assert advised.requests == ((270, 592) if is_cut else TODAY)


@pytest.mark.parametrize("is_chosen", [False, True])
def test_a_new_container_of_an_old_workload_is_not_cut(inventory, is_chosen):
    containers = {"app": ContainerUse(cpu=CPU, memory=MEMORY, seconds=HOUR), "old": ContainerUse(seconds=14 * DAY)}
    advised = Advised(inventory, "web", window={"is_chosen": is_chosen}, workload={"containers": containers})
    assert advised.requests == TODAY


@pytest.mark.parametrize(
    ("hours", "more", "is_raised"),
    [
        (1, {}, False),
        (6, {}, True),
        (1, {"workload": {"evicted_ago": 60}}, True),
        (1, {"window": {"is_chosen": True}}, True),
    ],
)
def test_an_hour_is_too_little_for_a_raise_unless_it_shows_harm(inventory, hours, more, is_raised):
    advised = Advised(inventory, "small", hours / 24, **more)
    assert bool(advised.sizing.faults) == is_raised
    assert not advised.sizing.unrepaired
    assert advised.codes == ({} if is_raised else {"cpu": "short-history", "memory": "short-history"})


@pytest.mark.parametrize(("days_ago", "cpu"), [(6.99, 1000), (7, CUT[0])])
def test_only_the_setting_that_changed_waits_for_a_week(inventory, days_ago, cpu):
    advised = Advised(inventory, "web", cpu_change=LastChange(seconds_ago=days_ago * DAY, request=2.0))
    assert advised.requests == (cpu, CUT[1])


@pytest.mark.parametrize(
    "more", [{"cpu_change": LastChange(seconds_ago=DAY)}, {"workload": {"hpa_change": LastChange(seconds_ago=DAY)}}]
)
def test_the_cpu_request_and_the_hpa_wait_for_each_other(inventory, more):
    advised = Advised(inventory, "scaled", **more)
    assert advised.codes == {"cpu": "recent-change", "hpa": "recent-change"}
    assert "hpa" not in advised.workload.shrinkable
    assert advised.workload.floor("app", "cpu").amount == 1000
    assert "1 day ago. Ask again in 6 days" in advised.held[0].reason


def test_on_fixed_nodes_no_hpa_gets_riskier_unless_the_user_names_a_target(inventory):
    assert Advised(inventory, "scaled").codes == {"hpa": "no-saving"}
    assert Advised(inventory, "scaled", window={"is_chosen": True}).codes == {"hpa": "no-saving"}
    assert not Advised(inventory, "scaled", rules=Rules(max_target=0.8)).codes


def test_a_repair_after_a_cut_is_at_least_the_earlier_value(inventory):
    advised = Advised(
        inventory,
        "limited",
        cpu=changed(CPU, strain=0.5),
        memory=changed(MEMORY, strain=1),
        cpu_change=LastChange(seconds_ago=DAY, limit=2.0),
        memory_change=LastChange(seconds_ago=DAY, request=2048 * MI, limit=3072 * MI),
    )
    assert (advised.size.cpu, advised.size.memory) == (Amount(250, 2000), Amount(3072 * MI, 3072 * MI))
    assert "It had a memory request of 2Gi before that was lowered" in advised.sizing.faults[1]


@pytest.mark.parametrize(("evicted_ago", "memory"), [(HOUR, 4096), (3 * DAY, 2048), (None, 2048)])
def test_only_an_eviction_after_the_cut_takes_it_back(inventory, evicted_ago, memory):
    change = LastChange(seconds_ago=DAY, request=4096 * MI)
    advised = Advised(inventory, "web", workload={"evicted_ago": evicted_ago}, memory_change=change)
    assert advised.requests[1] == memory


@pytest.mark.parametrize(
    ("name", "took", "start_cores", "cpu"),
    [
        ("java", 90, 0, 1000),
        ("java", 90, 0.7, 700),
        ("java", 20, 0, CUT[0]),
        ("model", 1500, 0, 1000),
        ("model", 5 * DAY, 0, 1000),
        ("model", 20, 0, CUT[0]),
        ("unprobed", 1, 0, 1000),
        ("web", 90, 0, CUT[0]),
    ],
)
def test_a_slow_start_keeps_its_cpu(inventory, name, took, start_cores, cpu):
    assert Advised(inventory, name, pods=[pod(took)], start_cores=start_cores).requests == (cpu, CUT[1])


def test_a_long_startup_probe_keeps_the_cpu_of_a_workload_that_has_no_pod_today(inventory):
    assert Advised(inventory, "model").requests == (1000, CUT[1])


@pytest.mark.parametrize(
    ("name", "with_cache", "is_cut"),
    [("database", 0, False), ("database", 1900, False), ("database", 450, True), ("web", 1900, True)],
)
def test_a_cut_that_may_take_the_page_cache_is_only_an_opportunity(inventory, name, with_cache, is_cut):
    advised = Advised(inventory, name, memory_with_cache=with_cache * MI)
    assert advised.requests == (CUT if is_cut else (CUT[0], TODAY[1]))
    assert ("would allow memory 464Mi" in opportunity(advised.workload, advised.held)) != is_cut


@pytest.mark.parametrize(
    ("name", "more", "requests"),
    [
        pytest.param("web", {"pods": [pod(5, "False")]}, TODAY, id="no pod is ready"),
        pytest.param("web", {"pods": [pod(5, "False"), pod(5)]}, CUT, id="one pod is ready"),
        pytest.param("web", {"memory": changed(MEMORY, strain=2)}, (CUT[0], 2048), id="killed without a limit"),
        pytest.param("web", {"cpu": changed(CPU, latest=0.7)}, (750, CUT[1]), id="more load in the last hour"),
        pytest.param("web", {"window": {"is_partial": True}}, TODAY, id="a store was missing"),
        pytest.param("scratch", {}, (CUT[0], 1424), id="an emptyDir in memory"),
    ],
)
def test_usage_that_hides_the_need_is_no_evidence(inventory, name, more, requests):
    assert Advised(inventory, name, **more).requests == requests


@pytest.mark.parametrize(("is_cache", "code"), [(False, "not-usual"), (True, "only-cache")])
def test_usage_that_is_no_evidence_for_a_raise_only_holds_back_a_cut(inventory, is_cache, code):
    memory = ResourceUse(level=6000 * MI, peak=6000 * MI, current=MEMORY, is_cache=is_cache)
    advised = Advised(inventory, "web", memory=memory)
    assert (advised.requests[1], advised.codes, advised.sizing.faults) == (TODAY[1], {"memory": code}, ())


def test_a_repair_covers_what_is_usual_and_a_higher_peak_is_named(inventory):
    memory = ResourceUse(level=6000 * MI, peak=6000 * MI, current=changed(MEMORY, reached_ago=3 * DAY))
    advised = Advised(inventory, "small", memory=memory)
    assert (advised.requests[1], advised.codes) == (CUT[1], {"memory": "not-usual"})
    assert advised.sizing.faults[-1].endswith("requests 256Mi (latest peak 3 days ago)")


@pytest.mark.parametrize(("mapped", "codes"), [(300 * MI, {"memory": "shared-memory"}), (100 * MI, {})])
def test_shared_memory_holds_back_a_cut_and_a_mapped_program_does_not(inventory, mapped, codes):
    advised = Advised(inventory, "web", mapped_cache=mapped)
    assert (advised.requests[1], advised.codes) == (TODAY[1] if codes else CUT[1], codes)


@pytest.mark.parametrize(("cache", "codes"), [(300 * MI, {"memory": "shared-memory"}), (150 * MI, {})])
def test_without_the_mapped_series_a_working_set_of_mostly_cache_keeps_its_request(inventory, cache, codes):
    advised = Advised(inventory, "web", unknown_cache=cache)
    assert (advised.requests[1], advised.codes) == (TODAY[1] if codes else CUT[1], codes)
    assert all("container_memory_mapped_file" in held.reason for held in advised.held)


@pytest.mark.parametrize(
    ("hours", "window", "is_covered"), [(1.2, 24, False), (26 / 60, 0.5, True), (0.8, 1, False), (22, 14 * 24, True)]
)
def test_a_window_counts_as_chosen_only_if_the_samples_cover_it_or_a_day(hours, window, is_covered):
    # The first and the last sample span the whole window, with a gap between them.
    use = WorkloadUse(seconds=window * HOUR, peak_cores=1, containers={"app": ContainerUse(seconds=hours * HOUR)})
    assert covers(Lookback(seconds=window * HOUR, workloads={"web": use}), window * HOUR) == is_covered


def test_mapped_cache_above_the_request_is_named_as_shared_memory(inventory):
    memory = ResourceUse(level=6000 * MI, peak=6000 * MI, current=MEMORY, is_cache=True)
    advised = Advised(inventory, "web", memory=memory, mapped_cache=5000 * MI)
    assert (advised.requests[1], advised.codes) == (TODAY[1], {"memory": "shared-memory"})


def test_a_kill_of_a_replaced_release_raises_no_limit(inventory):
    advised = Advised(inventory, "limited", memory=changed(MEMORY, strain=2, current=MEMORY))
    assert (advised.size.memory, advised.codes["memory"]) == (Amount(512 * MI, 512 * MI), "replaced-release")


@pytest.mark.parametrize(("took", "cpu"), [(39, CUT[0]), (45, 1000)])
def test_the_wait_for_the_readiness_probe_is_no_part_of_a_start(inventory, took, cpu):
    assert Advised(inventory, "java", pods=[pod(took)]).requests[0] == cpu


def test_busier_days_before_the_lookback_hold_back_cpu_and_the_hpa_but_not_memory(inventory):
    advised = Advised(inventory, "web", workload={"busier_at": START})
    assert (advised.requests, advised.codes) == ((TODAY[0], CUT[1]), {"cpu": "busier-days"})
    assert "--lookback 14d" in Advised(inventory, "scaled", workload={"busier_at": START}).workload.holds.hpa.reason
