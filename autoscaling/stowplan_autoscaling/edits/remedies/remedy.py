"""What a row of the table of remedies is given, and what it returns."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.ecosystem.workloads import traits_of
from stowplan_autoscaling.edits.candidate import object_of
from stowplan_autoscaling.edits.edit import Object, ObjectEdit
from stowplan_autoscaling.edits.origins import Origins
from stowplan_autoscaling.edits.setters import set_key
from stowplan_autoscaling.loading.manifests import Manifest

ANY: Final = "*"
"""In a row of the table, this stands for every code or every cause."""
REASON: Final = "reason"
"""This is the code of a problem whose cause is the `reason` of a finding."""

Values = Mapping[str, str]
"""Keys and values as --set takes them."""


class Shortage(NamedTuple):
    """The replicas that served before a drill's fault, and how many of them are missing at its end."""

    replicas: int
    missing: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Problem:
    """A finding to fix. `names` are those of its objects that the fix is for, as the results name them."""

    code: str
    cause: str
    names: Sequence[str]
    evidence: Mapping[str, int | float | str]
    origins: Origins
    drill: str = ""
    """The kind of drill that found it, if any."""
    shortages: Mapping[str, Shortage] = field(default_factory=dict)
    """What that drill did to each workload."""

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
    the edits do.
    """

    settings: Sequence[Setting] = ()
    added: Sequence[Object] = ()
    spec: Mapping[str, Any] = field(default_factory=dict)
    text: str = ""

    def edits(self, origins: Origins) -> list[ObjectEdit]:
        """Return the old and new objects. Settings of what is no object are left to `spec`. Raises FieldError."""
        edits: dict[str, ObjectEdit] = {}
        for target, key, value in self.settings:
            if target not in origins.objects:
                continue
            if target not in edits:
                old = object_of(origins.objects[target])
                # Unlike deepcopy, this separates the parts that a YAML anchor shares.
                edits[target] = ObjectEdit(self.text, old, json.loads(json.dumps(old, default=str)))
            set_key(edits[target].latest, key, value)
        return [*edits.values(), *(ObjectEdit(self.text, None, value) for value in self.added)]


Row = Callable[[Problem], Remedy]
Rows = Mapping[tuple[str, str], Row]
_Values = Values | Callable[[Problem, Manifest], Values]


def settings_of(manifest: Manifest, values: Values) -> list[Setting]:
    """Return the settings that give an object these values."""
    return [Setting(manifest.described, key, value) for key, value in values.items()]


def as_value(value: object) -> str:
    """Return a list or a mapping as the value of a --set."""
    return json.dumps(value, separators=(",", ":"))


def in_drills(row: Row) -> Row:
    """Return a row that answers only the findings of drills."""
    return lambda problem: row(problem) if problem.drill else Remedy()


def on_objects(kinds: Sequence[str], values: _Values, text: str = "") -> Row:
    """Return a row that sets values on each object of these kinds that the finding names."""

    def row(problem: Problem) -> Remedy:
        return _remedy(problem, [manifest for manifest in problem.objects if manifest.kind in kinds], values, text)

    return row


def on_templates(values: _Values, text: str = "") -> Row:
    """Return a row that sets values on the object with the pod template of each long-running workload."""

    def row(problem: Problem) -> Remedy:
        holders = map(problem.origins.template_holder, problem.objects)
        return _remedy(problem, [holder for holder in holders if traits_of(holder.kind).rolls_out], values, text)

    return row


def _remedy(problem: Problem, manifests: Sequence[Manifest], values: _Values, text: str) -> Remedy:
    settings = []
    for manifest in manifests:
        settings += settings_of(manifest, values(problem, manifest) if callable(values) else values)
    return Remedy(settings=settings, text=text)
