"""Rebuilds the ReplicaSets, Deployments and DaemonSets that a partial dump lacks from the objects that they control.

Without this, a Deployment whose ReplicaSets are missing would make a second set of pods, demand could not name a
Deployment that is missing, and new nodes would seem to need no room for daemons.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from stowplan_autoscaling.cluster.controllers.deployment.arithmetic import DESIRED_REPLICAS
from stowplan_autoscaling.cluster.controllers.deployment.revisions import REVISION
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, changed, put
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import traits_of
from stowplan_autoscaling.inputs.keys import CONVERTED, Key
from stowplan_autoscaling.inputs.workloads import REVISION_HASH_LABEL, TEMPLATE_HASH_LABEL

LACKING: Final = (
    "the snapshot lacks {}: rebuilt from their pods and ReplicaSets. `stowplan snapshot` writes a whole one"
)
_OF_ONE_POD: Final = ("nodeName", "priority", "preemptionPolicy", "ephemeralContainers")


def rebuilt(objects: Sequence[Manifest]) -> tuple[list[Manifest], list[str]]:
    """The objects with the controllers that could be rebuilt, and the names of those."""
    known = {each.described: each for each in objects}
    before = len(known)
    pods = _orphans(objects, "Pod", known)
    made = [*_replica_sets(pods, known), *_daemon_sets(pods, sum(each.kind == "Node" for each in objects))]
    known |= {each.described: each for each in made}
    for name, sets in _orphans(known.values(), "ReplicaSet", {}).items():
        found = known.get(name)
        if found is None and Key.parse(name).kind == "Deployment":
            known[name] = _deployment(sets)
        elif found is not None and not found.value["metadata"].get("uid"):
            # A manifest stands for the Deployment that the dump lacks.
            known[name] = changed(found, ("metadata", "uid"), sets[0].controller.get("uid"))
    names = list(known)[before:]
    # Controllers first: a pod is counted for its workload when it is created.
    return [*(known[name] for name in names), *list(known.values())[:before]], names


def _orphans(objects: Iterable[Manifest], kind: str, known: Mapping[str, Manifest]) -> dict[str, list[Manifest]]:
    """The objects of a kind whose controller is not known, by that controller."""
    found: defaultdict[str, list[Manifest]] = defaultdict(list)
    for each in objects:
        if each.kind == kind and (owner := each.owner) and owner not in known:
            found[owner].append(each)
    return found


def _replica_sets(orphans: Mapping[str, list[Manifest]], known: Mapping[str, Manifest]) -> Iterator[Manifest]:
    """Those of workloads with revisions. The one with the most pods counts as current, unless the dump has one."""
    converted = list(map(traits_of, CONVERTED))
    has_current = {each.owner for each in known.values() if each.kind == "ReplicaSet"}
    for name, _ in Counter({name: len(pods) for name, pods in orphans.items()}).most_common():
        pod = orphans[name][0]
        labels = at(pod.value, "metadata", "labels")
        record = next((record for record in converted if record.revision_label in labels), traits_of("Deployment"))
        kind, label = record.name, record.revision_label
        digest = labels.get(label)
        if not (digest and name.startswith("ReplicaSet ") and name.endswith(f"-{digest}")):
            continue
        parent = pod.controller["name"].removesuffix(f"-{digest}")
        described = f"{kind} {pod.namespace}/{parent}"
        deployment = known.get(described)
        template, uid = _template(pod), described
        if deployment is not None:
            uid = deployment.value["metadata"].get("uid") or uid
            if described not in has_current and deployment.template:
                labels = {**deployment.pod_labels, label: digest}
                template = put(deployment.template, ("metadata", "labels"), labels)
        has_current.add(described)
        owner = {
            "apiVersion": record.api_version,
            "kind": kind,
            "name": parent,
            "uid": uid,
            "controller": True,
        }
        labels = _shared_labels(orphans[name], template)
        spec = {"replicas": len(orphans[name]), "selector": {"matchLabels": labels}, "template": template}
        yield _controller(pod, spec, labels=labels, ownerReferences=[owner])


def _daemon_sets(orphans: Mapping[str, list[Manifest]], nodes: int) -> Iterator[Manifest]:
    """Those with a pod on every node. Pods do not show the node affinity of the others."""
    for name, pods in orphans.items():
        if (
            Key.parse(name).kind == "DaemonSet"
            and len(pods) == nodes
            and pods[0].controller.get("apiVersion") == "apps/v1"
        ):
            template = _template(pods[0], without=(REVISION_HASH_LABEL, "pod-template-generation"))
            template["spec"].pop("affinity", None)
            if labels := _shared_labels(pods, template):
                yield _controller(pods[0], {"selector": {"matchLabels": labels}, "template": template})


def _deployment(sets: Sequence[Manifest]) -> Manifest:
    newest = max(sets, key=lambda each: (_number(each, REVISION), each.replicas))
    spec = at(newest.value, "spec")
    for path in (("template", "metadata", "labels"), ("selector", "matchLabels")):
        spec = put(spec, path, {key: text for key, text in at(spec, *path).items() if key != TEMPLATE_HASH_LABEL})
    running = sum(each.replicas for each in sets)
    return _controller(newest, {**spec, "replicas": min(running, _number(newest, DESIRED_REPLICAS) or running)})


def _number(manifest: Manifest, annotation: str) -> int:
    text = at(manifest.value, "metadata", "annotations").get(annotation, "")
    return int(text) if text.isdecimal() else 0


def _template(pod: Manifest, without: Sequence[str] = ()) -> dict[str, Any]:
    labels = {key: text for key, text in at(pod.value, "metadata", "labels").items() if key not in without}
    return {
        "metadata": {"labels": labels, "annotations": at(pod.value, "metadata", "annotations")},
        "spec": {name: value for name, value in at(pod.value, "spec").items() if name not in _OF_ONE_POD},
    }


def _shared_labels(pods: Sequence[Manifest], template: Mapping[str, Any]) -> dict[str, str]:
    shared = at(template, "metadata", "labels")
    for pod in pods:
        labels = at(pod.value, "metadata", "labels")
        shared = {key: text for key, text in shared.items() if labels.get(key) == text}
    return shared


def _controller(child: Manifest, spec: dict[str, Any], **more: Any) -> Manifest:
    """The controller that an object refers to."""
    owner = child.controller
    metadata = {"name": owner["name"], "namespace": child.namespace, "uid": owner.get("uid"), **more}
    value = {"apiVersion": "apps/v1", "kind": owner["kind"], "metadata": metadata, "spec": spec}
    return replace(child, kind=owner["kind"], api_version="apps/v1", name=owner["name"], value=value)


def with_live_replicas(objects: Sequence[Manifest], live: Sequence[Manifest]) -> list[Manifest]:
    """Return a candidate's objects, of which those with other replicas than in the dump remember the dump's."""
    before = {
        each.described: count for each in live if each.dumped and (count := at(each.value, "spec").get("replicas"))
    }
    return [
        replace(each, live_replicas=count)
        if (count := before.get(each.described)) and count != at(each.value, "spec").get("replicas")
        else each
        for each in objects
    ]
