"""Seeded scenarios that are all about devices: what `gen.py` has rarely or not at all.

Constraints, taints, counters, consumable capacity, shared and incomplete pools, several claims, the CEL libraries and
extended resources; in mode `run` also which devices are taken, since that decides what later pods get.

    python tests/conformance/gen_devices.py evaluate|run SEED COUNT | oracle MODE -golden -repeat 8
"""

import json
import random
import sys

GPU, NIC, RESOURCE = "gpu.example.com", "nic.example.com", "example.com/gpu"
OWN = f'device.attributes["{GPU}"]'
SELECTORS = (
    f'{OWN}.?model.orValue("") == "big"',
    f"has({OWN}.numa) && {OWN}.numa < 1",
    f'"memory" in device.capacity["{GPU}"] && device.capacity["{GPU}"].memory.isGreaterThan(quantity("16Gi"))',
    f'cel.bind(a, {OWN}, has(a.firmware) && a.firmware.compareTo(semver("1.2.0")) >= 0)',
    f'{OWN}.?firmware.orValue(semver("0.0.1")) == semver("v1.2", true)',
    f'{OWN}.?model.orValue("").upperAscii().matches("^S")',
    f'device.capacity["{GPU}"].?memory.orValue(quantity("0")).add(quantity("8Gi")).asInteger() > 30000000000',
    '!has(device.attributes["other.example.com"].model)',
    "device.allowMultipleAllocations",
    f'{OWN}.model in ["big", "small"]',
)
POLICIES = (
    None,
    {"default": "4Gi"},
    {"default": "4Gi", "validValues": ["4Gi", "8Gi", "16Gi"]},
    {"default": "2Gi", "validRange": {"min": "2Gi", "step": "3Gi", "max": "14Gi"}},
)


