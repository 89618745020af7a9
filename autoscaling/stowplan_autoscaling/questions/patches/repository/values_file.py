"""Merge advice into a values file of a chart on disk. `helm template` finds each key, and proves the result."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_text import YamlText
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.patches.adoption import MERGED_FILE
from stowplan_autoscaling.questions.patches.fields import FieldEdit, value_at
from stowplan_autoscaling.questions.patches.helm_releases import HelmReleases
from stowplan_autoscaling.questions.patches.undo import ObjectRecord

from .charts import CHART_FILE, DEFAULTS_FILE, Chart
from .kustomizations import MANIFEST_SUFFIXES, git_root, readable_documents
from .places import Field, is_encrypted
from .probing import texts_in
from .proof import differences, is_respelled
from .release_match import NoReleaseError, as_installed
from .rendering import RenderError, shown_path
from .selection import Selection
from .value_keys import ValueKey, ValueKeys
from .values import AdvisedValue, FieldPath, Merge, Rendered, is_higher

_NO_VALUES: Final = frozenset({"templates", "charts", "crds", "files", "ci", "test", "tests", "examples", "docs"})
"""No cluster gets its values from these folders of a chart."""


class Target(NamedTuple):
    """A folder or a values file to merge into. The other fields are for a values file, and may be left out."""

    path: Path
    chart: Path | None = None
    earlier_values: tuple[Path, ...] = ()
    release: Key | None = None


def chart_of(target: Target) -> Chart:
    """Return the chart of a values file. Raises InputError, or OSError, if the file must not be edited."""
    file = target.path

    def refused(message: str) -> InputError:
        return InputError(shown_path(file), "", "", message)

    for path in (file, *target.earlier_values):
        if not path.is_file():
            raise InputError(shown_path(path), "", "", "is no file: name an existing values file")
    data = file.read_bytes()
    if not json.detect_encoding(data).startswith("utf-8"):
        raise refused("is not saved as UTF-8: save it so")
    if is_encrypted(data):
        raise refused("is encrypted with SOPS, and is never edited: name a plain values file")
    if any({"apiVersion", "kind"} <= at(value).keys() for value in readable_documents(file)):
        raise refused("is a manifest, and no values file: name its folder")
    if file.name == CHART_FILE or not isinstance(YamlText(data, shown_path(file), is_lenient=True).value, dict | None):
        raise refused("is no values file: name a file such as values-prod.yaml")
    root = git_root(file)
    around = [parent for parent in file.parents if root is None or parent.is_relative_to(root)]
    folder = target.chart or next((parent for parent in around if (parent / CHART_FILE).is_file()), None)
    if folder is None:
        raise refused("lies in no chart: name the chart's folder with --helm-chart")
    if not (folder / CHART_FILE).is_file():
        raise InputError(shown_path(folder), "", "", f"has no {CHART_FILE}: --helm-chart takes the folder of a chart")
    files = [*target.earlier_values, file]
    if file == folder / DEFAULTS_FILE:
        if others := [path.name for path in sorted(folder.iterdir()) if _overrides(path, file)]:
            raise refused(f"has the defaults that {some_of(others)} build on: name the values file of this cluster")
        files = [file, *target.earlier_values]
    chart = Chart(folder, files)
    return replace(chart, release=target.release.name, namespace=target.release.namespace) if target.release else chart


def _overrides(path: Path, defaults: Path) -> bool:
    """Return whether a path beside a chart's defaults is another values file, or a folder of those."""
    if path == defaults or path.name == CHART_FILE or path.name.startswith(".") or "schema" in path.name:
        return False
    if path.is_dir():
        if path.name in _NO_VALUES or path.is_symlink():
            return "values" in path.name
        return "values" in path.name or any(_overrides(inner, defaults) for inner in path.iterdir())
    if path.suffix not in MANIFEST_SUFFIXES:
        return False
    keys = [{key for value in readable_documents(file) for key in at(value)} for file in (path, defaults)]
    return "values" in path.name or bool(keys[0] & keys[1])


def _init_fields(field: Field, wanted: Mapping[Field, AdvisedValue]) -> list[FieldPath]:
    """Return the equal amounts of init containers that may follow a container's, as many charts size both by one key.

    A lower limit could kill an init container, whose needs are not known. A sidecar's request adds to the pod's.
    """
    match field.path:
        case (*pod, "containers", _, "resources", part, resource):
            if part == "limits" and not is_higher(wanted[field].edit.new, field.value):
                return []
        case _:
            return []
    advised = [other.path for other in wanted if other.rendered is field.rendered]
    paths: list[FieldPath] = [
        (*pod, "initContainers", {"name": container.get("name", "")}, "resources", part, resource)
        for container in entries(value_at(field.rendered, tuple(pod)), "initContainers")
        if container.get("restartPolicy") != "Always"
    ]
    return [path for path in paths if path not in advised and value_at(field.rendered, path) == field.value]


def _follower_exceeds_limit(field: Field, rendered: Rendered) -> bool:
    """Return whether an init container's request has passed a limit of its own, which the API server would refuse."""
    return any(
        is_higher(value_at(value, path), value_at(value, (*path[:-2], "limits", path[-1])))
        for value in rendered.named(field.key)
        for path in field.followers
    )


