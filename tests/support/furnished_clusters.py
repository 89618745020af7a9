"""Give the varied clusters an object of each simulated kind, and a small workload that depends on it.

`OTHER_VALUES` has what a field of those objects may be set to where scaling or flipping its value would not do.
"""

from functools import lru_cache

from benchmarks.typical_cluster import HOST, TIER, ZONE, ZONES, made
from benchmarks.typical_history import history_of
from stowplan_autoscaling.cosim.loading.owners import template_in
from support.varied_clusters import SHAPES, VariedCluster

NAMESPACE, DRIVER, DEVICES = "guests", "disk.example.com", "card.example.com"
_DEFAULTS = {"cpu": "100m", "memory": "128Mi"}
_CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}, "storageClassName": "disk"}
_REQUEST = {"devices": {"requests": [{"name": "card", "exactly": {"deviceClassName": "card", "count": 1}}]}}
_GUESTS = {"plain": 4, "data": 1, "scratch": 1, "nightly": 1, "sized": 2}


def _in(key, *values):
    return {"key": key, "operator": "In", "values": list(values)}


def _terms(*requirements):
    return {"nodeSelectorTerms": [{"matchExpressions": list(requirements)}]}


def _taints():
    return [[{"key": "team", "value": "a", "effect": effect}] for effect in ("NoSchedule", "PreferNoSchedule")]


