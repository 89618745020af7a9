"""Sidecars that a webhook injects, each in a small dump with the labels and owners of its source."""

from copy import deepcopy

import pytest

from support.eks_dump import stored, workload
from support.priced_clusters import grouped
from support.production_dumps import cluster, file_of, plan

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


SIDECAR = {"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "1"}}}
ISTIO = {"labels": {"istio-injection": "enabled"}}
LINKERD = {"annotations": {"linkerd.io/inject": "enabled"}}
ISTIO_POD = {"labels": {"sidecar.istio.io/inject": "true"}}
ISTIO_OFF = {"annotations": {"sidecar.istio.io/inject": "false"}}
ACME = {"labels": {"mesh.acme.io/injection": "enabled"}}
DAPR = {"annotations": {"dapr.io/enabled": "true"}}


def marked(deployment, marks):
    for part, entries in marks.items():
        deployment["spec"]["template"]["metadata"].setdefault(part, {}).update(entries)
    return deployment


SIDECARS = {
    # The namespace's marks; the marks of running workloads, and whether they have a sidecar; those of the new one.
    "istio": (ISTIO, [({}, True)], {}, "harm"),
    "linkerd": (LINKERD, [({}, True)], {}, "harm"),
    "dapr": ({}, [(DAPR, True), ({}, False)], DAPR, "harm"),
    "without dapr": ({}, [(DAPR, True)], {}, "pass"),
    "opted out by label": (ISTIO, [({}, True)], {"labels": {"sidecar.istio.io/inject": "false"}}, "pass"),
    "opted out by annotation": (LINKERD, [({}, True)], {"annotations": {"linkerd.io/inject": "disabled"}}, "pass"),
    "off with a capital": ({}, [(DAPR, True)], {"annotations": {"dapr.io/enabled": "False"}}, "pass"),
    "off as a number": ({}, [], {"annotations": {"vault.hashicorp.com/agent-inject": "0"}}, "pass"),
    "opted out of another": (ISTIO, [({}, True)], {"annotations": {"dapr.io/enabled": "false"}}, "harm"),
    "off in the namespace": ({"labels": {"istio-injection": "disabled"}}, [(ISTIO_POD, True)], ISTIO_POD, "pass"),
    "on in the pod": ({}, [(ISTIO_POD, True), ({}, False)], ISTIO_POD, "harm"),
    "old annotation": ({}, [(ISTIO_POD, True), ({}, False)], {"annotations": ISTIO_POD["labels"]}, "pass"),
    "label over annotation": (ISTIO, [({}, True)], ISTIO_POD | ISTIO_OFF, "harm"),
    "off by the old annotation": (ISTIO, [({}, True)], ISTIO_OFF, "pass"),
    "not a value of istio": (ISTIO, [({}, True)], {"labels": {"sidecar.istio.io/inject": "no"}}, "harm"),
    "pod overrides linkerd": ({"annotations": {"linkerd.io/inject": "disabled"}}, [(LINKERD, True)], LINKERD, "harm"),
    "linkerd as a label": ({"labels": LINKERD["annotations"]}, [({}, False)], {}, "pass"),
    "labelled after its pods": (ISTIO, [({}, False)], {}, "not-evaluated"),
    "unknown, after its pods": (ACME, [({}, False)], {}, "not-evaluated"),
    "unknown, in all pods": (ACME, [({}, True)], {}, "harm"),
    "unknown, adds nothing": ({}, [(ACME, False)], ACME, "pass"),
    "no example": (ISTIO, [], {}, "not-evaluated"),
    "another size": (ISTIO, [({}, True)], {"annotations": {"sidecar.istio.io/proxyCPU": "10m"}}, "not-evaluated"),
    "no sidecar": ({"labels": {"elbv2.k8s.aws/pod-readiness-gate-inject": "enabled"}}, [], {}, "pass"),
    "unnamed, in all pods": ({}, [({}, True), ({}, True)], {}, "harm"),
    "unnamed, in most pods": ({}, [({}, True), ({}, True), ({}, False)], {}, "not-evaluated"),
    "unnamed, in some pods": ({}, [({}, True), ({}, False)], {}, "pass"),
}


@pytest.mark.parametrize(("namespace", "running", "marks", "verdict"), SIDECARS.values(), ids=SIDECARS)
def test_a_new_workload_gets_the_sidecar_of_similar_ones(namespace, running, marks, verdict):
    """Its eight pods fit only without a sidecar."""
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **namespace}})
    for number, (their_marks, has_sidecar) in enumerate(running):
        (pod,) = dump.running(marked(workload("Deployment", f"app{number}", 1), their_marks))
        if has_sidecar:
            pod["spec"]["containers"].append(SIDECAR)
    found, text = plan(dump, "-f", file_of("new.json", marked(workload("Deployment", "new", 8, cpu="100m"), marks)))
    assert found == verdict, text


