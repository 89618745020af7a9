"""This module reads the test of `stowplan check`, tries its queries, runs it, cleans up and reports."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import click

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import replacing
from stowplan_autoscaling.text.durations import seconds as in_words
from stowplan_autoscaling.text.one_line import one_line
from stowplan_operator.api.connection import Connection
from stowplan_operator.planning.sources import NOT_FOUND, PrometheusSource
from stowplan_operator.prometheus import Client, PrometheusError, QueryError, SettingsError
from stowplan_operator.scaling_tests.cluster import ChangeError, Cluster
from stowplan_operator.scaling_tests.diagnosis import diagnose
from stowplan_operator.scaling_tests.dry_run import check_changes
from stowplan_operator.scaling_tests.junit import junit_xml
from stowplan_operator.scaling_tests.running import Case, Status, Surroundings, run_steps
from stowplan_operator.scaling_tests.spec import ScalingTest, read_test

from .application import BadInput, Failure
from .options.live import connection_of
from .stopping import stop_on_signals


def run_check(file: str, source: PrometheusSource, *, junit: str | None, dry_run: bool, keep: bool) -> int:
    """Run the scaling test, and return the exit code."""
    try:
        test = read_test(file)
        if junit is not None and (Path(junit).is_dir() or not os.access(Path(junit).parent, os.W_OK)):
            raise BadInput(f"--junit: {junit}: must be a file in a directory that exists and can be written")
        connection = connection_of(source.kubeconfig, source.context)
        endpoint = source.endpoint(source.credentials(), connection, int(time.time()), {})
        if endpoint is None:
            raise Failure(NOT_FOUND)
        with Client(endpoint, timeout=source.prometheus_timeout / 1e9, is_required=True) as client:
            _try_queries(test, file, client, show=dry_run)
            return _try_changes(test, file, connection) if dry_run else _run(test, connection, client, junit, keep)
    except (InputError, SettingsError) as error:
        raise BadInput(str(error)) from None
    except PrometheusError as error:
        raise Failure(str(error)) from None


def _say(text: str) -> None:
    click.echo(one_line(text))


def _warn(text: str) -> None:
    click.echo(one_line(f"stowplan: warning: {text}"), err=True)


def _try_changes(test: ScalingTest, file: str, connection: Connection) -> int:
    """Print what the API server says to the changes, and return the exit code."""
    objections = check_changes(test, connection)
    for objection in objections:
        if objection.is_certain:
            click.echo(one_line(f"stowplan: error: {file}: {objection.step}: {objection.message}"), err=True)
        else:
            _warn(f"{objection.step}: not checked: {objection.message}")
    return BadInput.exit_code if any(objection.is_certain for objection in objections) else 0


def _try_queries(test: ScalingTest, file: str, client: Client, *, show: bool) -> None:
    """A mistake in the last query must not come to light after an hour of load."""
    for number, step in enumerate(test.spec.steps):
        for index, expectation in enumerate(step.expect):
            try:
                samples = client.now(expectation.query)
            except QueryError as error:
                raise InputError(file, "", f"spec.steps[{number}].expect[{index}].query", error.problem) from None
            if show:
                values = ", ".join(f"{value:.12g}" for _, value in samples[:5]) + ", ..." * (len(samples) > 5)
                _say(f"{step.name}: {expectation.name or expectation.query}: now {values or 'no series'}")


def _run(test: ScalingTest, connection: Connection, client: Client, junit: str | None, keep: bool) -> int:
    cluster, began = Cluster(connection, test.spec.namespace), time.monotonic()
    cases: list[Case] = []
    notes: list[str] = []

    def warn(text: str) -> None:
        notes.append(f"warning: {text}")
        _warn(text)

    _say(f"{test.metadata.name}: running against {connection.server}")
    with stop_on_signals() as stop:
        around = Surroundings(
            change=cluster.change,
            query=client.now,
            stop=stop,
            on_step=lambda step: _say(f"step {step.name}"),
            on_warning=warn,
        )
        try:
            for case in run_steps(test, around):
                cases.append(case)
                _show(case)
            if not stop() and any(case.status is not Status.PASSED for case in cases):
                for line in diagnose(test, connection, time.time() - (time.monotonic() - began)):
                    notes.append(line)
                    _say(line)
        finally:
            # Also when the terminal is gone: the load must not stay on.
            failures = [] if keep else list(_clean_up(test, cluster))
    for case in failures:
        cases.append(case)
        _show(case)
    for warning in client.warnings:
        _warn(f"{client.name}: {warning}")
    seconds, counts = time.monotonic() - began, Counter(case.status for case in cases)
    if junit is not None:
        try:
            with replacing(Path(junit)) as out:
                out.write(junit_xml(test.metadata.name, cases, seconds, notes))
        except OSError as error:
            raise Failure(f"{junit}: cannot be written: {error.strerror}") from None
    _say(f"{', '.join(f'{counts[each]} {each}' for each in Status if counts[each])} in {in_words(seconds)}")
    return stop.exit_code if stop() else int(counts[Status.PASSED] < len(cases))


def _clean_up(test: ScalingTest, cluster: Cluster) -> Iterator[Case]:
    """Undo the test's changes, and yield a case for each step that failed."""
    for name, action in (("changes", partial(cluster.change, test.spec.cleanup)), ("created", cluster.delete_created)):
        try:
            action()
        except ChangeError as error:
            yield Case("cleanup", name, Status.ERROR, message=str(error))


def _show(case: Case) -> None:
    detail = f" ({in_words(case.seconds)})" if case.status is Status.PASSED else f": {case.message}"
    if case.values:
        detail += f"; {case.values}"
    _say(f"  {case.status:7} {'cleanup: ' * (case.step == 'cleanup')}{case.name}{detail}")
