"""Read from the labels and annotations of a namespace and a pod template which injectors act on its pods."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Literal

from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.schema.fields import INJECTS
from stowplan_autoscaling.cosim.loading.schema.marks import is_harmless
from stowplan_autoscaling.cosim.loading.workloads.sidecar_sizes import sidecar_sizes_of
from stowplan_autoscaling.inputs.ecosystem.controllers import (
    INJECTORS,
    ISTIO,
    ISTIO_ANNOTATION,
    ISTIO_IGNORED_NAMESPACES,
    ISTIO_LABEL,
    ISTIO_NAMESPACE,
    ISTIO_REVISIONS,
    SWITCH_KEYS,
    Injector,
    Mark,
)
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum

from .applying import CONTAINERS, amounts_of

Marks = Mapping[Mark, str]
"""A checksum of each value, since a snapshot stores no more of an annotation."""

_OFF: Final = frozenset(
    checksum([text]) for text in ("false", "False", "FALSE", "0", "disabled", "disable", "off", "no")
)
_NO_SIDECAR: Final = re.compile(r"readiness-gate|cert-manager\.io/|metadata-injection")
"""These inject something other than a container."""
_SIZE: Final = re.compile(r"cpu|mem", re.IGNORECASE)


@dataclass(frozen=True, slots=True, kw_only=True)
class Injection:
    """What the marks of a workload ask for. Workloads with equal injections get the same sidecars."""

    known: tuple[Injector, ...]
    others: frozenset[str]
    """The projects behind marks that look like an injector's, and are not in the table."""
    sizes: Mapping[str, str]
    """The settings of CPU and memory for these injectors, and the number of sidecars where it is not one."""
    amounts: Mapping[str, str] = field(compare=False)
    """The values behind the checksums of `sizes`, where they are known."""
    settings: frozenset[tuple[Mark, str]] = field(compare=False)
    """The other marks that the known injectors read. One of them may size the sidecar too."""
    has_inherited_others: bool = field(compare=False)
    """Whether one of `others` is a mark of the namespace, which may be newer than the pods."""
    customized: frozenset[Injector] = field(compare=False)
    """The known injectors whose sidecar the template names, to change some of its settings."""
    init_only: frozenset[Injector] = field(compare=False)
    """The known injectors that are told to add only their init container."""

    @property
    def is_asked_for(self) -> bool:
        """Return whether any mark turns an injector on."""
        return bool(self.known or self.others)


class Injections:
    """The injections of the workloads among some objects."""

    def __init__(self, written: Sequence[Manifest]) -> None:
        self._namespaces = {found.name: found.value for found in written if found.kind == "Namespace"}
        # A converted workload has lost the checksums of its annotations.
        self._written = {workload_of(found): found for found in written if found.template}

    def of(self, workload: Manifest) -> Injection | None:
        """Return what acts on a workload's new pods, or None if they opt out."""
        template, stored = workload.template, self._written.get(workload.described, workload).value
        spec, namespace = at(template, "spec"), self._namespaces.get(workload.namespace, {})
        is_on_host = bool(spec.get("hostNetwork"))
        marks = _marks("namespace", namespace, namespace, "")
        marks |= _marks("pod", template, stored, "" if workload.kind == "Pod" else "template.")
        own = [container for part in CONTAINERS for container in entries(spec, part)]
        states = {
            injector: _is_istio_on(marks, workload.namespace) if injector is ISTIO else _is_on(injector, marks)
            for injector in INJECTORS
        }
        known = tuple(
            injector
            for injector, is_on in states.items()
            if is_on and not (injector.skips_host_network and is_on_host)
            if not any(_is_whole_sidecar(container, injector) for container in own)
        )
        signs = [mark for mark in marks if is_of_other_injector(mark.key)]
        # A namespace's unknown injector is most likely a mesh. The pod's marks come last, and so decide.
        signs = [mark for mark in signs if mark.holder == "pod" or not is_on_host]
        deciding = {_project_of(mark.key): mark for mark in signs}
        others = {project: mark for project, mark in deciding.items() if marks[mark] not in _OFF}
        has_switches = bool(deciding) or any(is_on is not None for is_on in states.values())
        if not known and not others and (has_switches or is_on_host):
            return None
        active = {*(injector.name for injector in known), *others}
        sizes = {
            mark.key: value
            for mark, value in marks.items()
            if _SIZE.search(mark.key) and _project_of(mark.key) in active
        }
        for injector in known:
            items = str(at(template, "metadata", "annotations").get(injector.sidecar_per_item)).split(",")
            if len(items) > 1:
                sizes[injector.sidecar_per_item] = str(len(items))
        return Injection(
            known=known,
            others=frozenset(others),
            sizes=sizes,
            amounts={key: text for key, text in sidecar_sizes_of(stored).items() if sizes.get(key) == checksum([text])},
            settings=frozenset(
                (mark, value)
                for mark, value in marks.items()
                if (mark in signs and value not in _OFF) or any(_is_setting(mark.key, injector) for injector in known)
            ),
            has_inherited_others=any(mark.holder == "namespace" for mark in others.values()),
            customized=frozenset(
                injector for injector in known if any(container.get("name") in injector.containers for container in own)
            ),
            init_only=frozenset(injector for injector in known if _is_init_only(injector, marks)),
        )


