"""Find the pods that may get a node of an instance type which the table of rates lacks.

Without a catalog, no run can launch such a node, so it is no harm that these pods stay Pending.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Final

from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.inputs.prices.hardware import GPU_RESOURCES, TYPE_PREFIXES, Cloud, Hardware, cloud_of
from stowplan_autoscaling.inputs.prices.rates import cloud_rates, family_of_type
from stowplan_autoscaling.inputs.prices.reservations import MIB
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.supply.karpenter.labels import ARCH, INSTANCE_TYPE, WELL_KNOWN, ZONE
from stowplan_autoscaling.supply.karpenter.requirement import Requirement, one_of
from stowplan_autoscaling.supply.karpenter.requirements import Requirements
from stowplan_autoscaling.supply.pools import Pool
from stowplan_scheduler.objects import Pod, Taint
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.tolerations import find_untolerated_taint

from .selection import FAMILY_LABELS

_NAME_LABELS: Final = (INSTANCE_TYPE, "/sku-name", *FAMILY_LABELS)
_WITH_GPUS: Final = ("g", "gr", "p")
_WITH_USUAL_MEMORY: Final = frozenset({"c", "m", "r", "t"})
_WITH_MOST_CORES: Final = "u"
"""These are instance categories of AWS."""
_NEURON: Final = ("category", "inf", "trn")
_AWS_DEVICES: Final = {
    "aws.amazon.com/neuron": _NEURON,
    "aws.amazon.com/neuroncore": _NEURON,
    "aws.amazon.com/neurondevice": _NEURON,
    "amd.com/gpu": ("family", "g4ad"),
}
"""The resources that no built-in type has, each with a label and its values on the types that do."""
_DEVICES: Final = frozenset({*_AWS_DEVICES, *GPU_RESOURCES, "vpc.amazonaws.com/efa"})


@dataclass(frozen=True, slots=True, kw_only=True)
class UnlistedTypes:
    """The types that a NodePool allows beyond the table. `prefix` is that of its provider's labels."""

    requirements: Requirements
    taints: tuple[Taint, ...]
    limits: Mapping[str, str]
    cloud: Cloud
    prefix: str

    def lacking(self, asked: Requirements) -> Iterator[tuple[str, Requirements]]:
        """Yield what the table lacks of the types that meet the pool's and these requirements, with their labels."""
        both = self.requirements.adding(asked)
        of_types = [rule for rule in both if _is_of_types(rule.key)]
        listed = _listed_values(self.cloud, self.prefix)
        naming = [rule for rule in of_types if rule.key.endswith(_NAME_LABELS) and not rule.complement]
        for rule in naming:
            for name in sorted(rule.values.difference(listed.get(rule.key, ()))):
                labels = self._labels_of(name)
                if labels is not None and all(both.get(key).has(value) for key, value in labels.items()):
                    yield name, both.adding(Requirements.of_labels(labels))
        for rule in of_types:
            if rule.tolerates_absence:
                continue
            if rule.key not in listed and rule.key.startswith(self.prefix) and asked.find(rule.key):
                yield f"the label {rule.key}", both
            if rule.key in listed and not naming and (value := _other_value(rule, listed[rule.key])):
                yield value, both

    def lacking_for(self, pod: Pod, pool: Pool | None) -> str:
        """Return what the table lacks to tell whether the pool takes a pod, or "". Without a type, `pool` is None."""
        if find_untolerated_taint(self.taints, pod.spec.tolerations) is not None:
            return ""
        requests = pod_requests(pod, use_status=False, pod_level=True)
        for resource, amount in requests.items():
            is_over_limit = resource in self.limits and amount > parse_quantity(self.limits[resource])
            is_of_no_type = pool is not None and "/" in resource and resource not in _DEVICES
            if is_over_limit or is_of_no_type:
                return ""
        for term in _terms_of(pod):
            asked = term.adding(self._devices_of(requests))
            has_zone = pool is None or any(map(asked.get(ZONE).has, pool.spec.zones))
            if has_zone and all(map(self._allows, asked)):
                for words, labels in self.lacking(asked if pool else asked.adding(self.requirements)):
                    if self._may_hold(labels, requests):
                        return words
        return ""

    def _allows(self, rule: Requirement) -> bool:
        if own := self.requirements.find(rule.key):
            return own.agrees(rule)
        return rule.tolerates_absence or rule.key in WELL_KNOWN or _is_of_types(rule.key)

    def _devices_of(self, requests: Mapping[str, int]) -> Iterator[Requirement]:
        for resource in requests:
            if self.cloud == "aws" and resource in _AWS_DEVICES:
                label, *values = _AWS_DEVICES[resource]
                yield one_of(self.prefix + label, *values)

    def _labels_of(self, name: str) -> dict[str, str] | None:
        """Return the labels that the name of a type or family tells, or None if AWS can have no such name."""
        example = f"{name}.large" if self.cloud == "aws" and "." not in name else name
        if cloud_of(example) != self.cloud:
            return None if self.cloud == "aws" else {}
        if self.cloud == "aws" and family_of_type(name) and "metal" not in name:
            # The table has all other sizes of its families.
            return None
        shape = Hardware(name=example, cpus=0, memory=0, cloud=self.cloud)
        untold = ("-cpu", "-memory") if example == name else ("-cpu", "-memory", "-size")
        labels = shape.labels(self.prefix) | {ARCH: shape.arch}
        return {key: value for key, value in labels.items() if not key.endswith(untold)}

    def _may_hold(self, labels: Requirements, requests: Mapping[str, int]) -> bool:
        """Return whether a type with such labels may hold a pod. On AWS, the built-in ones of its size show that."""
        category = labels.get(f"{self.prefix}category")
        if self.cloud != "aws" or category.has(_WITH_MOST_CORES):
            return True
        if requests.get("nvidia.com/gpu") and not any(map(category.has, _WITH_GPUS)):
            return False
        listed = _listed_values(self.cloud, self.prefix)
        sizes = labels.get(f"{self.prefix}cpu"), labels.get(f"{self.prefix}size")
        rules = [rule for rule in sizes if not _other_value(rule, listed[rule.key])]
        cpu, memory = requests.get("cpu", 0), 0
        if not category.complement and category.values <= _WITH_USUAL_MEMORY:
            rules.append(category)
            memory = requests.get("memory", 0)
        peers = [
            shape
            for shape, own in _listed_types(self.cloud, self.prefix)
            if all(rule.has(own[rule.key]) for rule in rules)
        ]
        return not peers or any(peer.cpus * NANOS > cpu and peer.memory * MIB > memory for peer in peers)


