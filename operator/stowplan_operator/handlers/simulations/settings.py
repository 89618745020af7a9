"""This module holds what the administrator allows a Simulation. Its author chooses from that, and cannot add to it."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from pydantic import ValidationError

from stowplan_autoscaling.spec.errors import field_error
from stowplan_autoscaling.spec.run import LiveSpec, RunSpec
from stowplan_operator.simulations.messages import INVALID, LIMIT_EXCEEDED, NOT_ALLOWED, URL_REFUSED, Live, RunError

MIN_MEMORY: Final = 256 << 20
_DEFAULT_MEMORY: Final = 1 << 30
_REVIEW_JOB_MEMORY: Final = 4 << 30
_LABEL_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class SimulationSettings:
    """These are the operator's --simulation-* flags. The token and the CA belong to the first URL of `prometheus`."""

    max_seconds: float = 7200.0
    max_memory: int = 1 << 30
    concurrency: int = 1
    retry_seconds: float = 120.0
    live: bool = False
    prometheus: tuple[str, ...] = ()
    cluster_labels: Mapping[str, str] = field(default_factory=dict)
    prometheus_token_file: str | None = None
    prometheus_ca_file: str | None = None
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
    """Check spec.run against the settings. A RunError names the field, and the flag that would allow it."""
    try:
        spec = RunSpec.model_validate(run)
    except ValidationError as error:
        found = field_error(error, RunSpec)
        raise RunError(INVALID, f"spec.run.{found.field}: {found.message}") from None
    if spec.gate_only and (spec.drills or spec.schedule):
        raise RunError(INVALID, "spec.run.gateOnly: excludes schedule and drills; a gate has rollout.gate.drills")
    is_job = spec.executor == "Job"
    if is_job and not settings.jobs:
        raise RunError(NOT_ALLOWED, "spec.run.executor: Job needs the operator's flag --simulation-jobs")
    if (spec.executor == "Dask") != bool(spec.dask_address):
        raise RunError(INVALID, "spec.run.daskAddress: must be set for the executor Dask, and only for it")
    if spec.dask_address and spec.dask_address not in settings.dask:
        raise RunError(URL_REFUSED, "spec.run.daskAddress: is not among the operator's --simulation-dask addresses")
    seconds = settings.max_seconds if spec.timeout is None else spec.timeout / 1e9
    if seconds > settings.max_seconds:
        most = f"{settings.max_seconds:g}s"
        raise RunError(LIMIT_EXCEEDED, f"spec.run.timeout: must be at most {most} (--simulation-max-time)")
    ceiling, flag = (settings.job_max_memory, "job-max-memory") if is_job else (settings.max_memory, "max-memory")
    default = _REVIEW_JOB_MEMORY if is_job and spec.tune is not None else _DEFAULT_MEMORY
    memory = min(default, ceiling) if spec.memory is None else spec.memory
    if memory > ceiling:
        raise RunError(LIMIT_EXCEEDED, f"spec.run.memory: must be at most {ceiling >> 20}Mi (--simulation-{flag})")
    if memory < MIN_MEMORY:
        raise RunError(INVALID, f"spec.run.memory: must be at least {MIN_MEMORY >> 20}Mi")
    live = None if spec.live is None else _live(spec.live, settings, is_job=is_job)
    return Allowance(is_job=is_job, seconds=seconds, memory=memory, dask_address=spec.dask_address, live=live)


def _live(spec: LiveSpec, settings: SimulationSettings, *, is_job: bool) -> Live:
    if not settings.live:
        raise RunError(NOT_ALLOWED, "spec.run.live: needs the operator's flag --simulation-live")
    allowed = [url for url in settings.prometheus if spec.prometheus_url.rstrip("/") in {"", url.rstrip("/")}]
    if spec.prometheus_url and (not allowed or not spec.prometheus_url.rstrip("/")):
        message = "spec.run.live.prometheusURL: is not among the operator's --simulation-prometheus URLs"
        raise RunError(URL_REFUSED, message)
    if not all(_LABEL_NAME.fullmatch(name) for name in spec.cluster_labels):
        raise RunError(INVALID, "spec.run.live.clusterLabels: a name must be a Prometheus label name, such as cluster")
    for name, value in settings.cluster_labels.items():
        if spec.cluster_labels.get(name, value) != value:
            message = f"spec.run.live.clusterLabels.{name}: is fixed by the operator's --simulation-cluster-label"
            raise RunError(NOT_ALLOWED, message)
    return Live(
        # A Job has the credentials of its own pod.
        kubeconfig=None if is_job else settings.kubeconfig,
        context=None if is_job else settings.context,
        prometheus_url=next(iter(allowed), ""),
        labels={**spec.cluster_labels, **settings.cluster_labels},
    )
