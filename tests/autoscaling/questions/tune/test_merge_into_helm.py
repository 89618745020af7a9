"""Advice lands in Helm values: in a file that the real Helm renders, in a HelmRelease or in an Application."""

import json
import os
import subprocess
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.component import Components, components_of
from stowplan_autoscaling.questions.patches.fields import value_at, with_field
from stowplan_autoscaling.questions.patches.helm_releases import releases_file
from stowplan_autoscaling.questions.patches.repository import charts
from stowplan_autoscaling.questions.patches.repository.merging import check_destination, merge_into
from stowplan_autoscaling.questions.patches.repository.values_file import Target
from stowplan_autoscaling.questions.patches.undo import Prediction
from stowplan_autoscaling.questions.tune.merge_answer import merge_answer, merge_headline, merge_warnings
from stowplan_operator.cli.application import BadInput
from stowplan_operator.cli.merge_into import checked_targets
from support.programs import program

PROD = Path("web/values-prod.yaml")
DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}NAME
  labels: {helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}}
spec:
  template:
    spec:
      containers:
      - name: app
        image: {{ .Values.image }}
        resources: {{ toJson RESOURCES }}
"""
HPA = """\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: scaler}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ .Release.Name }}}
  minReplicas: {{ .Values.autoscaling.minReplicas }}
  maxReplicas: 9
  metrics:
  - type: Resource
    resource: {name: cpu, target: {type: Utilization, averageUtilization: {{ .Values.autoscaling.targetCPU }}}}
"""
DEFAULTS = """\
image: web:1
resources:
  requests: {cpu: 1, memory: 1Gi}
