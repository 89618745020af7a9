"""Predicts drills from a snapshot of a real control plane, then does them there, and compares.

    PYTHONPATH=tests python tests/live/drills.py [drain] [zone] [drift] [webhook] [exempt] [crashloop]

Results go to build/live/drill-NAME, and the tables of docs/contributing/live-check.md are rewritten. Exit codes: 0 as
predicted, 1 not.
"""

from __future__ import annotations

import json
import statistics
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from conftest import build_folder
from integration.control_plane import API_SERVER, CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.kube_api import KubeApi, sure
from live import webhook as policy
from live.comparison import Row
from live.page import table_of, with_table
from live.peers import Peers
from live.prediction import manifests, write_catalogue
from live.run import REPOSITORY, fresh, show
from stowplan_autoscaling.drills import DrillResult, Rehearsal, Settings
from stowplan_autoscaling.questions.drill.runs import Runs

READY_AFTER = 20
TOLERANCE = 0.2
SEEDS = 3
ZONE = "topology.kubernetes.io/zone"
PREFERS_B = {"weight": 100, "preference": {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["b"]}]}}
IN_B = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [PREFERS_B]}}
LIKE_KWOK = {
    "provider": {"request": "0s", "boot": {"median": "1s", "sigma": 0}, "initialization": "1s", "shutdown": "0s"},
    "kubelet": {"sandboxMin": "0s", "sandboxMax": "100ms", "plegRelist": "100ms", "defaultImageSize": "1Ki"},
    "instanceTypesFile": "types.json",
}


def workload(name, replicas, kind="Deployment", cpu="500m", **spec):
    """Its pods take READY_AFTER seconds: the probe tells the simulation, and the annotation tells kwok."""
    probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": READY_AFTER, "periodSeconds": 1}
    container = {"name": "app", "image": "app", "resources": {"requests": {"cpu": cpu}}, "readinessProbe": probe}
    toleration = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}
    template = {
        "metadata": {"labels": {"app": name}, "annotations": {"stowplan.io/ready-after": f"{READY_AFTER}s"}},
        "spec": {"containers": [container], "tolerations": [{**toleration, "tolerationSeconds": 30}], **spec},
    }
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": "default"}, "spec": spec}


def budget(name, unavailable):
    spec = {"maxUnavailable": unavailable, "selector": {"matchLabels": {"app": name}}}
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec}


