"""A profile is judged on the pods that it places."""

import json
import random

import pytest

from stowplan_autoscaling.questions.judge.aggregation.reviewing import checks_of
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.planning import Inputs, Proposal
from stowplan_operator.planning.driver import answered
from stowplan_operator.planning.question import Question
from stowplan_operator.resources.documents import configuration_of
from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import stored, template, workload
from support.landing_clusters import with_args
from support.placebo_trial import PACKING, loose, manifests, write_inputs
from support.priced_clusters import EKS, candidates, grouped, plan
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster
from support.short_plans import load_plan, shorten_runs
from support.sweeps import sampled

GATE = "--fail-on=harm,not-evaluated"
(PACK,) = manifests("named", PACKING)
MOST_ALLOCATED = with_args("NodeResourcesFit", scoringStrategy={"type": "MostAllocated"})
NOWHERE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "absent", "operator": "Exists"}]}]}
NO_NODE = with_args("NodeAffinity", addedAffinity={"requiredDuringSchedulingIgnoredDuringExecution": NOWHERE})
POINTED = "are given schedulerName: pack"
EXTENDER = {"urlPrefix": "http://extender.invalid", "filterVerb": "filter"}


@pytest.fixture(autouse=True)
def short_runs(monkeypatch):
    shorten_runs(monkeypatch, 15)


def ask(folder, cluster, objects, *options, code=0):
    write_inputs(folder, cluster, objects)
    return plan(folder, cluster, "-q", "--quick", "-f", folder / "new.yaml", *options, code=code)


def shop():
    return Cluster(2).deployment("web", 2)


def with_pack(default):
    return default | {"profiles": [*default["profiles"], {"schedulerName": "pack"}]}


@pytest.mark.parametrize("seed", range(sampled(12)))
def test_a_profile_that_no_pod_names_changes_no_verdict(tmp_path, seed):
    """The default profile allows one of three nodes, so pods that were pointed at the new one would find more room."""
    draw = random.Random(seed)
    cluster = Cluster(3).deployment("web", 1, cpu="1")
    cluster.of("Node")[1]["metadata"]["labels"]["absent"] = "no"
    (tmp_path / "today.json").write_text(json.dumps(NO_NODE))
    edit = draw.choice([f"replicas={draw.randint(2, 8)}", f"replicas={draw.randint(5, 9)}", "memory=2Gi"])
    options = "--scheduler-config", tmp_path / "today.json", "--set", f"deploy/shop/web:{edit}"
    profile = draw.choice([PACK, with_pack(NO_NODE), configuration_of([{"schedulerName": "pack"}], [EXTENDER])])
    verdicts = []
    for more in ([], ["-f", tmp_path / "new.yaml"]):
        write_inputs(tmp_path, cluster, [profile])
        text = plan(tmp_path, cluster, "-q", "--quick", *options, *more)
        verdicts.append(next(word for word in ("No harm", "Caution", "Harm", "Not eval") if text.startswith(word)))
    assert verdicts[0] == verdicts[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("default", "code"), [(NO_NODE, 3), (configuration_of([{"schedulerName": "default-scheduler"}]), 0)]
)
def test_pods_stay_with_a_default_profile_that_changes(tmp_path, default, code):
    text = ask(
        tmp_path, Cluster(2).deployment("web", 2).hpa("web", 2, "900m", 4), [with_pack(default)], GATE, code=code
    )
    assert (POINTED in text) == (code == 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cluster", "edit"),
    [(loose, "nodepool/default:consolidateAfter=1m"), (lambda: grouped([("main", 2, 1, 5)]), "nodegroup/main:max=6")],
)
def test_a_profile_beside_an_edit_of_the_nodes_gets_pods_only_on_request(tmp_path, cluster, edit):
    for more in ([], ["--scheduler-for", "shop"]):
        text = ask(tmp_path, cluster().deployment("cart", 2, cpu="100m"), [PACK], "--set", edit, *more)
        assert (POINTED in text) == bool(more)


@pytest.mark.slow
@pytest.mark.parametrize(("managed", "code"), [([], 3), ([{"name": "example.com/disk"}], 0)])
def test_a_new_extender_is_left_out_only_if_it_gets_no_pod(tmp_path, managed, code):
    change = MOST_ALLOCATED | {"extenders": [EXTENDER | {"managedResources": managed}]}
    text = ask(tmp_path, shop(), [change], GATE, code=code)
    assert ("may alter the extenders of default-scheduler" in text) == bool(code)


