"""Ask random edits of random clusters both ways: a small run must pass no gate that the whole cluster fails.

    PYTHONPATH=tests python -m support.small_run_trial [--cases 200] [--first 0]

Ten cases in a row share a cluster: a tenth of the typical one, for 25 minutes, with a burst of load.
"""

import argparse
import sys
import tempfile
from collections import Counter
from copy import deepcopy
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

import numpy as np

from benchmarks.typical_cluster import DAEMONS, HOST, MINUTES, ZONE, TypicalCluster, made
from benchmarks.typical_history import history_of
from stowplan_autoscaling.answers.gates import OF_COMPARISONS, CostLimit
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.experiment.plan import MOST_SEEDS
from stowplan_autoscaling.experiment.runner import InProcess
from stowplan_autoscaling.experiment.small_run.running import TOO_LARGE, RestMattersError, small_run
from stowplan_autoscaling.fitting import Change, Settings, Signal, fit, write_directory
from stowplan_autoscaling.fitting.kept import KeptFit
from stowplan_autoscaling.loading.owners import template_in
from stowplan_operator.garbage import relax_collector
from stowplan_operator.planning.gate import cost_objections, statuses_of, tripped
from stowplan_operator.planning.quick import Gate

SITUATIONS = (
    "consolidation", "node groups", "full fixed nodes", "pool near its limit", "shared quota", "affinity",
    "slow nodes", "priorities", "roomy fixed nodes", "consolidation",
)  # fmt: skip
ELASTIC = ("consolidation", "node groups")
COST_LIMITS = (0, 5, 10, 20, 50)
PER_CLUSTER = 10
_FROM_HOUR, _BURST = 9, 9 * 60 + 10


class Outcome(NamedTuple):
    """`reason` says why the small run did not decide. `missed` has the gates that it passed in error."""

    situation: str
    edit: str
    reason: str
    is_harmless: bool | None
    missed: list[str]
    is_false_alarm: bool = False


def of_kind(cluster, *kinds):
    return [value for value in cluster.objects if value["kind"] in kinds]


def pod_specs(cluster, workload):
    """Return the pod spec of a workload, of its ReplicaSet and of its pods."""
    templates = [template_in(value) for value in cluster.objects]
    return [template["spec"] for template in templates if app_of(template) == workload.name]


def app_of(template):
    return template.get("metadata", {}).get("labels", {}).get("app")


def services(cluster):
    return [workload for workload in cluster.workloads if workload.kind != "DaemonSet"]


def without_pools(cluster, copies):
    """Make the nodes fixed ones, and add empty copies of them."""
    cluster.objects = [value for value in cluster.objects if value["kind"] != "ConfigMap"]
    for node in list(cluster.nodes) * copies:
        cluster.nodes.append(replace(node, name=f"node-{len(cluster.nodes):04d}"))
        cluster.objects.append(cluster.nodes[-1].as_object(has_karpenter=False))
    for node in of_kind(cluster, "Node"):
        del node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"]


def limit_pools(cluster, rng):
    for pool in of_kind(cluster, "NodePool"):
        nodes = sum(node.pool == pool["metadata"]["name"] for node in cluster.nodes)
        pool["spec"]["limits"] = {"cpu": str(8 * (nodes + int(rng.choice((0, 1, 20)))))}


def add_quotas(cluster, rng):
    for namespace in sorted({workload.namespace for workload in services(cluster)}):
        own = [workload for workload in services(cluster) if workload.namespace == namespace]
        peak = sum(workload.requests[0] * workload.replicas[_BURST - 10 : _BURST + 15].max() for workload in own)
        hard = {"requests.cpu": f"{int(peak * rng.uniform(1.05, 1.6))}m"}
        cluster.objects.append(made("v1", "ResourceQuota", namespace, "team", spec={"hard": hard}))