def node(name, zone, kwok="fake"):
    room = {"cpu": "4", "memory": "16Gi", "pods": "110"}
    labels = {"kubernetes.io/hostname": name, ZONE: zone}
    metadata = {"name": name, "labels": labels, "annotations": {"kwok.x-k8s.io/node": kwok}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": {"capacity": room, "allocatable": room}}


class Stage:
    """A real cluster, with what is predicted for it and what is observed in it."""

    def __init__(self, plane: ControlPlane, folder: Path) -> None:
        self.plane, self.folder, self._api = plane, folder, plane.api
        self.wanted: dict[str, int] = {}

    @property
    def api(self) -> KubeApi:
        """The client, on a new connection: the server closes one that was idle during a drain or a prediction."""
        self._api.close()
        return self._api

    def create(self, *objects) -> None:
        """Create the objects, and wait until all replicas are ready."""
        for each in objects:
            sure(self.api.create(each))
            self.wanted |= (
                {each["metadata"]["name"]: each["spec"]["replicas"]} if "replicas" in each.get("spec", {}) else {}
            )
        if self.watch(lambda: self.serving() == self.wanted, 180)[0] is None:
            raise TimeoutError(f"only {self.serving()} of {self.wanted} are ready")

    def nodes(self) -> dict[str, dict]:
        return {each["metadata"]["name"]: each for each in sure(self.api.request("GET", "/api/v1/nodes"))["items"]}

    def serving(self, dead: Collection[str] = ()) -> Counter[str]:
        return Counter(
            pod["metadata"]["labels"]["app"]
            for pod in self.api.all("v1", "Pod", "default")
            if pod["spec"].get("nodeName") not in dead and "deletionTimestamp" not in pod["metadata"]
            if any(each["type"] == "Ready" and each["status"] == "True" for each in pod["status"].get("conditions", ()))
        )

    def watch(
        self, is_done: Callable[[], bool], limit: float, dead: Collection[str] = ()
    ) -> tuple[float | None, Counter]:
        """Return when it was done, None if not within the limit, and each workload's seconds without a ready pod."""
        begun = last = time.monotonic()
        down: Counter[str] = Counter()
        while not is_done():
            if last - begun > limit:
                return None, down
            time.sleep(1)
            serving, now = self.serving(dead), time.monotonic()
            down.update({name: now - last for name in self.wanted if not serving[name]})
            last = now
        return time.monotonic() - begun, down

    def predict(self, kind: str, target: str = "") -> list[DrillResult]:
        """Take a snapshot, and return the drill's result for each seed."""
        command = [sys.executable, "-m", "stowplan_operator", "snapshot", "--kubeconfig", str(self.plane.kubeconfig)]
        subprocess.run([*command, str(self.folder / "cluster.json")], check=True, capture_output=True)
        write_catalogue(self.folder / "types.json")
        source, found = self.folder / "simulation.yaml", []
        for seed in range(SEEDS):
            spec = {"duration": "1h", "seed": seed, "cluster": {"snapshot": "cluster.json"}, **LIKE_KWOK}
            head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "live"}}
            source.write_text(json.dumps({**head, "spec": spec}))
            runs = Runs(source=str(source), results=str(self.folder / "prediction"))
            drills = Rehearsal(runs, Settings(kinds=[kind], tries_fixes=False)).run().drills
            found += [each for each in drills if each.target == target]
        return found

    def roll(self, patience: int, suffix: str = "new") -> set[str]:
        """Replace each node with a surge of one. Return the workloads whose eviction a budget refused to the end."""
        for name, old in sorted(self.nodes().items()):
            new = f"{name}-{suffix}"
            sure(self.api.create(node(new, old["metadata"]["labels"][ZONE])))
            self.plane.kubectl("wait", f"node/{new}", "--for=condition=Ready").check_returncode()
            for _ in range(0, patience, 40):
                if self.plane.kubectl("drain", name, "--timeout=40s").returncode == 0:
                    break
            else:
                return self.on_nodes([name])
            self.plane.kubectl("delete", "node", name).check_returncode()
        return set()

    def on_nodes(self, names: Collection[str]) -> set[str]:
        pods = self.api.all("v1", "Pod", "default")
        return {pod["metadata"]["labels"]["app"] for pod in pods if pod["spec"].get("nodeName") in names}


def same(what: str, predicted: list[set[str]], observed: set[str]) -> Row:
    def shown(names):
        return ", ".join(sorted(name.rpartition("/")[2] for name in names)) or "none"

    texts = sorted(set(map(shown, predicted)))
    return Row(what, "; or ".join(texts), shown(observed), "equal", texts == [shown(observed)])


def close(what: str, predicted: list[float | None], observed: float | None) -> Row:
    """Compare with the median of the seeds."""
    if None in predicted or observed is None:
        return Row(what, str(predicted), str(observed), "within 20%", False)
    median = statistics.median(predicted)
    text = f"{median:.0f} s"
    if round(min(predicted)) != round(max(predicted)):
        text += f" ({min(predicted):.0f} to {max(predicted):.0f})"
    return Row(what, text, f"{observed:.0f} s", "within 20%", abs(median - observed) <= TOLERANCE * observed)


def down_in(drills: list[DrillResult]) -> list[set[str]]:
    return [{each.workload for each in drill.harms if each.down_seconds} for drill in drills]


def blockers_in(drills: list[DrillResult]) -> list[set[str]]:
    return [
        {name for each in drill.findings if each.code == "upgrade-blocked" for name in each.objects} for drill in drills
    ]


