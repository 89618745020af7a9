"""Read the files of --patch: partial manifests, or a Kustomize component that lists its patches."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.schema.kinds import check_spelling
from stowplan_autoscaling.demand.hpa.selector_text import parse_selector
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.sources import find_files
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig
from stowplan_autoscaling.questions.patches.component import KUSTOMIZATION, NODES_FILE, NODES_NOTE, UNPATCHED
from stowplan_autoscaling.questions.patches.targets import is_mark
from stowplan_operator.planning.proposal.manifest_files import contents_of, read_side
from stowplan_scheduler.selectors import SelectorError

from .lookup import Reference, Selection

_KUSTOMIZATIONS: Final = (KUSTOMIZATION, "kustomization.yml", "Kustomization")
_LISTS: Final = ("resources", "patchesStrategicMerge", "patches", "patchesJson6902")
_READ: Final = ("apiVersion", "kind", "metadata", *_LISTS)
_RENDER: Final = "render the whole overlay with `kustomize build`, and give its output to"


class ObjectPatch(NamedTuple):
    """A patch with its target. A mapping is a strategic merge patch, and a list a JSON patch."""

    source: str
    target: Reference | Selection
    body: Object | list[Any]


@dataclass(slots=True)
class PatchFiles:
    """The patches in their order, and the files of the whole objects that a component adds."""

    patches: list[ObjectPatch] = field(default_factory=list)
    resources: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def read_patches(paths: Sequence[str], texts: Mapping[str, str] | None = None) -> PatchFiles:
    """Read files, directories and standard input, or their `texts`. Raises InputError."""
    found = PatchFiles()
    for path in dict.fromkeys(paths):
        if texts and path in texts:
            _read_text(texts[path], path, found)
            continue
        files = [Path(file) for file in find_files([path])]
        components = [file for file in files if file.name in _KUSTOMIZATIONS]
        own = [file for file in components if Path(path) in (file, file.parent)]
        if own:
            read_component_file(own[0], found)
        elif components:
            raise InputError(path, "", "", f"name one of the components in it, such as {components[0].parent}")
        else:
            for source, objects in read_side(list(map(str, files)), is_compared=False).files.items():
                found.patches += [ObjectPatch(source, _named_by(body, source), body) for body in objects]
    if paths and not found.patches and not found.resources:
        raise InputError(", ".join(paths), "", "", "; ".join(["holds no patch", *found.warnings]))
    return found


def read_component_file(file: Path, found: PatchFiles) -> None:
    """Add the patches and resources that a kustomization lists. Raises InputError."""
    source = str(file)
    component = at(next(iter(_documents(contents_of(source), source)), None))
    _read_component(component, source, file.parent, found)


def _named_by(body: Any, source: str) -> Reference:
    for path in ("kind", "metadata.name"):
        if not isinstance(dig(body, *path.split(".")), str):
            raise InputError(source, "", path, "must be set, to name the object that is patched")
    check_spelling(body["kind"], str(body.get("apiVersion")), source)
    namespace = dig(body, "metadata", "namespace")
    namespaces = (str(namespace),) if namespace else ()
    return Reference(body["kind"], body["metadata"]["name"], namespaces, Identity.of(body).group)


def _read_text(text: str, source: str, found: PatchFiles) -> None:
    """Read patches and kustomizations that have no folder, and so can name no file."""
    for body in _documents(text.encode(errors="replace"), source):
        if is_kustomization(body):
            _read_component(body, source, None, found)
        else:
            found.patches.append(ObjectPatch(source, _named_by(body, source), body))


def is_kustomization(body: Any) -> bool:
    """Return whether a document is one of Kustomize's, which need not have a kind. That of Flux is an object."""
    if not isinstance(body, dict):
        return False
    if "kind" not in body:
        return any(name in body for name in _LISTS)
    group = Identity.of(body).group
    return body["kind"] in ("Kustomization", "Component") and group in {"", "kustomize.config.k8s.io"}


def _beside(folder: Path | None, name: object, source: str, where: str) -> str:
    """Return the path of a file that a kustomization names."""
    if folder is None:
        message = "names a file, and a text has no files: put each patch inline, and new objects into the manifests"
        raise InputError(source, "", where, message)
    return str(folder / str(name))


