"""Tell whether Argo CD leaves the replicas of a workload alone when it syncs."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.workloads.managers import APPLICATION, APPLICATION_SET, managers_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig

_PARAMETER: Final = re.compile(r"\{\{[^{}]*\}\}")


def applications_in(objects: Iterable[Object]) -> list[Object]:
    """Return the Applications, and the templates of the ApplicationSets."""
    applications = []
    for value in objects:
        kind = Identity.of(value)[:2]
        if kind in {APPLICATION, APPLICATION_SET}:
            applications.append(value if kind == APPLICATION else at(value, "spec", "template"))
    return applications


def ignores_replicas(applications: Sequence[Object], live: Object) -> bool:
    """Return whether every Application that may own a running workload keeps its replicas."""
    workload = Identity.of(live)
    name = next((manager.name for manager in managers_of(live) if manager[:2] == APPLICATION), "")
    owners = _possible_owners(applications, name, workload.namespace)
    return bool(owners) and all(_keeps_replicas(at(owner, "spec"), workload) for owner in owners)


def _possible_owners(applications: Sequence[Object], name: str, namespace: str) -> list[Object]:
    """Return the Applications that may own a workload. `name` is that of its owner, or "" if it names none."""
    if exact := [own for own in applications if dig(own, "metadata", "name") == name]:
        return exact
    near = [own for own in applications if _deploys_to(at(own, "spec"), namespace)]
    if name:
        return [own for own in near if _allows(dig(own, "metadata", "name"), name)]
    # An app of apps needs no destination namespace.
    return [own for own in near if dig(own, "spec", "destination", "namespace")] or near


def _deploys_to(spec: Object, namespace: str) -> bool:
    is_in_rule = any(rule.get("namespace") == namespace for rule in entries(spec, "ignoreDifferences"))
    return is_in_rule or _allows(dig(spec, "destination", "namespace"), namespace)


def _keeps_replicas(spec: Object, workload: Identity) -> bool:
    is_respected = _lists(at(spec, "syncPolicy"), "syncOptions", "RespectIgnoreDifferences=true")
    return is_respected and any(_is_about_replicas(rule, workload) for rule in entries(spec, "ignoreDifferences"))


def _is_about_replicas(rule: Object, workload: Identity) -> bool:
    # Only the group and the kind are patterns (argoproj/argo-cd, util/argo/normalizers/diff_normalizer.go).
    return (
        fnmatchcase(workload.group, str(rule.get("group")))
        and fnmatchcase(workload.kind, str(rule.get("kind")))
        and _allows(rule.get("name"), workload.name)
        and _allows(rule.get("namespace"), workload.namespace)
        and (_lists(rule, "jsonPointers", "/spec/replicas") or _lists(rule, "jqPathExpressions", ".spec.replicas"))
    )


def _allows(written: object, name: str) -> bool:
    """Return whether a field is unset or has this name. A parameter of an ApplicationSet may be any text."""
    pattern, parameters = _PARAMETER.subn("*", str(written))
    return not written or (fnmatchcase(name, pattern) if parameters else written == name)


def _lists(value: Object, field: str, wanted: str) -> bool:
    items = value.get(field)
    return isinstance(items, list) and any(str(item).strip() == wanted for item in items)