autoscaling: {minReplicas: 2, targetCPU: 50}
worker: {resources: {}}
"""
APP = ("spec", "template", "spec", "containers", {"name": "app"}, "resources")
CPU, MEMORY, LIMIT = (*APP, "requests", "cpu"), (*APP, "requests", "memory"), (*APP, "limits", "memory")
TARGET = ("spec", "metrics", {"type": "Resource"}, "resource", "target", "averageUtilization")


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".git").mkdir()


@pytest.fixture
def chart(monkeypatch):
    monkeypatch.setenv("PATH", f"{Path(program('helm')).parent}{os.pathsep}{os.environ['PATH']}")
    write_chart("web")
    write({PROD: "# Production\n"})


def write(files):
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)


def template(suffix="", resources=".Values.resources"):
    return DEPLOYMENT.replace("NAME", suffix).replace("RESOURCES", resources)


def write_chart(folder, suffix=""):
    metadata = f"apiVersion: v2\nname: {Path(folder).name}\nversion: 1.0.0\n"
    write({f"{folder}/Chart.yaml": metadata, f"{folder}/values.yaml": DEFAULTS})
    write({f"{folder}/templates/web.yaml": template(suffix)})


def installed(*values, release="web", namespace="shop"):
    """Return the workloads and autoscalers of a release by name, as a cluster has them."""
    command = ["helm", "template", release, "web", "--kube-version=1.31", *(f"-f{file}" for file in values or [PROD])]
    printed = subprocess.run(command, capture_output=True, check=True).stdout
    marks = {"meta.helm.sh/release-name": release, "meta.helm.sh/release-namespace": namespace}
    objects = [yaml.safe_load(document) for document in printed.split(b"---\n") if b"\nspec:" in document]
    for value in objects:
        value["metadata"] |= {"namespace": namespace, "annotations": marks}
    return {value["metadata"]["name"]: value for value in objects}


def advised(cluster, *changes, others=(), prediction=None):
    """Return the advice for (name, path, value) triples, and the cluster with it."""
    after = dict(cluster)
    for name, path, value in changes:
        after[name] = with_field(after[name], path, value)
    objects = [*cluster.values(), *others]
    edits = [ObjectEdit("", cluster[name], after[name]) for name in cluster]
    advice = components_of(edits, list(map(written_key, objects)), [], prediction=prediction)
    advice.undo.update(releases_file(objects, "1.31"))
    return advice, after


def tree():
    return {str(path): path.read_bytes() for path in Path().rglob("*") if path.is_file()}


def assert_merged(*changes):
    advice, after = advised(installed(), *changes)
    merge = merge_into(advice, PROD)
    assert (merge.left, merge.absent, merge.changed, installed()) == ([], [], [str(PROD)], after)
    return advice


def left_of(*changes):
    """Return the reasons of a merge that must change nothing."""
    before = tree()
    merge = merge_into(advised(installed(), *changes)[0], PROD)
    assert tree() == before
    return " ".join(merge.left)


@pytest.mark.slow
@pytest.mark.usefixtures("chart")
class TestValuesFile:
    def test_a_written_key_is_edited_in_its_line_and_a_default_is_added(self):
        write({PROD: "resources:\n  requests:\n    cpu: 1500m  # since the sale\n"})
        advice = assert_merged(("web", CPU, "250m"), ("web", MEMORY, "300Mi"))
        assert PROD.read_text() == "resources:\n  requests:\n    cpu: 250m  # since the sale\n    memory: 300Mi\n"
        assert (Path("web/values.yaml").read_text(), merge_into(advice, PROD).changed) == (DEFAULTS, [])

    def test_a_packaged_subchart_gets_its_key_under_its_alias(self):
        write_chart("cache", "-cache")
        subprocess.run(["helm", "package", "cache", "-d", "web/charts"], capture_output=True, check=True)
        dependency = "dependencies: [{name: cache, alias: store, version: 1.0.0}]\n"
        write({"web/Chart.yaml": Path("web/Chart.yaml").read_text() + dependency})
        assert_merged(("web-cache", MEMORY, "300Mi"))
        assert PROD.read_text() == "# Production\nstore:\n  resources:\n    requests:\n      memory: 300Mi\n"

    def test_a_key_that_two_containers_share_is_edited_only_for_the_same_advice(self):
        write({"web/templates/worker.yaml": template("-worker")})
        assert f"resources.requests.cpu in {PROD} by hand, which sets other fields" in left_of(("web", CPU, "250m"))
        assert_merged(("web", CPU, "250m"), ("web-worker", CPU, "250m"))

    def test_a_block_that_replaces_a_fallback_keeps_the_other_values(self):
        write(
            {"web/templates/worker.yaml": template("-worker", "(.Values.worker.resources | default .Values.resources)")}
        )
        assert_merged(("web-worker", CPU, "250m"))

    def test_a_schema_that_forbids_other_keys_is_no_obstacle_and_one_that_forbids_the_advice_is_named(self):
        requests = {"properties": {"cpu": {"enum": [1, "500m"]}}}
        resources = {"properties": {"requests": requests, "limits": {}}, "additionalProperties": False}
        worker = {"properties": {"resources": {"additionalProperties": False}}}
        write({"web/values.schema.json": json.dumps({"properties": {"resources": resources, "worker": worker}})})
        advice, _ = advised(installed(), ("web", CPU, "250m"), ("web", LIMIT, "2Gi"))
        (left,) = merge_into(advice, PROD).left
        assert "requests.cpu 1 -> 250m" in left
        assert "schema" in left
        assert yaml.safe_load(PROD.read_text()) == {"resources": {"limits": {"memory": "2Gi"}}}

    def test_a_marker_that_breaks_a_template_hides_no_other_key(self):
        write({"web/templates/check.yaml": '{{ if .Values.worker.resources }}{{ fail "no" }}{{ end }}'})
        assert_merged(("web", LIMIT, "2Gi"))

    def test_an_anchor_is_edited_only_if_its_alias_gets_the_same_advice(self):
        write({"web/templates/worker.yaml": template("-worker", ".Values.worker.resources")})
        write({PROD: "resources: &size\n  requests: {cpu: 2}\nworker:\n  resources: *size\n"})
        assert f"Edit {PROD}:2 by hand" in left_of(("web-worker", CPU, "250m"))
        assert_merged(("web", CPU, "250m"), ("web-worker", CPU, "250m"))

    def test_an_earlier_layer_is_rendered_and_stays(self):
        common, own = Path("envs/common.yaml"), Path("envs/prod, eu.yaml")
        write({common: "resources: {requests: {cpu: 3}}\n", own: ""})
        advice, after = advised(installed(common), ("web", CPU, "250m"))
        assert merge_into(advice, Target(own, Path("web"), (common,))).changed == [str(own)]
        assert installed(common, own.rename("prod.yaml")) == after

    def test_an_hpa_gets_its_target_together_with_the_cpu_request(self):
        write({"web/templates/hpa.yaml": HPA})
        assert_merged(("web", CPU, "250m"), ("scaler", TARGET, 65), ("scaler", ("spec", "minReplicas"), 3))
        reasons = left_of(("web", CPU, "200m"), ("scaler", ("spec", "maxReplicas"), 12))
        assert "maxReplicas 9 -> 12. No key" in reasons
        assert "only together" in reasons

    def test_a_commit_that_is_not_synced_stays(self):
        advice, _ = advised(installed(), ("web", CPU, "250m"))
        write({PROD: "resources: {requests: {cpu: 2}}\n"})
        merge = merge_into(advice, PROD)
        assert merge.changed == []
        assert f"{PROD} gives 2, which the cluster does not have" in merge.left[0]

    def test_random_values_are_ignored_and_a_changed_secret_is_named_but_not_shown(self):
        secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: key}\nstringData:\n  token: a{{ randAlpha 20 }}\n"
        secret += "  heap: hidden-{{ .Values.resources.requests.memory }}\n"
        named = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: run-{{ randAlpha 9 | lower }}\n"
        write(
            {"web/templates/random.yaml": f"{secret}---\n{named}", "web/templates/odd.yaml": "kind: Rule\nop: != x\n"}
        )
        assert_merged(("web", CPU, "250m"))
        reasons = left_of(("web", MEMORY, "300Mi"))
        assert reasons.endswith("would also change Secret shop/key: stringData.heap")

    def test_helm_gets_the_version_of_the_cluster(self):
        write({"web/Chart.yaml": Path("web/Chart.yaml").read_text() + "kubeVersion: <1.32.0\n"})
        check_destination(PROD)
        assert_merged(("web", CPU, "250m"))

    def test_the_advice_for_another_release_of_the_chart_stays_out(self):
        write({PROD: "resources: {requests: {cpu: 2}}\n", "web/values-test.yaml": ""})
        test = installed("web/values-test.yaml", namespace="test")
        merge = merge_into(advised(test, ("web", MEMORY, "300Mi"), others=installed().values())[0], PROD)
        assert (merge.changed, merge.absent) == ([], [Key("Deployment", "test", "web")])

    def test_releases_that_fit_equally_well_need_a_name(self):
        advice, after = advised(installed(), ("web", CPU, "250m"), others=installed(namespace="test").values())
        assert "fits the releases shop/web, test/web equally well" in merge_into(advice, PROD).left[0]
        merge_into(advice, Target(PROD, release=Key("Helm release", "shop", "web")))
        assert installed() == after

    def test_the_values_of_another_program_get_nothing_from_the_only_release_of_their_chart(self):
        advice, _ = advised(installed(), ("web", CPU, "250m"))
        write({PROD: "image: example.org/mailer:2\n"})
        merge = merge_into(advice, PROD)
        assert (merge.changed, "Name one with --helm-release" in merge.left[0]) == ([], True)

    def test_an_image_that_is_named_after_the_release_fits_each_release(self):
        write({"web/templates/web.yaml": template().replace(".Values.image", ".Release.Name")})
        write({PROD: "resources: {requests: {cpu: 2}}\n", "web/values-api.yaml": ""})
        api = installed("web/values-api.yaml", release="api")
        advice, after = advised(api | installed(), ("api", MEMORY, "100Mi"), ("web", MEMORY, "300Mi"))
        merge = merge_into(advice, PROD)
        assert installed()["web"] == after["web"]
        assert "was taken for the values of shop/web, the closest of 2 releases" in merge.warnings[0]

    def test_a_sidecar_does_not_make_another_program_the_release(self):
        write({"web/templates/web.yaml": template() + "      - {name: proxy, image: nginx}\n"})
        advice, _ = advised(installed(), ("web", CPU, "250m"))
        write({PROD: "image: example.org/mailer:2\n"})
        assert merge_into(advice, PROD).changed == []

    def test_the_defaults_of_a_chart_with_two_releases_stay(self):
        defaults = Path("web/values.yaml")
        test = installed(PROD.rename("test.yaml"), namespace="test")
        test["web"]["spec"]["template"]["spec"]["containers"][0]["image"] = "web:2"
        advice, _ = advised(installed(defaults), ("web", CPU, "250m"), others=test.values())
        merge = merge_into(advice, defaults)
        assert (merge.changed, "defaults of the releases shop/web, test/web" in merge.left[0]) == ([], True)

    def test_a_target_is_no_earlier_layer_of_another(self):
        write({"web/common.yaml": ""})
        with pytest.raises(InputError, match=rf"common\.yaml: also has values for {PROD}"):
            check_destination(Path("web/common.yaml"), Target(PROD, earlier_values=(Path("web/common.yaml"),)))

    def test_a_link_to_another_values_file_is_refused(self):
        Path("web/values-test.yaml").symlink_to(PROD.name)
        with pytest.raises(InputError, match=f"values-test.yaml: is a link to {PROD}"):
            check_destination(Path("web/values-test.yaml"))

    def test_a_night_without_advice_leaves_nothing(self):
        merge = merge_into(Components({}, {}), PROD)
        assert (merge.changed, merge.left, merge.warnings) == ([], [], [])

    def test_a_template_that_puts_the_values_into_themselves_is_no_obstacle(self):
        write({"web/templates/zone.yaml": '{{ $_ := set .Values "root" .Values }}'})
        assert_merged(("web", CPU, "250m"))

    def test_a_values_file_that_removes_a_default_keeps_it_removed(self):
        write({"web/values.yaml": DEFAULTS.replace("1Gi}", "1Gi}\n  limits: {cpu: 2}")})
        write({PROD: "resources:\n  limits: null\n"})
        assert_merged(("web", MEMORY, "300Mi"))
        assert "would also change Deployment shop/web" in left_of(("web", LIMIT, "2Gi"))

    def test_a_merge_key_gets_its_own_value_without_the_anchor_changing(self):
        write({"web/templates/worker.yaml": template("-worker", ".Values.worker.resources")})
        worker = "worker:\n  resources:\n    requests:\n      <<: *size\n      ephemeral-storage: 1Gi\n"
        write({PROD: f"resources:\n  requests: &size\n    cpu: 2\n{worker}"})
        assert_merged(("web-worker", MEMORY, "300Mi"))

    @pytest.mark.parametrize(
        "text",
        ["tcp:\n  22: git\nimage: a\nimage: web:1\n", "---\n", "{}", "\ufeffresources:\r\n  limits: {}  # none\r\n"],
    )
    def test_a_file_that_helm_reads_is_edited(self, text):
        PROD.write_bytes(text.encode())
        assert_merged(("web", CPU, "250m"), ("web", LIMIT, "2Gi"))

    def test_a_release_of_another_chart_gets_nothing(self):
        cluster = installed()
        cluster["web"]["metadata"]["labels"]["helm.sh/chart"] = "other-1.0.0"
        merge = merge_into(advised(cluster, ("web", CPU, "250m"))[0], PROD)
        assert (merge.changed, len(merge.absent)) == ([], 1)

    @pytest.mark.parametrize(
        ("files", "target", "message"),
        [
            ({}, "web/values.yaml", "has the defaults that values-prod.yaml build on"),
            ({"web/envs/eu/prod.yaml": "image: a"}, "web/values.yaml", "the defaults that envs, values-prod.yaml"),
            ({}, "web", "is a Helm chart: name the values file"),
            ({}, "web/values-typo.yaml", "is no file"),
            ({PROD: "image: ENC[x]\nsops:\n  mac: x\n"}, PROD, "encrypted with SOPS"),
            ({"alone.yaml": "image: a"}, "alone.yaml", "lies in no chart"),
            ({"pod.yaml": "apiVersion: v1\nkind: Pod"}, "pod.yaml", "is a manifest"),
            ({"web/templates/bad.yaml": '{{ fail "first\\nsecond" }}'}, PROD, "first$"),
            (
                {"web/Chart.yaml": "apiVersion: v2\nname: web\nversion: 1.0.0\ndependencies: [{name: db}]"},
                PROD,
                r"dependencies are missing \(db\): run `helm dependency build web`$",
            ),
        ],
    )
    def test_a_target_that_cannot_take_advice_gets_one_line(self, files, target, message):
        write(files)
        with pytest.raises(InputError, match=message):
            check_destination(Path(target))

    def test_a_file_in_utf_16_is_not_converted(self):
        PROD.write_text("image: web:1\n", encoding="utf-16")
        with pytest.raises(InputError, match="is not saved as UTF-8"):
            check_destination(PROD)

    def test_the_defaults_are_edited_if_only_files_of_tests_and_programs_lie_beside_them(self):
        PROD.unlink()
        write({"web/ci/small-values.yaml": "image: a", "web/files/app.yaml": "image: a", "web/rules/a.yaml": "a: 1"})
        defaults = Path("web/values.yaml")
        advice, after = advised(installed(defaults), ("web", CPU, "250m"))
        assert (merge_into(advice, defaults).left, installed(defaults)) == ([], after)

    def test_a_missing_or_slow_helm_gets_one_line(self, monkeypatch):
        monkeypatch.setattr(charts, "_SECONDS", 0)
        with pytest.raises(InputError, match="Helm did not finish within"):
            check_destination(PROD)
        monkeypatch.setenv("PATH", "")
        with pytest.raises(InputError, match=r"^web: cannot be rendered: helm is not on PATH: install it"):
            check_destination(PROD)

    def test_an_option_is_for_all_values_files_or_for_the_one_that_it_names(self):
        write({"a.yaml": "", "b.yaml": "", "common.yaml": ""})
        options = {"merge_into": ["a.yaml", "b.yaml"], "helm_chart": ["web"], "helm_values": ["b.yaml=common.yaml"]}
        assert checked_targets(options, None) == [
            Target(Path("a.yaml"), Path("web")),
            Target(Path("b.yaml"), Path("web"), (Path("common.yaml"),)),
        ]
        with pytest.raises(BadInput, match="must be NAMESPACE/NAME"):
            checked_targets(options | {"helm_release": ["web"]}, None)

    def test_several_targets_are_written_together_or_not_at_all(self):
        plain = {name: workload(name, {"requests": {"cpu": "1"}}, labels={}) for name in ("cart", "elsewhere")}
        write({"plain/cart.yaml": yaml.safe_dump(plain["cart"])})
        changes = [(name, CPU, "250m") for name in ("web", *plain)]
        advice, _ = advised(installed() | plain, *changes, prediction=Prediction(saving=90, cost=900, currency="USD"))
        write({"broken/Chart.yaml": "name: [", "broken/prod.yaml": ""})
        before = tree()
        with pytest.raises(InputError, match="broken: cannot be rendered"):
            merge_into(advice, Path("plain"), Target(Path("broken/prod.yaml"), release=Key("", "shop", "web")))
        assert tree() == before
        merge = merge_into(advice, Path("plain"), PROD)
        assert (merge.changed, merge.absent) == (["plain/cart.yaml", str(PROD)], [written_key(plain["elsewhere"])])
        assert merge_headline(merge) == (
            "Edited 2 values in 2 files. That is only a part of the advice, all of which would save about 90 USD a "
            "month (10%)."
        )


RELEASE = """\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
spec:
  values:
    containers:
    - name: app
      resources:
        requests:
          cpu: 0.1  # idle
        limits:
          memory: 4Gi