@pytest.mark.slow
@pytest.mark.parametrize(("managed", "code"), [("nvidia.com/gpu", 3), ("example.com/disk", 0)])
def test_a_new_extender_gets_the_pods_of_jobs_that_only_the_history_shows(tmp_path, managed, code):
    recorded = RecordedCluster(1800)
    recorded.node("node-0")
    recorded.objects[-1]["status"]["allocatable"]["nvidia.com/gpu"] = "1"
    recorded.workload("web", [Life(), Life()], 0.1)
    recorded.job("train", 300, 600)
    labels = {"namespace": NAMESPACE, "pod": "train-x", "container": "work", "resource": "nvidia_com_gpu"}
    recorded.series("kube_pod_container_resource_requests", 1, 300, 901, **labels)
    objects, history = recorded.write(tmp_path)
    change = configuration_of([{}], [EXTENDER | {"managedResources": [{"name": managed}]}])
    (tmp_path / "new.json").write_text(json.dumps(change))
    options = *recorded.window, "-f", tmp_path / "new.json", GATE, "--seeds=1", "-j1", "--results", tmp_path / "out"
    with serving(history, tmp_path / "prometheus") as url:
        answer = invoke("plan", "--snapshot", objects, "--prometheus-url", url, *options, "--no-report", code=code)
    assert ("may alter the extenders" in " ".join(answer.stdout.split())) == bool(code)


@pytest.mark.slow
@pytest.mark.parametrize(("verb", "code"), [("strict", 3), ("filter", 0)])
def test_an_extender_that_equals_the_one_of_the_base_is_left_out(tmp_path, verb, code):
    cluster = shop().deployment("db", 1)
    for item in cluster.items[-3:]:
        item["spec"].get("template", item)["spec"]["containers"][0]["resources"]["limits"]["example.com/disk"] = "1"
    extender = EXTENDER | {"managedResources": [{"name": "example.com/disk"}]}
    (tmp_path / "old.json").write_text(json.dumps(configuration_of([{}], [extender])))
    change = MOST_ALLOCATED | {"extenders": [extender | {"filterVerb": verb}]}
    text = ask(tmp_path, cluster, [change], "--base", tmp_path / "old.json", GATE, code=code)
    assert text.startswith("Not evaluated" if code else "No harm found")


@pytest.mark.slow
def test_a_python_caller_may_answer_for_a_new_extender(tmp_path):
    asked = []

    def answer(request):
        asked.append(request.verb)
        return {"NodeNames": request.args["NodeNames"]}

    write_inputs(tmp_path, shop(), [MOST_ALLOCATED | {"extenders": [EXTENDER | {"nodeCacheCapable": True}]}])
    question = Question(
        about=lambda: Inputs(snapshot=str(tmp_path / "cluster.json")),
        results=str(tmp_path / "out"),
        third_party={},
        proposal=Proposal(files=[str(tmp_path / "new.yaml")], sets=["deploy/shop/web:replicas=3"]),
        extenders={"*": answer},
        seeds=1,
        executor=InProcess,
    )
    with answered(question) as result:
        assert not result.report.coverage.gaps_of("proposed")
    assert "filter" in asked


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "code"), [("v1", "v1beta3", 3), ("v1beta3", "v1beta3", 0), ("v1beta3", "v1", 0)]
)
def test_a_change_to_a_version_that_kube_scheduler_no_longer_reads_does_not_pass(tmp_path, old, new, code):
    before, after = ({"apiVersion": f"kubescheduler.config.k8s.io/{version}"} for version in (old, new))
    (tmp_path / "old.json").write_text(json.dumps(configuration_of([{}]) | before))
    text = ask(tmp_path, shop(), [MOST_ALLOCATED | after], "--base", tmp_path / "old.json", GATE, code=code)
    assert ("Next: set the apiVersion to kubescheduler.config.k8s.io/v1" in text) == bool(code)


@pytest.mark.slow
@pytest.mark.parametrize(("old", "code"), [("default-scheduler", 3), ("dense", 0)])
def test_a_configuration_that_drops_the_default_profile_does_not_pass(tmp_path, old, code):
    (tmp_path / "old.json").write_text(json.dumps(configuration_of([{"schedulerName": old}])))
    change = configuration_of([{"schedulerName": "pack"}])
    text = ask(tmp_path, shop(), [change], "--base", tmp_path / "old.json", GATE, code=code)
    assert ("Next: keep a profile with the schedulerName default-scheduler" in text) == bool(code)


def with_brokers(cluster):
    owner = stored("StatefulSet", "broker", {}) | {"apiVersion": "core.strimzi.io/v1beta2", "kind": "StrimziPodSet"}
    for number in range(2):
        cluster.pod(f"broker-{number}", template("broker", "2"), owner)
    return cluster


