"""Advice lands where a folder writes the value, and the real Kustomize renders the advice and nothing else."""

import json
import os
import subprocess
from difflib import ndiff
from pathlib import Path
from textwrap import indent

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.component import Components, components_of
from stowplan_autoscaling.questions.patches.fields import with_field
from stowplan_autoscaling.questions.patches.repository import rendering
from stowplan_autoscaling.questions.patches.repository.merging import check_destination, merge_into
from stowplan_operator.cli.merge_into import warn_of_results
from support.programs import program

WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  template:
    spec:
      containers:
      - name: proxy
        image: proxy:1
      - name: app
        image: web:1
        resources:
          requests:
            cpu: 500m  # measured
            memory: "1Gi"
"""
HPA = """\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: scaler}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 9
  metrics:
  - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
"""
SIZE = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec: {template: {spec: {containers: [{name: app, resources: {requests: {cpu: 1}}}]}}}
"""
REPLACE = "{op: replace, path: /spec/template/spec/containers/1/resources/requests/cpu, value: 1}"
APP = ("spec", "template", "spec", "containers", {"name": "app"}, "resources")
CPU, MEMORY, LIMIT = (*APP, "requests", "cpu"), (*APP, "requests", "memory"), (*APP, "limits", "memory")
TARGET = ("spec", "metrics", {"type": "Resource"}, "resource", "target", "averageUtilization")
WINDOW = ("spec", "behavior", "scaleDown", "stabilizationWindowSeconds")


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{Path(program('kustomize')).parent}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".git").mkdir()
    write({"base/kustomization.yaml": "resources: [web.yaml]\n", "base/web.yaml": f"{WEB}---\n{HPA}"})
    write({"staging/kustomization.yaml": "resources: [../base]\n"})


def write(files):
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_bytes(text.encode())


def overlay(more="", **files):
    write({f"prod/{name}.yaml": text for name, text in files.items()})
    write({"prod/kustomization.yaml": f"namespace: shop\nresources: [../base]\n{more}"})


def tree():
    return {str(path): path.read_bytes() for path in Path().rglob("*") if path.is_file()}


def built(folder="prod"):
    text = subprocess.run(["kustomize", "build", folder], capture_output=True, check=True).stdout
    return {value["metadata"]["name"]: value for value in yaml.safe_load_all(text)}


def advised(cluster, *changes, others=()):
    """Return the advice for (name, path, value) triples, and the cluster with it."""
    after = dict(cluster)
    for name, path, value in changes:
        after[name] = with_field(after[name], path, value)
    edits = [ObjectEdit("", cluster[name], after[name]) for name in cluster]
    return components_of(edits, [*map(written_key, cluster.values()), *others], []), after


def changed_lines(before):
    after = {name: data for name, data in tree().items() if not name.endswith(".stowplan-merged")}
    lines = (
        ndiff(*(side.get(name, b"").decode().splitlines(keepends=True) for side in (before, after))) for name in after
    )
    return [line[2:] for own in lines for line in own if line.startswith("+ ")]


def in_cluster(text):
    values = (with_field(value, ("metadata", "namespace"), "shop") for value in yaml.safe_load_all(text) if value)
    return {value["metadata"]["name"]: value for value in values}


@pytest.mark.parametrize(
    "patches",
    [
        "patches: [{path: size.yaml}]\n",
        "patchesStrategicMerge: [size.yaml]\n",
        "patches:\n- patch: |-\n" + "".join(f"    {line}\n" for line in SIZE.splitlines()),
        f"patches:\n- target: {{kind: Deployment}}\n  patch: |\n    - {REPLACE}\n",
        f"patches:\n- target: {{kind: Deployment}}\n  patch: '{json.dumps([yaml.safe_load(REPLACE)])}'\n",
        "patches:\n- {target: {name: web}, path: operations.yaml}\n",
        "patches: [{path: earlier.yaml}, {path: size.yaml}]\n",
    ],
    ids=["strategic", "old-field", "inline", "inline-json", "quoted-json", "json-file", "overridden"],
)
@pytest.mark.parametrize("prefix", ["", "eu-"])
def test_a_value_is_edited_in_the_one_line_that_decides_it(patches, prefix):
    overlay(f"namePrefix: '{prefix}'\n{patches}", size=SIZE, earlier=SIZE, operations=f"- {REPLACE}\n")
    before = tree()
    advice, after = advised(built(), (f"{prefix}web", CPU, "250m"))
    merge = merge_into(advice, Path("prod"))
    assert (built(), merge.left, len(changed_lines(before)), len(merge.changed)) == (after, [], 1, 1)
    assert merge_into(advice, Path("prod")).changed == []


