"""Say how each provider changes a node group."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.ecosystem.clouds import service_named
from stowplan_autoscaling.ecosystem.clouds.aws import AWS, EKS
from stowplan_autoscaling.ecosystem.clouds.azure import AKS
from stowplan_autoscaling.ecosystem.clouds.gcp import GKE
from stowplan_autoscaling.edits.edit import ObjectEdit

from .settings import changed_values, origin_of
from .steps import CLUSTER, KUBE_CONTEXT, LOCATION, RESOURCE_GROUP, Command, Note, SizeCheck, Step, Variable, command


def group_steps(edit: ObjectEdit) -> list[Step]:
    """Return the steps that make the edit of a node group."""
    origin = origin_of(edit)
    is_of_machines = any(name.startswith("Machine") for name in origin.ids)
    provider = _Machines if is_of_machines else _PROVIDERS.get(origin.service, _Group)
    return list(provider(edit).steps())


class _Group:
    """A group of a provider without a known command line."""

    def __init__(self, edit: ObjectEdit) -> None:
        self.origin, self.changed = origin_of(edit), changed_values(edit)
        self.name, self.service = self.origin.name, service_named(self.origin.service)
        self.old, self.new = (edit.old or edit.latest)["spec"], edit.latest["spec"]
        self.least = str(self.new.get("min"))
        self.most = Variable("MAX_NODES") if self.new.get("max") is None else str(self.new["max"])

    def steps(self) -> Iterator[Step]:
        if self.old.get("max") == 0:
            yield Note(f"Create the node group {self.name} again, with {self._instances}.")
        elif self.new.get("max") == 0:
            if self.origin.is_in_flags:
                yield Note(
                    f"First remove the Cluster Autoscaler's --nodes flag for {self.name}, by hand.", is_limit=True
                )
            yield from self.remove()
        else:
            if self.changed.keys() & {"min", "max"}:
                yield from self._change_bounds()
            if self.changed.keys() & {"instanceType", "capacityType"}:
                yield from self.replace()

    @property
    def _instances(self) -> str:
        return f"{self.new['capacityType']} instances of {self.new['instanceType']}"

    @property
    def size(self) -> int:
        """Return the number of nodes within the new bounds that is nearest to today's."""
        return int(max(self.new["min"], min(self.origin.nodes, self.new.get("max") or self.origin.nodes)))

    def _change_bounds(self) -> Iterator[Step]:
        if self.size < self.origin.nodes:
            yield Note(f"First drain and remove all but {self.size} of the nodes of {self.name}, as the run did.")
        # Where the service has an autoscaler, `resize` configures that one. It is off in a cluster that runs its own.
        if self.service.autoscaler_flags is None or not self.origin.has_own_autoscaler:
            yield from self.resize()
        elif not self.origin.is_in_flags:
            yield Note(
                f"The cluster runs its own autoscaler: set the bounds of {self.name} by hand, where its "
                "--node-group-auto-discovery finds them.",
                is_limit=True,
            )
        if self.origin.is_in_flags:
            # A snapshot does not say where the flag stands, and on AWS the first flag for a group wins over a second.
            flag = f"--nodes={self.least}:{self.most}:{self.origin.ids[0]}"
            yield Note(
                f"No patch or command completes the change of {self.name}: in the Cluster Autoscaler's Deployment, "
                f"change its flag to {flag}.",
                is_limit=True,
            )

    def resize(self) -> Iterator[Step]:
        bounds = " and ".join(f"{end} {self.changed[end]}" for end in ("min", "max") if end in self.changed)
        yield Note(f"Give {self.name} {bounds} in the tool that manages it.")

    def remove(self) -> Iterator[Step]:
        yield Note(f"Drain the nodes of {self.name}, and delete it in the tool that manages it.")

    def replace(self) -> Iterator[Step]:
        yield Note(f"Give {self.name} {self._instances} in the tool that manages it, and roll its nodes.")

    def recreate(self, limit: str, how: str) -> Iterator[Step]:
        """Yield notes alone: a snapshot lacks the networks, roles and disks that the new group needs."""
        yield Note(limit, is_limit=True)
        yield Note(
            f"Create a group with the bounds, labels and taints of {self.name}, using `{how}`. Then drain and delete "
            f"{self.name}. Pods that select it by its name need the new name."
        )

    def drain(self) -> Step:
        # The current context may be another cluster with a group of the same name.
        nodes = ("--context", KUBE_CONTEXT, "--selector", f"{self.service.group_label}={self.name}")
        return command("kubectl drain --ignore-daemonsets --delete-emptydir-data", *nodes)


class _Machines(_Group):
    def resize(self) -> Iterator[Step]:
        yield from super().resize()
        yield Note(f"They are the annotations that end in -min-size and -max-size on {self.origin.ids[0]}.")
        yield Note("On OpenShift, a MachineAutoscaler writes them.")


