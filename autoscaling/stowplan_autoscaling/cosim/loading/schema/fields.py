"""This module lists the fields of each kind that a run uses, and the kinds and fields without bearing on capacity.

A path has no list indexes, and the longest path in a kind's rules decides. A kind or a field without a rule is not
simulated, so a new rule can only make an answer stronger. A field below a rule is simulated only if its reader keeps it
(see `readers`).
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum
from typing import Final

from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.inputs.converters.converter import Effect
from stowplan_autoscaling.inputs.ecosystem.clouds import node_classes
from stowplan_autoscaling.inputs.ecosystem.controllers import SWITCH_KEYS
from stowplan_autoscaling.inputs.keys import APPS

from .kinds import KINDS, Role
from .marks import is_harmless


class Use(Enum):
    """A Use says how a run treats a field. Its value names the gaps that bear on a change of it (`Gap.bears_on`)."""

    UNKNOWN = "not simulated"
    AS_RECORDED = "taken from the cluster or its history: it matters, but a change of it is not simulated"
    NO_BEARING = "has no bearing on capacity"
    ROLLOUT = ()
    TIMING = ("Any",)
    DRIFT = ("Nodes", "Any")
    """A run uses only that a change of it replaces the nodes."""
    PLACEMENT = ("Any", "Nodes")
    CPU = ("Any", "Nodes", "CPU")
    MEMORY = ("Any", "Nodes", "Memory")
    REPLICAS = ("Any", "Nodes", "CPU", "Replicas")

    @property
    def is_simulated(self) -> bool:
        """Return whether the run uses the field."""
        return isinstance(self.value, tuple)


Rules = Mapping[str, Use]


def _rules(**names: str) -> dict[str, Use]:
    return {path: Use[use.upper()] for use, paths in names.items() for path in paths.split()}


def _under(prefix: str, rules: Rules) -> dict[str, Use]:
    return {f"{prefix}.{path}": use for path, use in rules.items()}


_METADATA: Final = _under("metadata", _rules(rollout="labels", no_bearing="annotations name namespace finalizers"))
_RESOURCES: Final = _rules(
    placement="resources",
    # The scheduler reads the pod's resourceClaims. These only say which container gets the device.
    no_bearing="resources.claims",
    cpu="resources.requests.cpu resources.limits.cpu",
    memory="resources.requests.memory resources.limits.memory",
)
_PROBE: Final = _rules(
    timing="initialDelaySeconds timeoutSeconds periodSeconds successThreshold failureThreshold",
    no_bearing="exec httpGet tcpSocket grpc terminationGracePeriodSeconds",
)
_CONTAINER: Final = {
    **_RESOURCES,
    **_under("startupProbe", _PROBE),
    **_under("readinessProbe", _PROBE),
    **_under("livenessProbe", _PROBE),
    **_rules(
        rollout="name image",
        placement="ports.hostPort ports.hostIP restartPolicy restartPolicyRules volumeMounts.bindMountOptions",
        no_bearing="args command env envFrom imagePullPolicy lifecycle ports resizePolicy securityContext stdin "
        "stdinOnce terminationMessagePath terminationMessagePolicy tty volumeDevices volumeMounts workingDir",
    ),
}
_CLAIM: Final = _rules(
    placement="accessModes resources selector storageClassName volumeAttributesClassName volumeMode volumeName",
    no_bearing="dataSource dataSourceRef",
)
_POD_SPEC: Final = {
    **_RESOURCES,
    **_under("volumes.ephemeral.volumeClaimTemplate.spec", _CLAIM),
    **_under("containers", _CONTAINER),
    **_under("initContainers", _CONTAINER),
    **_rules(
        rollout="volumes",
        timing="restartPolicy terminationGracePeriodSeconds",
        placement="affinity hostNetwork hostUsers nodeName nodeSelector overhead preemptionPolicy priority "
        "priorityClassName resourceClaims schedulerName schedulingGates tolerations topologySpreadConstraints "
        "runtimeClassName schedulingGroup volumes.ephemeral volumes.persistentVolumeClaim",
        no_bearing="automountServiceAccountToken dnsConfig dnsPolicy enableServiceLinks ephemeralContainers "
        "hostAliases hostIPC hostPID hostname hostnameOverride imagePullSecrets os securityContext serviceAccount "
        "serviceAccountName setHostnameAsFQDN shareProcessNamespace subdomain",
    ),
}
_TEMPLATE: Final = _under("template", {**_METADATA, **_under("spec", _POD_SPEC)})
_PERSISTENT_VOLUME: Final = _rules(
    placement="accessModes capacity claimRef nodeAffinity persistentVolumeReclaimPolicy storageClassName "
    "volumeAttributesClassName volumeMode awsElasticBlockStore.volumeID azureDisk.diskURI cinder.volumeID csi.driver "
    "csi.volumeHandle csi.volumeAttributes.numberOfReplicas gcePersistentDisk.pdName portworxVolume.volumeID",
    # The rest says how the kubelet mounts the volume.
    no_bearing="awsElasticBlockStore azureDisk azureFile cephfs cinder claimRef.apiVersion claimRef.fieldPath "
    "claimRef.kind csi fc flexVolume flocker gcePersistentDisk glusterfs hostPath iscsi local mountOptions nfs "
    "photonPersistentDisk portworxVolume quobyte rbd scaleIO storageos vsphereVolume",
)
_WORKLOAD: Final = {
    **_TEMPLATE,
    **_under("volumeClaimTemplates", {**_METADATA, **_under("spec", _CLAIM), **_rules(no_bearing="apiVersion kind")}),
    **_rules(
        replicas="replicas",
        rollout="selector revisionHistoryLimit progressDeadlineSeconds",
        timing="minReadySeconds ordinals paused persistentVolumeClaimRetentionPolicy podManagementPolicy strategy "
        "updateStrategy",
        no_bearing="serviceName",
    ),
}
_USE_OF_EFFECT: Final = {
    Effect.PODS: Use.PLACEMENT,
    Effect.ROLLOUT: Use.TIMING,
    Effect.AS_RECORDED: Use.AS_RECORDED,
    Effect.NONE: Use.NO_BEARING,
}
_JOB: Final = _TEMPLATE | _rules(
    placement="completionMode completions parallelism scheduling.schedulingConstraints scheduling.schedulingPolicy "
    "suspend",
    rollout="manualSelector selector ttlSecondsAfterFinished",
    timing="activeDeadlineSeconds backoffLimit backoffLimitPerIndex managedBy maxFailedIndexes podFailurePolicy "
    "podReplacementPolicy successPolicy",
)
_CRON_JOB: Final = _under("jobTemplate", {**_METADATA, **_under("spec", _JOB)}) | _rules(
    placement="concurrencyPolicy schedule startingDeadlineSeconds suspend timeZone",
    rollout="failedJobsHistoryLimit successfulJobsHistoryLimit",
)
_HPA: Final = _rules(replicas="behavior maxReplicas metrics minReplicas scaleTargetRef targetCPUUtilizationPercentage")
_KEDA: Final = _rules(
    replicas="maxReplicaCount minReplicaCount pollingInterval triggers",
    as_recorded="triggers.metadata.query envSourceContainerName scaleTargetRef.envSourceContainerName",
    no_bearing="triggers.authenticationRef",
) | _under(
    "triggers.metadata",
    # These say how a scaler connects to its source, and not what it reads there.
    _rules(no_bearing="authModes enableTLS identityOwner sasl timeout tls unsafeSsl"),
)
_SCALED_OBJECT: Final = _KEDA | _rules(
    replicas="advanced cooldownPeriod fallback idleReplicaCount initialCooldownPeriod scaleTargetRef"
)
_SCALED_JOB: Final = {
    **_KEDA,
    **_under("jobTargetRef", _JOB),
    **_rules(
        replicas="scalingStrategy",
        no_bearing="failedJobsHistoryLimit successfulJobsHistoryLimit rollout rolloutStrategy",
    ),
}
_VPA: Final = {
    **_rules(
        memory="targetRef.kind targetRef.name updatePolicy.updateMode updatePolicy.minReplicas",
        no_bearing="targetRef.apiVersion",
    ),
    **_under(
        "resourcePolicy.containerPolicies",
        _rules(
            cpu="minAllowed.cpu maxAllowed.cpu",
            memory="containerName mode minAllowed.memory maxAllowed.memory controlledResources controlledValues",
        ),
    ),
}
_NODE_CLASS: Final = _rules(
    placement="amiFamily amiSelectorTerms.alias blockDeviceMappings blockDeviceMappings.ebs.volumeSize "
    "ephemeralStorage.size instanceStorePolicy maxPods osDiskSizeGB disks.boot disks.sizeGiB",
    as_recorded="imageFamily imageSelectorTerms kubelet kubeletConfiguration subnetSelectorTerms userData vnetSubnetID "
    "artifactStreaming confidentialInstanceType disks.category fipsMode gpuDriverVersion",
    # These change neither the size nor the zones of a node.
    drift="amiSelectorTerms associatePublicIPAddress blockDeviceMappings.ebs context detailedMonitoring "
    "ephemeralStorage.iops ephemeralStorage.kmsKeyID ephemeralStorage.throughput instanceProfile labels "
    "metadataOptions networkTags role securityGroupSelectorTerms serviceAccount tags",
) | {
    f"{part}.{name}": Use.PLACEMENT
    for part in ("kubelet", "kubeletConfiguration")
    for name in ("evictionHard", "kubeReserved", "maxPods", "podsPerCore", "systemReserved")
}
_WHOLE_SPEC: Final = _rules(placement="spec")
"""These rules leave it to the kind's reader which fields are simulated."""

