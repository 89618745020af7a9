"""Seeded changes of an object, and later edits of it that have nothing to do with them."""

import json
import random
from copy import deepcopy
from types import SimpleNamespace
from typing import NamedTuple

import yaml

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.edits.setters import set_key
from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.questions.patches.component import components_of
from stowplan_operator.planning.proposal.server_fields import with_server_fields
from support.edits import POD, SPREAD, built_in, custom, proposed, snapshot_of

TOLERATION = {"key": "gpu", "operator": "Equal", "value": "ours", "effect": "NoSchedule"}
IN_ZONE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a"]}]}]}
APART = [{"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}]
BY_RACK = SPREAD | {"topologyKey": "rack"}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
APP = f"{POD}.containers.0"


def pods_metric(name, **selector):
    metric = {"name": name} | ({"selector": {"matchLabels": selector}} if selector else {})
    return {"type": "Pods", "pods": {"metric": metric, "target": {"type": "AverageValue", "averageValue": "0.5"}}}


def resource_metric(name, percent):
    return {
        "type": "Resource",
        "resource": {"name": name, "target": {"type": "Utilization", "averageUtilization": percent}},
    }


def requirement(key, operator, *values):
    return {"key": key, "operator": operator, "values": list(values)}


def trigger(query, threshold, kind="prometheus"):
    return {"type": kind, "metadata": {"query": query, "threshold": threshold}}


class Put(NamedTuple):
    """Set the field at a path, or remove it for None. With an index, insert an item into that list."""

    path: str
    value: object
    index: int | None = None

    def apply(self, holder):
        *above, last = self.path.split(".")
        for step in above:
            holder = holder[int(step)] if step.isdigit() else holder.setdefault(step, {})
        if self.index is not None:
            holder.setdefault(last, []).insert(self.index, deepcopy(self.value))
        elif self.value is None:
            del holder[int(last) if last.isdigit() else last]
        else:
            holder[last] = deepcopy(self.value)


def around(path, *items):
    """Return the edits that insert each item at the start and at the end of a list."""
    return [Put(path, item, index) for item in items for index in (0, 99)]


_FIELD = {"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}}
DEFAULTED = [
    Put(f"{APP}.lifecycle", {"preStop": {"exec": {"command": ["sleep", "5"]}}}),
    Put(f"{APP}.livenessProbe", {"grpc": {"port": 80}}),
    Put(f"{APP}.startupProbe", {"httpGet": {"port": 80}}),
    Put(f"{POD}.volumes", {"name": "info", "downwardAPI": {"items": [_FIELD]}}, 0),
    Put(f"{POD}.volumes", {"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "t"}}]}}, 0),
]
"""The API server adds defaults to these, or a snapshot withholds a part of them."""
_POD_CHANGES = [
    "cpuLimit@app=8",
    "cpu@app=0.25",
    f"{POD}.nodeSelector.pool=ours",
    "spec.template.metadata.labels.ours=label",
    "metadata.labels.ours=label",
    "spec.template.metadata.annotations.karpenter.sh/do-not-disrupt=false",
    *around(f"{POD}.tolerations", TOLERATION),
    *around(f"{POD}.topologySpreadConstraints", BY_RACK),
    Put(f"{POD}.affinity", {"nodeAffinity": {REQUIRED: IN_ZONE}}),
    Put(f"{APP}.readinessProbe", {"httpGet": {"port": 80, "path": "/ready"}, "periodSeconds": 3}),
    *DEFAULTED,
]
_REMOVALS = [
    "metadata.labels.tier=null",
    "metadata.annotations.karpenter.sh/do-not-disrupt=null",
    "spec.strategy.type=Recreate",
    f"{POD}.tolerations[0]=null",
    f"{POD}.containers[proxy]=null",
    "spec.template.metadata.annotations=null",
]
_POD_EDITS = [
    Put(f"{APP}.resources.limits.ephemeral-storage", "1Gi"),
    Put(f"{APP}.resources.requests.ephemeral-storage", "1Gi"),
    Put(f"{POD}.nodeSelector.disk", "theirs"),
    Put("spec.template.metadata.labels.theirs", "label"),
    Put("metadata.labels.theirs", "label"),
    Put("spec.template.metadata.annotations.theirs", "annotation"),
    *around(f"{POD}.tolerations", TOLERATION | {"value": "theirs"}, {"key": "a", "operator": "Equal", "value": "b"}),
    *around(f"{POD}.topologySpreadConstraints", BY_RACK | {"whenUnsatisfiable": "ScheduleAnyway"}),
    Put(f"{POD}.affinity.podAntiAffinity", {REQUIRED: APART}),
    *around(f"{POD}.containers", {"name": "theirs", "image": "theirs:1"}),
]
REQUIREMENTS = "spec.template.spec.requirements"
_FAMILY = "karpenter.k8s.aws/instance-family"
TARGETS = {
    "deploy/api": (("Deployment", "api"), _POD_CHANGES, _POD_EDITS),
    "deploy/web": (
        ("Deployment", "web"),
        [
            *_POD_CHANGES[2:5],
            "cpuLimit@app=8",
            "spec.template.metadata.annotations.karpenter.sh/do-not-disrupt=null",
            f"{POD}.topologySpreadConstraints[0].maxSkew=3",
            f"{POD}.tolerations=null",
            "cpu@app=null",
            *around(f"{POD}.containers", {"name": "ours", "image": "ours:1", "ports": [{"containerPort": 81}]}),
        ],
        _POD_EDITS,
    ),
    "ro/canary": (("Rollout", "canary"), _POD_CHANGES, _POD_EDITS),
    "hpa/web": (
        ("HorizontalPodAutoscaler", "web"),
        [
            "target@cpu=70",
            "max=30",
            "spec.behavior.scaleDown.stabilizationWindowSeconds=60",
            Put("spec.behavior.scaleDown.policies", [{"type": "Pods", "value": 1, "periodSeconds": 60}]),
            *around("spec.metrics", pods_metric("ours")),
        ],
        [
            Put("spec.minReplicas", 3),
            Put("spec.behavior.scaleUp.stabilizationWindowSeconds", 30),
            *around("spec.metrics", pods_metric("theirs"), pods_metric("ours", team="b")),
            *around("spec.metrics", resource_metric("ephemeral-storage", 70)),
        ],
    ),
    "nodepool/default": (
        ("NodePool", "default"),
        [
            "capacityType=spot+on-demand",
            "spec.limits.cpu=100",
            Put(f"{REQUIREMENTS}.0.values", ["c5", "m5"]),
            Put("spec.template.spec.taints", [{"key": "ours", "effect": "NoSchedule"}]),
        ],
        [
            Put("spec.limits.memory", "100Gi"),
            *around(REQUIREMENTS, requirement("zone", "NotIn", "c"), requirement(_FAMILY, "NotIn", "t3")),
            *around("spec.template.spec.taints", {"key": "ours", "effect": "NoExecute"}),
        ],
    ),
    "so/canary": (
        ("ScaledObject", "canary"),
        ["target=7", "max=30", Put("spec.triggers", trigger("ours", "9", "loki"), 99)],
        [
            Put("spec.pollingInterval", 5),
            *around("spec.triggers", trigger("theirs", "7"), trigger("theirs", "9", "loki")),
        ],
    ),
}


class Trial(NamedTuple):
    """`changes` are assignments of --set, or edits of a manifest. `later` is another team's edit."""

    target: str
    changes: list
    later: Put

    def manifest(self, namespace="shop"):
        objects = {
            (value["kind"], value["metadata"]["name"]): value for value in built_in(namespace) + custom(namespace)
        }
        value = objects[TARGETS[self.target][0]]
        value["metadata"] |= {"labels": {"tier": "front"}, "annotations": {"karpenter.sh/do-not-disrupt": "true"}}
        return value

    def changed(self, value):
        value = json.loads(json.dumps(value))
        for change in sorted(self.changes, key=lambda change: isinstance(change, Put) and change.index is not None):
            if isinstance(change, Put):
                change.apply(value)
            else:
                set_key(value, *change.split("="))
        if value["spec"].get("strategy", {}).get("type") == "Recreate":
            value["spec"]["strategy"].pop("rollingUpdate", None)
        return value

    def edited(self, value):
        value = json.loads(json.dumps(value))
        self.later.apply(value)
        return value

    def write_patches(self, live, results):
        """Write the patches of the change itself, from a snapshot of the object. Return their folder."""
        if all(isinstance(change, str) for change in self.changes):
            self.write_undo(live, None, results)
        else:
            (old,) = snapshot_of([live])
            (new,) = snapshot_of([self.changed(live)])
            edit = ObjectEdit("", *({**value, WITHHELD: None} for value in (old, new)))
            (results / "patches/proposed").mkdir(parents=True)
            for name, data in components_of([edit], [edit.target], ()).patches.items():
                (results / "patches/proposed" / name).write_bytes(data)
        return results / "patches/proposed"

    def write_undo(self, live, manifest, results):
        """Plan the change with --set if that can express it, and else with -f. Return the folder of its undo."""
        results.mkdir(exist_ok=True)
        if all(isinstance(change, str) for change in self.changes):
            proposal, _ = proposed([live], sets=[f"{self.target}:{change}" for change in self.changes])
            proposal.write_patches(str(results))
            return results / "undo/proposed"
        (results / "new.yaml").write_text(yaml.safe_dump(self.changed(manifest)))
        return write_manifest_undo([live], results / "new.yaml")


def write_manifest_undo(objects, file):
    """Write the undo of -f beside its file, without a run."""
    proposed(objects, files=[str(file)])[0].write_undo(SimpleNamespace(candidates=()), str(file.parent))
    return file.parent / "undo-manifests"


def drawn(seed):
    draw = random.Random(seed)
    target = list(TARGETS)[seed % len(TARGETS)]
    _, changes, edits = TARGETS[target]
    # Two changes of one list or field would not be independent.
    by_path = {change if isinstance(change, str) else change.path: change for change in draw.sample(changes, 3)}
    chosen = list(by_path.values())[: draw.randint(1, 3)]
    later = draw.choice(edits)
    if later.path.startswith(APP) and any(getattr(change, "path", "") == f"{POD}.containers" for change in chosen):
        later = Put("spec.minReadySeconds", 5)
    return Trial(target, chosen, later)


def drawn_change(seed):
    """Return a trial whose change a snapshot holds whole. Every third one removes something from a Deployment."""
    trial, draw = drawn(seed), random.Random(seed)
    if seed % 3 == 0:
        return Trial("deploy/web", draw.sample([*_REMOVALS, *_POD_CHANGES[:5]], 3), trial.later)
    stored = [change for change in trial.changes if change not in DEFAULTED and "spec.triggers" not in change]
    return trial._replace(changes=stored or ["metadata.labels.tier=null"])


def differences(expected, found):
    """Return the fields in which two objects differ, apart from empty values, defaults and the order of items."""
    sides = [_sorted(with_server_fields(found, value)) for value in (_with_behavior(expected, found), found)]
    return [leaf.shown for leaf in changed_fields(*sides)]


def _with_behavior(expected, found):
    if "behavior" not in found["spec"]:
        return expected
    return {**expected, "spec": {"behavior": {}, **expected["spec"]}}


def _sorted(value):
    if isinstance(value, dict):
        return {key: _sorted(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return sorted(map(_sorted, value), key=_order)
    return value


def _order(item):
    return item["name"] if isinstance(item, dict) and "name" in item else json.dumps(item, sort_keys=True)