def _read_component(component: Object, source: str, folder: Path | None, found: PatchFiles) -> None:
    for name, value in component.items():
        if name not in _READ or (name == "resources" and value and component.get("kind") != "Component"):
            raise InputError(
                source, "", name, f"{Term.PATCH} reads only the patches of a kustomization; {_RENDER} {Term.MANIFESTS}"
            )
        if name in _LISTS and not isinstance(value, list | None):
            raise InputError(source, "", name, "must be a list")
    found.resources += [_beside(folder, name, source, "resources") for name in component.get("resources") or ()]
    if unpatched := dig(component, "metadata", "annotations", UNPATCHED):
        found.warnings.append(
            f"no patch makes this part of the change: {unpatched}. Add it with {Term.SET} to simulate it"
        )
    # The nodes that a drill asks for are part of its fix and of the cost, though Kustomize must not apply them.
    nodes = None if folder is None else folder / NODES_FILE
    if nodes is not None and nodes.is_file() and NODES_NOTE.encode() in contents_of(str(nodes)):
        found.resources.append(str(nodes))
    for index, text in enumerate(map(str, component.get("patchesStrategicMerge") or ())):
        entry = {"patch": text} if "\n" in text or text.startswith("{") else {"path": text}
        found.patches += _entry_patches(entry, source, folder, f"patchesStrategicMerge[{index}]")
    for name in ("patches", "patchesJson6902"):
        for index, entry in enumerate(component.get(name) or ()):
            found.patches += _entry_patches(at(entry), source, folder, f"{name}[{index}]")


def _entry_patches(entry: Object, file: str, folder: Path | None, where: str) -> Iterator[ObjectPatch]:
    if entry.get("path"):
        source = _beside(folder, entry["path"], file, where)
        text = contents_of(source)
    elif not isinstance(entry.get("patch"), str):
        raise InputError(file, "", where, "must have a path or a patch")
    elif is_mark(entry["patch"]):
        return
    else:
        source, text = f"{file}: {where}", entry["patch"].encode()
    for body in _documents(text, source):
        if not isinstance(body, dict | list):
            raise InputError(source, "", "", "must be a strategic merge patch or a JSON patch")
        target = _targeted(at(entry, "target"), file, where) if entry.get("target") else _named_by(body, source)
        yield ObjectPatch(source, target, body)


def _targeted(target: Object, file: str, where: str) -> Reference | Selection:
    """Return what a target selects. As in Kustomize, its parts are regular expressions."""
    expressions = {part: str(target.get(part) or "") for part in ("kind", "name", "namespace", "group")}
    for part in target:
        if part not in {*expressions, "version", "labelSelector", "annotationSelector"}:
            hint = near(str(part), [*expressions, "labelSelector"])
            raise InputError(file, "", f"{where}.target.{part}", f"unknown field{hint}")
    annotations = str(target.get("annotationSelector") or "")
    if annotations and not is_mark(annotations):
        message = (
            f"snapshots withhold most annotations: select by name, namespace or label; or {_RENDER} {Term.MANIFESTS}"
        )
        raise InputError(file, "", f"{where}.target.annotationSelector", message)
    kind, name, namespaces, group = (text.replace("\\.", ".") for text in expressions.values())
    labels = str(target.get("labelSelector") or "")
    if not labels and kind.isalnum() and re.fullmatch(r"[\w.:-]+", name) and re.fullmatch(r"[\w|-]*", namespaces):
        # Stowplan's own components name `default` beside the namespace of their one object.
        if len(set(namespaces.split("|")) - {"default"}) <= 1:
            return Reference(kind, name, tuple(filter(None, namespaces.split("|"))), group)
    for part, expression in expressions.items():
        try:
            re.compile(expression)
        except re.error as error:
            raise InputError(file, "", f"{where}.target.{part}", f"is no regular expression: {error}") from None
    try:
        query = parse_selector(labels) if labels else None
    except SelectorError as error:
        raise InputError(file, "", f"{where}.target.labelSelector", str(error)) from None
    return Selection(expressions["kind"], expressions["name"], expressions["namespace"], expressions["group"], query)


def _documents(text: bytes, source: str) -> list[Any]:
    return [document.value for document in read_yaml(text, source)]
