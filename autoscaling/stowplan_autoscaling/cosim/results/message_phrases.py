"""Cut a message of the cluster to listed phrases, since the rest may quote a command, a mount's options or a URL.

Runtimes, volume drivers and scalers pass on whatever they were given, and any controller can write an Event. So a
message stays whole only if it is known to be made of names and figures, as the scheduler's is.
"""

from __future__ import annotations

import re
from typing import Final

from .event_reasons import OF_EVICTIONS, OF_PENDING_PODS, OF_SCALE_DOWN

_PLAIN_KINDS: Final = frozenset({"NodePool", "NodeClaim", "ConfigMap", "PodDisruptionBudget"})
"""Node autoscalers and the controller of budgets write about these. Clouds have too many reasons to list."""
_PLAIN_REASONS: Final = (
    *sorted(OF_EVICTIONS | OF_PENDING_PODS | OF_SCALE_DOWN),
    # The kubelet, about pods and about its node
    r"(CrashLoop)?BackOff|Killing|OutOf.+|NodeAffinity|(UnexpectedAdmission|TopologyAffinity)Error|Infeasible|Deferred",
    r"Terminated|TerminationByKubelet|ReadinessGatesNotReady|DNSConfigForming|FailedToRetrieveImagePullSecret",
    r"Node(NotReady|Lost|Shutdown|Status\w+)|KubeletHas\w+|EvictionThresholdMet|(FreeDiskSpace|ImageGC)Failed",
    r"SystemOOM|Rebooted|InvalidDiskCapacity",
    # The controllers of workloads and claims
    r"FailedCreate|ReplicaSetCreateError|FailedDaemonPod|FailedPlacement|MinimumReplicasUnavailable|InvalidSpec",
    r"(Progress)?DeadlineExceeded|BackoffLimitExceeded|PodFailurePolicy|(Max)?FailedIndexes(Exceeded)?",
    r"JobAlreadyActive|TooManyMissedTimes|(Miss|Invalid|Unparseable)Schedule|UnknownTimeZone",
    r"PreemptionByScheduler|DeletionBy\w+|EvictionByEvictionAPI|FailedBinding|ExternalProvisioning|ClaimLost",
    # The HPA, unless it quotes an adapter of metrics
    r"Failed(Get|Update)Scale|FailedRescale|FailedGet(Container)?ResourceMetric|TooManyReplicas|\w*Selector\w*",
    # The readiness gates of AWS and GKE
    r"(Target|Elb)\.\w+|LoadBalancerNeg\w+",
)

