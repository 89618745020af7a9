"""`stowplan check` runs a scaling test against a real cluster."""

from __future__ import annotations

from typing import Any

import click

from .options.live import cluster_options, prometheus_options
from .options.settings import ClusterCommand, announce_settings
from .options.types import labels as labels_option


@click.command(cls=ClusterCommand, short_help="run a scaling test: apply load, then assert PromQL with deadlines")
@click.option("-f", "--file", required=True, metavar="FILE", help="The ScalingTest, or - for standard input.")
@cluster_options
@prometheus_options
@click.option(
    "--cluster-label",
    "labels",
    multiple=True,
    callback=labels_option,
    metavar="LABEL=VALUE",
    help="Warn of queries that do not select this cluster in a store that several clusters share.",
)
@click.option("--junit", metavar="FILE", help="Write the results as JUnit XML.")
@click.option("--dry-run", is_flag=True, help="Check the file, its queries and its objects; change nothing.")
@click.option("--keep", is_flag=True, help="Skip the cleanup, and leave what the test created.")
@click.pass_context
def check(
    ctx: click.Context,
    /,
    file: str,
    labels: dict[str, str],
    junit: str | None,
    dry_run: bool,
    keep: bool,
    **source: Any,
) -> None:
    """Apply the steps of a ScalingTest to a cluster, and wait until its PromQL expectations hold.

    This command changes the cluster of the current kubeconfig context. At the end it deletes the objects that it
    created.

    \b
    A ScalingTest (apiVersion stowplan.io/v1alpha1) has steps such as this one:
      spec:
        steps:
        - name: load
          files: [load-generator.yaml]
          expect: [{query: count(group by (node) (kube_node_info)), atLeast: 6, within: 5m}]

    \b
    Examples:
      stowplan check -f scaling-test.yaml --dry-run
      stowplan check -f scaling-test.yaml --context staging --junit results.xml

    \b
    Exit codes:
      0  every expectation held
      1  one did not, or the cluster or Prometheus failed
      2  the file, a query, an object of a dry run or the arguments cannot be used,
         or another run has the objects; nothing was changed
    """  # noqa: D301 - click looks for the character \b
    from stowplan_operator.planning.sources import PrometheusSource

    from .check_run import run_check

    announce_settings(ctx)
    ctx.exit(run_check(file, PrometheusSource(**source), labels, junit=junit, dry_run=dry_run, keep=keep))
