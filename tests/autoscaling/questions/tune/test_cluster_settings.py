"""The search with a node autoscaler: savings in nodes that really go away."""

import pytest
from msgspec.structs import replace

from autoscaling.cosim.loading.pools.objects import AWS, CATALOG, ON_DEMAND, needs, node_class, node_pool
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.questions.tune.changes import Change
from stowplan_autoscaling.questions.tune.cluster import PACKING_NAME, knobs_of
from stowplan_autoscaling.questions.tune.component import component_of
from stowplan_autoscaling.questions.tune.result import ChangeReport
from stowplan_autoscaling.questions.tune.summary import result_of
from stowplan_autoscaling.questions.tune.trials import Trial
from stowplan_autoscaling.results import read_summary
from stowplan_operator.resources.compile import compile_profile
from stowplan_operator.resources.documents import configuration_of
from stowplan_operator.resources.reading import read_profile
from stowplan_scheduler.config import load_configuration
from support.eks_dump import eks
from support.recorded_cluster import hpa
from support.tuning import deployment, kustomized, prepared, reported, searched, simulation, usage

TYPES = [{"name": "m5.large", "capacity": {"cpu": "2", "memory": "8Gi"}, "price": "0.1"}]


def fields(knobs):
    return [{edit.field: edit.after for edit in change.edits} for knob in knobs for change in knob]


def karpenter(folder, duration="30m", **disruption):
    folder.mkdir(exist_ok=True)
    (folder / "catalog.csv").write_text(CATALOG)
    pool = node_pool(
        ON_DEMAND, needs(f"{AWS}family", "In", "m5"), needs(f"{AWS}size", "In", "large"), disruption=disruption
    )
    objects = [pool, node_class(), deployment("web", replicas=24), hpa("web", 40)]
    return simulation(objects, [usage("web", 4.6)], cluster={}, instanceTypesFile="catalog.csv", duration=duration)


def test_only_families_of_the_catalog_are_tried_and_never_means_never(tmp_path):
    search = prepared(tmp_path, karpenter(tmp_path, consolidateAfter="Never"))
    assert fields(knobs_of(search.trials.today, search.inventory, ["scheduler"])) == [{"instance-family": "m5 c5"}]


@pytest.mark.slow
@pytest.mark.parametrize("include", [(), ("spot",)])
def test_spot_is_an_opportunity_with_its_assumption_and_is_patched_only_on_request(include, tmp_path):
    keep = ["scheduler", "cpu", "memory", "hpa"]
    document = karpenter(tmp_path, consolidateAfter="1m")
    report, changes = reported(searched(tmp_path, document, trials=3, keep=keep, include=include), tmp_path)
    notes = {each.subject: each.reason for each in report.opportunities}
    assert "node launches" in notes.pop("consolidationPolicy Balanced of NodePool apps")
    assert any(each.opportunity == "spot" for each in changes) == bool(include)
    (text,) = [each.manual + each.reason for each in changes if each.opportunity == "spot"] or notes.values()
    assert "survives the loss of its node" in text
    assert "node launches" in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("families", "said"), [(["m5", "c5", "m6g"], "cost -"), (["m5", "c5"], "no cheaper arm64 node was launched")]
)
def test_arm64_has_a_figure_only_if_such_a_node_ran(families, said, tmp_path):
    document = karpenter(tmp_path, consolidateAfter="1m")
    requirements = document["spec"]["workloads"]["objects"][0]["spec"]["template"]["spec"]["requirements"]
    requirements[:2] = needs(f"{AWS}family", "In", *families), needs("kubernetes.io/arch", "In", "amd64")
    search = searched(tmp_path, document, keep=["scheduler", "cpu", "memory", "hpa", "consolidation"])
    assert said in search.opportunities["arch with arm64 of NodePool apps"]


