"""Say which timings of a simulation were measured in the real cluster."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.inputs.spec.node_starts import DEFAULT_TIMES, used_measurements

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.recording import Timing
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.judge.verdicts.ranking import Bands

_SENTENCES: Final[dict[Timing, str]] = {
    "NodeBoot": "a new node{of} takes {time} to register",
    "NodeReady": "a new node{of} takes its first pod {time} after it registers",
    "FirstStart": "the first pods{of} on a new node take {time} longer to start",
    "FirstRun": "in namespace {name}, the first pods on a new node take {time} longer to start",
    "UnneededTime": "the autoscaler removes an unneeded node{of} after about {time}",
    "DelayAfterAdd": "scale-down{of} is taken to pause for {time} after a scale-up",
}
_SAME: Final = 0.01
_NOTABLE_START: Final = 60 * 10**9


def measured_notes(plan: Plan, bands: Bands) -> Iterator[Note]:
    """Yield a note for each measured timing. It is decisive if the candidates differ in the nodes that it is about."""
    for found in used_measurements(plan.first.spec):
        subject = f" of {found.subject}" if found.subject else ""
        fact = _SENTENCES[found.timing].format(of=subject, name=found.subject, time=seconds(found.value / 1e9))
        source = f"as measured on {counted(found.nodes, 'node')}" if found.nodes else "as Karpenter measured"
        limit = "this wait is not simulated" if found.timing == "FirstRun" else ""
        is_of_pods = found.timing in {"FirstStart", "FirstRun"}
        metric = f"nodeHours.{found.subject}" if found.subject and not is_of_pods else "nodeHours"
        # Without a change, only a wait of pods matters that no other figure shows.
        matters = _differs(bands, metric) or _differs(bands, "waiting.node") or (is_of_pods and len(bands) == 1)
        is_short = (is_of_pods or found.timing in DEFAULT_TIMES) and found.value < _NOTABLE_START
        is_decisive = matters and not is_short
        yield note("measured" if is_decisive else "usual", f"{fact}, {source}", limit, is_decisive=is_decisive)


def _differs(bands: Bands, metric: str) -> bool:
    medians = [own[metric].median if metric in own else 0.0 for own in bands.values()]
    return max(medians, default=0.0) > (1 + _SAME) * min(medians, default=0.0)