class FurnishedCluster(VariedCluster):
    def _services(self):
        guests = [self._workload(name, 100, 128, pods) for name, pods in _GUESTS.items()]
        for guest in guests:
            guest.namespace = NAMESPACE
        return super()._services() + guests

    def _objects_of(self, workload):
        objects = super()._objects_of(workload)
        for value in filter(template_in, objects):
            spec, is_pod = template_in(value)["spec"], value["kind"] == "Pod"
            if workload.name == "plain":
                spec["containers"][0]["resources"] = {"requests": _DEFAULTS} if is_pod else {}
            elif workload.name == "data":
                spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
                if value["kind"] == "Deployment":
                    value["spec"]["strategy"] = {"type": "Recreate"}
            elif workload.name == "scratch":
                spec["volumes"] = [{"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": _CLAIM}}}]
            elif workload.name == "nightly":
                spec |= {"priorityClassName": "usual", "priority": 0}
        return objects

    def _policies(self):
        yield from super()._policies()
        yield from (made("v1", "Namespace", "", name, labels={"team": name}) for name in (NAMESPACE, "team-1"))
        limits = {"type": "Container", "defaultRequest": _DEFAULTS, "max": {"memory": "1Gi"}}
        yield made("v1", "LimitRange", NAMESPACE, "defaults", spec={"limits": [limits]})
        yield made("v1", "ResourceQuota", NAMESPACE, "guests", spec={"hard": {"requests.cpu": "4", "pods": "14"}})
        yield made("scheduling.k8s.io/v1", "PriorityClass", "", "usual", value=0, globalDefault=False)
        yield made("v1", "Service", NAMESPACE, "plain", spec={"selector": {"app": "plain"}, "ports": [{"port": 80}]})
        group = {"minMember": 2, "scheduleTimeoutSeconds": 60}
        yield made("scheduling.x-k8s.io/v1alpha1", "PodGroup", NAMESPACE, "gang", spec=group)
        yield from self._scalers()
        yield from self._storage()
        yield from self._devices()
        if self.shape.autoscaler == "karpenter":
            overlay = {"requirements": [_in(TIER, "general")], "weight": 10, "priceAdjustment": "-10%"}
            yield made("karpenter.sh/v1alpha1", "NodeOverlay", "", "discount", spec=overlay)
        if self.shape.autoscaler == "groups":
            target = {"apiGroup": "apps", "kind": "Deployment", "name": "sized"}
            buffer = {"scalableRef": target, "replicas": 1}
            yield made("autoscaling.x-k8s.io/v1alpha1", "CapacityBuffer", NAMESPACE, "spare", spec=buffer)

    def _scalers(self):
        cron = {"timezone": "UTC", "start": "5 9 * * *", "end": "25 9 * * *", "desiredReplicas": "1"}
        scaled = {
            "scaleTargetRef": {"name": "nightly"},
            "minReplicaCount": 1,
            "maxReplicaCount": 4,
            "pollingInterval": 30,
            "cooldownPeriod": 300,
            "triggers": [{"type": "cron", "metadata": cron}],
        }
        yield made("keda.sh/v1alpha1", "ScaledObject", NAMESPACE, "nightly", spec=scaled)
        bounds = {"minAllowed": _DEFAULTS, "maxAllowed": {"cpu": "200m", "memory": "256Mi"}}
        vertical = {
            "targetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "sized"},
            "updatePolicy": {"updateMode": "Initial", "minReplicas": 2},
            "resourcePolicy": {"containerPolicies": [{"containerName": "app", **bounds}]},
        }
        status = {"recommendation": {"containerRecommendations": [{"containerName": "app", "target": _DEFAULTS}]}}
        yield made("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", NAMESPACE, "sized", spec=vertical, status=status)

    def _storage(self):
        version, node = "storage.k8s.io/v1", self._hosts["data"][0]
        yield made(version, "StorageClass", "", "disk", provisioner=DRIVER, volumeBindingMode="WaitForFirstConsumer")
        yield made(version, "CSIDriver", "", DRIVER, spec={"attachRequired": True, "storageCapacity": True})
        room = {"storageClassName": "disk", "nodeTopology": {}, "capacity": "100Gi", "maximumVolumeSize": "20Gi"}
        yield made(version, "CSIStorageCapacity", "kube-system", "disk", **room)
        drivers = [{"name": DRIVER, "nodeID": node, "allocatable": {"count": 8}}]
        yield made(version, "CSINode", "", node, spec={"drivers": drivers})
        bound = {"phase": "Bound"}
        yield made("v1", "PersistentVolumeClaim", NAMESPACE, "data", spec=_CLAIM | {"volumeName": "data"}, status=bound)
        volume = {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "10Gi"},
            "storageClassName": "disk",
            "csi": {"driver": DRIVER, "volumeHandle": "data"},
            "claimRef": {"namespace": NAMESPACE, "name": "data"},
            "nodeAffinity": {"required": _terms(_in(ZONE, ZONES[0]))},
        }
        yield made("v1", "PersistentVolume", "", "data", spec=volume, status=bound)
        attachment = {"attacher": DRIVER, "nodeName": node, "source": {"persistentVolumeName": "data"}}
        yield made(version, "VolumeAttachment", "", "data", spec=attachment)

    def _devices(self):
        """Yield devices that all nodes reach, and a workload that claims one and has no pod in the history."""
        version = "resource.k8s.io/v1"
        selectors = [{"cel": {"expression": f'device.driver == "{DEVICES}"'}}]
        yield made(version, "DeviceClass", "", "card", spec={"selectors": selectors})
        pool = {"name": "cards", "generation": 1, "resourceSliceCount": 1}
        cards = {"driver": DEVICES, "pool": pool, "allNodes": True, "devices": [{"name": name} for name in "abc"]}
        yield made(version, "ResourceSlice", "", "cards", spec=cards)
        yield made(version, "ResourceClaimTemplate", NAMESPACE, "card", spec={"spec": _REQUEST})
        yield made(version, "ResourceClaim", NAMESPACE, "shared", spec=_REQUEST)
        rule = {"deviceSelector": {"driver": DEVICES, "device": "z"}, "taint": {"key": "bad", "effect": "NoSchedule"}}
        yield made(version, "DeviceTaintRule", "", "bad", spec=rule)
        claims = [{"name": "own", "resourceClaimTemplateName": "card"}]
        pod = {"containers": [{"name": "app", "image": "card:1"}], "resourceClaims": claims}
        labels = {"app": "card"}
        template = {"metadata": {"labels": labels}, "spec": pod}
        spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
        yield made("apps/v1", "Deployment", NAMESPACE, "card", spec=spec)


@lru_cache(maxsize=1)
def furnished(number):
    """Return a cluster and its history."""
    cluster = FurnishedCluster(SHAPES[number % len(SHAPES)], number)
    return cluster, history_of(cluster)