_NAME: Final = r"[\w./-]{0,252}\w"
_QUOTED_NAME: Final = r'"[a-z0-9.-]{1,253}"'
_SUBJECTS: Final = (
    r"(Readiness|Liveness|Startup) probe (failed|errored|error|warning)",
    r"(Failed)?(PostStart|PreStop)Hook( failed|Error)?",
    r"(Exec|HTTP|Sleep) lifecycle hook",
)
_CAUSES: Final = (
    # The kubelet
    r"HTTP probe failed with statuscode: \d{3}\b",
    "Probe terminated redirects",
    "failed to connect service",
    "does not implement the grpc health protocol",
    "health rpc did not complete",
    "service unhealthy",
    "NOT_SERVING",
    # The container runtime, and shells
    "command timed out",
    r"timed out( after \d{1,4}s\b)?",
    r"(exited with|exit status) \d{1,3}\b",
    "exec failed",
    "failed to exec in container",
    "executable file not found",
    "command not found",
    "no such file or directory",
    "permission denied",
    "cannot allocate memory",
    "too many open files",
    "no space left on device",
    "resource temporarily unavailable",
    "container is in CONTAINER_EXITED state",
    "cannot exec in a stopped",
    # Go's clients
    r"dial tcp (\d{1,3}(\.\d{1,3}){3}|\[[0-9a-f:]{2,39}\]):\d{1,5}\b",
    "connection refused",
    "connection reset by peer",
    "no route to host",
    "network is unreachable",
    "no such host",
    "i/o timeout",
    "context deadline exceeded",
    r"Client\.Timeout exceeded while awaiting headers",
    "TLS handshake timeout",
    "tls: (bad certificate|certificate required|handshake failure)",
    "server gave HTTP response to HTTPS client",
    "malformed HTTP response",
    "stopped after 10 redirects",
    r"\bEOF\b",
    # The clients of databases
    "authentication (failed|required)",
    "access denied",
    "rejecting connections",
    "no response",
    # Volumes
    rf"(Mount|Map|Attach|Unmount|Detach)Volume\.[a-z]+ failed( for volume {_QUOTED_NAME})?",
    rf"Multi-Attach error( for volume {_QUOTED_NAME})?",
    r"Volume is already (exclusively attached to one node|used by)|Unable to attach or mount volumes",
    rf"failed to provision volume( with StorageClass {_QUOTED_NAME})?|not found in the list of registered CSI drivers",
    r"mount failed|mount error\(\d{1,3}\)|wrong fs type|bad option|bad superblock|read-only file system",
    r"hostPath type check failed|is not a (directory|file)|stale file handle|input/output error|host is down",
    rf"(secret|configmap|serviceaccount|storageclass|persistentvolumeclaim)[a-z0-9.]{{0,16}} {_QUOTED_NAME} not found",
    rf"couldn't find key {_NAME} in (Secret|ConfigMap) {_NAME}|references non-existent (secret|config) key",
    r"failed to sync (secret|configmap) cache|failed to prepare subPath",
    # Images
    r'(Failed to pull|Back-off pulling) image( "[\w.:/-]{1,256}(@sha256:[0-9a-f]{64})?")?',
    r"ErrImage(Never)?Pull|ImagePullBackOff|InvalidImageName|invalid reference format|no such image|manifest unknown",
    r"pull access denied|repository does not exist|no basic auth credentials|failed to authorize|pull QPS exceeded",
    r"no match for platform|no matching manifest",
    # Containers, their network and their nodes
    r"failed to (create|kill|destroy) (pod sandbox|containerd task|network|container)|error killing pod",
    r"unable to start container process|exec format error|error mounting|OOM-killed|memory limit too low",
    r"container has runAsNonRoot and image (will run as root|has non-numeric user)|no command specified",
    r"failed to (setup network for sandbox|assign an IP address)|no IP addresses available|no runtime for",
    r"network (is |plugin )?not ready|cni (plugin not initialized|config uninitialized)|PLEG is not healthy",
    r"container runtime is down|node is shutting down|out of memory|address already in use",
    # Metrics and KEDA
    rf"unable to get (external )?metric {_NAME}|unable to fetch metrics from [a-z]+ metrics API|invalid metrics",
    r"no (matching )?metrics (returned|found)|missing request for (cpu|memory)|did not receive metrics",
    r"the server (is currently unable to handle the request|could not find the (requested resource|metric))",
    r"error (parsing [a-z]+ metadata|executing prometheus query|establishing connection|resolving secret)",
    r"missing required parameter|target may be lost|returned multiple elements|run out of available brokers",
    r"ScaledObject doesn't have correct [a-z/ ]{1,40} specification|Target resource doesn't exist",
    r"Triggers defined in Scaled(Object|Job) are not working correctly|At least one trigger is falling back",
    # Admission
    rf"(failed calling|admission) webhook( {_QUOTED_NAME})?|denied (the )?request|violates PodSecurity|exceeded quota",
    r"ValidatingAdmissionPolicy '[a-z0-9.-]{1,253}'",
    # Any server
    r"rpc error: code = [a-z]+|status( code)?:? [45]\d\d\b|x509|unknown authority|certificate has expired",
    r"not found|does not exist|unauthorized|not authorized|forbidden|operation not permitted|invalid argument",
    r"too ?many ?requests|rate limit|(quota|limit) exceeded|insufficient capacity|service unavailable|timeout",
    r"internal server error|bad (gateway|request)|context canceled",
    # A cloud's code for an error, such as VolumeInUse or QUOTA_EXCEEDED
    r"(?-i:[A-Z][A-Za-z]{2,48}(Exception|Error|Exceeded|NotFound|Denied|InUse)|[A-Z_]+_(EXCEEDED|EXHAUSTED|REFUSED))\b",
)
_PLAIN_REASON: Final = re.compile("|".join(_PLAIN_REASONS))
_SIGNS_OF_QUOTES: Final = (
    # A webhook or a policy can quote any part of the pod that it refuses.
    r"denied (the )?request",
    r"(?<![\w/-])(command|args|mount ?[oO]ptions|user ?[dD]ata)(?![\w./-])",
    r"[\s\"'\[]--?[a-z]",
)
_QUOTING: Final = re.compile("|".join((*_SUBJECTS, *_SIGNS_OF_QUOTES)))
"""Even a message with a plain reason can pass on what another program said."""
_PHRASE: Final = re.compile(rf"\b({'|'.join((*_SUBJECTS, *_CAUSES))})", re.IGNORECASE)
_URL: Final = re.compile(r"(?<=://)\S+?(?=/instanceGroups/[a-z0-9-]+:?\s|\"?[:,]?(\s|$))")
"""Of a URL, this leaves only the scheme, and the name of a node group of GKE."""


def without_quotes(kind: str, reason: str, message: str) -> str:
    """Return what may be stored or shown of a message about an object of some kind. A second call changes nothing."""
    if message in {"", reason}:
        return message
    if (kind in _PLAIN_KINDS or _PLAIN_REASON.fullmatch(reason)) and not _QUOTING.search(message):
        return without_urls(message)
    phrases = dict.fromkeys(found[0] for found in _PHRASE.finditer(message))
    return ": ".join(phrases) or reason


def without_urls(message: str) -> str:
    """Return a message with its URLs masked. A credential can be in any part of one."""
    return _URL.sub("***", message)