class _AutoScalingGroup(_Group):
    @property
    def region(self) -> list[str]:
        return ["--region", self.origin.region] if self.origin.region else []

    def resize(self) -> Iterator[Step]:
        if len(self.origin.ids) != 1:
            yield from super().resize()
            return
        if self.new.get("max") is not None:
            query = command(
                "aws autoscaling describe-auto-scaling-groups --auto-scaling-group-names",
                self.origin.ids[0],
                *self.region,
                "--query=AutoScalingGroups[0].DesiredCapacity",
                "--output=text",
            )
            yield SizeCheck(self.name, query, self.new["max"])
        group = ["--auto-scaling-group-name", self.origin.ids[0], *self.region]
        yield command(
            "aws autoscaling update-auto-scaling-group", *group, "--min-size", self.least, "--max-size", self.most
        )


class _Eks(_AutoScalingGroup):
    def _command(self, verb: str, *arguments: str) -> Command:
        return command(
            "aws eks", verb, "--cluster-name", CLUSTER, "--nodegroup-name", self.name, *self.region, *arguments
        )

    def resize(self) -> Iterator[Step]:
        sizes = [f"{end}Size={self.changed[end]}" for end in ("min", "max") if self.changed.get(end) is not None]
        if not sizes:
            yield Note(f"The snapshot does not hold the maximum of {self.name}.")
            return
        if self.size != self.origin.nodes:
            # EKS refuses bounds that exclude the desired size. The group may have grown since the snapshot.
            query = self._command("describe-nodegroup", "--query=nodegroup.scalingConfig.desiredSize", "--output=text")
            yield SizeCheck(self.name, query, self.size)
            sizes.append(f"desiredSize={self.size}")
        yield self._command("update-nodegroup-config", "--scaling-config", ",".join(sizes))

    def remove(self) -> Iterator[Step]:
        yield self.drain()
        yield self._command("delete-nodegroup")

    def replace(self) -> Iterator[Step]:
        terms = self.new["capacityType"].upper().replace("-", "_")
        how = f"aws eks create-nodegroup --instance-types {self.new['instanceType']} --capacity-type {terms}"
        if "capacityType" in self.changed:
            return self.recreate("EKS needs a new node group for another capacity type.", how)
        return self.recreate(
            "EKS needs a new node group for another type, unless a launch template names the type.", how
        )


class _Gke(_Group):
    def steps(self) -> Iterator[Step]:
        if self.origin.is_one_zone:
            yield Note(f"GKE has no settings for one zone of a node pool: plan nodepool/{self.name}.", is_limit=True)
        else:
            yield from super().steps()

    def _command(self, verb: str, *arguments: str | Variable) -> Step:
        return command(
            "gcloud container node-pools", verb, self.name, "--cluster", CLUSTER, "--location", LOCATION, *arguments
        )

    def resize(self) -> Iterator[Step]:
        yield Note("These bounds are per zone.")
        yield self._command("update", "--enable-autoscaling", "--min-nodes", self.least, "--max-nodes", self.most)
        if self.size > self.origin.nodes:
            yield Note("GKE does not add nodes only to reach a minimum: use `gcloud container clusters resize`.")

    def remove(self) -> Iterator[Step]:
        yield self.drain()
        yield self._command("delete")

    def replace(self) -> Iterator[Step]:
        if "capacityType" not in self.changed:
            yield self._command("update", "--machine-type", self.new["instanceType"])
            return
        how = f"gcloud container node-pools create --machine-type {self.new['instanceType']}"
        if self.new["capacityType"] == "spot":
            how += " --spot"
        yield from self.recreate("GKE needs a new node pool to turn Spot VMs on or off.", how)


class _Aks(_Group):
    def _command(self, verb: str, *arguments: str | Variable) -> Step:
        cluster = ("--resource-group", RESOURCE_GROUP, "--cluster-name", CLUSTER)
        return command("az aks nodepool", verb, *cluster, "--name", self.name, *arguments)

    def resize(self) -> Iterator[Step]:
        yield self._command(
            "update", "--update-cluster-autoscaler", "--min-count", self.least, "--max-count", self.most
        )

    def remove(self) -> Iterator[Step]:
        yield Note("AKS refuses to delete the last system node pool.")
        yield self.drain()
        yield self._command("delete")

    def replace(self) -> Iterator[Step]:
        priority = "Spot" if self.new["capacityType"] == "spot" else "Regular"
        how = f"az aks nodepool add --node-vm-size {self.new['instanceType']} --priority {priority}"
        if "capacityType" in self.changed:
            return self.recreate("AKS needs a new node pool for another priority, and a spot pool is a user pool.", how)
        return self.recreate("AKS needs a new node pool for another VM size; resizing in place is a preview.", how)


_PROVIDERS: Final[dict[str, type[_Group]]] = {
    AWS.title: _AutoScalingGroup,
    EKS.name: _Eks,
    GKE.name: _Gke,
    AKS.name: _Aks,
}
