"""Roll pods out under the real kube-scheduler, and print where they land beside what `stowplan plan` predicted.

    PYTHONPATH=tests python -m live.landing

Each side of a purpose gets a new control plane from `make oracle`. This script stands in for the kubelets: it reports
bound pods as ready, and removes deleted ones. As in a rehearsal, the second and third round of rollouts are read.
"""

import json
import random
import time
from collections import Counter
from contextlib import closing
from pathlib import Path
from statistics import fmean
from tempfile import TemporaryDirectory

from conftest import build_folder
from integration.control_plane import API_SERVER, CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.kube_api import path_of, sure
from stowplan_autoscaling.questions.fitting.snapshot import amount_of
from support.drill_clusters import ZONE
from support.landing_clusters import configuration, default_spread, no_image_locality, packed_gpus
from support.priced_clusters import candidates, plan

ROUNDS, PATIENCE = 3, 120
READY = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
FLAGS = {
    API_SERVER: ["--disable-admission-plugins=TaintNodesByCondition"],
    CONTROLLER_MANAGER: ["--controllers=deployment,replicaset"],
    SCHEDULER: ["--config=scheduler.json"],
}


def measured(row, nodes, pods):
    """Return the real figure of a row, counted without Stowplan's code for it."""
    figure, subject = row["figure"], row["subject"]
    nodes = {node["metadata"]["name"]: node for node in nodes}
    if figure.startswith("replicas"):
        hosts = [pod["spec"]["nodeName"] for pod in pods if subject.endswith(f"/{pod['metadata']['labels']['app']}")]
        zones = [nodes[host]["metadata"]["labels"][ZONE] for host in hosts]
        return max(Counter(hosts if figure == "replicas-on-node" else zones).values())
    if figure == "free-gpu-nodes":
        return len(nodes.keys() - {pod["spec"]["nodeName"] for pod in pods})
    used = Counter()
    for pod in pods:
        used[pod["spec"]["nodeName"]] += amount_of(pod["spec"]["containers"][0]["resources"]["requests"][subject])
    sizes = {name: amount_of(node["status"]["allocatable"][subject]) for name, node in nodes.items()}
    if figure == "fullest-node":
        return max(used[name] / size for name, size in sizes.items())
    return max(size - used[name] for name, size in sizes.items())


def finish_rollout(api, deployment):
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        live = sure(api.read(deployment))
        for listed in api.all("v1", "Pod", "shop"):
            pod = {**listed, "apiVersion": "v1", "kind": "Pod"}
            if "deletionTimestamp" in pod["metadata"]:
                api.request("DELETE", f"{path_of(pod)}?gracePeriodSeconds=0")
            elif pod["spec"].get("nodeName") and pod["status"]["phase"] != "Running":
                api.patch(pod, READY, subresource="status")
        counts = {live["status"].get(field) for field in ("replicas", "updatedReplicas", "availableReplicas")}
        is_current = live["status"].get("observedGeneration") == live["metadata"]["generation"]
        if is_current and counts == {live["spec"]["replicas"]}:
            return
        time.sleep(0.2)
    raise TimeoutError(f"the rollout of {deployment['metadata']['name']} does not end")


def create(api, cluster):
    """Create the pods on their nodes of the dump first, and then the owners, which adopt them."""
    sure(api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}))
    for kind in ("Node", "Pod", "ReplicaSet", "Deployment"):
        for item in cluster.of(kind):
            metadata = {
                key: item["metadata"][key] for key in ("name", "namespace", "labels") if item["metadata"].get(key)
            }
            if kind == "ReplicaSet":
                metadata["labels"] = item["spec"]["selector"]["matchLabels"]
            sure(api.create({**item, "metadata": metadata}))
    for deployment in cluster.of("Deployment"):
        finish_rollout(api, deployment)


def roll_out(folder, cluster, config):
    """Return the pods after each round that is read."""
    folder.mkdir()
    (folder / "scheduler.json").write_text(json.dumps(config | {"clientConnection": {"kubeconfig": "kubeconfig"}}))
    plane = ControlPlane(build_folder() / "rig", folder, components=(CONTROLLER_MANAGER, SCHEDULER), flags=FLAGS)
    deployments, readings = cluster.of("Deployment"), []
    with plane, closing(plane.api) as api:
        create(api, cluster)
        for number in range(ROUNDS):
            random.Random(number).shuffle(deployments)
            template = {"metadata": {"annotations": {"release": str(number)}}}
            for deployment in deployments:
                sure(api.patch(deployment, {"spec": {"template": template}}))
                finish_rollout(api, deployment)
            readings.append(api.all("v1", "Pod", "shop"))
            assert len(readings[-1]) == len(cluster.of("Pod"))
    return readings[1:]


def main():
    for purpose in (default_spread, packed_gpus, no_image_locality):
        cluster, change = purpose()
        with TemporaryDirectory() as temporary:
            folder = Path(temporary)
            (folder / "new.json").write_text(json.dumps(change))
            plan(folder, cluster, "-q", "-f", folder / "new.json")
            sides = roll_out(folder / "before", cluster, configuration()), roll_out(folder / "after", cluster, change)
            for row in candidates(folder)[1]["afterReleases"]["landings"]:
                before, after = (fmean(measured(row, cluster.of("Node"), pods) for pods in side) for side in sides)
                figures = f"predicted {row['before']:g} -> {row['after']:g}, real {before:g} -> {after:g}"
                print(f"{purpose.__name__}: {row['figure']} {row['subject']}: {figures}", flush=True)


if __name__ == "__main__":
    main()
