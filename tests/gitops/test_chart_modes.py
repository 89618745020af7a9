"""Each optional mode grants the permissions that the operator's code names for it, and no others."""

import base64
import gzip
import os
import re

import pytest
import yaml

from deploy.linter import lint
from deploy.manifests import grants
from gitops.helm import DEPLOY, REPOSITORY, HelmError, as_of_the_chart, kustomized, rendered
from stowplan_operator.api.pool_rights import KWOK_POOLS, POOL_DRAINS, POOLS, scale_rights
from stowplan_operator.api.rights import WITHOUT_SCHEDULER
from stowplan_operator.handlers.simulations.rights import SIMULATION_JOBS, SIMULATION_LIVE, SIMULATION_TTL, SNAPSHOT
from support.commands import command_context
from support.expected_grants import expected

pytestmark = pytest.mark.slow

ON = {"enabled": True}
SMALL = {"crds": {"enabled": False}, "workers": {"runtime": "deployment"}}


def operator_grants(values):
    return grants(rendered({**SMALL, **values}).values(), "stowplan-operator")


def flags(objects):
    """Raises click's error for a flag that the operator does not know."""
    (container,) = objects["Deployment stowplan-system/stowplan-operator"]["spec"]["template"]["spec"]["containers"]
    command_context("operator", container["args"][1:])
    return container["args"]


@pytest.mark.parametrize(
    ("values", "rights", "components"),
    [
        ({"pools": {"kwok": ON}}, (*POOL_DRAINS, *KWOK_POOLS), ["drains", "kwok-pools"]),
        ({"simulations": {"live": ON}}, SIMULATION_LIVE, ["live-simulations"]),
        ({"simulations": {"jobs": ON}}, SIMULATION_JOBS, ["simulation-jobs"]),
    ],
)
def test_a_mode_adds_its_own_permissions_as_its_kustomize_components_do(values, rights, components, tmp_path):
    assert operator_grants(values) == operator_grants({}) | expected(rights)
    root = os.path.relpath(DEPLOY / "kustomize", tmp_path)
    overlay = {"resources": [f"{root}/base"], "components": [f"{root}/components/{name}" for name in components]}
    (tmp_path / "kustomization.yaml").write_text(yaml.safe_dump(overlay))
    objects = as_of_the_chart(kustomized(tmp_path))
    assert rendered({**values, "crds": {"enabled": False}}) == objects
    assert len(flags(objects)) == len(flags(rendered(SMALL))) + 1
    assert lint(objects.values()) == []


@pytest.mark.parametrize("values", [{}, {"allowNewQueries": True}])
def test_new_queries_need_a_value_of_their_own(values):
    objects = rendered({**SMALL, "simulations": {"live": {**ON, **values}}})
    assert ("--simulation-allow-new-queries" in flags(objects)) == bool(values)


def test_without_a_scheduler_only_stowplans_resources_and_events_are_written_outside_its_namespace():
    objects = rendered({**SMALL, "workers": {"runtime": "none"}, "simulations": {"live": ON}})
    granted = grants(objects.values(), "stowplan-operator")
    assert granted == expected((*WITHOUT_SCHEDULER, *POOLS, *SIMULATION_TTL, *SIMULATION_LIVE))
    writes = {(where, group, kind) for where, group, kind, verb, _ in granted if verb not in {"get", "list", "watch"}}
    outside = {kind for where, group, kind in writes if where != "stowplan-system" and group != "stowplan.io"}
    assert outside == {"events", "tokenreviews", "subjectaccessreviews"}
    assert {kind for where, _, kind, verb, _ in granted if where == "stowplan-system" and verb == "create"} == {
        "configmaps",
        "leases",
    }
    assert [name for name in objects if "worker" in name] == []
    assert "system-cluster-critical" not in str(objects)


@pytest.mark.parametrize(
    ("values", "named"),
    [
        ("pools: {kwok: {enabled: true}}", "pools.kwok.enabled"),
        ("pools: {scaleTargets: [{resource: groups.example.com, name: a}]}", "pools.scaleTargets"),
        ("namespaceProfiles: {enabled: true}", "namespaceProfiles.enabled"),
        ("operator: {extraArgs: [--runtime=child]}", "operator.extraArgs"),
    ],
)
def test_without_a_scheduler_a_value_that_needs_more_permissions_is_refused(values, named):
    with pytest.raises(HelmError, match=f"{named} lets Stowplan .* workers.runtime=none"):
        rendered({**SMALL, **yaml.safe_load(values), "workers": {"runtime": "none"}})


