"""Add to a snapshot the budgets, quotas, LimitRanges and classes that were merged into --base after it was taken."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from copy import deepcopy
from typing import Final

from stowplan_autoscaling.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.fitting.snapshot import Object, dig, key_of
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.hooks import is_idle_hook
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.loading.manifests import FROM_BASE, Files, Manifests
from stowplan_autoscaling.loading.owners import put
from stowplan_autoscaling.loading.typed import check_manifest
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.text.terms import Term
from stowplan_operator.snapshot.redaction import redact

from .base import is_read

_POLICIES: Final = frozenset({"PodDisruptionBudget", "ResourceQuota", "LimitRange"})
_CLASSES: Final = frozenset({"PriorityClass", "RuntimeClass", "StorageClass", "DeviceClass"})
_NODE_CLASSES: Final = frozenset({"EC2NodeClass", "NodeClass", "AKSNodeClass", "GCENodeClass"})
_NAMED: Final = 3


def with_newer_objects(
    cluster: Sequence[Object], base: Sequence[Object], edits: Sequence[ObjectEdit]
) -> tuple[list[Object], str]:
    """Return the cluster's objects with those that only the base has, and a line that names them, or ""."""
    newer = list(_newer(cluster, base, edits))
    if not newer:
        return list(cluster), ""
    # A budget that was renamed would otherwise overlap with itself, and so block every eviction on both sides.
    protected = [_pods_of(value) for value in newer if value["kind"] == "PodDisruptionBudget"]
    written = set(map(_key, base))
    kept, replaced = [], []
    for value in cluster:
        if value["kind"] == "PodDisruptionBudget" and _key(value) not in written and _pods_of(value) in protected:
            replaced.append(str(_key(value)))
        else:
            kept.append(value)
    warning = _warning(list(map(_key, newer)), edits)
    if replaced:
        warning += f", in place of {some_of(replaced)}"
    return [*kept, *newer], warning


def _newer(cluster: Sequence[Object], base: Iterable[Object], edits: Sequence[ObjectEdit]) -> Iterator[Object]:
    present = {_key(value) if value["kind"] not in _POLICIES else key_of(value) for value in cluster}
    keys = present | {_key(edit.latest) for edit in edits}
    namespaces = {key.name if key.kind == "Namespace" else key.namespace for key in keys} - {""}
    # Node classes of a kind that the cluster lacks are those of another cloud.
    classes = _CLASSES | (_NODE_CLASSES & {key.kind for key in present})
    versions: dict[Key, list[Object]] = defaultdict(list)
    for value in base:
        key = _key(value)
        applies = key.kind in classes or (key.kind in _POLICIES and key.namespace in namespaces)
        if applies and key not in present and is_read(value):
            versions[key].append(value)
    for first, *others in versions.values():
        # Sources that are not rendered may have a version for each cluster, or variables in place of numbers.
        is_clear = all(other == first for other in others) and _is_valid(first)
        if is_clear and not is_idle_hook(dig(first, "metadata", "annotations")):
            yield put(redact(deepcopy(first)), ("metadata", "annotations", FROM_BASE), "true")


def _warning(newer: Sequence[Key], edits: Sequence[ObjectEdit]) -> str:
    """Return one line that names at least the objects in the namespaces of the change, and the classes it names."""
    namespaces = {_key(edit.latest).namespace for edit in edits} - {""}
    texts = {str(leaf.new) for edit in edits for leaf in changed_leaves(None, edit.latest)}
    near = [key for key in newer if key.namespace in namespaces or (not key.namespace and key.name in texts)]
    names = some_of([str(key) for key in dict.fromkeys([*near, *newer])], max(len(near), _NAMED))
    them = "it is" if len(newer) == 1 else "they are"
    return f"{Term.BASE} has {names}, which the snapshot lacks, so {them} assumed to exist with and without the change"


def _key(value: Object) -> Key:
    """Return an object's key. Kustomize may give a namespace to a class, which has none."""
    key = written_key(value)
    if key.kind in _CLASSES or key.kind in _NODE_CLASSES:
        return key._replace(namespace="")
    return key


def _pods_of(budget: Object) -> tuple[str, object]:
    return _key(budget).namespace, dig(budget, "spec", "selector")


def _is_valid(value: Object) -> bool:
    manifests = Manifests(Files(""), "")
    try:
        manifests.add_inline([deepcopy(value)], "")
        for manifest in manifests.objects:
            check_manifest(manifest)
    except (FieldError, InputError):
        return False
    return True
