"""`stowplan bench` measures the scheduler on this machine, and prints one JSON line per measurement."""

from __future__ import annotations

import click

from stowplan_operator.cli.benchmark.workloads import WORKLOADS

MAX_NODES = 1_000_000
MAX_PODS = 100_000_000


@click.group(short_help="how fast the scheduler is")
def bench() -> None:
    """Measure the speed of Stowplan on this machine."""


@bench.command(short_help="pods per second of the scheduler core")
@click.option(
    "-w", "--workload", type=click.Choice(list(WORKLOADS)), default="plain", show_default=True,
    help="The set of nodes and pods to benchmark.",
)  # fmt: skip
@click.option("--nodes", type=click.IntRange(1, MAX_NODES), default=5000, show_default=True, metavar="N")
@click.option(
    "--pods", type=click.IntRange(1, MAX_PODS), default=2000, show_default=True, metavar="N",
    help="Pods to schedule during the measurement.",
)  # fmt: skip
@click.option(
    "--initial", type=click.IntRange(0, MAX_PODS), default=1000, show_default=True, metavar="N",
    help="Pods to schedule before the measurement starts.",
)  # fmt: skip
@click.option(
    "--percent", type=click.IntRange(0, 100), default=0, show_default=True, metavar="0..100",
    help="percentageOfNodesToScore: 0 adapts to the cluster size, 100 scores every feasible node.",
)  # fmt: skip
@click.option("--memo/--no-memo", default=True, help="With --no-memo, every scheduling cycle recomputes all results.")
def scheduler(workload: str, nodes: int, pods: int, initial: int, percent: int, memo: bool) -> None:
    """Place pods with the default profile on one core and print the rate as one JSON line.

    Each pod is timed from entering the queue until its binding is confirmed. In the output, "placed" is the number
    of pods that got a node, and "heap_mb" is the peak memory of the process.

    \b
    Workloads:
      plain      20 templates of cpu and memory
      distinct   every pod has different requests
      anti       20 groups, anti-affinity on the host name within the group
      spread     20 groups, spread over three zones
      preferred  20 groups, preferred affinity over zones
      taints     tainted nodes, tolerations, required and preferred node affinity
      mix        half plain, the rest of all kinds
      backlog    pods that fit nowhere

    \b
    Examples:
      stowplan bench scheduler
      stowplan bench scheduler --workload anti --nodes 20000 --percent 100
      stowplan bench scheduler -w distinct --pods 500 --no-memo
    """  # noqa: D301 - click wants the character, not a backslash
    import json

    from stowplan_operator.cli.benchmark.measure import measure

    line = measure(workload, nodes, pods, percent, initial=initial, memo=memo).as_json()
    click.echo(json.dumps(line, sort_keys=True, separators=(",", ":")))