def test_without_a_scheduler_jobs_and_another_priority_class_can_still_be_chosen():
    values = {"workers": {"runtime": "none"}, "simulations": {"jobs": ON}, "operator": {"priorityClassName": "low"}}
    objects = rendered({**SMALL, **values})
    assert {"--runtime=none", "--simulation-jobs"} <= set(flags(objects))
    pod = objects["Deployment stowplan-system/stowplan-operator"]["spec"]["template"]["spec"]
    assert pod["priorityClassName"] == "low"


def test_the_account_of_jobs_can_get_an_iam_role():
    role = {"eks.amazonaws.com/role-arn": "arn:aws:iam::111122223333:role/stowplan"}
    objects = rendered({**SMALL, "simulations": {"jobs": {**ON, "serviceAccountAnnotations": role}}}).values()
    annotated = [item["metadata"]["name"] for item in objects if item["metadata"].get("annotations") == role]
    assert annotated == ["stowplan-simulation"]


def test_jobs_read_the_cluster_only_for_live_simulations():
    def of_jobs(**modes):
        return grants(rendered({**SMALL, "simulations": modes}).values(), "stowplan-simulation")

    assert of_jobs(jobs=ON) == set()
    assert of_jobs(jobs=ON, live=ON) == expected(SNAPSHOT)


def test_scale_targets_are_granted_by_name_and_namespace():
    targets = [
        {"resource": "machinedeployments.cluster.x-k8s.io", "namespace": "fleet", "name": "md-0"},
        {"resource": "machinedeployments.cluster.x-k8s.io", "namespace": "fleet", "name": "md-1"},
        {"resource": "groups.example.com", "name": "*"},
    ]
    values = {"pools": {"scaleTargets": targets}}
    wanted = {("", "example.com", "groups/scale", verb, "") for verb in ("get", "update")}
    for name in ("md-0", "md-1"):
        rights = scale_rights("cluster.x-k8s.io", "machinedeployments", name, machines=True)
        wanted |= {(namespace and "fleet", *rest) for namespace, *rest in expected(rights)}
    assert operator_grants(values) == operator_grants({}) | wanted
    without_cluster_api = operator_grants({"pools": {"scaleTargets": targets[-1:]}})
    assert without_cluster_api - operator_grants({}) == {grant for grant in wanted if grant[1] == "example.com"}
    assert flags(rendered(values))[-2:] == [
        "--allow-scale-target=machinedeployments.cluster.x-k8s.io/fleet/md-1",
        "--allow-scale-target=groups.example.com//*",
    ]


def test_a_management_cluster_gets_a_mount_and_an_egress_rule_but_no_role_here():
    target = {"resource": "machinedeployments.cluster.x-k8s.io", "namespace": "fleet", "name": "md-0"}
    values = {
        "pools": {"scaleTargets": [target], "managementKubeconfig": {"secret": "management"}},
        "workers": {"runtime": "deployment"},
        "networkPolicy": {"managementCluster": {"ports": [7443], "cidrs": ["192.0.2.1/32"]}},
    }
    assert operator_grants(values) == operator_grants({"workers": values["workers"]}) | expected(POOL_DRAINS)
    objects = rendered({**SMALL, **values})
    pod = objects["Deployment stowplan-system/stowplan-operator"]["spec"]["template"]
    items = [{"key": "value", "path": "kubeconfig"}]
    assert pod["spec"]["volumes"][-1]["secret"] == {"secretName": "management", "items": items, "optional": True}
    folder = pod["spec"]["containers"][0]["volumeMounts"][-1]["mountPath"]
    assert f"--management-kubeconfig={folder}/kubeconfig" in flags(objects)
    policy = objects["NetworkPolicy stowplan-system/stowplan-management-cluster"]["spec"]
    assert policy["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    assert policy["egress"] == [
        {"ports": [{"port": 7443, "protocol": "TCP"}], "to": [{"ipBlock": {"cidr": "192.0.2.1/32"}}]}
    ]


def test_the_role_for_a_management_cluster_is_the_chart_s_role_for_a_target():
    target = {"resource": "machinedeployments.cluster.x-k8s.io", "namespace": "fleet", "name": "md-0"}
    objects = rendered({**SMALL, "pools": {"scaleTargets": [target]}})
    _, role, _ = yaml.safe_load_all((DEPLOY / "management-cluster/rbac.yaml").read_text())
    assert role["rules"] == objects["Role fleet/stowplan-scale-targets"]["rules"]


