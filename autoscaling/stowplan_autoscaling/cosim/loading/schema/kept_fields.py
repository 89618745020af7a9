"""This module has the allow-lists of the fields that snapshots and results folders may hold."""

from __future__ import annotations

import re
from typing import Any, Final

from stowplan_autoscaling.inputs.annotations import is_in_snapshots
from stowplan_autoscaling.inputs.shapes import OTHERS, Keep, Rule, Shape, everything, fields

SECRET_NAME: Final = re.compile(r"passw|secret|token|credential|key$|connection|header|auth|dsn", re.IGNORECASE)
"""A field or an environment variable with such a name is not stored, not even as a checksum."""

_URL: Final = re.compile(r"([a-z][a-z0-9+.-]*://)(?:.*@)?([^?\s]*).*", re.IGNORECASE | re.DOTALL)
_AMOUNT: Final = re.compile(r"[-+]?[0-9]{1,12}(\.[0-9]+)?|true|false|", re.IGNORECASE)
TRIGGER_SETTINGS: Final = re.compile(
    r"activation\w*|target(Value|MetricValue|QueryValue)|threshold|lagThreshold|value|\w*Length(Strategy)?|protocol|mode"
    r"|timezone|start|end|desiredReplicas|partitionLimitation|type"
)
"""These keys of a KEDA trigger's metadata say how to scale."""
_TRIGGER_NAMES: Final = re.compile(r"topic|consumerGroup|queueName|queueURL|listName|containerName|host|\w*FromEnv")


def object_of(names: str = "", /, **rules: Rule) -> dict[str, Rule]:
    """Returns the shape of a whole object. Its status is dropped unless `rules` has it."""
    return fields(f"apiVersion kind {names}", **{"metadata": METADATA, "status": Keep.NOTHING, **rules})


def without_credentials(url: str) -> str:
    """Returns a URL without its user, password and query."""
    return _URL.sub(r"\1\2", url)


def _annotation(key: str, text: Any) -> Any:
    return text if is_in_snapshots(key, text) else None


def _trigger_value(key: str, text: Any) -> Any:
    """Redact a trigger value, as KEDA allows inline credentials. A URL keeps its scheme, RabbitMQ's protocol."""
    if SECRET_NAME.search(key) and text != "":
        return "redacted"
    if TRIGGER_SETTINGS.fullmatch(key) or _AMOUNT.fullmatch(str(text)):
        return str(text)
    if _TRIGGER_NAMES.fullmatch(key):
        name = without_credentials(str(text)) if "://" in str(text) else str(text).rpartition("@")[2]
        # No name has an equals sign, but a connection string has.
        return "redacted" if "=" in name else name
    return "redacted"


ANNOTATIONS: Final[Shape] = {OTHERS: _annotation, "kubectl.kubernetes.io/last-applied-configuration": Keep.NOTHING}
METADATA: Final = fields(
    "name generateName namespace uid resourceVersion generation creationTimestamp deletionTimestamp "
    "deletionGracePeriodSeconds labels ownerReferences finalizers",
    annotations=ANNOTATIONS,
    managedFields=Keep.NOTHING,
    selfLink=Keep.NOTHING,
)
# A message can quote a log or a connection string.
CONDITIONS: Final = fields("type status reason lastTransitionTime lastHeartbeatTime lastUpdateTime lastProbeTime")
STATUS: Final = everything(conditions=CONDITIONS, message=Keep.NOTHING)
"""This shape is for a status that one of Kubernetes' own controllers writes, with counts, names and times."""

