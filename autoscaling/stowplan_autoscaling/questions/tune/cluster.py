"""This module lists the cluster-wide settings that are tried, such as consolidation and instance families.

Each knob is a list of alternatives, of which at most one is taken. Without a node autoscaler none of them saves money.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from pydantic.alias_generators import to_snake

from stowplan_autoscaling.cosim.edits.candidate import edit_of
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries, put, with_template
from stowplan_autoscaling.cosim.loading.pool_objects import KARPENTER, group_of
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import running_flags
from stowplan_autoscaling.cosim.loading.pools.catalogs import catalog_of
from stowplan_autoscaling.cosim.loading.schedulers.assigning import profile_names, scheduler_name
from stowplan_autoscaling.inputs.leaves import HIDDEN
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.node_pools import NEVER
from stowplan_autoscaling.inputs.spec.simulation import API_VERSION
from stowplan_autoscaling.inputs.spec.supply import ClusterAutoscalerSpec
from stowplan_autoscaling.inputs.spec.values import format_duration, parse_duration
from stowplan_autoscaling.supply.pools import Pool
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .changes import Change
from .result import Edit
from .rules import ARM64, BALANCED, CONSOLIDATION, FAMILIES, SCHEDULER, SPOT, Rules
from .workloads import Inventory

Knob = list[Change]

PACKING_NAME: Final = "stowplan-packing"
_PACKING: Final = {
    "plugins": {
        "multiPoint": {"enabled": [{"name": "NodeResourcesFit", "weight": 10}]},
        "score": {"disabled": [{"name": "NodeResourcesBalancedAllocation"}]},
    },
    "pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}],
}
_UNDERUTILIZED: Final = "WhenEmptyOrUnderutilized"
_BALANCED: Final = "Balanced"
_NEEDS_BALANCED: Final = "Check that your Karpenter has this policy: kubectl explain nodepool.spec.disruption."
_WAITS: Final = ("1m", "5m", "15m")
_THRESHOLDS: Final = ("0.65", "0.8")
_UNNEEDED: Final = "5m"
_SIBLINGS: Final = (
    (re.compile(r"^[cmr](?=\d|$)"), ("c", "m", "r")),
    (re.compile(r"(?<=-)(highcpu|standard|highmem)(?=-)"), ("highcpu", "standard", "highmem")),
    (re.compile(r"(?<=^Standard_)[DEF](?=\d)|^[DEF]$"), ("D", "E", "F")),
)
"""These names stand for the same hardware with less or more memory per core, at AWS, Google Cloud and Azure."""
_TYPE_KEYS: Final = ("/instance-type", "/instance-family", "/instance-category", "/sku-family", "/sku-name")
_OPPORTUNITIES: Final = {
    SPOT: ("karpenter.sh/capacity-type", "every pod of these pools survives the loss of its node at short notice"),
    ARM64: ("kubernetes.io/arch", "every image exists for arm64, and needs as much CPU there"),
}
"""These changes save money only under an assumption that no run can check."""


def has_autoscaler(loaded: LoadedSimulation) -> bool:
    """Return whether a node autoscaler can remove nodes."""
    return bool(loaded.pools) and loaded.spec.supply.none is None


def unknown_autoscaler(loaded: LoadedSimulation) -> str:
    """Return a clause about a provider that creates nodes and is not simulated, or ""."""
    return next((gap.reason for gap in loaded.gaps if gap.code == "nodes-on-demand"), "")


def knobs_of(loaded: LoadedSimulation, inventory: Inventory, keep: Collection[str]) -> list[Knob]:
    """Return the knobs in the order in which they are tried. The pools with the most nodes come first."""
    if not has_autoscaler(loaded):
        return []
    autoscaler = loaded.spec.supply.cluster_autoscaler
    objects = {each.described: each for each in loaded.pool_objects}
    pools = [] if autoscaler else sorted(loaded.pools, key=lambda pool: -len(pool.given))
    # A static pool has a fixed number of nodes.
    pools = [pool for pool in pools if "replicas" not in at(getattr(objects.get(pool.origin), "value", {}), "spec")]
    knobs: list[Knob] = []
    if CONSOLIDATION not in keep:
        is_hidden = loaded.spec.recording is not None and running_flags(loaded.written) is None
        knobs += _scale_down(autoscaler, is_hidden=is_hidden) if autoscaler else ()
        knobs += [list(_consolidation(pool, objects.get(pool.origin))) for pool in pools]
    if FAMILIES not in keep and pools:
        catalog = catalog_of(loaded.spec, Files(loaded.source), loaded.objects)
        known = {*catalog.hardware, *catalog.complete, *(each.name for each in loaded.spec.instance_types)}
        knobs += [list(_families(pool, objects.get(pool.origin), known)) for pool in pools]
    if SCHEDULER not in keep:
        knobs.append(list(_packing(loaded, inventory)))
    return [each for each in knobs if each]


def opportunities_of(loaded: LoadedSimulation, rules: Rules) -> Iterator[Knob]:
    """Yield spot and arm64, each as one change of all Karpenter NodePools that do not allow it yet."""
    pools = [each for each in loaded.pool_objects if each.kind == "NodePool" and group_of(each) == KARPENTER]
    for value, (key, assumption) in _OPPORTUNITIES.items() if has_autoscaler(loaded) else ():
        patches = []
        for pool in (each for each in pools if "replicas" not in at(each.value, "spec")):
            today = entries(at(pool.value, "spec", "template", "spec"), "requirements")
            wider = [
                {**each, "values": [*each["values"], value]}
                if (each.get("key"), each.get("operator")) == (key, "In") and value not in each["values"]
                else each
                for each in today
            ]
            if wider != today:
                patches.append(edit_of(pool, put({}, ("spec", "template", "spec", "requirements"), wider)))
        if patches and (value in rules.include or FAMILIES not in rules.keep):
            yield [
                Change(
                    subject=f"NodePool {some_of([each.target.name for each in patches])}",
                    edits=(Edit(field=key.rpartition("/")[2], before=f"without {value}", after=f"with {value}"),),
                    patches=tuple(patches),
                    reason=f"Karpenter can choose {value} instances.",
                    manual=f"It assumes that {assumption}. Prices that the catalog lacks are estimates.",
                    opportunity=value,
                )
            ]


def _of_pool(pool: Pool, own: Manifest | None, spec: Mapping[str, Any], edits: Sequence[Edit], reason: str) -> Change:
    if own is not None:
        patch = edit_of(own, {"spec": spec})
        return Change(subject=own.described, edits=tuple(edits), patches=(patch,), reason=reason)
    return Change(
        subject=f"NodePool {pool.name}",
        edits=tuple(edits),
        spec={"nodePools": {pool.name: spec}},
        manual="Change the pool yourself: it is an entry of spec.nodePools, not an object that can be patched.",
        reason=reason,
    )


def _consolidation(pool: Pool, own: Manifest | None) -> Iterator[Change]:
    today = pool.spec.disruption
    # Never is a decision, not a setting; and v1beta1 does not allow a wait together with this policy.
    if today.consolidate_after == NEVER or (own is not None and own.api_version.endswith("beta1")):
        return
    policy = _UNDERUTILIZED if today.consolidation_policy == "WhenEmpty" else today.consolidation_policy
    for wait in _WAITS:
        edits = [Edit(field="consolidationPolicy", before=today.consolidation_policy, after=policy)]
        edits *= policy != today.consolidation_policy
        reason = "Nodes that are only partly used are consolidated, too." if edits else "Spare nodes go away sooner."
        if parse_duration(wait) != parse_duration(today.consolidate_after):
            edits.append(Edit(field="consolidateAfter", before=today.consolidate_after, after=wait))
        if policy != today.consolidation_policy or parse_duration(wait) < parse_duration(today.consolidate_after):
            yield _of_pool(pool, own, {"disruption": {each.field: each.after for each in edits}}, edits, reason)
    if policy != _BALANCED:
        edit = Edit(field="consolidationPolicy", before=today.consolidation_policy, after=_BALANCED)
        reason = "Nodes are consolidated only where the saving outweighs the disruption."
        change = _of_pool(pool, own, {"disruption": {edit.field: edit.after}}, [edit], reason)
        yield replace(change, opportunity=BALANCED, manual=change.manual or _NEEDS_BALANCED)


def _scale_down(today: ClusterAutoscalerSpec, *, is_hidden: bool) -> Iterator[Knob]:
    def change(name: str, before: str, after: str, reason: str) -> Change:
        flag = "--" + re.sub(r"[A-Z]", lambda found: f"-{found[0].lower()}", name)
        return Change(
            subject="Cluster Autoscaler",
            edits=(Edit(field=flag, before=before, after=after),),
            spec={"supply": {"clusterAutoscaler": {name: after}}},
            manual=f"Set {flag}={after} on the Cluster Autoscaler. No patch does that.",
            reason=reason,
        )

    threshold = float(today.scale_down_utilization_threshold)
    yield [
        change("scaleDownUtilizationThreshold", f"{threshold:g}", each, "Fuller nodes are drained, too.")
        for each in _THRESHOLDS
        if float(each) > threshold
    ]
    for name, before in (
        ("scaleDownUnneededTime", today.scale_down_unneeded_time),
        ("scaleDownDelayAfterAdd", today.scale_down_delay_after_add),
    ):
        if before > parse_duration(_UNNEEDED):
            shown = HIDDEN if is_hidden and to_snake(name) not in today.model_fields_set else format_duration(before)
            yield [change(name, shown, _UNNEEDED, "Spare nodes go away sooner.")]


def _widened(values: Sequence[str], known: Collection[str]) -> list[str]:
    """Return the instance types, families or categories together with their siblings in the catalog."""
    siblings = (pattern.sub(new, each) for each in values for pattern, news in _SIBLINGS for new in news)
    names = {
        *known,
        *(each.partition(".")[0] for each in known),
        *(each.removeprefix("Standard_")[0] for each in known),
    }
    return list(dict.fromkeys([*values, *(each for each in siblings if each.removesuffix(".*") in names)]))


def _families(pool: Pool, own: Manifest | None, known: Collection[str]) -> Iterator[Change]:
    reason = "Karpenter can choose instances whose ratio of CPU to memory fits the pods."
    edits: list[Edit] = []

    def widened(name: str, values: Sequence[str]) -> list[str]:
        more = _widened(values, known)
        edits.extend([Edit(field=name, before=" ".join(values), after=" ".join(more))] * (more != list(values)))
        return more

    spec: dict[str, Any] = {}
    if own is None:
        spec = {"instanceTypes": widened("instanceTypes", pool.spec.instance_types)}
    elif group_of(own) == KARPENTER:
        requirements = [
            {**each, "values": widened(each["key"].rpartition("/")[2], each["values"])}
            if each.get("operator") == "In" and each["key"].endswith(_TYPE_KEYS)
            else each
            for each in entries(at(own.value, "spec", "template", "spec"), "requirements")
        ]
        spec = put({}, ("template", "spec", "requirements"), requirements)
    if edits:
        yield _of_pool(pool, own, spec, edits, reason)


def _packing(loaded: LoadedSimulation, inventory: Inventory) -> Iterator[Change]:
    """Yield a second scheduler profile that packs pods, as managed clusters do not let anybody change the first."""
    movable = [
        each
        for each in inventory.objects
        if (each.traits.serves_load or each.kind == "CronJob") and inventory.is_selected(each)
        if each.template and not each.owner and scheduler_name(each.template) == DEFAULT_SCHEDULER_NAME
    ]
    if not movable or PACKING_NAME in profile_names(loaded.scheduler):
        return
    profile = {"schedulerName": PACKING_NAME, **_PACKING}
    configuration = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    pointed = {"spec": {"schedulerName": PACKING_NAME}}
    moves = [edit_of(workload, with_template(replace(workload, value={}), pointed).value) for workload in movable]
    added = {"apiVersion": API_VERSION, "kind": "SchedulerProfile", "metadata": {"name": PACKING_NAME}, "spec": profile}
    yield Change(
        subject=f"SchedulerProfile {PACKING_NAME}",
        edits=(Edit(field="scoringStrategy", before=DEFAULT_SCHEDULER_NAME, after="MostAllocated"),),
        patches=(ObjectEdit("", None, added), *moves),
        spec={"schedulerProfiles": {"configuration": {**configuration, "profiles": [profile]}}},
        manual="Install the Stowplan operator with its scheduler first, or pods with this schedulerName stay Pending.",
        reason="New pods go to the fullest nodes, so that others run empty.",
    )