def drain(stage: Stage, peers: Peers) -> Iterator[Row]:
    """`kubectl drain` of three nodes, and then again with a budget that allows no eviction."""
    stage.create(*(node(f"n{number}", "abc"[number]) for number in range(3)))
    stage.create(workload("web", 6, cpu="1500m"), budget("web", 1), workload("login", 1))
    predicted = stage.predict("upgrade")
    with ThreadPoolExecutor() as pool:
        # A client serves one thread.
        rolling = pool.submit(Stage(stage.plane, stage.folder).roll, 400)
        seconds, down = stage.watch(rolling.done, 900)
    yield close("length of the upgrade", [each.duration_seconds for each in predicted], seconds)
    yield same("workloads that are down", down_in(predicted), set(down))
    yield same("blockers", blockers_in(predicted), rolling.result())
    stage.create(workload("ledger", 2, cpu="100m"), budget("ledger", 0))
    yield same("blockers with maxUnavailable: 0", blockers_in(stage.predict("upgrade")), stage.roll(120))


def zone(stage: Stage, peers: Peers) -> Iterator[Row]:
    """The kwok process that plays zone b is killed."""
    with Peers(stage.plane, build_folder()) as others:
        others.start_kwok("in-b")
        stage.create(node("n0", "a"), node("n1", "b", "in-b"), node("n2", "b", "in-b"), node("n3", "c"))
        time.sleep(5)
        stage.create(
            workload("web", 4), workload("login", 1, affinity=IN_B), workload("db", 1, "StatefulSet", affinity=IN_B)
        )
        predicted = stage.predict("zone", "b")
    _, down = stage.watch(lambda: False, 200, dead := ("n1", "n2"))
    lasting = [{each.workload for each in drill.harms if each.missing} for drill in predicted]
    login = [
        next((each.down_seconds for each in drill.harms if each.workload.endswith("/login")), None)
        for drill in predicted
    ]
    yield same("workloads that are down", down_in(predicted), set(down))
    yield same("workloads that do not come back", lasting, set(Counter(stage.wanted) - stage.serving(dead)))
    yield close("downtime of login", login, down.get("login"))


def drift(stage: Stage, peers: Peers) -> Iterator[Row]:
    """A new label in the NodePool under a budget of one node, and then again with a budget that allows no eviction."""
    node_class, pool = manifests("nodepool.yaml")
    pool["spec"]["disruption"] = {
        "consolidationPolicy": "WhenEmpty",
        "consolidateAfter": "1h",
        "budgets": [{"nodes": "1"}],
    }
    only = {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["s-4x-amd64-linux"]}
    pool["spec"]["template"]["spec"]["requirements"].append(only)
    peers.start_karpenter([node_class, pool])
    stage.create(workload("web", 6, cpu="1500m"), budget("web", 1), workload("login", 1))

    def upgrade(image: str, limit: int) -> tuple[list[DrillResult], float | None, set[str], set[str]]:
        predicted, old = stage.predict("upgrade"), set(stage.nodes())
        patch = json.dumps({"spec": {"template": {"metadata": {"labels": {"image": image}}}}})
        stage.plane.kubectl("patch", "nodepool", "default", "--type=merge", "-p", patch).check_returncode()
        seconds, down = stage.watch(lambda: old.isdisjoint(stage.nodes()), limit)
        return predicted, seconds, set(down), old & set(stage.nodes())

    predicted, seconds, down, left = upgrade("2", 600)
    yield close("length of the upgrade", [each.duration_seconds for each in predicted], seconds)
    yield same("workloads that are down", down_in(predicted), down)
    yield same("blockers", blockers_in(predicted), stage.on_nodes(left))
    stage.create(workload("ledger", 1, cpu="100m"), budget("ledger", 0))
    predicted, _, _, left = upgrade("3", 150)
    # Karpenter repeats no DisruptionBlocked event for minutes, even if its reason changes, so the budgets are asked.
    budgets = stage.api.all("policy/v1", "PodDisruptionBudget", "default")
    closed = {each["metadata"]["name"] for each in budgets if not each["status"]["disruptionsAllowed"]}
    yield same("blockers with maxUnavailable: 0", blockers_in(predicted), stage.on_nodes(left) & closed)