@pytest.mark.parametrize(("requests", "verdict"), [({}, "harm"), ({"memory": "1Mi"}, "harm"), ({"cpu": "10m"}, "pass")])
@pytest.mark.parametrize("part", ["containers", "initContainers"])
def test_a_container_that_customizes_the_proxy_gets_the_rest_of_its_size(part, requests, verdict):
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    (pod,) = dump.running(workload("Deployment", "app", 1))
    native = {"restartPolicy": "Always"} if part == "initContainers" else {}
    pod["spec"].setdefault(part, []).append(SIDECAR | {"name": "istio-proxy"} | native)
    new = workload("Deployment", "new", 8, cpu="100m")
    own = {"name": "istio-proxy", "image": "auto", "resources": {"requests": requests}}
    new["spec"]["template"]["spec"]["containers"].append(own)
    found, text = plan(dump, "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(
    ("part", "name", "is_init_only", "verdict"),
    [
        ("containers", "vault-agent", False, "harm"),
        ("containers", "log-shipper", False, "not-evaluated"),
        ("initContainers", "vault-agent-init", False, "not-evaluated"),
        ("initContainers", "vault-agent-init", True, "pass"),
    ],
)
def test_a_sidecar_is_copied_only_from_a_pod_that_has_it(part, name, is_init_only, verdict):
    dump, marks = cluster(), {"vault.hashicorp.com/agent-inject": "true"}
    (pod,) = dump.running(marked(workload("Deployment", "app", 1), {"annotations": marks}))
    cpu = "1" if part == "containers" else "100m"
    pod["spec"].setdefault(part, []).append({"name": name, "image": "a:1", "resources": {"requests": {"cpu": cpu}}})
    marks = marks | {"vault.hashicorp.com/agent-pre-populate-only": str(is_init_only).lower()}
    new = marked(workload("Deployment", "new", 8, cpu="100m"), {"annotations": marks})
    found, text = plan(dump, "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(
    ("container", "edit", "has_gap"),
    [
        (None, "replicas=4", True),
        ("vault-agent", "cpu=600m", True),
        (None, "replicas=2", False),
        ("istio-proxy", "replicas=4", False),
    ],
)
def test_new_pods_of_a_workload_that_is_older_than_its_injection_are_not_known(container, edit, has_gap):
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    for pod in dump.running(workload("Deployment", "web", 3)):
        pod["spec"]["containers"] += [{"name": container, "image": "proxy:1"}] if container else []
    _, text = plan(dump, "--set", f"deploy/web:{edit}")
    assert ("Istio injects a sidecar into new pods" in text) == has_gap, text


@pytest.mark.parametrize(
    ("sidecars", "namespace", "cpu", "verdict"),
    [
        ([], "shop", 3, "not-evaluated"),
        ([], "shop", 8, "pass"),
        ([], "other", 3, "pass"),
        ([{"name": "istio-proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "10m"}}}], "shop", 3, "pass"),
    ],
)
def test_a_lower_quota_has_to_hold_the_sidecars_that_pods_have_yet_to_get(sidecars, namespace, cpu, verdict):
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    for pod in dump.running(workload("Deployment", "web", 3)):
        pod["spec"]["containers"] += sidecars
    old, new = (stored("ResourceQuota", "cpu", {"hard": {"cpu": most}}, namespace=namespace) for most in (6, cpu))
    dump.add(old)
    found, text = plan(dump, "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(("edit", "verdict"), [("max=3", "not-evaluated"), ("max=6", "pass")])
def test_a_lower_maximum_has_to_hold_the_sidecars_that_pods_have_yet_to_get(edit, verdict):
    dump = grouped([("main", 2, 1, 5)]).stateful_set("db")
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    found, text = plan(dump, "--set", f"nodegroup/main:{edit}")
    assert found == verdict, text
    assert ("Istio injects a sidecar" in text) == (verdict != "pass"), text


@pytest.mark.parametrize(
    ("key", "verdict"), [("consul.hashicorp.com/connect-inject", "not-evaluated"), ("linkerd.io/inject", "pass")]
)
def test_only_some_meshes_leave_out_pods_on_the_network_of_the_host(key, verdict):
    new = marked(workload("Deployment", "new", 1, hostNetwork=True), {"annotations": {key: "true"}})
    found, text = plan(cluster(), "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(
    ("key", "verdict"), [("gke-gcsfuse/volumes", "not-evaluated"), ("prometheus.io/scrape", "pass")]
)
def test_turning_an_injector_on_is_more_than_a_release(key, verdict):
    dump, old = cluster(), workload("Deployment", "web", 2)
    dump.running(old)
    new = marked(deepcopy(old), {"annotations": {key: "true"}})
    found, text = plan(dump, "--base", file_of("old.json", old), "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(("replicas", "verdict"), [(8, "harm"), (2, "pass")])
def test_an_answer_about_harm_names_the_sidecar_and_the_missing_autoscaler(replicas, verdict):
    dump = cluster()
    (pod,) = dump.running(marked(workload("Deployment", "app", 1), ISTIO_POD))
    pod["spec"]["containers"].append(SIDECAR)
    new = marked(workload("Deployment", "new", replicas, cpu="100m"), ISTIO_POD)
    found, text = plan(dump, "-f", file_of("new.json", new))
    assert found == verdict, text
    assert "get proxy injected" in text
    assert ("No node autoscaler is known" in text) == (verdict == "harm"), text


@pytest.mark.parametrize(
    ("agent", "value", "cpu", "verdict"),
    [
        ("java", "true", "50m", "pass"),
        ("java", "true", "64", "harm"),
        ("python", "true", "50m", "not-evaluated"),
        ("java", "other/agent", "50m", "not-evaluated"),
    ],
)
def test_a_neighbour_with_the_same_annotation_shows_what_an_unknown_injector_adds(agent, value, cpu, verdict):
    key = "instrumentation.opentelemetry.io/inject-"
    dump = cluster()
    (pod,) = dump.running(marked(workload("Deployment", "traced", 1), {"annotations": {f"{key}java": "true"}}))
    pod["spec"]["initContainers"] = [{"name": "agent", "image": "agent:1", "resources": {"requests": {"cpu": cpu}}}]
    old = workload("Deployment", "web", 2)
    dump.running(deepcopy(old))
    new = marked(deepcopy(old), {"annotations": {f"{key}{agent}": value}})
    found, text = plan(dump, "--quick", "--base", file_of("old.json", old), "-f", file_of("new.json", new))
    assert found == verdict, text
