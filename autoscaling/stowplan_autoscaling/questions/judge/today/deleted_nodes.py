"""Find the nodes whose deletion has outlasted its timer."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.dumps.fields import Object, key_of
from stowplan_autoscaling.cosim.loading.owners import dig
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.cosim.results.supply_findings import STUCK
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL

from .dump import Dump
from .holders import covers


def deleted_node_findings(dump: Dump) -> Iterator[Finding]:
    """Yield one finding for the nodes that each PodDisruptionBudget holds, and one for the others."""
    stuck: dict[tuple[str, str] | None, list[Object]] = defaultdict(list)
    for node in dump.deleted:
        if node["kind"] != "Node" or dump.now is None:
            continue
        pods = _pods_on(key_of(node).name, dump)
        timer = max(_longest_grace(pods), _grace_of_node(node, dump))
        if dump.has_lasted(node["metadata"]["deletionTimestamp"], STUCK + timer):
            stuck[_closed_budget(pods, dump)].append(node)
    for holder, nodes in stuck.items():
        names = sorted(f"Node {key_of(node).name}" for node in nodes)
        evidence: dict[str, float | str] = {"nodes": len(names), "names": named(names)}
        evidence |= dump.lasted((node["metadata"]["deletionTimestamp"] for node in nodes), min)
        if holder is None:
            yield finding(SYMPTOM, names, FindingCost(), cause="deleting", **evidence)
        else:
            budget, workload = holder
            held = finding(SYMPTOM, [budget, *names], FindingCost(), cause="deleting-budget", by=workload, **evidence)
            yield replace(held, involved=(workload,))


def _pods_on(node: str, dump: Dump) -> list[tuple[Key, Object]]:
    """Return the running and the terminating pods of a node, each with its workload."""
    return [
        (workload, pod)
        for pods in (dump.pods, dump.terminating)
        for workload, own in pods.items()
        for pod in own
        if dig(pod, "spec", "nodeName") == node and dig(pod, "status", "phase") == "Running"
    ]


def _longest_grace(pods: Sequence[tuple[Key, Object]]) -> int:
    periods = (dig(pod, "spec", "terminationGracePeriodSeconds") for _, pod in pods)
    return max((seconds for seconds in periods if isinstance(seconds, int)), default=0)


def _grace_of_node(node: Object, dump: Dump) -> float:
    """Return the terminationGracePeriod of a node's NodeClaim, or without a claim its NodePool's, or 0 for none."""
    name, pool = key_of(node).name, dig(node, "metadata", "labels", KARPENTER_POOL_LABEL)
    claims = (value for value in (*dump.deleted, *dump.of("NodeClaim")) if value["kind"] == "NodeClaim")
    specs = [claim.get("spec") for claim in claims if dig(claim, "status", "nodeName") == name]
    specs += [dig(value, "spec", "template", "spec") for value in dump.of("NodePool") if key_of(value).name == pool]
    if isinstance(period := dig(next(filter(None, specs), {}), "terminationGracePeriod"), str):
        with suppress(ValueError):
            return parse_duration(period) / SECOND
    return 0.0


def _closed_budget(pods: Sequence[tuple[Key, Object]], dump: Dump) -> tuple[str, str] | None:
    """Return a budget that allows no eviction of one of these pods although all are healthy, and the pod's workload."""
    for budget in dump.of("PodDisruptionBudget"):
        status = budget.get("status")
        if dig(status, "disruptionsAllowed") != 0 or dig(status, "currentHealthy") != dig(status, "expectedPods"):
            continue
        for workload, pod in pods:
            if covers(budget, pod) and not dig(pod, "metadata", "deletionTimestamp"):
                return str(key_of(budget)), str(workload)
    return None
