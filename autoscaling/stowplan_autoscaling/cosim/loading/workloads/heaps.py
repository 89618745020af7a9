"""The heap sizes that containers configure in their environment and arguments.

A snapshot has neither, so redaction stores the derived numbers in the object's `status.heaps`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.owners import all_containers, at, entries, pod_spec_in
from stowplan_autoscaling.cosim.loading.schema.kept_fields import SECRET_NAME

HEAPS: Final = "heaps"

_MIB: Final = 2**20
_AMOUNT: Final = r"([0-9]{1,13}(?:\.[0-9]{1,6})?)([kKmMgGtT]?)i?[bB]?\b"
_SIZE_FLAG: Final = re.compile(rf"(?:-Xm[xs]|-XX:MaxHeapSize=|--maxmemory[= ]|--innodb.buffer.pool.size=){_AMOUNT}")
_NODE_FLAG: Final = re.compile(r"--max.old.space.size[= ]([0-9]{1,7})\b")
_SHARE_FLAG: Final = re.compile(r"(?:-XX:MaxRAMPercentage|--max.old.space.size.percentage)=([0-9]{1,3}(?:\.[0-9])?)")
_COMPUTED_FLAG: Final = re.compile(
    r"(-Xmx|-XX:Max(HeapSize|RAMPercentage)=|--(maxmemory|max.old.space.size)[= ])[0-9]{0,13}[\"'$`]"
)
_JVM_VARIABLE: Final = re.compile(r"(JAVA|JVM|CATALINA|HEAP)_(TOOL_|EXTRA_)?(OPTS|OPTIONS|ARGS|FLAGS)")
_SIZE_VARIABLE: Final = re.compile(r"(^|_)(HEAP(_MAX)?(_*SIZE)?|XMX|GCHeapHardLimit(Percent)?)$", re.IGNORECASE)
_JVM_DEFAULT_SHARE: Final = 0.25


class Heap(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """The memory that the runtime of container `name` may fill, whatever it has used so far.

    `size` is in bytes, and `share` is a share of the memory limit. `soft_limit` is GOMEMLIMIT, which a program does
    not fill unless it has to. `is_unknown` is set if a heap may be configured by a value that cannot be read.
    """

    name: str
    size: int = 0
    share: float = 0.0
    soft_limit: int = 0
    is_unknown: bool = False


def heaps_of(value: Mapping[str, Any]) -> list[Heap]:
    """Return the heaps of a pod or a workload, redacted or not. A container with no sign of one is left out."""
    try:
        return msgspec.convert(at(value, "status").get(HEAPS), list[Heap])
    except msgspec.ValidationError:
        found = map(_heap, all_containers(pod_spec_in(value)))
        return [each for each in found if each is not None]


def _heap(container: Mapping[str, Any]) -> Heap | None:
    variables = {str(each.get("name")): each for each in entries(container, "env")}
    values = {
        name: str(each["value"])
        for name, each in variables.items()
        if each.get("value") is not None and not SECRET_NAME.search(name)
    }
    command = " ".join(_words(container))
    text = "\n".join([command, *values.values()])
    of_jvm = [name for name in variables if _JVM_VARIABLE.search(name)]
    with_flags = [*of_jvm, *(variables.keys() & {"NODE_OPTIONS"})]
    stated = [_bytes(values.get(name, "")) for name in variables if _SIZE_VARIABLE.search(name)]
    sizes = [*stated, *(_bytes(number + unit) for number, unit in _SIZE_FLAG.findall(text))]
    sizes += [int(each) * _MIB for each in _NODE_FLAG.findall(text)]
    shares = [float(each) / 100 for each in _SHARE_FLAG.findall(text)]
    has_maximum = stated or shares or re.search("-Xmx|-XX:MaxHeapSize", text)
    if not has_maximum and (of_jvm or re.search(r"\bjava |-Xms", command)):
        shares.append(_JVM_DEFAULT_SHARE)
    heap = Heap(
        name=str(container.get("name")),
        size=max(sizes, default=0),
        share=max(shares, default=0.0),
        soft_limit=_bytes(values.get("GOMEMLIMIT", "")),
        is_unknown=(
            any(name not in values for name in with_flags)
            # A bare number may count megabytes, or be hexadecimal.
            or any(values.get(name, "").isdigit() for name in variables if _SIZE_VARIABLE.search(name))
            or not all(stated)
            or bool(_COMPUTED_FLAG.search(text))
        ),
    )
    # An empty entry records that the flags were read and set no heap.
    return heap if with_flags or heap != Heap(name=heap.name) else None


def _words(container: Mapping[str, Any]) -> Iterator[str]:
    for part in ("command", "args"):
        if isinstance(words := container.get(part), list):
            yield from map(str, words)


def _bytes(text: str) -> int:
    """Return the bytes of an amount such as 4g or 512MiB, or 0 for any other text."""
    found = re.fullmatch(_AMOUNT, text.strip())
    if found is None:
        return 0
    power = ("", "k", "m", "g", "t").index(found[2].lower())
    return min(int(float(found[1]) * 1024**power), 2**60)
