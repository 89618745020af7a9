"""Find the new and larger volume claims that a ResourceQuota would refuse. No run counts claims against a quota."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.loading.queries.replicas import usual_replicas
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Shortfall
from stowplan_autoscaling.cosim.results.findings.causes.room import quantity
from stowplan_autoscaling.cosim.results.review import Check, StaticFinding
from stowplan_autoscaling.inputs.keys import ORDERED
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.inputs.storage.claims import default_class, size_of
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .failures import failed_check

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest


class _Claim(NamedTuple):
    """`source` is the claim or its StatefulSet. `charge` has what it counts against a quota, in nanos."""

    source: Manifest
    charge: Counter[str]


def refused_claims(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a finding for each quota that is too small for the claims that a change adds or enlarges."""
    for quota in after.of("ResourceQuota"):
        spec = at(quota.value, "spec")
        bounds = {name: hard for name, hard in at(spec, "hard").items() if name.endswith((".storage", "volumeclaims"))}
        if not bounds or spec.get("scopeSelector"):
            continue
        old, new = _claims_in(before, quota.namespace), _claims_in(after, quota.namespace)
        for resource, hard in bounds.items():
            had = Counter({name: claim.charge[resource] for name, claim in old.items()})
            grown = [claim.source for name, claim in new.items() if claim.charge[resource] > had[name]]
            needed = sum(claim.charge[resource] for claim in new.values())
            if grown and needed > parse_quantity(hard):
                yield _refusal(after.candidate, grown[0], quota, resource, needed)
                break


def _refusal(candidate: str, source: Manifest, quota: Manifest, resource: str, needed: int) -> StaticFinding:
    # Storage is written in the units of memory.
    asked = quantity("memory" if resource.endswith(".storage") else resource, needed)
    room = str(dig(quota.value, "spec", "hard", resource))
    cause = Shortfall("quota", by=quota.described, resource=resource, asked=asked, room=room)
    check: Check = "admission" if source.template else "apply"
    found = failed_check(candidate, check, source.described, cause, f"{source.described} cannot get its storage")
    return replace(found, fix=f"raise {resource} in {quota.described} to {asked}")


def _claims_in(loaded: LoadedSimulation, namespace: str) -> dict[str, _Claim]:
    """Return the claims of a namespace by name, with those that its StatefulSets have yet to create."""
    own = [manifest for manifest in loaded.written if manifest.namespace == namespace]
    default = default_class(typed_object(manifest) for manifest in loaded.written if manifest.kind == "StorageClass")
    default_name = default.metadata.name if default else ""
    claims = {
        manifest.name: _Claim(manifest, _charge(manifest.value, default_name))
        for manifest in own
        if manifest.kind == "PersistentVolumeClaim"
    }
    replicas = usual_replicas(loaded)
    for workload in (manifest for manifest in own if manifest.kind in ORDERED):
        first = dig(workload.value, "spec", "ordinals", "start") or 0
        for template in entries(at(workload.value, "spec"), "volumeClaimTemplates"):
            claim = _Claim(workload, _charge(template, default_name))
            for ordinal in range(first, first + replicas.get(workload.described, workload.replicas)):
                claims.setdefault(f"{dig(template, 'metadata', 'name')}-{workload.name}-{ordinal}", claim)
    return claims


def _charge(claim: Object, default_name: str) -> Counter[str]:
    amounts = {"persistentvolumeclaims": NANOS, "requests.storage": size_of(at(claim, "spec", "resources", "requests"))}
    class_name = dig(claim, "spec", "storageClassName")
    of_class = f"{default_name if class_name is None else class_name}.storageclass.storage.k8s.io/"
    by_class = {of_class + resource: amount for resource, amount in amounts.items()}
    return Counter({**amounts, **by_class, "count/persistentvolumeclaims": NANOS})
