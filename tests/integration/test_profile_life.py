"""A packing profile for CI Jobs, from its Shadow to its end, with the files and commands of docs/adopt.md.

The tests are steps on one cluster, in order. They play kube-scheduler and the kubelets.
"""

import json
import re
import time
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
import yaml
from click.testing import CliRunner

from gitops.test_adoption import commands_of, documented_profile
from integration.kube_api import sure
from integration.operator_bench import operator_bench
from integration.recorded_shop import create
from integration.scheduling_load import HOSTNAME, pod
from integration.simulation_bench import PATIENCE
from stowplan_operator.cli import cli
from support import recorded_cluster
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container

pytestmark = [pytest.mark.rig, pytest.mark.slow]

DEFAULT = "default-scheduler"
FULL_NODE = "node-0"
SECONDS = 1200


def recorded():
    """Return four nodes, of which a database fills most of one. Nine builds of the profile run at a time."""
    cluster = RecordedCluster(SECONDS + 1200, interval=15)
    for number in range(4):
        cluster.node(f"node-{number}", 8)
    cluster.workload("database", [Life(node=FULL_NODE)], 1.0, containers=[container(cpu="6")])
    for number, created in enumerate(range(-200, cluster.length - 200, 20)):
        name = f"build-{number}"
        cluster.job(name, created, 180)
        span = {"since": created, "until": created + 181, "namespace": NAMESPACE, "pod": f"{name}-x", "uid": name}
        cluster.series("kube_pod_scheduler", 1, name="pack", **span)
        cluster.series("kube_pod_info", 1, node=f"node-{1 + number % 3}", **span)
        cluster.series("kube_pod_created", recorded_cluster.START + created, **span)
    return cluster


@pytest.fixture(scope="module")
def site(rig, repository, tmp_path_factory):
    folder = tmp_path_factory.mktemp("life")
    with ExitStack() as stack:
        bench = stack.enter_context(operator_bench(rig, repository, folder, runs_jobs=True))
        stack.callback(bench.api.close)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(recorded_cluster, "START", int(time.time()) - SECONDS)
            cluster = recorded()
            history = cluster.write(folder)[1]
        sure(bench.api.request("DELETE", "/api/v1/nodes"))
        sure(bench.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}))
        create(bench, cluster.objects)
        files = ("components/live-simulations/rbac.yaml", "namespace-profiles/policy.yaml")
        bench.kubectl("apply", *(f"--filename={repository}/deploy/kustomize/{name}" for name in files))
        url = stack.enter_context(serving(history, folder / "prometheus"))
        options = ["--simulation-live", "--simulation-prometheus", url]
        operator = stack.enter_context(bench.operator(folder, options=options))
        operator.patience = PATIENCE
        operator.wait_acting()
        yield SimpleNamespace(bench=bench, api=bench.api, operator=operator, url=url, folder=folder)


def run(site, *commands):
    """Run kubectl commands of the page, whose files are in the site's folder."""
    in_folder = [[site.folder / word if word.endswith(".yaml") else word for word in words] for words in commands]
    return "".join(site.bench.kubectl(*map(str, words)) for words in in_folder)


def save(site, name, manifest):
    (site.folder / name).write_text(json.dumps(manifest))


def status(site):
    return site.bench.profiles.read("pack")["status"]


def new_pod(name, namespace=NAMESPACE):
    return pod(name, DEFAULT, cpu="1m") | {"metadata": {"name": name, "namespace": namespace}}


def routed_scheduler(site):
    answer = site.api.request("POST", f"/api/v1/namespaces/{NAMESPACE}/pods?dryRun=All", new_pod("probe"))
    return sure(answer)["spec"]["schedulerName"]


def test_a_shadow_counts_only_the_listed_namespaces(site):
    save(site, "profile.yaml", documented_profile("workers"))
    run(site, *commands_of("Start the profile"))
    pods = [new_pod(f"app-{number}", namespace) for number, namespace in enumerate(["default"] * 3 + [NAMESPACE] * 2)]
    for each in pods:
        sure(site.api.create(each))
        meta = each["metadata"]
        binding = {"apiVersion": "v1", "kind": "Binding", "metadata": meta, "target": {"name": "node-1"}}
        sure(site.api.request("POST", f"/api/v1/namespaces/{meta['namespace']}/pods/{meta['name']}/binding", binding))
    # The figures are written every 30 s, but at once for a new generation. A gate changes nothing for a Shadow.
    generation = site.bench.profiles.edit("pack", rollout={"gate": {"simulation": "later"}})

    def has_counted():
        found = status(site)
        return found["lastGood"]["generation"] == generation and found.get("shadow", {}).get("decided", 0) >= 2

    site.operator.until(has_counted, "the Shadow has counted both pods")
    assert status(site)["shadow"]["decided"] == 2
    assert run(site, *commands_of("Try it in Shadow mode")).endswith(", only in shop.")
    site.bench.profiles.edit("pack", rollout={"gate": None})
    for each in pods:
        sure(site.api.delete(each))


