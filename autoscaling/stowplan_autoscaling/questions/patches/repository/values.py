"""Split advice into single values, and find their objects among those that a folder renders."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Identity, Object, written_key
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.defaults import HPA_CPU_TARGET, HPA_DEFAULTS
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.fields import FieldEdit, Step, shown_field, value_at
from stowplan_autoscaling.questions.patches.helm_releases import ReleaseRecord
from stowplan_autoscaling.questions.patches.undo import ObjectRecord, Prediction
from stowplan_scheduler.quantity import QuantityError, parse_quantity

FieldPath = tuple[Step, ...]

TIED: Final = "It was checked only together with other advice that is not merged"

_DEFAULTS: Final = {**HPA_DEFAULTS, "stabilizationWindowSeconds": 300, "averageUtilization": HPA_CPU_TARGET}
"""The API server gives an HPA these values where its manifest has none."""
_REPAIRABLE: Final = frozenset({"cpu", "memory", "minReplicas", "maxReplicas", "minReplicaCount", "maxReplicaCount"})


@dataclass(frozen=True, slots=True, eq=False)
class AdvisedValue:
    """One field of an object, with the cluster's value and the advised one.

    `group` is equal for values that were only checked together, such as a CPU request and the target of its HPA.
    """

    target: Key
    edit: FieldEdit
    group: tuple[str, ...]

    @property
    def name(self) -> str:
        """The object and the field."""
        return f"{self.target}: {self.edit.name}"

    @property
    def text(self) -> str:
        """The object, the field and both values."""
        return f"{self.name} {shown_field(self.edit.old)} -> {shown_field(self.edit.new)}"

    @property
    def container(self) -> str | None:
        """The name of the container, if it is a request or a limit."""
        path = self.edit.path
        if len(path) > 3 and path[-3] == "resources" and isinstance(item := path[-4], dict):
            return item.get("name")
        return None

    @property
    def is_repair(self) -> bool:
        """Whether it raises a request, a limit or a bound of the replicas."""
        return self.edit.keys[-1] in _REPAIRABLE and is_higher(self.edit.new, self.edit.old or 0)


class EditedValue(NamedTuple):
    """A value that a target got. `place` names its line or its key, if it is known."""

    value: AdvisedValue
    target: Path
    place: str = ""


@dataclass(slots=True)
class Merge:
    """What a merge into some targets did. `changed` are files, and `left` says why other values are not edited."""

    targets: list[Path] = field(default_factory=list)
    prediction: Prediction | None = None
    """What all of the advice saves, edited or not."""
    doubt: str = ""
    """Why the advice has only its repairs, if a run showed harm."""
    changed: list[str] = field(default_factory=list)
    edited: list[EditedValue] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    """Earlier advice for containers that are gone."""
    left: list[str] = field(default_factory=list)
    absent: list[Key] = field(default_factory=list)
    """The advised objects that no target holds."""
    warnings: list[str] = field(default_factory=list)
    new_components: list[Path] = field(default_factory=list)
    shared: dict[Path, list[Path]] = field(default_factory=dict)
    """The changed files that another overlay includes, by that overlay."""
    releases: list[ReleaseRecord] = field(default_factory=list)
    """The Helm releases of which a target holds a workload."""
    unrendered: list[Key] = field(default_factory=list)
    """The HelmReleases and Applications whose values were edited without their charts."""
    objects: list[tuple[Object, Object]] = field(default_factory=list)
    """The objects that were edited in their own files or values, as they render before and after."""

    @property
    def merged(self) -> list[str]:
        """A line for each value that took effect, with its place."""
        lines = [f"{value.text} ({place})" if place else value.text for value, _, place in self.edited]
        return [*self.removed, *lines]


def values_of(record: ObjectRecord) -> Iterator[AdvisedValue]:
    """Yield the advised values of an object."""
    workload = record.target.namespace, record.scales or record.target.name
    for edit in (leaf for whole in record.fields for leaf in leaves_of(whole)):
        if edit.keys[-1] == "memory":
            container = [name for step in edit.path if isinstance(step, dict) for name in step.values()]
            yield AdvisedValue(record.target, edit, (*workload, "memory", *container))
        else:
            yield AdvisedValue(record.target, edit, workload)


def leaves_of(edit: FieldEdit) -> Iterator[FieldEdit]:
    """Yield the single values of an added mapping, or else the edit itself."""
    if edit.old is None and isinstance(edit.new, dict) and isinstance(edit.path[-1], str):
        for key, value in edit.new.items():
            yield from leaves_of(FieldEdit((*edit.path, key), None, value))
    else:
        yield edit


def item_of(path: FieldPath) -> FieldPath:
    """Return the path of the innermost list item on the way to a field, such as its container."""
    return path[: max((depth + 1 for depth, step in enumerate(path) if not isinstance(step, str)), default=0)]


def is_same(value: Any, other: Any) -> bool:
    """Return whether two values are equal, however a quantity is spelled."""
    if value is not None and other is not None:
        with suppress(QuantityError, TypeError):
            return bool(value == other or parse_quantity(value) == parse_quantity(other))
    return bool(value == other)


def same_resources(resources: Any, other: Any) -> bool:
    """Return whether two containers have the same requests and limits."""
    return all(
        is_same(at(resources, part).get(name), at(other, part).get(name))
        for part in ("requests", "limits")
        for name in at(resources, part) | at(other, part)
    )


def walk(value: Any, path: FieldPath = ()) -> Iterator[tuple[FieldPath, Any]]:
    """Yield a value and everything in it, each with its path."""
    yield path, value
    if isinstance(value, dict | list):
        for step, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from walk(inner, (*path, step))


def is_higher(value: Any, other: Any) -> bool:
    """Return whether both are quantities, and the first is higher."""
    with suppress(QuantityError, TypeError):
        return parse_quantity(value) > parse_quantity(other)
    return False


def effective_value(rendered: Object, path: FieldPath) -> Any:
    """Return the value that a field gets in a cluster, with the API server's default if the manifest has none."""
    value = value_at(rendered, path)
    if value is not None:
        return value
    if path[-2:-1] == ("requests",):
        return value_at(rendered, (*path[:-2], "limits", path[-1]))
    return _DEFAULTS.get(str(path[-1])) if rendered["kind"] == "HorizontalPodAutoscaler" else None


def as_written(value: AdvisedValue, rendered: Object) -> AdvisedValue | None:
    """Return a value with its path in the API version of the manifest, or None if that version has no such field."""
    edit = value.edit
    if rendered["apiVersion"] != "autoscaling/v1" or edit.keys[1] not in {"metrics", "behavior"}:
        return value
    if edit.keys[-1] == "averageUtilization":
        return replace(value, edit=FieldEdit(("spec", "targetCPUUtilizationPercentage"), edit.old, edit.new))
    return None


class Rendered:
    """The objects that a folder gives."""

    def __init__(self, objects: Sequence[Object]) -> None:
        self.objects = objects
        self._by_key: dict[Key, list[Object]] = defaultdict(list)
        for value in objects:
            self._by_key[written_key(value)].append(value)

    def named(self, key: Key) -> list[Object]:
        """Return the objects with exactly this kind, namespace and name."""
        return self._by_key.get(key, [])

    def candidates(self, record: ObjectRecord) -> list[Object]:
        """Return the objects that may be an advised one. A manifest often gets its namespace when it is applied."""
        group = record.api_version.rpartition("/")[0]
        found = self.named(record.target) or self.named(record.target._replace(namespace=""))
        return [value for value in found if Identity.of(value).group == group]
