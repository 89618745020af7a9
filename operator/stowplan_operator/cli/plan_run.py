"""Read a cluster for `plan`, `tune` and `drill`, and turn the errors of those steps into exit codes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import fields
from typing import Any

from stowplan_operator.api.connection import ConnectionSettingsError
from stowplan_operator.planning.proposal.change import Proposal
from stowplan_operator.planning.sources import Inputs
from stowplan_operator.planning.steps import Prepared, prepared
from stowplan_operator.sources.prometheus import PrometheusError, SettingsError
from stowplan_operator.sources.snapshot.listing import SnapshotError

from .application import BadInput, Failure
from .comparison_run import file_errors
from .configurations import third_party_plugins
from .output.progress import FASTER_READING, progress


def inputs_of(options: Mapping[str, Any]) -> Inputs:
    """Picks the values of `input_options` from a command's options."""
    return Inputs(**{each.name: options[each.name] for each in fields(Inputs) if each.name in options})


@contextmanager
def planning_errors(results: str) -> Iterator[None]:
    """Turns the errors of the planning steps into BadInput and Failure."""
    try:
        with file_errors(results):
            yield
    except (SettingsError, ConnectionSettingsError) as error:
        raise BadInput(str(error)) from None
    except (PrometheusError, SnapshotError) as error:
        raise Failure(str(error)) from None


def prepare(
    lock: ExitStack, inputs: Inputs, results: str, proposal: Proposal | None = None, *, seeds: int, quiet: bool,
    all_rows: bool = True, fail_on: Sequence[str] = (),
) -> Prepared:  # fmt: skip
    """Writes a drill's Simulation behind a progress bar. `lock` locks the directory. Raises BadInput, Failure."""
    with planning_errors(results), progress(quiet=quiet, faster=FASTER_READING) as report:
        steps = prepared(
            inputs, results, proposal, seeds=seeds, third_party=third_party_plugins(),
            report=report, all_rows=all_rows, keeps_placement=True, fail_on=fail_on,
        )  # fmt: skip
        return lock.enter_context(steps)
