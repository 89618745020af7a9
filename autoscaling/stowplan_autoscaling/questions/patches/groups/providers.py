"""Say how each provider changes a node group."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.edits.groups.settings import changed_values, is_restoration, origin_of
from stowplan_autoscaling.inputs.ecosystem.clouds import service_named
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import AWS, EKS, image_type
from stowplan_autoscaling.inputs.ecosystem.clouds.azure import AKS
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import DEFAULT_DISK, GKE, boot_disk_for
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.inputs.prices.hardware import is_arm

from .steps import (
    CLUSTER,
    KUBE_CONTEXT,
    LOCATION,
    RESOURCE_GROUP,
    Barrier,
    Command,
    Expansion,
    Guard,
    Note,
    Query,
    Step,
    Variable,
    Word,
    command,
)


def group_steps(edit: ObjectEdit) -> list[Step]:
    """Return the steps that make an edit of a node group, other than its removal."""
    return list(_group(edit).steps())


def removal_steps(edits: Sequence[ObjectEdit], *, adds_group: bool = False) -> Iterator[Step]:
    """Yield the steps that remove node groups. As in the run, none takes a node or a pod once the first is drained."""
    groups = list(map(_group, edits))
    for group in groups:
        yield from group.preconditions()
    if groups and len(groups) == groups[0].origin.groups and not adds_group:
        yield Note("No node group would be left: first add nodes that can take all pods.", is_limit=True)
    groups = [group for group in groups if group.has_commands]
    if not groups:
        return
    yield Barrier()
    for group in groups:
        yield from group.stop_growth()
    for group in groups:
        yield group.kubectl("cordon")
    for group in groups:
        yield group.kubectl("drain --ignore-daemonsets --delete-emptydir-data")
        yield from group.delete()


def _group(edit: ObjectEdit) -> _Group:
    origin = origin_of(edit)
    is_of_machines = any(name.startswith("Machine") for name in origin.ids)
    provider = _Machines if is_of_machines else _PROVIDERS.get(origin.service, _Group)
    return provider(edit)


class _Group:
    """A group of a provider without a known command line."""

    has_commands = False
    """Whether commands remove it."""

    def __init__(self, edit: ObjectEdit) -> None:
        self.origin, self.changed = origin_of(edit), changed_values(edit)
        self.name, self.service = self.origin.name, service_named(self.origin.service)
        self.old, self.new = (edit.old or edit.latest)["spec"], edit.latest["spec"]
        self.is_restored = is_restoration(edit)
        self.least = str(self.new.get("min"))
        self.most = Variable("MAX_NODES") if self.new.get("max") is None else str(self.new["max"])

    def steps(self) -> Iterator[Step]:
        if self.origin.is_new:
            yield from self._add()
            return
        if self.is_restored:
            yield from self._restore()
            return
        if self.changed.keys() & {"min", "max"}:
            if self.is_autoscaled:
                yield from self._change_bounds()
            else:
                yield Note(f"The snapshot shows no autoscaler for {self.name}. If one scales it, do not set its size.")
                yield from self.set_size()
        if self.changed.keys() & {"instanceType", "capacityType"}:
            yield from self.replace()
        if "kubelet" in self.changed:
            yield self._configure_kubelet()

    @property
    def is_autoscaled(self) -> bool:
        return "min" in self.old and not self.origin.is_fixed

    @property
    def takes_bounds(self) -> bool:
        """Return whether `resize` reaches the autoscaler. That of a service is off in a cluster that runs its own."""
        return self.service.autoscaler_flags is None or not self.origin.has_own_autoscaler

    @property
    def type_flag(self) -> str:
        """Return the flag that the provider's command needs to create a group of the new type, or ""."""
        return ""

    def _add(self) -> Iterator[Step]:
        """Yield notes alone: a snapshot lacks the networks, roles and disks that the new group needs."""
        size = f"a minimum of {self.least} and a maximum of {self.most}" if self.is_autoscaled else f"{self.most} nodes"
        text = f"Create the node group {self.name} with {self._instances}, and {size} in all zones together."
        yield Note(text, is_limit=True)
        if self.type_flag:
            yield Note(f"Its instance type needs `{self.type_flag}`.")
        if zones := self.new.get("zones"):
            yield Note(f"Its zones are {', '.join(zones)}.")
        for key, value in self.new.get("labels", {}).items():
            yield Note(f"Give it the label {key}={value}.")
        for taint in self.new.get("taints", ()):
            yield Note(f"Give it the taint {taint['key']}={taint['value']}:{taint['effect']}.")
        if "kubelet" in self.new:
            yield self._configure_kubelet()
        if self.is_autoscaled and self.origin.has_own_autoscaler:
            yield Note("Let the Cluster Autoscaler find it, by its auto-discovery or by a --nodes flag.")

    def _configure_kubelet(self) -> Note:
        settings = ", ".join(f"{leaf.shown}={leaf.new}" for leaf in changed_leaves({}, self.new["kubelet"]))
        return Note(
            f"Give the kubelet of {self.name} {settings} in the tool that manages it, if its provider allows that. "
            "Only new nodes get them.",
            is_limit=True,
        )

    def _restore(self) -> Iterator[Step]:
        """Undo a removal, which may have stopped half-way."""
        size = f"{self.origin.nodes} nodes"
        if self.is_autoscaled:
            size = f"a minimum of {self.least} and a maximum of {self.new.get('max') or 'its former size'}"
        if self.origin.zones:
            size += " per zone"
        has_commands = self.has_commands and self.takes_bounds and not self.origin.is_in_flags
        noun = "system node pool" if self.origin.is_system else "node group"
        text = f"Create the {noun} {self.name} again if it was deleted, with {self._instances} and {size}."
        yield Note(text, is_limit=not has_commands)
        if has_commands and self.is_autoscaled:
            yield from self.resume_growth()
        if self.has_commands:
            yield self.kubectl("uncordon")

    @property
    def _instances(self) -> str:
        return f"{self.new['capacityType']} instances of {self.new['instanceType']}"

    @property
    def is_too_large(self) -> bool:
        """Return whether the snapshot has more of its nodes than the new maximum allows, in any zone."""
        sizes = self.origin.zone_sizes or (self.origin.nodes,)
        return self.changed.get("max") is not None and max(sizes) > self.new["max"]

    def _change_bounds(self) -> Iterator[Step]:
        if self.takes_bounds:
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

    def size_check(self, query: Command) -> Iterator[Step]:
        """Stop before the provider shrinks the group without a drain. It may have grown since the snapshot."""
        yield Query("size", query)
        reason = f"A maximum of {self.most} would cut {self.name} without regard to PodDisruptionBudgets."
        remedy = "Drain and remove the other nodes first, or plan again with a new snapshot."
        yield Guard(f'"$size" -le {self.most}', f"{reason} {remedy}", is_known_to_stop=self.is_too_large)

    def resize(self) -> Iterator[Step]:
        bounds = " and ".join(f"{end} {self.changed[end]}" for end in ("min", "max") if end in self.changed)
        if self.is_too_large:
            yield Note(f"First drain and remove all but {self.most} of the nodes of {self.name}, as the run did.")
        yield Note(f"Give {self.name} {bounds} in the tool that manages it.", is_limit=True)

    def set_size(self) -> Iterator[Step]:
        """Give another size to a group that no autoscaler scales."""
        if self.is_too_large:
            yield Note(f"First drain and remove all but {self.most} of the nodes of {self.name}, as the run did.")
        yield Note(f"Give {self.name} a size of {self.most} in the tool that manages it.", is_limit=True)

    def replace(self) -> Iterator[Step]:
        yield Note(
            f"Give {self.name} {self._instances} in the tool that manages it, and roll its nodes.", is_limit=True
        )

    def preconditions(self) -> Iterator[Step]:
        """Yield what has to be done by hand for a removal."""
        if self.origin.is_in_flags:
            yield Note(f"First remove the Cluster Autoscaler's --nodes flag for {self.name}, by hand.", is_limit=True)
        elif self.is_autoscaled and not self.takes_bounds:
            yield Note(
                f"First take {self.name} out of the Cluster Autoscaler's auto-discovery, by hand.", is_limit=True
            )
        if not self.has_commands:
            yield Note(
                f"Stop the autoscaler from growing {self.name}, then drain its nodes, and delete it in the tool that "
                "manages it.",
                is_limit=True,
            )

    def stop_growth(self) -> Iterator[Step]:
        """Keep the autoscaler from adding nodes for the evicted pods, which the deletion would remove too."""
        yield from ()

    def resume_growth(self) -> Iterator[Step]:
        yield from self.resize()

    def delete(self) -> Iterator[Step]:
        yield from ()

    def recreate(self, limit: str, how: str) -> Iterator[Step]:
        """Yield notes alone: a snapshot lacks the networks, roles and disks that the new group needs."""
        how = f"{how} {self.type_flag}".strip()
        yield Note(limit, is_limit=True)
        yield Note(
            f"Create a group with the bounds, labels and taints of {self.name}, using `{how}`. Then stop the "
            f"autoscaler from growing {self.name}, drain it and delete it. Pods that select it by its name need the "
            "new name."
        )

    def kubectl(self, verb: str) -> Step:
        # The current context may be another cluster with a group of the same name.
        nodes = ("--context", KUBE_CONTEXT, "--selector", f"{self.service.group_label}={self.name}")
        return command(f"kubectl {verb}", *nodes)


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
            yield from self.size_check(query)
        group = ["--auto-scaling-group-name", self.origin.ids[0], *self.region]
        yield command(
            "aws autoscaling update-auto-scaling-group", *group, "--min-size", self.least, "--max-size", self.most
        )


