"""The first stage of `plan --base`: what a change means for capacity, judged from the manifests alone."""

import json
from pathlib import Path

import msgspec
import pytest
import yaml
from click.testing import CliRunner

from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.experiment import read_comparison
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.diff.manifests import Diff
from stowplan_operator.cli import cli
from stowplan_operator.planning import Proposal
from stowplan_operator.planning.proposal.change import ProposedChange
from support.pull_requests import CHART, CONFIG, workload

APPLICATION = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"}}
SOURCE = {"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "OCIRepository", "metadata": {"name": "oci"}}
FLUX = {"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": "apps"}}
POD = "spec template spec"


def at(value, path, inner):
    return put(value, tuple(path.split()), inner)


def diff(old, new):
    return [each.change for each in Diff({"old": old}, {"new": new}).entries]


def bearing(value, path, old, new, *others):
    (change,) = diff([at(value, path, old), *others], [at(value, path, new), *others])
    return change.bearing


def test_a_field_is_listed_with_its_old_and_new_value():
    (change,) = diff([workload()], [workload(cpu="1500m", image="app:2")])
    assert [(each.path.partition("containers")[2], each.old, each.new, each.bearing) for each in change.fields] == [
        ("[app].resources.requests.cpu", "1", "1500m", "capacity"),
        ("[app].image", "app:1", "app:2", "release"),
    ]


def test_another_spelling_or_an_explicit_default_is_no_change():
    assert diff([workload()], [workload(cpu="1000m", revisionHistoryLimit=10, strategy={})]) == []


@pytest.mark.parametrize(
    ("path", "old", "new", "expected"),
    [
        ("metadata labels team", "a", "b", "none"),
        ("spec template metadata labels helm.sh/chart", "a-1", "a-2", "release"),
        ("spec template metadata labels tier", "a", "b", "capacity"),
        ("spec template metadata annotations checksum/config", "a", "b", "release"),
        ("spec template metadata annotations karpenter.sh/do-not-disrupt", None, "true", "capacity"),
        ("spec template metadata annotations linkerd.io/inject", None, "enabled", "unknown"),
        (f"{POD} volumes", None, [{"name": "a", "configMap": {"name": "a"}}], "release"),
        (f"{POD} volumes", None, [{"name": "a", "emptyDir": {}}], "capacity"),
        (f"{POD} initContainers", None, [{"name": "a", "image": "a"}], "capacity"),
        (f"{POD} nodeSelector gpu", None, "", "capacity"),
        (f"{POD} runtimeClassName", None, "kata", "capacity"),
        (f"{POD} securityContext runAsUser", 1000, 2000, "release"),
        (f"{POD} hostPID", True, None, "release"),
        (f"{POD} hostPID", None, True, "capacity"),
        ("spec replica", None, 5, "unknown"),
    ],
)
def test_the_bearing_of_a_workload_s_field(path, old, new, expected):
    assert bearing(workload(), path, old, new) == expected


@pytest.mark.parametrize(("flag", "expected"), [("-Xmx700m", "release"), ("-Xmx4g", "unknown")])
def test_a_heap_may_grow_within_the_memory_limit(flag, expected):
    container = {"name": "app", "resources": {"limits": {"memory": "1Gi"}}}
    old, new = ([container | {"args": [each]}] for each in ("-Xmx512m", flag))
    assert bearing(workload(), f"{POD} containers", old, new) == expected


@pytest.mark.parametrize(("group", "expected"), [("sqs", "none"), ("eks", "unknown")])
def test_a_cloud_resource_matters_only_if_it_may_be_nodes(group, expected):
    value = {"apiVersion": f"{group}.services.k8s.aws/v1alpha1", "kind": "Thing"}
    assert bearing(value, "spec size", 1, 2) == expected


def test_a_token_that_is_used_as_a_key_is_hidden():
    (change,) = diff([CHART], [at(CHART, "spec values clients live_4eC39HqLyjWDarjtT1zdp7dc", "admin")])
    assert change.fields[0].path == "spec.values.clients.(hidden)"


