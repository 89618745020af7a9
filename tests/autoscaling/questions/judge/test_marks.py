"""A changed label or annotation is harmless only if nobody is known to read it."""

from copy import deepcopy

import pytest

from stowplan_autoscaling.questions.diff.manifests import Diff
from stowplan_operator.sources.snapshot.redaction import redact
from support.drill_clusters import Cluster
from support.eks_dump import stored, workload
from support.evidence import blocking, loaded, manifest_of

POD = "spec template metadata"
KUMA = {"kuma.io/sidecar-injection": "enabled"}
PATCHES = "kuma.io/container-patches"


def webhook(name, resource="pods", **selectors):
    rules = [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]}]
    return {"name": name, "failurePolicy": "Ignore", "rules": rules, **selectors}


def shop(labels=()):
    cluster = Cluster()
    namespace = cluster.add(stored("Namespace", "shop", {}, namespace="") | {"apiVersion": "v1"})
    namespace["metadata"]["labels"] = dict(labels)
    return cluster


def with_webhooks():
    cluster = shop().deployment("web", 2)
    not_skipped = {"matchExpressions": [{"key": "agent", "operator": "NotIn", "values": ["skip"]}]}
    webhooks = [
        webhook("pods.example.org", namespaceSelector={"matchLabels": {"tier": "gold"}}, objectSelector=not_skipped),
        webhook("config.agent.local", objectSelector={"matchLabels": {"admission.vendor.io/enabled": "true"}}),
        webhook("mutation.identity.io", objectSelector={"matchLabels": {"azure.workload.identity/use": "true"}}),
        webhook("proxy.agent.local", objectSelector={"matchLabels": {"role": "edge"}}),
        webhook("services.example.net", "services"),
        webhook("pods.kubernetes.io"),
    ]
    metadata = {"name": "agent", "uid": "agent"}
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration"}
    cluster.add({**kind, "metadata": metadata, "webhooks": webhooks})
    return cluster


@pytest.mark.parametrize(
    ("kind", "path", "value", "is_read"),
    [
        ("Namespace", "metadata labels cloud.google.com/default-compute-class", "spot", True),
        ("Namespace", "metadata annotations configsync.gke.io/manager", ":root", False),
        ("Namespace", "metadata labels tier", "gold", True),
        ("Namespace", "metadata labels tier", "silver", False),
        ("Namespace", "metadata labels elbv2.k8s.aws/pod-readiness-gate-inject", "enabled", False),
        ("Deployment", f"{POD} labels agent", "skip", True),
        ("Deployment", f"{POD} labels agent", "other", False),
        ("Deployment", f"{POD} labels role", "edge", True),
        ("Deployment", f"{POD} labels role", "cache", False),
        ("Deployment", f"{POD} labels azure.workload.identity/use", "true", False),
        ("Deployment", f"{POD} labels app.kubernetes.io/part-of", "shop", False),
        ("Deployment", f"{POD} annotations agent.example.org/profile", "large", True),
        ("Deployment", f"{POD} annotations agent.example.org/log-level", "debug", False),
        ("Deployment", f"{POD} annotations sidecar.logging-extensions.example.org/tail", "/log", True),
        ("Deployment", f"{POD} annotations sidecar.istio.io/logLevel", "debug", False),
        ("Deployment", f"{POD} annotations descheduler.alpha.kubernetes.io/evict", "true", True),
        ("Deployment", f"{POD} annotations admission.vendor.io/agent-mode", "full", True),
        ("Deployment", f"{POD} annotations example.net/profile", "large", False),
        ("Deployment", f"{POD} annotations {PATCHES}", "large", True),
        ("Deployment", f"{POD} annotations eks.amazonaws.com/compute-type", "fargate", True),
        ("Deployment", f"{POD} annotations iam.amazonaws.com/role", "web", False),
        ("Deployment", f"{POD} annotations traffic.sidecar.istio.io/excludeOutboundPorts", "5432", False),
        ("Deployment", f"{POD} annotations vault.hashicorp.com/agent-inject-secret-db", "kv/db", False),
        ("Deployment", "metadata annotations agent.example.org/profile", "large", False),
    ],
)
def test_a_mark_that_somebody_reads_is_not_evaluated(tmp_path, kind, path, value, is_read):
    cluster = with_webhooks()
    edited = manifest_of(cluster, kind, "shop" if kind == "Namespace" else "web", {path: value})
    gaps = blocking(loaded(tmp_path, cluster, edited))
    assert path.split()[-1] in gaps if is_read else gaps == ""


@pytest.mark.parametrize(
    ("key", "asks_cluster", "bearing"),
    [
        ("agent.example.org/profile", True, "unknown"),
        ("example.com/owner", True, "release"),
        ("checksum/config", False, "release"),
        ("prometheus.io/scrape", False, "release"),
    ],
)
def test_a_diff_asks_the_cluster_about_an_annotation_that_a_webhook_could_own(key, asks_cluster, bearing):
    cluster = with_webhooks()
    old, new = (manifest_of(cluster, "Deployment", "web", edits) for edits in ({}, {f"{POD} annotations {key}": "a"}))
    (alone,) = Diff({"": [old]}, {"": [new]}).entries
    (in_cluster,) = Diff({"": [old]}, {"": [new]}, cluster.items).entries
    assert (alone.is_checked, in_cluster.change.bearing) == (asks_cluster, bearing)