class _Eks(_AutoScalingGroup):
    has_commands = True

    def _command(self, verb: str, *arguments: Word) -> Command:
        return command(
            f"aws eks {verb}", "--cluster-name", CLUSTER, "--nodegroup-name", self.name, *self.region, *arguments
        )

    @property
    def _desired_size(self) -> Command:
        return self._setting("desiredSize")

    def _setting(self, name: str) -> Command:
        return self._command("describe-nodegroup", f"--query=nodegroup.scalingConfig.{name}", "--output=text")

    def _scale(self, sizes: Word) -> Iterator[Step]:
        yield self._command("update-nodegroup-config", "--scaling-config", sizes)
        # The update returns before it is in force.
        yield self._command("wait nodegroup-active")

    def resize(self) -> Iterator[Step]:
        sizes = [f"{end}Size={self.changed[end]}" for end in ("min", "max") if self.changed.get(end) is not None]
        if not sizes:
            yield Note(f"The snapshot does not hold the maximum of {self.name}.", is_limit=True)
            return
        # EKS refuses bounds that exclude the desired size, which may have changed since the snapshot.
        is_min_higher = self.new["min"] > self.old["min"]
        if self.changed.get("max") is not None and (self.old["max"] is None or self.new["max"] < self.old["max"]):
            yield from self.size_check(self._desired_size)
        elif is_min_higher:
            yield Query("size", self._desired_size)
        bounds = ",".join(sizes)
        if is_min_higher:
            yield from self._scale(
                Expansion(f'{bounds}$([ "$size" -ge {self.least} ] || echo ,desiredSize={self.least})')
            )
        else:
            yield from self._scale(bounds)

    def set_size(self) -> Iterator[Step]:
        size = self.most
        yield Query("size", self._desired_size)
        yield Guard(
            f'"$size" -le {size}',
            f"A size of {size} would cut {self.name} without regard to PodDisruptionBudgets. Drain and remove the "
            f"other nodes first, which needs a minSize of at most {size}.",
            is_known_to_stop=self.is_too_large,
        )
        yield Note("A bound moves only if it excludes the size. Keep this output: a snapshot does not show the bounds.")
        yield self._command("describe-nodegroup", "--query=nodegroup.scalingConfig")
        yield Query("min", self._setting("minSize"))
        yield Query("max", self._setting("maxSize"))
        bounds = f"minSize=$((min < {size} ? min : {size})),maxSize=$((max > {size} ? max : {size}))"
        yield from self._scale(Expansion(f"{bounds},desiredSize={size}"))

    def stop_growth(self) -> Iterator[Step]:
        if self.is_autoscaled:
            # The minimum keeps the autoscaler from removing a drained node and adding another. No maximum is below 1.
            yield Query("size", self._desired_size)
            yield from self._scale(Expansion("minSize=$size,maxSize=$((size > 0 ? size : 1))"))

    def resume_growth(self) -> Iterator[Step]:
        if isinstance(self.most, Variable):
            yield from self._scale(Expansion(f"minSize={self.least},maxSize=${{{self.most.name}:?}}"))
        else:
            yield from self._scale(f"minSize={self.least},maxSize={self.most}")

    def delete(self) -> Iterator[Step]:
        yield self._command("delete-nodegroup")

    @property
    def type_flag(self) -> str:
        name = self.new["instanceType"]
        image = image_type(name, self.origin.os_image, is_arm=is_arm(name))
        return f"--ami-type {image}" if image else ""

    def replace(self) -> Iterator[Step]:
        terms = self.new["capacityType"].upper().replace("-", "_")
        how = f"aws eks create-nodegroup --instance-types {self.new['instanceType']} --capacity-type {terms}"
        if "capacityType" in self.changed:
            return self.recreate("EKS needs a new node group for another capacity type.", how)
        return self.recreate(
            "EKS needs a new node group for another type, unless a launch template names the type.", how
        )


