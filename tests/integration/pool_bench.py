"""A control plane with kwok, for tests of live node pools.

with pool_bench(rig, kwok, repository, folder) as bench, bench.operator(folder) as operator:
    bench.pools.create("web", mode="Kwok", max=5)
    bench.wait(operator, "web", Ready="True")
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from integration.accounts import kubeconfig_of
from integration.control_plane import CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.crds import wait_until_served
from integration.kube_api import KubeApi, Manifest, sure
from integration.kubectl import Kubectl
from integration.operator_process import NAMESPACE, OperatorProcess, Profiles
from live.peers import Peers
from stowplan_operator.api.pool_rights import KWOK_POOLS, POOL_DRAINS
from stowplan_operator.api.rights import Right
from stowplan_operator.resources.definitions import KINDS

ACCOUNT: Final = "stowplan-operator"
KWOK_OPTIONS: Final = ("--allow-kwok-pools", "--no-kwok-taint", "--pool-scan-interval", "1s")
RBAC: Final = "rbac.authorization.k8s.io"


def pool_manifest(name: str, **spec: Any) -> Manifest:
    """A NodePool of 4-core nodes at 0.20 per hour that gives up unneeded nodes after a second."""
    defaults = {
        "machines": [{"name": "m-4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.20"}],
        "autoscaling": {"scaleDownUnneededTime": "1s", "scaleDownDelayAfterAdd": "1s"},
        "disruption": {"budgets": [{"nodes": "100%"}]},
    }
    return {
        "apiVersion": "stowplan.io/v1alpha1",
        "kind": "NodePool",
        "metadata": {"name": name},
        "spec": defaults | spec,
    }


def grant(api: KubeApi, name: str, rights: Sequence[Right]) -> None:
    """Give the operator's ServiceAccount exactly these permissions too, in the whole cluster."""
    rules = [
        {
            "apiGroups": [each.group],
            "resources": ["/".join(filter(None, (each.resource, each.subresource)))],
            "verbs": [each.verb],
            "resourceNames": [each.name] if each.name else [],
        }
        for each in rights
    ]
    head = {"apiVersion": f"{RBAC}/v1", "metadata": {"name": name}}
    sure(api.create({**head, "kind": "ClusterRole", "rules": rules}))
    subject = {"kind": "ServiceAccount", "name": ACCOUNT, "namespace": NAMESPACE}
    role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": name}
    sure(api.create({**head, "kind": "ClusterRoleBinding", "subjects": [subject], "roleRef": role}))


def grant_pool_rights(api: KubeApi) -> None:
    """What mode Kwok needs."""
    grant(api, "kwok-pools", (*POOL_DRAINS, *KWOK_POOLS))


class Pools(Profiles):
    """The NodePools of a control plane."""

    def create(self, name: str, **spec: Any) -> Manifest:
        """See `pool_manifest`."""
        return sure(self._api.create(pool_manifest(name, **spec)))

    def names(self) -> set[str]:
        return {each["metadata"]["name"] for each in self._api.all("stowplan.io/v1alpha1", "NodePool", "")}

    def status(self, name: str) -> Manifest:
        return self.read(name).get("status", {})

    def nodes(self, name: str) -> list[Manifest]:
        """The nodes with the pool's label."""
        return sure(self._api.request("GET", f"/api/v1/nodes?labelSelector=stowplan.io/node-pool={name}"))["items"]

    def events(self, name: str) -> list[tuple[str, str]]:
        """Reason and note."""
        found = self._api.all("events.k8s.io/v1", "Event", "default")
        about = [each for each in found if {"kind": "NodePool", "name": name}.items() <= each["regarding"].items()]
        return [(each["reason"], each.get("note", "")) for each in about]

    @staticmethod
    def _manifest(name: str, spec: dict[str, Any] | None = None) -> Manifest:
        return {"apiVersion": "stowplan.io/v1alpha1", "kind": "NodePool", "metadata": {"name": name}}


class PoolBench:
    """What tests of pools share. The operator runs with its ServiceAccount's token."""

    def __init__(self, plane: ControlPlane, kubeconfig: Path) -> None:
        self.plane = plane
        self.kubeconfig = kubeconfig
        self.api = plane.api
        self.kubectl = Kubectl(plane)
        self.pools = Pools(self.api)

    def operator(self, folder: Path, label: str = "operator", options: Sequence[str] = ()) -> OperatorProcess:
        """One that is not started yet. It allows untainted Kwok pools and scans every second."""
        options = (*KWOK_OPTIONS, *options)
        return OperatorProcess(self.plane, folder, kubeconfig=self.kubeconfig, label=label, options=options)

    def wait(self, operator: OperatorProcess, name: str, **expected: str) -> None:
        """Until a pool's conditions are as in `Profiles.shows`."""
        try:
            operator.until(lambda: self.pools.shows(name, **expected), f"{name} shows {expected}")
        except Exception as error:
            raise AssertionError(f"{error}\n{self.pools.status(name)}") from error

    def wait_figures(self, operator: OperatorProcess, name: str, **expected: Any) -> None:
        """Until a pool's status has these fields."""
        try:
            operator.until(lambda: expected.items() <= self.pools.status(name).items(), f"{name} has {expected}")
        except Exception as error:
            raise AssertionError(f"{error}\n{self.pools.status(name)}") from error


@contextlib.contextmanager
def pool_bench(
    rig: Path, kwok: Path, repository: Path, folder: Path, flags=None, certificates=None
) -> Iterator[PoolBench]:
    """API server, controllers, kube-scheduler and kwok, with the shipped manifests and the role for mode Kwok."""
    with (
        ControlPlane(rig, folder, components=(CONTROLLER_MANAGER, SCHEDULER), flags=flags or {}) as plane,
        Peers(plane, kwok.parent, certificates) as peers,
    ):
        peers.start_kwok()
        kubectl = Kubectl(plane)
        kubectl("apply", "--kustomize", str(repository / "deploy" / "kustomize" / "default"))
        # There is no image: the operator runs as a process.
        kubectl("delete", "deployment/stowplan-operator", "--namespace", NAMESPACE)
        bench = PoolBench(plane, kubeconfig_of(plane, ACCOUNT, NAMESPACE, folder))
        bench.peers = peers
        with contextlib.closing(bench.api):
            for kind in KINDS:
                wait_until_served(bench.api, kind)
            grant_pool_rights(bench.api)
            yield bench