def unlisted_gaps(
    unlisted: Mapping[str, UnlistedTypes], pools: Sequence[Pool], objects: Sequence[Manifest]
) -> Iterator[Gap]:
    """Yield gaps for the workloads that a NodePool takes only with a type that the table lacks, if at all."""
    simulated = {pool.name: pool for pool in pools}
    workloads: dict[str, list[str]] = defaultdict(list)
    for manifest in objects if unlisted else ():
        template = manifest.template
        if not template or manifest.owner or manifest.kind == "DaemonSet":
            continue
        pod = pod_of({}, at(template, "spec"))
        for name, types in unlisted.items():
            pool = simulated.get(name)
            lacking = types.lacking_for(pod, pool)
            if lacking and (pool is None or problem_of(pod, pool)):
                workloads[lacking].append(workload_of(manifest))
                break
    for lacking, names in workloads.items():
        yield new_gap("type-not-known", f"the built-in instance types lack {lacking}", workloads=sorted(names))


def _is_of_types(key: str) -> bool:
    return key == INSTANCE_TYPE or key.startswith(TYPE_PREFIXES)


def _other_value(rule: Requirement, listed: set[str]) -> str:
    """Return the words for a required value that no built-in type has, or "". One in the wrong case is a typo."""
    label = rule.key.rpartition("/")[2]
    if rule.complement:
        return "" if any(map(rule.has, listed)) else f"the required {label}"
    known = set(map(str.lower, listed))
    return next((f"the {label} {value}" for value in sorted(rule.values) if value.lower() not in known), "")


def _terms_of(pod: Pod) -> list[Requirements]:
    """Return the alternatives of a pod's required node affinity, each with its node selector."""
    selector = Requirements.of_labels(pod.spec.node_selector or {})
    affinity = pod.spec.affinity.node_affinity if pod.spec.affinity else None
    required = affinity.required_during_scheduling_ignored_during_execution if affinity else None
    if required is None:
        return [selector]
    terms = required.node_selector_terms
    return [selector.adding(Requirements.of_expressions(term.match_expressions)) for term in terms]


@cache
def _listed_values(cloud: Cloud, prefix: str) -> Mapping[str, set[str]]:
    """Return the values that each label has among a cloud's built-in types."""
    values: dict[str, set[str]] = {}
    for shape, labels in _listed_types(cloud, prefix):
        for key, value in {INSTANCE_TYPE: shape.name, **labels}.items():
            values.setdefault(key, set()).add(value)
    return values


@cache
def _listed_types(cloud: Cloud, prefix: str) -> Sequence[tuple[Hardware, Mapping[str, str]]]:
    """Return a cloud's built-in types, each with its labels."""
    shapes = [shape for family in cloud_rates()[cloud].families for shape in family.shapes.values()]
    return [(shape, shape.labels(prefix)) for shape in shapes]
