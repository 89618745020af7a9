"""Each static check has an answer for each kind of workload."""

import json
import re
from copy import deepcopy
from itertools import product
from random import Random

import pytest

from stowplan_autoscaling.questions.answer.finding_cards import edit_command, finding_card
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.resources import load_simulation
from support.eks_dump import stored
from support.sweeps import EXHAUSTIVE
from support.workload_kinds import CLUSTERS, KINDS, NAME

SELECTOR = {"matchLabels": {"app": NAME}}
RACK = {"topologyKey": "example.com/rack", "labelSelector": SELECTOR}
BESIDE_NOBODY = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "nobody"}}}
RESTRICTED = {"name": "shop", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}


def budget(name=NAME, **spec):
    return stored("PodDisruptionBudget", name, {"selector": SELECTOR, **spec})


def adding(*objects):
    return lambda cluster, top: deepcopy(list(objects))


def in_pods(**fields):
    def change(cluster, top):
        spec = top["spec"].get("jobTemplate", top)["spec"]
        spec.get("template", top)["spec"].update(fields)
        if top["kind"] in {"Job", "Pod"}:
            # Their pods cannot be edited.
            top["metadata"]["name"] += "-next"
            top["spec"].pop("nodeName", None)
        return [top]

    return change


def budget_for_nobody(cluster, top):
    cluster.add(budget(maxUnavailable=1))
    return [budget(maxUnavailable=1, selector={"matchLabels": {"app": "nobody"}})]


def service_for_nobody(cluster, top):
    service = cluster.add(stored("Service", NAME, {"selector": {"app": NAME}}) | {"apiVersion": "v1"})
    return [service | {"spec": {"selector": {"app": "nobody"}}}]


def immutable_field(cluster, top):
    fields = {"StatefulSet": {"serviceName": "other"}, "Job": {"completions": 9}}
    top["spec"].update(fields.get(top["kind"], {}))
    return [top]


CHANGES = {
    "no eviction": ("eviction", adding(budget(maxUnavailable=0))),
    "all available": ("eviction", adding(budget(minAvailable="100%"))),
    "two budgets": ("eviction", adding(budget(maxUnavailable=1), budget("second", maxUnavailable=1))),
    "quota": ("admission", adding(stored("ResourceQuota", "cpu", {"hard": {"requests.cpu": "10m"}}))),
    "quota of limits": ("admission", adding(stored("ResourceQuota", "cpu", {"hard": {"limits.cpu": "9"}}))),
    "range": (
        "admission",
        adding(stored("LimitRange", "cpu", {"limits": [{"type": "Container", "max": {"cpu": "10m"}}]})),
    ),
    "pod security": ("admission", adding({"apiVersion": "v1", "kind": "Namespace", "metadata": RESTRICTED})),
    "priority class": ("admission", in_pods(priorityClassName="gone")),
    "service account": ("", in_pods(serviceAccountName="gone")),
    "claim": ("", in_pods(volumes=[{"name": "more", "persistentVolumeClaim": {"claimName": "gone"}}])),
    "size": ("fit", in_pods(containers=[{"name": "app", "image": "a", "resources": {"requests": {"cpu": "64"}}}])),
    "node selector": ("fit", in_pods(nodeSelector={"disk": "ssd"})),
    "spread": (
        "",
        in_pods(topologySpreadConstraints=[{**RACK, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]),
    ),
    "affinity": (
        "",
        in_pods(affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [BESIDE_NOBODY]}}),
    ),
    "budget's selector": ("reference", budget_for_nobody),
    "Service's selector": ("reference", service_for_nobody),
    "immutable field": ("", immutable_field),
}
"""Each change, with the check that it must fail for a Deployment and a StatefulSet, if the cluster does not matter."""
PAIRS = list(product(KINDS, CHANGES))


def as_manifest(item):
    metadata = {key: value for key, value in item["metadata"].items() if key in {"name", "namespace", "labels"}}
    return {key: value for key, value in item.items() if key != "status"} | {"metadata": metadata}


@pytest.mark.parametrize("seed", range(1000) if EXHAUSTIVE else range(0, len(PAIRS), 11))
def test_a_failed_check_is_worded_whole(tmp_path, seed):
    random = Random(seed)
    kind, name = PAIRS[seed % len(PAIRS)]
    check, change = CHANGES[name]
    cluster = random.choice(list(CLUSTERS.values()))()
    cluster.add(stored("ServiceAccount", "default", {}) | {"apiVersion": "v1"})
    cluster.add(stored("PriorityClass", "low", {}, namespace="", value=1) | {"apiVersion": "scheduling.k8s.io/v1"})
    top = json.loads(json.dumps(KINDS[kind](cluster, random.randint(1, 3))))
    objects = list(map(as_manifest, change(cluster, top)))
    source = cluster.write(tmp_path, candidates=[{"name": "current"}, {"name": "new", "objects": objects}])
    findings = static_findings(load_simulation(source, candidate="current"), load_simulation(source, candidate="new"))
    if check and kind in {"Deployment", "StatefulSet"}:
        assert check in {found.check for found in findings}, (kind, name)
    for found in findings:
        card = finding_card(found, edit_command(found, []))
        text = " ".join([card.title, found.message, found.fix, *(line.text for line in card.lines)])
        assert card.title
        assert not re.search(r"\{\w+[:}](?! )|\bNone\b(?! of| has| matches)", text), text
