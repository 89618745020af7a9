"""Decide which changes the manifests alone can clear, and which need a check of the cluster."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.cosim.loading.owners import at, entries, long_running, pod_spec_in, selects, template_in
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Leaf, Object

from .manifests import Entry, is_checked_only_as_immutable
from .marks import depends_on_cluster, needs_webhooks
from .references import needs_of
from .risky_values import strategy_of
from .sync import Sync, takes_any_update

if TYPE_CHECKING:
    from .records import ChangeRecord

_OF_WEBHOOK_SERVERS: Final = re.compile(r"443\b|\b10250\b|webhook|admission")
"""The API server calls a webhook over HTTPS, so its Service has such a port or name."""
_OF_SCRAPES: Final = re.compile(r"metrics|prometheus")


def objects_to_check(sync: Sync, changed: Iterable[Entry]) -> list[Key]:
    """Return the objects whose change needs no run, but must not pass unless the cluster was read."""
    found = [edit.target for edit in sync.edits if edit.new is None and _may_serve_webhook(edit.latest)]
    found += [webhooks for webhooks, _ in unmet_services(sync)]
    found += sorted(sync.recreated)
    found += sorted(key for key in sync.pruned if key.kind == "CustomResourceDefinition")
    found += [entry.pair.target for entry in changed if entry.is_checked and _needs_check(sync, entry)]
    return list(dict.fromkeys(found))


def unmet_services(sync: Sync) -> Iterator[tuple[Key, Key]]:
    """Yield each webhook configuration with a Service that it newly names, and that no manifest has."""
    for edit in sync.edits:
        if edit.new and "webhooks" in edit.new:
            known = needs_of(edit.old) if edit.old else []
            for need in dict.fromkeys(needs_of(edit.new)):
                if need not in known and not (sync.after.find(need.target) or sync.before.find(need.target)):
                    yield edit.target, need.target


def _may_serve_webhook(value: Object) -> bool:
    name_and_ports = f"{written_key(value).name} {entries(at(value, 'spec'), 'ports')}"
    return value["kind"] == "Service" and bool(_OF_WEBHOOK_SERVERS.search(name_and_ports))


def _needs_check(sync: Sync, entry: Entry) -> bool:
    value = entry.pair.latest
    if value["kind"] == "ServiceAccount":
        return not _is_given_up(sync, written_key(value))
    if value["kind"] == "ScaledJob" and not strategy_of(value):
        return True
    return any(_is_open(sync, entry.pair, record) for record in entry.checked_records)


def _is_open(sync: Sync, edit: ObjectEdit, record: ChangeRecord) -> bool:
    if depends_on_cluster(record):
        return needs_webhooks(record)
    if edit.old and is_checked_only_as_immutable(record):
        return not (takes_any_update(edit.old, edit.latest) or sync.is_forced_by_kustomization(edit.latest))
    return not _is_satisfied(sync, edit.latest, record.leaf)


def _is_satisfied(sync: Sync, value: Object, leaf: Leaf) -> bool:
    """Return whether a changed field is a reference to something that the manifests have."""
    namespace = written_key(value).namespace
    if leaf.path.endswith((".serviceAccount", ".serviceAccountName")):
        return leaf.new in {None, "default"} or bool(sync.after.find(Key("ServiceAccount", namespace, str(leaf.new))))
    if leaf.path == "spec.triggers.authenticationRef.name":
        named = [need.target for need in needs_of(value) if need.target.name == leaf.new]
        return bool(named) and all(map(sync.after.find, named))
    if value["kind"] == "Service" and ".ports." in leaf.path and not _named_targets(value):
        return True
    if leaf.path.endswith(".ports.name") and leaf.old is None:
        return True
    if not leaf.path.endswith((".ports.name", ".ports.targetPort")):
        return False
    if value["kind"] == "Service":
        served = [(value, workload) for workload in sync.after.workloads if _serves(value, workload)]
    else:
        served = [(service, value) for service in sync.after.services if _serves(service, value)]
    return bool(served) and all(_has_target_ports(service, workload) for service, workload in served)


def _is_given_up(sync: Sync, account: Key) -> bool:
    """Return whether the change takes a ServiceAccount from its workloads, and no manifest names it any more."""

    def names_it(workload: Object) -> bool:
        pod = pod_spec_in(workload)
        is_named = account.name == (pod.get("serviceAccountName") or pod.get("serviceAccount"))
        return is_named and _are_near(account, written_key(workload))

    for edit in sync.edits:
        # The API server copies the name into serviceAccount, from where it returns if a manifest only drops it.
        if edit.old and edit.new and names_it(edit.old) and not pod_spec_in(edit.new).get("serviceAccountName"):
            return False
    return any(map(names_it, sync.before.workloads)) and not any(map(names_it, sync.after.workloads))


def _are_near(one: Key, other: Key) -> bool:
    """Return whether two manifests may be in one namespace."""
    return not one.namespace or other.namespace in {"", one.namespace}


def sends_requests(service: Object, workload: Object) -> bool:
    """Return whether a Service selects a workload's pods, and not only to have them scraped or find their peers."""
    spec = at(service, "spec")
    if not _serves(service, workload) or written_key(service).name.endswith("-metrics"):
        return False
    if ports := entries(spec, "ports"):
        return any(not _OF_SCRAPES.search(str(port.get("name"))) for port in ports)
    return spec.get("clusterIP") != "None"


def _serves(service: Object, workload: Object) -> bool:
    selector, labels = at(service, "spec", "selector"), at(template_in(workload), "metadata", "labels")
    is_selected = bool(selector) and selects({"matchLabels": selector}, labels)
    return is_selected and _are_near(written_key(service), written_key(workload))


def _has_target_ports(service: Object, workload: Object) -> bool:
    containers = long_running(pod_spec_in(workload))
    names = [port.get("name") for container in containers for port in entries(container, "ports")]
    return all(target in names for target in _named_targets(service))


def _named_targets(service: Object) -> list[str]:
    targets = (port.get("targetPort") for port in entries(at(service, "spec"), "ports"))
    return [target for target in targets if isinstance(target, str)]
