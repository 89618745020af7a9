"""Let a StatefulSet stand for like pods that an operator owns directly, so that a change has something to act on."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.owners import all_containers, at, controller_in, dig, entries, put, selects
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.inputs.needs import MIN_READY

from .fields import key_of

_GROUP_LABEL: Final = "stowplan.io/stand-in"
_POD_NAME_LABEL: Final = "statefulset.kubernetes.io/pod-name"
_OF_ONE_POD: Final = ("nodeName", "hostname", "priority", "preemptionPolicy", "ephemeralContainers")
_PLACEMENT: Final = ("nodeSelector", "affinity", "tolerations", "topologySpreadConstraints", "priorityClassName")


class Group(NamedTuple):
    """Pods in the order of their names, and the StatefulSet that can stand for them."""

    pods: Sequence[Object]
    stand_in: Object


def is_stand_in(value: Mapping[str, Any]) -> bool:
    """Return whether a workload exists only in a plan."""
    return value.get("kind") == "StatefulSet" and _GROUP_LABEL in at(value, "spec", "selector", "matchLabels")


def stateful_set_of(pod: Key) -> Key:
    """Return the StatefulSet that would have a pod of this name."""
    return Key("StatefulSet", pod.namespace, pod.name.rpartition("-")[0] or pod.name)


def shape_of(pod_spec: Object) -> list[Any]:
    """Return what decides where a pod fits. Pods are alike if this is equal."""
    sizes = [(container.get("name"), container.get("resources")) for container in all_containers(pod_spec)]
    return [*map(pod_spec.get, _PLACEMENT), sizes, list(_claim_names(pod_spec))]


def groups_in(objects: Sequence[Object]) -> Iterator[Group]:
    """Yield the groups among the objects of one namespace. Pods that differ, or whose claims are unknown, are none."""
    namesakes: dict[Key, list[Object]] = defaultdict(list)
    for value in objects:
        if value["kind"] == "Pod" and _is_live(value) and _is_custom(controller_in(value)):
            namesakes[stateful_set_of(key_of(value))].append(value)
    taken, claims = set(map(key_of, objects)), claims_among(objects)
    for key, pods in namesakes.items():
        pods.sort(key=lambda pod: (len(key_of(pod).name), key_of(pod).name))
        are_alike = all(shape_of(at(pod, "spec")) == shape_of(at(pods[0], "spec")) for pod in pods)
        if are_alike and key not in taken and (made := _stand_in(key, pods, claims)):
            yield Group(pods, made)


def claims_among(objects: Iterable[Object]) -> dict[str, Object]:
    """Return the PersistentVolumeClaims by name."""
    return {key_of(value).name: value for value in objects if value["kind"] == "PersistentVolumeClaim"}


def stateful_set(key: Key, template: Object, replicas: int, claims: Mapping[str, Object]) -> Object | None:
    """Return a stand-in whose pods each get disks like those of the template, or None if a claim is unknown."""
    pod_spec, claim_templates, volumes = at(template, "spec"), [], []
    claim_names = _claim_names(pod_spec)
    if not claims.keys() >= set(claim_names.values()):
        return None
    for volume in entries(pod_spec, "volumes"):
        claim = at(claims.get(claim_names.get(str(volume.get("name")), "")), "spec")
        if claim and not any(mode.endswith("Many") for mode in claim.get("accessModes") or ()):
            like = {name: claim[name] for name in ("accessModes", "storageClassName", "resources") if name in claim}
            claim_templates.append({"metadata": {"name": volume["name"]}, "spec": like})
        else:
            volumes.append(volume)
    selected = {_GROUP_LABEL: key.name}
    spec = {
        "replicas": replicas,
        "serviceName": key.name,
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": selected},
        "template": {
            "metadata": at(template, "metadata") | {"labels": at(template, "metadata", "labels") | selected},
            "spec": pod_spec | {"volumes": volumes, "restartPolicy": "Always"},
        },
        "volumeClaimTemplates": claim_templates,
    }
    metadata = {"name": key.name, "namespace": key.namespace}
    return {"apiVersion": "apps/v1", "kind": key.kind, "metadata": metadata, "spec": spec}


def _stand_in(key: Key, pods: Sequence[Object], claims: Mapping[str, Object]) -> Object | None:
    first = pods[0]
    pod_spec = {name: value for name, value in at(first, "spec").items() if name not in _OF_ONE_POD}
    if any(_host_ports(pod) != _host_ports(first) for pod in pods):
        # The operator gives each pod a free port of its node.
        pod_spec["containers"] = [container | {"ports": []} for container in entries(pod_spec, "containers")]
    metadata = {part: _usual([at(pod, "metadata", part) for pod in pods]) for part in ("labels", "annotations")}
    made = stateful_set(key, {"metadata": metadata, "spec": pod_spec}, len(pods), claims)
    if made is None:
        return None
    ordinal = key_of(first).name.rpartition("-")[2]
    made["spec"]["ordinals"] = {"start": int(ordinal) if ordinal.isdecimal() and len(ordinal) < 5 else 0}
    made["metadata"] |= {
        "uid": f"stand-in/{key.path}",
        "creationTimestamp": first["metadata"].get("creationTimestamp"),
        # Only the operator knows in which order it restarts its pods, so their downtime is not judged.
        "annotations": {MIN_READY: "0"},
        "ownerReferences": [controller_in(first)],
    }
    return made


def _usual(mappings: Sequence[Object]) -> Object:
    """Return the entries that most have. A role such as "replica" is kept, and the name of one pod is not."""
    counts = Counter((key, str(text)) for mapping in mappings for key, text in mapping.items())
    return dict(entry for entry, count in counts.items() if 2 * count > len(mappings))


def with_stand_in(objects: Sequence[Object], group: Group) -> list[Object]:
    """Return the objects with a group's stand-in, and its pods and claims under the names that a StatefulSet gives."""
    key, spec = key_of(group.stand_in), group.stand_in["spec"]
    disks = [claim["metadata"]["name"] for claim in spec["volumeClaimTemplates"]]
    pods: dict[str, Object] = {}
    new_names: dict[Key, str] = {}
    for ordinal, pod in enumerate(group.pods, spec["ordinals"]["start"]):
        name = f"{key.name}-{ordinal}"
        pods[name] = _adopted(pod, name, group.stand_in, disks)
        new_names[key_of(pod)] = name
        for disk in disks:
            new_names[Key("PersistentVolumeClaim", key.namespace, _claim_names(pod["spec"])[disk])] = f"{disk}-{name}"
    # An ended pod, or the claim of a former member, may still have such a name.
    taken = {old._replace(name=name) for old, name in new_names.items()} - new_names.keys()
    all_pods = [value for value in objects if value["kind"] == "Pod" and key_of(value).namespace == key.namespace]
    others = [pod for pod in all_pods if key_of(pod) not in new_names]
    result = [group.stand_in]
    for value in objects:
        own, reference = key_of(value), at(value, "spec", "claimRef")
        claim = Key("PersistentVolumeClaim", reference.get("namespace", ""), reference.get("name", ""))
        if own in new_names:
            name = new_names[own]
            result.append(pods[name] if own.kind == "Pod" else put(value, ("metadata", "name"), name))
        elif claim in new_names:
            result.append(put(value, ("spec", "claimRef", "name"), new_names[claim]))
        elif own.kind == "PodDisruptionBudget" and own.namespace == key.namespace:
            result.append(_by_pod_names(value, group.stand_in, pods, others))
        elif own not in taken:
            result.append(value)
    return result


