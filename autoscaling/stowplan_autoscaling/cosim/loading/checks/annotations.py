"""Warns about annotations that are meant to steer a node autoscaler or the scheduler, and do nothing.

They are retired, misspelt, in the wrong place, have a value that is not read, or belong to the other node autoscaler.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, entries, template_path
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import is_autoscaler
from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.cluster_autoscaler import pods as autoscaler
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.eligibility import SCALE_DOWN_DISABLED_KEY
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT
from stowplan_scheduler.config.gotext import parse_duration

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

_RETIRED: Final = {
    "karpenter.sh/do-not-evict": DO_NOT_DISRUPT,
    "karpenter.sh/do-not-consolidate": DO_NOT_DISRUPT,
    "scheduler.alpha.kubernetes.io/critical-pod": "spec.priorityClassName",
    "scheduler.alpha.kubernetes.io/affinity": "spec.affinity",
    "scheduler.alpha.kubernetes.io/tolerations": "spec.tolerations",
}
"""And what has taken their place."""

_OF_PODS: Final = (
    DO_NOT_DISRUPT,
    autoscaler.SAFE_TO_EVICT,
    autoscaler.SAFE_TO_EVICT_LOCAL_VOLUMES,
    autoscaler.ENABLE_DS_EVICTION,
    autoscaler.SCALE_UP_DELAY,
    autoscaler.DAEMON_SET_POD,
    "controller.kubernetes.io/pod-deletion-cost",
)
_HEEDED: Final = (*_OF_PODS, SCALE_DOWN_DISABLED_KEY)
_SIMILAR: Final = 0.75


def ignored_annotations(spec: SimulationSpec, objects: Sequence[Manifest]) -> Iterator[str]:
    """One warning per mistake. It names the workloads that have it, or else the pods."""
    found: dict[str, list[tuple[bool, str]]] = {}
    sources = [(each.kind, each.described, each.value) for each in objects]
    sources += [("Pod", f"demand {each.name}", each.jobs.template) for each in spec.demand if each.jobs is not None]
    for kind, name, value in sources:
        for mistake in _mistakes(kind, value, spec):
            found.setdefault(mistake, []).append((bool(at(value, "metadata").get("ownerReferences")), name))
    for mistake, places in found.items():
        names = [name for is_owned, name in places if not is_owned] or [name for _, name in places]
        yield f"{some_of(list(dict.fromkeys(names)))}: {mistake}"


def _mistakes(kind: str, value: Mapping[str, Any], spec: SimulationSpec) -> Iterator[str]:
    if kind in {"Pod", "Node"}:
        yield from _of_metadata(value, spec, is_node=kind == "Node")
        return
    template = at(value, *template_path(value))
    if not template:
        return
    yield from _of_metadata(template, spec, is_node=False)
    if "containers" in at(template, "spec"):
        inner = at(template, "metadata", "annotations")
        own = at(value, "metadata", "annotations")
        for key in (*own, *at(value, "spec", "jobTemplate", "metadata", "annotations")):
            meant = _RETIRED.get(key) or _meant(key)
            if meant in _OF_PODS and meant not in inner:
                yield f"annotation {key} has no effect on a {kind}; set {meant} in its pod template"


def _of_metadata(holder: Mapping[str, Any], spec: SimulationSpec, *, is_node: bool) -> Iterator[str]:
    annotations = at(holder, "metadata", "annotations")
    for key in at(holder, "metadata", "labels"):
        if key in _HEEDED and key not in annotations:
            yield f"{key} has no effect as a label; make it an annotation"
    for key, text in annotations.items():
        meant = _RETIRED.get(key) or _meant(key)
        if meant == key:
            yield from _of_value(key, str(text))
        elif meant and meant not in annotations:
            why = "is no longer honored; use" if key in _RETIRED else "is unknown and has no effect; did you mean"
            yield f"annotation {key} {why} {meant}" + "?" * (key not in _RETIRED)
    theirs, value = (SCALE_DOWN_DISABLED_KEY, "true") if is_node else (autoscaler.SAFE_TO_EVICT, "false")
    is_ignored = spec.supply.karpenter is not None and annotations.get(theirs) == value
    # The Cluster Autoscaler's own pod has the annotation only so that it does not evict itself.
    containers = entries(at(holder, "spec"), "containers")
    if is_ignored and DO_NOT_DISRUPT not in annotations and not any(map(is_autoscaler, containers)):
        yield f'Karpenter ignores the annotation {theirs}; its own is {DO_NOT_DISRUPT}: "true"'
    is_protected = annotations.get(DO_NOT_DISRUPT) == "true"
    if spec.supply.cluster_autoscaler is not None and is_protected and theirs not in annotations:
        yield f'the Cluster Autoscaler ignores the annotation {DO_NOT_DISRUPT}; its own is {theirs}: "{value}"'


def _of_value(key: str, text: str) -> Iterator[str]:
    if text in {"true", "false"}:
        return
    if key == DO_NOT_DISRUPT and not _is_duration(text):
        yield f'annotation {key}: {shown(text)} has no effect; use "true" or a duration such as 30m'
    elif key == autoscaler.SAFE_TO_EVICT and text != "on-completion":
        yield f'annotation {key}: {shown(text)} has no effect; use "true", "false" or "on-completion"'
    elif key == SCALE_DOWN_DISABLED_KEY:
        yield f'annotation {key}: {shown(text)} has no effect; use "true"'


def _is_duration(text: str) -> bool:
    try:
        return parse_duration(text) > 0
    except ValueError:
        return False


@lru_cache(maxsize=4096)
def _meant(key: str) -> str:
    """The heeded annotation that a key is, or is a slip for; "" if it is neither."""
    prefix, _, name = key.lower().rpartition("/")
    names = {each.rpartition("/")[2]: each for each in (*_HEEDED, *_RETIRED)}
    for match in get_close_matches(name, names, n=1, cutoff=_SIMILAR):
        meant = names[match]
        owner = meant.partition(".")[0]
        if not prefix or get_close_matches(prefix.partition(".")[0], [owner], cutoff=0.7):
            return meant if meant in _HEEDED else _RETIRED[meant]
    return ""