@pytest.mark.parametrize("more", ["", "namePrefix: eu-\nnameSuffix: -a\n", "patches: [{path: size.yaml}] # ours\n"])
def test_a_value_that_only_the_base_has_goes_into_a_patch_of_the_overlay(more):
    overlay(more, size=SIZE)
    staging, (web, scaler) = built("staging"), built()
    nights = [
        [(web, MEMORY, "300Mi"), (scaler, TARGET, 65)],
        [(web, MEMORY, "400Mi"), (web, LIMIT, "2Gi"), (scaler, WINDOW, 120), (scaler, ("spec", "minReplicas"), 2)],
    ]
    counts = []
    for changes in nights:
        advice, after = advised(built(), *changes)
        assert (merge_into(advice, Path("prod")).left, built(), built("staging")) == ([], after, staging)
        counts.append(len(tree()))
    assert counts[0] == counts[1]


def test_a_patch_that_two_workloads_share_is_not_edited_for_one_of_them():
    write({"base/web.yaml": f"{WEB}---\n{WEB.replace('name: web', 'name: api')}"})
    overlay("patches: [{path: size.yaml, target: {kind: Deployment}}]\n", size=SIZE)
    advice, after = advised(built(), ("web", CPU, "250m"), ("web", MEMORY, "300Mi"))
    assert (merge_into(advice, Path("prod")).left, built(), Path("prod/size.yaml").read_text()) == ([], after, SIZE)


def test_a_patch_that_is_about_something_else_gets_no_size():
    version = SIZE.replace("resources: {requests: {cpu: 1}}", "image: 'web:2'")
    overlay("patches: [{path: version.yaml}]\n", version=version)
    advice, after = advised(built(), ("web", CPU, "250m"))
    assert (merge_into(advice, Path("prod")).left, built(), Path("prod/version.yaml").read_text()) == (
        [],
        after,
        version,
    )


def test_a_file_that_another_overlay_reads_is_not_edited():
    write({"prod/kustomization.yaml": "namespace: shop\nresources: [apps]\n", "prod/apps/web.yaml": WEB})
    write(
        {"prod/apps/kustomization.yaml": "resources: [web.yaml]", "dev/kustomization.yaml": "resources: [../prod/apps]"}
    )
    advice, after = advised(built(), ("web", CPU, "250m"))
    assert (merge_into(advice, Path("prod")).left, built(), Path("prod/apps/web.yaml").read_text()) == ([], after, WEB)


def test_a_patch_that_another_overlay_uses_is_not_edited():
    overlay("patches: [{path: size.yaml}]\n", size=SIZE)
    write({"staging/kustomization.yaml": "resources: [../base]\npatches: [{path: ../prod/size.yaml}]\n"})
    advice, after = advised(built(), ("web", CPU, "250m"))
    assert (merge_into(advice, Path("prod")).left, built(), Path("prod/size.yaml").read_text()) == ([], after, SIZE)


@pytest.mark.parametrize("link", ["plain/.stowplan-merged", "advice/kustomization.yaml"])
def test_no_file_outside_the_folder_is_written_through_a_link(link):
    write({"plain/web.yaml": WEB, "advice/README.md": "", "shared.yaml": "kind: Component\n"})
    Path(link).symlink_to("../shared.yaml")
    before = tree()
    with pytest.raises(InputError, match=r"is a link to shared\.yaml"):
        merge_into(advised(in_cluster(WEB), ("web", CPU, "250m"))[0], Path(link).parent)
    assert tree() == before