def test_a_version_label_that_a_service_selects_is_more_than_a_release():
    service = at({"apiVersion": "v1", "kind": "Service"}, "spec selector version", "1")
    assert bearing(workload(), "spec template metadata labels version", "1", "2", service) == "capacity"


def test_a_version_label_that_a_budget_selects_is_more_than_a_release():
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget"}
    budget = at(budget, "spec selector matchLabels version", "1")
    assert bearing(workload(), "spec template metadata labels version", "1", "2", budget) == "capacity"


@pytest.mark.parametrize(
    ("path", "old", "new", "expected"),
    [
        ("controllers node-red containers app image tag", "1", "2", "release"),
        ("controllers node-red containers app env MAX_SIZE", None, "2", "release"),
        ("extraEnv", None, [{"name": "A", "value": "b"}], "release"),
        ("ingress hosts", ["a"], ["b"], "none"),
        ("rbac rules", None, [{"resources": ["pods"]}], "none"),
        ("persistence tmp", None, {"type": "emptyDir", "globalMounts": [{"path": "/t"}]}, "release"),
        ("podAnnotations reloader", "a", "b", "release"),
        ("java environment RETRIGGER_PODS", None, "2", "release"),
        ("java keyVaults app mountPath", "/a", "/b", "release"),
        ("global imageRegistry", None, "mirror.example", "release"),
        ("controller config proxy-body-size", "1m", "8m", "release"),
        ("configMaps main data settings.yml instance_name", "a", "b", "release"),
        ("healthCheck muteHealthWarning OLD_KEYS policy", None, "mute", "release"),
        ("loadBalancer acceleration", "native", "best-effort", "none"),
        ("env JAVA_OPTS", "-Xmx1g -Da", "-Xmx1g -Db", "release"),
        ("env JAVA_OPTS", "-Xmx1g", "-Xmx8g", "unknown"),
        ("global environment", "staging", "production", "unknown"),
        ("configMaps main data runner.yml pod memory", "1Gi", "9Gi", "unknown"),
        ("sidecar dashboards resources limits memory", "1Gi", "8Mi", "unknown"),
        ("dashboards replicas", 3, 1, "unknown"),
        ("auth livenessProbe failureThreshold", 30, 1, "unknown"),
        ("server plugins", [{"name": "cache"}], [{"name": "rewrite", "parameters": "a"}], "release"),
        ("server plugins", [], [{"name": "aws", "image": "aws"}], "unknown"),
        ("modules search enabled", False, True, "unknown"),
        ("addon chart version", "1.0.0", "2.0.0", "unknown"),
        ("git ref tag", "1.0.0", "1.0.1", "unknown"),
        ("replicaCount", 1, 2, "unknown"),
        ("redis enabled", False, True, "unknown"),
        ("auth enabled", False, True, "unknown"),
        ("config session redis deploy", False, True, "unknown"),
        ("ingress controller enabled", False, True, "unknown"),
        ("service resources limits memory", "2Gi", "1Gi", "unknown"),
        ("env production replicas", 3, 1, "unknown"),
        ("env", "staging", "production", "unknown"),
        ("nodeSelector version", "1", "2", "unknown"),
        ("nodeSelector image", "cos", "ubuntu", "unknown"),
        ("controllers config type", "deployment", "cronjob", "unknown"),
        ("controllers main containers proxy", None, {"image": {"tag": "1"}}, "unknown"),
        ("sidecars", [], [{"image": "proxy"}], "unknown"),
        ("worker", None, {"command": ["work"]}, "unknown"),
        ("persistence config storageClass", "ceph", "local", "unknown"),
        ("runners config", 'a = 1\ncpu_request = "1"', 'a = 1\ncpu_request = "8"', "unknown"),
        ("podAnnotations sidecar.istio.io/inject", "false", "true", "unknown"),
        ("resources", {}, {"limits": None}, "unknown"),
    ],
)
def test_helm_values_are_judged_alike_wherever_they_are_written(path, old, new, expected):
    values = [at({"a": 1}, path, each) for each in (old, new)]
    texts = [yaml.safe_dump(each) for each in values]
    user = at(CHART, "spec valuesFrom", [{"kind": "ConfigMap", "name": "settings"}])
    assert bearing(CHART, "spec values", *values) == expected
    assert bearing(APPLICATION, "spec source helm values", *texts) == expected
    assert bearing(CONFIG, "data values.yaml", *texts, user) == expected


