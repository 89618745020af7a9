"""Decide whether a workload belongs to an operator's resource that none of its owner references names.

A snapshot lacks the objects between the two, such as a StrimziPodSet, so their references cannot be followed.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries, template_in
from stowplan_autoscaling.cosim.loading.workloads.managers import managers_of
from stowplan_autoscaling.inputs.leaves import Object

from .operated import containers_with
from .resource_parts import parts_of


class _Claim(NamedTuple):
    """The evidence that a resource makes a workload. A greater one is better."""

    is_referenced: bool = False
    shared_labels: int = 0
    name_length: int = 0


def claimed_by(resource: Object, workloads: Sequence[Object], deployed: Sequence[Object]) -> list[Object]:
    """Return the workloads that a resource both names and sizes, and to which no deployed one has as good a claim."""
    rivals = [other for other in deployed if Identity.of(other) != Identity.of(resource)]
    found = []
    for workload in workloads:
        claim = _claim(resource, workload)
        if claim is not None and not claim.is_referenced:
            rival_claims = (_claim(rival, workload) for rival in rivals)
            if all(other is None or other < claim for other in rival_claims):
                found.append(workload)
    # The pods of a pool broker-large also have the name of the pool broker, and the base may lack that pool.
    forms = {(Identity.of(workload).namespace, Identity.of(workload).name.count("-")) for workload in found}
    return found if len(forms) == 1 else []


def _claim(resource: Object, workload: Object) -> _Claim | None:
    own, its = Identity.of(resource), Identity.of(workload)
    if dig(resource, "metadata", "namespace") and own.namespace != its.namespace:
        return None
    if its.kind == "StatefulSet" and its.name == own.name and not any(managers_of(workload)):
        # Not every operator leaves a reference.
        return _Claim() if _sizes(resource, workload) else None
    domain = _domain(own.group)
    for reference in entries(workload["metadata"], "ownerReferences"):
        owner = str(reference.get("name"))
        if _domain(str(reference.get("apiVersion")).rpartition("/")[0]) != domain:
            continue
        if reference.get("kind") == own.kind:
            return _Claim(is_referenced=True) if owner == own.name else None
        # A namesake of another kind, such as a topic with the name of its cluster, has no workloads by that.
        is_named = own.name != owner and f"-{own.name}-" in f"-{owner}-"
        labels = {key: text for key, text in at(resource, "metadata", "labels").items() if domain in str(key)}
        of_pods = at(template_in(workload), "metadata", "labels")
        if is_named and all(of_pods.get(key, text) == text for key, text in labels.items()):
            return _Claim(shared_labels=len(labels), name_length=len(own.name)) if _sizes(resource, workload) else None
    return None


def _domain(group: str) -> str:
    """Return strimzi.io for kafka.strimzi.io."""
    return ".".join(group.split(".")[-2:])


def _sizes(resource: Object, workload: Object) -> bool:
    return any(containers_with(part.amounts, workload) for part in parts_of(resource))
