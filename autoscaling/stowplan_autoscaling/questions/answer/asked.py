"""Answer a question about single nodes and pods: why a node stays, and why a pod is where it is."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.blocks import Block, Cell, Column, Paragraph, Table
from stowplan_autoscaling.cosim.results.node_map import MapNode, MapPod
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from .nodes import stay_sentence

_MIB: Final = 2**20
_PODS: Final = 8
_COLUMNS: Final = (
    Column("Pod", "name", longest=40),
    *(Column(title, "figure") for title in ("CPU request", "Used", "Memory request", "Used")),
)


def asked_sentences(report: ComparisonReport) -> Iterator[str]:
    """Yield the sentence for the headline about each node and pod of --only."""
    if report.asked is None:
        return
    surveyed = {node.name: node for node in report.nodes}
    for node in report.asked.nodes:
        yield stay_sentence(surveyed[node.name])
    for pod in report.asked.pods:
        place = f"is on node {pod.node}" if pod.node else "is Pending"
        yield f"Pod {pod.name} {place}. {pod.why}".strip()


def asked_blocks(report: ComparisonReport) -> Iterator[Block]:
    """Yield each node of --only with its pods, and then its single pods."""
    if report.asked is None:
        return
    for node in report.asked.nodes:
        pods = sorted((pod for pod in report.asked.hosted if pod.node == node.name), key=lambda pod: -pod.cpu)
        yield Paragraph(_description(node, pods, report.currency), is_apart=True)
        yield Table(f"Pods on {node.name}", _COLUMNS, list(map(_row, pods)), most=_PODS, is_plain=True)
    yield Table("", _COLUMNS, list(map(_row, report.asked.pods)), is_plain=True)
    if any(pod.node and not pod.belongs_to_node for pod in report.asked.pods):
        yield Paragraph(
            "The scheduler took the node with the highest score when a pod was created. It never moves the pod.",
            "note",
        )


def _description(node: MapNode, pods: Sequence[MapPod], currency: str) -> str:
    facts = [node.instance_type, node.capacity_type, node.zone, f"pool {node.pool}" if node.pool else "in no pool"]
    if node.monthly is not None:
        facts.append(f"{money(node.monthly, currency)} a month")
    cpu = sum(pod.cpu for pod in pods) / (node.cpu or 1)
    memory = sum(pod.memory for pod in pods) / (node.memory or 1)
    return (
        f"{node.name}: {', '.join(filter(None, facts))}. With {counted(len(pods), 'pod')}, {cpu:.0%} of its CPU and "
        f"{memory:.0%} of its memory are requested."
    )


def _row(pod: MapPod) -> list[Cell]:
    cores = ("-" if amount is None else f"{1000 * amount:.0f}m" for amount in (pod.cpu, pod.cpu_used))
    memory = ("-" if amount is None else f"{amount / _MIB:.0f}Mi" for amount in (pod.memory, pod.memory_used))
    return [Cell(text) for text in (pod.name, *cores, *memory)]