_BY_KIND: Final[Mapping[str, Rules]] = {
    **dict.fromkeys(APPS, _under("spec", _WORKLOAD)),
    **{
        kind: _under("spec", _WORKLOAD | {path: _USE_OF_EFFECT[effect] for path, effect in converter.effects.items()})
        for kind, converter in CONVERTERS.items()
    },
    **{
        kind.name: _under("spec", _NODE_CLASS | dict.fromkeys(kind.updated_in_place, Use.NO_BEARING))
        for kind, _ in node_classes()
    },
    **dict.fromkeys(
        "CapacityBuffer DeviceTaintRule NodeOverlay NodePool PodDisruptionBudget PodGroup ResourceQuota ResourceSlice "
        "SchedulerProfile VolumeAttachment".split(),
        _WHOLE_SPEC,
    ),
    "CronJob": _under("spec", _CRON_JOB),
    "CSIDriver": _rules(
        placement="spec.attachRequired spec.preventPodSchedulingIfMissing spec.storageCapacity", no_bearing="spec"
    ),
    "CSINode": _rules(placement="spec", no_bearing="spec.drivers.nodeID"),
    # Only a device's driver understands its config.
    "DeviceClass": _rules(placement="spec", as_recorded="spec.config"),
    "ResourceClaim": _rules(placement="spec", as_recorded="spec.devices.config"),
    "ResourceClaimTemplate": _rules(placement="spec", as_recorded="spec.spec.devices.config"),
    "CSIStorageCapacity": _rules(placement="capacity maximumVolumeSize nodeTopology storageClassName"),
    "HorizontalPodAutoscaler": _under("spec", _HPA),
    "Job": _under("spec", _JOB),
    "LimitRange": _rules(memory="spec"),
    "Namespace": _rules(placement="metadata.labels.stowplan.io/profile", no_bearing="spec"),
    "Node": _rules(
        placement="metadata.labels spec.taints spec.unschedulable status",
        no_bearing="spec status.addresses status.conditions.lastHeartbeatTime status.conditions.lastTransitionTime "
        "status.conditions.message status.daemonEndpoints status.nodeInfo status.volumesAttached status.volumesInUse",
    ),
    "PersistentVolume": _under("spec", _PERSISTENT_VOLUME),
    "PersistentVolumeClaim": _under("spec", _CLAIM),
    "Pod": _under("spec", _POD_SPEC),
    "PodTemplate": _TEMPLATE,
    "PriorityClass": _rules(placement="globalDefault preemptionPolicy value", no_bearing="description"),
    "RuntimeClass": _rules(as_recorded="handler overhead scheduling"),
    "ScaledJob": _under("spec", _SCALED_JOB),
    "ScaledObject": _under("spec", _SCALED_OBJECT),
    "Service": _rules(rollout="spec.selector", no_bearing="spec"),
    "StorageClass": _rules(
        placement="allowedTopologies provisioner reclaimPolicy volumeBindingMode",
        no_bearing="allowVolumeExpansion mountOptions parameters",
    ),
    "VerticalPodAutoscaler": _under("spec", _VPA),
    # A run reads these only in part, or only to learn how the cluster is now.
    **dict.fromkeys(("ComputeClass", "NodeClaim", "ReplicationController"), _rules()),
}
RULES: Final[Mapping[tuple[str, str], Rules]] = {
    row.key: {**_METADATA, **_BY_KIND[row.kind]}
    for row in KINDS
    if row.kind in _BY_KIND and row.role is not Role.SETTING
}
"""RULES has the rules by API group and kind."""

