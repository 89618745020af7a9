"""This module builds a profile's status.prediction: the gate's prediction, and what was observed after the rollout.

The cluster is sampled a few times over as long a time as was simulated. Then the figures stay as they are.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from stowplan_operator.handlers.observed import integer, mapping
from stowplan_operator.handlers.profiles.choosing import Verdict
from stowplan_operator.handlers.simulations.runner.messages import PASSED
from stowplan_operator.worker.settings import Mode
from stowplan_scheduler.timestamps import NANOSECONDS

from .runs import Known, Result, figures_of, numbers_of, time_of, timestamp

_SAMPLES: Final = 12
"""Each sample lists all nodes and pods, so there are few."""
_FIRST_PERIOD: Final = 3 * NANOSECONDS
"""The sampling period doubles from this value, so that the first figures come soon after the rollout."""
_MEANS: Final = ("nodes", "costPerHour")


@dataclass(frozen=True, slots=True, kw_only=True)
class Watch:
    """A Watch requests a sample for the profile `uid`, about the pods created from `since` on."""

    key: str
    uid: str
    since: int


@dataclass(frozen=True, slots=True)
class Observation:
    """An Observation has status.prediction (None if absent), the sample to take now, and when the next one is due."""

    status: Mapping[str, Any] | None = None
    watch: Watch | None = None
    due: int | None = None


def observation_of(verdict: Verdict, gate: Result, known: Known, now: int) -> Observation:
    """Return a profile's Observation. `gate` is status.gate as it is about to be written."""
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
    longest = max(duration // _SAMPLES, _FIRST_PERIOD)
    period, last = min(_FIRST_PERIOD << min(count, 20), longest), time_of(status, "observedAt")
    watch = Watch(key=f"{accepted.uid}/{status.get('generation')}/{count}", uid=accepted.uid, since=since)
    sample = known.samples.get(watch.key)
    if sample is not None:
        weight = 1.0 if last is None else max(now - last, 0) / max(now - since, 1)
        observed = _with_sample(numbers_of(status.get("observed")), sample, weight)
        status = {**status, "observed": figures_of(observed), "samples": count + 1, "observedAt": timestamp(now)}
        return Observation(status, watch)
    if now > since + duration + longest:
        return Observation(status)
    if last is not None and now < last + period:
        return Observation(status, due=last + period)
    return Observation(status, watch)


def _with_sample(before: Mapping[str, float], sample: Mapping[str, float], weight: float) -> dict[str, float]:
    """Add a sample to the figures. `weight` is the share of the time since the rollout that the sample represents."""
    known = [name for name in _MEANS if name in before and name in sample]
    return {**before, **sample, **{name: before[name] + weight * (sample[name] - before[name]) for name in known}}
