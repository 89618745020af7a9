"""The edit that fixes a problem, and helpers for the functions that propose one."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.candidate import object_of
from stowplan_autoscaling.cosim.edits.edit import Object, ObjectEdit
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.setters import set_key
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at

_MAKE_JOBS: Final = ("CronJob", "ScaledJob")

Values = Mapping[str, str]
"""Keys and values as --set takes them."""


class Shortage(NamedTuple):
    """The replicas that served before a drill's fault, and how many of them are missing at its end."""

    replicas: int
    missing: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Problem:
    """A finding to fix. `names` are those of its objects that the fix is for, as the results name them."""

    names: Sequence[str]
    evidence: Mapping[str, int | float | str]
    origins: Origins
    drill: str = ""
    """The kind of drill that found it, if any."""
    shortages: Mapping[str, Shortage] = field(default_factory=dict)
    """What that drill did to each workload."""
    when_unsatisfiable: str = "DoNotSchedule"
    """How strict a new topology spread constraint is."""

    @property
    def objects(self) -> list[Manifest]:
        """Return the named objects as the user wrote them."""
        return [manifest for name in self.names if (manifest := self.origins.written(name))]


class Setting(NamedTuple):
    """One --set. `target` has the object's real kind, as in "Rollout shop/web"."""

    target: str
    key: str
    value: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Remedy:
    """The edits that fix a problem. An empty one leaves the finding with its advice alone.

    `added` are new objects, `spec` changes the Simulation where no object stands for a setting, and `text` says what
    the edits do where a list of the changed fields would not.
    """

    settings: Sequence[Setting] = ()
    added: Sequence[Object] = ()
    spec: Mapping[str, Any] = field(default_factory=dict)
    text: str = ""
    caveat: str = ""
    """A condition that only the user can check, such as "if it can do with that"."""
    spreads_over: str = ""
    """The remedy works only if the pods end up in several domains of this topology key."""
    spare_pods: int = 0
    """The remedy works only if it leaves room for this many more pods."""
    totals: Mapping[str, int] = field(default_factory=dict)
    """The limits for the whole cluster that the settings give the Cluster Autoscaler, by flag."""

    def edits(self, origins: Origins) -> list[ObjectEdit]:
        """Return the old and new objects. Settings of what is no object are left out. Raises FieldError."""
        edits: dict[str, ObjectEdit] = {}
        for target, key, value in self.settings:
            manifest = origins.objects.get(target)
            old = object_of(manifest) if manifest else origins.group_objects.get(target)
            if old is None:
                continue
            if target not in edits:
                # Unlike deepcopy, this separates the parts that a YAML anchor shares.
                edits[target] = ObjectEdit(self.text, old, json.loads(json.dumps(old, default=str)))
            set_key(edits[target].latest, key, value)
        return [*edits.values(), *(ObjectEdit(self.text, None, value) for value in self.added)]


Proposer = Callable[[Problem], Remedy]
_Values = Values | Callable[[Problem, Manifest], Values]


def settings_of(manifest: Manifest, values: Values) -> list[Setting]:
    """Return the settings that give an object these values."""
    return [Setting(manifest.described, key, value) for key, value in values.items()]


def as_value(value: object) -> str:
    """Return a list or a mapping as the value of a --set."""
    return json.dumps(value, separators=(",", ":"))


def in_drills(propose: Proposer) -> Proposer:
    """Return a proposer that answers only the findings of drills."""
    return lambda problem: propose(problem) if problem.drill else Remedy()


def on_objects(kinds: Sequence[str], values: _Values, text: str = "") -> Proposer:
    """Return a proposer that sets values on each object of these kinds that the finding names."""

    def propose(problem: Problem) -> Remedy:
        return _remedy(problem, [manifest for manifest in problem.objects if manifest.kind in kinds], values, text)

    return propose


def on_templates(values: _Values, text: str = "") -> Proposer:
    """Return a proposer that sets values on the object with the pod template of each long-running workload."""

    def propose(problem: Problem) -> Remedy:
        holders = map(problem.origins.template_holder, problem.objects)
        return _remedy(problem, [holder for holder in holders if holder.traits.rolls_out], values, text)

    return propose


def on_pods(values: Callable[[Problem, Object], Values], text: str = "") -> Proposer:
    """Return a proposer that edits the pod spec of each workload. `values` reads that spec, and has paths within it."""

    def in_template(problem: Problem, holder: Manifest) -> Values:
        path = (*holder.traits.template_path, "spec")
        return {".".join((*path, key)): value for key, value in values(problem, at(holder.value, *path)).items()}

    def propose(problem: Problem) -> Remedy:
        holders = map(problem.origins.template_holder, problem.objects)
        editable = [holder for holder in holders if holder.traits.rolls_out or holder.kind in _MAKE_JOBS]
        return _remedy(problem, editable, in_template, text)

    return propose


def _remedy(problem: Problem, manifests: Sequence[Manifest], values: _Values, text: str) -> Remedy:
    settings = []
    for manifest in manifests:
        settings += settings_of(manifest, values(problem, manifest) if callable(values) else values)
    return Remedy(settings=settings, text=text.format_map(problem.evidence) if settings else "")