def test_a_manifest_that_is_not_edited_is_named_with_the_cause():
    write({"shared.yaml": WEB, "plain/apps/kustomization.yaml": "resources: []"})
    Path("plain/web.yaml").symlink_to("../shared.yaml")
    Path("plain/hpa.yaml").write_text(HPA, encoding="utf-16")
    before = tree()
    advice, _ = advised(in_cluster(f"{WEB}---\n{HPA}"), ("web", CPU, "250m"), ("scaler", TARGET, 65))
    merge = merge_into(advice, Path("plain"))
    assert (tree(), merge.warnings) == (before, ["a folder was skipped: plain/apps is a kustomization"])
    assert sorted(left.partition("by hand, since ")[2] for left in merge.left) == [
        "it is not saved as UTF-8",
        "it is outside the folder, which only links to it",
    ]


@pytest.mark.parametrize(
    "saved",
    [
        lambda text: text.replace("  # measured", "\t# measured"),
        lambda text: text.replace("proxy:1\n", "proxy:1\r\n"),
        lambda text: f"kind: List\nitems:\n- {{kind: Service}}\n-\n{indent(text, '  ')}",
    ],
    ids=["tab", "mixed-line-ends", "list"],
)
def test_a_manifest_keeps_the_form_in_which_it_was_saved(saved):
    write({"plain/web.yaml": saved(WEB)})
    merge_into(advised(in_cluster(WEB), ("web", CPU, "250m"), ("web", LIMIT, "2Gi"))[0], Path("plain"))
    expected = WEB.replace("500m", "250m") + "          limits:\n            memory: 2Gi\n"
    assert Path("plain/web.yaml").read_bytes().decode() == saved(expected)


def test_a_shared_base_is_refused():
    overlay()
    with pytest.raises(InputError, match="base: is a base that prod, staging share"):
        check_destination(Path("base"))


def test_a_base_with_one_overlay_names_what_that_overlay_overrides():
    write(
        {"staging/kustomization.yaml": "resources: [../base]\npatches: [{path: size.yaml}]", "staging/size.yaml": SIZE}
    )
    merge = merge_into(advised(built("base"), ("web", CPU, "250m"))[0], Path("base"))
    (warning,) = merge.warnings
    assert merge.shared == {Path("staging").resolve(): [Path("base/web.yaml").resolve()]}
    assert warning.endswith("This advice has no effect, since staging/size.yaml:4 sets 1")


def test_a_commit_that_is_not_synced_stays_and_holds_back_the_hpa_that_was_checked_with_it():
    overlay("patches: [{path: size.yaml}]\n", size=SIZE)
    cluster = built()
    write({"prod/size.yaml": SIZE.replace("cpu: 1", "cpu: 2")})
    expected = advised(built(), ("web", MEMORY, "300Mi"))[1]
    advice, _ = advised(cluster, ("web", CPU, "250m"), ("web", MEMORY, "300Mi"), ("scaler", TARGET, 65))
    ahead, tied = merge_into(advice, Path("prod")).left
    assert built() == expected
    assert "gives 2, which the cluster does not have" in ahead
    assert "only together" in tied


def test_a_value_that_a_replacement_sets_from_elsewhere_is_named_and_not_written():
    field = "spec.template.spec.containers.[name=app].resources.requests.cpu"
    source, target = "{kind: ConfigMap, fieldPath: data.size}", f"{{select: {{name: web}}, fieldPaths: ['{field}']}}"
    replacements = f"replacements: [{{source: {source}, targets: [{target}]}}]"
    overlay(f"configMapGenerator: [{{name: sizes, literals: [size=700m]}}]\n{replacements}")
    before = tree()
    (left,) = merge_into(advised(built(), ("web", CPU, "250m"))[0], Path("prod")).left
    assert tree() == before
    assert "700m -> 250m. No patch of prod sets this field alone" in left


@pytest.mark.parametrize(("new", "kept"), [("240m", "500m"), ("800m", "800m")])
def test_only_a_higher_repair_replaces_a_value_that_the_user_took_back(new, kept):
    write({"plain/web.yaml": WEB})
    merge_into(advised(in_cluster(WEB), ("web", CPU, "250m"))[0], Path("plain"))
    write({"plain/web.yaml": WEB})
    merge_into(advised(in_cluster(WEB), ("web", CPU, new))[0], Path("plain"))
    assert Path("plain/web.yaml").read_text() == WEB.replace("500m", kept)