_NO_BEARING: Final = {
    "": "ConfigMap Endpoints Event Secret ServiceAccount",
    "admissionregistration.k8s.io": "ValidatingWebhookConfiguration",
    "apiextensions.k8s.io": "CustomResourceDefinition",
    "apiregistration.k8s.io": "APIService",
    "argoproj.io": "AnalysisTemplate AppProject ClusterAnalysisTemplate",
    "bitnami.com": "SealedSecret",
    "cert-manager.io": "*",
    "cilium.io": "CiliumBGPAdvertisement CiliumBGPClusterConfig CiliumBGPPeerConfig CiliumBGPPeeringPolicy "
    "CiliumClusterwideNetworkPolicy CiliumL2AnnouncementPolicy CiliumLoadBalancerIPPool CiliumNetworkPolicy",
    "cloud.google.com": "BackendConfig",
    "coordination.k8s.io": "Lease",
    "discovery.k8s.io": "EndpointSlice",
    "elbv2.k8s.aws": "*",
    "extensions": "Ingress NetworkPolicy",
    "external-secrets.io": "*",
    "externaldns.k8s.io": "*",
    "gateway.networking.k8s.io": "BackendTLSPolicy GRPCRoute HTTPRoute ReferenceGrant TCPRoute TLSRoute UDPRoute",
    "grafana.integreatly.org": "GrafanaDashboard GrafanaDatasource GrafanaFolder",
    "kafka.strimzi.io": "KafkaUser",
    "postgresql.cnpg.io": "Database Publication Subscription",
    "secrets.hashicorp.com": "*",
    "keda.sh": "ClusterTriggerAuthentication TriggerAuthentication",
    "monitoring.coreos.com": "AlertmanagerConfig PodMonitor Probe PrometheusRule ScrapeConfig ServiceMonitor",
    "monitoring.googleapis.com": "ClusterPodMonitoring PodMonitoring Rules",
    "source.toolkit.fluxcd.io": "HelmRepository",
    "image.toolkit.fluxcd.io": "*",
    "notification.toolkit.fluxcd.io": "*",
    "gateway.envoyproxy.io": "Backend BackendTrafficPolicy ClientTrafficPolicy EnvoyExtensionPolicy EnvoyPatchPolicy "
    "HTTPRouteFilter SecurityPolicy",
    "generators.external-secrets.io": "*",
    "groupsnapshot.storage.k8s.io": "*",
    "metallb.io": "*",
    "snapshot.storage.k8s.io": "*",
    "networking.gke.io": "FrontendConfig ManagedCertificate",
    "networking.istio.io": "DestinationRule Gateway ServiceEntry VirtualService",
    "networking.k8s.io": "Ingress IngressClass NetworkPolicy",
    "operator.victoriametrics.com": "VMPodScrape VMRule VMServiceScrape",
    "policy": "PodSecurityPolicy",
    "rbac.authorization.k8s.io": "*",
    "route.openshift.io": "Route",
    "secrets-store.csi.x-k8s.io": "*",
    "security.istio.io": "*",
    "security.openshift.io": "SecurityContextConstraints",
    "traefik.containo.us": "*",
    "traefik.io": "*",
}
"""These kinds, by API group, neither create pods nor change them."""
_CLOUD_SERVICES: Final = re.compile(
    r"(iam|managedidentity|authorization|kms|keyvault|secrets?manager|acm|dns|route53|s3|sqs|sns|pubsub|servicebus"
    r"|rds|sql|dbfor\w+|dynamodb|elasticache)"
    r"\.(azure\.com|services\.k8s\.aws|cnrm\.cloud\.google\.com|(aws|azure|gcp)(\.m)?\.(upbound|crossplane)\.io)"
)
"""The objects of these API groups stand for services outside the cluster."""
CONTROLLERS: Final = re.compile(r"karpenter|cluster-autoscaler|descheduler|kube-scheduler|amazon-k8s-cni")
"""The arguments and environment of these images decide about capacity."""
SCALERS: Final = re.compile(r"kedacore/keda|metrics-server|prometheus-adapter")
"""Pods are not autoscaled without these images."""
ARGUMENTS: Final = re.compile(r"\.containers\.(args|command|env)\b")
_CONTROLLER_SETTINGS: Final = re.compile(
    r"karpenter|cluster-autoscaler|descheduler|kube-scheduler|sidecar-injector"
    r"|prometheus-adapter$|(auto|down)scaler(-config\w*|-params|-settings)?$|^linkerd-config$"
)