_HANDLER: Final = fields(
    "tcpSocket grpc sleep initialDelaySeconds timeoutSeconds periodSeconds successThreshold failureThreshold "
    "terminationGracePeriodSeconds",
    exec=fields(command=lambda *_: ["true"]),
    httpGet=fields("port scheme host", path=lambda *_: "/"),
)
CONTAINER: Final = fields(
    "name image imagePullPolicy ports resources resizePolicy restartPolicy restartPolicyRules volumeMounts "
    "volumeDevices securityContext workingDir terminationMessagePath terminationMessagePolicy stdin stdinOnce tty",
    env=fields("name", valueFrom=Keep.NOTHING),
    lifecycle=fields("stopSignal", postStart=_HANDLER, preStop=_HANDLER),
    **dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"), _HANDLER),
)
CLAIM: Final = object_of(spec=Keep.WHOLE, status=STATUS)
_SOURCES: Final = dict.fromkeys(
    "awsElasticBlockStore azureDisk azureFile cephfs cinder csi fc flexVolume flocker gcePersistentDisk gitRepo "
    "glusterfs hostPath iscsi local nfs photonPersistentDisk portworxVolume quobyte rbd scaleIO storageos "
    "vsphereVolume".split(),
    fields(
        "driver volumeHandle volumeID pdName diskName diskURI kind shareName volumePath iqn lun targetPortal monitors "
        "pool image server path type partition fsType readOnly cachingMode"
    ),
)
_VOLUME: Final = fields(
    "name persistentVolumeClaim emptyDir configMap secret projected downwardAPI image",
    ephemeral=fields(volumeClaimTemplate=CLAIM),
    **_SOURCES,
)
PERSISTENT_VOLUME: Final = fields(
    "capacity accessModes claimRef storageClassName volumeMode volumeAttributesClassName nodeAffinity "
    "persistentVolumeReclaimPolicy",
    **_SOURCES,
) | fields(csi=_SOURCES["csi"] | fields(volumeAttributes=fields("numberOfReplicas")))
POD_SPEC: Final = fields(
    "activeDeadlineSeconds affinity automountServiceAccountToken dnsConfig dnsPolicy enableServiceLinks hostAliases "
    "hostIPC hostNetwork hostPID hostUsers hostname hostnameOverride imagePullSecrets nodeName nodeSelector os "
    "overhead preemptionPolicy priority priorityClassName readinessGates resourceClaims resources restartPolicy "
    "runtimeClassName schedulerName schedulingGates schedulingGroup securityContext serviceAccount serviceAccountName "
    "setHostnameAsFQDN shareProcessNamespace subdomain terminationGracePeriodSeconds tolerations "
    "topologySpreadConstraints workloadRef",
    containers=CONTAINER,
    initContainers=CONTAINER,
    volumes=_VOLUME,
    ephemeralContainers=Keep.NOTHING,
)
_STATE: Final[Shape] = {OTHERS: fields("reason exitCode signal startedAt finishedAt")}
_CONTAINER_STATUS: Final = fields(
    "name ready started restartCount image resources allocatedResources", state=_STATE, lastState=_STATE
)
POD_STATUS: Final = everything(
    **STATUS,
    containerStatuses=_CONTAINER_STATUS,
    initContainerStatuses=_CONTAINER_STATUS,
    ephemeralContainerStatuses=Keep.NOTHING,
)
TEMPLATE: Final = fields(metadata=METADATA, spec=POD_SPEC)
WORKLOAD: Final = fields(
    "replicas selector minReadySeconds revisionHistoryLimit progressDeadlineSeconds paused strategy updateStrategy "
    "serviceName podManagementPolicy persistentVolumeClaimRetentionPolicy ordinals",
    template=TEMPLATE,
    volumeClaimTemplates=CLAIM,
)
JOB: Final = fields(
    "parallelism completions completionMode activeDeadlineSeconds backoffLimit backoffLimitPerIndex maxFailedIndexes "
    "podFailurePolicy successPolicy podReplacementPolicy selector manualSelector ttlSecondsAfterFinished suspend "
    "managedBy scheduling",
    template=TEMPLATE,
)
CRON_JOB: Final = fields(
    "schedule timeZone startingDeadlineSeconds concurrencyPolicy suspend successfulJobsHistoryLimit "
    "failedJobsHistoryLimit",
    jobTemplate=fields(metadata=METADATA, spec=JOB),
)
TRIGGER: Final = fields("type name metricType useCachedMetrics authenticationRef", metadata={OTHERS: _trigger_value})
DEVICE_CLAIM: Final = fields(devices=fields("requests constraints"))
DEVICE_CLAIM_STATUS: Final = fields(
    "reservedFor",
    allocation=fields("nodeSelector allocationTimestamp", devices=fields("results")),
    devices=fields("driver pool device shareID", conditions=CONDITIONS),
)
NODE_CLASS: Final = fields(
    "amiFamily amiSelectorTerms kubelet kubeletConfiguration blockDeviceMappings instanceStorePolicy maxPods "
    "osDiskSizeGB ephemeralStorage",
    disks=fields("boot sizeGiB"),
)
COMPUTE_CLASS: Final = fields(
    "nodePoolAutoCreation", priorities=fields("machineFamily machineType minCores minMemoryGb spot gpu")
)
WEBHOOK: Final = fields(
    "name failurePolicy rules namespaceSelector objectSelector",
    clientConfig=fields(service=fields("namespace name"), caBundle=Keep.NOTHING, url=Keep.NOTHING),
    matchConditions=fields("name"),
)
EXTENDER: Final = everything(
    urlPrefix=lambda _, url: without_credentials(str(url)),
    tlsConfig=fields("insecure serverName certFile keyFile caFile caData", **{OTHERS: Keep.NOTHING}),
)
SCHEDULER: Final = everything(extenders=EXTENDER)
"""This shape is for a KubeSchedulerConfiguration, and for the spec of a SchedulerProfile."""
CILIUM: Final = fields("set-cilium-node-taints agent-not-ready-taint-key")
