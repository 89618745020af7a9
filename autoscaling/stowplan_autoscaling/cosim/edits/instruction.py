"""Word an edit as an instruction, such as "raise maxReplicas from 4 to 6"."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Final

from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER
from stowplan_autoscaling.inputs.leaves import HIDDEN, Leaf, changed_leaves
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .edit import ObjectEdit, written_key

_MOST_SHOWN: Final = 3
_NAMES: Final = {
    r".*ontainers\[(.+)\]\.resources\.(request|limit)s\.cpu": r"the CPU \2 of container \1",
    r".*ontainers\[(.+)\]\.resources\.(request|limit)s\.(.+)": r"the \3 \2 of container \1",
    r".*metadata\.(annotation|label)s\.(.+)": r"the \1 \2",
    r"spec\.(min|max)": r"the \1imum size",
    r".*\.(?:spec|disruption|hard|target|rollingUpdate|horizontalPodAutoscalerConfig)\.(.+)": r"\1",
    r"(?:spec\.)?(.+)": r"\1",
}
"""The first pattern that matches the path of a field gives its name."""


def instruction(edits: Sequence[ObjectEdit], known: Collection[str]) -> str:
    """Return what the edits do. Objects that are `known` to the reader are named only if their edits differ."""
    targets: dict[str, list[str]] = {}
    for edit in edits:
        is_flag = edit.latest["kind"] == AUTOSCALER
        steps = dict.fromkeys(_step(leaf, "--" if is_flag else "") for leaf in changed_leaves(edit.old, edit.new))
        target = "the Cluster Autoscaler" if is_flag else str(written_key(edit.latest))
        targets.setdefault(" and ".join(steps), []).append(target)
    sentences = [
        text if len(targets) == 1 and set(names) <= set(known) else f"{text} in {some_of(names)}"
        for text, names in targets.items()
    ]
    if len(sentences) > _MOST_SHOWN:
        sentences[_MOST_SHOWN:] = ["do likewise in the others"]
    return ". ".join([*sentences[:1], *(text[:1].upper() + text[1:] for text in sentences[1:])])


def _step(leaf: Leaf, prefix: str) -> str:
    if leaf.new is None:
        return f"remove {_name(leaf.subtree or leaf.shown)}"
    name = prefix + _name(leaf.shown)
    if leaf.old in (None, HIDDEN):
        return f"set {name} to {leaf.new}"
    return f"{_verb(str(leaf.old), str(leaf.new))} {name} from {leaf.old} to {leaf.new}"


def _name(path: str) -> str:
    return next(match.expand(name) for pattern, name in _NAMES.items() if (match := re.fullmatch(pattern, path)))


def _verb(old: str, new: str) -> str:
    for parse in (parse_quantity, parse_duration):
        with suppress(QuantityError, ValueError):
            return "raise" if parse(new) > parse(old) else "lower"
    return "change"
