"""Work out which pods a changed count of an operator's resource adds or removes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import prod
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.admission.pod_rules import REQUIRED_NODES, keys_read_by
from stowplan_autoscaling.cosim.loading.dumps.stand_ins import is_stand_in, shape_of, stateful_set
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries, pod_spec_in, put, template_in
from stowplan_autoscaling.inputs.key_words import words_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.inputs.storage.drivers import HOSTNAME_LABEL

from .resource_parts import Part, count_in

NOT_MATCHED: Final = "it cannot be matched with pods of the cluster"
UNKNOWN_NEEDS: Final = "the usage and the quorum of these pods are not known"


class UnclearError(Exception):
    """An edit cannot be carried over to pods. The message is a clause that says why."""


class Members(NamedTuple):
    """What a count means: the replicas of each workload that is `scaled`, or the number of those that are `copied`."""

    scaled: Sequence[Object] = ()
    copied: Sequence[Object] = ()


def replicas_in(workload: Object) -> int:
    """Return spec.replicas, with its default."""
    replicas = count_in(dig(workload, "spec", "replicas"))
    return 1 if replicas is None else replicas


def members_of(key: str, counter: Part, edited: Object, tied: Sequence[Object]) -> Members:
    """Return what a count of a part means. `edited` is the new version of that part. Raises UnclearError."""
    old, new = counter.counts[key], int(edited[key])
    others = {name: count for name, count in counter.counts.items() if name != key}
    if any(count_in(edited.get(name)) != count for name, count in others.items()):
        raise UnclearError("two counts of the same pods change at once")
    if not (count_in(edited.get("minReplicas")) or 0) <= new <= (count_in(edited.get("maxReplicas")) or new):
        raise UnclearError("the count is outside the bounds beside it")
    of_shards = "shard" in words_of(key)
    equal = [] if of_shards else [workload for workload in tied if replicas_in(workload) == old]
    workloads = equal or tied
    pods = sum(map(replicas_in, workloads))
    specs = [pod_spec_in(workload) for workload in workloads]
    is_product = pods == old * prod(others.values())
    is_alone = pods == old and pods not in others.values()
    # A replication factor may equal the number of pods, which a field beside it sets.
    has_rival = any(count == pods for name, count in counter.possible_counts.items() if name != key)
    are_alike = bool(specs) and all(shape_of(spec) == shape_of(specs[0]) for spec in specs)
    if has_rival or not are_alike or not (is_alone or is_product):
        raise UnclearError(NOT_MATCHED)
    if _is_pinned(specs[0]):
        raise UnclearError("only the operator knows on which hosts it puts these pods")
    # A workload whose template names a claim is one member, and the operator adds another workload.
    has_own_disk = old == 1 and any("persistentVolumeClaim" in volume for volume in entries(specs[0], "volumes"))
    members = Members(scaled=equal)
    if has_own_disk or not equal:
        if not pods or not is_product or not (_are_shards(workloads) if of_shards else len(workloads) == pods):
            raise UnclearError(NOT_MATCHED)
        members = Members(copied=workloads)
    # `replicas: 0` is the usual way to stop a workload. Another count of zero may remove its data.
    loses_all = new == 0 and key != "replicas"
    if new < old and (loses_all or members.copied or any(map(is_stand_in, workloads))):
        raise UnclearError(UNKNOWN_NEEDS)
    return members


def added_like(workloads: Sequence[Object], replicas: int, claims: Mapping[str, Object]) -> Object:
    """Return a stand-in for further pods like those of these workloads. Raises UnclearError."""
    model, identity = workloads[0], Identity.of(workloads[0])
    labels = [at(template_in(workload), "metadata", "labels") for workload in workloads]
    shared = {key: text for key, text in labels[0].items() if all(own.get(key) == text for own in labels)}
    if any(key not in shared or "shard" in key for key in labels[0].keys() & keys_read_by(template_in(model))):
        raise UnclearError("the added pods would be placed by labels that only the operator knows")
    key = Key("StatefulSet", identity.namespace, f"{identity.name}-added")
    added = stateful_set(key, put(template_in(model), ("metadata", "labels"), shared), replicas, claims)
    if added is None:
        raise UnclearError("the snapshot lacks the claims of these pods")
    added["spec"]["volumeClaimTemplates"] += entries(model["spec"], "volumeClaimTemplates")
    return added


def scales_itself(parts: Sequence[Part]) -> bool:
    """Return whether a resource switches on an autoscaler of its operator, which would overwrite a count."""
    settings = [value for part in parts for key, value in part.value.items() if "autoscal" in str(key).lower()]
    return any(value and at(value).get("enabled") is not False for value in settings)


def _are_shards(workloads: Sequence[Object]) -> bool:
    """Return whether a label tells workloads apart as shards. Otherwise shards may be parts of the data."""
    return any("shard" in key for key in at(template_in(workloads[0]), "metadata", "labels"))


def _is_pinned(pod_spec: Object) -> bool:
    """Return whether a pod's selector or required node affinity names the hosts that it may use."""
    terms = entries(at(pod_spec, *REQUIRED_NODES.path[1:]), "nodeSelectorTerms")
    rules = [rule for term in terms for rule in (*entries(term, "matchExpressions"), *entries(term, "matchFields"))]
    keys = [*at(pod_spec, "nodeSelector"), *(rule.get("key") for rule in rules if rule.get("operator") == "In")]
    return any(key in (HOSTNAME_LABEL, "metadata.name") for key in keys)
