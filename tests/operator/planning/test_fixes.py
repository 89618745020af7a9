"""The edits of a finding are arguments that --set accepts, and they change what the fix names."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.findings.edits import Fixes, set_argument
from stowplan_autoscaling.cosim.results.report import Finding
from support.edits import SPREAD, proposed, snapshot_of
from support.pull_requests import HPA, NODE, workload
from support.simulations import write

WEB, API, POOL = "Deployment default/web", "Deployment default/api", "NodePool default"
SCALER, BUDGET = "HorizontalPodAutoscaler default/web", "PodDisruptionBudget default/web"


def objects():
    web = workload(replicas=2)
    template = web["spec"]["template"]
    template["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
    term = {"weight": 1, "podAffinityTerm": {"topologyKey": "zone", "labelSelector": SPREAD["labelSelector"]}}
    template["spec"]["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}
    template["spec"]["topologySpreadConstraints"] = [SPREAD]
    template["spec"]["containers"][0]["resources"]["limits"] = {"cpu": "7", "memory": "1Gi"}
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}}
    budget["spec"] = {"minAvailable": 2, "selector": SPREAD["labelSelector"]}
    disruption = {"consolidationPolicy": "WhenEmpty", "consolidateAfter": "2h", "budgets": [{"nodes": "0"}]}
    pool = {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "default"}}
    pool["spec"] = {"template": {"spec": {"requirements": []}}, "disruption": disruption}
    namespaced = (web, workload("api"), HPA, budget)
    return [NODE, pool, *({**one, "metadata": {**one["metadata"], "namespace": "default"}} for one in namespaced)]


@pytest.fixture(scope="module")
def fixes(tmp_path_factory):
    incident = {"workload": WEB, "container": "app", "oomKills": 1, "throttled": "0.5"}
    spec = {"duration": "1m", "cluster": {"objects": snapshot_of(objects())}, "recording": {"incidents": [incident]}}
    document = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "a"}, "spec": spec}
    return Fixes(load_simulation(write(tmp_path_factory.mktemp("fixes"), document)), trial=lambda *_: True)


def fixed(fixes, kind, name):
    """Return the JSON of the objects that the finding's command changes."""
    code, _, cause = kind.partition("/")
    found = fixes.added_to(Finding(code=code, cause=cause, objects=(name,), evidence={"wanted": 7}))
    proposal, change = proposed(objects(), sets=[set_argument(edit) for edit in found.edits])
    assert not proposal.warnings
    return json.dumps(list(change.files.values()))


@pytest.mark.parametrize(
    ("kind", "name", "text"),
    [
        ("node-kept/when-empty", POOL, '"WhenEmptyOrUnderutilized"'),
        ("node-kept/consolidate-after", POOL, '"consolidateAfter": "1m"'),
        ("node-kept/disruption-budget", POOL, '"nodes": "10%"'),
        ("nodes-expire-early", POOL, '"expireAfter": "720h"'),
        ("node-kept/pdb", BUDGET, '"maxUnavailable": 1'),
        ("node-kept/local-storage", WEB, 'safe-to-evict": "true"'),
        ("node-kept/required-spread", WEB, '"maxSkew": 3'),
        ("replicas-not-spread/zone", API, '"topologyKey": "topology.kubernetes.io/zone"'),
        ("replicas-not-spread/node", WEB, '"topologyKey": "zone"'),
        ("recorded-oom-kills", WEB, '"memory": "1536Mi"'),
        ("hpa-at-max/load", SCALER, '"maxReplicas": 7'),
        ("hpa-at-min", SCALER, '"minReplicas": 7'),
        ("hpa-flapping/short-window", SCALER, '"stabilizationWindowSeconds": 300'),
    ],
)
def test_the_command_sets_the_value(fixes, kind, name, text):
    assert text in fixed(fixes, kind, name)


@pytest.mark.parametrize(
    ("kind", "name", "text"),
    [
        ("node-kept/pdb", BUDGET, '"minAvailable": 2'),
        ("node-kept/do-not-disrupt", WEB, 'do-not-disrupt": "true"'),
        ("node-kept/preferred-anti-affinity", WEB, "podAffinityTerm"),
        ("recorded-throttling", WEB, '"cpu": "7"'),
    ],
)
def test_the_command_removes_the_cause(fixes, kind, name, text):
    assert text in json.dumps(objects())
    assert text not in fixed(fixes, kind, name)


@pytest.mark.parametrize(
    "found",
    [
        Finding(code="node-kept", cause="pdb", objects=(BUDGET,), evidence={"advice": "this budget guards data"}),
        Finding(code="node-churn", objects=(POOL,)),
    ],
    ids=["other advice", "consolidateAfter is long already"],
)
def test_no_command_goes_against_the_fix(fixes, found):
    assert fixes.added_to(found).edits == ()
