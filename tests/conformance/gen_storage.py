"""Seeded scenarios that are all about storage: what `gen.py` has rarely or not at all.

In-tree disks and their migration, selectors and modes of free volumes, tracked capacity, attachments, missing drivers,
shared and exclusive claims; in mode `run` also waits in PreBind, and storage objects that come, change and go.

    python tests/conformance/gen_storage.py evaluate|run SEED COUNT | oracle MODE -golden -repeat 8
"""

from __future__ import annotations

import copy
import json
import random
import sys

ZONE, BETA_ZONE = "topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"
HOST = "kubernetes.io/hostname"
ZONES = ("eu-west-a", "eu-west-b", "eu-west-c")
CSI, EBS, GCE = "csi.example.com", "ebs.csi.aws.com", "pd.csi.storage.gke.io"
MIGRATED = "storage.alpha.kubernetes.io/migrated-plugins"
SELECTED, COMPLETED = "volume.kubernetes.io/selected-node", "pv.kubernetes.io/bind-completed"
LISTS = {
    "Node": "nodes", "Pod": "pods", "StorageClass": "storageClasses", "CSIDriver": "csiDrivers", "CSINode": "csiNodes",
    "CSIStorageCapacity": "csiStorageCapacities", "VolumeAttachment": "volumeAttachments",
    "PersistentVolume": "persistentVolumes", "PersistentVolumeClaim": "persistentVolumeClaims",
}  # fmt: skip


