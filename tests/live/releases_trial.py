"""A quiet cluster goes through three rounds of releases: under kube-scheduler, a packing profile and a placebo.

The prediction is made from a snapshot of the cluster before any release, so it needs no history.
"""

import json
import math
import random
import statistics
import time

from integration.kube_api import sure
from live.recordings import keep_objects
from live.saving_trials import PACK, node_pool
from live.twins import INSTANCE_TYPE, Trial, deployment, running
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH

PLACEBO = PACK | {"profiles": [{"schedulerName": "placebo"}]}
PEAK = 1.4
"""The nodes are launched for this multiple of the replicas, so that the cluster has room to spare, as after a rush."""
PATIENCE = 150


class Releases(Trial):
    """20 Deployments without load, in a pool that removes only empty nodes. The placebo shows the noise."""

    changes = ("pack", "placebo")
    unchanged, alike = ("current",), ("current", "placebo")
    metrics = ("cost",)
    calm_seconds = 20
    apps, rounds = 20, 3

    def shorten(self):
        self.apps, self.rounds = 3, 2

    def pools(self):
        node_class, pool = node_pool(["4"], "WhenEmpty", "15s")
        pool["spec"]["disruption"]["budgets"] = [{"nodes": "100%"}]
        return [node_class, pool]

    def workloads(self, load=PEAK):
        for number in range(self.apps):
            draw = random.Random(f"{self.seed}/{number}")
            requests = {"cpu": draw.choice(("500m", "750m", "1", "1250m")), "memory": draw.choice(("512Mi", "1Gi"))}
            app = deployment(f"app-{number:02}", requests)
            app["spec"]["replicas"] = math.ceil(load * draw.randint(4, 7))
            app["spec"]["template"]["metadata"]["annotations"]["stowplan.io/ready-after"] = "1s"
            yield app

    def change(self, arm):
        return [{"pack": PACK, "placebo": PLACEBO}[arm]]

    def launch_nodes(self, twin, folder):
        super().launch_nodes(twin, folder)
        for app in self.workloads(load=1):
            sure(twin.api.patch(app, {"spec": {"replicas": app["spec"]["replicas"]}}))
        twin.wait_until_calm(self.calm_seconds)
        _wait_for(lambda: not _has_empty_node(twin), twin, "the removal of empty nodes")
        keep_objects(twin, folder / "cluster.json.gz")
        for arm in self.changes:
            (folder / f"{arm}.yaml").write_text(json.dumps(*self.change(arm)))

    def inputs(self, folder):
        return folder / "cluster.json.gz", "--no-prometheus"

    def predicted(self, answer, metric):
        """Return the monthly cost after the releases, and that cost with the change which the answer states."""
        before = answer["candidates"][1]["afterReleases"]["before"]["monthlyCost"]
        rise = next(found["median"] for found in answer["differences"] if found["metric"] == "costPerMonth")
        return before, before + rise

    def record(self, folder, arm):
        prices = self.prices(folder)
        with running(folder / "logs" / arm, folder / "etcd") as twin:
            self.resume_autoscaler(twin)
            if arm in self.changes:
                twin.start_stowplan("worker", "--config", folder / f"{arm}.yaml")
            truth = {"firstPlacement": twin.placement(), "firstNodes": len(twin.nodes()), "rounds": []}
            for number in range(self.rounds):
                began = time.monotonic()
                self._release_all(twin, arm, number)
                _wait_for(lambda: not _has_empty_node(twin), twin, "the removal of empty nodes")
                nodes = twin.nodes()
                hourly = sum(prices[node["labels"][INSTANCE_TYPE]] for node in nodes)
                schedulers = sorted({pod["spec"]["schedulerName"] for pod in twin.pods()})
                seconds = round(time.monotonic() - began)
                reading = {"nodes": len(nodes), "cost": hourly * HOURS_PER_MONTH, "schedulers": schedulers}
                truth["rounds"].append(reading | {"seconds": seconds, "placement": twin.placement()})
                print(f"{arm}, round {number + 1}: {len(nodes)} nodes after {seconds} s", flush=True)
        # As in the simulation, the first round is not read.
        truth |= {"cost": statistics.mean(reading["cost"] for reading in truth["rounds"][1:]), "mostSecondsLate": 0}
        (folder / f"{arm}.truth.json").write_text(json.dumps(truth))

    def _release_all(self, twin, arm, number):
        """Roll out one Deployment after the other, in an order that all arms share."""
        apps = list(self.workloads())
        random.Random(f"{self.seed}/order/{number}").shuffle(apps)
        scheduler = arm if arm in self.changes else "default-scheduler"
        template = {"metadata": {"annotations": {"release": str(number)}}, "spec": {"schedulerName": scheduler}}
        for app in apps:
            name = app["metadata"]["name"]
            sure(twin.api.patch(app, {"spec": {"template": template}}))
            _wait_for(lambda name=name: _is_rolled_out(twin, name), twin, f"the rollout of {name}")


def _is_rolled_out(twin, name):
    app = sure(twin.api.request("GET", f"/apis/apps/v1/namespaces/default/deployments/{name}"))
    status = app["status"]
    counts = {status.get(field, 0) for field in ("replicas", "updatedReplicas", "availableReplicas")}
    is_current = status.get("observedGeneration") == app["metadata"]["generation"]
    return is_current and counts == {app["spec"]["replicas"]} and not status.get("terminatingReplicas")


def _has_empty_node(twin):
    return not {node["name"] for node in twin.nodes()} <= set(twin.placement().values())


def _wait_for(is_done, twin, what):
    deadline = time.monotonic() + PATIENCE
    while not is_done():
        twin.peers.check()
        if time.monotonic() > deadline:
            raise TimeoutError(f"{what} does not end; the logs are in {twin.work}")
        time.sleep(0.5)
