"""A finding names the rule that binds, and its printed command removes the symptom without harm."""

from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.cosim.loading.demand.timeline import template_object
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.inputs.spec.timeline import PodTemplate
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import NullSink
from stowplan_operator.planning import Inputs, Proposal, Sources, plan
from stowplan_operator.planning.proposal.change import ProposedChange
from support import job_pods
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import stored, template
from support.priced_clusters import EKS, grouped

pytestmark = pytest.mark.slow

SELECTOR = {"matchLabels": {"app": "web"}}
PACKING = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "1m"}


def short_of_pods(cluster, *objects, replicas=5, cpu="500m", **pod):
    """Return the cluster with a Deployment that has three of its replicas."""
    cluster.deployment("web", 3, cpu, **pod).of("Deployment")[-1]["spec"]["replicas"] = replicas
    cluster.items += objects
    return cluster


def capped(flag, replicas=5):
    return short_of_pods(grouped([("work", 3, 1, 20)], flags=[flag]), replicas=replicas, cpu="3")


def with_host_port():
    (container,) = template("web")["spec"]["containers"]
    cluster = short_of_pods(Cluster(), containers=[container | {"ports": [{"containerPort": 80, "hostPort": 80}]}])
    for node in cluster.of("Node"):
        node["metadata"]["labels"][EKS] = "main"
    return cluster


def in_kube_system():
    cluster = grouped([("work", 3, 2, 5)], flags=["--blocking-system-pod-distruption-timeout=100000h"])
    for item in cluster.deployment("dns", 3).items:
        if item["metadata"]["name"].startswith("dns"):
            item["metadata"]["namespace"] = "kube-system"
    return cluster


def with_cron_job():
    cluster = Cluster(2, karpenter=["on-demand"], disruption={"consolidateAfter": "0s"}).deployment("web", 2, "3")
    job = {"spec": {"template": template("report", "3", restartPolicy="Never")}}
    cluster.add(stored("CronJob", "report", {"schedule": "*/5 * * * *", "jobTemplate": job}))
    return cluster


def single_replicas(evictions):
    cluster = Cluster(2, karpenter=["on-demand"], disruption=PACKING)
    for name in ("web", "api"):
        cluster.deployment(name, 1, ready_after=60).budget(name, maxUnavailable=evictions)
    return cluster


BOUNDS = stored("LimitRange", "bounds", {"limits": [{"type": "Container", "max": {"cpu": "200m"}}]})
SPREAD = {
    "maxSkew": 1,
    "minDomains": 4,
    "topologyKey": ZONE,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": SELECTOR,
}
NOBODY = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "cahce"}}}
MIGRATE = {"name": "migrate", "image": "migrate", "resources": {"requests": {"memory": "64Gi"}}}


def without_pods(*objects, **pod):
    cluster = Cluster().deployment("web", 0, **pod)
    cluster.items += objects
    cluster.of("Deployment")[0]["spec"]["replicas"] = 2
    return cluster


FAULTS = {
    "--cores-total from 4:12 to 4:24": capped("--cores-total=4:12"),
    "--memory-total from 0:50 to 0:100": capped("--memory-total=0:50"),
    "--max-nodes-total from 3 to 12": capped("--max-nodes-total=3", replicas=8),
    "max.cpu from 200m to 500m in LimitRange shop/bounds": short_of_pods(Cluster(), BOUNDS),
    "minDomains": short_of_pods(Cluster(), topologySpreadConstraints=[SPREAD]),
    "make the pod affinity preferred": short_of_pods(
        Cluster(), affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [NOBODY]}}
    ),
    "main from 3 to 5 nodes": with_host_port(),
    "memory request of container migrate": without_pods(initContainers=[MIGRATE]),
    "--skip-nodes-with-system-pods": in_kube_system(),
    "consolidateAfter from 0s to 30m": with_cron_job(),
    "Raise replicas from 1 to 2": single_replicas(0),
    "run at least 2 replicas": single_replicas(1),
}


