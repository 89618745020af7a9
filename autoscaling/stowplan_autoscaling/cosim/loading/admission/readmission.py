"""Find the workloads whose next pods get other requests or limits, from a LimitRange or an injector."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from stowplan_autoscaling.cluster.admission import Admission
from stowplan_autoscaling.cluster.admission.limit_range import ANNOTATION, apply_defaults
from stowplan_autoscaling.cluster.objects.quota import LimitRange
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries, with_template
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.keys import ROLLING
from stowplan_scheduler.defaulting import default_pod, default_pod_spec
from stowplan_scheduler.objects import Container, ObjectMeta, PodSpec

from .applying import CONTAINERS, amounts_of

_CREATE_PODS: Final = (*ROLLING, "CronJob", "ScaledJob")


class Readmitted(NamedTuple):
    """What admission makes of a workload's next pod without the change, and with it."""

    workload: str
    old: PodSpec
    new: PodSpec


def readmitted(
    before: Sequence[Manifest], after: Sequence[Manifest], recorded_pods: Iterable[tuple[str, Manifest]] = ()
) -> Iterator[Readmitted]:
    """Yield the dumped workloads of `after` whose pods get other defaults than from the LimitRanges of `before`.

    `recorded_pods` are the one-off pods of its replay, each with its group.
    """
    old = _limit_ranges(before)
    new = _limit_ranges(after)
    workloads = [(found.described, found) for found in after if found.dumped and found.kind in _CREATE_PODS]
    for name, workload in (*workloads, *recorded_pods):
        namespace = workload.namespace
        if old[namespace] != new[namespace]:
            spec = _defaulted_spec(workload)
            (was, _), (now, _) = apply_defaults(spec, old[namespace]), apply_defaults(spec, new[namespace])
            if was != now:
                yield Readmitted(name, was, now)


def without_old_defaults(
    pods: Iterable[Manifest], before: Sequence[Manifest], after: Sequence[Manifest]
) -> Iterator[Manifest]:
    """Yield the pods of namespaces whose LimitRanges change, without the defaults that they got from the old ones.

    An admitted pod does not show which values its author left out. A value counts as left out if LimitRanger has
    annotated the pod, and the value equals the default.
    """
    old = _limit_ranges(before)
    new = _limit_ranges(after)
    for pod in pods:
        if old[pod.namespace] == new[pod.namespace]:
            continue
        applied = old[pod.namespace] if ANNOTATION in at(pod.template, "metadata", "annotations") else []
        blank, _ = apply_defaults(PodSpec(containers=(Container(name="blank"),)), applied)
        defaults = amounts_of(msgspec.to_builtins(blank.containers[0].resources))
        spec = dict(pod.pod_spec)
        for part in spec.keys() & CONTAINERS:
            spec[part] = [_without_amounts(container, defaults) for container in entries(spec, part)]
        yield with_template(pod, {**pod.template, "spec": spec})


def _without_amounts(container: dict[str, Any], unwanted: Mapping[str, Mapping[str, int]]) -> dict[str, Any]:
    resources = {}
    for part, amounts in amounts_of(container.get("resources")).items():
        written = at(container, "resources", part)
        resources[part] = {name: written[name] for name in amounts if amounts[name] != unwanted[part].get(name)}
    return {**container, "resources": resources}


def _defaulted_spec(workload: Manifest) -> PodSpec:
    spec = msgspec.convert(without_nulls(workload.pod_spec), PodSpec)
    return default_pod(ClusterPod(metadata=ObjectMeta(), spec=spec)).spec


def with_resized_sidecars(
    before: Sequence[Manifest], after: Sequence[Manifest], names: Collection[str]
) -> Iterator[Readmitted]:
    """Yield the next pods of these workloads, whose templates hold their injected containers."""
    old, new = _admitted_specs(before, names), _admitted_specs(after, names)
    for name in sorted(old.keys() & new.keys()):
        yield Readmitted(name, old[name], new[name])


def _admitted_specs(objects: Sequence[Manifest], names: Collection[str]) -> dict[str, PodSpec]:
    specs = {}
    for workload in objects:
        if workload.described in names:
            spec = default_pod_spec(msgspec.convert(without_nulls(workload.pod_spec), PodSpec))
            specs[workload.described], _ = apply_defaults(spec, _limit_ranges(objects)[workload.namespace])
    return specs


def _limit_ranges(objects: Sequence[Manifest]) -> defaultdict[str, list[LimitRange]]:
    """Return the LimitRanges by namespace, as admission has them."""
    found = defaultdict(list)
    for manifest in sorted(
        (manifest for manifest in objects if manifest.kind == "LimitRange"), key=lambda one: one.name
    ):
        found[manifest.namespace].append(Admission().default(typed_object(manifest)))
    return found
