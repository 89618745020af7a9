"""Give each withheld flag of a node autoscaler its own checksum, so that a change can be told flag by flag."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from hashlib import sha256
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, entries, template_in
from stowplan_autoscaling.cosim.loading.schema.fields import CONTROLLERS
from stowplan_autoscaling.cosim.loading.schema.kept_fields import SECRET_NAME
from stowplan_autoscaling.cosim.loading.schema.kinds import FLAG_CHECKSUM
from stowplan_autoscaling.inputs.shapes import WITHHELD

from .autoscaler_flags import is_autoscaler, is_read_flag, words_of
from .karpenter_flags import flag_of_variable, is_karpenter, karpenter_flags

UNNAMED: Final = "an argument"
"""This stands for the words that are no flag, and for the flags that are named like a secret."""

_CONTAINERS: Final = "spec.template.spec.containers"
_HAS_CHECKSUMS: Final = f"{_CONTAINERS}.flags"
"""Older snapshots lack this key. They have one checksum for all arguments."""
_FLAG: Final = re.compile(r"--[a-z][a-z0-9_-]{0,60}|-v")


def node_autoscaler_in(workload: Mapping[str, Any]) -> dict[str, Any] | None:
    """Return the container of the Cluster Autoscaler or of Karpenter, if it is a Deployment's only controller."""
    containers = entries(at(template_in(workload), "spec"), "containers") if workload["kind"] == "Deployment" else []
    autoscalers = [each for each in containers if is_autoscaler(each) or is_karpenter(each)]
    others = [each for each in containers if each not in autoscalers and CONTROLLERS.search(str(each.get("image")))]
    return autoscalers[0] if len(autoscalers) == 1 and not others else None


def flag_checksums(workload: Mapping[str, Any]) -> dict[str, str]:
    """Return the entries of `withheld` for the flags that a node autoscaler shows and a snapshot does not keep."""
    container = node_autoscaler_in(workload)
    if container is None:
        return {}
    values: dict[str, list[str]] = defaultdict(list)
    for field, name, text in _settings(container):
        if not _is_kept(name, container):
            values[f"{_CONTAINERS}.{field}.{name}"].append(text)
    checksums = {path: sha256(repr(texts).encode()).hexdigest()[:4] for path, texts in values.items()}
    return checksums | {_HAS_CHECKSUMS: "each"}


def withheld_flags(workload: Mapping[str, Any]) -> dict[str, list[str]] | None:
    """Return the checksums of a stored or whole object by flag, or None if it is from an older snapshot."""
    stored = at(workload, WITHHELD)
    if stored and _HAS_CHECKSUMS not in stored:
        return None
    flags: dict[str, list[str]] = defaultdict(list)
    for path, checksum in sorted((flag_checksums(workload) | stored).items()):
        if (match := FLAG_CHECKSUM.fullmatch(path)) and match["flag"]:
            flags[match["flag"]].append(checksum)
    return dict(flags)


def _settings(container: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
    """Yield the field, the name and the value of each flag, and of each of Karpenter's variables."""
    for field in ("command", "args"):
        words = words_of(container.get(field))
        while words:
            word = words.pop(0)
            name, equals, text = word.partition("=")
            if not _FLAG.fullmatch(name) or SECRET_NAME.search(name):
                yield field, UNNAMED, word
                continue
            if not equals and words and not words[0].startswith("-"):
                text = words.pop(0)
            yield field, name, text
    if not is_autoscaler(container):
        for variable in entries(container, "env"):
            name = str(variable.get("name"))
            yield "env.value", name, "" if SECRET_NAME.search(name) else str(variable.get("value") or "")


def _is_kept(name: str, container: Mapping[str, Any]) -> bool:
    if is_autoscaler(container):
        return is_read_flag(name.lstrip("-"))
    return flag_of_variable(name).lstrip("-") in karpenter_flags(container)