class _Gke(_Group):
    has_commands = True

    def _command(self, verb: str, *arguments: Word) -> Command:
        return command(
            "gcloud container node-pools", verb, self.name, "--cluster", CLUSTER, "--location", LOCATION, *arguments
        )

    def resize(self) -> Iterator[Step]:
        yield Query("total", self._command("describe", "--format=value(autoscaling.totalMaxNodeCount)"))
        yield Guard(
            '-z "$total"',
            f"{self.name} has limits for all zones together, and the run had them per zone. GKE refuses a mix: "
            "set --total-min-nodes and --total-max-nodes instead.",
        )
        yield Note("These bounds are per zone.")
        yield self._bounds
        if self.is_too_large:
            text = f"GKE does not shrink {self.name} to its maximum: drain and remove the other nodes, as the run did."
            yield Note(text, is_limit=True)
        if "min" in self.changed and min(self.origin.zone_sizes or (self.origin.nodes,)) < self.new["min"]:
            text = f"GKE adds no nodes only to reach the minimum of {self.name}"
            yield Note(f"{text}: use `gcloud container clusters resize`.", is_limit=True)

    def set_size(self) -> Iterator[Step]:
        yield Note("This size is per zone.")
        pool = ("--node-pool", self.name, "--location", LOCATION)
        yield command("gcloud container clusters resize", CLUSTER, *pool, "--num-nodes", self.most, "--quiet")

    def stop_growth(self) -> Iterator[Step]:
        if self.is_autoscaled and self.takes_bounds:
            yield Note("Keep this output for the undo: a snapshot does not show total limits.")
            yield self._command("describe", "--format=yaml(autoscaling)")
            yield self._command("update", "--no-enable-autoscaling")

    def resume_growth(self) -> Iterator[Step]:
        yield Note(
            "These bounds are per zone. If the removal printed total limits, set those instead, with "
            "--total-min-nodes and --total-max-nodes."
        )
        yield self._bounds

    @property
    def _bounds(self) -> Command:
        return self._command("update", "--enable-autoscaling", "--min-nodes", self.least, "--max-nodes", self.most)

    def delete(self) -> Iterator[Step]:
        # Without a terminal, gcloud would refuse after the drain.
        yield self._command("delete", "--quiet")

    @property
    def type_flag(self) -> str:
        disk = boot_disk_for(self.new["instanceType"], self.origin.boot_disk)
        return "" if disk == DEFAULT_DISK else f"--disk-type {disk}"

    def replace(self) -> Iterator[Step]:
        if "capacityType" not in self.changed:
            old, new = (boot_disk_for(side["instanceType"], self.origin.boot_disk) for side in (self.old, self.new))
            disk = () if new == old else ("--disk-type", new)
            yield self._command("update", "--machine-type", self.new["instanceType"], *disk)
            return
        how = f"gcloud container node-pools create --machine-type {self.new['instanceType']}"
        if self.new["capacityType"] == "spot":
            how += " --spot"
        yield from self.recreate("GKE needs a new node pool to turn Spot VMs on or off.", how)


