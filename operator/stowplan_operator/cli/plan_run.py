"""What `stowplan plan` does: reads the cluster and its history, writes a Simulation, and hands it to compare."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Final

import click

from stowplan_autoscaling.fitting import Change, History, Settings, claim_directory, fit, read_objects, write_directory
from stowplan_autoscaling.fitting.snapshot import Object
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.loading.manifests import Files
from stowplan_operator.prometheus import (
    Client,
    Credentials,
    Endpoint,
    PrometheusError,
    SettingsError,
    direct_endpoint,
    find_prometheus,
    proxy_endpoint,
    read_history,
)
from stowplan_operator.snapshot import SnapshotError, write_snapshot

from .application import BadInput, Failure
from .comparison_run import CompareArguments, run_comparison
from .configurations import third_party_plugins
from .live_options import connection_of
from .plan_change import change_of, read_change_files, storable
from .progress import Report, progress

if TYPE_CHECKING:
    from stowplan_operator.api.connection import Connection

_INGESTION: Final = 30
"""Seconds before now at which the history ends: the newest samples may not be in yet."""
_PRESENT_LOAD: Final = "the run holds the snapshot's present load for an hour, and there is no backtest"


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class PlanArguments:
    """The command line. `history` in seconds, `end` in Unix seconds, `prometheus_timeout` in nanoseconds."""

    files: Sequence[str]
    kubeconfig: str | None
    context: str | None
    snapshot: str | None
    history: int
    end: int | None
    prometheus_url: str | None
    prometheus_service: str | None
    no_prometheus: bool
    labels: Mapping[str, str]
    prometheus_token_file: str | None
    prometheus_user: str | None
    headers: Sequence[str]
    prometheus_ca: str | None
    prometheus_cert: str | None
    prometheus_key: str | None
    prometheus_sigv4: str | None
    prometheus_timeout: int
    prices: str | None
    catalog: str | None
    scheduler_for: Sequence[str]
    results: str
    seeds: int
    jobs: int | None
    output: str
    details: bool
    no_report: bool
    quiet: bool


def run_plan(arguments: PlanArguments) -> int:
    """All of it. Returns the exit code."""
    source, change = write_plan(arguments)
    if not arguments.quiet:
        click.echo(f"stowplan: wrote {source}; `stowplan compare -f` runs it again offline", err=True)
    comparison = CompareArguments(
        file=source,
        results=arguments.results,
        jobs=arguments.jobs,
        output=arguments.output,
        details=arguments.details,
        with_report=not arguments.no_report,
        quiet=arguments.quiet,
    )

    try:
        return run_comparison(comparison)
    except BadInput as error:
        # The user edits the original, not our copy of it.
        text = error.message
        for original, copy in change.paths.items() if change else ():
            text = re.sub(
                re.escape(str(Path(arguments.results, copy))) + r"([:,] item \d+)?",
                original.replace("\\", "\\\\"),
                text,
            )
        raise BadInput(*text.splitlines()) from None


def write_plan(arguments: PlanArguments) -> tuple[str, Change | None]:
    """Writes the Simulation with its data. Returns its path, and what -f changes. Raises BadInput, Failure."""
    try:
        with progress(quiet=arguments.quiet) as report:
            files, change = _fitted(arguments, report or (lambda *_: None))
            return write_directory(arguments.results, files), change
    except (InputError, SettingsError) as error:
        raise BadInput(str(error)) from None
    except (PrometheusError, SnapshotError) as error:
        raise Failure(str(error)) from None
    except OSError as error:
        raise Failure(f"{error.filename or arguments.results}: cannot be written: {error.strerror}") from None


def _fitted(arguments: PlanArguments, report: Report) -> tuple[dict[str, bytes], Change | None]:
    """What is local and quick to check comes before the cluster and Prometheus are asked."""
    third_party = third_party_plugins()
    notes: list[str] = []
    files = read_change_files(arguments.files, notes) if arguments.files else {}
    change_of(files, (), arguments.scheduler_for, third_party)
    prices, catalog = (
        None if path is None else Files("").read(path)[0] for path in (arguments.prices, arguments.catalog)
    )
    credentials = _credentials(arguments)
    asks_cluster = arguments.snapshot is None or any(
        (arguments.kubeconfig, arguments.context, arguments.prometheus_service)
    )
    connection = connection_of(arguments.kubeconfig, arguments.context) if asks_cluster else None
    end = arguments.end or int(time.time() - _INGESTION) // 15 * 15
    endpoint, absence = _endpoint(arguments, credentials, connection, end)
    objects, warnings = _cluster(arguments.snapshot, connection, report)
    warnings += notes
    claim_directory(arguments.results)
    history: History | None = None
    if endpoint is None:
        warnings.append(f"no history ({absence}): {_PRESENT_LOAD}")
    else:
        with Client(endpoint, timeout=arguments.prometheus_timeout / 1e9) as client:
            history = read_history(client, end - arguments.history, end, arguments.labels, report)
    settings = Settings(
        source=arguments.snapshot or "the cluster",
        seeds=arguments.seeds,
        prices=prices,
        catalog=catalog,
        prices_source=arguments.prices,
        catalog_source=arguments.catalog,
        warnings=warnings,
        third_party=third_party,
    )
    change = change_of(files, objects, arguments.scheduler_for, third_party) if files else None
    return fit(objects, history, change, settings, report), change


def _cluster(snapshot: str | None, connection: Connection | None, report: Report) -> tuple[list[Object], list[str]]:
    """The cluster's objects, and warnings about them."""
    if snapshot is not None or connection is None:
        report("reading the snapshot", 0, 0)
        return storable(read_objects(snapshot or "")), []
    with TemporaryDirectory(prefix="stowplan-") as folder:
        path = Path(folder, "cluster.json")
        warnings = write_snapshot(connection, path, report=report).warnings
        return read_objects(str(path)), list(warnings)