@pytest.mark.slow
@pytest.mark.parametrize("change", [PACK, MOST_ALLOCATED])
@pytest.mark.parametrize(("cpu", "code"), [("", 3), ("100m", 3), ("1", 0)])
def test_a_profile_is_not_evaluated_if_the_runs_place_next_to_none_of_its_pods(tmp_path, change, cpu, code):
    cluster = Cluster(2).deployment("web", 1, cpu=cpu) if cpu else Cluster(2)
    text = ask(tmp_path, with_brokers(cluster), [change], GATE, code=code)
    if code:
        assert "no run replaces those of StrimziPodSet shop/broker" in text
        assert "outweighed" not in text


@pytest.mark.slow
@pytest.mark.parametrize(("label", "is_uncertain"), [("example.com/rack", True), ("hcloud/node-group", False)])
def test_a_group_that_no_node_names_makes_the_cost_uncertain(tmp_path, label, is_uncertain):
    cluster = grouped([("main", 2, 2, 5)]).deployment("web", 2)
    for node in cluster.of("Node"):
        node["metadata"]["labels"][label] = node["metadata"]["labels"].pop(EKS)
    text = ask(tmp_path, cluster, [MOST_ALLOCATED])
    assert ("Next: label the nodes of main with node-group=main" in text) == is_uncertain


def with_cron_jobs(retries=0, **spec):
    """Return an autoscaled service beside a CronJob."""
    cluster = shop().hpa("web", 2, "100m", 4)
    job = {"backoffLimit": retries, "template": template("sync", restartPolicy="Never", **spec)}
    cron = stored("Deployment", "sync", {"schedule": "*/5 * * * *", "jobTemplate": {"spec": job}})
    cluster.add(cron | {"apiVersion": "batch/v1", "kind": "CronJob"})
    return cluster


def with_own_pool():
    cluster = with_cron_jobs(nodeSelector={"pool": "ci"}, tolerations=[{"key": "ci", "operator": "Exists"}])
    cluster.of("Node")[0]["metadata"]["labels"]["pool"] = "ci"
    cluster.of("Node")[0]["spec"]["taints"] = [{"key": "ci", "effect": "NoSchedule"}]
    return cluster


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cluster", "change", "races"),
    [
        (with_cron_jobs(), PACK, True),
        (with_cron_jobs(retries=3), PACK, False),
        (with_own_pool(), PACK, False),
        (with_cron_jobs(), configuration_of([{"schedulerName": "pack"}]), True),
        (with_cron_jobs(), with_pack(configuration_of([{"schedulerName": "default-scheduler"}])), False),
    ],
)
def test_two_schedulers_on_the_nodes_of_pods_without_a_retry_are_a_caution(tmp_path, cluster, change, races):
    text = ask(tmp_path, cluster, [change], "--scheduler-for", "shop/sync", GATE)
    assert text.startswith("Caution: two schedulers could overbook a node") == races
    assert ("Next: give the second scheduler a pool of its own" in text) == races
    assert len(candidates(tmp_path)) == 2


@pytest.mark.parametrize("is_shared_today", [False, True])
def test_only_new_exposure_to_a_running_second_scheduler_counts(tmp_path, is_shared_today):
    cluster = with_cron_jobs(**({"schedulerName": "pack"} if is_shared_today else {}))
    data = {"config.yaml": json.dumps(configuration_of([{"schedulerName": "pack"}]))}
    cluster.add(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "pack", "namespace": "shop"}, "data": data}
    )
    cluster.running(workload("Deployment", "pack", 1, volumes=[{"name": "config", "configMap": {"name": "pack"}}]))
    edits = ["cronjob/shop/sync:spec.jobTemplate.spec.template.spec.schedulerName=pack", "hpa/shop/web:max=5"]
    checked = checks_of(load_plan(tmp_path, cluster, sets=[edits[is_shared_today]]), "proposed")
    assert any("overbook" in effect.title for effect in checked.side_effects) != is_shared_today


@pytest.mark.slow
@pytest.mark.parametrize("is_service", [True, False])
def test_weights_are_named_only_for_a_profile_that_places_a_service(tmp_path, is_service):
    second = configuration_of([MOST_ALLOCATED["profiles"][0] | {"schedulerName": "pack"}])
    text = ask(tmp_path, with_cron_jobs(3), [second], "--scheduler-for", "shop/web" if is_service else "shop/sync")
    assert ("is outweighed by" in text) == is_service