@pytest.mark.parametrize(("name", "expected"), [("image.tag", "release"), ("replicas", "unknown")])
def test_parameters_patches_and_variables_are_judged_by_what_they_set(name, expected):
    parameters = [[{"name": name, "value": each}] for each in "12"]
    operation = {"op": "replace", "path": f"/spec/{name.replace('.', '/')}"}
    patches = [[{"patch": json.dumps([operation | {"value": each}])}] for each in "12"]
    user = at(FLUX, "spec postBuild substituteFrom", [{"name": "settings"}])
    assert bearing(APPLICATION, "spec source helm parameters", *parameters) == expected
    assert bearing(FLUX, "spec patches", *patches) == expected
    assert bearing(CONFIG, f"data {name.upper().replace('.', '_')}", "1", "2", user) == expected


def test_only_a_chart_s_version_within_its_major_version_is_a_release():
    chart, git = at(APPLICATION, "spec source chart", "web"), at(APPLICATION, "spec source path", "web")
    assert bearing(chart, "spec source targetRevision", "1.2.0", "1.3.0") == "release"
    assert bearing(chart, "spec source targetRevision", "1.2.0", "2.0.0") == "unknown"
    assert bearing(git, "spec source targetRevision", "1.2.0", "1.3.0") == "unknown"
    assert bearing(SOURCE, "spec ref tag", "1.2.0", "1.3.0", at(CHART, "spec chartRef name", "oci")) == "release"
    assert bearing(SOURCE, "spec ref tag", "1.2.0", "1.3.0", at(FLUX, "spec sourceRef name", "oci")) == "unknown"


def test_the_arguments_of_an_autoscaler_s_chart_are_no_release():
    autoscaler = at(CHART, "metadata name", "cluster-autoscaler")
    assert bearing(autoscaler, "spec values extraArgs expander", "random", "price") == "unknown"


def test_a_generated_name_does_not_hide_changed_values():
    def side(name, text):
        values = {**CONFIG, "metadata": {"name": name}, "data": {"values.yaml": text}}
        return [values, at(CHART, "spec valuesFrom", [{"kind": "ConfigMap", "name": name}])]

    old = side("values-2456789bcd", "{replicas: 1, image: a}")
    assert {each.bearing for each in diff(old, side("values-fghkmt2456", "{replicas: 1, image: b}"))} == {"release"}
    assert diff(old, side("values-fghkmt2456", "{replicas: 9, image: a}"))[0].bearing == "unknown"


@pytest.mark.parametrize("secret", ["hunter2", "482913", "https://me:hunter2@host/a?t=hunter2"])
def test_the_diff_holds_no_possible_secret(secret):
    container = {"name": "app", "args": [secret], "env": [{"name": "IMAGE", "value": secret}]}
    scaler = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject"}
    for value, path, inner in (
        (workload(), f"{POD} containers", [container]),
        (workload(), "metadata annotations note", secret),
        (CONFIG, "data image", secret),
        (CONFIG | {"kind": "Secret"}, "stringData replicas", secret),
        (scaler, "spec triggers", [{"metadata": {"password": secret}}]),
        (CHART, "spec values", {"db": secret, "env": {"MAX": secret}, "image": {"password": secret}}),
        (CHART, "spec values", {"nodeJoinCode": secret, "imageCredentials": {"name": secret}}),
        (CHART, "spec values mirrors https://me:hunter2@host", 1),
        (APPLICATION, "spec source helm values", f"pin: {secret}"),
    ):
        changed = at(value, path, inner)
        for old, new in (([value], [changed]), ([changed], [value]), ([], [changed])):
            text = msgspec.json.encode(diff(old, new)).decode()
            assert "hunter2" not in text
            assert secret not in text


