"""This module holds what the administrator allows a Simulation. Its author chooses from that, and cannot add to it."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from pydantic import ValidationError

from stowplan_autoscaling.inputs.spec.errors import field_error
from stowplan_autoscaling.inputs.spec.run import LiveSpec, RunSpec
from stowplan_operator.handlers.simulations.runner.messages import (
    INVALID,
    LIMIT_EXCEEDED,
    MAX_DISK_BYTES,
    NOT_ALLOWED,
    URL_REFUSED,
    Live,
    RunError,
)

MIN_MEMORY: Final = 256 << 20
_JOB_MEMORY: Final = 1 << 30
_REVIEW_JOB_MEMORY: Final = 4 << 30
_LABEL_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class SimulationSettings:
    """These are the operator's --simulation-* flags. All credentials belong to the first URL of `prometheus`."""

    max_seconds: float = 7200.0
    max_memory: int = 1 << 30
    max_disk: int = MAX_DISK_BYTES
    concurrency: int = 1
    retry_seconds: float = 120.0
    live: bool = False
    prometheus: tuple[str, ...] = ()
    cluster_labels: Mapping[str, str] = field(default_factory=dict)
    allow_new_queries: bool = False
    prometheus_token_file: str | None = None
    prometheus_ca_file: str | None = None
    prometheus_secret: str | None = None
    prices_file: str | None = None
    catalog_file: str | None = None
    dask: tuple[str, ...] = ()
    jobs: bool = False
    job_max_memory: int = 8 << 30
    pod_ip: str = ""
    kubeconfig: str | None = None
    context: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Allowance:
    """An Allowance is a spec.run that is allowed, with its defaults filled in."""

    is_job: bool
    seconds: float
    memory: int
    dask_address: str
    live: Live | None


def allowance_of(run: Mapping[str, Any], settings: SimulationSettings) -> Allowance:
    """Check spec.run against the settings. A RunError names the field, and the value that would allow it."""
    try:
        spec = RunSpec.model_validate(run)
    except ValidationError as error:
        found = field_error(error, RunSpec)
        raise RunError(INVALID, f"spec.run.{found.field}: {found.message}") from None
    if spec.gate_only and (spec.drills or spec.schedule):
        raise RunError(INVALID, "spec.run.gateOnly: excludes schedule and drills; a gate has rollout.gate.drills")
    is_job = spec.executor == "Job"
    if is_job and not settings.jobs:
        raise RunError(
            NOT_ALLOWED, "spec.run.executor: Job needs the chart's simulations.jobs.enabled (--simulation-jobs)"
        )
    if (spec.executor == "Dask") != bool(spec.dask_address):
        raise RunError(INVALID, "spec.run.daskAddress: must be set for the executor Dask, and only for it")
    if spec.dask_address and spec.dask_address not in settings.dask:
        raise RunError(
            URL_REFUSED, "spec.run.daskAddress: is not in the chart's simulations.daskAddresses (--simulation-dask)"
        )
    seconds = settings.max_seconds if spec.timeout is None else spec.timeout / 1e9
    if seconds > settings.max_seconds:
        most = f"{settings.max_seconds:g}s, the chart's simulations.maxTime (--simulation-max-time)"
        raise RunError(LIMIT_EXCEEDED, f"spec.run.timeout: must be at most {most}")
    if is_job:
        # A Job requests its whole limit, so it would wait for a larger node if it got the maximum.
        default = _JOB_MEMORY if spec.tune is None else _REVIEW_JOB_MEMORY
        ceiling, value = settings.job_max_memory, "simulations.jobs.maxMemory (--simulation-job-max-memory)"
    else:
        default = settings.max_memory
        ceiling, value = settings.max_memory, "simulations.maxMemory (--simulation-max-memory)"
    memory = min(default, ceiling) if spec.memory is None else spec.memory
    if memory > ceiling:
        raise RunError(LIMIT_EXCEEDED, f"spec.run.memory: must be at most {ceiling >> 20}Mi, the chart's {value}")
    if memory < MIN_MEMORY:
        raise RunError(INVALID, f"spec.run.memory: must be at least {MIN_MEMORY >> 20}Mi")
    live = None if spec.live is None else _live(spec.live, settings, is_job=is_job)
    return Allowance(is_job=is_job, seconds=seconds, memory=memory, dask_address=spec.dask_address, live=live)


def _live(spec: LiveSpec, settings: SimulationSettings, *, is_job: bool) -> Live:
    if not settings.live:
        raise RunError(NOT_ALLOWED, "spec.run.live: needs the chart's simulations.live.enabled (--simulation-live)")
    allowed = [url for url in settings.prometheus if spec.prometheus_url.rstrip("/") in {"", url.rstrip("/")}]
    if spec.prometheus_url and (not allowed or not spec.prometheus_url.rstrip("/")):
        message = "is not in the chart's simulations.live.prometheusURLs (--simulation-prometheus)"
        raise RunError(URL_REFUSED, f"spec.run.live.prometheusURL: {message}")
    if not all(_LABEL_NAME.fullmatch(name) for name in spec.cluster_labels):
        raise RunError(INVALID, "spec.run.live.clusterLabels: a name must be a Prometheus label name, such as cluster")
    for name, value in settings.cluster_labels.items():
        if spec.cluster_labels.get(name, value) != value:
            message = "is fixed by the chart's simulations.live.clusterLabels (--simulation-cluster-label)"
            raise RunError(NOT_ALLOWED, f"spec.run.live.clusterLabels.{name}: {message}")
    return Live(
        # A Job has the credentials of its own pod.
        kubeconfig=None if is_job else settings.kubeconfig,
        context=None if is_job else settings.context,
        prometheus_url=next(iter(allowed), ""),
        labels={**spec.cluster_labels, **settings.cluster_labels},
        allows_new_queries=settings.allow_new_queries,
    )
