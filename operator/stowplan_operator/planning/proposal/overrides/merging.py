"""Apply strategic merge patches and JSON patches as the API server does."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from copy import deepcopy
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.inputs.decode import field_path
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig
from stowplan_autoscaling.questions.patches.merge_keys import merge_keys

from .withheld import WithheldFields

DIRECTIVE: Final = "$patch"


def strategically_merged(value: Object, patch: Object) -> Object:
    """Return a patched copy. Raises FieldError."""
    if value["kind"] == "PodDisruptionBudget" and "selector" in at(patch, "spec"):
        value = put(value, ("spec", "selector"), None)
    return deepcopy(_mapping(value, patch, merge_keys(value), ""))


def _mapping(value: Object, patch: Object, keys: Mapping[str, str], path: str) -> Object:
    directive = patch.get(DIRECTIVE, "merge")
    if directive not in ("merge", "replace"):
        raise FieldError(field_path(path, DIRECTIVE), f"{shown(directive)}: must be merge, replace or delete")
    result = {} if directive == "replace" else dict(value)
    if isinstance(retained := patch.get("$retainKeys"), list):
        result = {name: part for name, part in result.items() if name in retained}
    for name, part in patch.items():
        if name in {DIRECTIVE, "$retainKeys"} or name.startswith("$setElementOrder/"):
            continue
        if part is None or dig(part, DIRECTIVE) == "delete":
            result.pop(name, None)
        elif isinstance(part, dict):
            result[name] = _mapping(at(result, name), part, keys, field_path(path, name))
        elif isinstance(part, list) and name in keys:
            result[name] = _list(result.get(name), part, keys[name], keys, field_path(path, name))
        else:
            result[name] = part
    return result


def _list(value: Any, patch: list[Any], key: str, keys: Mapping[str, str], path: str) -> list[Any]:
    replace = {DIRECTIVE: "replace"}
    if replace in patch:
        return [item for item in patch if item != replace]
    result = list(value) if isinstance(value, list) else []
    # A new item follows the one before it in the patch, or comes first.
    position = 0
    for number, item in enumerate(patch):
        where = field_path(path, number)
        if dig(item, key) is None:
            raise FieldError(field_path(where, key), "must be set: the items of this list are merged by it")
        names = [dig(old, key) for old in result]
        if item.get(DIRECTIVE) == "delete":
            result = [old for old in result if dig(old, key) != item[key]]
            continue
        if item[key] in names:
            position = names.index(item[key])
            result[position] = _mapping(result[position], item, keys, where)
        elif path.endswith("ontainers") and "image" not in item:
            raise FieldError(where, f"there is no container {shown(item[key])}{near(str(item[key]), names)}")
        else:
            result.insert(position, _mapping({}, item, keys, where))
        position += 1
    return result


def json_patched(value: Object, operations: Sequence[Any], withheld: WithheldFields) -> Object:
    """Return a copy after the add, replace, remove and test operations of RFC 6902. Raises FieldError."""
    result = deepcopy(value)
    for number, operation in enumerate(operations):
        verb, path = dig(operation, "op"), str(dig(operation, "path"))
        if verb not in ("add", "replace", "remove", "test") or not path.startswith("/"):
            raise FieldError(f"[{number}]", "must have a path, and an op of add, replace, remove or test")
        if verb != "remove" and "value" not in operation:
            raise FieldError(f"[{number}].value", "must be set")
        steps = [step.replace("~1", "/").replace("~0", "~") for step in path.split("/")[1:]]
        new = deepcopy(operation.get("value"))
        try:
            is_met = withheld.operate(result, verb, steps, new) or _operate(result, verb, steps, new)
        except FieldError:
            raise
        except (LookupError, TypeError, ValueError):
            raise FieldError(path, "the snapshot has no such field") from None
        if not is_met:
            raise FieldError(path, "the patch's test fails: the object has another value")
    return result


def _operate(holder: Any, verb: str, steps: Sequence[str], new: Any) -> bool:
    """Apply one operation in place, and return False if it is a test that fails."""
    place: Any = steps[0]
    if isinstance(holder, list):
        place = len(holder) if place == "-" else int(place)
        if not 0 <= place <= len(holder):
            raise IndexError(place)
    if len(steps) > 1:
        return _operate(holder[place], verb, steps[1:], new)
    if verb == "test":
        # The API server and Kustomize take an absent field for null.
        found = holder.get(place) if isinstance(holder, dict) else holder[place]
        return bool(found == new)
    if verb == "remove":
        del holder[place]
    elif verb == "add" and isinstance(holder, list):
        holder.insert(place, new)
    else:
        holder[place] = new
    return True
