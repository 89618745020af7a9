"""This module connects HPAs and KEDA to a run, records their result rows, and tracks why they added replicas.

The controllers themselves are `cluster.controllers.horizontal` and `keda`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND, Timer
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cosim.engine.observers.hpa_readings import (
    blocking_reason,
    deciding_metric,
    utilization_target,
)
from stowplan_autoscaling.cosim.engine.observers.overload import CpuPressures, Pressure, pressure_of
from stowplan_autoscaling.cosim.engine.observers.waiting import Change
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import RESOURCES
from stowplan_autoscaling.cosim.results.records import AutoscalerSample
from stowplan_autoscaling.demand.hpa.batch import asks_only_resources
from stowplan_autoscaling.demand.hpa.defaults import default_hpa
from stowplan_autoscaling.demand.hpa.metrics import PodMetric
from stowplan_autoscaling.demand.hpa.objects import (
    CrossVersionObjectReference,
    HorizontalPodAutoscalerCondition,
    Scale,
    ScaleError,
)
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler as ControllerHPA
from stowplan_autoscaling.demand.hpa.plan import metric_plan
from stowplan_autoscaling.demand.hpa.selector_text import parse_selector
from stowplan_autoscaling.demand.hpa.stored import HorizontalPodAutoscaler
from stowplan_autoscaling.demand.keda.fallback import TriggerReading
from stowplan_autoscaling.demand.keda.objects import NAME_LABEL, ScaledObject
from stowplan_autoscaling.demand.keda.operator import Keda
from stowplan_autoscaling.demand.keda.triggers import ExternalTrigger
from stowplan_autoscaling.demand.keda.validation import check_scaled_object
from stowplan_autoscaling.inputs.keys import REPLICATED
from stowplan_scheduler.objects import key_of
from stowplan_scheduler.quantity import parse_quantity

from .recorded_metrics import RecordedMetrics
from .scaled_jobs import ScaledJobLoop
from .trigger_sources import TriggerSources

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.demand.hpa.sync import Outcome
    from stowplan_autoscaling.demand.hpa.totals import Proposal
    from stowplan_autoscaling.demand.keda.objects import Event
    from stowplan_autoscaling.inputs.spec.metrics import MetricSource
    from stowplan_scheduler.objects import LabelSelector
    from stowplan_scheduler.selectors import LabelQuery

    from .metrics_engine import MetricsEngine

_Conditions = tuple[HorizontalPodAutoscalerCondition, ...]

KIND: Final = "HorizontalPodAutoscaler"


def stored_hpa(hpa: ControllerHPA) -> HorizontalPodAutoscaler:
    """Return an HPA as the API server stores it, with defaults applied."""
    made = default_hpa(hpa)
    return HorizontalPodAutoscaler(metadata=made.metadata, spec=made.spec, status=made.status)


class Asked:
    """This metrics client notes the oldest sample of each answer, and lets KEDA answer for its own HPAs."""

    def __init__(self, metrics: MetricsEngine, keda: Keda | None, recorded: RecordedMetrics) -> None:
        self._recorded = recorded
        self._metrics = metrics
        self._apis = metrics.apis
        self._adapter = metrics.adapter
        self._keda = keda
        self.oldest: dict[tuple[str, object, str], int] = {}
        """By namespace, selector and metric, this is when the oldest sample in the latest per-pod answer ended."""

    def resource(
        self, resource: str, namespace: str, selector: LabelQuery, container: str | None, now: int
    ) -> tuple[Mapping[str, PodMetric], int]:
        """See MetricsClient.resource."""
        self._metrics.catch_up()
        answer = self._apis.resource(resource, namespace, selector, container, now)
        self.oldest[namespace, selector, resource] = min((each.timestamp for each in answer[0].values()), default=now)
        return answer

    def pods(
        self, metric: str, namespace: str, selector: LabelQuery, metric_selector: LabelSelector | None, now: int
    ) -> tuple[Mapping[str, PodMetric], int]:
        """See MetricsClient.pods."""
        if (recorded := self._recorded.pods(metric, namespace, selector, now)) is not None:
            self.oldest[namespace, selector, metric] = now
            return recorded, now
        answer = self._apis.pods(metric, namespace, selector, metric_selector, now)
        self.oldest[namespace, selector, metric] = self._adapter.sampled
        return answer

    def object(
        self,
        metric: str,
        namespace: str,
        object_ref: CrossVersionObjectReference,
        metric_selector: LabelSelector | None,
        now: int,
    ) -> tuple[int, int]:
        """See MetricsClient.object."""
        if (recorded := self._recorded.total(metric, namespace, metric_selector, object_ref, now)) is not None:
            return recorded, now
        return self._apis.object(metric, namespace, object_ref, metric_selector, now)

    def external(
        self, metric: str, namespace: str, selector: LabelSelector | None, now: int
    ) -> tuple[Sequence[int], int]:
        """See MetricsClient.external. KEDA's HPAs are recognized by KEDA's label in the selector."""
        if self._keda is not None and selector is not None and NAME_LABEL in selector.match_labels:
            return self._keda.external(metric, namespace, selector, now)
        if (recorded := self._recorded.total(metric, namespace, selector, None, now)) is not None:
            return [recorded], now
        return self._apis.external(metric, namespace, selector, now)


class _Scaler:
    """This class holds the state that is kept for one HPA between its syncs."""

    __slots__ = (
        "asks_since",
        "conditions",
        "asks_resources",
        "deciding",
        "key",
        "names",
        "namespace",
        "number",
        "pressure",
        "query",
        "reason",
        "row",
        "selector",
        "utilization",
    )

    def __init__(self, hpa: ControllerHPA, key: str, pressure: Pressure) -> None:
        self.key = key
        self.namespace = key.partition("/")[0]
        self.pressure = pressure
        self.asks_resources = asks_only_resources(hpa)
        """This is true if all its per-pod metrics are Resource metrics, whose samples are taken together."""
        self.names = [metric_plan(metric).name for metric in hpa.spec.metrics]
        """Sync outcomes use these names for the HPA's metrics."""
        self.utilization = utilization_target(hpa)
        """This is the name and target of the HPA's only metric, if that is a Resource utilisation metric."""
        self.deciding = ""
        """This metric decided the last sync."""
        self.asks_since: int | None = None
        """This is the sample time of the first of the consecutive syncs that want more replicas."""
        self.selector = ""
        self.query: LabelQuery | None = None
        self.number: int | None = None
        """This is the workload's number in `ScaledPods`, looked up on first use."""
        self.conditions: _Conditions | None = None
        """The last sync without a rescale left these conditions; most syncs leave the identical object."""
        self.reason = ""
        """This is the blocking reason that `conditions` give."""
        self.row: AutoscalerSample | None = None
        """This is the row of the last sync that was passed to `synced`."""

    def reason_of(self, outcome: Outcome) -> str:
        """Return why the HPA scaled, or what blocked it."""
        if outcome.scale_to is not None:
            return outcome.reason
        conditions = outcome.status.conditions
        if conditions is not self.conditions:
            self.conditions, self.reason = conditions, blocking_reason(conditions)
        return self.reason