_READ_ANNOTATION: Final = re.compile(
    r"karpenter\.sh/do-not-disrupt|cluster-autoscaler\.kubernetes\.io/.*|controller\.kubernetes\.io/pod-deletion-cost"
    r"|autoscaling\.keda\.sh/.*|storageclass\.(beta\.)?kubernetes\.io/is-default-class|stowplan\.io/.*"
    r"|karpenter\.sh/disruption-cost|volume\.beta\.kubernetes\.io/storage-class"
)
_DESCRIBES_QUEUE: Final = re.compile(r"stowplan\.io/(max-wait|metric-kind|queue-arrivals|queue-backlog)")
_WRITTEN_BY_CONTROLLERS: Final = re.compile(
    r"(deployment\.kubernetes\.io|rollout\.argoproj\.io|karpenter\.k8s\.aws|checksum)/.*|karpenter\.sh/nodepool-hash.*"
    r"|autoscaling\.alpha\.kubernetes\.io/(conditions|current-metrics)"
)
INJECTS: Final = re.compile("|".join(["[Ii]nject", *(f"^{re.escape(key)}$" for key in sorted(SWITCH_KEYS))]))
_STEERS: Final = re.compile(
    r"scal(e|er|ing)\b|replicas|cpu|memory|node-selector|tolerations|^(kueue|descheduler)\.", re.IGNORECASE
)
"""These match the keys with which webhooks and other controllers are told to add containers, resize or scale."""