class _Aks(_Group):
    has_commands = True

    def _command(self, verb: str, *arguments: Word) -> Command:
        cluster = ("--resource-group", RESOURCE_GROUP, "--cluster-name", CLUSTER)
        return command("az aks nodepool", verb, *cluster, "--name", self.name, *arguments)

    def resize(self) -> Iterator[Step]:
        if self.changed.get("max") is not None:
            yield from self.size_check(self._command("show", "--query=count", "--output=tsv"))
        yield self._bounds("--update-cluster-autoscaler")

    def set_size(self) -> Iterator[Step]:
        yield self._command("scale", "--node-count", self.most)

    def _bounds(self, flag: str) -> Command:
        return self._command("update", flag, "--min-count", self.least, "--max-count", self.most)

    def stop_growth(self) -> Iterator[Step]:
        if self.is_autoscaled and self.takes_bounds:
            yield self._command("update", "--disable-cluster-autoscaler")

    def resume_growth(self) -> Iterator[Step]:
        yield self._bounds("--enable-cluster-autoscaler")

    def delete(self) -> Iterator[Step]:
        yield self._command("delete")

    def replace(self) -> Iterator[Step]:
        priority = "Spot" if self.new["capacityType"] == "spot" else "Regular"
        how = f"az aks nodepool add --node-vm-size {self.new['instanceType']} --priority {priority}"
        if self.origin.is_system:
            how += " --mode System"
        if "capacityType" in self.changed:
            return self.recreate("AKS needs a new node pool for another priority, and a spot pool is a user pool.", how)
        return self.recreate("AKS needs a new node pool for another VM size; resizing in place is a preview.", how)


_PROVIDERS: Final[dict[str, type[_Group]]] = {
    AWS.title: _AutoScalingGroup,
    EKS.name: _Eks,
    GKE.name: _Gke,
    AKS.name: _Aks,
}
