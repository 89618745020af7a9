"""Choose the options with which a printed command reaches the cluster that was asked about."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from copy import copy
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, Literal

import click
from click.core import ParameterSource

from stowplan_autoscaling.base.text.kubectl import UNKNOWN_CONTEXT
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator.api.contexts import local_contexts

from .application import BadInput
from .example import RECORDING, example_directory
from .options.repeating import repeated_options, spelled_options
from .options.settings import announce_settings

if TYPE_CHECKING:
    from stowplan_operator.planning.sources import Inputs
    from stowplan_operator.sources.recording import Recording

CommandName = Literal["plan", "tune", "drill"]

_BESIDE_RECORDING: Final = ("prices", "catalog", "scheduler_config")
"""These options still count when a recording takes the place of the live sources."""


def without_servers(words: Sequence[str]) -> list[str]:
    """Return options with "..." for each URL, and for each value that says how to reach a server."""
    return ["..." if "://" in word or _names_server(flag) else word for flag, word in pairwise(["", *words])]


def _names_server(flag: str) -> bool:
    if flag.startswith("--prometheus-"):
        return flag != "--prometheus-timeout"
    return flag in {"--allow-url-host", "--allow-url-network"}


class PrintedCommands:
    """The sources and the context of the running command. `names` are its parameters that name the sources."""

    def __init__(self, ctx: click.Context, names: Collection[str]) -> None:
        self._ctx = ctx
        self._names = set(names) - {"context", "kubeconfig"}
        self._given: Recording | None = None
        self._kept: Recording | None = None
        self.is_shared = False
        self.context: str | None = ctx.params["context"]

    def for_page(self) -> PrintedCommands:
        """Return the commands for a report, which others read. They name files, but no server and no context."""
        shared = copy(self)
        shared.is_shared = True
        return shared

    def inputs(self, options: Mapping[str, Any]) -> Inputs:
        """Return the sources to read, and settle their context, since another one may be current later."""
        from stowplan_operator.sources.recording import Recording, is_recording

        from .plan_run import inputs_of

        announce_settings(self._ctx)
        if options["snapshot"] is None:
            if self.context is None:
                self.context = local_contexts(options["kubeconfig"]).current
            return inputs_of({**options, "context": self.context})
        if is_recording(options["snapshot"]):
            # A damaged recording is reported when its cluster is read.
            with suppress(InputError):
                self._given = Recording(options["snapshot"])
                self.context = self._context_of(self._given)
            self._check_settings(options["snapshot"])
        return inputs_of(options)

    def keep(self, path: str) -> bool:
        """Take the recording that `plan` has kept, and return whether another plan can use it."""
        from stowplan_operator.sources.recording import Recording

        # It may be larger than --max-input allows.
        with suppress(InputError):
            self._kept = Recording(path)
        return self._kept is not None and self._may_name_kept(self._kept, "plan")

    def _cluster_options(self) -> list[str]:
        """Return --context and --kubeconfig, as far as they are known."""
        if self.is_shared:
            # A context may hold an account or a user. A recording needs one only for the settings of that context.
            is_needed = self._given is None or self._ctx.params["context"]
            return list(UNKNOWN_CONTEXT) if self.context and is_needed else []
        words = ["--context", self.context] if self.context else []
        kubeconfig = self._ctx.params["kubeconfig"]
        # The variable may have been set for this command alone, and many files call their context "default".
        if self.context and not kubeconfig and os.pathsep not in os.environ.get("KUBECONFIG", ""):
            kubeconfig = os.environ.get("KUBECONFIG")
        return [*words, "--kubeconfig", kubeconfig] if kubeconfig else words

    def kubectl_options(self) -> list[str]:
        """Return the options that select the cluster, with a placeholder if its context is not known."""
        if self.is_shared:
            return list(UNKNOWN_CONTEXT)
        return self._cluster_options() if self.context else [*UNKNOWN_CONTEXT, *self._cluster_options()]

    def source_options(self, command: CommandName) -> list[str]:
        """Return the options with which a command reads the same cluster. They hold no credentials."""
        words = self._source_options(command)
        return without_servers(words) if self.is_shared else words

    def _source_options(self, command: CommandName) -> list[str]:
        is_same_command = command == self._ctx.command.name
        beside = spelled_options(self._ctx, _BESIDE_RECORDING)
        if self._ctx.params["example"]:
            # `drill --example` is another cluster, and `tune --example` takes no prices.
            if is_same_command or (command == "tune" and not beside):
                return ["--example", *beside]
            return ["--snapshot", str(example_directory() / RECORDING), *beside]
        if self._kept is not None and self._may_name_kept(self._kept, command):
            return [
                "--snapshot",
                self._kept.path,
                *(() if self.is_shared else self._cluster_options()),
                *beside,
                *repeated_options(self._ctx, ["no_peak"]),
            ]
        if command == "tune" and not is_same_command:
            return self._options_with_usage()
        return [*self._cluster_options(), *repeated_options(self._ctx, self._names)]

    def _options_with_usage(self) -> list[str]:
        """Return the sources for `tune`, which needs weeks of usage, whatever `plan` has read."""
        names, params = self._names - {"history", "no_prometheus", "no_peak"}, self._ctx.params
        if self._given is not None and not self._given.has_usage:
            return [*self.kubectl_options(), *repeated_options(self._ctx, names - {"snapshot"})]
        words = [*self._cluster_options(), *repeated_options(self._ctx, names)]
        is_dump = params["snapshot"] is not None and self._given is None
        if is_dump and not (self._cluster_options() or params["prometheus_url"] or params["prometheus_service"]):
            words += ["--prometheus-url", "URL"]
        return words

    def _may_name_kept(self, recording: Recording, command: CommandName) -> bool:
        """Return whether the kept recording has all that the command would read from the live sources."""
        from stowplan_autoscaling.questions.fitting.levels.records import DAY, TWO_WEEKS

        if command == "tune":
            return recording.has_usage
        needs_levels = DAY <= recording.end - recording.start < TWO_WEEKS and not self._ctx.params["no_peak"]
        return recording.has_levels or not needs_levels

    def _context_of(self, recording: Recording) -> str | None:
        """Return the one local context of the recorded server. --context settles it if there are none or several."""
        digests = local_contexts(self._ctx.params["kubeconfig"]).digests if recording.server_digest else {}
        matching = [name for name, digest in digests.items() if digest == recording.server_digest]
        if not matching or self.context in matching:
            return self.context
        return matching[0] if len(matching) == 1 else None

    def _check_settings(self, recording: str) -> None:
        """Raise BadInput if a recording would get the prices or the scheduler of another context."""
        named = self._ctx.params["context"]
        sources = map(self._ctx.get_parameter_source, _BESIDE_RECORDING)
        if self.context != named and ParameterSource.DEFAULT_MAP in sources:
            raise BadInput(
                f"--context: {recording} was recorded from another server than that of {named}, so the settings for "
                f"{named} do not fit it. Name {self.context or 'its own context'}, or leave out --context"
            )
