"""The real Argo CD syncs Stowplan from Git. test_argocd.py runs this file inside a network namespace.

The tests are steps on one cluster, in order.
"""

import re
from types import SimpleNamespace

import pytest
import yaml

from deploy.manifests import read
from gitops.argocd import Application, Repository, argo_cd
from gitops.definitions import resources
from gitops.helm import DEPLOY, REPOSITORY
from integration.pod_cluster import pod_cluster

pytestmark = pytest.mark.rig


def example(name):
    return (REPOSITORY / "examples" / name).read_text()


@pytest.fixture(scope="module")
def world(rig, tmp_path_factory):
    folder = tmp_path_factory.mktemp("argocd")
    source, config = Repository(folder / "stowplan"), Repository(folder / "config")
    source.copy(DEPLOY, "deploy")
    source.copy(REPOSITORY / "crds", "crds")
    source.commit({})
    with pod_cluster(rig, None, folder / "cluster") as cluster, argo_cd(cluster, folder / "argo") as application:
        cluster.kubectl("create", "namespace", "shop")
        yield SimpleNamespace(cluster=cluster, application=application, source=source, config=config)


def synced(world, health):
    return world.application.wait(health, world.source, world.config)


def schedules(world, scheduler, prefix):
    world.cluster.wait_bound_once(world.cluster.create_pods(scheduler, prefix, 2))


def present(world):
    return {each["metadata"]["name"] for each in resources(world.cluster.kubectl)}


def test_a_good_commit_becomes_healthy_in_one_sync(world):
    world.config.commit(
        {
            "stowplan/pack.yaml": example("profiles/pack.yaml"),
            "stowplan/pools.yaml": example("bookshop/node-pools.yaml").partition("\n---")[0],
            "stowplan/scenario.yaml": example("gate/scenario.yaml"),
            "stowplan/gated.yaml": example("gate/profile.yaml"),
        }
    )
    (application,) = read(DEPLOY / "argocd" / "application.yaml")
    chart, directory = application["spec"]["sources"]
    chart["repoURL"], directory["repoURL"] = world.source.url, world.config.url
    chart["targetRevision"] = world.source.head()
    # The manual tells its reader to set these values, the URLs and the commit, and nothing else.
    chart["helm"]["valuesObject"] |= {"image": {"repository": "stowplan"}, "simulations": {"live": {"enabled": True}}}
    world.cluster.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(application))
    status = synced(world, "Healthy")
    assert len(status["history"]) == 1
    # Healthy is not a default here: the health checks have waited for the operator.
    assert world.cluster.profiles.shows("pack", Ready="True")
    schedules(world, "pack", "first")


def test_an_invalid_profile_is_degraded_while_the_old_one_schedules_and_a_revert_heals_it(world):
    profile = yaml.safe_load(example("profiles/pack.yaml"))
    profile["spec"]["pluginConfig"] = [{"name": "InterPodAffinity", "args": {"hardPodAffinityWeight": 1000}}]
    world.config.commit({"stowplan/pack.yaml": yaml.safe_dump(profile)})
    synced(world, "Degraded")
    assert world.cluster.profiles.shows("pack", Accepted="False Invalid")
    schedules(world, "pack", "invalid")
    world.config.revert()
    synced(world, "Healthy")


def test_a_failed_gate_is_degraded_while_the_old_profile_schedules_and_a_revert_heals_it(world):
    good = world.cluster.status("packer")["lastGood"]
    world.config.commit({"stowplan/gated.yaml": example("gate/refused/profile.yaml")})
    synced(world, "Degraded")
    assert world.cluster.profiles.shows("packer", Accepted="False GateFailed")
    assert world.cluster.status("packer")["lastGood"].items() >= good.items()
    schedules(world, "packer", "gated")
    world.config.revert()
    synced(world, "Healthy")


