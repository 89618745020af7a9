"""Every container is sized from its use, and what is too small is repaired before anything is saved."""

import numpy as np
import pytest

from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.questions.fitting.lookback.records import (
    DAY,
    ContainerUse,
    Lookback,
    ResourceUse,
    WorkloadUse,
    cpu_use,
    memory_use,
)
from stowplan_autoscaling.questions.tune.component import component_of
from stowplan_autoscaling.questions.tune.equal_limits import held_cut_lines
from stowplan_autoscaling.questions.tune.settings import quantity
from stowplan_autoscaling.questions.tune.sizing import needed
from stowplan_autoscaling.tuning import Rules
from support.recorded_cluster import Life, RecordedCluster, container, hpa
from support.tuning import deployment, kustomized, prepared, reported, searched, simulation, usage

MI = 2**20
WEEK = np.arange(0, 7 * DAY, 300.0)


def sized(cpu, memory, /, **limits):
    return {"requests": {"cpu": cpu, "memory": memory}} | ({"limits": limits} if limits else {})


def test_a_volatile_workload_gets_a_wider_margin_than_a_steady_one_with_the_same_peak():
    steady, volatile = np.full(len(WEEK), 1600.0 * MI), np.where(WEEK // DAY % 2, 1600.0, 800.0) * MI
    found = [needed("memory", memory_use(WEEK, each), 7 * DAY, Rules()) / MI for each in (steady, volatile)]
    assert found == [1840, 2048]


@pytest.mark.parametrize(("days", "margin", "cpu"), [(7, None, 1050), (1, None, 1310), (1, 0.1, 1100)])
def test_less_than_a_week_widens_the_margin_unless_the_user_has_set_one(days, margin, cpu):
    assert needed("cpu", cpu_use(WEEK, np.ones(len(WEEK))), days * DAY, Rules(margin=margin)) == cpu


def test_bursts_that_the_95th_percentile_misses_stay_within_the_tolerance():
    cores = np.where(np.arange(len(WEEK)) % 50 == 0, 3.0, 0.2)
    request = needed("cpu", cpu_use(WEEK, cores), 7 * DAY, Rules()) / 1000
    assert 0.003 < np.maximum(cores - request, 0).sum() / cores.sum() <= 0.005


def test_a_patch_never_rounds_memory_down():
    assert [quantity("memory", each) for each in (1968 * MI, 2048 * MI, 10**9)] == ["1968Mi", "2Gi", "1G"]


def cluster():
    meshed = deployment("meshed", "1")
    pod = meshed["spec"]["template"]["spec"]
    pod["initContainers"] = [
        {"name": "migrate", "image": "migrate"},
        {"name": "logs", "image": "logs", "restartPolicy": "Always", "resources": sized("500m", "512Mi")},
    ]
    pod["containers"].append({"name": "proxy", "image": "proxy"})
    job = {"restartPolicy": "Never", "containers": [{"name": "job", "image": "job", "resources": sized("2", "4Gi")}]}
    cron = {"schedule": "*/10 * * * *", "jobTemplate": {"spec": {"template": {"spec": job}}}}
    objects = [
        meshed,
        deployment("guaranteed", "1500m", limits={"cpu": "1500m", "memory": "1Gi"}),
        deployment("pinned", "4", limits={"cpu": "4", "memory": "1Gi"}),
        deployment("leaky", "250m", "512Mi", limits={"memory": "512Mi"}),
        deployment("cache", "250m", "256Mi", limits={"memory": "512Mi"}),
        deployment("equal", "1500m", limits={"memory": "1Gi"}),
        deployment("doubtful", "2"),
        {
            "apiVersion": "batch/v1",
            "kind": "CronJob",
            "metadata": {"name": "report", "namespace": "shop"},
            "spec": cron,
        },
    ]
    sidecars = [{"name": "logs", "share": "0.1", "memory": "50Mi"}, {"name": "proxy", "share": "0.2", "memory": "50Mi"}]
    demand = [
        usage("meshed", 1, sidecars=sidecars),
        *(usage(name, 0.4) for name in ("guaranteed", "pinned", "equal", "doubtful")),
        *(usage(name, 0.4, memory="500Mi") for name in ("leaky", "cache")),
    ]
    recording = {
        "incidents": [{"workload": "Deployment shop/leaky", "container": "app", "oomKills": 17}],
        "gaps": [{"code": "test", "reason": "its pods were not scraped", "workloads": ["Deployment shop/doubtful"]}],
    }
    document = simulation(objects, demand, recording=recording)
    task = {"target": {"kind": "CronJob", "namespace": "shop", "name": "report"}, "runTime": {"median": "2m"}}
    document["spec"]["workloads"]["tasks"] = [task | {"cpu": "0.5", "memory": "800Mi"}]
    return document


@pytest.fixture(scope="module")
def applied(tmp_path_factory):
    """The report, and the pod specs after real kustomize has applied the patches."""
    folder = tmp_path_factory.mktemp("sizing")
    search = searched(folder, cluster(), trials=0)
    report, changes = reported(search, folder)
    write_files(folder / "patches", component_of(changes, report, search.inventory.objects).patches)
    built = kustomized(folder / "overlay", cluster()["spec"]["workloads"]["objects"], "../patches")
    specs = {name: each["spec"].get("jobTemplate", each)["spec"] for (_, name), each in built.items()}
    return report, {name: each["template"]["spec"] for name, each in specs.items()}


@pytest.mark.parametrize(
    ("name", "resources"),
    [
        ("guaranteed", sized("1500m", "1Gi", cpu="1500m", memory="1Gi")),
        ("pinned", sized("4", "1Gi", cpu="4", memory="1Gi")),
        ("leaky", sized("250m", "768Mi", memory="768Mi")),
        ("equal", sized("250m", "1Gi", memory="1Gi")),
        ("cache", sized("250m", "512Mi", memory="512Mi")),
        ("doubtful", sized("2", "1Gi")),
        ("report", sized("650m", "1040Mi")),
    ],
)
def test_each_kind_of_container_gets_its_size(applied, name, resources):
    assert applied[1][name]["containers"][0]["resources"] == resources


def test_sidecars_are_sized_and_keep_their_order(applied):
    pod = applied[1]["meshed"]
    assert [(each["name"], each.get("resources")) for each in (*pod["initContainers"], *pod["containers"])] == [
        ("migrate", None),
        ("logs", sized("60m", "64Mi")),
        ("app", sized("420m", "128Mi")),
        ("proxy", sized("115m", "64Mi")),
    ]


def test_the_answer_names_the_oom_kills_and_what_coverage_doubts(applied):
    report = applied[0]
    assert "OOM-killed 17 times" in next(each.reason for each in report.changes if "leaky" in each.subject)
    assert [(each.subject, each.reason) for each in report.left_alone] == [
        ("Deployment shop/doubtful", "its pods were not scraped")
    ]


def test_a_guaranteed_pod_has_its_choices_named(applied):
    choice = next(each.reason for each in applied[0].opportunities if "guaranteed" in each.subject)
    assert "(cpu 1500m -> 250m, memory 1Gi -> 240Mi) would free 2.50 cores and 1.53 GiB" in choice


def test_the_cut_that_an_equal_memory_limit_holds_back_is_named_with_the_option(applied):
    choice = next(note.reason for note in applied[0].opportunities if "equal" in note.subject)
    assert "both stay at 1Gi. Its usage would allow 272Mi. --lower-limits cannot lower them yet" in choice
    assert list(held_cut_lines(applied[0])) == [f"Deployment shop/equal: {choice}."]


@pytest.mark.slow
@pytest.mark.parametrize(("lower_limits", "memory"), [(True, 480), (False, 1024)])
def test_a_memory_request_falls_only_together_with_its_equal_limit(tmp_path, lower_limits, memory):
    worst = {"containers": [{"name": "app", "peakMemory": "200Mi", "highWaterMark": "384Mi"}]}
    document = simulation([deployment("web", "3", limits={"memory": "1Gi"})], [usage("web", 0.4, worstPod=worst)])
    search = searched(tmp_path, document, trials=0, lower_limits=lower_limits)
    assert search.confirmed.advice.settings["Deployment shop/web"].sizes == (("app", (250, 0), (memory * MI,) * 2),)
    assert ("would lower both to 480Mi" in search.subjects["Deployment shop/web"].choice) != lower_limits


@pytest.mark.slow
def test_limits_are_lowered_on_request_as_far_as_the_evidence_clears_them(tmp_path):
    objects = [deployment(name, "3", limits={"cpu": "3", "memory": "1Gi"}) for name in ("known", "averaged")]
    worst = {"containers": [{"name": "app", "peakMemory": "200Mi", "highWaterMark": "384Mi"}]}
    demand = [usage("known", 0.8, worstPod=worst, bursts=[{"container": "app", "size": "2m"}]), usage("averaged", 0.8)]
    search = searched(tmp_path, simulation(objects, demand), trials=0, lower_limits=True)
    (name, setting), *others = search.confirmed.advice.settings.items()
    assert (name, setting.sizes, others) == ("Deployment shop/known", (("app", (2000,) * 2, (480 * MI,) * 2),), [])
    assert "between samples" in search.inventory.left_alone["Deployment shop/averaged"]


@pytest.mark.slow
def test_a_request_covers_the_most_demanding_day_and_keeps_the_rest_of_its_saving(tmp_path):
    usual, peak = (simulation([deployment("web", "4")], [usage("web", cores)]) for cores in (0.4, 2))
    peak["spec"]["candidates"] = [{"name": "current"}]
    setting = searched(tmp_path, usual, peak=peak, trials=0).confirmed.advice.settings["Deployment shop/web"]
    assert (setting.cpu, setting.memory) == (1010, 240 * MI)


def test_repairs_can_be_left_out_and_are_still_named(tmp_path):
    document = simulation([deployment("billing", "100m", "128Mi")], [usage("billing", 0.6)])
    report, changes = reported(searched(tmp_path, document, repairs=False), tmp_path)
    assert (changes, report.status) == ([], "nothing to change")
    assert "need repairs" in report.summary
    assert "uses 310m CPU" in report.left_alone[0].reason


def dumped(folder, *more, **containers):
    recorded = RecordedCluster(1800)
    recorded.node("node-0", cpu=32)
    recorded.workload("web", [Life()] * 2, 0.2, containers=[{**container(), **containers}])
    for each in more:
        recorded.add(each)
    return recorded


def test_an_injected_sidecar_gets_its_annotations_named_and_no_patch(tmp_path):
    recorded = dumped(tmp_path)
    for pod in (each for each in recorded.objects if each["kind"] == "Pod"):
        proxy = {"name": "istio-proxy", "image": "proxy", "resources": sized("100m", "128Mi")}
        proxy["resources"]["limits"] = {"memory": "1Gi"}
        pod["spec"] = {**pod["spec"], "containers": [*pod["spec"]["containers"], proxy]}
    recorded.write(tmp_path)
    demand = [usage("web", 0.2, sidecars=[{"name": "istio-proxy", "share": "0.1", "memory": "50Mi"}])]
    search = searched(tmp_path, simulation([], demand, cluster={"snapshot": "cluster.json"}), trials=0)
    report, changes = reported(search, tmp_path)
    assert "sidecar.istio.io/proxyCPU: 15m and sidecar.istio.io/proxyMemory: 64Mi" in report.by_hand[0].reason
    assert 'istio-proxy with sidecar.istio.io/proxyMemoryLimit: "1Gi"' in report.by_hand[0].reason
    assert changes
    assert "istio-proxy" not in str([edit.new for change in changes for edit in change.patches])


def test_a_repair_that_a_quota_would_refuse_is_dropped_with_the_fault(tmp_path):
    meta = {"name": "all", "namespace": "shop"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": meta, "spec": {"hard": {"requests.cpu": "400m"}}}
    dumped(tmp_path, quota, resources=sized("100m", "256Mi")).write(tmp_path)
    search = searched(tmp_path, simulation([], [usage("web", 1)], cluster={"snapshot": "cluster.json"}), trials=0)
    assert search.confirmed.advice.settings == {}
    assert "uses 510m CPU" in search.dropped["repair of Deployment shop/web"]


def repaired_under_a_quota(folder, cpu):
    """Return the report on eight pods that grow from 100m to 300m."""
    meta = {"name": "all", "namespace": "shop"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": meta, "spec": {"hard": {"requests.cpu": cpu}}}
    objects = [deployment("web", "100m", replicas=8), quota]
    search = searched(folder, simulation(objects, [usage("web", 2)], recording={}), trials=0)
    return reported(search, folder)[0]


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "is_slowed"), [("3100m", True), ("8", False)])
def test_a_repair_that_only_slows_rollouts_is_kept_and_says_so(tmp_path, cpu, is_slowed):
    report = repaired_under_a_quota(tmp_path, cpu)
    assert [change.subject for change in report.changes if change.is_repair] == ["Deployment shop/web"]
    assert ("slows the rollouts of Deployment shop/web" in report.summary) == is_slowed


@pytest.mark.slow
def test_rollouts_that_were_too_many_to_rehearse_are_named(tmp_path, monkeypatch):
    monkeypatch.setattr("stowplan_autoscaling.questions.judge.checks.rollout._MOST_REHEARSED", 0)
    assert "Deployment shop/web can still roll out" in " ".join(repaired_under_a_quota(tmp_path, "8").caveats)


@pytest.mark.slow
def test_a_target_stays_near_todays_and_no_pod_outgrows_its_memory_limit(tmp_path):
    """At today's target of 40%, a pod of `grows` holds 500Mi."""
    objects = [
        *(deployment("plain", replicas=20), hpa("plain", 40, maxReplicas=99)),
        *(deployment("high", replicas=12), hpa("high", 70, maxReplicas=99)),
        *(deployment("grows", "500m", "560Mi", 20, limits={"memory": "560Mi"}), hpa("grows", 40, maxReplicas=99)),
    ]
    demand = [usage("plain", 3.8), usage("high", 4), usage("grows", 3.8, memory="120Mi", memoryPerCore="2000Mi")]
    targets = []
    for most in (None, 0.85):
        search = searched(tmp_path / str(most), simulation(objects, demand), trials=0, keep=["cpu"], max_target=most)
        found = {
            name: search.confirmed.advice.settings.get(name, each.today)
            for name, each in search.inventory.workloads.items()
        }
        targets.append([each.target for each in found.values()])
    assert targets == [[55, 80, 40], [80, 85, 40]]


@pytest.fixture(scope="module")
def awkward(tmp_path_factory):
    """The search of workloads that a plain rule would harm, and their resources after kustomize."""
    folder = tmp_path_factory.mktemp("awkward")
    bare, limited = deployment("bare", kind="Rollout"), deployment("limited", replicas=4)
    del bare["spec"]["template"]["spec"]["containers"][0]["resources"]
    limited["spec"]["template"]["spec"]["containers"][0]["resources"] = {"limits": {"cpu": "500m"}}

    def cron_job(name, *containers):
        pod = {"restartPolicy": "Never", "containers": [{"image": "job", **each} for each in containers]}
        spec = {"schedule": "*/10 * * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
        return {
            "apiVersion": "batch/v1",
            "kind": "CronJob",
            "metadata": {"name": name, "namespace": "shop"},
            "spec": spec,
        }

    objects = [
        *(bare, limited, hpa("limited"), deployment("scaled", replicas=4, limits={"cpu": "500m", "memory": "1Gi"})),
        *(hpa("scaled"), deployment("jvm", "3", limits={"cpu": "3", "memory": "1Gi"})),
        deployment("healed", "250m", "576Mi", limits={"memory": "768Mi"}),
        cron_job("brief", {"name": "app", "resources": sized("2", "1Gi", cpu="2", memory="1Gi")}),
        cron_job("paired", *({"name": name, "resources": sized("2", "1Gi")} for name in ("app", "proxy"))),
    ]
    demand = [
        *(usage(name, 1.3) for name in ("limited", "scaled")),
        *(usage("bare", 0.4), usage("healed", 0.4, memory="500Mi"), usage("jvm", 0.2, startup={"cpu": "1.5"})),
    ]
    incidents = [
        {"workload": f"Deployment shop/{name}", "container": "app", **harm}
        for name, harm in (
            ("limited", {"throttled": "0.4"}),
            ("scaled", {"throttled": "0.4"}),
            ("healed", {"oomKills": 3}),
        )
    ]
    document = simulation(objects, demand, recording={"incidents": incidents})
    document["spec"]["workloads"]["tasks"] = [
        {"target": {"kind": "CronJob", "namespace": "shop", "name": name}, "runTime": {"median": "40s"}}
        | {"cpu": "1.8", "memory": "20Mi"}
        for name in ("brief", "paired")
    ]

    def recorded(cores, size, **more):
        own = ContainerUse(cpu=cpu_use(WEEK, WEEK * 0 + cores), memory=ResourceUse(level=size, peak=size, **more))
        return WorkloadUse(seconds=7 * DAY, peak_cores=cores, containers={"app": own, "proxy": own})

    search = prepared(folder, document, trials=0)
    uses = {f"CronJob shop/{name}": recorded(0.2, 20 * MI) for name in ("brief", "paired")}
    uses["Deployment shop/healed"] = recorded(0.21, 500 * MI, had_lower_limit=True)
    search.lookback = Lookback(seconds=7 * DAY, workloads=uses)
    search.run()
    report, changes = reported(search, folder)
    write_files(folder / "patches", component_of(changes, report, search.inventory.objects).patches)
    built = kustomized(folder / "overlay", objects, "../patches")
    specs = {
        name: each["spec"].get("jobTemplate", each)["spec"] for (kind, name), each in built.items() if kind[0] != "H"
    }
    return report, {name: each["template"]["spec"]["containers"][0]["resources"] for name, each in specs.items()}


@pytest.mark.parametrize(
    ("name", "resources"),
    [
        pytest.param("bare", sized("250m", "240Mi"), id="a Rollout without resources"),
        pytest.param("limited", sized("500m", "240Mi", cpu="1"), id="a request that defaulted to the limit stays"),
        pytest.param("scaled", sized("500m", "1Gi", cpu="500m", memory="1Gi"), id="an HPA's request stays"),
        pytest.param("jvm", sized("3", "1Gi", cpu="3", memory="1Gi"), id="no limit is lowered"),
        pytest.param("healed", sized("250m", "576Mi", memory="768Mi"), id="a limit is raised only once"),
        pytest.param("brief", sized("2", "1Gi", cpu="2", memory="1Gi"), id="scrapes miss a short Job's memory"),
        pytest.param("paired", sized("2", "1Gi"), id="rates miss a short Job's CPU"),
    ],
)
def test_no_rule_harms_a_workload_that_it_does_not_fit(awkward, name, resources):
    assert awkward[1][name] == resources


def test_the_answer_names_a_fault_that_stays_and_workloads_with_less_history_than_the_rest(awkward):
    report = awkward[0]
    assert "was throttled" in next(each.reason for each in report.left_alone if "scaled" in each.subject)
    assert any("shop/bare" in each and "less than a week" in each for each in report.caveats)


def test_a_short_job_keeps_its_memory_in_any_qos_class(awkward):
    reasons = [note.reason for note in awkward[0].left_alone if note.subject == "CronJob shop/paired"]
    assert "too soon for scrapes to show their peak of memory" in " ".join(reasons)