class Scenario:
    def __init__(self, mode, seed, number):
        self.id = f"devices-{mode}-{seed}-{number}"
        self.r = random.Random(self.id)
        self.objects = {name: [] for name in ("deviceClasses", "resourceSlices", "resourceClaims", "nodes", "pods")}
        self.nodes = [f"n{index}" for index in range(self.r.randint(1, 4))]
        self.count = 0
        self.shared = []
        for name, driver in (("gpu", GPU), ("nic", NIC)):
            selectors = [{"cel": {"expression": f'device.driver == "{driver}"'}}]
            served = {"extendedResourceName": RESOURCE} if name == "gpu" else {}
            self.add("deviceClasses", name, spec={"selectors": selectors, **served})
        self.add("deviceClasses", "any", spec={})
        for index, name in enumerate(self.nodes):
            room = {"cpu": str(4 + index), "memory": "16Gi", "pods": "110", **self.maybe(0.15, **{RESOURCE: "2"})}
            self.add("nodes", name, {"labels": {"rack": self.pick("a", "b")}}, status={"allocatable": room})
            if self.r.random() < 0.9:
                self.pool(GPU, name, {"nodeName": name})
        for pool in range(self.pick(0, 0, 1, 2)):
            self.pool(NIC, f"fabric{pool}", self.pick(self.reach(), {"perDeviceNodeSelection": True}))

    def pick(self, *choices):
        return self.r.choice(choices)

    def maybe(self, chance, **fields):
        return fields if self.r.random() < chance else {}

    def name(self, prefix):
        self.count += 1
        return f"{prefix}{self.count}"

    def add(self, listed, name, meta=None, **fields):
        made = {"metadata": {"name": name, **(meta or {})}, **fields}
        self.objects[listed].append(made)
        return made

    def reach(self):
        rack = {"key": "rack", "operator": "In", "values": [self.pick("a", "b")]}
        selector = {"nodeSelectorTerms": [{"matchExpressions": [rack]}]}
        return self.pick({"allNodes": True}, {"nodeSelector": selector}, {"nodeName": self.pick(*self.nodes)})

    def pool(self, driver, name, reach):
        has_counters = self.r.random() < 0.3
        parts = [
            {"devices": [self.device(driver, name, reach, has_counters) for _ in range(self.r.randint(1, 4))]}
            for _ in range(self.pick(1, 1, 2))
        ]
        if has_counters and self.r.random() < 0.9:
            parts.append({"sharedCounters": [{"name": "chip", "counters": {"units": {"value": self.pick("4", "7")}}}]})
        count = len(parts) + (self.r.random() < 0.05)
        for part in parts:
            pool = {"name": name, "generation": 2, "resourceSliceCount": count}
            self.add("resourceSlices", self.name("s"), spec={"driver": driver, "pool": pool, **reach, **part})
        if self.r.random() < 0.1:
            pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
            old = {"driver": driver, "pool": pool, **reach, "devices": [self.device(driver, name, reach, False)]}
            self.add("resourceSlices", self.name("s"), spec=old)

    def device(self, driver, pool, reach, has_counters):
        attributes = {
            **self.maybe(0.95, model={"string": self.pick("big", "small")}),
            **self.maybe(0.9, **{self.pick("numa", f"{GPU}/numa"): {"int": self.pick(0, 1)}}),
            **self.maybe(0.7, firmware={"version": self.pick("1.2.0", "1.2.0-rc.1", "1.10.3")}),
        }
        memory = {"value": self.pick("16Gi", "24Gi")}
        made = {"name": self.name("d"), "attributes": attributes, "capacity": {"memory": memory}}
        if self.r.random() < 0.25:
            made["allowMultipleAllocations"] = True
            memory["requestPolicy"] = self.pick(*POLICIES)
        if has_counters:
            made["consumesCounters"] = [{"counterSet": "chip", "counters": {"units": {"value": self.pick(*"1234")}}}]
        if "perDeviceNodeSelection" in reach:
            made.update(self.reach())
        taint = {"key": "worn", "value": self.pick("a", "b"), "effect": self.pick("NoSchedule", "NoExecute", "None")}
        made.update(self.maybe(0.15, taints=[taint]))
        if self.r.random() < 0.15:
            result = {"request": "r", "driver": driver, "pool": pool, "device": made["name"]}
            if made.get("allowMultipleAllocations"):
                result.update(shareID=f"00000000-0000-4000-8000-{self.count:012}", consumedCapacity={"memory": "8Gi"})
            spec = {"devices": {"requests": [{"name": "r", "exactly": {"deviceClassName": "any"}}]}}
            allocation = {"devices": {"results": [result]}, "nodeSelector": reach.get("nodeSelector")}
            users = self.maybe(0.5, reservedFor=[{"resource": "pods", "name": "other", "uid": "other"}])
            self.shared.append(self.name("c"))
            self.add("resourceClaims", self.shared[-1], spec=spec, status={"allocation": allocation, **users})
        return made

    def option(self):
        toleration = self.pick({"operator": "Exists"}, {"key": "worn", "value": "a", "effect": "NoSchedule"})
        return {
            "deviceClassName": self.pick("gpu", "gpu", "gpu", "any", "nic"),
            **self.pick({}, {}, {}, {"count": 2}, {"count": 2}, {"count": 3}, {"allocationMode": "All"}),
            **self.maybe(0.03, allocationMode="ExactCount", count=self.pick(31, 32)),
            **self.maybe(0.3, selectors=[{"cel": {"expression": self.pick(*SELECTORS)}}]),
            **self.maybe(0.3, tolerations=[toleration]),
            **self.maybe(0.3, capacity={"requests": {"memory": self.pick("3Gi", "8Gi", "13Gi", "20Gi")}}),
        }

    def claim(self):
        requests = [
            {"name": f"r{index}", "exactly": {**self.option(), **self.maybe(0.08, adminAccess=True)}}
            if self.r.random() < 0.65
            else {"name": f"r{index}", "firstAvailable": [{"name": name, **self.option()} for name in "abc"]}
            for index in range(self.pick(1, 1, 2))
        ]
        for option in (each for request in requests for each in request.get("firstAvailable") or [request["exactly"]]):
            if option.get("allocationMode") == "All":
                option.pop("count", None)
        constraint = {
            self.pick("matchAttribute", "distinctAttribute"): f"{GPU}/{self.pick('numa', 'model')}",
            **self.maybe(0.3, requests=["r0"]),
        }
        devices = {"requests": requests, **self.maybe(0.3, constraints=[constraint])}
        name = self.name("c")
        self.add("resourceClaims", name, spec={"devices": devices})
        return name

    def container(self, **fields):
        asked = {"cpu": "100m", **self.maybe(0.7, **{RESOURCE: self.pick("1", "1", "2")})}
        return {"name": self.name("k"), "image": "app", "resources": {"requests": asked, "limits": asked}, **fields}

    def pod(self, extended=0.0):
        if self.r.random() < extended:
            spec = {
                "containers": [self.container() for _ in range(self.pick(1, 2))],
                "initContainers": [
                    self.container(**self.maybe(0.3, restartPolicy="Always")) for _ in range(self.pick(0, 0, 1, 2))
                ],
            }
        else:
            names = [self.claim() for _ in range(self.pick(1, 1, 1, 2))]
            if self.shared and self.r.random() < 0.2:
                names[0] = self.pick(*self.shared)
            elif self.r.random() < 0.3:
                self.shared.append(names[0])
            spec = {
                "containers": [{"name": "app", "image": "app", "resources": {"requests": {"cpu": "100m"}}}],
                "resourceClaims": [{"name": name, "resourceClaimName": name} for name in names],
            }
        return {"metadata": {"name": self.name("p")}, "spec": spec}

    def config(self):
        resources = [{"name": "cpu", "weight": 1}, {"name": RESOURCE, "weight": 1}]
        strategy = {"type": self.pick("MostAllocated", "LeastAllocated"), "resources": resources}
        # Not for NodeResourcesBalancedAllocation: upstream panics there on a class with selectors.
        args = [{"name": "NodeResourcesFit", "args": {"scoringStrategy": strategy}}]
        head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
        return {**head, "profiles": [{"schedulerName": "default-scheduler", "pluginConfig": args}]}


def generate(mode, seed, number):
    made = Scenario(mode, seed, number)
    scenario = {"id": made.id, "tags": ["dra"], "objects": made.objects, **made.maybe(0.5, config=made.config())}
    if mode == "evaluate":
        return {**scenario, "pod": made.pod(extended=0.25)}
    # No extended resources here: upstream may wait a second until it sees the claim that it has created.
    steps = [{"at": at + 0.25, "op": "create", "kind": "Pod", "object": made.pod()} for at in range(made.pick(3, 6))]
    if made.r.random() < 0.4:
        gone = {"metadata": made.pick(*made.objects["resourceClaims"] or [{"metadata": {"name": "none"}}])["metadata"]}
        steps.append({"at": 7.25, "op": "delete", "kind": "ResourceClaim", "object": gone})
    return {**scenario, "steps": steps, "until": 12}


if __name__ == "__main__":
    for index in range(int(sys.argv[3])):
        print(json.dumps(generate(sys.argv[1], int(sys.argv[2]), index)))
