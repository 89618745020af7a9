"""A scheduler's configuration is read from a Talos file, of which nothing else gets out, and from a chart."""

import json

import pytest
import yaml

from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.scheduler_files import configuration_text
from stowplan_autoscaling.inputs.talos import read_talos
from stowplan_operator.planning import Inputs
from stowplan_operator.planning.proposal.manifest_files import read_side
from stowplan_operator.planning.proposal.scheduler_baseline import read_scheduler_config, second_schedulers
from stowplan_operator.resources.profile_files import read_documents
from support.commands import invoke
from support.eks_dump import workload
from support.landing_clusters import configuration, default_spread
from support.priced_clusters import plan

KEY = "made-up-private-key"
SPREAD = default_spread()[1]
CONFIG = {"profiles": SPREAD["profiles"]}
AUTHORITY = {"apiVersion": "v1alpha1", "kind": "KubeAPIServerCAConfig", "name": KEY, "key": KEY}


def machine(config=None, **fields):
    cluster = {"secret": KEY, "scheduler": {"env": {"TOKEN": KEY}, "config": config}}
    return {"version": "v1alpha1", "machine": {"type": "controlplane", "token": KEY, **fields}, "cluster": cluster}


def saved(path, *documents):
    path.parent.mkdir(exist_ok=True)
    path.write_text(yaml.safe_dump_all(documents))
    return str(path)


FORMS = {
    "machine": [machine(CONFIG), AUTHORITY],
    "document": [machine(), AUTHORITY, {"apiVersion": "v1alpha1", "kind": "KubeSchedulerConfig", "config": CONFIG}],
    "merge patch": [{"cluster": {"scheduler": {"config": SPREAD | {"apiVersion": "ignored"}}}}],
    "JSON patch": [[{"op": "add", "path": "/cluster/scheduler/config", "value": CONFIG}]],
}


@pytest.mark.parametrize("form", FORMS)
def test_every_reader_gets_the_configuration_and_nothing_else(tmp_path, form):
    path, text = saved(tmp_path / "talos.yaml", *FORMS[form]), yaml.safe_dump_all(FORMS[form])
    assert read_side([path], is_compared=False).files == {path: [SPREAD]}
    assert read_scheduler_config(path, {}).configuration == SPREAD
    assert json.loads(configuration_text(text, path)[0]) == SPREAD
    assert [document.value for document in read_documents(text, path)] == [SPREAD]


def test_a_machine_without_a_scheduler_is_no_reset_to_the_default(tmp_path):
    with pytest.raises(InputError, match="is a Talos configuration without"):
        read_side([saved(tmp_path / "talos.yaml", machine())], is_compared=False)


def test_a_folder_of_machines_has_one_scheduler(tmp_path):
    for name, config in (("first", CONFIG), ("second", CONFIG), ("unpatched", None)):
        saved(tmp_path / f"{name}.yaml", machine(config))
    assert list(filter(None, read_side([str(tmp_path)], is_compared=False).files.values())) == [[SPREAD]]


@pytest.mark.parametrize("values", [{"cluster": {"instances": 3}}, {"cluster": {"scheduler": {"replicas": 2}}}, [1]])
def test_the_values_of_a_chart_are_not_of_talos(values):
    assert read_talos([values], "values.yaml") is None


@pytest.mark.parametrize(
    "document",
    [
        machine(KEY),
        machine(type="worker"),
        [{"op": "add", "path": "/cluster/scheduler/config/profiles/-", "value": KEY}],
    ],
)
def test_an_error_names_the_field_and_quotes_nothing(tmp_path, document):
    output = invoke("profile", "lint", saved(tmp_path / "talos.yaml", document), code=2).output
    assert "cluster.scheduler.config" in output
    assert KEY not in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (machine(), machine(CONFIG, token=f"{KEY}-2"), "from 4 to 2"),
        (machine(), machine(CONFIG), "with talosctl"),
        (machine(pods=[{"replicas": 1}]), machine(pods=[{"replicas": 500}]), "Not evaluated"),
        (machine(CONFIG), machine(), "from 2 to 4"),
        (machine(CONFIG), machine(CONFIG, token=f"{KEY}-2"), "No harm found"),
        (machine(), machine(type="worker"), "Not evaluated: a change to Talos settings other than"),
        (machine(kubelet={"image": "kubelet:v1.34.1"}), machine(kubelet={"image": "kubelet:v1.35.0"}), "Not evaluated"),
        (machine(install={"image": "talos:v1.11.0"}), machine(install={"image": "talos:v1.12.0"}), "Not evaluated"),
        (machine(CONFIG), machine(CONFIG, nodeTaints={KEY: "true:NoSchedule"}), "Not evaluated"),
    ],
)
def test_a_pull_request_of_talos_files_prints_and_stores_no_key(tmp_path, old, new, expected):
    saved(tmp_path / "old/talos.yaml", old)
    saved(tmp_path / "new/talos.yaml", new, AUTHORITY)
    text = plan(tmp_path, default_spread()[0], "--details", "--base", tmp_path / "old", "-f", tmp_path / "new")
    assert expected in text
    assert "Nothing changes" not in text
    assert KEY not in text
    assert "sum-" not in text + (tmp_path / "out/comparison.json").read_text()
    assert not [path for path in tmp_path.glob("out/**/*") if path.is_file() and KEY.encode() in path.read_bytes()]


@pytest.mark.parametrize("has_own_default", [False, True])
def test_the_scheduler_of_a_chart_runs_beside_the_default_one(tmp_path, has_own_default):
    data = {"config.yaml": yaml.safe_dump(configuration(schedulerName="packer"))}
    chart = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "packer", "namespace": "shop"}, "data": data}
    assert not second_schedulers([chart], [])
    scheduler = workload("Deployment", "packer", 1, volumes=[{"name": "config", "configMap": {"name": "packer"}}])
    default = saved(tmp_path / "default.yaml", SPREAD) if has_own_default else None
    snapshot = saved(tmp_path / "chart.yaml", chart, scheduler)
    cluster = Inputs(snapshot=snapshot, scheduler_config=default).connect().read_cluster()
    profiles = running_schedulers(cluster.objects, {}).profiles
    assert profiles.pop("packer") == {"schedulerName": "packer"}
    assert list(profiles.values()) == (SPREAD["profiles"] if has_own_default else [])


def test_a_scheduler_with_an_extender_is_not_assumed_to_run_without_it():
    extender = {"urlPrefix": "https://extender.invalid", "filterVerb": "filter"}
    data = {"config.yaml": yaml.safe_dump(configuration(schedulerName="gpus") | {"extenders": [extender]})}
    chart = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "gpus", "namespace": "shop"}, "data": data}
    scheduler = workload("Deployment", "gpus", 1, volumes=[{"name": "config", "configMap": {"name": "gpus"}}])
    assert not second_schedulers([chart, scheduler], [])


def test_a_partial_patch_matters_to_a_pull_request_only_if_it_changes(tmp_path):
    def side(name, value):
        patch = [{"op": "add", "path": "/cluster/scheduler/config/profiles/-", "value": value}]
        return read_side([saved(tmp_path / name, patch)], is_compared=True).others

    assert side("base.yaml", KEY) == side("same.yaml", KEY) != side("edited.yaml", {})
    assert KEY not in str(side("base.yaml", KEY))
