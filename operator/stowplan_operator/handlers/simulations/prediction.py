"""status.prediction of a profile: what its gate predicted, beside what the cluster did after the rollout.

The cluster is sampled a few times over as long a time as was simulated. Then the figures stay as they are.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from stowplan_operator.handlers.choosing import Verdict
from stowplan_operator.handlers.observed import integer, mapping
from stowplan_operator.simulations.messages import PASSED
from stowplan_operator.worker.settings import Mode
from stowplan_scheduler.timestamps import NANOSECONDS

from .runs import Known, Result, figures_of, numbers_of, time_of, timestamp

_SAMPLES: Final = 12
"""Each sample lists all nodes and pods, so there are few."""
_SHORTEST_PERIOD: Final = 10 * NANOSECONDS
_MEANS: Final = ("nodes", "costPerHour")


@dataclass(frozen=True, slots=True, kw_only=True)
class Watch:
    """A sample that is wanted for the profile `uid`, about the pods created from `since` on."""

    key: str
    uid: str
    since: int


@dataclass(frozen=True, slots=True)
class Observation:
    """status.prediction (None: it has none), the sample that is wanted now, and when the next one is."""

    status: Mapping[str, Any] | None = None
    watch: Watch | None = None
    due: int | None = None


def observation_of(verdict: Verdict, gate: Result, known: Known, now: int) -> Observation:
    """`gate`: status.gate as it is about to be written."""
    if verdict.running is None or verdict.running.compiled.mode != Mode.ACTIVE:
        return Observation()
    accepted, status = verdict.running.accepted, mapping(verdict.profile.status.get("prediction"))
    has_passed = gate.get("verdict") == PASSED and gate.get("generation") == accepted.generation
    if has_passed and gate.get("predicted") and status.get("generation") != accepted.generation:
        status = {
            "generation": accepted.generation,
            "hash": accepted.hash,
            "since": timestamp(now),
            "durationSeconds": integer(gate.get("durationSeconds")),
            "predicted": gate["predicted"],
        }
    since = time_of(status, "since")
    if since is None or status.get("hash") != accepted.hash:
        return Observation()
    duration, count = integer(status.get("durationSeconds")) * NANOSECONDS, integer(status.get("samples"))
    period = max(duration // _SAMPLES, _SHORTEST_PERIOD)
    watch = Watch(key=f"{accepted.uid}/{status.get('generation')}/{count}", uid=accepted.uid, since=since)
    sample = known.samples.get(watch.key)
    if sample is not None:
        observed = _with_sample(numbers_of(status.get("observed")), sample, count)
        status = {**status, "observed": figures_of(observed), "samples": count + 1, "observedAt": timestamp(now)}
        return Observation(status, watch)
    if now > since + duration + period:
        return Observation(status)
    last = time_of(status, "observedAt")
    if last is not None and now < last + period:
        return Observation(status, due=last + period)
    return Observation(status, watch)


def _with_sample(before: Mapping[str, float], sample: Mapping[str, float], count: int) -> dict[str, float]:
    means = {
        name: (before[name] * count + sample[name]) / (count + 1)
        for name in _MEANS
        if name in before and name in sample
    }
    return {**before, **sample, **means}
