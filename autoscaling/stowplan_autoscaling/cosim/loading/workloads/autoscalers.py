"""HPAs and ScaledObjects of a simulation: how they are read, what they refer to, which have the same target."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.known import Known
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.demand.hpa.defaults import default_hpa
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler, MetricSpec
from stowplan_autoscaling.demand.hpa.validation import validate_hpa
from stowplan_autoscaling.demand.keda.objects import PAUSE_REPLICAS, ScaledObject
from stowplan_autoscaling.demand.keda.triggers import KAFKA, ExternalTrigger, ResourceTrigger, Trigger
from stowplan_autoscaling.demand.keda.validation import check_scaled_object, decode_scaled_object
from stowplan_autoscaling.inputs.checks import check_count
from stowplan_autoscaling.inputs.collect import MAX_PODS
from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.keys import AUTOSCALED
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.quantity import parse_quantity

from .scaled_jobs import scaled_job_of

_MOST: Final = parse_quantity("1Pi")
RESOURCES: Final = ("cpu", "memory")
"""What is measured of pods."""


class MissingMetricError(InputError):
    """A valid autoscaler asks for a metric that is neither recorded nor described."""

    @classmethod
    def at(cls, scaler: Manifest, field: str, message: str) -> MissingMetricError:
        """Return the error about the field that names the metric."""
        return cls(scaler.place, scaler.described, field, message)


def autoscaler_of(manifest: Manifest) -> HorizontalPodAutoscaler:
    """The HPA of a manifest, autoscaling/v1 as v2, without its status. Raises InputError for what does not decode."""
    value = without_nulls({**manifest.value, "status": None})
    if manifest.api_version == "autoscaling/v1":
        value = _from_v1(value)
    try:
        hpa = msgspec.convert(value, HorizontalPodAutoscaler)
    except msgspec.ValidationError as error:
        raise InputError.of(manifest.place, manifest.described, explain(error, value)) from None
    meta = msgspec.structs.replace(hpa.metadata, namespace=manifest.namespace)
    return msgspec.structs.replace(hpa, metadata=meta)


def _from_v1(value: dict[str, Any]) -> dict[str, Any]:
    """pkg/apis/autoscaling/v1/conversion.go, for what a manifest can say; the status is not read."""
    spec = dict(value.get("spec") or {})
    percent = spec.pop("targetCPUUtilizationPercentage", None)
    if percent is not None:
        target = {"type": "Utilization", "averageUtilization": percent}
        spec["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    return {"metadata": value["metadata"], "spec": spec}


def check_autoscaler(manifest: Manifest, spec: SimulationSpec, known: Known) -> Iterator[str]:
    """Yields warnings about an HPA. Raises InputError."""
    hpa = default_hpa(autoscaler_of(manifest))
    errors = validate_hpa(hpa)
    if errors:
        raise manifest.error("", errors[0])
    _check_replicas(manifest, {"spec.minReplicas": hpa.spec.min_replicas})
    target = hpa.spec.scale_target_ref
    key = _need_scaled(target.kind, target.name, manifest, known)
    for index, metric in enumerate(hpa.spec.metrics):
        source = metric.pods or metric.object or metric.external
        labels = source.metric.selector.match_labels if source and source.metric.selector else {}
        if source is not None and known.has_own_metric(f"{target.kind} {key}", source.metric.name, labels):
            _check_target(metric, manifest, f"spec.metrics[{index}]")
            continue
        _check_metric(metric, manifest, spec, f"spec.metrics[{index}]")
        if metric.pods is not None and f"{target.kind} {key}" not in _measured(metric.pods.metric.name, spec):
            message = f"{shown(metric.pods.metric.name)}: no source of that name measures {target.kind} {key}"
            raise manifest.error(f"spec.metrics[{index}].pods.metric.name", message)
    if f"{target.kind} {key}" not in known.driven and _resources_of(hpa):
        yield f"{manifest.described}: no demand for {target.kind} {key}: its pods use nothing"


def measured_resources(manifest: Manifest, spec: SimulationSpec, known: Known) -> set[str]:
    """Which of cpu and memory an autoscaler scales on. Raises InputError for one that a run cannot model."""
    if manifest.kind == "ScaledJob":
        check_scaled_job(manifest, spec, known)
        return set()
    if manifest.kind == "ScaledObject":
        check_scaled_object_of(manifest, spec, known)
        scaled = scaled_object_of(manifest)
        triggers = () if scaled.is_paused else check_scaled_object(scaled)
        return {each.resource for each in triggers if isinstance(each, ResourceTrigger)}
    list(check_autoscaler(manifest, spec, known))
    return _resources_of(default_hpa(autoscaler_of(manifest)))


def _resources_of(hpa: HorizontalPodAutoscaler) -> set[str]:
    return {found.name for each in hpa.spec.metrics if (found := each.resource or each.container_resource)}


def _check_replicas(manifest: Manifest, counts: Mapping[str, int | None]) -> None:
    """Replicas that an autoscaler asks for whatever the load is have the limit of spec.replicas."""
    try:
        for field, count in counts.items():
            check_count(field, count, MAX_PODS)
    except FieldError as error:
        raise manifest.error(error.field, error.message) from None


def _measured(name: str, spec: SimulationSpec) -> set[str]:
    """The workloads whose pods have a metric."""
    demands = {each.demand for each in spec.metrics.sources if each.type == "Pods" and each.name == name}
    return {str(entry.target) for entry in spec.demand if entry.name in demands}


def rivals(known: Known) -> Iterator[str]:
    """Autoscalers with the same target: upstream takes them, and then neither scales."""
    first: dict[tuple[str, str, str], Manifest] = {}
    for manifest in (*known.autoscalers, *known.scaled_objects):
        target = manifest.value["spec"]["scaleTargetRef"]
        kind, name = target.get("kind") or "Deployment", target["name"]
        other = first.setdefault((kind, manifest.namespace, name), manifest)
        if other is not manifest:
            scaled = f"{kind} {manifest.namespace}/{name}"
            yield f"{manifest.described} and {other.described} both scale {scaled}: neither will (AmbiguousSelector)"


def namesakes(spec: SimulationSpec, known: Known) -> Iterator[str]:
    """KEDA calls the metrics of triggers of type prometheus alike, whatever they ask."""
    first: dict[str, tuple[Manifest, object]] = {}
    offered = _externals(spec)
    for manifest in known.scaled_objects:
        scaled = scaled_object_of(manifest)
        for trigger in _unrecorded(scaled, known):
            name, query = trigger.source_among(offered), scaled.spec.triggers[trigger.index].metadata.get("query")
            other, asked = first.setdefault(name, (manifest, query))
            if asked != query:
                yield (
                    f"{manifest.described} and {other.described} have different queries, but both read the source "
                    f"{name}: give their triggers names of their own, and each a source of its name"
                )


def _unrecorded(scaled: ScaledObject, known: Known) -> list[ExternalTrigger]:
    """Returns the triggers that need a source in spec.metrics.sources. A paused ScaledObject reads none."""
    if scaled.is_paused:
        return []
    reference = scaled.spec.scale_target_ref
    target = f"{reference.kind} {scaled.metadata.namespace}/{reference.name}"
    triggers = _with_sources(check_scaled_object(scaled))
    return [trigger for trigger in triggers if not known.has_own_metric(target, trigger.metric, {})]


def _externals(spec: SimulationSpec) -> list[str]:
    return [source.name for source in spec.metrics.sources if source.type == "External"]


def _need_scaled(kind: str, name: str, manifest: Manifest, known: Known) -> str:
    """The key of what an autoscaler scales. Raises InputError."""
    key = f"{manifest.namespace}/{name}"
    if kind not in AUTOSCALED:
        raise manifest.error("spec.scaleTargetRef.kind", f"{shown(kind)}: must be one of {', '.join(AUTOSCALED)}")
    if not known.has(kind, key):
        message = f"there is no {kind} {key} to scale{near(key, known.of([kind]))}"
        raise manifest.error("spec.scaleTargetRef", message)
    return key


def _check_metric(metric: MetricSpec, manifest: Manifest, spec: SimulationSpec, field: str) -> None:
    _check_target(metric, manifest, field)
    resource = metric.resource or metric.container_resource
    if resource is not None:
        if resource.name not in RESOURCES:
            part = "resource" if metric.resource else "containerResource"
            message = f"{shown(resource.name)}: is not measured: must be {' or '.join(RESOURCES)}"
            raise manifest.error(f"{field}.{part}.name", message)
        return
    source = metric.pods or metric.object or metric.external
    name = source.metric.name if source is not None else ""
    offered = [entry.name for entry in spec.metrics.sources if entry.type == metric.type]
    if name not in offered:
        message = f"{shown(name)}: no source of type {metric.type} in spec.metrics.sources{near(name, offered)}"
        raise MissingMetricError.at(manifest, f"{field}.{metric.type.lower()}.metric.name", message)


def _check_target(metric: MetricSpec, manifest: Manifest, field: str) -> None:
    """Upstream reckons with thousandths in 64 bits, and says nothing of amounts that these do not hold."""
    for name in ("resource", "container_resource", "pods", "object", "external"):
        source = getattr(metric, name)
        if source is None:
            continue
        part = "containerResource" if name == "container_resource" else name
        for member, amount in (("value", source.target.value), ("averageValue", source.target.average_value)):
            if amount is not None and parse_quantity(amount) > _MOST:
                raise manifest.error(f"{field}.{part}.target.{member}", f"{shown(amount)}: must be at most 1Pi")


def scaled_object_of(manifest: Manifest) -> ScaledObject:
    """The ScaledObject of a manifest. Raises InputError."""
    metadata = {**manifest.value["metadata"], "namespace": manifest.namespace}
    try:
        return decode_scaled_object({**manifest.value, "metadata": metadata})
    except FieldError as error:
        raise InputError.of(manifest.place, manifest.described, error) from None


def check_scaled_object_of(manifest: Manifest, spec: SimulationSpec, known: Known) -> None:
    """Raises InputError for a ScaledObject without target, or without the metrics that it asks for."""
    scaled = scaled_object_of(manifest)
    _need_scaled(scaled.spec.scale_target_ref.kind, scaled.spec.scale_target_ref.name, manifest, known)
    counts = {
        "spec.minReplicaCount": scaled.spec.min_replica_count,
        "spec.fallback.replicas": scaled.spec.fallback.replicas if scaled.spec.fallback else None,
        f"metadata.annotations[{PAUSE_REPLICAS}]": int(scaled.metadata.annotations.get(PAUSE_REPLICAS, 0)),
    }
    _check_replicas(manifest, counts)
    _check_sources(manifest, _unrecorded(scaled, known), spec)


def check_scaled_job(manifest: Manifest, spec: SimulationSpec, known: Known) -> None:
    """Raises InputError for a ScaledJob that KEDA would refuse, or without the metrics that it asks for."""
    triggers = external_triggers(manifest)
    unknown = [trigger for trigger in triggers if not known.has_own_metric(manifest.described, trigger.metric, {})]
    _check_sources(manifest, unknown, spec)


def external_triggers(scaler: Manifest) -> list[ExternalTrigger]:
    """Return the KEDA triggers other than CPU, memory and cron. Raises FieldError, InputError."""
    if scaler.kind == "ScaledJob":
        return _with_sources(scaled_job_of(scaler)[0].triggers())
    return _with_sources(check_scaled_object(scaled_object_of(scaler)))


def _check_sources(manifest: Manifest, triggers: Iterable[Trigger], spec: SimulationSpec) -> None:
    offered = _externals(spec)
    for trigger in _with_sources(triggers):
        if offered.count(name := trigger.source_among(offered)) > 1:
            message = f"several sources are called {shown(name)}, and a trigger has no selector: give each its own name"
            raise manifest.error(f"spec.triggers[{trigger.index}]", message)
        if trigger.source_among(offered) not in offered:
            name = trigger.name or trigger.metric
            message = f"no source of type External called {shown(name)} in spec.metrics.sources{near(name, offered)}"
            workers = [entry.name for entry in spec.demand if entry.worker and str(entry.target) == target_of(manifest)]
            if workers:
                line = f"- {{name: {name}, type: External, demand: {workers[0]}, value: QueueLength}}"
                message += f"; if it reads the length of the queue {workers[0]}, add there: {line}"
            raise MissingMetricError.at(manifest, f"spec.triggers[{trigger.index}]", message)


def _with_sources(triggers: Iterable[Trigger]) -> list[ExternalTrigger]:
    return [each for each in triggers if isinstance(each, ExternalTrigger) and each.window is None]


def partitions_of(spec: SimulationSpec) -> dict[str, int]:
    """By entry of spec.demand, the partitions of the topic that its workers consume."""
    topics = {each.name: each.partitions.count for each in spec.downstreams if each.partitions is not None}
    workers = ((entry.name, entry.worker.downstreams) for entry in spec.demand if entry.worker is not None)
    return {name: topics[each] for name, downstreams in workers for each in downstreams if each in topics}


def uncapped(spec: SimulationSpec, known: Known) -> Iterator[str]:
    """KEDA asks the broker for a topic's partitions; here they have to be given."""
    partitions = partitions_of(spec)
    sources = {each.name: each for each in spec.metrics.sources if each.type == "External"}
    for manifest in known.scaled_objects:
        triggers = (each for each in _unrecorded(scaled_object_of(manifest), known) if each.type in KAFKA)
        read = (sources[trigger.source_among(sources)] for trigger in triggers)
        queues = [source.demand for source in read if source.value == "QueueLength"]
        if spec.recording is None and any(trigger.type in KAFKA for trigger in external_triggers(manifest)):
            own = (entry for entry in spec.demand if str(entry.target) == target_of(manifest))
            queues += [entry.name for entry in own if entry.worker and entry.worker.metrics]
        for queue in queues:
            if queue not in partitions:
                yield (
                    f"{manifest.described}: KEDA caps the replicas at the topic's partitions, which are not known: "
                    f"give the worker of {queue} a downstream with partitions"
                )