@pytest.mark.parametrize(
    ("namespace", "annotation", "label", "is_evaluated"),
    [
        ({"istio-injection": "enabled"}, "false", "false", True),
        ({"istio-injection": "enabled"}, "false", "true", False),
        ({}, "true", "false", True),
        ({}, "true", "true", False),
    ],
)
def test_a_switch_that_turns_no_sidecar_on_or_off_is_harmless(tmp_path, namespace, annotation, label, is_evaluated):
    key = "sidecar.istio.io/inject"
    cluster = shop(namespace).deployment("web", 1, annotations={key: annotation})
    edited = manifest_of(cluster, "Deployment", "web", {f"{POD} annotations": None, f"{POD} labels {key}": label})
    assert (blocking(loaded(tmp_path, cluster, edited)) == "") == is_evaluated


def inject(cluster, name, annotations, *sidecars):
    cluster.deployment(name, 1, annotations=annotations)
    containers = [
        {"name": name, "image": f"{name}:1", "resources": {"requests": {"cpu": cpu}}} for name, cpu in sidecars
    ]
    cluster.of("Pod")[-1]["spec"]["containers"] += containers
    return cluster


def with_kuma():
    cluster = shop(KUMA)
    for name in ("web", "api"):
        inject(cluster, name, {}, ("kuma-sidecar", "50m"))
    return inject(cluster, "edge", {PATCHES: "large"}, ("kuma-sidecar", "500m"))


def new_workload(annotations, *containers):
    made = workload("Deployment", "new", 2)
    made["metadata"] = {"name": "new", "namespace": "shop"}
    made["spec"]["template"]["metadata"]["annotations"] = annotations
    made["spec"]["template"]["spec"]["containers"] += containers
    return made


def requests_of(plan, name):
    deployment = next(found for found in plan.loaded["proposed"].of("Deployment") if found.name == name)
    containers = deployment.pod_spec["containers"]
    return [container["resources"]["requests"]["cpu"] for container in containers]


@pytest.mark.parametrize(("annotations", "cpu"), [({PATCHES: "large"}, "500m"), ({}, "50m")])
def test_a_new_workload_gets_the_sidecar_of_its_nearest_peer(tmp_path, annotations, cpu):
    assert requests_of(loaded(tmp_path, with_kuma(), new_workload(annotations)), "new") == ["500m", cpu]


@pytest.mark.parametrize(("value", "cpu", "is_evaluated"), [("large", "500m", True), ("huge", "50m", False)])
def test_a_changed_setting_of_a_sidecar_is_simulated_from_a_peer_with_that_value(tmp_path, value, cpu, is_evaluated):
    cluster = with_kuma()
    old, new = (
        manifest_of(cluster, "Deployment", "web", {f"{POD} annotations": one}) for one in ({}, {PATCHES: value})
    )
    plan = loaded(tmp_path, cluster, new)
    assert requests_of(plan, "web") == ["500m", cpu]
    assert (blocking(plan) == "") == is_evaluated
    (entry,) = Diff({"": [old]}, {"": [new]}, [redact(value) for value in deepcopy(cluster.items)]).entries
    assert entry.is_simulated == is_evaluated


@pytest.mark.parametrize(("services", "is_evaluated"), [("new,new-admin", False), ("new", True)])
def test_consul_adds_a_proxy_for_each_service(tmp_path, services, is_evaluated):
    def consul(names):
        return {"consul.hashicorp.com/connect-inject": "true", "consul.hashicorp.com/connect-service": names}

    cluster = inject(shop(), "web", consul("web"), ("consul-dataplane", "100m"))
    assert (blocking(loaded(tmp_path, cluster, new_workload(consul(services)))) == "") == is_evaluated


@pytest.mark.parametrize(("volumes", "is_evaluated"), [("true", False), ("false", True)])
def test_a_container_that_only_chooses_an_image_is_not_the_sidecar(tmp_path, volumes, is_evaluated):
    new = new_workload({"gke-gcsfuse/volumes": volumes}, {"name": "gke-gcsfuse-sidecar", "image": "mounter:1"})
    assert (blocking(loaded(tmp_path, shop().deployment("web", 1), new)) == "") == is_evaluated


@pytest.mark.parametrize(("generations", "cpu"), [((2, 2, 2), "1"), ((1, 1, 1), "250m"), ((2, 2, 1), "250m")])
def test_a_pod_that_was_resized_in_place_is_no_sign_of_a_webhook(tmp_path, generations, cpu):
    cluster = shop().deployment("web", 3, "1")
    for pod, generation in zip(cluster.of("Pod"), generations, strict=True):
        pod["metadata"]["generation"] = generation
        pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "250m"
    plan = loaded(tmp_path, cluster, manifest_of(cluster, "Deployment", "web", {"spec replicas": 4}))
    assert requests_of(plan, "web") == [cpu]