def verdict_on(site, profile):
    save(site, "profile.yaml", profile)
    apply, read = commands_of("Gate later edits")
    run(site, apply)
    generation = site.bench.profiles.read("pack")["metadata"]["generation"]

    def has_decided():
        gate = status(site).get("gate", {})
        return gate.get("generation") == generation and gate["reason"] not in {"Queued", "Running"}

    site.operator.until(has_decided, "the gate decides")
    return run(site, read)


def test_a_gate_judges_a_profile_by_its_jobs_and_plan_agrees_with_a_refusal(site, repository):
    profile = documented_profile("workers", "rollout")
    save(site, "profile.yaml", profile)
    run(site, *commands_of("Make it active"))
    scenario = yaml.safe_load(
        re.findall(r"```yaml\n(.*?)```", (repository / "docs/adopt.md").read_text(), re.DOTALL)[1]
    )
    scenario["spec"] |= {"duration": "15m", "seeds": 1}
    save(site, "gate.yaml", scenario)
    spec = profile["spec"]
    spec["rollout"] = {"gate": {"simulation": scenario["metadata"]["name"]}}
    assert verdict_on(site, profile).startswith("Unchanged Passed")

    # No Job exists now, so only the history shows that the profile is in use.
    spec["pluginConfig"] = only_on("node-1", "node-2", "node-3")
    answer = verdict_on(site, profile)
    assert answer.startswith("Completed Passed"), answer
    assert "spec" not in status(site)["lastGood"]

    passed = spec["pluginConfig"]
    spec["pluginConfig"] = only_on(FULL_NODE)
    answer = verdict_on(site, profile)
    assert answer.startswith("Completed Failed"), answer
    assert json.loads(status(site)["lastGood"]["spec"])["pluginConfig"] == passed

    source = [f"--kubeconfig={site.bench.plane.kubeconfig}", f"--prometheus-url={site.url}", "--history=15m"]
    options = [f"--results={site.folder / 'plan'}", "--seeds=1", "-j1", "--no-report", "--fail-on=harm"]
    done = CliRunner().invoke(cli, ["plan", "-f", str(site.folder / "profile.yaml"), *source, *options])
    assert (done.exit_code, done.stdout.split()[0]) == (3, "Harm:"), done.output
    assert "scheduled by" not in done.stdout, "the database must stay with kube-scheduler"


def only_on(*nodes):
    terms = [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": list(nodes)}]}]
    affinity = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    return [{"name": "NodeAffinity", "args": {"addedAffinity": affinity}}]


def test_backing_out_of_a_paused_and_gated_profile_fails_no_job(site):
    def builds():
        return [each for each in site.api.all("v1", "Pod", NAMESPACE) if each["spec"]["schedulerName"] == "pack"]

    def finish_builds():
        for each in builds():
            if each["spec"].get("nodeName") and each["status"]["phase"] == "Pending":
                nodes.append(each["spec"]["nodeName"])
                named = {"apiVersion": "v1", "kind": "Pod", "metadata": each["metadata"]}
                sure(site.api.patch(named, {"status": {"phase": "Succeeded"}}, subresource="status"))
        return all(job["status"].get("completionTime") for job in site.api.all("batch/v1", "Job", NAMESPACE))

    # Under this spec, every build would go to the full node.
    profiles, nodes = site.bench.profiles, []
    profiles.edit("pack", rollout=None)
    site.bench.wait(site.operator, "pack", Ready="True")
    run(site, *commands_of("Route a namespace"))
    site.operator.until(lambda: routed_scheduler(site) == "pack", "the label routes pods")
    profiles.edit("pack", rollout={"mode": "Paused", "gate": {"simulation": "missing"}})
    site.operator.until(lambda: status(site)["running"]["mode"] == "Paused", "the worker has paused")
    template = {"spec": pod("build", "pack", restartPolicy="Never")["spec"]}
    for name in ("first", "second"):
        job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": NAMESPACE}}
        sure(site.api.create(job | {"spec": {"backoffLimit": 0, "completions": 2, "template": template}}))
    site.operator.until(lambda: len(builds()) == 2, "each Job has a Pending pod")

    reset, wait, unlabel, workloads, _, jobs, waiting, running, delete = commands_of("Back out")
    run(site, reset, wait, unlabel)
    site.operator.until(lambda: routed_scheduler(site) == DEFAULT, "the routing has ended")
    assert run(site, workloads) == ""
    assert run(site, jobs).split() == ["shop/first", "shop/second"]
    site.operator.until(finish_builds, "the Jobs end")
    assert [line.split()[-1] for line in run(site, jobs).splitlines()] == ["Complete"] * 2
    assert run(site, waiting, running) == ""
    run(site, delete)
    assert (len(nodes), FULL_NODE in nodes, profiles.names()) == (4, False, set())