def add_affinities(cluster, rng):
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    for workload in services(cluster):
        if workload.target or workload.replicas[0] > 3:
            continue
        neighbours = [other.name for other in services(cluster) if other.namespace == workload.namespace]
        rule, key, app = "podAntiAffinity", HOST, workload.name
        if rng.random() < 0.4:
            rule, key, app = "podAffinity", str(rng.choice((ZONE, HOST))), str(rng.choice(neighbours))
        for spec in pod_specs(cluster, workload):
            spec["affinity"] = {
                rule: {required: [{"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}}]}
            }


def add_priorities(cluster, rng):
    cluster.objects.append(made("scheduling.k8s.io/v1", "PriorityClass", "", "high", value=1000))
    for workload in services(cluster):
        for spec in pod_specs(cluster, workload) if rng.random() < 0.3 else ():
            spec |= {"priorityClassName": "high", "priority": 1000}


def drop_daemon_sets(cluster):
    """Keep only the two largest, since their pods take most of the time of a run."""
    dropped = set(DAEMONS) - {"kube-proxy", "otel-agent"}
    cluster.workloads = [workload for workload in cluster.workloads if workload.name not in dropped]
    cluster.objects = [value for value in cluster.objects if app_of(template_in(value)) not in dropped]


def add_burst(cluster, rng):
    """Raise the load of the autoscaled workloads within a minute, and record the replicas that follow it."""
    for workload in cluster.workloads:
        if workload.target:
            factor = rng.uniform(1.0, 1.7)
            workload.cores = workload.cores * np.where(MINUTES >= _BURST, factor, 1.0)
            workload.replicas = np.ceil(workload.replicas * np.where(MINUTES > _BURST, factor, 1.0))


@lru_cache(maxsize=1)
def cluster_of(number):
    """Return a cluster's situation, the cluster and its history."""
    situation, rng = SITUATIONS[number % len(SITUATIONS)], np.random.default_rng([1, number])
    has_groups = situation == "node groups" or situation.endswith("fixed nodes")
    cluster = TypicalCluster(
        scale=0.1, from_hour=_FROM_HOUR, hours=25 / 60, seed=number, cores="8",
        autoscaler="cluster-autoscaler" if has_groups else "karpenter",
    )  # fmt: skip
    drop_daemon_sets(cluster)
    add_burst(cluster, rng)
    if situation.endswith("fixed nodes"):
        without_pools(cluster, copies=int(situation.startswith("roomy")))
    if situation == "shared quota":
        # Two namespaces would make every reach half of the cluster.
        spread_over_namespaces(cluster)
    additions = {
        "pool near its limit": limit_pools,
        "shared quota": add_quotas,
        "affinity": add_affinities,
        "priorities": add_priorities,
    }
    if situation in additions:
        additions[situation](cluster, rng)
    history = history_of(cluster)
    if situation == "slow nodes":
        for series in history.of(Signal.NODE_CLAIM_SECONDS):
            series.values[:] *= 6
    return situation, cluster, history


def spread_over_namespaces(cluster):
    namespaces = {workload.name: f"team-{index % 6}" for index, workload in enumerate(services(cluster))}
    for workload in services(cluster):
        workload.namespace = namespaces[workload.name]
    for value in cluster.objects:
        if namespace := namespaces.get(app_of(template_in(value)) or value["metadata"]["name"]):
            value["metadata"]["namespace"] = namespace


def random_edit(cluster, rng):
    """Return the description of an edit of one workload, and the change."""
    scaled = [workload for workload in services(cluster) if workload.target]
    pool = scaled if rng.random() < 0.5 else services(cluster)
    workload = pool[rng.integers(len(pool))]
    keys = ("target", "target", "min", "max") if workload.target else ("replicas", "replicas", "replicas")
    key = str(rng.choice((*keys, "cpu", "memory", "limits", "limits", "load")))
    factor = float(rng.choice((0.5, 0.7, 0.85, 0.9, 1.1, 1.2, 1.4, 2.0)))
    if key in {"limits", "max"}:
        # Only a lower one can do harm.
        factor = float(rng.choice((0.3, 0.5, 0.7, 0.85, 1.2)))
    name = f"{workload.kind} {workload.namespace}/{workload.name}"
    description = f"{name} {key} x{factor}"
    if key == "load":
        return description, Change(load_factors={name: factor})
    kind = "HorizontalPodAutoscaler" if key in {"target", "min", "max"} else workload.kind
    edited = deepcopy(next(value for value in of_kind(cluster, kind) if value["metadata"]["name"] == workload.name))
    edited["metadata"] = {"namespace": workload.namespace, "name": workload.name}
    spec, replicas = edited["spec"], workload.replicas[_BURST + 5]
    if key == "target":
        spec["metrics"][0]["resource"]["target"]["averageUtilization"] = round(workload.target * min(factor, 1.5))
    elif key == "min":
        spec["minReplicas"] = min(max(round(factor * replicas / 1.5), 1), spec["maxReplicas"])
    elif key == "max":
        spec["maxReplicas"] = max(round(factor * replicas), spec["minReplicas"])
    elif key == "replicas":
        spec["replicas"] = max(spec["replicas"] + round(5 * (factor - 1) + np.sign(factor - 1) / 2), 1)
    else:
        resources = spec["template"]["spec"]["containers"][0]["resources"]
        cpu, memory = f"{round(workload.cpu * factor)}m", f"{round(workload.memory * factor)}Mi"
        requests = {"cpu": {"cpu": cpu}, "memory": {"memory": memory}, "limits": {"cpu": cpu, "memory": memory}}[key]
        resources["requests"] |= requests
        if key == "limits" or (key == "memory" and factor > 1):
            resources["limits"] |= requests
    return description, Change(files={"edit.yaml": [edited]})


def passed_in_error(small, whole):
    """Return the gates that `plan --quick` passes with the small run's answer, and that the whole cluster fails."""
    failed = tripped(statuses_of(whole), OF_COMPARISONS)
    missed = [name for name in failed if Gate([name]).is_surely_passed(small)]
    for limit in COST_LIMITS:
        if cost_objections(whole, limit, is_percent=False) and Gate(
            (), CostLimit(limit, is_percent=False)
        ).is_surely_passed(small):
            missed.append(f"cost {limit}")
    return missed


def is_beyond_noise(gate, whole):
    """Return whether the whole cluster fails a gate by more than what its seeds leave undecided."""
    if gate in {"harm", "worse", "trade-off"}:
        return any(
            ruling.kind == "harm" or ruling.metric == "costPerMonth"
            for ruling in whole.rulings
            if ruling.kind in {"harm", "price"}
        )
    return True


def ask(case, folder, *, measures_every_case=False):
    """Return the outcome of a case. The whole cluster runs only where its answer is needed for a count."""
    situation, cluster, history = cluster_of(case // PER_CLUSTER)
    edit, change = random_edit(cluster, np.random.default_rng([2, case]))
    root = str(Path(folder, f"cluster-{case // PER_CLUSTER}"))
    files = fit(cluster.objects, history, change, Settings(catalog=cluster.catalog, seeds=2), kept=KeptFit(root))
    source = write_directory(root, files)
    plan = plan_of(source, most_seeds=MOST_SEEDS)
    try:
        small = small_run(plan, root, InProcess(), is_settled=Gate(["harm"]).is_settled)
    except RestMattersError as error:
        if not (measures_every_case and situation in ELASTIC) or str(error) == TOO_LARGE:
            return Outcome(situation, edit, str(error), None, [])
        whole = compare(replace(plan, most_seeds=0), root, InProcess())
        return Outcome(situation, edit, str(error), not whole.rulings_of("proposed", "harm"), [])
    whole = compare(replace(plan, most_seeds=0), root, InProcess())
    if missed := passed_in_error(small, whole):
        # Chance harms some workload in two seeds now and then.
        whole = compare(plan_of(source, seeds=MOST_SEEDS), root, InProcess())
        missed = [gate for gate in passed_in_error(small, whole) if is_beyond_noise(gate, whole)]
    is_false_alarm = "harm" in statuses_of(small) and "harm" not in statuses_of(whole)
    return Outcome(situation, edit, "", not whole.rulings_of("proposed", "harm"), missed, is_false_alarm)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--cases", type=int, default=200)
    parser.add_argument("--first", type=int, default=0)
    options = parser.parse_args()
    relax_collector()
    outcomes = []
    with tempfile.TemporaryDirectory() as folder:
        for case in range(options.first, options.first + options.cases):
            outcomes.append(outcome := ask(case, folder, measures_every_case=True))
            harm = {True: "harmless", False: "harmful", None: "not run"}[outcome.is_harmless]
            flaws = [*(f"MISSED {gate}" for gate in outcome.missed), *["FALSE ALARM"] * outcome.is_false_alarm]
            print(
                case, outcome.situation, outcome.edit, harm, outcome.reason or "small run", *flaws, sep="; ", flush=True
            )
    decided = [outcome for outcome in outcomes if not outcome.reason]
    elastic = [outcome for outcome in outcomes if outcome.situation in ELASTIC and outcome.is_harmless]
    missed, went_on = sum(bool(outcome.missed) for outcome in decided), sum(bool(outcome.reason) for outcome in elastic)
    print(
        f"{len(decided)} of {len(outcomes)} decided by the small run:", dict(Counter(one.situation for one in decided))
    )
    print(f"of these, {sum(not outcome.is_harmless for outcome in decided)} harmful, {missed} passed in error, "
          f"{sum(outcome.is_false_alarm for outcome in decided)} false alarms")  # fmt: skip
    print(f"{went_on} of {len(elastic)} small, harmless edits of elastic clusters needed the whole cluster")
    print(f"{sum(outcome.reason == TOO_LARGE for outcome in outcomes)} edits were too large for their pool")
    return int(missed > 0)


if __name__ == "__main__":
    sys.exit(main())
