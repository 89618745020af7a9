"""Scenarios with volumes for the Karpenter oracle, and the answers worth keeping of what it prints.

python gen_volumes.py scenarios SEED COUNT | karpenter -runs 8 | python gen_volumes.py keep | gzip -9n > FILE
"""

from __future__ import annotations

import json
import random
import sys
from typing import Any

ZONES = ["test-zone-a", "test-zone-b", "test-zone-c"]
ZONE = "topology.kubernetes.io/zone"
HOST = "kubernetes.io/hostname"
DRIVERS = ["ebs.csi.aws.com", "disk.example.com"]
TYPES = [f"{family}-{size}x-amd64-linux" for family in "cs" for size in (2, 4, 8, 16)]
WAIT = "WaitForFirstConsumer"
MARKS = {
    "karpenter.kwok.sh/kwoknodeclass",
    *(f"karpenter.sh/{key}" for key in ("initialized", "nodepool", "registered")),
}

Json = dict[str, Any]


def one_of(key: str, *values: str) -> Json:
    """An expression on a label."""
    return {"key": key, "operator": "In", "values": list(values)}


class Maker:
    """One scenario. Volumes of pods on a node are mostly in its zone; a few claims are broken in one way or another."""

    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.claims: list[Json] = []
        self.volumes: list[Json] = []
        self.hosts = [f"n{number}" for number in range(rng.randint(0, 5))]

    def classes(self) -> list[Json]:
        """Free in the choice of a zone, with allowed topologies, in-tree, and Immediate."""
        terms = [self.rng.sample(ZONES, self.rng.randint(1, 2)) for _ in range(self.rng.randint(1, 2))]
        allowed = [{"matchLabelExpressions": [{"key": ZONE, "values": zones}]} for zones in terms]
        rows: list[tuple[str, str, str, list[Json]]] = [
            ("any", DRIVERS[0], WAIT, []),
            ("some", DRIVERS[1], WAIT, allowed),
            ("in-tree", "kubernetes.io/aws-ebs", WAIT, []),
            ("at-once", DRIVERS[0], "Immediate", []),
        ]
        return [
            {"metadata": {"name": name}, "provisioner": driver, "volumeBindingMode": mode, "allowedTopologies": terms}
            for name, driver, mode, terms in rows
        ]

    def claim(self, name: str, zone: str, *, is_bound: bool) -> None:
        """Add a claim, and its volume."""
        rng = self.rng
        fault = rng.choice(["missing", "lost", "incomplete", "no class"]) if rng.random() < 0.05 else ""
        if fault == "missing":
            return
        if not is_bound or fault == "no class":
            classes = ["", "gone", "at-once"] if fault else ["any", "any", "some", "some", "in-tree"]
            self.claims.append({"metadata": {"name": name}, "spec": {"storageClassName": rng.choice(classes)}})
            return
        annotations = {} if fault == "incomplete" else {"pv.kubernetes.io/bind-completed": "yes"}
        self.claims.append(
            {
                "metadata": {"name": name, "annotations": annotations},
                "spec": {"volumeName": f"pv-{name}"},
                "status": {"phase": "Lost" if fault == "lost" else "Bound"},
            }
        )
        self.volumes.append({"metadata": {"name": f"pv-{name}"}, "spec": self.volume(name, zone)})

    def volume(self, name: str, zone: str) -> Json:
        """The spec of a volume: zonal, regional, reachable from anywhere, or on one host."""
        rng = self.rng
        kind = rng.choice([*["zonal"] * 8, "regional", "regional", "anywhere", "in-tree", "local", "host"])
        spec: Json = {"csi": {"driver": rng.choice(DRIVERS), "volumeHandle": name}}
        terms = [[one_of(ZONE, zone)]]
        if kind == "anywhere":
            return spec
        if kind == "regional":
            terms.insert(rng.randint(0, 1), [one_of(ZONE, rng.choice(ZONES))])
        elif kind == "in-tree":
            spec = {"awsElasticBlockStore": {"volumeID": name}}
            terms = [[one_of("failure-domain.beta.kubernetes.io/zone", zone)]]
        elif kind in {"local", "host"}:
            spec = {"local": {"path": "/disk"}} if kind == "local" else spec
            terms = [[one_of(HOST, rng.choice(self.hosts or ["n0"]))]]
        return {**spec, "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": t} for t in terms]}}}

    def workload(self, name: str, zone: str, most: int) -> Json:
        """Pods with claims of their own, ephemeral ones, one that they share, or none. `zone` "": they are pending."""
        rng = self.rng
        replicas = rng.randint(1, most)
        pods = [f"{name}-{number}" for number in range(replicas)]
        homes = [zone or rng.choice(ZONES) for _ in pods]
        is_bound = bool(zone) or rng.random() < 0.6
        volumes: list[Json] = []
        for number in range(rng.choice([0, 1, 1, 1, 2])):
            volume, kind = f"v{number}", rng.choice(["own", "own", "ephemeral", "shared"])
            source: Json = {"persistentVolumeClaim": {"claimName": f"{{pod}}-{volume}"}}
            names = [f"{pod}-{volume}" for pod in pods]
            if kind == "ephemeral":
                source = {"ephemeral": {"volumeClaimTemplate": {"spec": {}}}}
            elif kind == "shared":
                names = [f"{name}-{volume}"]
                source = {"persistentVolumeClaim": {"claimName": names[0]}}
            volumes.append({"name": volume, **source})
            for claim, home in zip(names, homes, strict=False):
                self.claim(claim, home, is_bound=is_bound)
        requests = {"cpu": f"{rng.randint(1, 6) * 100 + rng.randint(0, 9)}m", "memory": "128Mi"}
        spec = {"volumes": volumes, **self.rule(name)}
        return {"name": name, "replicas": replicas, "labels": {"app": name}, "requests": requests, "spec": spec}

    def rule(self, app: str) -> Json:
        """Mostly nothing; else a rule that the topology of volumes has to go with."""
        kind = self.rng.choice([*[""] * 6, "selector", "spread", "anti"])
        selector = {"labelSelector": {"matchLabels": {"app": app}}}
        if kind == "selector":
            return {"nodeSelector": {ZONE: self.rng.choice(ZONES)}}
        if kind == "spread":
            constraint = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", **selector}
            return {"topologySpreadConstraints": [constraint]}
        terms = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": HOST, **selector}]}
        return {"affinity": {"podAntiAffinity": terms}} if kind else {}

    def node(self, name: str) -> Json:
        """A node of the pool with a few pods."""
        rng = self.rng
        zone = rng.choice(ZONES[: rng.randint(1, 3)])
        return {
            "name": name,
            "nodePool": "default",
            "instanceType": rng.choice(TYPES[1:4] + TYPES[5:]),
            "zone": zone,
            "capacityType": "on-demand",
            "deleting": rng.random() < 0.05,
            "pods": [self.workload(f"{name}{letter}", zone, 3) for letter in "ab"[: rng.randint(1, 2)]],
        }

    def csi_node(self, name: str) -> Json:
        """With a limit, without one, or without a driver."""
        drivers = [
            {"name": driver, "nodeID": name, **({"allocatable": {"count": count}} if count else {})}
            for driver in DRIVERS
            if (count := self.rng.randint(-1, 6)) >= 0
        ]
        return {"metadata": {"name": name}, "spec": {"drivers": drivers}}

    def scenario(self, name: str) -> Json:
        """Disruption where there are enough nodes, most of the time; else provisioning."""
        rng = self.rng
        disrupts = len(self.hosts) > 1 and rng.random() < 0.7
        zones = ZONES if rng.random() < 0.8 else ZONES[:2]
        requirements = [one_of(ZONE, *zones), one_of("karpenter.sh/capacity-type", "on-demand")]
        pool = {"template": {"spec": {"requirements": requirements}}, "disruption": {"budgets": [{"nodes": "100%"}]}}
        waiting = rng.choice([0, 0, 0, 1]) if disrupts else rng.randint(1, 3)
        return {
            "id": name,
            "action": "disrupt" if disrupts else "provision",
            "steps": 3 if disrupts else 0,
            "instanceTypes": TYPES,
            "nodePools": [{"metadata": {"name": "default"}, "spec": pool}],
            "nodes": [self.node(host) for host in self.hosts],
            "pending": [self.workload(f"p{number}", "", 6) for number in range(waiting)],
            "storageClasses": self.classes(),
            "persistentVolumes": self.volumes,
            "persistentVolumeClaims": self.claims,
            "csiNodes": [self.csi_node(host) for host in self.hosts if rng.random() < 0.7],
            "volumeAttachmentLimits": {
                kind: {driver: rng.randint(1, 5) for driver in DRIVERS} for kind in TYPES if rng.random() < 0.9
            },
        }


def without_marks(value: Any) -> Any:
    """An answer without the requirements that every claim has."""
    if isinstance(value, list):
        return [without_marks(each) for each in value if not (isinstance(each, dict) and each.get("key") in MARKS)]
    return {key: without_marks(each) for key, each in value.items()} if isinstance(value, dict) else value


def main(command: str, *arguments: str) -> None:
    """`keep` prints the scenarios in which every run gave the same answer, each with that answer."""
    if command == "scenarios":
        names = [f"volumes-{arguments[0]}-{number}" for number in range(int(arguments[1]))]
        json.dump([Maker(random.Random(name)).scenario(name) for name in names], sys.stdout)
        return
    for record in map(json.loads, sys.stdin):
        if record["deterministic"]:
            kept = {"scenario": record["scenario"], "result": without_marks(record["variants"][0]["result"])}
            sys.stdout.write(json.dumps(kept, separators=(",", ":")) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
