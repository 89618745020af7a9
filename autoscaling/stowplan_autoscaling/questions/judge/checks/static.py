"""Check without a run that the pods of each workload are admitted, fit somewhere and can be evicted.

The check of fit has filters of its own, since starting the scheduler takes longer than all checks together. They only
decide whether to ask it: the cause of a failure always comes from `Placement`.
"""

from __future__ import annotations

import dataclasses
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property, reduce
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import Kernel
from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cluster.admission import Admission
from stowplan_autoscaling.cluster.admission.pod_usage import tracked_for_pods
from stowplan_autoscaling.cluster.api_server import ApiServer
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cluster.feed import ChangeFeed
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.cosim.loading.admission.deleting import is_stopped
from stowplan_autoscaling.cosim.loading.admission.pod_security import ENFORCE, violations
from stowplan_autoscaling.cosim.loading.admission.readmission import without_old_defaults
from stowplan_autoscaling.cosim.loading.owners import (
    Owners,
    at,
    entries,
    is_selected_by,
    put,
    selects,
    with_template,
)
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import is_autoscaler, premature_flags
from stowplan_autoscaling.cosim.loading.preparing.devices import given_devices
from stowplan_autoscaling.cosim.loading.preparing.needs import desired_healthy
from stowplan_autoscaling.cosim.loading.providers.possible_nodes import may_get_new_node
from stowplan_autoscaling.cosim.loading.queries.job_groups import placeholder_groups
from stowplan_autoscaling.cosim.loading.queries.placement import may_run
from stowplan_autoscaling.cosim.loading.queries.replicas import replica_bounds
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import problem_of
from stowplan_autoscaling.cosim.results.findings.causes.admission import quota_evidence, refusal_evidence
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint, Evidence, Shortfall
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.findings.wording import kept_because, reason_clauses
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.keys import BATCH, LONG_RUNNING, ORDERED, REPLICATED
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.inputs.spec.timeline import RunPod
from stowplan_autoscaling.inputs.storage.drivers import terms_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, node_of
from stowplan_scheduler.objects import Affinity, PersistentVolume, claim_keys
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.selectors import node_selector_term_matches

from .claim_quotas import refused_claims
from .dependencies import Dependencies, Dependency
from .failures import stated_check
from .references import lost_node_classes, lost_references, may_be_off
from .updates import refused_updates

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.quota import ResourceQuota
    from stowplan_autoscaling.cosim.engine.diagnosis.fix_trial import FixTrial
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.supply.pools import MachineType, Pool
    from stowplan_scheduler.objects import Node, NodeSelectorTerm, Pod, PodAffinity, PodAffinityTerm

_UNKNOWN_POOLS: Final = (
    "autopilot",
    "compute-class",
    "pool-not-simulated",
    "nodes-on-demand",
    "node-missing",
    "scale-up-fails",
    "type-not-known",
)
"""With these gaps, the cluster may launch nodes that no simulated pool has."""


class _Failure(NamedTuple):
    """`clause` follows the workload's name. `quota` is set if all workloads under that quota fail together."""

    check: Literal["fit", "admission", "eviction"]
    clause: str
    found: Finding | None = None
    """The cause. A failure without one is put to the scheduler."""
    quota: str = ""
    is_crowded_out: bool = False
    """The pod would fit if other pods made room."""
    scope: str = ""
    """Set where the pods may run all the same, as in an exempt namespace, so that the failure excuses no other."""

    def covers(self, other: _Failure) -> bool:
        """Return whether the other failure is of the same check, and no worse."""
        is_same = self.check == other.check and self.scope == other.scope
        return is_same and (other.is_crowded_out or not self.is_crowded_out)


def _because(workload: str, evidence: Evidence) -> Finding:
    return Finding(code="replicas-not-created", objects=(workload,), evidence=evidence)


def _absent(workload: str, absent: Dependency, scope: str) -> _Failure:
    evidence = Constraint("absent-object", by=f"{absent.kind} {absent.key}", said=absent.field).evidence
    return _Failure(
        absent.check, "cannot start pods", _because(workload, evidence | {"kind": absent.kind}), scope=scope
    )


def _refused(workload: str, evidence: Evidence, quota: str = "") -> _Failure:
    clause = "cannot create all of its pods" if quota else "cannot create pods"
    return _Failure("admission", clause, _because(workload, evidence), quota=quota)


