"""Measure how long the new nodes of each pool take to register, and then to take a pod."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from statistics import median
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.node_starts import DEFAULT_TIMES
from stowplan_autoscaling.inputs.spec.recording import Timing
from stowplan_autoscaling.questions.fitting.history import History, Signal, largest
from stowplan_autoscaling.questions.fitting.nodes.counts import RecordedNode
from stowplan_autoscaling.questions.fitting.output import Output, duration
from stowplan_autoscaling.questions.fitting.snapshot import Object, created_at, dig
from stowplan_autoscaling.questions.fitting.usage.startups import LONGEST, condition_times
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL, Pool

from .new_nodes import NewNode

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_ENOUGH_SCALE_UPS: Final = 3
_SMALLEST_SHARE: Final = 0.25
_SIMILAR: Final = 1.5
_NOISE: Final = 30
"""Two times agree unless they differ both by more than the factor `_SIMILAR` and by this many seconds."""
_ONE_SCALE_UP: Final = 60
"""Nodes that are created within this many seconds of each other, or whose pods are, count as one observation."""
_BACKOFF: Final = 300
"""After a quota error or a stock-out, the Cluster Autoscaler leaves a group alone for at least this many seconds."""
_LONGEST_WAIT: Final = 900
"""The autoscalers give up on a node after 15 minutes, so a pod that waited longer did not cause its launch."""
_REACTION: Final = 2
"""An autoscaler leaves a new pod to the scheduler for about this many seconds."""


def measure_node_starts(
    objects: Sequence[Object],
    history: History | None,
    nodes: Mapping[str, NewNode],
    recorded: Sequence[RecordedNode],
    loaded: LoadedSimulation,
    out: Output,
) -> dict[str, Any]:
    """Return the start-up fields of spec.provider, and record the pools that differ from them in `out`."""
    if not loaded.pools:
        return {}
    series = largest(history.of(Signal.NODE_CLAIM_SECONDS) if history else (), "type")
    means = {condition: [seconds] for (condition,), seconds in series.items()}
    claims = _read_claims(objects)
    launches = means.get("Launched") or [seconds for own in claims.values() for seconds in own["Launched"]]
    request = median(launches or [loaded.spec.provider.request / SECOND])
    autoscaler = loaded.spec.supply.cluster_autoscaler
    lead = request + max(_REACTION, autoscaler.new_pod_scale_up_delay / SECOND if autoscaler else 0)
    like = {node.name: node.like for node in recorded if node.is_alike}
    of_karpenter = _split_claim_times(means, request)
    samples: dict[Timing, dict[str, list[float]]] = {"NodeBoot": {}, "NodeReady": {}}
    for pool in loaded.pools:
        own = [node for name, node in nodes.items() if like.get(name, name) in pool.given]
        scale_ups = _find_scale_ups(own, _find_times_at_maximum(pool, recorded, history), history)
        seen = _measure_pool(own, scale_ups, lead)
        # What Karpenter has measured replaces what the pods suggest. But its mean of all pools hides a slow driver.
        for timing, mean in of_karpenter.items():
            if timing in seen and not (timing == "NodeReady" and _is_slower(median(seen[timing]), mean[0])):
                del seen[timing]
        for timing, times in (seen | _split_claim_times(claims[pool.name], request)).items():
            samples[timing][pool.name] = times
    growing = {pool.name for pool in loaded.pools if pool.spec.min != pool.spec.max}
    fields: dict[str, Any] = {"request": duration(request)} if launches else {}
    for timing, by_pool in samples.items():
        shared = _record_times(timing, by_pool, of_karpenter.get(timing), growing, out)
        if shared is not None and timing == "NodeBoot":
            fields["boot"] = {"median": duration(shared)}
        elif shared is not None:
            fields["initialization"] = duration(shared)
    own_pools = (each for each in objects if each["kind"] == "NodePool")
    # A stowplan.io NodePool may state the times itself.
    stated: Object = next(filter(None, (dig(each, "spec", "provider") for each in own_pools)), {})
    return dict(merged(fields, stated))


def _record_times(
    timing: Timing, by_pool: Mapping[str, list[float]], mean: list[float] | None, growing: set[str], out: Output
) -> float | None:
    """Record the time that the fastest pools share, and that of each pool that differs. Return the first, if any.

    Pools without a measurement, such as one that a change adds, get the shared time. One slow pool says nothing about
    others, so it gives that time only if no other pool can grow.
    """
    medians = {pool: median(times) for pool, times in by_pool.items()}
    default = DEFAULT_TIMES[timing] / SECOND
    fastest = min(medians.values(), default=default)
    if len(medians) < 2 and not growing <= medians.keys():
        fastest = min(fastest, default)
    usual = [time for pool, times in by_pool.items() if not _is_slower(medians[pool], fastest) for time in times]
    shared = max(median(mean or usual or [default]), 0.1 if timing == "NodeBoot" else 0.0)
    if mean or usual:
        out.measure(timing, shared, 0 if mean else len(usual))
    for pool, own in sorted(medians.items()):
        if _is_slower(own, shared) or _is_slower(shared, own):
            out.measure(timing, max(own, 1), len(by_pool[pool]), pool)
    return shared if mean or usual else None


def _is_slower(one: float, other: float) -> bool:
    return one > max(_SIMILAR * other, other + _NOISE)


def _read_claims(objects: Sequence[Object]) -> defaultdict[str, defaultdict[str, list[float]]]:
    """Return, by pool and condition, the seconds from the creation of each NodeClaim until the condition was true."""
    found: defaultdict[str, defaultdict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for claim in (each for each in objects if each["kind"] == "NodeClaim"):
        for condition, time in condition_times(claim).items():
            if 0 <= (seconds := time - created_at(claim)) <= LONGEST:
                found[dig(claim, "metadata", "labels", KARPENTER_POOL_LABEL)][condition].append(seconds)
    return found


def _split_claim_times(reached: Mapping[str, list[float]], request: float) -> dict[Timing, list[float]]:
    """Return the boot and initialization times, from the seconds that NodeClaims took to reach each condition."""
    found: dict[Timing, list[float]] = {}
    if registered := reached.get("Registered"):
        found["NodeBoot"] = [seconds - request for seconds in registered]
        if initialized := reached.get("Initialized"):
            found["NodeReady"] = [seconds - median(registered) for seconds in initialized]
    return found


def _find_times_at_maximum(pool: Pool, recorded: Sequence[RecordedNode], history: History | None) -> list[float]:
    """Return the Unix times at which a pool had no room for another node."""
    own = [node.there for node in recorded if node.is_alike and node.like in pool.given]
    if history is None or pool.spec.max is None or not own:
        return []
    return list(history.run_times[sum(own) >= pool.spec.max])


def _find_scale_ups(nodes: Sequence[NewNode], full: Sequence[float], history: History | None) -> list[NewNode]:
    """Return the first node of each scale-up for which pods waited, unless they also waited for the pool's maximum."""
    found: list[NewNode] = []
    for node in sorted((node for node in nodes if node.waiting), key=lambda node: node.joined):
        if node.joined - node.wanted > _LONGEST_WAIT or any(node.wanted <= time < node.joined for time in full):
            continue
        if not found or min(node.joined - found[-1].joined, abs(node.wanted - found[-1].wanted)) > _ONE_SCALE_UP:
            found.append(node)
    # A single one before the window may be the creation of the cluster.
    return found if len(found) > 1 else [node for node in found if history and node.joined > history.start]