"""
SIZE = {"requests": {"cpu": "100m"}, "limits": {"memory": "4096Mi"}}


def workload(name, resources, namespace="shop", labels=None):
    flux = {"helm.toolkit.fluxcd.io/name": "web", "helm.toolkit.fluxcd.io/namespace": namespace}
    metadata = {"name": name, "namespace": namespace, "labels": flux if labels is None else labels}
    pod = {"containers": [{"name": "app", "image": "web:1", "resources": resources}]}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"template": {"spec": pod}}}


@pytest.mark.parametrize("is_overlay", [False, True])
def test_a_helm_release_gets_the_request_and_keeps_its_limit(monkeypatch, is_overlay):
    write({"apps/web.yaml": RELEASE})
    if is_overlay:
        monkeypatch.setenv("PATH", f"{Path(program('kustomize')).parent}{os.pathsep}{os.environ['PATH']}")
        write({"apps/kustomization.yaml": "resources: [web.yaml]\n"})
    advice, _ = advised({"web": workload("web", SIZE)}, ("web", CPU, "50m"), ("web", MEMORY, "900Mi"))
    merge = merge_into(advice, Path("apps"))
    assert Path("apps/web.yaml").read_text() == RELEASE.replace("0.1  # idle", "50m  # idle\n          memory: 900Mi")
    assert "were not rendered" in merge_warnings(merge)[0]
    ((old, new),) = merge.objects
    path = ("spec", "values", "containers", 0, "resources", "requests", "memory")
    assert (value_at(old, path), value_at(new, path)) == (None, "900Mi")
    again = merge_into(advice, Path("apps"))
    assert (again.changed, again.left) == ([], [])


@pytest.mark.parametrize(
    ("text", "others", "reason"),
    [
        (RELEASE, [workload("worker", SIZE)], "Another container of the release has the same"),
        (f"{RELEASE}    job: {json.dumps(SIZE)}\n", [], "Several blocks"),
        (RELEASE.replace("4Gi", "6Gi"), [], "No block of its values equals"),
        (RELEASE, [workload("web", SIZE, "test")], "several namespaces"),
        (f"{RELEASE}  postRenderers: [{{kustomize: {{patches: [patch: resources]}}}}]\n", [], "postRenderers"),
        (RELEASE.replace("- name: app", "- enabled: false"), [], "is not enabled"),
        (f"{RELEASE}  valuesFrom: [{{targetPath: app.resources.requests.memory}}]\n", [], "valuesFrom"),
        (f"{RELEASE}sops: {{mac: x}}\n", [], "encrypted with SOPS"),
    ],
)
def test_a_doubtful_block_is_left_with_the_name_of_the_request_and_the_file(text, others, reason):
    write({"apps/web.yaml": text})
    merge = merge_into(
        advised({"web": workload("web", SIZE)}, ("web", MEMORY, "900Mi"), others=others)[0], Path("apps")
    )
    (left,) = merge.left
    assert (merge.changed, [part in left for part in (reason, "requests.memory", "apps/web.yaml")]) == ([], [True] * 3)


@pytest.mark.parametrize("block", [{"requests": {"memory": "900Mi"}}, {"limits": {"cpu": None}}])
def test_a_container_without_resources_does_not_get_the_block_of_another(block):
    write({"apps/web.yaml": f"{RELEASE}    cache: {json.dumps(block)}\n"})
    cache = workload("cache", {"requests": block.get("requests", {})})
    merge = merge_into(advised({"web": workload("web", {})}, ("web", MEMORY, "900Mi"), others=[cache])[0], Path("apps"))
    assert (merge.changed, len(merge.left)) == ([], 1)


@pytest.mark.parametrize("patch", ["", "  values:\n    replicas: 2\n"])
def test_the_helm_release_of_a_shared_base_gets_its_values_in_the_overlay(monkeypatch, patch):
    monkeypatch.setenv("PATH", f"{Path(program('kustomize')).parent}{os.pathsep}{os.environ['PATH']}")
    overlay = "resources: [../base]\nnamespace: shop\n"
    write({"base/web.yaml": RELEASE, "base/kustomization.yaml": "resources: [web.yaml]\n"})
    write({"test/kustomization.yaml": overlay, "prod/kustomization.yaml": overlay})
    if patch:
        write({"prod/web.yaml": RELEASE.partition("  values")[0] + patch})
        write({"prod/kustomization.yaml": f"{overlay}patches: [path: web.yaml]\n"})
    advice, _ = advised({"web": workload("web", SIZE)}, ("web", CPU, "50m"), ("web", MEMORY, "900Mi"))
    merge = merge_into(advice, Path("prod"))
    built = yaml.safe_load(subprocess.run(["kustomize", "build", "prod"], capture_output=True, check=True).stdout)
    resources = {"requests": {"cpu": "50m", "memory": "900Mi"}, "limits": {"memory": "4Gi"}}
    assert (merge.left, built["spec"]["values"]["containers"]) == ([], [{"name": "app", "resources": resources}])
    assert Path("base/web.yaml").read_text() == RELEASE


APPLICATION = """\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: web, namespace: argocd}
spec:
  destination: {namespace: shop}
  source:
    helm:
      values: |
        resources:
          requests:
            cpu: 0.1  # idle
          limits: {memory: 4Gi}
