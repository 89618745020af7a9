"""HPA syncs that only repeat the decision of the sync before, without the work queue and the watch.

Such a sync still takes its client's tokens, remembers its recommendation, stores the numbers of its metric and is
reported. Anything else goes the ordinary way (`loop.py`), which gives the same result.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.cluster.work_queue import Sync, WorkQueue

from .metric_proposal import resource_status
from .totals import Proposal, Totals, propose

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.client import Client
    from stowplan_autoscaling.cluster.informers import Informers

    from .objects import HorizontalPodAutoscalerStatus
    from .quiet import Quiet
    from .stored import HorizontalPodAutoscaler
    from .workload_columns import WorkloadColumns

KIND: Final = "HorizontalPodAutoscaler"
_REQUESTS: Final = 2
"""Of such a sync at most: it reads the scale and writes the status."""

RepeatObserver = Callable[[str, Proposal], None]
"""Told of a sync that is like the one before but for its proposal and the numbers of its metric."""


class Known:
    """What the last sync of an autoscaler found, if it repeated the one before.

    `targets[target_key]` is `target`; `users` are the autoscalers of its workload, `number` is that of the workload.
    """

    __slots__ = (
        "found", "number", "quiet", "spec", "status", "target", "target_key", "targets", "totals", "users",
    )  # fmt: skip

    def __init__(
        self,
        quiet: Quiet,
        hpa: HorizontalPodAutoscaler,
        status: HorizontalPodAutoscalerStatus,
        *,
        targets: dict[str, Any],
        target_key: str,
        number: int,
        users: set[str],
    ) -> None:
        self.quiet = quiet
        self.spec = hpa.spec
        self.status = status
        self.targets = targets
        self.target_key = target_key
        self.target = targets[target_key]
        self.number = number
        self.users = users
        self.totals: Totals | None = None
        self.found: Proposal | None = None
        """The sums that the status was last made of here, and their proposal."""


class RepeatingQueue(WorkQueue):
    """The HPA controller's queue. `known`: by key, kept up to date by the ordinary syncs."""

    _periodic = True

    def __init__(
        self,
        client: Client,
        informers: Informers,
        sync: Sync,
        *,
        workers: int,
        period: int,
        columns: WorkloadColumns | None,
        observe: RepeatObserver | None,
    ) -> None:
        """Without `columns` or `observe`, all syncs go the ordinary way."""
        super().__init__(client.kernel, sync, workers=workers)
        self._client = client
        self._informers = informers
        self._hpas: dict[str, HorizontalPodAutoscaler] = informers.all(KIND)
        self._stored: dict[str, HorizontalPodAutoscaler] = client.server.all(KIND)
        self._period = period
        self._columns = columns
        self._observe = observe
        self._unwritten: list[tuple[str, HorizontalPodAutoscaler, HorizontalPodAutoscalerStatus]] = []
        self.known: dict[str, Known] = {}
        self.repeated = 0
        """How many syncs went this way."""

    def _due(self) -> None:
        kernel, delayed = self._kernel, self._delayed
        if not self.known or self._waiting or self._processing or not kernel.skips:
            self._take_due()
            return
        self._timer = None
        self._taking = True
        while True:
            # All keys of an instant leave the heap before one comes back: its order among equals depends on that.
            now, keys = kernel.now, [delayed.pop()]
            while delayed.next_at == now:
                keys.append(delayed.pop())
            for key in keys:
                if self._waiting or not self._repeat(key, now):
                    self._add(key)
            if self._unwritten:
                self._write(now)
            following = delayed.next_at
            if self._waiting or following is None or not kernel.skip_to(following):
                break
        self._taking = False
        self._set_timer()
        if self._planned:
            self._work()

    def _repeat(self, key: str, now: int) -> bool:
        """The whole sync, if it is of this kind; otherwise it has done nothing."""
        known, hpa, columns, limit = self.known.get(key), self._hpas.get(key), self._columns, self._client.limit
        if known is None or hpa is None or columns is None or self._observe is None:
            return False
        if hpa.status is not known.status or hpa.spec is not known.spec or self._stored.get(key) is not hpa:
            return False
        if known.targets.get(known.target_key) is not known.target or not (limit is None or limit.has(_REQUESTS, now)):
            return False
        quiet, totals = known.quiet, columns.plain_totals(known.number)
        if totals is None or len(known.users) > 1 or not columns.sync_asks(known.number):
            return False
        metric, before = quiet.plan.metrics[0], known.found
        found = before if totals is known.totals else propose(totals, metric, quiet.current, quiet.plan.tolerances)
        if found is None or not quiet.takes(found.replicas, now):
            return False
        known.totals, known.found, requests = totals, found, 1
        if before is not found and (
            before is None or found.average != before.average or found.utilization != before.utilization
        ):
            metrics = (resource_status(metric, found.utilization, found.average),)
            if before is not None or metrics != known.status.current_metrics:
                known.status = replace(known.status, current_metrics=metrics)
                self._unwritten.append((key, hpa, known.status))
                requests = _REQUESTS
        if limit is not None:
            limit.spend(requests)
        self.syncs += 1
        self.repeated += 1
        self._observe(key, found)
        self._delayed.push(key, now + self._period)
        return True

    def _write(self, now: int) -> None:
        """The statuses of this instant. Their deliveries only take their time, unless something else comes between."""
        kernel, informers, server = self._kernel, self._informers, self._client.server
        end, following = now + len(self._unwritten) * kernel.step, self._delayed.next_at
        if not (self._waiting or informers.latency) and (following is None or following > end) and kernel.skip_to(end):
            for key, _, status in self._unwritten:
                informers.take_unwatched(KIND, key, server.write_status_unwatched(KIND, key, status))
        else:
            for key, hpa, status in self._unwritten:
                server.write_status(KIND, key, hpa, status)
        self._unwritten.clear()
