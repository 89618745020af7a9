"""Set the bounds, instances and kubelet of a node group, and the flags of the Cluster Autoscaler."""

from __future__ import annotations

import re
from difflib import get_close_matches
from functools import partial
from typing import Final

from pydantic.alias_generators import to_camel

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import NULL, parse_path, words_of
from stowplan_autoscaling.cosim.loading.pools.group_objects import (
    AUTOSCALER,
    is_fixed_group,
    is_group_object,
    is_new_group,
)
from stowplan_autoscaling.inputs.errors import AbsentError, FieldError, shown
from stowplan_autoscaling.supply.cluster_autoscaler.options import default_flags
from stowplan_autoscaling.supply.pools import ON_DEMAND, SPOT

from .common import Setter, check_choice, set_count

SHORT_FLAGS: Final = {
    "threshold": "scale-down-utilization-threshold",
    "unneededTime": "scale-down-unneeded-time",
    "delayAfterAdd": "scale-down-delay-after-add",
    "balance": "balance-similar-node-groups",
}

_RESERVES: Final = {
    "kubeReserved": ("cpu", "memory", "ephemeral-storage"),
    "systemReserved": ("cpu", "memory", "ephemeral-storage"),
    "evictionHard": ("memory.available", "nodefs.available"),
}
_GROUP_KEYS: Final = (
    "min, max, size, instanceTypes, capacityType, and kubelet settings such as kubelet.maxPods and "
    "kubelet.kubeReserved.cpu; a new group also takes zones, labels and taints"
)
_TAINT: Final = re.compile(r"(?P<key>[^=:]+)(=(?P<value>[^:]*))?:(?P<effect>NoSchedule|PreferNoSchedule|NoExecute)")


def setters_of(value: Object) -> dict[str, Setter]:
    """Return the keys of a node group or of the autoscaler, and none for another object."""
    if not is_group_object(value):
        return {}
    if value["kind"] == AUTOSCALER:
        flags = dict(SHORT_FLAGS)
        for flag in default_flags():
            flags |= dict.fromkeys((flag, f"--{flag}", to_camel(flag.replace("-", "_"))), flag)
        return {key: partial(_flag, flag) for key, flag in flags.items()}
    setters: dict[str, Setter] = {
        "min": partial(_bound, "min"),
        "max": partial(_bound, "max"),
        "size": _size,
        "instanceTypes": _instance_type,
        "capacityType": _capacity_type,
        "kubelet.maxPods": partial(_pod_limit, "maxPods"),
        "kubelet.podsPerCore": partial(_pod_limit, "podsPerCore"),
    }
    for field, names in _RESERVES.items():
        setters |= {f"kubelet.{field}.{name}": partial(_reserve, field, name) for name in names}
    if is_new_group(value):
        setters |= {"zones": _zones, "labels": _labels, "taints": _taints}
    return setters


def kubelet_key(key: str) -> str:
    """Return the short key for a kubelet setting that is written as in a node class, and any other key as it is."""
    if key in {"maxPods", "podsPerCore"} or key.startswith(tuple(_RESERVES)):
        key = f"kubelet.{key}"
    key = key.removeprefix("spec.") if key.startswith("spec.kubelet.") else key
    return ".".join(map(str, parse_path(key))) if key.startswith("kubelet.") else key


def unknown_key(value: Object, key: str) -> FieldError:
    """Return the error for a key that a node group or the autoscaler does not have. They take no field paths."""
    if close := get_close_matches(key, setters_of(value), n=1, cutoff=0.8):
        hint = f"did you mean {close[0]}?"
    elif value["kind"] == AUTOSCALER:
        hint = f"the autoscaler takes {', '.join(SHORT_FLAGS)} and each simulated flag, such as expander"
    else:
        hint = f"a node group takes {_GROUP_KEYS}"
    return FieldError("", f"unknown key {shown(key)}; {hint}")


def resizes_fixed_group(value: Object, key: str, text: str) -> bool:
    """Return whether a setting gives another size to a group that no autoscaler scales. max=0 removes the group."""
    return is_fixed_group(value) and key in {"min", "max"} and (key, text) != ("max", "0")


def _size(group: Object, name: str, text: str) -> None:
    if not is_fixed_group(group):
        raise AbsentError("", "an autoscaler sets the size of this group: set its min or its max")
    _bound("max", group, name, text)


def _bound(field: str, group: Object, name: str, text: str) -> None:
    spec = group["spec"]
    earlier = spec["max"]
    set_count(field, group, name, text)
    if not resizes_fixed_group(group, field, text):
        return
    if not spec[field]:
        raise FieldError("", "no autoscaler scales this group, so min is its size; max=0 removes it")
    if earlier not in {group["origin"]["nodes"], spec[field]}:
        raise FieldError("", "no autoscaler scales this group, so min and max are both its size: set one of them")
    spec["min"] = spec["max"] = spec[field]


def _instance_type(group: Object, _: str, text: str) -> None:
    name, *others = words_of(text)
    if others or text == NULL or not re.fullmatch(r"[A-Za-z0-9][\w.-]{0,62}", name):
        raise FieldError("", f"{shown(text)} must be one instance type, since the nodes of a group are all alike")
    group["spec"]["instanceType"] = name


def _capacity_type(group: Object, _: str, text: str) -> None:
    text = "+".join(words_of(text))
    check_choice(text, (ON_DEMAND, SPOT))
    group["spec"]["capacityType"] = text


def _pod_limit(field: str, group: Object, _: str, text: str) -> None:
    if not re.fullmatch(r"[1-9][0-9]{0,4}", text):
        raise FieldError("", f"{shown(text)} must be a whole number from 1 to 99,999")
    group["spec"].setdefault("kubelet", {})[field] = int(text)


def _reserve(field: str, name: str, group: Object, _: str, text: str) -> None:
    group["spec"].setdefault("kubelet", {}).setdefault(field, {})[name] = text.strip("'\"")


def _zones(group: Object, _: str, text: str) -> None:
    group["spec"]["zones"] = list(dict.fromkeys(words_of(text)))


def _labels(group: Object, _: str, text: str) -> None:
    pairs = [word.partition("=") for word in words_of(text)]
    if not all(equals for _, equals, _ in pairs):
        raise FieldError("", f"{shown(text)} must be labels, as in team=ml+tier=batch")
    group["spec"].setdefault("labels", {}).update({key: value for key, _, value in pairs})


def _taints(group: Object, _: str, text: str) -> None:
    for word in words_of(text):
        taint = _TAINT.fullmatch(word)
        if taint is None:
            raise FieldError("", f"{shown(word)} must be a taint, as in dedicated=ml:NoSchedule")
        group["spec"].setdefault("taints", []).append(taint.groupdict(default=""))


def _flag(flag: str, autoscaler: Object, _: str, text: str) -> None:
    if text.startswith("["):
        text = "+".join(words_of(text))
    default = autoscaler["origin"]["defaults"].get(flag, default_flags()[flag])
    # Commas separate the alternatives of --set.
    autoscaler["spec"][flag] = default if text == NULL else text.strip("'\"").replace("+", ",")