@pytest.mark.parametrize(("values", "code"), [({"image": "b"}, 0), ({"image": "a", "replicaCount": 9}, 3)])
def test_the_diff_answers_without_a_cluster(write, values, code):
    write([], [at(CHART, "spec values image", "a")], [at(CHART, "spec values", values)])
    command = "plan --kubeconfig absent --base base.yaml -f new.yaml -o json --fail-on harm,not-evaluated,no-backtest"
    result = CliRunner().invoke(cli, [*command.split(), "--max-cost-increase", "0"], catch_exceptions=False)
    assert result.exit_code == code, result.output
    report = read_comparison(result.stdout_bytes)
    assert (report.review.stage, report.seeds) == ("diff", ())
    assert Path("stowplan-plan/report.html").exists()
    gaps = " ".join(each.text for each in report.coverage.gaps)
    assert ("spec.values.replicaCount" in gaps and "helm template" in gaps) == bool(code)


def proposed(folder, old, new):
    for side, files in (("old", old), ("new", new)):
        (folder / side).mkdir(exist_ok=True)
        for name, text in files.items():
            (folder / side / name).write_text(text)
    return ProposedChange(Proposal(files=[str(folder / "new")], base=[str(folder / "old")]), {})


@pytest.mark.parametrize("flaw", ["apiVersion: v1\nkind: Secret\na: 1\na: 2", "kind: {{ .Kind }}", "a: b", "a: [b"])
def test_only_a_new_flaw_stops_the_check(tmp_path, flaw):
    old, new = (yaml.safe_dump(workload(image=each)) for each in ("app:1", "app:2"))
    change = proposed(tmp_path, {"a.yaml": f"{old}---\n{flaw}\n"}, {"a.yaml": f"{new}---\n{flaw}\n"})
    assert [each.bearing for each in change.diff] == ["release"]
    with pytest.raises(InputError, match=r"new/a\.yaml"):
        proposed(tmp_path, {"a.yaml": old}, {})


@pytest.mark.parametrize("flaw", ["password: *hunter2", "password: !hunter2", "---\nPASSWORD=hunter2"])
def test_an_error_does_not_quote_a_possible_secret(tmp_path, flaw):
    sound = yaml.safe_dump(CONFIG)
    with pytest.raises(InputError) as caught:
        proposed(tmp_path, {"a.yaml": sound}, {"a.yaml": sound + flaw})
    assert "hunter2" not in str(caught.value)


def test_a_document_without_a_kind_is_named_by_its_line(tmp_path):
    sound = json.dumps(CONFIG)
    with pytest.raises(InputError, match="the document at line 3: kind"):
        proposed(tmp_path, {"a.yaml": sound}, {"a.yaml": f"---\n{sound}\n---\na: b\n"})


def test_a_kind_in_the_wrong_case_is_an_error_and_no_deletion(tmp_path):
    with pytest.raises(InputError, match="Deployment"):
        proposed(tmp_path, {"a.json": json.dumps(workload())}, {"a.json": json.dumps(workload(kind="deployment"))})


def test_a_workload_that_loses_its_name_is_not_renamed():
    assert [each.action for each in diff([workload()], [workload() | {"metadata": {}}])] == ["added", "deleted"]


def test_a_changed_values_file_in_a_directory_is_not_overlooked(tmp_path):
    same = {"a.yaml": yaml.safe_dump(CONFIG)}
    change = proposed(tmp_path, same | {"values.yaml": "replicas: 1"}, same | {"values.yaml": "replicas: 9"})
    assert [gap.reason for gap in change.gaps] == ["File values.yaml: values.replicas is not simulated"]