def _adopted(pod: Object, name: str, stand_in: Object, disks: Sequence[str]) -> Object:
    volumes = [
        put(volume, ("persistentVolumeClaim", "claimName"), f"{volume['name']}-{name}")
        if volume.get("name") in disks
        else volume
        for volume in entries(pod["spec"], "volumes")
    ]
    owner = {part: stand_in["metadata"][part] for part in ("name", "uid")}
    owner |= {"apiVersion": "apps/v1", "kind": "StatefulSet", "controller": True}
    labels = at(pod, "metadata", "labels") | {_GROUP_LABEL: owner["name"], _POD_NAME_LABEL: name}
    metadata = pod["metadata"] | {"name": name, "labels": labels, "ownerReferences": [owner]}
    return pod | {"metadata": metadata, "spec": pod["spec"] | {"volumes": volumes}}


def _by_pod_names(budget: Object, stand_in: Object, pods: Mapping[str, Object], others: Sequence[Object]) -> Object:
    """Return a budget that selects the same members after a restart, which takes the primary's label away."""

    def is_selected(pod: Object) -> bool:
        return selects(dig(budget, "spec", "selector"), at(pod, "metadata", "labels"))

    selected = [name for name, pod in pods.items() if is_selected(pod)]
    if len(selected) in {0, len(pods)} or any(map(is_selected, others)):
        return budget
    names = {"key": _POD_NAME_LABEL, "operator": "In", "values": selected}
    if is_selected(stand_in["spec"]["template"]):
        # An added member gets this role too.
        names |= {"operator": "NotIn", "values": [name for name in pods if name not in selected]}
    changed: Object = put(budget, ("spec", "selector"), stand_in["spec"]["selector"] | {"matchExpressions": [names]})
    return changed


def _claim_names(pod_spec: Object) -> dict[str, str]:
    """Return the claim of each volume that has one."""
    claims = {str(volume.get("name")): at(volume, "persistentVolumeClaim") for volume in entries(pod_spec, "volumes")}
    return {volume: str(claim.get("claimName")) for volume, claim in claims.items() if claim}


def _host_ports(pod: Object) -> list[Any]:
    return [port.get("hostPort") for container in all_containers(pod["spec"]) for port in entries(container, "ports")]


def _is_custom(reference: Object) -> bool:
    kind, api_version = str(reference.get("kind")), str(reference.get("apiVersion"))
    return "." in api_version and kind_of(kind, api_version) is None


def _is_live(pod: Object) -> bool:
    return dig(pod, "status", "phase") not in {"Succeeded", "Failed"} and not dig(pod, "metadata", "deletionTimestamp")
