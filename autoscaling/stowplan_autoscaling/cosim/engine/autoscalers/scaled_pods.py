"""This module keeps metrics-server's samples of one resource as columns beside the pods of autoscaled workloads.

An HPA that has only Resource metrics is then synced from sums (`hpa.totals`). All others query the metrics API. Both
paths give the same result.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.demand.hpa.workload_columns import WorkloadColumns
from stowplan_scheduler.cache.flags import true_at
from stowplan_scheduler.versions import DEFAULT_VERSION, KubernetesVersion

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.informers import Informers
    from stowplan_autoscaling.cluster.selector_index import SelectorIndex
    from stowplan_autoscaling.cosim.engine.load.usage_table import Ints
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook, PodLife
    from stowplan_autoscaling.demand.metrics.forecast import Forecast
    from stowplan_autoscaling.demand.metrics.metrics_server import MetricsServer
    from stowplan_autoscaling.demand.metrics.rounds_ahead import RoundsAhead

_LATEST = np.iinfo(np.int64).max


class ScaledPods(WorkloadColumns):
    """These columns hold the samples that metrics-server currently publishes."""

    def __init__(
        self,
        informers: Informers,
        index: SelectorIndex,
        server: MetricsServer,
        book: PodBook,
        resource: str,
        kubernetes: KubernetesVersion = DEFAULT_VERSION,
    ) -> None:
        super().__init__(informers, index, resource, kubernetes)
        self._server = server
        self._book = book
        self._row_of: Ints = np.zeros(0, np.int64)
        """This maps a pod's slot in metrics-server to its row here, or to -1."""
        self._samples_of: list[int] | None = None
        """This is the time of each workload's oldest sample. It is None until it is first needed."""
        self._touched: set[int] = set()
        """These workloads have gained or lost a sample since `_samples_of` was computed."""
        self._asked: dict[int, int] = {}
        self._ahead: Ints = np.zeros((3, 0, 0), np.int64)
        """These are the timestamps, windows and values of an outlook, each by round and row."""
        self._oldest_ahead: list[list[int]] = []
        self._used_ahead: list[list[int] | None] = []
        self.on_row = self._note_row

    # ---- queries of autoscalers --------------------------------------------------------------

    def sync_asks(self, number: int) -> bool:
        """See WorkloadColumns.sync_asks. The sync sees the current samples."""
        if number in self._shared:
            return False
        oldest = self._oldest(number)
        if oldest != _LATEST:
            self._asked[number] = oldest
        return True

    def oldest(self, number: int) -> int | None:
        """Return the time of the oldest sample that the last sync of a workload saw."""
        return None if number in self._shared else self._asked.get(number)

    def _oldest(self, number: int) -> int:
        if self._samples_of is None:
            rows = true_at(self.samples.present)
            found = np.full(len(self._mappings), _LATEST)
            np.minimum.at(found, self.columns.workload[rows], self.samples.timestamp[rows])
            self._samples_of = found.tolist()
            self._touched.clear()
        if number not in self._touched and number < len(self._samples_of):
            return self._samples_of[number]
        rows = self.columns.rows_in(number)
        shown = rows[self.samples.present[rows]]
        return int(self.samples.timestamp[shown].min(initial=_LATEST))

    # ---- events ------------------------------------------------------------------------------

    def pod_runs(self, life: PodLife) -> None:
        """Link a pod that metrics-server has just registered to its row."""
        slot = self._server.slot(life.uid)
        if slot is None:
            return
        if slot >= len(self._row_of):
            self._row_of = np.concatenate([self._row_of, np.full(slot + 64, -1)])
        self._row_of[slot] = self.columns.rows.get(life.key, -1)

    def published(self) -> None:
        """Copy the samples that metrics-server has just published."""
        self._samples_of = None
        shown = self._server.shown(self.columns.resource)
        self.publish_rows(self._row_of[shown.slots], shown.time, shown.window, shown.value)

    def foresee(self, forecast: Forecast) -> list[list[int]]:
        """Return the argument of `published_again` for each scrape round of a forecast."""
        rows = self._row_of[forecast.slots]
        return forecast.oldest(np.where(rows < 0, -1, self.columns.workload[rows]), len(self._mappings), _LATEST)

    def published_again(self, oldest: list[int]) -> None:
        """Note a skipped round, which has the same values with newer timestamps. `oldest` is by workload."""
        self._samples_of = oldest
        self._touched.clear()

    def look_ahead(self, rounds: RoundsAhead) -> None:
        """Lay out the samples of an outlook's rounds by row, and sum them up by workload."""
        rows, columns = self._row_of[rounds.slots], self.columns
        known = rows >= 0
        rows = rows[known]
        self._ahead = np.zeros((3, len(rounds.time), len(self.samples.present)), np.int64)
        self._ahead[:, :, rows] = np.array([rounds.time, rounds.window, rounds.values[columns.resource]])[:, :, known]
        self._oldest_ahead = self.foresee(rounds.forecast)
        self._used_ahead = self._sums.used_ahead(self.samples, *self._ahead)

    def published_ahead(self, number: int) -> None:
        """Note a round of the outlook."""
        samples, ahead = self.samples, self._ahead
        samples.timestamp, samples.window, samples.value = ahead[0, number], ahead[1, number], ahead[2, number]
        used = self._used_ahead[number]
        self._plain = None if used is None else self._sums.with_usage(used)
        self._changed_since.clear()
        self.published_again(self._oldest_ahead[number])

    def forget_sample(self, key: str) -> None:
        """See WorkloadColumns.forget_sample."""
        row = self.columns.rows.get(key)
        if row is not None:
            self._touched.add(int(self.columns.workload[row]))
        super().forget_sample(key)

    def _note_row(self, key: str, row: int) -> None:
        """Note a pod's new row, and copy its sample if metrics-server has already published one."""
        life = self._book.lives.get(key)
        slot = None if life is None else self._server.slot(life.uid)
        if slot is None or slot >= len(self._row_of):
            return
        self._row_of[slot] = row
        sample = self._server.sample(self.columns.resource, slot)
        if row >= 0 and sample is not None:
            self.samples.put(row, sample)
            self._touched.add(int(self.columns.workload[row]))
