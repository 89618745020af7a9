"""The real Argo CD syncs Stowplan from Git. test_argocd.py runs this file inside a network namespace.

The tests are steps on one cluster, in order.
"""

from types import SimpleNamespace

import pytest
import yaml

from deploy.manifests import read
from gitops.argocd import Repository, argo_cd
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
    chart["helm"]["valuesObject"] |= {"image": {"repository": "stowplan"}, "operator": {"replicas": 1}}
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
    assert world.cluster.status("packer")["lastGood"] == good
    schedules(world, "packer", "gated")
    world.config.revert()
    synced(world, "Healthy")


def in_two_waves(setting):
    """Return the files of a Simulation that asks about a setting, and of an object in the next sync wave."""
    question = yaml.safe_load(example("question/simulation.yaml"))
    question["spec"]["change"]["set"] = [setting]
    metadata = {"name": "applied", "namespace": "default", "annotations": {"argocd.argoproj.io/sync-wave": "1"}}
    applied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"setting": setting}}
    return {"stowplan/question.yaml": yaml.safe_dump(question), "stowplan/applied.yaml": yaml.safe_dump(applied)}


def test_a_harmless_simulation_lets_the_next_wave_sync_and_a_harmful_one_holds_it_back(world):
    kubectl, harmless = world.cluster.kubectl, "hpa/shop/web:target=80"
    world.config.commit(in_two_waves(harmless))
    synced(world, "Healthy")
    assert kubectl.get("configmap", "applied", "--namespace=default")["data"]["setting"] == harmless

    # The next commit would have to wait for the retries of the failed sync.
    retry = kubectl.get("application", "stowplan", "--namespace=argocd")["spec"]["syncPolicy"]["retry"]
    world.application.patch({"spec": {"syncPolicy": {"retry": {"limit": 0}}}})
    world.config.commit(in_two_waves("deploy/shop/web:cpu=20"))
    world.application.patch({"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}})

    def operation():
        return kubectl.get("application", "stowplan", "--namespace=argocd")["status"].get("operationState", {})

    world.cluster.until(lambda: operation().get("phase") == "Failed", "the sync fails")
    assert "Fails on: harm" in str(operation())
    assert kubectl.get("configmap", "applied", "--namespace=default")["data"]["setting"] == harmless

    world.application.patch({"spec": {"syncPolicy": {"retry": retry}}})
    world.config.commit({"stowplan/question.yaml": None, "stowplan/applied.yaml": None})
    synced(world, "Healthy")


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
    world.source.commit(kustomization("../crds", "pack.yaml"))
    # The Namespace is pruned too, so Argo CD must not create it again.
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
