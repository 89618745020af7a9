"""The operator as a process: checks, health server, leadership, and terms of acting.

Of several operators one acts, by a Lease. Whoever loses it stops its workers, and follows; whoever follows runs nothing
and waits. The workers themselves act by Leases of their own, so that even two operators that both believe to lead have
no two workers that act.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final

from stowplan_operator.api.client import USER_AGENT, ApiClient
from stowplan_operator.api.connection import Connection
from stowplan_operator.api.events import EventWriter
from stowplan_operator.api.lease_runner import Leadership, LeaseRunner, new_identity
from stowplan_operator.api.rights import OPERATOR, WITHOUT_SCHEDULER, WORKER
from stowplan_operator.handlers.node_pools.engine.settings import PoolSettings
from stowplan_operator.net import DEFAULT_RULES, UrlRules
from stowplan_operator.serving import Pages, PageServer
from stowplan_scheduler.config.defaults import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.framework.handle import PluginFactory

from .conditions import conditions_of
from .lease_outage import report_lease_outages
from .metrics import OperatorMetrics
from .names import COMPONENT, KINDS, LEASE
from .objects import Objects
from .profiles.compiling import ProfileCompiler
from .self_check import check_cluster
from .simulations.metrics import SimulationMetrics
from .simulations.service import SimulationService
from .simulations.settings import SimulationSettings
from .term import Term, TermSettings
from .workers.child_metrics import child_metrics
from .workers.children import ChildSettings, ChildWorkers
from .workers.deployments import DeployedWorkers, DeploymentSettings
from .workers.group_leases import release_lease
from .workers.groups import CHILD, DEPLOYMENT, NO_RUNTIME, GroupSettings, LeaseTimes
from .workers.runtimes import Runtime, Runtimes

log = logging.getLogger("stowplan.operator")

BEAT_SECONDS: Final = 1.0
"""Between two signs of life."""

EVENTS_SECONDS: Final = 2.0
"""For writing the last events at the end."""

_RIGHTS: Final = {CHILD: (*OPERATOR, *WORKER), DEPLOYMENT: OPERATOR, NO_RUNTIME: WITHOUT_SCHEDULER}


@dataclass(frozen=True, slots=True, kw_only=True)
class OperatorOptions:
    """How an operator runs. `work_dir` must exist; `worker_arguments` are handed to each child."""

    namespace: str
    runtime: str
    work_dir: Path
    host: str
    port: int
    elects: bool = True
    lease: LeaseTimes = field(default_factory=LeaseTimes)
    worker_image: str = ""
    worker_scheduler_name: str = DEFAULT_SCHEDULER_NAME
    worker_pod: Mapping[str, Any] = field(default_factory=dict)
    pod_name: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    """The team's labels for all that it makes in its namespace."""
    worker_arguments: tuple[str, ...] = ()
    urls: UrlRules = DEFAULT_RULES
    """Which URLs profiles may have."""
    pools: PoolSettings = field(default_factory=PoolSettings)
    simulations: SimulationSettings = field(default_factory=SimulationSettings)
    listening: Callable[[int], None] | None = None
    """Told the port once the server listens."""
    exposes_pod_metrics: bool = False


def lasting_identity(work_dir: Path) -> str:
    """Return the Lease identity of this host's last operator in `work_dir`, or store a new one.

    A container that crashed thus takes its Lease back before a standby can, and resumes the runs on its own disk. No
    two processes share an identity, because an operator keeps its directory locked.
    """
    file, identity = work_dir / ".identity", new_identity()
    with contextlib.suppress(OSError, UnicodeError):
        stored = file.read_text(encoding="utf-8")
        if stored.startswith(f"{socket.gethostname()}_") and len(stored) == len(identity):
            return stored
    with contextlib.suppress(OSError):
        file.write_text(identity, encoding="utf-8")
    return identity