def has_no_bearing(kind: str, api_version: str, name: str) -> bool:
    """Return whether an object of a kind that is not simulated cannot affect capacity."""
    if kind == "ConfigMap" and _CONTROLLER_SETTINGS.search(name):
        return False
    if kind == "APIService" and name.endswith(".metrics.k8s.io"):
        # It decides which server gives the autoscalers their metrics.
        return False
    group = api_version.rpartition("/")[0]
    kinds = _NO_BEARING.get(group, "").split()
    return kind in kinds or "*" in kinds or bool(_CLOUD_SERVICES.fullmatch(group))


def use_of(rules: Rules, path: str) -> Use:
    """Return how a run treats the field at a path."""
    if (key := path.partition("metadata.annotations.")[2]) and not _WRITTEN_BY_CONTROLLERS.fullmatch(key):
        if _DESCRIBES_QUEUE.fullmatch(key):
            return Use.NO_BEARING
        if _READ_ANNOTATION.fullmatch(key):
            return Use.PLACEMENT
        if (INJECTS.search(key) and not is_harmless(key)) or _STEERS.search(key):
            return Use.AS_RECORDED
    if INJECTS.search(label := path.partition("metadata.labels.")[2]) and not is_harmless(label):
        return Use.AS_RECORDED
    if "metadata.labels.kueue." in path:
        return Use.PLACEMENT
    while path and path not in rules:
        path = path.rpartition(".")[0]
    return rules.get(path, Use.UNKNOWN)
