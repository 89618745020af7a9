"""Every count and place in the first answer follows from the dump by arithmetic, whether or not anything runs."""

from collections import Counter, defaultdict
from copy import deepcopy
from random import Random

import pytest

from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import Settings, write_directory
from stowplan_autoscaling.questions.judge.today.short_run import Suspects
from stowplan_autoscaling.questions.plan.without_replay import describe_cluster
from stowplan_operator.planning import Prepared
from stowplan_operator.planning.fitting import analyze_and_fit
from stowplan_operator.planning.present import Present
from stowplan_operator.planning.sources import Cluster, Sources
from stowplan_scheduler.quantity import NANOS, parse_quantity
from support.sweeps import sampled
from support.varied_clusters import cluster_named

pytestmark = pytest.mark.slow

ZONE = "topology.kubernetes.io/zone"
SHAPES = ("three nodes", "group at its minimum", "roomy fixed nodes", "small pods")


def scattered(objects, rng):
    """Put the nodes into random zones, and make every workload spread over them."""
    objects = deepcopy(objects)
    nodes = [value for value in objects if value["kind"] == "Node"]
    region = nodes[0]["metadata"]["labels"][ZONE][:-1]
    for number, node in enumerate(nodes):
        node["metadata"]["labels"][ZONE] = region + ("ab"[number] if number < 2 else rng.choice("aabc"))
    for value in objects:
        pod = value if value["kind"] == "Pod" else template_in(value)
        if pod:
            selector = {"matchLabels": {"app": pod["metadata"]["labels"]["app"]}}
            rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}
            pod["spec"]["topologySpreadConstraints"] = [rule]
    return objects


def answers(objects, history, catalog, folder):
    """Return the answer without any run, and the one with the short run that --details makes."""
    settings = Settings(catalog=catalog, surveys_nodes=True, seeds=1)
    source = write_directory(str(folder / "out"), analyze_and_fit(objects, history, None, settings))
    sources = Sources(start=history.start, end=history.end)
    present = Present.of(
        Prepared(
            source=source, sources=sources, cluster=Cluster(objects), history=history, change=None, settings=settings
        )
    )
    plan = plan_of(source)
    suspects = Suspects(plan.first)
    assert not suspects.need_run
    runs = present.short_runs(plan, str(folder), lambda: False)
    return [describe_cluster(plan, suspects, own) for own in (None, runs)]


def cores(amount):
    return parse_quantity(amount) / NANOS


@pytest.mark.parametrize("seed", range(sampled(8)))
def test_the_counts_and_places_are_those_of_the_dump(tmp_path, seed):
    cluster, history = cluster_named(SHAPES[seed % len(SHAPES)])
    objects = scattered(cluster.objects, Random(seed))
    nodes = {value["metadata"]["name"]: value for value in objects if value["kind"] == "Node"}
    zone_of = {name: node["metadata"]["labels"][ZONE] for name, node in nodes.items()}
    hosts, requested = defaultdict(list), Counter()
    for pod in (value for value in objects if value["kind"] == "Pod"):
        metadata, spec = pod["metadata"], pod["spec"]
        hosts[f"Deployment {metadata['namespace']}/{metadata['labels']['app']}"].append(spec["nodeName"])
        requested[spec["nodeName"]] += sum(cores(one["resources"]["requests"]["cpu"]) for one in spec["containers"])

    report, with_run = answers(objects, history, cluster.catalog, tmp_path)
    findings = report.candidates[0].findings
    assert with_run.candidates[0].findings == findings

    shares = {name: requested[name] / cores(node["status"]["allocatable"]["cpu"]) for name, node in nodes.items()}
    assert {node.name: node.cpu for node in report.nodes} == pytest.approx(shares, abs=1e-3)

    uneven, together = {}, {}
    for workload, names in hosts.items():
        zones = Counter(zone_of[name] for name in names)
        counts = sorted((zones[zone] for zone in set(zone_of.values())), reverse=True)
        if counts[0] - counts[-1] > 1:
            uneven[workload] = ", ".join(map(str, counts))
        if len(names) > 1 and len(zones) == 1:
            together[workload] = "node" if len(set(names)) == 1 else "zone"
    by_code = defaultdict(list)
    for found in findings:
        by_code[found.code].append(found)
    assert {found.objects[0]: found.evidence["counts"] for found in by_code["spread-violated"]} == uneven
    assert {name: found.cause for found in by_code["replicas-not-spread"] for name in found.objects} == together
    single = {workload for workload, names in hosts.items() if len(names) == 1}
    assert {name for found in by_code["no-spare-replica"] for name in found.objects} == single

    spare = [node.name for node in report.nodes if node.state == "spare"]
    room = sum(cores(node["status"]["allocatable"]["cpu"]) for name, node in nodes.items() if name not in spare)
    assert requested.total() <= room
    for found in by_code["node-kept"]:
        kept = [node for node in report.nodes if node.saving and found.cause in {one.cause for one in node.blockers}]
        assert found.evidence["nodes"] == len(kept)
        assert found.cause != "pdb"

    held = [found for found in with_run.candidates[0].explanations if found.code == "replicas-held"]
    current = [found for found in held if "decided" not in found.evidence]
    assert current
    for found in current:
        assert found.title.startswith(f"{found.objects[0]} has {len(hosts[found.objects[0]])} replicas")