@pytest.mark.slow
@pytest.mark.parametrize(("allowed", "is_advised"), [({}, True), ({"downtime": "0s"}, False)])
def test_the_restart_of_an_evicted_single_replica_is_a_stated_price(allowed, is_advised, tmp_path):
    pools = [{"name": "apps", "instanceTypes": ["m5.large"], "initial": 3, "disruption": {"consolidateAfter": "6m"}}]
    spec = {"cluster": {}, "instanceTypes": TYPES, "nodePools": pools, "supply": {"karpenter": {}}}
    objects = [deployment(name, "1500m", replicas=1) for name in "abc"]
    document = simulation(objects, [usage(name, 0.1) for name in "abc"], **spec)
    search = searched(tmp_path, document, trials=0, allowed=allowed)
    report, _ = reported(search, tmp_path)
    assert (len(report.changes) == 3) == is_advised
    assert ("Removing nodes evicts" in report.summary) == is_advised


@pytest.mark.slow
@pytest.mark.parametrize(("allowed", "is_advised"), [({}, True), ({"capacityWait": "0s"}, False)])
def test_a_job_that_now_waits_for_a_new_node_is_a_stated_price(allowed, is_advised, tmp_path):
    """Today the Job fits beside either replica. Then both fit on one node, which has no room for it."""
    pools = [{"name": "apps", "instanceTypes": ["m5.large"], "disruption": {"consolidateAfter": "1m"}}]
    spec = {"cluster": {}, "instanceTypes": TYPES, "nodePools": pools, "supply": {"karpenter": {}}}
    pod = {"containers": [{"name": "job", "image": "job", "resources": {"requests": {"cpu": "700m"}}}]}
    job = {"spec": {"template": {"spec": pod | {"restartPolicy": "Never"}}}}
    cron = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "report", "namespace": "shop"}}
    objects = [deployment("web", "1100m"), cron | {"spec": {"schedule": "10,20 * * * *", "jobTemplate": job}}]
    document = simulation(objects, [usage("web", 1.3)], provider={"boot": {"median": "1m"}}, **spec)
    report, changes = reported(searched(tmp_path, document, trials=0, allowed=allowed), tmp_path)
    assert bool(changes) == is_advised
    assert ("Jobs of shop/report wait up to" in report.summary) == is_advised


def test_fixed_nodes_have_no_cluster_settings(tmp_path):
    search = prepared(tmp_path, simulation([deployment("web")], [usage("web", 1)]))
    assert knobs_of(search.trials.today, search.inventory, ()) == []


@pytest.mark.slow
def test_karpenter_is_told_to_consolidate_what_smaller_workloads_leave(tmp_path):
    document = karpenter(tmp_path, consolidationPolicy="WhenEmpty", consolidateAfter="1h")
    search = searched(tmp_path, document, trials=8, max_target=0.85, keep=["scheduler", "cpu", "families"])
    report, changes = reported(search, tmp_path)
    assert report.summary.startswith("This advice saves ")
    assert report.validation[1].cost < 0.7 * report.validation[0].cost
    assert {each.subject for each in report.changes if each.share > 0.1} == {"NodePool apps", "Deployment shop/web"}
    write_files(tmp_path / "patches", component_of(changes, report, search.inventory.objects).patches)
    built = kustomized(tmp_path / "overlay", document["spec"]["workloads"]["objects"], "../patches")
    pool = built["NodePool", "apps"]["spec"]
    assert pool["disruption"] == {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "1m"}
    assert len(pool["template"]["spec"]["requirements"]) == 3


@pytest.mark.slow
def test_flags_of_the_cluster_autoscaler_are_named_as_a_step_by_hand(tmp_path):
    pools = [{"name": "apps", "instanceTypes": ["m5.large"], "initial": 8}]
    supply = {"clusterAutoscaler": {"scaleDownUnneededTime": "1h", "scaleDownDelayAfterAdd": "5m"}}
    document = simulation(
        [deployment("web")], [usage("web", 0.8)], cluster={}, instanceTypes=TYPES, nodePools=pools, supply=supply
    )
    report, _ = reported(searched(tmp_path, document, keep=["scheduler", "memory"]), tmp_path)
    (change,) = report.changes
    assert change.text == "--scale-down-unneeded-time 1h -> 5m"
    assert "--scale-down-unneeded-time=5m" in change.manual


