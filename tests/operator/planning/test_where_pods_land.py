"""The answer about a profile shows where the pods land, and ends with a step that the cluster can take."""

import json
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_autoscaling.questions.report.write import write_report
from stowplan_operator.handlers.simulations.runner.summary import summary_of
from support.drill_clusters import Cluster
from support.landing_clusters import configuration, default_spread, no_image_locality, packed_gpus, with_args
from support.placebo_trial import PACKING, manifests
from support.priced_clusters import candidates, plan

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

GKE, EKS, AKS = "cloud.google.com/gke-nodepool", "eks.amazonaws.com/nodegroup", "kubernetes.azure.com/agentpool"
MOST_ALLOCATED = with_args("NodeResourcesFit", scoringStrategy={"type": "MostAllocated"})


def saved(path, *objects):
    path.write_text("\n---\n".join(map(json.dumps, objects)))
    return path


def ask(folder, cluster, change, *options):
    return plan(folder, cluster, "-q", "--quick", "-f", saved(folder / "new.yaml", change), *options)


def test_a_spread_is_shown_in_every_form_of_the_answer(tmp_path):
    text = ask(tmp_path, *default_spread(), "--fail-on=harm,not-evaluated")
    sentence = "After rollouts, the most replicas of shop/gateway in one zone would go from 4 to 2."
    title = "Most replicas of shop/gateway in one zone"
    assert text.startswith(f"No harm found. {sentence} There is no clear saving.")
    assert f"{title} 4 2" in text
    assert "Next: if you want the pods to land as shown above, put the profile of" in text
    row = {"figure": "replicas-in-zone", "subject": "Deployment shop/gateway", "before": 4, "after": 2}
    assert candidates(tmp_path)[1]["afterReleases"]["landings"][0] == row
    report = read_comparison((tmp_path / "out/comparison.json").read_bytes())
    assert title in markdown(answer_of(report))
    assert summary_of(SimpleNamespace(report=report), has_change=False)["candidates"][0]["placement"] == sentence
    write_report(report, str(tmp_path / "out"), str(tmp_path / "out/report.html"))
    assert title in (tmp_path / "out/report.html").read_text()


@pytest.mark.parametrize(
    ("purpose", "figure", "sign"),
    [
        (packed_gpus, "free-gpu-nodes", -1),
        (default_spread, "replicas-in-zone", 1),
        (no_image_locality, "fullest-node", 1),
    ],
)
def test_the_reverse_change_shows_its_loss(tmp_path, purpose, figure, sign):
    cluster, today = purpose()
    ask(tmp_path, cluster, configuration(), "--scheduler-config", saved(tmp_path / "today.yaml", today))
    row = candidates(tmp_path)[1]["afterReleases"]["landings"][0]
    assert row["figure"] == figure
    assert sign * (row["after"] - row["before"]) > 0


def test_packing_is_called_outweighed_only_if_the_pods_stay_apart(tmp_path):
    assert "outweighed" not in ask(tmp_path, *packed_gpus(), "--details")
    assert "is outweighed by" in ask(tmp_path, Cluster(3).deployment("web", 3, cpu="100m"), MOST_ALLOCATED)


@pytest.mark.parametrize(
    ("label", "change", "step"),
    [
        (GKE, MOST_ALLOCATED, "--autoscaling-profile optimize-utilization"),
        (GKE, packed_gpus()[1], "turn it into a SchedulerProfile"),
        (EKS, packed_gpus()[1], "--to eks"),
        (EKS, manifests("default", PACKING)[0], "turn it into a SchedulerProfile"),
        (AKS, manifests("default", PACKING)[0], "--to aks"),
        (GKE, manifests("named", PACKING)[0], "set schedulerName: pack"),
    ],
)
def test_a_managed_cluster_gets_a_step_that_it_can_take(tmp_path, label, change, step):
    cluster, _ = packed_gpus()
    for node in cluster.of("Node"):
        node["metadata"]["labels"][label] = "main"
    text = ask(tmp_path, cluster, change)
    assert step in text.partition("Next:")[2]
    assert ("removes nodes sooner, which was not simulated" in text) == (change is MOST_ALLOCATED)


def test_the_step_for_profiles_without_pods_says_how_to_route_some(tmp_path):
    change = configuration() | {"profiles": [{"schedulerName": "one"}, {"schedulerName": "two"}]}
    step = ask(tmp_path, Cluster(2).deployment("web", 2), change).partition("Next:")[2]
    assert "No pod uses one" in step
    assert "--scheduler-for" in step


@pytest.mark.parametrize(
    ("scoring", "step"), [("MostAllocated", "nothing to apply"), ("LeastAllocated", "--autoscaling-profile balanced")]
)
def test_a_gke_cluster_that_packs_already_gets_no_file_to_apply(tmp_path, scoring, step):
    cluster, _ = packed_gpus()
    for node in cluster.of("Node"):
        node["metadata"]["labels"][GKE] = "main"
    for pod in cluster.of("Pod"):
        pod["spec"]["schedulerName"] = "gke.io/optimize-utilization-scheduler"
    assert step in plan(tmp_path, cluster, "-q", f"--set=scheduler/default:scoring={scoring}").partition("Next:")[2]


def test_a_preference_for_a_label_shows_the_share_of_its_nodes(tmp_path):
    cluster = Cluster(4)
    for number, node in enumerate(cluster.of("Node")):
        node["metadata"]["labels"]["disk"] = "ssd" if number < 2 else "hdd"
        cluster.deployment(f"app-{number}", 1, cpu="100m")
    term = {"weight": 100, "preference": {"matchExpressions": [{"key": "disk", "operator": "In", "values": ["ssd"]}]}}
    change = with_args("NodeAffinity", addedAffinity={"preferredDuringSchedulingIgnoredDuringExecution": [term]})
    assert "the share of pods on nodes with disk=ssd would go from" in ask(tmp_path, cluster, change)


def test_the_rest_of_a_mixed_change_keeps_its_step_on_a_managed_cluster(tmp_path):
    cluster, change = packed_gpus()
    for node in cluster.of("Node"):
        node["metadata"]["labels"][EKS] = "main"
    step = ask(tmp_path, cluster, change, "--set=deploy/model-0:replicas=2").partition("Next:")[2]
    assert "--to eks" in step
    assert "Then apply the rest of" in step


def test_the_saving_of_another_edit_does_not_show_that_a_profile_packs(tmp_path):
    cluster = Cluster(3).deployment("web", 2, cpu="100m")
    for node in cluster.of("Node"):
        node["metadata"]["labels"][EKS] = "main"
    text = ask(tmp_path, cluster, MOST_ALLOCATED, "--set=nodegroup/main:size=2", "--details")
    assert "Saves" in text
    assert "is outweighed by" in text


def test_a_saving_keeps_the_headline_above_the_table(tmp_path):
    cluster, change = packed_gpus()
    for node in cluster.of("Node"):
        node["metadata"]["labels"][EKS] = "main"
    text = ask(tmp_path, cluster, change, "--set=nodegroup/main:size=3")
    assert text.startswith("No harm found. Saves")
    assert "Nodes with all GPUs free" in text