APP = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: web, resources: {requests: {cpu: 100m, memory: {{ .Values.memory }} }}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
"""


def unrelated(number):
    metadata = {"name": f"unrelated-{number}"}
    return {
        "chart/templates/other.yaml": yaml.safe_dump({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
    }


def test_the_manual_s_hook_holds_a_harmful_change_through_retries_and_later_commits(world, tmp_path):
    kubectl, repository, application = (
        world.cluster.kubectl,
        Repository(tmp_path / "shop"),
        Application(world.cluster, "shop"),
    )
    (hook,) = re.findall(r"```yaml\n(.*?)```", (REPOSITORY / "docs/argo-cd.md").read_text(), re.DOTALL)
    chart = {"chart/Chart.yaml": "{apiVersion: v2, name: shop, version: 1.0.0}", "chart/values.yaml": "memory: 256Mi"}
    repository.commit({**chart, "chart/templates/app.yaml": APP, "chart/templates/stowplan.yaml": hook})
    spec = {
        "project": "default",
        "destination": {"server": "https://kubernetes.default.svc", "namespace": "shop"},
        "source": {"repoURL": repository.url, "targetRevision": "main", "path": "chart"},
        "syncPolicy": {
            "automated": {"prune": True, "selfHeal": True},
            "retry": {"limit": 1, "backoff": {"duration": "1s"}},
            "syncOptions": ["ApplyOutOfSyncOnly=true"],
        },
    }
    manifest = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "shop"}, "spec": spec}
    kubectl("apply", "-n=argocd", "--filename=-", stdin=yaml.safe_dump(manifest))
    # No node of this cluster can pull the image, so the Application never gets healthy.
    application.wait(None, repository)

    def memory():
        (container,) = kubectl.get("deployment", "web", "-n=shop")["spec"]["template"]["spec"]["containers"]
        return container["resources"]["requests"]["memory"]

    def outcome_after(files):
        repository.commit(files)
        application.wait(None, repository)
        return kubectl.get("sim", "check-shop-shop")["status"]["lastResult"]["outcome"]

    for files in ({"chart/values.yaml": "memory: 512Gi"}, unrelated(1)):
        repository.commit(files)
        state = application.last_attempt(repository)
        assert (state["phase"], state["retryCount"], memory()) == ("Failed", 1, "256Mi")
        (message,) = (found["message"] for found in state["syncResult"]["resources"] if found["kind"] == "Simulation")
        assert re.search(r"Fails on: harm\. .*512 ?Gi", message), message
    assert (outcome_after({"chart/values.yaml": "memory: 512Mi"}), memory()) == ("NoHarm", "512Mi")
    # The fields that the API server has added to the Service are no change.
    assert outcome_after(unrelated(2)) == "Applied"

    kubectl("delete", "-n=argocd", "application/shop")
    kubectl("delete", "-n=shop", "deployment/web", "service/web")
    kubectl("delete", "sim", "check-shop-shop")


def test_resources_are_pruned_before_the_operator_and_a_scenario_before_its_profile(world):
    before = present(world)
    (scenario,) = (each["metadata"]["name"] for each in yaml.safe_load_all(example("gate/scenario.yaml")))
    world.config.commit({"stowplan/scenario.yaml": None, "stowplan/pools.yaml": None})
    synced(world, "Healthy")
    assert present(world) == before - {scenario, "general"}
    schedules(world, "packer", "pruned")


def kustomization(*paths):
    content = {"resources": list(paths), "components": ["../deploy/argocd/sync-waves"]}
    if "../deploy/kustomize/default" in paths:
        content["replicas"] = [{"name": "stowplan-operator", "count": 1}]
    return {"site/kustomization.yaml": yaml.safe_dump(content)}


def test_the_kustomize_manifests_sync_too(world):
    files = kustomization("../deploy/kustomize/default", "pack.yaml")
    world.source.commit({**files, "site/pack.yaml": example("profiles/pack.yaml")})
    source = {"repoURL": world.source.url, "targetRevision": "main", "path": "site"}
    world.application.patch({"spec": {"sources": [source]}})
    world.application.wait("Healthy", world.source)
    assert present(world) == {"pack"}
    schedules(world, "pack", "kustomized")


def test_the_operator_is_pruned_before_the_resources(world):
    kubectl = world.cluster.kubectl
    # The Namespace is never pruned, so the Application would stay OutOfSync without it.
    namespace = {"site/namespace.yaml": (DEPLOY / "kustomize/base/namespace.yaml").read_text()}
    world.source.commit(kustomization("../crds", "namespace.yaml", "pack.yaml") | namespace)
    world.application.patch(
        {"spec": {"syncPolicy": {"managedNamespaceMetadata": None, "syncOptions": ["ServerSideApply=true"]}}}
    )
    # The profile is Progressing if the operator could mark it as stopped before its role was pruned.
    world.application.wait(None, world.source)
    world.cluster.until(lambda: not kubectl.get("pods", "--namespace=stowplan-system")["items"], "the operator is gone")
    assert present(world) == {"pack"}


def test_deleting_the_application_removes_the_resources_without_an_operator_and_keeps_the_crds(world):
    kubectl = world.cluster.kubectl
    world.application.patch({"metadata": {"finalizers": ["resources-finalizer.argocd.argoproj.io"]}})
    kubectl("delete", "--namespace=argocd", "application/stowplan", "--wait=false")
    world.cluster.until(lambda: not kubectl.get("applications", "--namespace=argocd")["items"], "it is deleted")
    assert present(world) == set()
    assert len(kubectl.get("crd", "--selector=app.kubernetes.io/part-of=stowplan")["items"]) == 3
    assert kubectl.get("namespace", "stowplan-system")["status"]["phase"] == "Active"
