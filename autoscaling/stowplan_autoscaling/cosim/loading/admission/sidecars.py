"""Give a new workload the containers that webhooks have injected into the pods of similar ones.

Two workloads are similar if their labels and annotations, and those of their namespaces, turn on the same injectors
with the same sizes. Of those, the ones with the most other settings in common count.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.changed_fields import is_running, workload_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, Owners, at
from stowplan_autoscaling.cosim.loading.workloads.sidecar_sizes import annotated_resources
from stowplan_autoscaling.inputs.ecosystem.controllers import INJECTED_CONTAINERS, SIZE_ANNOTATIONS, Injector
from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

from .injection import Injection, Injections, is_of_other_injector
from .mutations import Mutation, mutations_of

_GENERIC_NAMES: Final = ("proxy", "envoy", "sidecar")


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
    if not any(map(workload_of, changed)):
        return {}
    injections = Injections(written)
    running = {name: workload for name, workload in _running(live).items() if name not in rebuilt}
    injected = {name: Mutation(found.injected, {}, {}) for name, found in mutations.items() if found.injected}
    notices.gap(*_late_injection_gaps(changed, running, injections, injected))
    started = [workload for workload in changed if _starts(workload, live) and workload.described not in mutations]
    injection_of = {name: injections.of(peer) for name, peer in running.items()} if started else {}
    sidecars, unknown = {}, []
    for workload in started:
        wanted = injections.of(workload)
        if wanted is None:
            continue
        similar = [peer for name, peer in running.items() if injection_of[name] == wanted]
        shown = [peer for peer in similar if _shows_all(injected.get(peer.described), wanted)]
        shown = _nearest(shown, wanted, injection_of)
        nearby = [peer for peer in shown if peer.namespace == workload.namespace]
        if wanted.is_asked_for:
            examples = nearby or shown
            # Pods that were created with an unknown mark, and got no container, show that it adds none.
            is_unknown = bool(wanted.known) or wanted.has_inherited_others or not similar
        else:
            # An injector that no label shows is taken to cover the namespace if it has left out no workload.
            neighbours = sum(peer.namespace == workload.namespace for peer in similar)
            examples = nearby if len(nearby) == neighbours else []
            is_unknown = 2 * len(nearby) > neighbours
        if examples:
            sidecars[workload.described] = _most_common([injected[peer.described] for peer in examples])
        elif resized := _resized_peers(running, injection_of, injected, wanted):
            sidecars[workload.described] = _most_common(resized)
        elif is_unknown:
            unknown.append(workload.described)
    if unknown:
        reason = (
            f"a webhook may inject a sidecar into the pods of {some_of(unknown, 2)}, and today's pods do not show which"
        )
        notices.gap(new_gap("sidecar-unknown", reason, workloads=unknown))
    return sidecars


def resized_sidecars(
    changed: Sequence[Manifest],
    written: Sequence[Manifest],
    live: Owners,
    mutations: Mapping[str, Mutation],
    before: Sequence[Manifest],
) -> dict[str, Mutation]:
    """Return the injected containers of each workload that annotates their size, or takes on a peer's settings.

    `written` are all objects with the change, and `before` those without it.
    """
    edited = [workload for workload in changed if workload.described in live.objects and workload.template]
    if not edited:
        return {}
    old, new, running = Injections(before), Injections(written), _running(live)
    sidecars = {}
    for workload in edited:
        name = workload.described
        had, wanted = old.of(live.objects[name]), new.of(workload)
        if had is None or wanted is None or had.known != wanted.known or _is_same(had, wanted):
            continue
        if name not in mutations and not wanted.others > had.others:
            continue
        today = mutations.get(name, Mutation({}, {}, {}))
        only_resizes = all(mark.key in SIZE_ANNOTATIONS for mark, _ in had.settings ^ wanted.settings)
        own = _names_in(today)
        # An unknown injector may read its settings from the pod's namespace, as OpenTelemetry's does.
        is_local = any(is_of_other_injector(mark.key) for mark, _ in had.settings ^ wanted.settings)
        examples = [
            Mutation(mutations[peer].injected, {}, {})
            for peer in running
            # A container that the peer lacks may be another webhook's, and would look like a saving.
            if peer in mutations and own <= _names_in(mutations[peer]) and _is_same(old.of(running[peer]), wanted)
            if not is_local or running[peer].namespace == workload.namespace
        ]
        if examples := [example for example in examples if _shows_all(example, wanted)]:
            sidecars[name] = _most_common(examples)
        elif only_resizes and (resized := _annotated(today, had, wanted)):
            sidecars[name] = resized
    return sidecars


def _resized_peers(
    running: Mapping[str, Manifest],
    injection_of: Mapping[str, Injection | None],
    injected: Mapping[str, Mutation],
    wanted: Injection,
) -> list[Mutation]:
    """Return the sidecars of the nearest peers, with the sizes that a new workload annotates."""
    if not wanted.amounts:
        return []
    resized = {}
    for name, had in injection_of.items():
        if had and _shows_all(injected.get(name), wanted) and (sidecars := _annotated(injected[name], had, wanted)):
            resized[name] = sidecars
    return [resized[peer.described] for peer in _nearest([running[name] for name in resized], wanted, injection_of)]


def _annotated(today: Mutation, had: Injection, wanted: Injection) -> Mutation | None:
    """Return today's injected containers with other annotations of their size, or None if these do not tell it."""
    changed = {key for key, _ in had.sizes.items() ^ wanted.sizes.items()}
    amounts = {key: text for key, text in wanted.amounts.items() if key in changed}
    removed = (SIZE_ANNOTATIONS.keys() & changed) - wanted.sizes.keys()
    if (had.known, had.others) != (wanted.known, wanted.others) or changed != {*amounts, *removed}:
        return None
    injected = {part: [dict(container) for container in containers] for part, containers in today.injected.items()}
    for injector in wanted.known:
        keys = {key for _, *pair in injector.size_annotations for key in pair}
        if keys.isdisjoint(changed):
            continue
        if _names_in(today).isdisjoint(injector.containers):
            return None
        old, new = keys & had.sizes.keys(), keys & wanted.sizes.keys()
        for container in chain.from_iterable(injected.values()):
            if container.get("name") in (*injector.containers, *injector.sized_alike):
                container["resources"] = annotated_resources(injector, at(container, "resources"), old, new, amounts)
                if container["resources"] is None:
                    return None
    return Mutation(injected, {}, {})