@pytest.mark.parametrize("fix", FAULTS)
def test_the_command_of_the_first_finding_removes_it(tmp_path, fix):
    FAULTS[fix].write(tmp_path)
    inputs, results = Inputs(snapshot=str(tmp_path / "cluster.json"), no_prometheus=True), str(tmp_path / "out")
    first = plan(inputs, results, seeds=1).candidates[0].findings[0]
    assert fix in first.fix, first.text
    assert first.trial in {"fixed", "harmless"}
    after = plan(inputs, results, Proposal(sets=[set_argument(edit) for edit in first.edits]), seeds=1)
    left = after.candidates[1].findings
    assert [found.text for found in left if (found.code, found.cause) == (first.code, first.cause)] == []
    assert [found.text for found in left if found.cost.waiting_seconds] == []
    assert after.rulings_of("proposed", "harm") == []


def test_the_annotation_saves_pods_that_run_once(tmp_path):
    templates = {"linux": job_pods.template()}
    arrivals = [job_pods.arrival("linux", at, seconds) for at in (0, 120) for seconds in (300, 1200)]
    report = job_pods.reported(tmp_path, templates, arrivals, **job_pods.KARPENTER)
    (killed,) = [found for found in report.finding_details if found.code == "pods-killed"]
    change = ProposedChange(Proposal(sets=[set_argument(edit) for edit in killed.edits]), {})
    patches = change.against([], lambda: [template_object("linux", PodTemplate(**templates["linux"]))]).patches
    after = job_pods.compared(tmp_path, templates, arrivals, {"patches": list(patches)}, **job_pods.KARPENTER)
    assert "pods-killed" not in {found.code for found in after.candidates[1].findings}
    assert after.rulings_of("new", "harm") == []


@pytest.mark.parametrize("is_guarded", [True, False])
def test_a_finding_counts_the_nodes_that_its_fix_alone_does_not_free(tmp_path, is_guarded):
    cluster = Cluster(karpenter=["on-demand"]).deployment("web", 3).budget("web", maxUnavailable=0 if is_guarded else 1)
    report = Run(load_simulation(cluster.write(tmp_path, duration="12m")), None, None, NullSink()).go()
    (kept,) = [found for found in report.finding_details if found.cause == "when-empty"]
    assert ("removing this cause alone frees no node, because PodDisruptionBudget" in kept.message) == is_guarded


@pytest.mark.parametrize(
    ("cluster", "change", "fix"),
    [
        (grouped([("work", 5, 5, 9)]).deployment("web", 2), "nodepool/work:min=3", "minimum size from 3 to "),
        (capped("--cores-total=4:12"), "autoscaler/default:cores-total=4:16", "--cores-total from 4:16 to "),
        (with_host_port(), "nodepool/main:min=4", "main from 4 to 5 nodes"),
    ],
)
def test_the_fix_for_a_changed_node_group_starts_from_the_changed_value(tmp_path, cluster, change, fix):
    cluster.write(tmp_path)
    inputs = Inputs(snapshot=str(tmp_path / "cluster.json"), no_prometheus=True)
    report = plan(inputs, str(tmp_path / "out"), Proposal(sets=[change]), seeds=1)
    first = report.candidates[1].findings[0]
    assert fix in first.fix
    after = plan(inputs, str(tmp_path / "out"), Proposal(sets=[set_argument(edit) for edit in first.edits]), seeds=1)
    assert [found.text for found in after.candidates[1].findings if found.cost.waiting_seconds] == []
    assert after.rulings_of("proposed", "harm") == []


@pytest.mark.parametrize(
    ("context", "name"),
    [("arn:aws:eks:eu-west-1:123456789012:cluster/shop", "shop"), ("gke_project_us-east1_shop", "shop"), ("me@x", "")],
)
def test_a_report_gets_no_context_but_at_most_the_name_of_the_cluster(context, name):
    assert Sources(connection=SimpleNamespace(context=context), start=0, end=0).cluster_name == name