class Autoscalers:
    """This class tracks all pod autoscalers of a run. `asked` is the metrics client of the HPA controller."""

    def __init__(self, world: World, book: PodBook, loads: LoadEngine, metrics: MetricsEngine) -> None:
        self._world = world
        self._book = book
        self._loads = loads
        self._metrics = metrics
        self._scalers: dict[str, _Scaler] = {}
        self._by_target: dict[str, str] = {}
        self._cpu: CpuPressures | None = None
        self._others: dict[str, Pressure] = {}
        self._trigger_metrics: dict[str, dict[str, str]] = {}
        """For each HPA that KEDA created, by key, this maps trigger names to metric names."""
        self._read: dict[tuple[str, str], int | None] = {}
        """By ScaledObject key and metric, this is when the value that KEDA last read was measured."""
        self._next_poll: Timer | None = None
        self._trigger_sources = TriggerSources(world, loads, metrics)
        self._recorded = RecordedMetrics(world, book, metrics.index, loads)
        self._scaled_jobs = [
            ScaledJobLoop(world, each, self._trigger_sources, self._recorded)
            for each in world.simulation.of("ScaledJob")
        ]
        self.keda = Keda(self, self._source, record=self._keda_event)
        self.keda.skips_idle_polls = world.spec.has_manifests_alone
        self.asked = Asked(metrics, self.keda, self._recorded)
        book.cause = self._cause
        world.server.observe(self._observe, KIND)
        loads.after_look.append(self._look)

    # ---- objects -----------------------------------------------------------------------------

    def _observe(self, kind: str, old: HorizontalPodAutoscaler | None, new: HorizontalPodAutoscaler | None) -> None:
        if old is not None and new is not None and old.spec is new.spec:
            return
        self._cpu = None
        if new is None and old is not None:
            self._scalers.pop(key_of(old.metadata), None)
            self._by_target.pop(_target(old), None)
        elif new is not None:
            target = _target(new)
            group = self._loads.groups.get(target)
            pressure = pressure_of(
                new,
                group,
                self._sources_of(key_of(new.metadata)),
                self._request_of(new),
                self._world.spec.controllers.hpa.tolerance,
            )
            key = key_of(new.metadata)
            self._scalers[key] = _Scaler(new, key, pressure)
            self._by_target[target] = key

    def _sources_of(self, key: str) -> tuple[MetricSource, ...]:
        """Return spec.metrics.sources, plus a copy under the metric's name of each source that a trigger names."""
        sources = self._world.spec.metrics.sources
        metrics = self._trigger_metrics.get(key, {})
        return (
            *sources,
            *(each.model_copy(update={"name": metrics[each.name]}) for each in sources if each.name in metrics),
        )

    def _request_of(self, hpa: HorizontalPodAutoscaler) -> float:
        reference = hpa.spec.scale_target_ref
        target = self._world.server.find(reference.kind, f"{hpa.metadata.namespace}/{reference.name}")
        template = None if target is None else target.spec.template
        if template is None:
            return 0.0
        return (
            sum(
                parse_quantity((container.resources.requests or {}).get("cpu", 0))
                for container in template.spec.containers
            )
            / 1e9
        )

    def add_scaled_object(self, scaled_object: ScaledObject) -> None:
        """Pass a ScaledObject to KEDA and create its HPA."""
        hpa = self.keda.add(scaled_object, self._world.kernel.now)
        if hpa is None:
            return
        self._trigger_metrics[key_of(hpa.metadata)] = {
            trigger.name: trigger.metric
            for trigger in check_scaled_object(scaled_object)
            if isinstance(trigger, ExternalTrigger) and trigger.name
        }
        try:
            self._world.server.create(KIND, stored_hpa(hpa))
        except ApiError as failure:
            self._world.event(
                "FailedCreate",
                f"ScaledObject {scaled_object.key}",
                str(failure),
                source="keda-operator",
                kind="Warning",
            )

    def start(self) -> None:
        """Schedule KEDA's first polls."""
        for loop in self._scaled_jobs:
            loop.start()
        self.plan_polls()

    def plan_polls(self) -> None:
        """Schedule KEDA's next poll. A ScaledObject that is added during the run can bring it forward."""
        if self._next_poll is not None:
            self._next_poll.cancel()
        following = self.keda.next_event()
        self._next_poll = None if following is None else self._world.kernel.later(following, self._poll)

    def _poll(self) -> None:
        self._next_poll = None
        self.keda.advance(self._world.kernel.now)
        self.plan_polls()

    # ---- KEDA --------------------------------------------------------------------------------

    def _source(self, scaled_object: ScaledObject, trigger: ExternalTrigger, now: int) -> TriggerReading:
        reference = scaled_object.spec.scale_target_ref
        target = f"{reference.kind} {scaled_object.metadata.namespace}/{reference.name}"
        if (recorded := self._recorded.reading(target, trigger, now)) is not None:
            self._read[scaled_object.key, trigger.metric] = now
            return recorded
        reading, self._read[scaled_object.key, trigger.metric] = self._trigger_sources.read(trigger, now)
        return reading

    def _keda_event(self, scaled_object: ScaledObject, event: Event, now: int) -> None:
        self._world.event(
            event.reason,
            f"ScaledObject {scaled_object.key}",
            event.message,
            source="keda-operator",
            kind="Warning" if event.type == "Warning" else "Normal",
        )

    def _found(self, scaled_object: ScaledObject) -> tuple[str, str]:
        reference = scaled_object.spec.scale_target_ref
        key = f"{scaled_object.metadata.namespace}/{reference.name}"
        if reference.kind not in REPLICATED or self._world.server.find(reference.kind, key) is None:
            raise ScaleError(f'{reference.kind} "{reference.name}" not found')
        return reference.kind, key

    def replicas(self, scaled_object: ScaledObject) -> int:
        """See keda.Scales."""
        kind, key = self._found(scaled_object)
        return int(self._world.server.get(kind, key).spec.replicas)

    def ready_replicas(self, scaled_object: ScaledObject) -> int:
        """See keda.Scales."""
        kind, key = self._found(scaled_object)
        return self._book.workload(f"{kind} {key}").states["ready"]

    def scale(self, scaled_object: ScaledObject, replicas: int, now: int) -> None:
        """See keda.Scales."""
        kind, key = self._found(scaled_object)
        try:
            self._world.server.scale(kind, key, replicas)
        except ApiError as failure:
            raise ScaleError(str(failure)) from None

    # ---- causes of scale-ups -----------------------------------------------------------------

    def _look(self) -> None:
        now = self._world.kernel.now
        if self._cpu is None:
            self._sort()
        if self._cpu is not None:
            self._cpu.look(self._loads.looked_at, now)
        if not self._others:
            return
        for group in self._loads.groups_looked_at():
            pressure = self._others.get(group.name)
            if pressure is not None:
                pressure.look(self._book.workload(group.name).replicas or 0, now)

    def cpu_pressures(self) -> CpuPressures | None:
        """Return the pressures on all workloads, or None if one of them depends on more than a single CPU target."""
        return None if any(pressure.is_known for pressure in self._others.values()) else self._cpu

    def _sort(self) -> None:
        """Separate the HPAs that depend only on CPU, which are evaluated together, from those evaluated singly."""
        members: list[tuple[int, int, Pressure]] = []
        self._others = {}
        for target, key in self._by_target.items():
            pressure, group = self._scalers[key].pressure, self._loads.groups.get(target)
            if group is not None and group.service is not None and pressure.cores is not None:
                members.append((group.service.number, group.workload, pressure))
            elif group is not None:
                self._others[target] = pressure
        self._cpu = CpuPressures(self._loads.fleet, self._book, members)

    def _cause(self, name: str) -> Change | None:
        key = self._by_target.get(name)
        scaler = None if key is None else self._scalers.get(key)
        if key is None or scaler is None:
            return None
        now = self._world.kernel.now
        since = scaler.pressure.since
        shown = scaler.asks_since
        if shown is None:
            shown = self._sample_of(scaler) or now
        if since is None:
            since = shown
        return Change(min(since, now), min(max(shown, since), now), now)

    def _sample_of(self, scaler: _Scaler) -> int | None:
        if scaler.query is None:
            return None
        if self._metrics.scaled and scaler.asks_resources and scaler.deciding in RESOURCES:
            scaled = self._metrics.scaled[0]
            if scaler.number is None:
                scaler.number = scaled.number(scaler.namespace, scaler.query)
            oldest = scaled.oldest(scaler.number)
            if oldest is not None:
                return oldest
        return self.asked.oldest.get((scaler.namespace, scaler.query, scaler.deciding))

    # ---- syncs -------------------------------------------------------------------------------

    def synced(self, key: str, hpa: HorizontalPodAutoscaler, scale: Scale | None, outcome: Outcome) -> None:
        """Record the row for a sync of the HPA controller."""
        scaler = self._scalers.get(key)
        if scaler is None:
            return
        world = self._world
        now = world.kernel.now
        if scale is not None and scale.selector is not scaler.selector:
            scaler.selector = scale.selector
            scaler.query, scaler.number = parse_selector(scale.selector), None
        current = 0 if scale is None else scale.spec_replicas
        utilization, statuses = scaler.utilization, outcome.status.current_metrics
        resource = statuses[0].resource if utilization is not None and len(statuses) == 1 else None
        if utilization is not None and resource is not None:
            name, target = utilization
            percent = resource.current.average_utilization
            value = None if percent is None else float(percent)
        else:
            name, value, target = deciding_metric(hpa, scaler.names, outcome)
        scaler.deciding = name
        sample = self._sample_of(scaler)
        proposal, scale_to = outcome.proposal, outcome.scale_to
        if proposal is None or proposal <= current or (scale_to is not None and scale_to >= proposal):
            scaler.asks_since = None
        elif scaler.asks_since is None:
            scaler.asks_since = now if sample is None else sample
        if sample is None:
            sample = self._external_sample(hpa, name, now)
        scaler.row = AutoscalerSample(
            world.since_start(now),
            key,
            current,
            proposal,
            current if scale_to is None else scale_to,
            name,
            value,
            target,
            None if sample is None else (now - sample) / SECOND,
            scaler.reason_of(outcome),
        )
        world.recorder.row(scaler.row)

    def repeated(self, key: str, found: Proposal) -> None:
        """Record the row for a sync that differs from the last only in its proposal and its only metric's values."""
        scaler, world = self._scalers[key], self._world
        if scaler.row is None or scaler.number is None:
            raise ValueError(f"{key}: there is no sync to repeat")
        _, _, current, _, _, name, _, target, _, reason = scaler.row
        now, proposal, sample = world.kernel.now, found.replicas, self._metrics.scaled[0].oldest(scaler.number)
        if proposal <= current:
            scaler.asks_since = None
        elif scaler.asks_since is None:
            scaler.asks_since = now if sample is None else sample
        value = found.average / 1000 if scaler.utilization is None else float(found.utilization)
        age = None if sample is None else (now - sample) / SECOND
        row = (now - world.start) / SECOND, key, current, proposal, current, name, value, target, age, reason
        world.recorder.row(tuple.__new__(AutoscalerSample, row))

    def _external_sample(self, hpa: HorizontalPodAutoscaler, name: str, now: int) -> int | None:
        """Return when the samples behind an external metric were taken."""
        for metric in hpa.spec.metrics:
            if metric.external is not None and metric.external.metric.name == name:
                selector = metric.external.metric.selector
                if selector is not None and NAME_LABEL in selector.match_labels:
                    return self._read.get((f"{hpa.metadata.namespace}/{selector.match_labels[NAME_LABEL]}", name))
                fresh = self._metrics.adapter.freshness(name, hpa.metadata.namespace, selector, now)
                return None if fresh is None else fresh.time
        return None


def _target(hpa: ControllerHPA) -> str:
    reference = hpa.spec.scale_target_ref
    return f"{reference.kind} {hpa.metadata.namespace}/{reference.name}"