class ValuesFile:
    """One merge into a values file. Nothing is written: `drafts` returns the new files."""

    def __init__(self, target: Target, helm: HelmReleases, merge: Merge) -> None:
        """Render the chart as the cluster's release has it. Raises InputError, OSError."""
        self.path = target.path
        self._chart = replace(chart_of(target), kubernetes_version=helm.kubernetes_version)
        self._before = Rendered([])
        try:
            if target.release is None:
                self._chart, choices = as_installed(self._chart, self.path, helm)
                if choices > 1:
                    merge.warnings.append(
                        f"{shown_path(self.path)} was taken for the values of {self._chart.namespace}/"
                        f"{self._chart.release}, the closest of {choices} releases. --helm-release names another"
                    )
            self._before = Rendered(self._chart.render({}))
        except NoReleaseError as error:
            merge.left.append(f"{shown_path(self.path)} got no advice, since {error}")
        self._random: list[tuple[Key, FieldEdit]] = []
        self._selection = Selection(self.path, self.path.with_name(f".{self.path.stem}{MERGED_FILE}"), merge)

    def holds(self, record: ObjectRecord) -> bool:
        """Return whether the chart renders an object."""
        return bool(self._before.candidates(record))

    def drafts(self, own: Sequence[ObjectRecord], others: Sequence[ObjectRecord]) -> dict[Path, bytes]:
        """Return the files with all advice for its `own` objects that takes effect. Raises InputError, OSError."""
        selection = self._selection
        added = [record.target.name for record in others if record.is_added]
        for record in others:
            selection.block(record)
        for record in own:
            selection.consider_object(record, self._before.candidates(record), added)
        if not selection.wanted:
            return {}
        for field in selection.wanted:
            field.followers = _init_fields(field, selection.wanted)
        self._note_random_fields()
        keys = ValueKeys(self.path, self._chart.values(), set(texts_in(list(self._before.objects))))
        finders = keys.written, keys.inherited, keys.in_blocks
        while placed := selection.placed(self._chart.render_markers, keys, finders, self._why_unplaced):
            fault = self._fault_of(keys, placed)
            if not fault:
                return keys.drafts(self._values(keys, placed)) | selection.accept(placed, self._before.objects)
            for field, reason in list(self._culprits(keys, placed)) or [(field, fault) for field in placed]:
                selection.leave(selection.wanted.pop(field), f"Edit {placed[field]} by hand, since {reason}")
        return {}

    def _why_unplaced(self, field: Field) -> str:
        return f"No key that {shown_path(self.path)} can take sets this field alone. Look at the chart's templates"

    def _values(self, keys: ValueKeys, placed: Mapping[Field, ValueKey]) -> dict[ValueKey, Any]:
        values: dict[ValueKey, Any] = {}
        for field, place in placed.items():
            values |= keys.rest_of_block(field, place)
        return values | {place: self._selection.wanted[field].edit.new for field, place in placed.items()}

    def _culprits(self, keys: ValueKeys, placed: Mapping[Field, ValueKey]) -> Iterator[tuple[Field, str]]:
        """Try the values that were checked together on their own, and yield those that fail, each with its fault."""
        wanted = self._selection.wanted
        groups: dict[tuple[str, ...], list[Field]] = {}
        for field in placed:
            groups.setdefault(wanted[field].group, []).append(field)
        for fields in groups.values():
            places = {placed[field] for field in fields}
            if fault := self._fault_of(keys, {field: place for field, place in placed.items() if place in places}):
                yield from ((field, fault) for field in fields)

    def _fault_of(self, keys: ValueKeys, placed: Mapping[Field, ValueKey]) -> str:
        """Return how the rendered difference is not the advice for these fields, or an empty string if it is."""
        try:
            after = self._chart.render(keys.drafts(self._values(keys, placed)))
        except RenderError as error:
            return f"the chart then {error.message}"
        except InputError as error:
            return f"the file {error.message}"
        rendered = Rendered(after)
        if any(_follower_exceeds_limit(field, rendered) for field in placed):
            return "an init container would then request more than its limit"
        expected = self._selection.expected(self._before.objects, list(placed))
        if self._unexpected(expected, after):
            # A time stamp can be equal in two renderings, and differ in the next.
            self._note_random_fields()
        names = self._unexpected(expected, after)
        return f"the advice there would also change {some_of(names, 2)}" if names else ""

    def _note_random_fields(self) -> None:
        self._random += differences(self._before.objects, self._chart.render({}))

    def _unexpected(self, expected: Sequence[Object], after: Sequence[Object]) -> list[str]:
        """Name the fields that differ, and never their values, which may be those of a Secret."""
        random_fields = [(key, edit.path) for key, edit in self._random]
        # An object with a random name has another one each time.
        random_kinds = {key.kind for key, path in random_fields if path == ("kind",)}
        return [
            f"{key}: {edit.name}"
            for key, edit in differences(expected, after)
            if not is_respelled(edit)
            and (key, edit.path) not in random_fields
            and not (edit.path == ("kind",) and key.kind in random_kinds)
        ]
