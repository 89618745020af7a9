"""Read the parts of a pod's spec that kube-state-metrics records."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

Pairs = tuple[tuple[str, str], ...]

EVICTION_ANNOTATIONS: Final = ("karpenter.sh/do-not-disrupt", "cluster-autoscaler.kubernetes.io/safe-to-evict")
TRAIT_FACTS: Final = frozenset({"toleration", "scheduler", "priority", "selector", "annotation", "claim", "restarts"})
_FACT_OF_SERIES: Final = {
    "kube_pod_tolerations": "toleration",
    "kube_pod_scheduler": "scheduler",
    "kube_pod_info": "priority",
    "kube_pod_nodeselectors": "selector",
}


class PodTraits(NamedTuple):
    """The recorded parts of a pod's spec. A field is None if the history lacks its series."""

    tolerations: tuple[Pairs, ...] | None = None
    scheduler: str | None = None
    priority_class: str | None = None
    selector: Pairs | None = None
    """Its keys are spelled as kube-state-metrics does."""
    annotations: Pairs | None = None
    """It has each annotation that the history records, with an empty value if this pod lacks it."""
    claims: tuple[str, ...] = ()
    restarts_always: bool = False

    @property
    def tolerated_keys(self) -> set[str]:
        """Return the keys of the recorded tolerations."""
        return {dict(toleration).get("key", "") for toleration in self.tolerations or ()}


def recorded_facts(history: History) -> set[str]:
    """Return the facts and annotations that the history records, so that a pod without one has the default."""
    present = {_FACT_OF_SERIES.get(series.label("series"), "") for series in history.of(Signal.PRESENT)}
    for series in history.of(Signal.ONE_OFF_PODS):
        present.add(series.label("fact"))
        if series.label("fact") == "annotation":
            present.add(series.label("key"))
    return present


def traits_of(facts: Mapping[str, Sequence[Series]], recorded: set[str]) -> PodTraits:
    """Return a pod's traits from its series by fact. `recorded` is the result of `recorded_facts`."""

    def name(fact: str, label: str, default: str = "") -> str | None:
        if fact not in recorded:
            return None
        return max((series.label(label) for series in facts.get(fact, ())), default=default)

    def pairs(fact: str) -> Pairs | None:
        if fact not in recorded:
            return None
        return tuple(sorted({(series.label("key"), series.label("value")) for series in facts.get(fact, ())}))

    tolerations = {
        tuple((field, series.label(field)) for field in ("key", "operator", "value", "effect") if series.label(field))
        for series in facts.get("toleration", ())
    }
    annotations = {key: "" for key in EVICTION_ANNOTATIONS if key in recorded} | dict(pairs("annotation") or ())
    return PodTraits(
        tolerations=tuple(sorted(tolerations - {()})) if "toleration" in recorded else None,
        scheduler=name("scheduler", "name", DEFAULT_SCHEDULER_NAME),
        priority_class=name("priority", "priority_class"),
        selector=pairs("selector"),
        annotations=tuple(annotations.items()) or None,
        claims=tuple(sorted({series.label("persistentvolumeclaim") for series in facts.get("claim", ())})),
        restarts_always="restarts" in facts,
    )