def placement_values(app):
    """Return values for the fields of a pod's spec, by path."""
    own, other = ({"labelSelector": {"matchLabels": {"app": name}}} for name in (app, "plain"))
    hard, soft = "requiredDuringSchedulingIgnoredDuringExecution", "preferredDuringSchedulingIgnoredDuringExecution"
    return {
        "affinity": [
            *({"podAntiAffinity": {hard: [{"topologyKey": key, **own}]}} for key in (HOST, ZONE)),
            {"podAntiAffinity": {soft: [{"weight": 100, "podAffinityTerm": {"topologyKey": HOST, **own}}]}},
            {"podAffinity": {hard: [{"topologyKey": HOST, "namespaces": [NAMESPACE], **other}]}},
            *({"nodeAffinity": {hard: _terms(_in(ZONE, zone))}} for zone in ZONES[:2]),
        ],
        "topologySpreadConstraints": [
            [{"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": when, **own, **more}]
            for key in (HOST, ZONE)
            for when, more in (("ScheduleAnyway", {}), ("DoNotSchedule", {}), ("DoNotSchedule", {"minDomains": 3}))
        ],
        "nodeSelector": [{TIER: "general"}, {"kubernetes.io/arch": "arm64"}, {HOST: "node-0001"}],
        "tolerations": [[{"operator": "Exists"}]],
        "priorityClassName": ["usual", "system-cluster-critical"],
        "hostNetwork": [True],
    }


_RESERVES = [{"cpu": "100m"}, {"cpu": "2"}, {"cpu": "7"}, {"memory": "12Gi"}]
OTHER_VALUES = {
    "Node": {"spec.taints": _taints(), "spec.unschedulable": [True]},
    "NodePool": {
        "spec.limits": [{"cpu": cores} for cores in ("16", "64", "120", "1000")] + [{"memory": "200Gi"}],
        "spec.weight": [10],
        "spec.template.spec.taints": _taints(),
        "spec.template.spec.startupTaints": _taints()[:1],
        "spec.template.spec.expireAfter": ["24h", "Never"],
        "spec.disruption.consolidationPolicy": ["WhenEmpty"],
    },
    "EC2NodeClass": {
        "spec.kubelet.maxPods": [4, 12, 110],
        "spec.kubelet.podsPerCore": [1, 10],
        "spec.kubelet.kubeReserved": _RESERVES,
        "spec.kubelet.systemReserved": _RESERVES,
        "spec.kubelet.evictionHard": [{"memory.available": "5%"}, {"memory.available": "60%"}],
        "spec.amiSelectorTerms": [[{"alias": "bottlerocket@latest"}]],
        "spec.instanceStorePolicy": ["RAID0"],
    },
    "LimitRange": {
        "spec.limits.defaultRequest.cpu": ["300m", "3"],
        "spec.limits.default": [{"cpu": "50m"}, {"cpu": "1"}],
        "spec.limits.min": [{"cpu": "50m"}, {"cpu": "150m"}],
    },
    "PriorityClass": {"preemptionPolicy": ["Never"]},
    "StorageClass": {
        "allowedTopologies": [[{"matchLabelExpressions": [{"key": ZONE, "values": [zone]}]}] for zone in ZONES[:2]],
        "volumeBindingMode": ["Immediate"],
        "reclaimPolicy": ["Retain"],
    },
    "CSIDriver": {"spec.preventPodSchedulingIfMissing": [True]},
    "CSIStorageCapacity": {"nodeTopology": [{"matchLabels": {ZONE: zone}} for zone in ZONES[:2]]},
    "PersistentVolume": {"spec.nodeAffinity.required": [_terms(_in(ZONE, "nowhere"))]},
    "DeviceTaintRule": {"spec.deviceSelector": [{"driver": DEVICES}, {"driver": DEVICES, "device": "a"}]},
    "DeviceClass": {"spec.selectors": [[], [{"cel": {"expression": 'device.driver == "other.example.com"'}}]]},
    "VerticalPodAutoscaler": {"spec.updatePolicy.updateMode": ["Off", "Recreate"]},
    "NodeOverlay": {"spec.priceAdjustment": ["+50%"]},
}
