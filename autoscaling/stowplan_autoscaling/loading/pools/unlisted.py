"""Find the pods that may get a node of an instance type which the table of rates lacks.

Without a catalog, no run can launch such a node, so it is no harm that these pods stay Pending.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Final

from stowplan_autoscaling.loading.changed_fields import workload_of
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, owner_of, template_of
from stowplan_autoscaling.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.prices.hardware import GPU_RESOURCES, TYPE_PREFIXES, Cloud, Hardware, cloud_of
from stowplan_autoscaling.prices.rates import cloud_rates
from stowplan_autoscaling.spec.gaps import new_gap
from stowplan_autoscaling.spec.recording import Gap
from stowplan_autoscaling.supply.karpenter.labels import ARCH, INSTANCE_TYPE, WELL_KNOWN
from stowplan_autoscaling.supply.karpenter.requirement import Requirement, one_of
from stowplan_autoscaling.supply.karpenter.requirements import Requirements
from stowplan_autoscaling.supply.pools import Pool
from stowplan_scheduler.objects import Pod, Taint
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.tolerations import find_untolerated_taint

from .selection import FAMILY_LABELS, satisfies

_NAME_LABELS: Final = (INSTANCE_TYPE, "/sku-name", *FAMILY_LABELS)
_OF_A_SIZE: Final = ("-cpu", "-memory", "-size")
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

    def lacking(self, asked: Requirements) -> str:
        """Return what the table lacks of the types that meet both the pool's and these requirements, or ""."""
        both = self.requirements.adding(asked)
        of_types = [rule for rule in both if _is_of_types(rule.key)]
        listed = _listed_values(self.cloud, self.prefix)
        naming = [rule for rule in of_types if rule.key.endswith(_NAME_LABELS) and not rule.complement]
        for rule in naming:
            for name in sorted(rule.values.difference(listed.get(rule.key, ()))):
                if self._may_meet(name, both):
                    return name
        for rule in of_types:
            if rule.tolerates_absence:
                continue
            if rule.key not in listed and rule.key.startswith(self.prefix) and asked.find(rule.key):
                return f"the label {rule.key}"
            if rule.key in listed and not naming and (value := _other_value(rule, listed[rule.key])):
                return value
        return ""

    def lacking_for(self, pod: Pod, *, has_types: bool) -> str:
        """Return what the table lacks to tell whether the pool takes a pod, or "". It may have none of its types."""
        if find_untolerated_taint(self.taints, pod.spec.tolerations) is not None:
            return ""
        for resource, amount in pod_requests(pod, use_status=False, pod_level=True).items():
            is_over_limit = resource in self.limits and amount > parse_quantity(self.limits[resource])
            is_of_no_type = has_types and "/" in resource and resource not in _DEVICES
            if is_over_limit or is_of_no_type:
                return ""
        for term in _terms_of(pod):
            asked = term.adding(self._devices_of(pod))
            if all(map(self._allows, asked)):
                lacking = self.lacking(asked if has_types else asked.adding(self.requirements))
                if lacking:
                    return lacking
        return ""

    def _allows(self, rule: Requirement) -> bool:
        if own := self.requirements.find(rule.key):
            return own.agrees(rule)
        return rule.tolerates_absence or rule.key in WELL_KNOWN or _is_of_types(rule.key)

    def _devices_of(self, pod: Pod) -> Iterator[Requirement]:
        for resource in pod_requests(pod, use_status=False, pod_level=True):
            if self.cloud == "aws" and resource in _AWS_DEVICES:
                label, *values = _AWS_DEVICES[resource]
                yield one_of(self.prefix + label, *values)

    def _may_meet(self, name: str, requirements: Requirements) -> bool:
        """Return whether a type or family meets requirements, as far as its name tells its labels."""
        example = f"{name}.large" if self.cloud == "aws" and "." not in name else name
        if cloud_of(example) != self.cloud:
            return self.cloud != "aws"
        shape = Hardware(name=example, cpus=0, memory=0, cloud=self.cloud)
        labels = shape.labels(self.prefix) | {ARCH: shape.arch}
        told = [rule for rule in requirements if rule.key in labels and not rule.key.endswith(_OF_A_SIZE)]
        return all(satisfies(labels, rule) for rule in told)


def unlisted_gaps(
    unlisted: Mapping[str, UnlistedTypes], pools: Sequence[Pool], objects: Sequence[Manifest]
) -> Iterator[Gap]:
    """Yield gaps for the workloads that a NodePool takes only with a type that the table lacks, if at all."""
    simulated = {pool.name: pool for pool in pools}
    workloads: dict[str, list[str]] = defaultdict(list)
    for manifest in objects if unlisted else ():
        template = template_of(manifest)
        if not template or owner_of(manifest) or manifest.kind == "DaemonSet":
            continue
        pod = pod_of({}, at(template, "spec"))
        for name, types in unlisted.items():
            pool = simulated.get(name)
            lacking = types.lacking_for(pod, has_types=pool is not None)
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
    for family in cloud_rates()[cloud].families:
        for name, shape in family.shapes.items():
            for key, value in {INSTANCE_TYPE: name, **shape.labels(prefix)}.items():
                values.setdefault(key, set()).add(value)
    return values