def _measure_pool(nodes: Sequence[NewNode], scale_ups: Sequence[NewNode], lead: float) -> dict[Timing, list[float]]:
    """Return the times that the nodes of a pool took. Each launch began `lead` seconds after a pod needed it."""
    found: dict[Timing, list[float]] = {}
    boots = [wait - lead for wait in _choose_usual([node.joined - node.wanted for node in scale_ups])]
    default = DEFAULT_TIMES["NodeBoot"] / SECOND
    # These waits can be too short, so they never show a boot that is faster than the default. Each also includes an
    # unknown part of the autoscaler's scan interval, so one or two show only a boot that is clearly slower.
    if boots and median(boots) > default and (len(boots) >= _ENOUGH_SCALE_UPS or _is_slower(median(boots), default)):
        found["NodeBoot"] = boots
    # Ready has only its last change. A node that flapped was Ready by the time that it took a pod.
    readies = [min(node.ready, node.first_used) - node.joined for node in nodes if node.ready < math.inf]
    if readies := [seconds for seconds in readies if 0 <= seconds <= LONGEST]:
        found["NodeReady"] = readies
    # A Ready node may still lack its GPU driver, or have a startup taint. Only a pod that was waiting shows that.
    used = [node for node in scale_ups if any(pod.bound == node.first_used for pod in node.waiting)]
    setups = _choose_usual([node.first_used - node.joined for node in used if node.first_used - node.joined <= LONGEST])
    if setups and _is_slower(median(setups), median(readies or [DEFAULT_TIMES["NodeReady"] / SECOND])):
        found["NodeReady"] = setups
    return found


def _choose_usual(waits: Sequence[float]) -> list[float]:
    """Return the longest waits on which several scale-ups agree, or else the shortest one.

    Many waits are too short, because the pod that caused the launch found other room and a later one got the node.
    One of over five minutes may include a backoff, so these count only if there are several, and more than others.
    """
    short = [wait for wait in waits if wait <= _BACKOFF]
    if len(waits) - len(short) <= max(sum(wait > _NOISE for wait in short), 1):
        waits = short
    needed = max(min(_ENOUGH_SCALE_UPS, len(waits) // 2 + 1), _SMALLEST_SHARE * len(waits))
    for longest in sorted(set(waits), reverse=True):
        similar = [wait for wait in waits if longest / _SIMILAR <= wait <= longest]
        if len(similar) >= needed:
            return similar
    return sorted(waits)[:1]
