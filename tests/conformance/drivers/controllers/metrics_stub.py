"""The metrics APIs of one scenario: scrapes of what its pods use, and external series by the clock.

Plays what the metrics stubs of tests/conformance/controllers/internal/clustersim play, at the same moments.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from conformance.drivers.controllers.points import Points
from stowplan_autoscaling.base.kernel import Action, Kernel, nanoseconds
from stowplan_autoscaling.demand.hpa.metrics import MetricsError, PodMetric
from stowplan_autoscaling.demand.hpa.objects import CrossVersionObjectReference
from stowplan_scheduler.objects import LabelSelector
from stowplan_scheduler.selectors import LabelQuery

from .scenario_clock import EPOCH, EPS, seconds

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.hpa.workload_columns import WorkloadColumns

    from .cluster_world import PodLife
    from .meter import Measurement, Meter


class MetricsStub:
    """A `MetricsClient` of the latest scrape."""

    def __init__(self, scenario: Mapping[str, Any], kernel: Kernel, lives: Mapping[str, PodLife], meter: Meter) -> None:
        """`lives`: pods by name."""
        self._settings: Mapping[str, Any] = scenario["metrics"]
        self._kernel = kernel
        self._lives = lives
        self._meter = meter
        self._external = {name: Points(raw) for name, raw in (scenario.get("external") or {}).items()}
        self._window = nanoseconds(self._settings["window"])
        self._samples = meter.measure(EPOCH, 0, 0.0)
        self._columns: WorkloadColumns | None = None

    def start(self, columns: WorkloadColumns) -> None:
        """Scrape from now on; samples go to these columns, too."""
        self._columns = columns
        columns.on_row = self._note_row
        if self._settings["interval"] > 0:
            self._kernel.later(EPOCH + nanoseconds(self._settings.get("phase") or 0) - EPS, self._scrape)

    def forget(self, life: PodLife) -> None:
        """The pod is gone."""
        self._meter.remove(life)
        if self._columns is not None:
            self._columns.forget_sample(life.key)

    # ---- scrapes -----------------------------------------------------------------------------

    def _scrape(self) -> None:
        settings, now = self._settings, self._kernel.now
        taken = self._meter.measure(now, nanoseconds(settings.get("warmup") or 0), seconds(now) + 0.001)
        self._after(settings.get("delay") or 0, lambda: self._publish(taken))
        self._after(settings["interval"], self._scrape)

    def _publish(self, taken: Measurement) -> None:
        self._samples = taken
        if self._columns is not None:
            self._columns.publish_rows(self._meter.rows_of(taken.pods), taken.time, self._window, taken.cpu)

    def _note_row(self, key: str, row: int) -> None:
        life = self._lives.get(key.rpartition("/")[2])
        if life is not None:
            self._meter.note_row(life, row)

    def _after(self, delay: float, action: Action) -> None:
        self._kernel.later(self._kernel.now + nanoseconds(delay), action)

    # ---- the APIs ----------------------------------------------------------------------------

    def resource(
        self, resource: str, namespace: str, selector: LabelQuery, container: str | None, now: int
    ) -> tuple[Mapping[str, PodMetric], int]:
        """The resource metrics API."""
        taken = self._samples
        values = taken.cpu if resource == "cpu" else taken.memory if resource == "memory" else None
        found: dict[str, PodMetric] = {}
        is_empty = True
        for index, life in enumerate(taken.pods):
            name = life.key.rpartition("/")[2]
            if self._lives.get(name) is not life or not selector.matches(life.labels):
                continue
            is_empty = False
            if values is not None and container in {None, "app"}:
                found[name] = PodMetric(taken.time, self._window, int(values[index]))
        if is_empty:
            raise MetricsError.nothing("resource")
        return found, taken.time

    def pods(
        self, metric: str, namespace: str, selector: LabelQuery, metric_selector: LabelSelector | None, now: int
    ) -> tuple[Mapping[str, PodMetric], int]:
        """There is no custom metrics API here."""
        raise MetricsError.unavailable("custom", "no such metric")

    def object(
        self,
        metric: str,
        namespace: str,
        object_ref: CrossVersionObjectReference,
        metric_selector: LabelSelector | None,
        now: int,
    ) -> tuple[int, int]:
        """There is no custom metrics API here."""
        raise MetricsError.unavailable("custom", "no such metric")

    def external(
        self, metric: str, namespace: str, selector: LabelSelector | None, now: int
    ) -> tuple[Sequence[int], int]:
        """The external metrics API."""
        series = self._external.get(metric)
        if series is None:
            raise MetricsError.unavailable("external", "no such metric")
        values = series.at(seconds(self._kernel.now))
        if not values:
            raise MetricsError.nothing("external")
        return values, now
