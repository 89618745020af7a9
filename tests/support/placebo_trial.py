"""Give generated clusters a profile that scores as the default scheduler does, and count how often it is said to save.

    PYTHONPATH=tests python -m support.placebo_trial [--count 30] [--first 0]

Even seeds have Karpenter, and odd ones the Cluster Autoscaler. Each cluster gets the placebo as a profile that its
workloads name, as one that a namespace's label routes to, and as the default scheduler's own.
"""

import argparse
import json
import random
import sys
import tempfile
from pathlib import Path

from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.garbage import relax_collector
from stowplan_operator.planning import Inputs, Proposal, plan
from support.drill_clusters import Cluster
from support.priced_clusters import grouped, write_catalog

FORMS = ("named", "routed", "default")
PLACEBO = {"scoringStrategy": {"type": "LeastAllocated"}}
PACKING = {
    "scoringStrategy": {"type": "MostAllocated"},
    "plugins": {"multiPoint": {"enabled": [{"name": "NodeResourcesFit", "weight": 10}]}},
}


def manifests(form, scoring, namespace="shop"):
    """Return the objects that give a cluster this scoring in one of the FORMS."""
    if form == "default":
        profile = {
            "schedulerName": "default-scheduler",
            "pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": scoring["scoringStrategy"]}}],
            # No generated node has an image, so this is a change that alters no score.
            "plugins": {"score": {"disabled": [{"name": "ImageLocality"}]}, **scoring.get("plugins", {})},
        }
        head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
        return [{**head, "profiles": [profile]}]
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"name": "pack"}}
    profile = {**head, "spec": {"schedulerName": "pack", **scoring}}
    metadata = {"name": namespace, "labels": {"stowplan.io/profile": "pack"}}
    return [profile] if form == "named" else [profile, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}]


def write_inputs(folder, cluster, objects):
    """Write a cluster, its prices and a change. The nodes run a release that can route a namespace."""
    for node in cluster.of("Node"):
        node["status"]["nodeInfo"] = {"kubeletVersion": "v1.36.0"}
    cluster.write(folder)
    write_catalog(folder)
    (folder / "new.yaml").write_text("\n---\n".join(map(json.dumps, objects)))


def loose(**pool):
    """Return four nodes with two pods each, all of which would fit on two."""
    cluster = Cluster(4, ["on-demand"], **pool)
    return cluster.deployment("web", 4, cpu="700m").deployment("api", 4, cpu="700m")


def sparse():
    """Return four nodes with one pod each. Restarting all at once leaves a node empty, under any profile."""
    cluster = Cluster(4, ["on-demand"])
    for name, cpu in (("a", "200m"), ("b", "200m"), ("c", "2"), ("d", "2")):
        cluster.deployment(name, 1, cpu=cpu)
    return cluster


def generated(seed):
    """Return a cluster of four to seven nodes that are about half full, so that any restart may free one."""
    draw = random.Random(seed)
    nodes = draw.randint(4, 7)
    if seed % 2:
        cluster = grouped([("main", nodes, 1, 20)])
    else:
        policy = draw.choice(("WhenEmpty", "WhenEmpty", "WhenEmptyOrUnderutilized"))
        cluster = Cluster(nodes, ["on-demand"], disruption={"consolidationPolicy": policy})
    pods = 0
    while pods < 2 * nodes:
        replicas = draw.randint(1, 4)
        cluster.deployment(f"app-{pods}", replicas, cpu=draw.choice(("500m", "900m", "1200m")))
        pods += replicas
    return cluster


def answer_to_placebo(seed, form, folder):
    write_inputs(folder, generated(seed), manifests(form, PLACEBO))
    inputs = Inputs(snapshot=str(folder / "cluster.json"), catalog=str(folder / "types.csv"))
    return plan(inputs, str(folder / "out"), Proposal(files=[str(folder / "new.yaml")]), seeds=1, executor=InProcess())


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--count", type=int, default=30)
    parser.add_argument("--first", type=int, default=0)
    given = parser.parse_args()
    relax_collector()
    claims = rehearsed = replays = 0
    for seed in range(given.first, given.first + given.count):
        for form in FORMS:
            with tempfile.TemporaryDirectory() as folder:
                report = answer_to_placebo(seed, form, Path(folder))
            cost = next(found for found in report.differences if found.metric == "costPerMonth")
            effect = report.candidates[1].after_releases
            claims += cost.median < 0
            rehearsed += effect is not None and not effect.obstacle
            replays += effect is not None and effect.replayed_rise < 0
            print(f"seed {seed}, {form}: {cost.median:+.0f} a month, {report.verdict.summary}", flush=True)
    print(f"{claims} of {given.count * len(FORMS)} placebos are said to save, and {rehearsed} were rehearsed")
    print(f"the replay alone shows a saving for {replays}")
    return 1 if claims else 0


if __name__ == "__main__":
    sys.exit(main())
