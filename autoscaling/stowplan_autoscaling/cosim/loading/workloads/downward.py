"""The requests and limits that containers read through the downward API.

A program may size its workers or caches from them, which no run shows. A snapshot has no `valueFrom`, so redaction
stores the references in the object's `status.resourceReads`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.owners import all_containers, at, entries, pod_spec_in
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_scheduler.quantity import QuantityError, milli_value, parse_quantity, value

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.inputs.spec.recording import Gap

READS: Final = "resourceReads"

_FIELDS: Final = ("requests.cpu", "requests.memory", "limits.cpu", "limits.memory")
_GO_LIMITS: Final = (("GOMAXPROCS", "limits.cpu"), ("GOMEMLIMIT", "limits.memory"))


class ResourceRead(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """A reference to a field of `container`, such as requests.cpu. `divisor` is in millicores or bytes.

    `variable` is empty for a file of a volume. `follows_limit` marks one that only keeps a runtime within its limit.
    """

    container: str
    resource_name: str
    divisor: int
    variable: str = ""
    follows_limit: bool = False

    @property
    def resource(self) -> str:
        """Either cpu or memory."""
        return self.resource_name.partition(".")[2]

    @property
    def is_limit(self) -> bool:
        """Whether it refers to the limit, and not to the request."""
        return self.resource_name.startswith("limits.")

    @property
    def text(self) -> str:
        """A clause that names the reference."""
        return f"{self.variable or 'a downwardAPI volume'} is set from {self.resource_name}"

    def value_of(self, amount: int) -> int:
        """Return what the container gets for these millicores or bytes. The kubelet rounds up."""
        return -(-amount // max(self.divisor, 1))


def reads_of(workload: Mapping[str, Any]) -> list[ResourceRead]:
    """Return the references of a pod or a workload, redacted or not."""
    try:
        stored = msgspec.convert(at(workload, "status").get(READS), list[ResourceRead])
    except msgspec.ValidationError:
        return list(_stated_reads(pod_spec_in(workload)))
    return [read for read in stored if read.resource_name in _FIELDS]


def read_gaps(old: Manifest, new: Manifest) -> Iterator[Gap]:
    """Yield a gap for each value that a container reads and that the change lowers."""
    old_pod, new_pod = pod_spec_in(old.value), pod_spec_in(new.value)
    # A changed workload keeps the status of the live one, so its template has to say which references are left.
    variables = (variable for container in all_containers(new_pod) for variable in entries(container, "env"))
    referring = {variable.get("name") for variable in variables if "value" not in variable}
    stated = list(_stated_reads(new_pod))
    for read in reads_of(new.value):
        if read.follows_limit or not (read.variable in referring or read in stated):
            continue
        before, after = _amount(old_pod, read), _amount(new_pod, read)
        if read.is_limit and not (before and after):
            # Without a limit, the container gets what its node has.
            is_lower = bool(after)
        else:
            is_lower = read.value_of(after) < read.value_of(before)
        if is_lower:
            reason = (
                f"in {new.described} ({read.container}), {read.text} and falls to {read.value_of(after):,}. "
                "What the program does with it is not simulated"
            )
            yield new_gap("resource-read", reason, workloads=[new.described])


def _stated_reads(pod: Mapping[str, Any]) -> Iterator[ResourceRead]:
    for container in all_containers(pod):
        for variable in entries(container, "env"):
            selector = at(variable, "valueFrom", "resourceFieldRef")
            yield from _read(selector, str(container.get("name")), str(variable.get("name")))
    for volume in entries(pod, "volumes"):
        for source in (volume, *entries(at(volume, "projected"), "sources")):
            for item in entries(at(source, "downwardAPI"), "items"):
                yield from _read(at(item, "resourceFieldRef"))


def _read(selector: Mapping[str, Any], reader: str = "", variable: str = "") -> Iterator[ResourceRead]:
    field = str(selector.get("resource"))
    if field in _FIELDS:
        yield ResourceRead(
            container=str(selector.get("containerName") or reader),
            resource_name=field,
            # The API server stores an absent divisor as 0, which stands for 1.
            divisor=_parsed(field, selector.get("divisor")) or _parsed(field, 1),
            variable=variable,
            follows_limit=(variable, field) in _GO_LIMITS,
        )


def _amount(pod: Mapping[str, Any], read: ResourceRead) -> int:
    container = next((container for container in all_containers(pod) if container.get("name") == read.container), None)
    limit = at(container, "resources", "limits").get(read.resource)
    request = at(container, "resources", "requests").get(read.resource, limit)
    return _parsed(read.resource_name, limit if read.is_limit else request)


def _parsed(field: str, quantity: object) -> int:
    """Return the millicores or bytes of a quantity, or 0 if it is absent or invalid."""
    try:
        amount = parse_quantity(str(quantity))
    except QuantityError:
        return 0
    return milli_value(amount) if field.endswith("cpu") else value(amount)
