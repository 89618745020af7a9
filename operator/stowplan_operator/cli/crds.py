"""`stowplan crds`: prints the CustomResourceDefinitions."""

from __future__ import annotations

import click


@click.command(short_help="print the CRDs, for kubectl apply")
def crds() -> None:
    """Print the CRDs of SchedulerProfile, NodePool and Simulation as YAML.

    \b
    Example:
      stowplan crds | kubectl apply --server-side -f -
    """  # noqa: D301 - click looks for the character \b
    from stowplan_operator.resources.definitions import KINDS, definition_text

    click.echo("---\n".join(definition_text(kind) for kind in KINDS), nl=False)