@pytest.mark.parametrize("folder", ["prod", "prod/advice"])
def test_the_advice_for_a_container_that_is_gone_is_removed(folder):
    overlay()
    advice, _ = advised(built(), ("web", CPU, "250m"))
    overlay("" if folder == "prod" else "components: [advice]\n")
    assert merge_into(advice, Path(folder)).left == []
    renamed = WEB.replace("name: app", "name: server")
    write({"base/web.yaml": renamed})
    (line,) = merge_into(Components({}, {}), Path(folder)).merged
    assert built() == in_cluster(renamed)
    assert "containers[app] is gone" in line


@pytest.mark.parametrize(("line_end", "mark"), [("\n", ""), ("\r\n", "\ufeff")])
def test_plain_manifests_with_several_documents_need_no_program_and_keep_their_text(line_end, mark, monkeypatch):
    monkeypatch.setenv("PATH", "")
    text = f"# Zoë's\n---\n{HPA}--- # the service\n{WEB}---\n"
    write({"plain/shop/all.yml": mark + text.replace("\n", line_end), "plain/notes.yaml": "{{ broken"})
    changes = ("web", CPU, "1"), ("web", MEMORY, "300Mi"), ("web", LIMIT, "2Gi"), ("scaler", TARGET, 65)
    merge = merge_into(advised(in_cluster(text), *changes)[0], Path("plain"))
    text = (
        text.replace("500m", '"1"')
        .replace('"1Gi"', '"300Mi"\n          limits:\n            memory: 2Gi')
        .replace(": 50", ": 65")
    )
    assert (Path("plain/shop/all.yml").read_bytes(), merge.left) == ((mark + text.replace("\n", line_end)).encode(), [])
    assert (
        "Deployment shop/web: containers[app].resources.requests.cpu 500m -> 1 (plain/shop/all.yml:26)" in merge.merged
    )


def test_no_request_passes_a_limit_that_is_not_synced_yet():
    write({"plain/web.yaml": f"{WEB}          limits: {{memory: 1Gi}}\n"})
    merge = merge_into(advised(in_cluster(WEB), ("web", MEMORY, "2Gi"))[0], Path("plain"))
    assert merge.changed == []
    assert "lower limit than this request" in merge.left[0]


@pytest.mark.parametrize("step", [2, "\t"])
def test_json_stays_json(step):
    write({"plain/web.json": json.dumps(in_cluster(WEB)["web"], indent=step)})
    advice, after = advised(in_cluster(WEB), ("web", CPU, "250m"), ("web", LIMIT, "2Gi"))
    merge_into(advice, Path("plain"))
    assert json.loads(Path("plain/web.json").read_text()) == after["web"]


def test_an_hpa_of_version_1_gets_its_own_field():
    old = HPA.replace("/v2", "/v1").partition("  metrics")[0] + "  targetCPUUtilizationPercentage: 50\n"
    write({"plain/hpa.yaml": old})
    merge_into(advised(in_cluster(HPA), ("scaler", TARGET, 65))[0], Path("plain"))
    assert Path("plain/hpa.yaml").read_text() == old.replace("50", "65")


@pytest.mark.parametrize("is_overlay", [False, True])
@pytest.mark.parametrize("is_for_both", [False, True])
def test_an_anchor_is_edited_only_if_all_its_aliases_get_the_same_advice(is_overlay, is_for_both):
    text = WEB.replace('"1Gi"', "&size 1Gi\n          limits: {memory: *size}")
    write({"own/web.yaml": text} | ({"own/kustomization.yaml": "resources: [web.yaml]\n"} if is_overlay else {}))
    changes = [("web", MEMORY, "300Mi"), ("web", LIMIT, "300Mi")][: 1 + is_for_both]
    advice, after = advised(in_cluster(text), *changes)
    merge = merge_into(advice, Path("own"))
    assert Path("own/web.yaml").read_text() == (text.replace("1Gi", "300Mi") if is_for_both else text)
    if is_overlay:
        assert built("own")["web"]["spec"] == after["web"]["spec"]
    assert ["Edit own/web.yaml:16 by hand" in left for left in merge.left] == (
        [] if is_overlay or is_for_both else [True]
    )