def static_findings(before: LoadedSimulation, after: LoadedSimulation) -> list[StaticFinding]:
    """Return the checks that a workload fails in `after` and not in `before`, those of changed workloads first."""
    old, new = _Checks(before), _Checks(after)
    findings, quotas = [], set()
    for name in sorted(new.workloads, key=lambda name: new.workloads[name] == old.workloads.get(name)):
        for failure in (*new.failures(name), *new.lost_nodes(name, old)):
            if failure.quota in quotas or any(each.covers(failure) for each in old.failures(name)):
                continue
            if failure.quota:
                quotas.add(failure.quota)
            findings.append(new.worded(name, failure))
    return [
        *refused_updates(before, after),
        *findings,
        *refused_claims(before, after),
        *new.misfit_jobs(old),
        *new.misfit_successors(old),
        *lost_references(before, after),
        *lost_node_classes(before, after),
        *_unknown_flags(before, after),
    ]


def _unknown_flags(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a finding for each flag that the Cluster Autoscaler's image lacks only with the change."""
    earlier = set(_premature_flags(before))
    for workload, flag, release in _premature_flags(after):
        if (workload, flag, release) not in earlier:
            clauses = f"{workload} cannot start", f"its image lacks the flag --{flag}"
            fix = f"remove the flag, or run Cluster Autoscaler {release} or newer"
            yield stated_check(after.candidate, "reference", workload, clauses, Finding(fix=fix))


def _premature_flags(loaded: LoadedSimulation) -> Iterator[tuple[str, str, str]]:
    for workload in loaded.written:
        if workload.kind == "Deployment":
            for container in filter(is_autoscaler, entries(workload.pod_spec, "containers")):
                yield from ((workload.described, *found) for found in premature_flags(container).items())


def may_get_unknown_nodes(loaded: LoadedSimulation, workload: str) -> bool:
    """Return whether the real cluster may launch nodes for a workload that no simulated pool has."""
    return bool(unknown_node_sources(loaded, workload))


def unknown_node_sources(loaded: LoadedSimulation, workload: str) -> list[Gap]:
    """Return the gaps that say where a workload may get such nodes, or that it may use others than in a run."""
    if uncertain := [gap for gap in loaded.gaps if gap.code == "rule-uncertain" and workload in gap.workloads]:
        return uncertain
    gaps = [
        gap for gap in loaded.gaps if gap.code in _UNKNOWN_POOLS and (not gap.workloads or workload in gap.workloads)
    ]
    gaps += [gap for gap in loaded.scheduler_gaps if workload in gap.workloads]
    return gaps if gaps and may_get_new_node(loaded.objects, workload) else []


def _by_namespace(objects: Iterable[Manifest]) -> defaultdict[str, list[Manifest]]:
    grouped = defaultdict(list)
    for manifest in objects:
        grouped[manifest.namespace].append(manifest)
    return grouped


class _Checks:
    """The checks on one simulation. `workloads` are the outermost objects that have pods, or will have."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self._loaded = loaded
        self._owners = Owners(loaded.objects)
        self._written = {each.described: each for each in loaded.written}
        self._dependencies = Dependencies(loaded.written)
        self._bounds = replica_bounds(loaded)
        self._served = given_devices(loaded.objects).served
        self._budgets = _by_namespace(loaded.of("PodDisruptionBudget"))
        self._quotas: list[ResourceQuota] = [typed_object(each) for each in loaded.of("ResourceQuota")]
        self._namespaces = {each.name: at(each.value, "metadata", "labels") for each in loaded.of("Namespace")}
        self._admission = _admission_of(loaded)
        self._daemons: dict[str, Counter[str]] = {}
        self._services: dict[tuple[str, int], Counter[str]] = {}
        self.workloads = {
            each.described: each
            for each in loaded.of(*LONG_RUNNING, *BATCH, "Pod")
            if self._owners.top(each) == each.described and each.template and self._replicas(each)
        }
        self._neighbours = _by_namespace(self.workloads.values())
        self._pods: dict[str, ClusterPod] = {}
        self._refusals: dict[str, str] = {}
        for name, each in self.workloads.items():
            try:
                self._pods[name] = self._admission.admit("Pod", _pod_of(each))
            except ApiError as error:
                self._refusals[name] = str(error)

    def failures(self, name: str) -> Iterator[_Failure]:
        """Yield the checks that a workload fails."""
        workload = self.workloads.get(name)
        if workload is None:
            return
        yield from self._eviction(workload)
        if workload.dumped and workload.kind in {"Pod", "Job"}:
            return
        yield from self._pod_security(workload)
        yield from self._absent_references(workload)
        if name in self._refusals:
            classes = [manifest.name for manifest in self._loaded.of("PriorityClass")]
            ranges = map(typed_object, self._loaded.of("LimitRange"))
            yield _refused(name, refusal_evidence(_pod_of(workload), classes, ranges, self._refusals[name]))
        else:
            yield from self._quota(workload, self._pods[name])
            yield from self._absent_claims(workload, self._pods[name])
            yield from self._fit(workload, self._pods[name])
            yield from self._fit_beside_per_node_pods(workload, self._pods[name])

    def worded(self, name: str, failure: _Failure, pod: ClusterPod | None = None) -> StaticFinding:
        """Return a failure with the clause and the fix that a run would give for the same cause."""
        cause, fixed = "", Finding()
        why: list[str] = []
        pod = pod or self._pods.get(name)
        if found := failure.found:
            cause, fixed = str(found.evidence.get("reason", found.cause)), self._fixes.added_to(found)
            why = reason_clauses(found.evidence) if found.evidence else [kept_because(found.cause, found.objects, "")]
        elif pod and (constraint := self._trial.placement.why_pending(name, pod)):
            cause, fixed = constraint.rule, self._trial.fix_for(name, constraint.evidence, pod)
            why = reason_clauses(constraint.evidence)
        clauses = f"{name} {failure.clause}", *why
        return stated_check(self._loaded.candidate, failure.check, name, clauses, replace(fixed, cause=cause))

    @cached_property
    def _fixes(self) -> Fixes:
        return Fixes(self._loaded)

    @cached_property
    def _trial(self) -> FixTrial:
        """Start the simulated cluster. Only a change that fails the check of fit waits for that."""
        from stowplan_autoscaling.cosim.engine.diagnosis.fix_trial import FixTrial
        from stowplan_autoscaling.cosim.engine.rehearsals.next_release import ReleaseRehearsal

        offline = dataclasses.replace(
            self._loaded, scheduler=self._loaded.scheduler.model_copy(update={"extenders": []})
        )
        return FixTrial(ReleaseRehearsal(offline, {}).placement())

    def lost_nodes(self, name: str, before: _Checks) -> Iterator[_Failure]:
        """Yield a failure if an edited DaemonSet matches no node any more. It lacks no pod, so no run shows that."""
        written, was = self._written.get(name), before._pods.get(name)
        if written is None or written.kind != "DaemonSet" or may_be_off(written) or name not in self._pods:
            return
        if (
            was is not None
            and any(may_run(was, node) for node in self._nodes)
            and not any(self._nodes_for(self._pods[name]))
        ):
            yield _Failure("fit", "runs on no node", _because(name, Constraint("daemon-unmatched").evidence))

    def misfit_jobs(self, before: _Checks) -> Iterator[StaticFinding]:
        """Yield a finding for each group of recorded one-off pods that no longer fit a node which stays or can come.

        A run may not show that, because such pods can keep their old nodes busy until it ends.
        """
        told = {*self.workloads, *placeholder_groups(self._loaded)}
        for template, (group, _) in self._loaded.timeline.pods.items():
            if group not in told and (pod := self._misfit(template)) and not before._misfit(template):
                told.add(group)
                found = self.worded(group, _Failure("fit", "fits no node or pool"), pod)
                yield replace(found, fix=found.fix or "keep a pool that suits its pods, or change their requests first")

    def misfit_successors(self, before: _Checks) -> Iterator[StaticFinding]:
        """Yield a finding for a namespace whose pods without a template would fit no node with its new defaults."""
        pods = [workload for workload in self.workloads.values() if workload.dumped and workload.kind == "Pod"]
        told = set()
        for pod in without_old_defaults(pods, before._loaded.objects, self._loaded.objects):
            name = pod.described
            successor = with_template(pod, put(pod.template, ("spec", "nodeName"), ""))
            if pod.namespace in told or before._without_room(name, successor):
                continue
            if misfit := self._without_room(name, successor):
                told.add(pod.namespace)
                yield self.worded(name, _Failure("fit", "would fit no node or pool when it is created again"), misfit)

    def _misfit(self, template: str) -> ClusterPod | None:
        """Return the pod of a recorded template if it arrives, and has no room."""
        if template not in self._arriving:
            return None
        return self._without_room(*self._loaded.timeline.pods[template])

    def _without_room(self, group: str, manifest: Manifest) -> ClusterPod | None:
        """Return an admitted pod if it has no room even on an otherwise empty node."""
        try:
            pod = self._admission.admit("Pod", typed_object(manifest))
        except ApiError:
            # A run counts the pods that are refused.
            return None
        is_of_one_node = pod.spec.node_name or HOSTNAME_LABEL in pod.spec.node_selector
        if is_of_one_node or may_get_unknown_nodes(self._loaded, group):
            return None
        requests = self._requests(pod)
        nodes = (node for node in self._nodes_for(pod) if node.metadata.name not in self._retired)
        return pod if all(_shortage(requests, node, self._daemons_on(node)) for node in nodes) else None

    @cached_property
    def _arriving(self) -> set[str]:
        return {change.template for change in self._loaded.timeline.changes if isinstance(change, RunPod)}

    def _replicas(self, workload: Manifest) -> int:
        """Return the fewest pods that the workload has while it runs, or 0 if it is stopped."""
        spec = at(workload.value, "spec")
        if workload.kind not in REPLICATED:
            return 0 if is_stopped(workload) else 1
        replicas: int = 1 if spec.get("replicas") is None else spec["replicas"]
        bounds = self._bounds.get(workload.described)
        if bounds is not None and (replicas or bounds.wakes):
            return max(bounds.least, 1)
        return replicas

    def _eviction(self, workload: Manifest) -> Iterator[_Failure]:
        if not _is_drained(workload):
            return
        budgets = [each for each in self._budgets[workload.namespace] if is_selected_by(workload, each)]
        found = Finding(code="node-kept", cause="pdb", objects=tuple(budget.described for budget in budgets))
        if len(budgets) > 1:
            yield _Failure("eviction", "blocks every node drain", found=replace(found, cause="pdb-overlap"))
        elif budgets:
            selected = (each for each in self._neighbours[workload.namespace] if is_selected_by(each, budgets[0]))
            pods = sum(self._replicas(each) for each in selected if _is_drained(each))
            if desired_healthy(budgets[0], pods) >= pods:
                yield _Failure("eviction", f"blocks every node drain at {counted(pods, 'replica')}", found=found)

    def _pod_security(self, workload: Manifest) -> Iterator[_Failure]:
        labels = self._namespaces.get(workload.namespace, {})
        level, version = labels.get(ENFORCE, ""), labels.get(f"{ENFORCE}-version", "")
        # A run keeps the live template if only fields that it does not read have changed.
        template = self._written.get(workload.described, workload).template
        if fixes := violations(at(template, "spec"), level, version):
            evidence = Constraint("pod-security", by=level, said="; ".join(fixes)).evidence
            yield _refused(workload.described, evidence)._replace(scope=ENFORCE)

    def _absent_references(self, workload: Manifest) -> Iterator[_Failure]:
        for absent in self._dependencies.absent(self._written.get(workload.described, workload)):
            yield _absent(workload.described, absent, scope=absent.kind)

    def _absent_claims(self, workload: Manifest, pod: ClusterPod) -> Iterator[_Failure]:
        """Yield the claims that do not exist. A run assumes that they do."""
        templates = entries(at(workload.value, "spec"), "volumeClaimTemplates")
        replaced = {at(each, "metadata").get("name") for each in templates}
        for volume in pod.spec.volumes:
            if volume.persistent_volume_claim is None or volume.name in replaced or self._claims is None:
                continue
            key = f"{workload.namespace}/{volume.persistent_volume_claim.claim_name}"
            if key not in self._claims and key.rpartition("-")[0] not in self._claim_stems:
                yield _absent(
                    workload.described, Dependency("PersistentVolumeClaim", key, "claimName", "fit"), scope=key
                )

    @cached_property
    def _claims(self) -> set[str] | None:
        """Return the keys of all claims, or None if the dump has none and so may have left them out."""
        claims = [each for each in self._loaded.written if each.kind == "PersistentVolumeClaim"]
        return {each.key for each in claims} if any(each.dumped for each in claims) else None

    @cached_property
    def _claim_stems(self) -> set[str]:
        """Return the keys of the claims that StatefulSets create, without the ordinal."""
        return {
            f"{each.namespace}/{at(template, 'metadata').get('name')}-{each.name}"
            for each in self._loaded.of(*ORDERED)
            for template in entries(at(each.value, "spec"), "volumeClaimTemplates")
        }

    def _quota(self, workload: Manifest, pod: ClusterPod) -> Iterator[_Failure]:
        for quota in self._quotas:
            if not (own := self._charge(pod, quota)):
                continue
            name = f"ResourceQuota {workload.namespace}/{quota.metadata.name}"
            tracked = tracked_for_pods(quota.spec.hard or ())
            if complaint := self._admission.usages.of(pod).complaint(tracked):
                yield _refused(workload.described, Constraint("refused", said=f"{name}: {complaint}").evidence)
                return
            total = Counter(own) if workload.kind not in REPLICATED else Counter[str]()
            total.update({resource: parse_quantity(amount) for resource, amount in quota.unsynced.used.items()})
            for other in self._neighbours[workload.namespace]:
                if other.kind in REPLICATED and (its_pod := self._pods.get(other.described)):
                    for resource, amount in self._charge(its_pod, quota).items():
                        total[resource] += amount * self._replicas(other)
            if evidence := quota_evidence(quota, total, own, {}):
                yield _refused(workload.described, evidence, quota=name)
                return

    def _charge(self, pod: ClusterPod, quota: ResourceQuota) -> dict[str, int]:
        if pod.metadata.namespace != quota.metadata.namespace:
            return {}
        usage = self._admission.usages.of(pod)
        if not all(map(usage.matches, quota.spec.requirements)):
            return {}
        return {resource: amount.nanos for resource, amount in usage.amounts}

    def _fit(self, workload: Manifest, pod: ClusterPod) -> Iterator[_Failure]:
        requests = self._requests(pod)
        if workload.kind == "DaemonSet":
            for node in self._nodes:
                if may_run(pod, node) and (short := _shortage(requests, node, Counter())):
                    found = _because(workload.described, Shortfall("daemon-too-large", resource=short).evidence)
                    yield _Failure("fit", f"does not fit node {node.metadata.name}", found)
                    return
            return
        is_per_node = self._loaded.needs.get(workload.described, ONE_POD).is_per_node
        is_gone = is_per_node and not any(may_run(pod, node) for node in self._nodes)
        if is_gone or may_get_unknown_nodes(self._loaded, workload.described):
            return
        is_crowded_out = False
        for node in self._nodes_for(pod):
            daemons = self._daemons_on(node)
            if _shortage(requests, node, daemons):
                continue
            # A run shows whether other pods find room, but a CronJob may not be due in it.
            if workload.kind != "CronJob":
                return
            if self._meets_rules(pod, node):
                if not _shortage(requests, node, daemons + self._services_on(node, pod.spec.priority or 0)):
                    return
                is_crowded_out = True
        yield _Failure("fit", "fits no node or pool", is_crowded_out=is_crowded_out)

    def _fit_beside_per_node_pods(self, workload: Manifest, pod: ClusterPod) -> Iterator[_Failure]:
        """Yield a failure if only an operator's per-node Deployments keep a pod off the nodes that will remain.

        A run gives new nodes no such pods, so it does not show that they lack room.
        """
        if not self._per_node_requests or workload.kind == "DaemonSet":
            return
        if may_get_unknown_nodes(self._loaded, workload.described):
            return
        requests, short = self._requests(pod), ""
        for node in self._nodes_for(pod):
            name, daemons = node.metadata.name, self._daemons_on(node)
            if name in self._retired or _shortage(requests, node, daemons):
                continue
            short = _shortage(requests, node, daemons + self._per_node_requests.get(name, Counter()))
            if not short:
                return
        if short:
            evidence = Shortfall("beside-per-node-pods", resource=short).evidence
            yield _Failure("fit", "fits no new node", _because(workload.described, evidence))

    def _meets_rules(self, pod: ClusterPod, node: Node) -> bool:
        """Return whether the rules about volumes and other pods allow a pod on a node."""
        name, labels = node.metadata.name, node.metadata.labels
        if any(key not in labels for key in _spread_keys(pod)):
            return False
        affinity = pod.spec.affinity or Affinity()
        # A new node may be in any of its pool's zones.
        is_new = name not in self._node_names
        for term in _required(affinity.pod_affinity):
            domains = self._domains_of(term, pod)
            if domains:
                is_met = labels.get(term.topology_key) in domains or (is_new and term.topology_key != HOSTNAME_LABEL)
            else:
                # Its partner may not run yet, or be the pod itself.
                is_met = any(self._is_meant(term, pod, other) for other in self._pods.values())
            if not is_met:
                return False
        if is_new:
            return True
        for term in _required(affinity.pod_anti_affinity):
            if labels.get(term.topology_key) in self._domains_of(term, pod):
                return False
        for terms in filter(None, map(self._volume_terms.get, claim_keys(pod))):
            if not any(node_selector_term_matches(each, labels, name) for each in terms):
                return False
        return True

    def _domains_of(self, term: PodAffinityTerm, pod: ClusterPod) -> set[str]:
        """Return the values of the term's topology key where a long-running pod matches it."""
        return {
            node.metadata.labels[term.topology_key]
            for node in self._nodes
            if term.topology_key in node.metadata.labels
            and any(self._is_meant(term, pod, other) for other in self._running[node.metadata.name])
        }

    def _is_meant(self, term: PodAffinityTerm, pod: ClusterPod, other: ClusterPod) -> bool:
        """Return whether a term of `pod` selects `other`."""
        namespace = other.metadata.namespace
        if term.namespace_selector is None:
            is_in_scope = namespace in (term.namespaces or (pod.metadata.namespace,))
        else:
            labels = {"kubernetes.io/metadata.name": namespace, **self._namespaces.get(namespace, {})}
            is_in_scope = namespace in term.namespaces or selects(term.namespace_selector, labels)
        return is_in_scope and selects(term.label_selector, other.metadata.labels)

    @cached_property
    def _volume_terms(self) -> dict[str, tuple[NodeSelectorTerm, ...]]:
        """Return the node affinity of the cluster's own volumes, by the key of their claim."""
        given = {each.name for each in self._loaded.of("PersistentVolume")}
        return {
            f"{claim.namespace}/{claim.name}": terms_of(each)
            for each in self._loaded.storage
            if isinstance(each, PersistentVolume) and each.metadata.name in given and (claim := each.spec.claim_ref)
        }

    @cached_property
    def _node_names(self) -> set[str]:
        return {each.metadata.name for each in self._nodes}

    def _nodes_for(self, pod: ClusterPod) -> Iterator[Node]:
        """Yield the nodes whose labels and taints suit the pod: the cluster's, then those that pools can launch."""
        yield from (node for node in self._nodes if may_run(pod, node))
        weightless = replace(pod, spec=replace(pod.spec, containers=(), init_containers=(), resources=None))
        for pool in self._loaded.pools:
            if _can_grow(pool) and not problem_of(weightless, pool):
                for machine in pool.types:
                    only_this = dataclasses.replace(pool, types=(machine,))
                    if _is_within(pool.spec.limits, machine.capacity) and not problem_of(weightless, only_this):
                        yield node_of(pool, machine, machine.offers[0], _new_node_name(pool, machine), ready=True)

    @cached_property
    def _nodes(self) -> list[Node]:
        drifted = {name for pool in self._loaded.pools for name in pool.drifted}
        return [typed_object(each) for each in self._loaded.of("Node") if each.name not in drifted]

    def _requests(self, pod: Pod) -> dict[str, int]:
        requests = pod_requests(pod, use_status=False, pod_level=True)
        return {name: amount for name, amount in requests.items() if amount and name not in self._served}

    def _daemons_on(self, node: Node) -> Counter[str]:
        """Return the requests of the DaemonSets that fit the node."""
        if node.metadata.name not in self._daemons:
            total = self._daemons[node.metadata.name] = Counter()
            for name, pod in self._pods.items():
                is_there = self.workloads[name].kind == "DaemonSet" and may_run(pod, node)
                if is_there and not _shortage(self._requests(pod), node, Counter()):
                    total.update(self._requests(pod))
        return self._daemons[node.metadata.name]

    @cached_property
    def _per_node_requests(self) -> dict[str, Counter[str]]:
        """Return, by new node, what an operator's per-node Deployments request on every present node of its pool."""
        by_host: defaultdict[str, Counter[str]] = defaultdict(Counter)
        for name, pod in self._pods.items():
            if self._loaded.needs.get(name, ONE_POD).is_per_node and HOSTNAME_LABEL in pod.spec.node_selector:
                by_host[pod.spec.node_selector[HOSTNAME_LABEL]].update(self._requests(pod))
        hosts = {
            node.name: at(node.value, "metadata", "labels").get(HOSTNAME_LABEL) for node in self._loaded.of("Node")
        }
        found: dict[str, Counter[str]] = {}
        for pool in self._loaded.pools:
            present = [by_host[hosts.get(node) or node] for node in pool.given]
            if present and (least := reduce(Counter.__and__, present)):
                found |= {_new_node_name(pool, machine): least for machine in pool.types}
        return found

    @cached_property
    def _retired(self) -> set[str]:
        """Return the nodes whose instance type their pool no longer has."""
        retired: set[str] = set()
        for pool in self._loaded.pools:
            types = {machine.name for machine in pool.types}
            retired.update(node for node, (machine, _) in pool.given.items() if machine.name not in types)
        return retired

    def _services_on(self, node: Node, priority: int) -> Counter[str]:
        """Return the requests of the node's long-running pods that a pod of this priority cannot preempt."""
        key = node.metadata.name, priority
        if key not in self._services:
            total = self._services[key] = Counter()
            for pod in self._running[node.metadata.name]:
                if (pod.spec.priority or 0) >= priority:
                    total.update(self._requests(pod))
        return self._services[key]

    @cached_property
    def _running(self) -> Mapping[str, list[ClusterPod]]:
        """Return the long-running pods by node, as their workloads would create them now."""
        found = defaultdict(list)
        for each in self._loaded.of("Pod"):
            name = self._owners.top(each)
            if name in self._pods and _is_drained(self.workloads[name]):
                found[at(each.value, "spec").get("nodeName", "")].append(self._pods[name])
        return found


def _new_node_name(pool: Pool, machine: MachineType) -> str:
    return f"{pool.name}/{machine.name}"


def _shortage(requests: Mapping[str, int], node: Node, taken: Counter[str]) -> str:
    """Return a resource of which the node has too little, or "" if the requests fit."""
    has = node.status.allocatable or node.status.capacity
    return next(
        (name for name, wanted in requests.items() if wanted + taken[name] > parse_quantity(has.get(name, 0))), ""
    )


def _spread_keys(pod: Pod) -> list[str]:
    constraints = pod.spec.topology_spread_constraints
    return [each.topology_key for each in constraints if each.when_unsatisfiable == "DoNotSchedule"]


def _required(rules: PodAffinity | None) -> tuple[PodAffinityTerm, ...]:
    return () if rules is None else rules.required_during_scheduling_ignored_during_execution


def _can_grow(pool: Pool) -> bool:
    """Return whether the pool may launch a node."""
    most = pool.spec.max if pool.replicas is None else pool.replicas
    return most is None or most > len(pool.given) - len(pool.drifted)


def _is_within(limits: Mapping[str, str], capacity: Mapping[str, str]) -> bool:
    return all(parse_quantity(capacity.get(name, 0)) <= parse_quantity(limit) for name, limit in limits.items())


def _is_drained(workload: Manifest) -> bool:
    """Return whether a drain has to evict its pods. Those of Jobs end, and those of DaemonSets stay."""
    if workload.kind == "Pod":
        return workload.controller.get("kind") not in {"Node", "DaemonSet", "Job"}
    return workload.kind in REPLICATED


def _pod_of(workload: Manifest) -> ClusterPod:
    template = workload.template
    metadata = {"name": workload.name, "namespace": workload.namespace, "labels": at(template, "metadata", "labels")}
    return msgspec.convert(without_nulls({"metadata": metadata, "spec": at(template, "spec")}), ClusterPod)


def _admission_of(loaded: LoadedSimulation) -> Admission:
    """Return the admission chain of a run, with its PriorityClasses and LimitRanges."""
    kernel, admission = Kernel(0), Admission()
    server = ApiServer(kernel, ChangeFeed(kernel), admit=admission.admit, kubernetes=loaded.spec.kubernetes)
    admission.connect(server)
    for each in loaded.of("PriorityClass", "LimitRange"):
        # A second default class is refused, as in a run.
        with suppress(ApiError):
            server.create(each.kind, typed_object(each))
    return admission
