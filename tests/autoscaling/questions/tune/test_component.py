"""Under the real Kustomize, a patch changes its target and nothing else."""

import subprocess
from copy import deepcopy

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.candidate import edit_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.questions.tune.changes import Change
from stowplan_autoscaling.questions.tune.component import component_of
from stowplan_autoscaling.questions.tune.releases import release_notes
from stowplan_autoscaling.questions.tune.result import SCHEMA, ChangeReport, Edit, TuningReport
from support.programs import program
from support.tuning import deployment

OVERLAYS = {
    "plain": {"namespace": "shop"},
    "suffix": {"namespace": "shop", "nameSuffix": "-archive"},
    "prefix": {"namespace": "shop", "namePrefix": "old-"},
    "staging": {"namespace": "staging"},
    "default": {"namespace": "default"},
}
FLUX = {"helm.toolkit.fluxcd.io/name": "boutique", "helm.toolkit.fluxcd.io/namespace": "flux"}


def built(folder, **kustomization):
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    done = subprocess.run([program("kustomize"), "build", folder], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return list(yaml.safe_load_all(done.stdout))


def manifest(value):
    names = {part: value["metadata"].get(part, "") for part in ("name", "namespace")}
    return Manifest(kind=value["kind"], api_version=value["apiVersion"], value=value, place="", **names)


def first_container(value):
    return value["spec"]["template"]["spec"]["containers"][0]


def cut(value):
    containers = [{"name": first_container(value)["name"], "resources": {"requests": {"cpu": "7m"}}}]
    patch = edit_of(manifest(value), {"spec": {"template": {"spec": {"containers": containers}}}})
    edit = Edit(field="cpu", before="500m", after="7m")
    return Change(subject=str(patch.target), edits=(edit,), patches=(patch,))


def files_for(value, objects):
    change = cut(value)
    reports = (ChangeReport(subject=change.subject, edits=change.edits, reason="", share=1),)
    counts = dict.fromkeys(("searched", "held_out", "seeds", "screened", "trials"), 1)
    report = TuningReport(schema=SCHEMA, name="", status="tuned", summary="", currency="", changes=reports, **counts)
    return component_of([change], report, list(map(manifest, objects))).patches


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "has_namespace"), [("Deployment", True), ("Deployment", False), ("Rollout", True)])
def test_objects_made_from_one_base_are_patched_one_at_a_time(tmp_path, kind, has_namespace):
    base = deployment("store", kind=kind)
    if not has_namespace:
        base["metadata"] = {"name": "store", "annotations": {"replicas": "3"}}
    files = {"base/store.yaml": base, "base/kustomization.yaml": {"resources": ["store.yaml"]}}
    files |= {f"{name}/kustomization.yaml": {"resources": ["../base"], **each} for name, each in OVERLAYS.items()}
    write_files(tmp_path, {name: yaml.safe_dump(each).encode() for name, each in files.items()})
    before = built(tmp_path, resources=list(OVERLAYS))
    assert len(before) == len(OVERLAYS)
    for index, target in enumerate(before):
        write_files(tmp_path / "patches", files_for(target, before))
        wanted = deepcopy(before)
        first_container(wanted[index])["resources"]["requests"]["cpu"] = "7m"
        assert built(tmp_path, resources=list(OVERLAYS), components=["patches"]) == wanted


def test_the_post_renderer_of_a_helm_release_patches_what_the_chart_renders(tmp_path):
    """Flux gives the entry's patches to Kustomize, before it adds its labels. Many charts set no namespace."""
    live = deployment("web")
    live["metadata"]["labels"] = FLUX
    (entry,) = yaml.safe_load(files_for(live, [live])["postrenderer_flux_boutique.yaml"])
    chart = [deployment(name) | {"metadata": {"name": name}} for name in ("web", "web-worker")]
    (tmp_path / "chart.yaml").write_text(yaml.safe_dump_all(chart))
    first_container(chart[0])["resources"]["requests"]["cpu"] = "7m"
    assert built(tmp_path, resources=["chart.yaml"], **entry["kustomize"]) == chart


@pytest.mark.parametrize(
    ("metadata", "releases"),
    [
        ({"labels": FLUX}, ["HelmRelease flux/boutique"]),
        ({"annotations": {"meta.helm.sh/release-name": "boutique"}}, ["Helm release shop/boutique"]),
        ({"labels": {"heritage": "Helm", "release": "boutique"}}, ["Helm release shop/boutique"]),
        ({"labels": {"app.kubernetes.io/instance": "boutique"}}, []),
    ],
)
def test_the_answer_names_the_release_and_the_values(metadata, releases):
    live = deployment("web")
    live["metadata"] |= metadata
    notes = list(release_notes([cut(live)]))
    assert [each.subject for each in notes] == releases
    assert all("cpu request 7m for Deployment shop/web" in each.reason for each in notes)
