"""`stowplan report` fetches the latest report of a Simulation or gate from a cluster."""

from __future__ import annotations

from typing import Any

import click

from .options.live import cluster_options
from .options.merge import merge_options
from .options.types import folder


@click.command(short_help="fetch the latest report and patches of a Simulation or gate")
@click.argument("resource", metavar="[KIND/]NAME")
@click.option("-o", "--output", metavar="FILE", help="Where to write it; - is standard output. Default: NAME.html.")
@click.option(
    "-n", "--namespace", default="stowplan-system", show_default=True, metavar="NS", help="The operator's namespace."
)
@click.option(
    "--results", callback=folder, metavar="DIR",
    help="Directory for patches/ and undo/. Default: stowplan-NAME beside the report; with -o -, they are not written.",
)  # fmt: skip
@merge_options
@click.option("--details", is_flag=True, help="With --merge-into, list every value that is edited or left.")
@cluster_options
def report(
    resource: str,
    output: str | None,
    namespace: str,
    kubeconfig: str | None,
    context: str | None,
    results: str | None = None,
    **merge: Any,
) -> None:
    """Save the HTML report of the last completed run of a Simulation, or of a SchedulerProfile's gate.

    The patches of a review or of spec.change.set, and their undo, are saved as `tune` and `plan` write them.

    KIND is sim, which is the default, or sprof. The command only reads the cluster, with your own permissions: it gets
    the resource, and gets and lists ConfigMaps in the operator's namespace.

    \b
    Examples:
      stowplan report nightly
      stowplan report nightly --merge-into clusters/prod
      stowplan report sprof/packer -o gate.html
    """  # noqa: D301 - click looks for the character \b
    from .report_run import save_report

    save_report(resource, output, namespace, kubeconfig, context, results, merge)