"""
OF_ARGO = {"web": workload("web", SIZE, labels={"argocd.argoproj.io/instance": "web"})}


@pytest.mark.parametrize(
    "text",
    [
        APPLICATION,
        APPLICATION.replace("values: |", "valuesObject:"),
        APPLICATION.replace("source:\n    helm", "sources:\n  - ref: files\n  - helm"),
        APPLICATION.replace("\n", "\r\n"),
        APPLICATION.replace("limits: {memory: 4Gi}", "# The chart has a default limit."),
    ],
)
def test_an_application_gets_the_request_in_its_inline_values(text):
    write({"apps/web.yaml": text})
    advice, _ = advised(OF_ARGO, ("web", CPU, "50m"))
    assert "Application web" in merge_warnings(merge_into(advice, Path("apps")))[0]
    assert Path("apps/web.yaml").read_bytes().decode() == text.replace("0.1", "50m")
    again = merge_into(advice, Path("apps"))
    assert (again.changed, again.left) == ([], [])


@pytest.mark.parametrize(
    ("text", "path", "reason"),
    [
        (APPLICATION, MEMORY, "to valuesObject"),
        (APPLICATION.replace("shop", "test"), CPU, "Its destination"),
        (f"{APPLICATION}      parameters: [{{name: resources.requests.cpu, value: 100m}}]\n", CPU, "parameters"),
        (f"{APPLICATION}      valuesObject: {{resources: {{limits: {{cpu: 1}}}}}}\n", CPU, "No block"),
    ],
)
def test_an_application_is_left_if_the_edit_might_not_size_the_container(text, path, reason):
    write({"apps/web.yaml": text})
    merge = merge_into(advised(OF_ARGO, ("web", path, "2"))[0], Path("apps"))
    assert (merge.changed, reason in merge.left[0]) == ([], True)


@pytest.mark.parametrize(
    ("policy", "path", "amount", "is_edited"),
    [(None, CPU, "50m", True), (None, LIMIT, "6Gi", True), (None, LIMIT, "2Gi", False), ("Always", CPU, "50m", False)],
)
def test_an_init_container_follows_unless_its_limit_would_fall(policy, path, amount, is_edited):
    write({"apps/web.yaml": RELEASE})
    init = {"name": "migrate", "resources": SIZE, "restartPolicy": policy}
    web = with_field(workload("web", SIZE), (*APP[:3], "initContainers"), [init])
    assert bool(merge_into(advised({"web": web}, ("web", path, amount))[0], Path("apps")).changed) == is_edited


@pytest.mark.parametrize(
    ("name", "others", "edited"),
    [
        ("web-repo-server", ["web-read"], ["repoServer"]),
        ("web-read", [], ["read"]),
        ("web-reader", [], []),
        ("web-read-repo-server", [], []),
        ("web-read", ["web-read-canary"], []),
        ("web-read", ["web-repo-server", "web-cleanup"], []),
    ],
)
def test_of_two_equal_blocks_the_one_in_the_name_of_the_workload_is_edited(name, others, edited):
    values = {"read": {"resources": SIZE}, "repoServer": {"resources": SIZE}}
    write({"apps/web.yaml": f"{RELEASE.partition('  values')[0]}  values: {json.dumps(values)}\n"})
    rest = [workload(other, SIZE) for other in others]
    merge_into(advised({name: workload(name, SIZE)}, (name, CPU, "50m"), others=rest)[0], Path("apps"))
    merged = yaml.safe_load(Path("apps/web.yaml").read_text())["spec"]["values"]
    assert [key for key in values if merged[key] != values[key]] == edited


@pytest.mark.slow
@pytest.mark.parametrize("is_packed", [True, False])
def test_a_chart_is_rendered_with_the_apis_that_it_needs(chart, is_packed):
    advice, _ = advised(installed(), ("web", CPU, "300m"))
    guard = '{{ if not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}{{ fail "no CRD" }}{{ end }}'
    if is_packed:
        write({"sub/Chart.yaml": "apiVersion: v2\nname: sub\nversion: 1.0.0\n", "sub/templates/guard.yaml": guard})
        subprocess.run(["helm", "package", "sub", "--destination=web/charts"], capture_output=True, check=True)
    else:
        write({"web/templates/guard.yaml": guard})
    merge_into(advice, PROD)
    assert yaml.safe_load(PROD.read_text()) == {"resources": {"requests": {"cpu": "300m"}}}


def test_an_object_that_two_targets_hold_is_edited_in_neither():
    write({"prod/web.yaml": RELEASE, "test/web.yaml": RELEASE})
    merge = merge_into(advised({"web": workload("web", SIZE)}, ("web", CPU, "50m"))[0], Path("prod"), Path("test"))
    assert (merge.changed, merge.left[0].endswith("prod, test all hold it, so name only one")) == ([], True)


@pytest.mark.parametrize(("includer", "is_named"), [("staging", True), (".", False)])
def test_a_file_that_another_overlay_includes_is_named(includer, is_named):
    listed = os.path.relpath("prod/web.yaml", includer)
    write({"prod/web.yaml": RELEASE, f"{includer}/kustomization.yaml": f"resources: [{listed}]\n"})
    answer = merge_answer(merge_into(advised({"web": workload("web", SIZE)}, ("web", CPU, "50m"))[0], Path("prod")))
    headline = "Caution: the edited file is also part of staging." if is_named else "Edited 1 value in 1 file."
    assert answer.blocks[0].text == headline


SHARED = "resources: {{ toJson .Values.resources }}"
OWN_LIMIT = "resources: {requests: {{ toJson .Values.resources.requests }}, limits: {memory: 1Gi} }"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("init", "path", "amount", "outcome"),
    [
        (SHARED, MEMORY, "2Gi", "2Gi"),
        (SHARED, LIMIT, "6Gi", "6Gi"),
        ("resources: {requests: {memory: 1Gi} }", MEMORY, "2Gi", "1Gi"),
        (SHARED, LIMIT, "2Gi", "sets other fields too"),
        (f"restartPolicy: Always, {SHARED}", MEMORY, "2Gi", "sets other fields too"),
        (OWN_LIMIT, MEMORY, "2Gi", "more than its limit"),
    ],
)
def test_a_key_that_also_sizes_an_init_container_is_edited_where_that_is_safe(chart, init, path, amount, outcome):
    write({"web/templates/web.yaml": f"{template()}      initContainers: [ {{name: copy, {init} }} ]\n"})
    write({PROD: "resources:\n  limits: {memory: 4Gi}\n"})
    if not outcome.endswith("Gi"):
        assert outcome in left_of(("web", path, amount))
        return
    merge = merge_into(advised(installed(), ("web", path, amount))[0], PROD)
    web, of_init = installed()["web"], (*APP[:3], "initContainers", 0, *path[-3:])
    assert (merge.left, value_at(web, path), value_at(web, of_init)) == ([], amount, outcome)


@pytest.mark.slow
def test_a_harmless_value_does_not_excuse_one_above_the_limit_of_an_init_container(chart):
    write({"web/templates/web.yaml": f"{template()}      initContainers: [ {{name: copy, {OWN_LIMIT} }} ]\n"})
    write({PROD: "resources:\n  limits: {memory: 4Gi}\n"})
    merge = merge_into(advised(installed(), ("web", CPU, "50m"), ("web", MEMORY, "2Gi"))[0], PROD)
    assert "more than its limit" in " ".join(merge.left)