def _credentials(arguments: PlanArguments) -> Credentials:
    token = os.environ.get("STOWPLAN_PROMETHEUS_TOKEN", "")
    if arguments.prometheus_token_file is not None:
        try:
            token = Path(arguments.prometheus_token_file).read_text(encoding="utf-8-sig", errors="replace")
        except OSError as error:
            # The name is not shown: it may be the token itself.
            raise BadInput(f"--prometheus-token-file: cannot be read: {error.strerror}") from None
        if not token.strip():
            raise BadInput("--prometheus-token-file: is empty")
    pairs = [each.partition(":") for each in arguments.headers]
    if not all(colon for _, colon, _ in pairs):
        raise BadInput("--prometheus-header: must look like 'X-Scope-OrgID: tenant'")
    return Credentials(
        token=token.strip(),
        user=arguments.prometheus_user or "",
        password=os.environ.get("STOWPLAN_PROMETHEUS_PASSWORD", ""),
        sigv4_region=arguments.prometheus_sigv4 or "",
        headers={name.strip(): value.strip() for name, _, value in pairs},
        ca=arguments.prometheus_ca or "",
        certificate=arguments.prometheus_cert or "",
        key=arguments.prometheus_key or "",
    )


def _endpoint(
    arguments: PlanArguments, credentials: Credentials, connection: Connection | None, end: int
) -> tuple[Endpoint | None, str]:
    """Where the history is, or why there is none."""
    if arguments.no_prometheus:
        return None, "--no-prometheus"
    if arguments.prometheus_url is not None:
        if arguments.prometheus_service is not None:
            raise BadInput("--prometheus-url and --prometheus-service exclude each other")
        return direct_endpoint(arguments.prometheus_url, credentials), ""
    own = (credentials.user, credentials.sigv4_region, credentials.ca, credentials.certificate, credentials.key)
    if arguments.prometheus_token_file or any(own):
        raise BadInput(
            "credentials for Prometheus need --prometheus-url; through the API server the kubeconfig's are used"
        )
    if connection is None:
        return None, "--snapshot without --prometheus-url"
    if arguments.prometheus_service is not None:
        return proxy_endpoint(connection, arguments.prometheus_service, credentials.headers), ""
    timeout = arguments.prometheus_timeout / 1e9
    found = find_prometheus(connection, end, labels=arguments.labels, headers=credentials.headers, timeout=timeout)
    return found, "no Prometheus was found; name it with --prometheus-url or --prometheus-service"