def webhook(stage: Stage, peers: Peers, exempted: tuple[str, ...] = ("login",)) -> Iterator[Row]:
    """Zone b is lost with the only pod of a fail-closed webhook, which has to admit its own replacement."""
    backend = workload(policy.NAME, 1, affinity=IN_B)
    backend["spec"]["template"]["metadata"]["annotations"]["stowplan.io/pod-ip"] = "192.0.2.1"
    with Peers(stage.plane, build_folder()) as others:
        others.start_kwok("in-b")
        stage.create(node("n0", "a"), node("n1", "b", "in-b"), node("n2", "c"))
        time.sleep(5)
        stage.create(backend)
        for each in policy.objects(stage.folder, list(exempted)):
            stage.plane.kubectl("create", "-f", "-", stdin=json.dumps(each)).check_returncode()
        time.sleep(5)
        stage.create(workload("web", 3), workload("login", 1, affinity=IN_B))
        predicted = stage.predict("zone", "b")
    _, down = stage.watch(lambda: False, 220, dead := ("n1",))
    lasting = [{each.workload for each in drill.harms if each.missing} for drill in predicted]
    yield same("workloads that are down", down_in(predicted), set(down))
    yield same("workloads that do not come back", lasting, set(Counter(stage.wanted) - stage.serving(dead)))
    blamed = [{each.workload for each in drill.harms if each.cause == "webhook-down"} for drill in predicted]
    refused = {
        each["metadata"]["labels"]["app"]
        for each in stage.api.all("apps/v1", "ReplicaSet", "default")
        if "no endpoints available" in json.dumps(each["status"])
    }
    yield same("refused by the webhook at the end", blamed, refused)


def exempt(stage: Stage, peers: Peers) -> Iterator[Row]:
    """The same loss, with the webhook's own pods exempt."""
    return webhook(stage, peers, ("login", policy.NAME))


def crashloop(stage: Stage, peers: Peers) -> Iterator[Row]:
    """`kubectl drain` while both pods under a budget crash-loop, and then again with AlwaysAllow."""
    stage.create(node("n0", "a"), node("n1", "b"))
    stage.create(workload("billing", 2), budget("billing", 1), workload("web", 2), budget("web", 1))
    container = {"name": "app", "ready": False, "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    status = {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [container]}
    for pod in stage.plane.kubectl("get", "pods", "-l", "app=billing", "-o", "name").stdout.split():
        patch = json.dumps({"status": status})
        stage.plane.kubectl("patch", pod, "--subresource=status", "-p", patch).check_returncode()
    yield same("blockers", blockers_in(stage.predict("upgrade")), stage.roll(80))
    patch = json.dumps({"spec": {"unhealthyPodEvictionPolicy": "AlwaysAllow"}})
    stage.plane.kubectl("patch", "pdb", "billing", "-p", patch).check_returncode()
    stage.plane.kubectl("uncordon", *stage.nodes()).check_returncode()
    yield same("blockers with AlwaysAllow", blockers_in(stage.predict("upgrade")), stage.roll(80, "next"))


def main(names: list[str]) -> int:
    page, holds = REPOSITORY / "docs/contributing/live-check.md", True
    for scenario in (
        each for each in (drain, zone, drift, webhook, exempt, crashloop) if each.__name__ in names or not names
    ):
        name = f"drill-{scenario.__name__}"
        folder, programs = fresh(REPOSITORY / "build/live" / name), build_folder()
        with (
            policy.serving(folder) as flags,
            ControlPlane(
                programs / "rig",
                folder / "control-plane",
                components=(CONTROLLER_MANAGER, SCHEDULER),
                flags={API_SERVER: flags},
            ) as plane,
            Peers(plane, programs) as peers,
        ):
            peers.start_kwok()
            rows = []
            for row in scenario(Stage(plane, folder), peers):
                show(name, [row])
                rows.append(row)
        (folder / "table.md").write_text(table_of(rows), encoding="utf-8")
        page.write_text(with_table(page.read_text(encoding="utf-8"), name, table_of(rows)), encoding="utf-8")
        holds = holds and all(row.holds for row in rows)
    return 0 if holds else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
