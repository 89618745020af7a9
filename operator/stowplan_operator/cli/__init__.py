"""This package is the command line, with one module for each command.

Options and printing belong here, and since --help must be quick, a command imports numpy, pydantic or rich only when it
runs.
"""

from __future__ import annotations

import atexit
import gc

import click

from stowplan_scheduler import __version__

from .application import Application, CommandSource, explaining_crashes, ignore_lost_log
from .options.full_help import full_help_option

_SECTIONS = {
    "Ask about your cluster (read-only)": {
        "plan": "show costs and problems, or predict a change",
        "tune": "find requests, HPA and cluster settings that cost less",
        "drill": "rehearse a lost zone, a node upgrade or more traffic",
        "snapshot": "save the cluster's objects and history to a file",
        "report": "fetch the latest report of a Simulation or gate",
    },
    "Simulation files (no cluster needed)": {
        "init": "write an example Simulation to edit",
        "simulate": "run one Simulation, or place manifests with scheduler profiles",
        "compare": "compare the candidates of a Simulation: cost, waiting, risk",
        "demo": "compare the candidates of the example Simulation; takes minutes",
    },
    "Operate (these change the cluster)": {
        "operator": "run the operator, whose workers bind and preempt pods",
        "worker": "run a scheduler worker without the operator",
        "check": "run a scaling test: apply objects, add load, assert on PromQL",
    },
    "Tools": {
        "profile": "convert, lint and diff scheduler profiles",
        "crds": "print the CRDs, for kubectl apply",
        "story": "show a pod's scheduling timeline from worker logs",
        "bench": "measure the scheduler's throughput",
        "completion": "print the completion script for bash, zsh or fish",
    },
}
_RARELY_NEEDED = ("demo", "worker", "crds", "story", "bench")
COMMANDS = tuple(
    CommandSource(name, f"stowplan_operator.cli.{name}", summary, section, is_common=name not in _RARELY_NEEDED)
    for section, summaries in _SECTIONS.items()
    for name, summary in summaries.items()
)
"""A command whose module is not there is not offered."""


@click.command(
    cls=Application,
    commands_from=COMMANDS,
    params=[full_help_option(f"Also list the commands {', '.join(_RARELY_NEEDED)}.")],
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    epilog="Exit codes: 0 success; 1 the command could not finish; 2 invalid input or arguments; 3 the result fails "
    "a gate, such as --fail-on. Each command's --help has the details.",
)
@click.version_option(__version__, "--version", message="%(prog)s %(version)s", prog_name="stowplan")
def cli() -> None:
    """Predict what a change does to the cost and availability of a Kubernetes cluster, before you apply it.

    \b
    Start with one of these:
      stowplan plan --example      a worked example; needs no cluster
      stowplan plan --quick        your cluster as it is: its cost and findings
    """  # noqa: D301 - click looks for the character \b


def main() -> None:
    """Run the entry point `stowplan`."""
    ignore_lost_log()
    # Python would otherwise search all objects of the cluster for garbage before the prompt returns.
    atexit.register(gc.freeze)
    with explaining_crashes():
        cli(prog_name="stowplan")


def kubectl_plugin() -> None:
    """Run the entry point `kubectl-stowplan`, which kubectl starts for `kubectl stowplan`."""
    ignore_lost_log()
    with explaining_crashes():
        cli(prog_name="kubectl stowplan")
