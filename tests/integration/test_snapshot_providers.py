"""A snapshot of a real API server has a provider's scheduler object, and a role from before that still works."""

from pathlib import Path

import pytest
import yaml

from gitops.definitions import wait_established
from integration.accounts import kubeconfig_of
from integration.control_plane import ControlPlane
from integration.crds import schemaless
from integration.kubectl import Kubectl
from integration.operator_bench import until
from integration.scheduling_load import create_all, node
from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers
from stowplan_operator.handlers.simulations.runner.live import live_sources
from stowplan_operator.handlers.simulations.runner.messages import Live
from support.provider_settings import aks, openshift, packing

pytestmark = [pytest.mark.rig, pytest.mark.slow]

RBAC = Path(__file__).parents[2] / "deploy/kustomize/components/live-simulations/rbac.yaml"


def test_the_shipped_role_reads_the_scheduler_and_an_older_one_only_warns(rig, tmp_path):
    settings = [aks(packing()), openshift("NoScoring")]
    (role,) = (
        found
        for found in yaml.safe_load_all(RBAC.read_text())
        if found["kind"] == "ClusterRole" and found["metadata"]["name"] == "stowplan-snapshots"
    )
    rules = [rule for rule in role["rules"] if rule["apiGroups"][0] not in {"aks.azure.com", "config.openshift.io"}]
    definitions = [schemaless(setting["apiVersion"], setting["kind"], "Cluster") for setting in settings]
    older = {**role, "metadata": {"name": "older"}, "rules": rules}
    (tmp_path / "first.yaml").write_text(yaml.safe_dump_all([*definitions, role, older]))
    (tmp_path / "settings.yaml").write_text(yaml.safe_dump_all(settings))
    with ControlPlane(rig, tmp_path, components=()) as plane:
        kubectl = Kubectl(plane)
        kubectl("apply", "-f", "first.yaml")
        for name in ("older", "stowplan-snapshots"):
            kubectl("create", "serviceaccount", name)
            kubectl("create", "clusterrolebinding", name, f"--clusterrole={name}", f"--serviceaccount=default:{name}")
        wait_established(kubectl)
        kubectl("apply", "-f", "settings.yaml")
        create_all(plane, [node("alpha", cpu="4", memory="8Gi")])

        def read_as(name):
            account = f"--as=system:serviceaccount:default:{name}"
            until(lambda: not plane.kubectl("auth", "can-i", "list", "pods", account).returncode, "the role is bound")
            live = Live(kubeconfig=str(kubeconfig_of(plane, name, "default", tmp_path)))
            cluster = live_sources("now", {"duration": "5m"}, live, tmp_path, {}).read_cluster()
            return cluster.objects, " ".join(cluster.warnings)

        objects, warnings = read_as("stowplan-snapshots")
        assert running_schedulers(objects, {}).profiles == {"default-scheduler": packing()}
        assert [value["spec"] for value in objects if value["kind"] == "Scheduler"] == [{"profile": "NoScoring"}]
        assert "RBAC" not in warnings
        assert "forbids listing schedulerconfigurations.aks.azure.com, schedulers.config" in read_as("older")[1]
