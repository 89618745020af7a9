"""Kustomize targets that select one object alone.

A target matches an object's current name and namespace, but also those that it had in its base (`Select` in
kustomize's api/resmap/reswrangler.go). So `store` would also select `store-archive`, made from it by a nameSuffix.
The component therefore copies the current name and namespace into annotations, selects on these, and removes them.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import Key
from stowplan_scheduler.objects import DEFAULT_NAMESPACE

MARKS: Final = (
    "The inline patches add and then remove two annotations, so that no patch reaches another object that was made "
    "from the same base."
)

_NAME: Final = "stowplan-name"
_NAMESPACE: Final = "stowplan-namespace"
_ANNOTATIONS: Final = "/metadata/annotations"
_LONGEST_VALUE: Final = 63
"""A selector takes no longer value."""


def target_of(manifest: Manifest, *, may_be_bare: bool) -> dict[str, str]:
    """Return a target by kind, name and namespace. With `may_be_bare`, it also matches without a namespace."""
    group = manifest.api_version.rpartition("/")[0]
    target = {"group": group, "kind": manifest.kind, "name": _any_of([manifest.name])}
    if manifest.namespace:
        target["namespace"] = _any_of(_namespaces(manifest, may_be_bare=may_be_bare))
    return target


def exact_target(manifest: Manifest, *, may_be_bare: bool) -> dict[str, str]:
    """Return a target that ignores earlier names. Its patch must go through `with_marks`."""
    terms = []
    if len(manifest.name) <= _LONGEST_VALUE:
        terms.append(f"{_NAME}={manifest.name}")
    if manifest.namespace:
        terms.append(f"{_NAMESPACE} in ({','.join(_namespaces(manifest, may_be_bare=may_be_bare))})")
    return target_of(manifest, may_be_bare=may_be_bare) | {"annotationSelector": ",".join(terms)}


def with_marks(
    patches: Sequence[dict[str, Any]], targets: Sequence[Manifest], objects: Sequence[Key]
) -> list[dict[str, Any]]:
    """Put the patches of `targets` between those that add and remove the annotations. `objects` are the cluster's."""
    if not patches:
        return []
    marked = {"annotationSelector": _NAME}
    # A merge patch creates the annotations where there are none. Kustomize ignores its kind and name.
    metadata = {"name": "any", "annotations": {_NAME: "unknown", _NAMESPACE: DEFAULT_NAMESPACE}}
    candidates = {"kind": _any_of(each.kind for each in targets), "name": _any_of(each.name for each in targets)}
    before = [
        _inline(candidates, {"kind": "Any", "metadata": metadata}),
        _inline(marked, [{"op": "copy", "from": "/metadata/name", "path": f"{_ANNOTATIONS}/{_NAME}"}]),
    ]
    # Only an object outside `default` is sure to have a namespace that can be copied.
    if namespaces := {each.namespace for each in objects} - {"", DEFAULT_NAMESPACE}:
        copy = {"op": "copy", "from": "/metadata/namespace", "path": f"{_ANNOTATIONS}/{_NAMESPACE}"}
        before.append(_inline(marked | {"namespace": _any_of(namespaces)}, [copy]))
    after = _inline(marked, [{"op": "remove", "path": f"{_ANNOTATIONS}/{each}"} for each in (_NAME, _NAMESPACE)])
    return [*before, *patches, after]


def add_marked(
    entries: Sequence[dict[str, Any]], patches: Sequence[dict[str, Any]], marks: Sequence[dict[str, Any]]
) -> list[dict[str, Any]]:
    """Add patches to the entries of a component. `marks` are the inline patches that `with_marks` put around them."""
    result = list(entries)
    *opening, closing = marks
    position = len(result)
    for mark in opening:
        index = _index_of(mark, result)
        if index is None:
            index = position
            result.insert(index, mark)
        else:
            target = dict(result[index]["target"])
            for part in target.keys() & mark["target"].keys() - {"annotationSelector"}:
                target[part] = "|".join(sorted({*str(target[part]).split("|"), *mark["target"][part].split("|")}))
            result[index] = result[index] | {"target": target}
        position = index + 1
    end = _index_of(closing, result)
    if end is None:
        return [*result, *patches, closing]
    return [*result[:end], *patches, *result[end:]]


def _index_of(mark: dict[str, Any], entries: Sequence[dict[str, Any]]) -> int | None:
    for index, entry in enumerate(entries):
        if isinstance(entry.get("target"), dict) and str(entry.get("patch")).split() == mark["patch"].split():
            return index
    return None


def object_of(target: dict[str, Any]) -> str:
    """Return the object that a target of `target_of` or `exact_target` is for, as in "Deployment.apps shop/web"."""
    selector = str(target.get("annotationSelector") or "")
    if target.get("labelSelector") or (selector and not is_mark(selector)):
        return ""
    kind = ".".join(str(target[part]) for part in ("kind", "group") if target.get(part))
    namespaces = str(target.get("namespace") or "").split("|")
    if len(namespaces) > 1 and DEFAULT_NAMESPACE in namespaces:
        namespaces.remove(DEFAULT_NAMESPACE)
    path = f"{'|'.join(namespaces)}/{target.get('name')}".removeprefix("/")
    return f"{kind} {path}".replace(r"\.", ".")


def is_mark(text: str) -> bool:
    """Return whether an inline patch or a selector is one that `with_marks` or `exact_target` wrote."""
    return _NAME in text


def _namespaces(manifest: Manifest, *, may_be_bare: bool) -> list[str]:
    """Manifests often get their namespace in a later overlay, and until then Kustomize takes them for `default`."""
    return sorted({manifest.namespace, DEFAULT_NAMESPACE}) if may_be_bare else [manifest.namespace]


def _any_of(names: Iterable[str]) -> str:
    return "|".join(each.replace(".", r"\.") for each in sorted(set(names)))


def _inline(target: dict[str, str], patch: Any) -> dict[str, Any]:
    return {"target": target, "patch": dumped(patch, compact=True).decode()}