class Scenario:
    def __init__(self, mode, seed, number):
        self.id = f"storage-{mode}-{seed}-{number}"
        self.r = random.Random(self.id)
        self.objects = {listed: [] for listed in LISTS.values()}
        self.nodes = [f"n{index}" for index in range(self.r.randint(2, 7))]
        # No two volumes have one size: upstream would choose between them by the order of a map.
        self.sizes = self.r.sample(range(1, 200), 199)
        self.claims = []
        self.count = 0
        for name in self.nodes:
            self.node(name)
        self.classes()
        for _ in range(self.r.randint(0, 8)):
            self.volume(self.pick("static", "static", "dynamic"))

    def pick(self, *choices):
        return self.r.choice(choices)

    def maybe(self, chance, **fields):
        return fields if self.r.random() < chance else {}

    def name(self, prefix):
        self.count += 1
        return f"{prefix}{self.count}"

    def add(self, kind, name, meta=None, **fields):
        made = {"metadata": {"name": name, **(meta or {})}, **fields}
        self.objects[LISTS[kind]].append(made)
        return made

    def node(self, name):
        zone = self.pick(*ZONES)
        keys = self.pick((ZONE,), (ZONE,), (ZONE,), (ZONE, BETA_ZONE), (BETA_ZONE,), ())
        keys += self.pick((), ("topology.ebs.csi.aws.com/zone", "topology.gke.io/zone"))
        labels = {HOST: name, "rack": str(self.r.randint(1, 4)), **dict.fromkeys(keys, zone)}
        amounts = {"cpu": str(self.r.randint(4, 16)), "memory": "32Gi", "pods": "20"}
        self.add("Node", name, {"labels": labels}, status={"allocatable": amounts})
        if self.r.random() < 0.8:
            self.add("CSINode", name, **self.csi_node(name))

    def csi_node(self, name):
        drivers = [
            {"name": driver, "nodeID": name, **self.maybe(0.8, allocatable={"count": self.r.randint(0, 5)})}
            for driver in (CSI, EBS, GCE)
            if self.r.random() < 0.8
        ]
        plugins = self.pick("", "kubernetes.io/aws-ebs", "kubernetes.io/aws-ebs,kubernetes.io/gce-pd")
        return {"meta": {"annotations": {MIGRATED: plugins}}, "spec": {"drivers": drivers}}

    def classes(self):
        late = "WaitForFirstConsumer"
        self.add("StorageClass", "static", provisioner="kubernetes.io/no-provisioner", volumeBindingMode=late)
        self.add("StorageClass", "in-tree", provisioner="kubernetes.io/aws-ebs", volumeBindingMode=late)
        self.add("StorageClass", "immediate", provisioner=CSI)
        allowed = [{"matchLabelExpressions": [{"key": ZONE, "values": self.r.sample(ZONES, 2)}]}]
        self.add(
            "StorageClass",
            "dynamic",
            provisioner=CSI,
            volumeBindingMode=late,
            **self.maybe(0.4, allowedTopologies=allowed),
        )
        spec = {"storageCapacity": self.r.random() < 0.5, "preventPodSchedulingIfMissing": self.r.random() < 0.3}
        self.add("CSIDriver", CSI, spec=spec)
        for key, value in self.pick([(ZONE, zone) for zone in ZONES], [(HOST, name) for name in self.nodes]):
            self.add(
                "CSIStorageCapacity", self.name("capacity"), {"namespace": "default"}, storageClassName="dynamic",
                nodeTopology={"matchLabels": {key: value}}, capacity=f"{self.r.randint(10, 300)}Gi",
                **self.maybe(0.3, maximumVolumeSize=f"{self.r.randint(10, 90)}Gi"),
            )  # fmt: skip

    def term(self):
        key, operator, values = self.pick(
            (ZONE, "In", self.r.sample(ZONES, 2)),
            (ZONE, "In", self.r.sample(ZONES, 2)),
            (BETA_ZONE, "In", self.r.sample(ZONES, 2)),
            (HOST, "In", [self.pick(*self.nodes)]),
            (HOST, "NotIn", [self.pick(*self.nodes)]),
            ("rack", "Gt", ["1"]),
        )
        if self.r.random() < 0.05:
            return {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n0"]}]}
        return {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}

    def source(self, name):
        return self.pick(
            {"awsElasticBlockStore": {"volumeID": self.pick(f"vol-{name}", f"aws://eu-west-a/vol-{name}")}},
            {"gcePersistentDisk": {"pdName": name, "readOnly": self.pick(True, False)}},
            {"cinder": {"volumeID": name}},
            {"rbd": {"monitors": self.r.sample("abc", 2), "image": name, "readOnly": self.pick(True, False)}},
        )

    def volume(self, class_name, claim=""):
        name = self.name("pv")
        source = self.pick(
            self.source(name), *[{"csi": {"driver": self.pick(CSI, CSI, EBS), "volumeHandle": name}}] * 2
        )
        terms = [self.term() for _ in range(self.pick(1, 1, 2))]
        spec = {
            "capacity": {"storage": f"{self.sizes.pop()}Gi"},
            "accessModes": self.pick(["ReadWriteOnce"], ["ReadWriteOnce", "ReadWriteMany", "ReadWriteOncePod"]),
            "storageClassName": class_name,
            **source,
            **self.maybe(0.6, nodeAffinity={"required": {"nodeSelectorTerms": terms}}),
            **self.maybe(0.1, volumeMode="Block"),
            **({"claimRef": {"namespace": "default", "name": claim}} if claim else {}),
        }
        labels = {"tier": self.pick("fast", "slow")}
        if self.r.random() < 0.25:
            labels[self.pick(ZONE, BETA_ZONE)] = "__".join(self.r.sample(ZONES, self.pick(1, 2)))
        phase = self.pick(*["Available"] * 9, "Released")
        self.add("PersistentVolume", name, {"labels": labels}, spec=spec, status={"phase": phase})
        if self.r.random() < 0.3:
            attached = {"attacher": CSI, "nodeName": self.pick(*self.nodes), "source": {"persistentVolumeName": name}}
            self.add("VolumeAttachment", self.name("attachment"), spec=attached)
        return name

    def claim(self, name, is_bound, meta=None):
        class_name = self.pick(
            "static", "static", "dynamic", "dynamic", "dynamic", "in-tree", *self.pick((), (), ("immediate",))
        )
        spec = {
            "accessModes": [self.pick("ReadWriteOnce", "ReadWriteOnce", "ReadWriteMany", "ReadWriteOncePod")],
            "resources": {"requests": {"storage": f"{self.r.randint(1, 60)}Gi"}},
            "storageClassName": class_name,
            **self.maybe(0.2, selector={"matchLabels": {"tier": "fast"}}),
        }
        marks = {}
        if is_bound:
            spec["volumeName"], marks[COMPLETED] = self.volume(class_name, name), "yes"
        elif self.r.random() < 0.1:
            marks[SELECTED] = self.pick(*self.nodes)
        elif self.r.random() < 0.1:
            self.volume(class_name, name)
        self.add(
            "PersistentVolumeClaim", name, {"namespace": "default", "annotations": marks, **(meta or {})}, spec=spec
        )
        return name

    def pod(self, node=""):
        name, volumes = self.name("p"), []
        for index in range(self.pick(1, 1, 2, 3)):
            kind, is_bound = self.r.random(), self.r.random() < (0.9 if node else 0.4)
            if kind < 0.15:
                source = self.source(self.pick("x", "y"))
            elif kind < 0.25:
                owner = {"apiVersion": "v1", "kind": "Pod", "name": name, "uid": f"default/{name}", "controller": True}
                self.claim(f"{name}-v{index}", is_bound, {"ownerReferences": [owner]})
                source = {"ephemeral": {"volumeClaimTemplate": {"spec": {}}}}
            else:
                if kind > 0.45 or not self.claims:
                    self.claims.append(self.claim(self.name("c"), is_bound))
                source = {
                    "persistentVolumeClaim": {"claimName": self.claims[-1] if kind > 0.45 else self.pick(*self.claims)}
                }
            if not any(source.items() <= other.items() for other in volumes):
                volumes.append({"name": f"v{index}", **source})
        spec = {
            "containers": [{"name": "c", "image": "app", "resources": {"requests": {"cpu": self.pick("100m", "1")}}}],
            "volumes": volumes,
            # Priorities differ, so that upstream's choice among candidates for preemption is no tie.
            "priority": self.count if node else self.pick(0, 1000 + self.count),
            **({"nodeName": node} if node else {}),
        }
        return {"metadata": {"name": name, "namespace": "default"}, "spec": spec}

    def change(self):
        """A step that may help a waiting pod, or end a wait in PreBind."""
        kind = self.pick(*(kind for kind in LISTS if kind != "Node"), "PersistentVolume", "PersistentVolumeClaim")
        held = self.objects[LISTS[kind]]
        if not held:
            return None
        made = copy.deepcopy(self.pick(*held))
        if kind in {"Pod", "VolumeAttachment"}:
            return {"op": "delete", "kind": kind, "object": made}
        if kind != "CSIDriver" and self.r.random() < 0.4:
            held[:] = [each for each in held if each["metadata"]["name"] != made["metadata"]["name"]]
            return {"op": "create", "kind": kind, "object": made}
        if kind == "CSINode":
            fresh = self.csi_node(made["metadata"]["name"])
            made["metadata"].update(fresh["meta"])
            made["spec"] = fresh["spec"]
        elif kind == "StorageClass":
            made.pop("allowedTopologies", None)
        elif kind == "CSIDriver":
            made["spec"]["storageCapacity"] = False
        elif kind == "CSIStorageCapacity":
            made["capacity"] = f"{self.r.randint(10, 300)}Gi"
        elif kind == "PersistentVolume":
            made["metadata"]["labels"] = {"tier": "fast"}
            made["spec"].pop("nodeAffinity", None)
        elif "volumeName" not in made["spec"]:
            made["spec"]["volumeName"] = self.volume(made["spec"]["storageClassName"], made["metadata"]["name"])
            made["metadata"]["annotations"] = {COMPLETED: "yes", SELECTED: self.pick(*self.nodes)}
        return {"op": "update", "kind": kind, "object": made}


def generate(mode, seed, number):
    """Scenario `number` of a seed."""
    made = Scenario(mode, seed, number)
    made.objects["pods"] += [made.pod(made.pick(*made.nodes)) for _ in range(made.r.randint(0, 6))]
    scenario = {"id": made.id, "tags": ["storage"], "config": None, "objects": made.objects}
    if mode == "evaluate":
        return {**scenario, "pod": made.pod()}
    args = [{"name": "VolumeBinding", "args": {"bindTimeoutSeconds": made.pick(6, 600)}}]
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"pluginConfig": args}],
    }
    steps = [
        {"at": 0.1 + n * 0.37, "op": "create", "kind": "Pod", "object": made.pod()} for n in range(made.r.randint(1, 4))
    ]
    steps += [{"at": 3.25 + n * 1.3, **step} for n in range(8) if (step := made.change())]
    return {**scenario, "config": config, "steps": steps, "until": 18}


if __name__ == "__main__":
    for index in range(int(sys.argv[3])):
        print(json.dumps(generate(sys.argv[1], int(sys.argv[2]), index)))
