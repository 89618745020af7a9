"""The Kubernetes release of a Simulation, and the defaults of the Cluster Autoscaler's releases."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting.cluster_version import cluster_version
from stowplan_autoscaling.supply.cluster_autoscaler.earlier_defaults import earlier_defaults
from stowplan_scheduler.versions import DEFAULT_VERSION, NEWEST_MODEL, KubernetesVersion
from support.simulations import small, write


def loaded(folder, version, *objects):
    simulation = small()
    simulation["spec"]["workloads"]["objects"] += objects
    if version is not None:
        simulation["spec"]["kubernetesVersion"] = version
    return load_simulation(write(folder, simulation))


def test_a_simulation_without_a_version_keeps_the_default(tmp_path):
    assert loaded(tmp_path, None).spec.kubernetes == DEFAULT_VERSION


@pytest.mark.parametrize(("version", "warnings"), [("1.32", 0), (str(NEWEST_MODEL), 0), ("1.99", 1)])
def test_only_a_release_after_the_newest_model_is_warned_of(tmp_path, version, warnings):
    assert sum("Kubernetes" in warning for warning in loaded(tmp_path, version).warnings) == warnings


@pytest.mark.parametrize("version", ["latest", 1.4])
def test_what_is_no_version_is_refused(tmp_path, version):
    with pytest.raises(InputError, match="kubernetesVersion"):
        loaded(tmp_path, version)


def test_a_stateful_set_can_recreate_its_pods_only_in_a_release_that_has_the_strategy(tmp_path):
    deployment = small()["spec"]["workloads"]["objects"][0]
    spec = {key: deployment["spec"][key] for key in ("selector", "template")} | {"updateStrategy": {"type": "Recreate"}}
    stateful_set = deployment | {"kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}
    loaded(tmp_path, "1.38", stateful_set)
    with pytest.raises(InputError, match=r"1\.37 has no strategy Recreate"):
        loaded(tmp_path, None, stateful_set)


@pytest.mark.parametrize(
    ("kubelets", "expected"),
    [(["v1.32.9-eks-113cf36", "v1.33.5-gke.1080000"], KubernetesVersion(33)), (["fake", 7], None), ([], None)],
)
def test_a_snapshot_has_the_release_of_its_newest_kubelet(kubelets, expected):
    nodes = [{"kind": "Node", "status": {"nodeInfo": {"kubeletVersion": version}}} for version in kubelets]
    assert cluster_version(nodes) == expected


@pytest.mark.parametrize(
    ("image", "flags"),
    [
        ("example.com/cluster-autoscaler:v1.31.2", 5),
        ("example.com:1.2/cluster-autoscaler:v1.33.0@sha256:0123", 3),
        ("example.com/cluster-autoscaler:v1.34.0", 2),
        ("example.com/cluster-autoscaler:v1.35.0", 0),
        ("example.com/cluster-autoscaler:latest", 0),
        ("example.com/cluster-autoscaler", 0),
    ],
)
def test_the_tag_of_the_autoscalers_image_selects_its_defaults(image, flags):
    assert len(earlier_defaults(image)) == flags
