"""Every name that the API server accepts survives the files that Stowplan writes."""

import json

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.questions.patches.component import components_of
from support.commands import invoke
from support.prometheus import serving
from support.pull_requests import workload
from support.recorded_cluster import Life, RecordedCluster, container, hpa

ODD = "y n no on true null nan inf 1e3 1e-3 08 0o7 0x1f 0b1 123 1.5 2026-01-05 seconds nodes".split()
NAMES = st.sampled_from(ODD) | st.from_regex(r"[0189beoxny]([-.]?[0189beoxny]){0,4}", fullmatch=True)


def read(data):
    return next(read_yaml(data, "")).value


@settings(derandomize=True, max_examples=100)
@given(NAMES | NAMES.map(str.upper) | st.just("1_0e1"), st.booleans())
def test_a_name_or_a_label_value_is_a_string_to_kubernetes_and_to_pyyaml(name, compact):
    value = {name: [name, {"name": name}]}
    written = dumped(value, compact=compact)
    assert read(written) == yaml.safe_load(written) == value


@settings(derandomize=True, max_examples=30)
@given(NAMES, NAMES)
def test_a_patch_and_its_undo_name_their_object(name, namespace):
    old = put(workload(name, replicas=1), ("metadata", "namespace"), namespace)
    for files in components_of([ObjectEdit("", old, put(old, ("spec", "replicas"), 2))], [], []):
        (entry,) = (entry for entry in read(files["kustomization.yaml"])["patches"] if "path" in entry)
        assert entry["target"]["name"] == name.replace(".", r"\.")
        assert read(files[entry["path"]])["metadata"] == {"name": name, "namespace": namespace}


@pytest.mark.slow
def test_odd_names_survive_a_recording_its_simulation_the_patches_and_the_answer(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("support.recorded_cluster.NAMESPACE", "n")
    cluster, names = RecordedCluster(600), [*ODD, "a" * 63]
    cluster.node("1e3", cpu=64, labels={"topology.kubernetes.io/zone": "08", "node.kubernetes.io/instance-type": "0o7"})
    for name in names:
        cluster.workload(name, [Life(node="1e3")] * 2, 0.5, containers=[container("y")], shares={"y": 1})
    cluster.add(hpa("y"))
    cluster.job("1e5", 100, 100)
    objects, history = cluster.write(tmp_path)
    with serving(history, tmp_path / "prometheus") as url:
        invoke("snapshot", "day.stowplan", "--snapshot", objects, "--prometheus-url", url, *cluster.window)
    plan = "plan --snapshot day.stowplan --seeds 1 -j1 --results".split()
    by_set = read(invoke(*plan, "set", "--set", "deploy/n/*:cpu=600m", "-o", "yaml").stdout.encode())
    by_patch = json.loads(invoke(*plan, "patch", "--patch", "set/patches/proposed", "-o", "json", "--no-report").stdout)
    for answer in (by_set, by_patch):
        assert set(answer["coverage"]["change"][0]["workloads"]) == {f"Deployment n/{name}" for name in names}
    assert by_set["candidates"][1]["metrics"] == by_patch["candidates"][1]["metrics"]
