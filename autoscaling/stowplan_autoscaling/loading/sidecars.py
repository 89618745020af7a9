"""Give a new workload the containers that webhooks have injected into the pods of similar ones.

Two workloads are similar if their labels and annotations, and those of their namespaces, turn on the same injectors
with the same sizes.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.spec.gaps import Notices, new_gap

from .changed_fields import is_running, workload_of
from .fields import INJECTS
from .manifests import Manifest
from .mutations import Mutation
from .owners import RECORDED_POD, Owners, at, template_of

_OFF: Final = frozenset(checksum([text]) for text in ("false", "disabled", "disable", "off", "no"))
"""The values that turn injection off, as a snapshot stores them for annotations."""
_NO_SIDECAR: Final = re.compile(r"readiness-gate|cert-manager\.io/|agent-inject-")
"""These inject something else."""
_SIZE: Final = re.compile(r"cpu|mem", re.IGNORECASE)


def new_sidecars(
    changed: Sequence[Manifest],
    written: Sequence[Manifest],
    live: Owners,
    mutations: Mapping[str, Mutation],
    rebuilt: Collection[str],
    notices: Notices,
) -> dict[str, Mutation]:
    """Return the injected containers of each changed workload that starts, and report those that are not known.

    `written` are all objects with the change. A `rebuilt` workload has its sidecars in its template, so it shows none.
    """
    started = [workload for workload in changed if _starts(workload, live) and workload.described not in mutations]
    if not started:
        return {}
    injectors = _Injectors(written)
    bound = (pod for pod in live.objects.values() if pod.kind == "Pod" and at(pod.value, "spec").get("nodeName"))
    running = [live.objects[name] for name in sorted(set(map(live.top, bound)).difference(rebuilt))]
    peers = [(peer, injectors.of(peer)) for peer in running if peer.kind in LONG_RUNNING]
    injected = {name: Mutation(found.injected, {}, {}) for name, found in mutations.items() if found.injected}
    sidecars, unknown = {}, []
    for workload in started:
        wanted = injectors.of(workload)
        if wanted is None:
            continue
        similar = [peer for peer, turned_on in peers if turned_on == wanted]
        neighbours = [peer for peer in similar if peer.namespace == workload.namespace]
        nearby = [injected[peer.described] for peer in neighbours if peer.described in injected]
        if wanted:
            examples = nearby or [injected[peer.described] for peer in similar if peer.described in injected]
            is_unknown = not similar
        else:
            # An injector that no label shows is taken to cover the namespace if it has left out no workload.
            examples = nearby if len(nearby) == len(neighbours) else []
            is_unknown = 2 * len(nearby) > len(neighbours)
        if examples:
            sidecars[workload.described] = _most_common(examples)
        elif is_unknown:
            unknown.append(workload.described)
    if unknown:
        reason = (
            f"a webhook may inject a sidecar into the pods of {some_of(unknown, 2)}, and today's pods do not show which"
        )
        notices.gap(new_gap("sidecar-unknown", reason, workloads=unknown))
    return sidecars


def _starts(workload: Manifest, live: Owners) -> bool:
    if not template_of(workload) or workload.kind == RECORDED_POD:
        return False
    return is_running(workload) and not is_running(live.objects.get(workload.described))


def _most_common(examples: Sequence[Mutation]) -> Mutation:
    """Return the example whose containers have the most common names and sizes."""
    sizes = [
        repr(
            [(sidecar.get("name"), sidecar.get("resources")) for part in example.injected.values() for sidecar in part]
        )
        for example in examples
    ]
    return examples[sizes.index(Counter(sizes).most_common(1)[0][0])]


class _Injectors:
    """The injectors that the labels and annotations of namespaces and pod templates turn on."""

    def __init__(self, written: Sequence[Manifest]) -> None:
        self._namespaces = {found.name: found.value for found in written if found.kind == "Namespace"}
        # A converted workload has lost the checksums of its annotations.
        self._written = {workload_of(found): found for found in written if template_of(found)}

    def of(self, workload: Manifest) -> dict[str, dict[str, str]] | None:
        """Return the injectors of a workload's pods, each with its size settings, or None if the pods opt out."""
        template, stored = template_of(workload), self._written.get(workload.described, workload).value
        # A service mesh leaves out pods on the host's network.
        is_on_host = at(template, "spec").get("hostNetwork")
        namespace = {} if is_on_host else self._namespaces.get(workload.namespace, {})
        inherited = _marks(namespace, namespace, "")
        own = _marks(template, stored, "" if workload.kind == "Pod" else "template.")
        switches = _switches(inherited) | _switches(own)
        injectors: dict[str, dict[str, str]] = {injector: {} for injector, is_on in switches.items() if is_on}
        for key, value in (inherited | own).items():
            if _SIZE.search(key) and _injector_of(key) in injectors:
                injectors[_injector_of(key)][key] = value
        return None if (switches or is_on_host) and not injectors else injectors


def _marks(holder: Mapping[str, Any], stored: Mapping[str, Any], path: str) -> dict[str, str]:
    """Return a checksum for each label and annotation of `holder`, which is at `path` of the object `stored`."""
    shown = at(holder, "metadata", "labels") | at(holder, "metadata", "annotations")
    withheld = {name.partition(f"{path}metadata.annotations.")[2]: text for name, text in at(stored, WITHHELD).items()}
    return {key: checksum([text]) for key, text in shown.items()} | withheld


def _switches(marks: Mapping[str, str]) -> dict[str, bool]:
    """Return whether each injector that the marks name is on."""
    switches: dict[str, bool] = {}
    for key, value in marks.items():
        if INJECTS.search(key) and not _NO_SIDECAR.search(key):
            injector = _injector_of(key)
            switches[injector] = switches.get(injector, True) and value not in _OFF
    return switches


def _injector_of(key: str) -> str:
    """Return the project behind a key: "istio" for istio-injection, istio.io/rev and sidecar.istio.io/inject."""
    domain = key.partition("/")[0].split(".")
    return domain[-2] if len(domain) > 1 else domain[0].partition("-")[0]