def test_a_cluster_api_target_that_only_grows_gets_no_permission_to_drain():
    target = {"resource": "machinepools.cluster.x-k8s.io", "namespace": "fleet", "name": "mp"}
    added = operator_grants({"pools": {"scaleTargets": [target]}}) - operator_grants({})
    assert {grant[2] for grant in added} == {"machinepools", "machinepools/scale"}


@pytest.mark.parametrize(
    ("values", "said"),
    [
        ("simulations: {live: {prometheusURLs: ['http://p:9090']}}", "needs simulations.live.enabled"),
        ("simulations: {review: {enabled: true}}", "needs simulations.live.enabled"),
        ("pools: {scaleTargets: [{resource: machinesets.cluster.x-k8s.io, name: a}]}", "needs a namespace"),
        ("pools: {managementKubeconfig: {secret: management}}", "needs workers.runtime=deployment"),
        ("pools: {scaleTargets: [{resource: MachineDeployment, name: a}]}", "/pools/scaleTargets/0/resource"),
    ],
)
def test_an_incomplete_mode_is_refused(values, said):
    with pytest.raises(HelmError, match=said):
        rendered(yaml.safe_load(values))


def test_the_values_in_the_docs_and_those_for_kind_render():
    page = (REPOSITORY / "docs/reference/monitoring.md").read_text()
    (example,) = re.findall(r"<!-- values -->\n```yaml\n(.*?)```", page, re.DOTALL)
    for text in (example, (DEPLOY / "helm/review.yaml").read_text(), (DEPLOY / "kind" / "values.yaml").read_text()):
        assert flags(rendered(yaml.safe_load(text)))


def test_the_limits_of_simulations_become_flags():
    values = {"simulations": {"maxTime": "1h30m", "maxMemory": "3Gi", "jobs": {"maxMemory": "16Gi"}}}
    (deployment,) = (each for each in rendered(values).values() if each["kind"] == "Deployment")
    flags = {"--simulation-max-time=1h30m", "--simulation-max-memory=3Gi", "--simulation-job-max-memory=16Gi"}
    assert flags <= set(deployment["spec"]["template"]["spec"]["containers"][0]["args"])


@pytest.mark.parametrize("data", [gzip.compress(b"name,vcpus\n", mtime=0), "name,vcpus\n".encode("utf-16")])
def test_a_price_file_that_is_not_utf_8_arrives_whole(tmp_path, data):
    (tmp_path / "file").write_bytes(data)
    chart = rendered(None, "--kube-version=1.37.2", f"--set-file=simulations.prices.catalog={tmp_path / 'file'}")
    files = chart["ConfigMap stowplan-system/stowplan-prices"]
    assert (base64.b64decode(files["binaryData"]["catalog"]), files["data"]) == (data, {"book": ""})


def test_a_price_file_that_helm_has_reused_and_damaged_is_refused():
    reused = gzip.compress(b"name,vcpus\n", mtime=0).decode(errors="replace")
    with pytest.raises(HelmError, match=r"--set-file simulations\.prices\.catalog="):
        rendered({"simulations": {"prices": {"catalog": reused}}})


def test_the_manual_s_overlay_and_the_chart_give_the_operator_the_same_prices(tmp_path):
    (overlay,) = re.findall(r"```yaml\n(.*?)```", (REPOSITORY / "docs/costs.md").read_text(), re.DOTALL)
    (tmp_path / "kustomization.yaml").write_text(overlay)
    (tmp_path / "stowplan").symlink_to(REPOSITORY)
    prices = {"book": "type,price\na,1\n", "catalog": "name,vcpus,memory_gib\na,2,8\n"}
    (tmp_path / "prices.csv").write_text(prices["book"])
    (tmp_path / "catalog.csv").write_text(prices["catalog"])
    objects, chart = kustomized(tmp_path), rendered({"simulations": {"prices": prices}})
    files, deployment = "ConfigMap stowplan-system/stowplan-prices", "Deployment stowplan-system/stowplan-operator"
    assert objects[files]["data"] == chart[files]["data"] == prices
    assert objects[deployment] == chart[deployment]
    assert "--simulation-prices=/etc/stowplan/prices/book" in flags(chart)