@pytest.mark.slow
def test_a_clear_loser_gets_only_a_short_run(tmp_path, monkeypatch):
    pools = [{"name": "apps", "instanceTypes": ["m5.large"], "initial": 1}]
    spec = {"cluster": {}, "instanceTypes": TYPES, "nodePools": pools, "supply": {"karpenter": {}}, "duration": "3h"}
    loser = Change(subject="prices", edits=(), spec={"instanceTypes": [{**TYPES[0], "price": "0.2"}]})
    monkeypatch.setattr("stowplan_autoscaling.questions.tune.search.knobs_of", lambda *_: [[loser]])
    search = searched(tmp_path, simulation([deployment("web")], [], **spec))
    lengths = [read_summary(str(each)).duration for each in tmp_path.glob("trials/runs/*/seed-0")]
    assert (search.confirmed.advice.cluster, sorted(lengths)) == ((), [1800, 1800, 3 * 3600])


def test_the_packing_profile_that_is_simulated_is_the_one_that_is_written(tmp_path):
    document = karpenter(tmp_path)
    search = prepared(tmp_path, document)
    (change,) = knobs_of(search.trials.today, search.inventory, ())[-1]
    listed = ChangeReport(
        subject=change.subject, edits=change.edits, reason=change.reason, share=1, manual=change.manual
    )
    report = replace(result_of(search, None), changes=(listed,))
    write_files(tmp_path / "patches", component_of([change], report, search.inventory.objects).patches)
    built = kustomized(tmp_path / "overlay", document["spec"]["workloads"]["objects"], "../patches")
    assert built["Deployment", "web"]["spec"]["template"]["spec"]["schedulerName"] == PACKING_NAME
    compiled = compile_profile(read_profile(built["SchedulerProfile", PACKING_NAME]), {}, None)
    written = load_configuration(configuration_of([compiled])).profiles[0]
    loaded = search.trials.load(Trial([change]))
    assert written in loaded.scheduler.profiles
    assert not loaded.unscheduled


@pytest.mark.slow
@pytest.mark.further_case
def test_a_dump_with_all_that_real_clusters_have_is_tuned_where_it_can_be(tmp_path):
    dump = eks()
    for each in dump.items:
        if each["kind"] == "Pod" and each["metadata"]["name"].startswith("mailer"):
            each["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "70m"}}
    demand = [usage(name, 0.3, memory="100Mi") for name in ("web", "checkout", "spark", "mailer", "metrics")]
    demand[-1]["target"]["kind"] = "StatefulSet"
    search = searched(tmp_path, dump.simulation(duration="30m", settle="5m", seeds=1, demand=demand), trials=1)
    report, changes = reported(search, tmp_path)
    assert {str(each.target) for change in changes for each in change.patches} >= {
        "Deployment shop/web",
        "Rollout shop/checkout",
    }
    reasons = {each.subject.partition("/")[2]: each.reason for each in report.left_alone}
    assert "VPA" in reasons["mailer"]
    assert "cannot be modelled" in reasons["spark"]
    assert reasons["metrics"] == "an operator manages it"


@pytest.mark.slow
@pytest.mark.parametrize("has_prices", [False, True])
def test_another_family_is_advised_only_at_stated_prices(has_prices, tmp_path):
    document = karpenter(tmp_path, consolidateAfter="1m")
    if not has_prices:
        (tmp_path / "catalog.csv").write_text("name,vcpus,memory_mib\nm5.large,2,8192\nc5.large,2,4096\n")
    search = searched(tmp_path, document, keep=["scheduler", "cpu", "memory", "hpa", "consolidation"])
    _, changes = reported(search, tmp_path)
    assert ({"instance-family": "m5 c5"} in fields([changes])) == has_prices