def test_a_manifest_without_a_namespace_gets_no_advice_that_may_be_for_a_namesake():
    write({"plain/web.yaml": WEB})
    advice, _ = advised(in_cluster(WEB), ("web", CPU, "250m"), others=[Key("Deployment", "staging", "web")])
    merge = merge_into(advice, Path("plain"))
    assert merge.changed == []
    assert "several namespaces" in merge.left[0]


def test_no_workload_is_pointed_at_a_profile_that_is_not_merged():
    write({"plain/web.yaml": WEB})
    web, path = in_cluster(WEB)["web"], ("spec", "template", "spec", "schedulerName")
    profile = {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"name": "packer"}}
    advice = components_of(
        [ObjectEdit("", None, profile), ObjectEdit("", web, with_field(web, path, "packer"))], [], []
    )
    merge = merge_into(advice, Path("plain"))
    assert (merge.changed, len(merge.left)) == ([], 2)


@pytest.mark.parametrize("with_memory", [False, True])
def test_a_component_names_the_patch_that_overrides_it(with_memory):
    overlay("patches: [{path: size.yaml}]\n", size=SIZE)
    memory = [("web", MEMORY, "300Mi")] if with_memory else []
    advice, expected = advised(built(), ("web", CPU, "250m"), *memory)[0], advised(built(), *memory)[1]
    overlay("patches: [{path: size.yaml}]\ncomponents: [advice]\n")
    (left,) = merge_into(advice, Path("prod/advice")).left
    assert left.endswith("1 -> 250m. This advice has no effect, since prod/size.yaml:4 sets 1")
    assert (built(), Path("prod/advice/deployment_shop_web.yaml").exists()) == (expected, with_memory)


def test_a_component_gets_no_hpa_target_without_the_cpu_request_that_it_was_checked_with():
    overlay("patches: [{path: size.yaml}]\n", size=SIZE)
    cluster = built()
    overlay("patches: [{path: size.yaml}]\ncomponents: [advice]\n")
    merge = merge_into(advised(cluster, ("web", CPU, "250m"), ("scaler", TARGET, 65))[0], Path("prod/advice"))
    assert built() == cluster
    assert merge.merged == []
    assert "only together" in merge.left[1]


@pytest.mark.parametrize("written", ["0.5", "'0.5'", ".5", "!!str 500m"])
def test_a_quantity_is_found_however_it_is_spelled(written):
    write({"plain/web.yaml": WEB.replace("500m", written)})
    advice, after = advised(in_cluster(WEB), ("web", CPU, "250m"))
    assert (merge_into(advice, Path("plain")).left, in_cluster(Path("plain/web.yaml").read_text())) == ([], after)


def test_without_the_program_an_overlay_is_refused_and_a_component_is_not_checked(monkeypatch):
    overlay()
    advice, _ = advised(built(), ("web", CPU, "250m"))
    overlay("components: [advice]\n")
    monkeypatch.setenv("PATH", "")
    with pytest.raises(InputError, match=r"^prod: cannot be rendered: neither kustomize nor kubectl is on PATH$"):
        check_destination(Path("prod"))
    merge = merge_into(advice, Path("prod/advice"))
    assert len(merge.changed) == 2
    assert "was not checked" in merge.warnings[0]


def test_a_generated_copy_of_a_patch_stays_and_a_merge_that_fails_changes_nothing():
    overlay("patches: [{path: size.yaml}]\nconfigMapGenerator: [{name: copy, files: [size.yaml]}]\n", size=SIZE)
    cluster = built()
    advice, after = advised(cluster, ("web", CPU, "250m"))
    assert (merge_into(advice, Path("prod")).left, built()) == ([], after)
    before = tree()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(rendering, "_SECONDS", 0)
        with pytest.raises(InputError, match="did not finish within"):
            merge_into(advised(after, ("web", CPU, "900m"))[0], Path("prod"))
    assert tree() == before


def test_the_answer_names_the_results_that_are_left_in_the_repository(capsys):
    write({"plain/web.yaml": WEB, "nightly.html": "", "stowplan-nightly/patches/README.md": ""})
    advice, _ = advised(in_cluster(WEB), ("web", CPU, "250m"))
    warn_of_results(merge_into(advice, Path("plain")), ["nightly.html", "stowplan-nightly", os.devnull])
    assert "note: do not commit nightly.html or stowplan-nightly, which" in capsys.readouterr().err