def _marks(
    holder: Literal["namespace", "pod"], shown: Mapping[str, Any], stored: Mapping[str, Any], path: str
) -> dict[Mark, str]:
    """Return the labels and annotations of `shown`, which is at `path` of the object `stored`."""
    marks = {}
    for key, text in at(shown, "metadata", "labels").items():
        marks[Mark(holder, "labels", key)] = checksum([text])
    for key, text in at(shown, "metadata", "annotations").items():
        marks[Mark(holder, "annotations", key)] = checksum([text])
    for name, digest in at(stored, WITHHELD).items():
        if key := name.partition(f"{path}metadata.annotations.")[2]:
            marks[Mark(holder, "annotations", key)] = digest
    return marks


def _is_on(injector: Injector, marks: Marks) -> bool | None:
    """Return whether the marks turn an injector on or off, or None if they do neither."""
    if any(marks.get(veto) in _OFF for veto in injector.vetoes):
        return False
    values = [marks[switch] for switch in injector.switches if switch in marks]
    return values[-1] not in _OFF if values else None


def _is_istio_on(marks: Marks, namespace: str) -> bool | None:
    """Return whether Istio injects its proxy, or None if no mark says so.

    This follows the selectors of its chart's mutatingwebhook.yaml, and injectRequired in pkg/kube/inject/inject.go.
    """
    choice = marks.get(ISTIO_LABEL, marks.get(ISTIO_ANNOTATION))
    if choice == checksum(["false"]):
        return False
    if ISTIO_NAMESPACE in marks:
        is_selected = marks[ISTIO_NAMESPACE] == checksum(["enabled"])
    elif marks.get(ISTIO_LABEL) == checksum(["true"]) or any(revision in marks for revision in ISTIO_REVISIONS):
        is_selected = True
    else:
        # The deprecated annotation turns nothing on, because a webhook selects pods only by labels.
        return None
    return is_selected and namespace not in ISTIO_IGNORED_NAMESPACES


def _is_init_only(injector: Injector, marks: Marks) -> bool:
    if injector.init_only is None:
        return False
    mark, _ = injector.init_only
    return mark in marks and marks[mark] not in _OFF


def _is_whole_sidecar(container: Mapping[str, Any], injector: Injector) -> bool:
    """Return whether a template's container is an injector's sidecar, and leaves none of its size to the injector."""
    if container.get("name") not in injector.containers or injector.takes_only_image:
        return False
    amounts = amounts_of(container.get("resources"))
    if {"cpu", "memory"} <= {*amounts["requests"], *amounts["limits"]}:
        return True
    # Istio lays the container over its own, whatever the image is.
    return injector is not ISTIO and container.get("image") not in {None, "", "auto"}


def _is_setting(key: str, injector: Injector) -> bool:
    """Return whether an injector may size its sidecar by a key, other than by turning it on or by counting a list."""
    is_special = key in SWITCH_KEYS or key == injector.sidecar_per_item
    return _is_in_domain(key, injector) and not is_special and not is_harmless(key)


def is_of_other_injector(key: str) -> bool:
    """Return whether a label or an annotation looks like the switch of an injector that is not in the table."""
    if not INJECTS.search(key) or _NO_SIDECAR.search(key) or key in SWITCH_KEYS:
        return False
    return not any(_is_in_domain(key, injector) for injector in INJECTORS)


def _is_in_domain(key: str, injector: Injector) -> bool:
    return f".{key.partition('/')[0]}".endswith(f".{injector.domain}")


def _project_of(key: str) -> str:
    """Return the injector that a key configures, or a name from the key: "acme" for mesh.acme.io/inject."""
    for injector in INJECTORS:
        if _is_in_domain(key, injector):
            return injector.name
    domain = key.partition("/")[0].split(".")
    return domain[-2] if len(domain) > 1 else domain[0].partition("-")[0]