class Operator:
    """One operator, from `run` to its end; `stop` asks for that."""

    def __init__(
        self, connection: Connection, options: OperatorOptions, third_party: Mapping[str, PluginFactory]
    ) -> None:
        self._options = options
        self._client = ApiClient(connection, user_agent=f"{USER_AGENT} operator")
        self._compiler = ProfileCompiler(third_party, options.urls)
        self._objects = Objects()
        self._metrics = OperatorMetrics(self._objects)
        self._simulations = SimulationService(
            self._client, options.simulations, self._pods(), SimulationMetrics(self._metrics.registry, self._objects)
        )
        self._identity = lasting_identity(options.work_dir)
        self._events = EventWriter(self._client, COMPONENT, f"{COMPONENT}-{socket.gethostname()}")
        self._lease: LeaseRunner | None = None
        self._stop = asyncio.Event()
        self._leads = asyncio.Event()
        self._changed = asyncio.Event()
        self._term: Term | None = None
        self._is_checked = False
        self._reaped_workers: dict[str, str] = {}
        self._beat_at = time.monotonic()

    def stop(self) -> None:
        """End: the workers are drained, the Lease is given back."""
        self._stop.set()
        self._changed.set()
        if self._term is not None:
            self._term.stop()

    async def run(self) -> None:
        """Act whenever this operator leads, until `stop`.

        Raises NotReadyError, KopfEndedError, and OSError if the address cannot be had.
        """
        options = self._options
        server = PageServer(self._pages(), options.host, options.port)
        port = await server.start()
        self._simulations.listening(port)
        log.info("serving", extra={"host": options.host, "port": port})
        if options.listening is not None:
            options.listening(port)
        try:
            async with self._client:
                await check_cluster(self._client, options.namespace, _RIGHTS[options.runtime])
                self._is_checked = True
                await self._act()
        finally:
            await server.stop()

    async def _act(self) -> None:
        tasks = [asyncio.create_task(self._events.run(), name="events")]
        tasks.append(asyncio.create_task(self._keep_beating(), name="heartbeat"))
        if self._options.elects:
            self._lease = self._contender()
            tasks.append(asyncio.create_task(self._lease.run(), name="election"))
            outages = report_lease_outages(self._lease, self._client, self._events)
            tasks.append(asyncio.create_task(outages, name="outages of the Lease"))
        else:
            self._leads.set()
        serving = asyncio.create_task(self._terms(), name="terms")
        try:
            # A part that breaks ends the operator; the terms end by themselves when they are asked to.
            done, _ = await asyncio.wait({serving, *tasks}, return_when=asyncio.FIRST_COMPLETED)
            if serving in done and self._lease is not None:
                # Also where the terms broke: the workers have ended by then, and another operator need not wait.
                await self._lease.release()
            for task in done:
                task.result()
            await self._events.drain(patience=EVENTS_SECONDS)
        finally:
            for task in (serving, *tasks):
                task.cancel()
            await asyncio.gather(serving, *tasks, return_exceptions=True)
        log.info("stopped")

    # ---- leadership --------------------------------------------------------------------------

    def _contender(self) -> LeaseRunner:
        settings = self._options.lease.election(self._options.namespace, LEASE, self._identity, self._options.labels)
        log.info("contending", extra={"lease": f"{self._options.namespace}/{LEASE}", "identity": self._identity})
        return LeaseRunner(self._client, settings, self._lead_or_follow)

    def _lead_or_follow(self, leadership: Leadership) -> None:
        if leadership.leading:
            self._leads.set()
        else:
            self._leads.clear()
            if self._term is not None:
                self._term.stop()
        self._changed.set()

    def _may_write(self) -> bool:
        return self._lease is None or self._lease.leading

    async def _terms(self) -> None:
        """A term whenever we lead."""
        while not self._stop.is_set():
            self._changed.clear()
            if not self._leads.is_set():
                await self._changed.wait()
                continue
            log.info("acting", extra={"identity": self._identity})
            self._term = self._new_term()
            self._metrics.leading.set(1)
            try:
                await self._term.serve()
            finally:
                self._term = None
                self._metrics.leading.set(0)
            log.info("no longer the leader")

    def _new_term(self) -> Term:
        options = self._options
        return Term(
            self._client,
            self._events,
            self._objects,
            self._metrics,
            self._compiler,
            TermSettings(
                namespace=options.namespace,
                groups=GroupSettings(namespace=options.namespace, runtime=options.runtime, lease=options.lease),
                may_write=self._may_write,
                pools=options.pools,
                urls=options.urls,
                labels=options.labels,
            ),
            self._runtime,
            simulations=self._simulations,
        )

    def _runtime(self, changed: Callable[[], None]) -> Runtime:
        options = self._options
        url_rules = options.urls.as_arguments()
        children = ChildSettings(
            folder=options.work_dir,
            arguments=(*options.worker_arguments, *url_rules),
            release_lease=partial(release_lease, self._client, options.namespace),
            reaped=self._reaped_workers,
        )
        return Runtimes(ChildWorkers(children, changed), DeployedWorkers(self._client, self._pods(), changed))

    def _pods(self) -> DeploymentSettings:
        options = self._options
        exposure = ("--expose-pod-metrics",) if options.exposes_pod_metrics else ()
        return DeploymentSettings(
            namespace=options.namespace,
            image=options.worker_image,
            scheduler_name=options.worker_scheduler_name,
            pod=options.worker_pod,
            operator_pod=options.pod_name,
            labels=options.labels,
            arguments=(*options.urls.as_arguments(), *exposure),
        )

    async def _keep_beating(self) -> None:
        """The Lease is renewed only while this loop turns, and no round is stuck."""
        while True:
            if self._term is None or not self._term.stuck():
                self._beat_at = time.monotonic()
                if self._lease is not None:
                    self._lease.beat()
            await asyncio.sleep(BEAT_SECONDS)

    # ---- what is served ----------------------------------------------------------------------

    def _pages(self) -> Pages:
        return Pages(
            live={"round": lambda: "" if self._term is None else self._term.stuck()},
            ready={"cluster": self._not_ready},
            metrics=self._metrics.exposition,
            worker_metrics=self._worker_metrics,
            all_worker_metrics=self._all_worker_metrics,
            configz=self._configz,
            status=self._status,
            routes=self._simulations.routes,
            exposes_pod_metrics=self._options.exposes_pod_metrics,
        )

    def _not_ready(self) -> str:
        """A follower is ready: it takes over whenever it has to."""
        if not self._is_checked:
            return "RBAC permissions and CRDs have not been checked yet"
        if self._lease is not None and (outage := self._lease.outage()):
            return outage
        if self._term is not None and not self._term.is_settled_in:
            return "the initial sync is not complete"
        return ""

    async def _worker_metrics(self, group: str, path: str) -> bytes | None:
        return None if self._term is None else await self._term.runtime.metrics(group, path)

    async def _all_worker_metrics(self) -> bytes:
        return b"" if self._term is None else await child_metrics(self._term.runtime)

    def _configz(self) -> Mapping[str, Any]:
        options = self._options
        return {
            "namespace": options.namespace,
            "runtime": options.runtime,
            "workerImage": options.worker_image,
            "workerSchedulerName": options.worker_scheduler_name,
            "leaderElection": options.elects,
            "urls": {
                "http": options.urls.http,
                "hosts": sorted(options.urls.hosts),
                "ports": sorted(options.urls.ports),
                "allowedNetworks": [str(network) for network in options.urls.allowed],
                "deniedNetworks": [str(network) for network in options.urls.refused],
            },
            "python": sys.version.partition(" ")[0],
        }

    def _status(self) -> Mapping[str, Any]:
        reports = self._term.runtime.reports() if self._term is not None else ()
        holder = self._identity if self._lease is None else self._lease.holder
        return {
            "identity": self._identity,
            "leading": self._term is not None,
            "holder": holder,
            "objects": {
                kind: {
                    each.name: {type: entry.get("status") for type, entry in conditions_of(each.status).items()}
                    for each in self._objects.of(kind)
                }
                for kind in KINDS
            },
            "workers": [
                {
                    "group": report.group,
                    "name": report.name,
                    "health": report.health.value,
                    "leading": report.is_leading,
                    "detail": report.detail,
                    "error": report.error,
                }
                for report in reports
            ],
        }


async def run_operator(operator: Operator, loop_signals: tuple[int, ...]) -> None:
    """Run it as a program does: a signal asks it to stop, a second one ends it at once.

    Raises what `Operator.run` raises, asyncio.CancelledError after a second signal.
    """
    loop = asyncio.get_running_loop()
    task = asyncio.ensure_future(operator.run())
    asked: list[None] = []

    def stop() -> None:
        asked.append(None)
        if len(asked) == 1:
            operator.stop()
        else:
            task.cancel()

    with contextlib.ExitStack() as stack:
        for number in loop_signals:
            loop.add_signal_handler(number, stop)
            stack.callback(loop.remove_signal_handler, number)
        await task