def _is_same(injection: Injection | None, wanted: Injection) -> bool:
    return injection is not None and injection == wanted and injection.settings == wanted.settings


def _names_in(mutation: Mutation) -> set[str]:
    return {str(container.get("name")) for part in mutation.injected.values() for container in part}


def _nearest(
    peers: Sequence[Manifest], wanted: Injection, injection_of: Mapping[str, Injection | None]
) -> list[Manifest]:
    """Return the peers that differ from a workload in the fewest settings of its injectors."""
    distances = {
        peer.described: len(injection.settings ^ wanted.settings)
        for peer in peers
        if (injection := injection_of[peer.described]) is not None
    }
    least = min(distances.values(), default=0)
    return [peer for peer in peers if distances.get(peer.described) == least]


def _shows_all(mutation: Mutation | None, wanted: Injection) -> bool:
    """Return whether pods have just what the known injectors would add."""
    if mutation is None:
        return False
    return all(
        _has_init_container(mutation, injector) and not _has_sidecar(mutation, injector)
        if injector in wanted.init_only
        else _has_sidecar(mutation, injector)
        for injector in wanted.known
    )


def _has_init_container(mutation: Mutation, injector: Injector) -> bool:
    names = [container.get("name") for container in mutation.injected.get("initContainers", ())]
    return injector.init_only is not None and injector.init_only[1] in names


def _has_sidecar(mutation: Mutation, injector: Injector) -> bool:
    """Return whether pods have an injector's sidecar, under its usual name or renamed."""
    names = _names_in(mutation)
    if injector.init_only is not None:
        names.discard(injector.init_only[1])
    if not names.isdisjoint(injector.containers):
        return True
    return any(_is_renamed(container, injector) for container in mutation.injected.get("containers", ()))


def _is_renamed(container: Mapping[str, Any], injector: Injector) -> bool:
    """Return whether a container may be an injector's sidecar. One such as `log-shipper` is another webhook's."""
    name = str(container.get("name"))
    if name in INJECTED_CONTAINERS:
        return False
    return name in _GENERIC_NAMES or injector.name.lower() in f"{name} {container.get('image')}"


def _late_injection_gaps(
    changed: Sequence[Manifest],
    running: Mapping[str, Manifest],
    injections: Injections,
    injected: Mapping[str, Mutation],
) -> Iterator[Gap]:
    """Yield a gap for each workload that gets new pods, if an injector was turned on after its present ones started."""
    versions = {manifest.described: manifest for manifest in changed}
    for name in sorted(running.keys() & set(map(workload_of, changed))):
        old = running[name]
        if name in versions and not _gets_new_pods(old, versions[name]):
            continue
        yield from _missing_sidecars(name, injections.of(versions.get(name, old)), injected.get(name))


def pending_sidecars(written: Sequence[Manifest], namespaces: Collection[str] | None) -> Iterator[Gap]:
    """Yield a gap for each running workload whose next pods get a sidecar that today's lack.

    Only the workloads in `namespaces` count, unless that is None.
    """
    owners, injections = Owners(written), Injections(written)
    mutations = mutations_of(written, owners)
    for name, workload in _running(owners).items():
        if (namespaces is None or workload.namespace in namespaces) and is_running(workload):
            yield from _missing_sidecars(name, injections.of(workload), mutations.get(name))


def _running(owners: Owners) -> dict[str, Manifest]:
    """Return the long-running workloads that have a pod on a node."""
    bound = (pod for pod in owners.objects.values() if pod.kind == "Pod" and at(pod.value, "spec").get("nodeName"))
    tops = (owners.objects[name] for name in sorted(set(map(owners.top, bound))))
    return {workload.described: workload for workload in tops if workload.kind in LONG_RUNNING}


def _missing_sidecars(name: str, wanted: Injection | None, present: Mutation | None) -> Iterator[Gap]:
    if wanted is None:
        return
    for injector in wanted.known:
        # Today's pods show that the injector acts on them, even if they asked for its init container alone.
        is_shown = present is not None and (_has_sidecar(present, injector) or _has_init_container(present, injector))
        if not is_shown and injector not in wanted.customized:
            yield new_gap(
                "sidecar-unknown",
                f"{injector.name} injects a sidecar into new pods of {name}, and today's pods do not have it",
                remedy="restart one of its pods and plan again, or turn the injection off",
                workloads=[name],
            )


def _gets_new_pods(old: Manifest, new: Manifest) -> bool:
    return is_running(new) and (old.template != new.template or new.replicas > old.replicas)


def _starts(workload: Manifest, live: Owners) -> bool:
    if not workload.template or workload.kind == RECORDED_POD:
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
