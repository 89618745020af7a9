"""Check a pod against the Pod Security Standards, as in k8s.io/pod-security-admission v0.37.

Sysctls, SELinux, AppArmor, procMount, Windows host processes and the hosts of probes are not checked.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import all_containers, at, entries

ENFORCE: Final = "pod-security.kubernetes.io/enforce"
LEVELS: Final = ("baseline", "restricted")

_LATEST: Final = 37
_VERSION: Final = re.compile(r"v1\.([0-9]{1,3})")
_BASELINE_CAPABILITIES: Final = frozenset(
    "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID "
    "SYS_CHROOT".split()
)
_RESTRICTED_VOLUMES: Final = frozenset(
    "configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret".split()
)


def violations(spec: Mapping[str, Any], level: str, version: str = "latest") -> list[str]:
    """Return what a pod's spec has to change to meet a level, as in "remove hostNetwork"."""
    if level not in LEVELS:
        return []
    pinned = _VERSION.fullmatch(version)
    minor = int(pinned[1]) if pinned else _LATEST
    found = list(_of_pod(spec, level))
    for container in all_containers(spec):
        found += _of_baseline(spec, container, minor)
        if level == "restricted":
            found += _of_restricted(spec, container, minor)
    return list(dict.fromkeys(found))


def _of_pod(spec: Mapping[str, Any], level: str) -> Iterator[str]:
    yield from (f"remove {name}" for name in ("hostNetwork", "hostPID", "hostIPC") if spec.get(name))
    for volume in entries(spec, "volumes"):
        for source in (name for name, value in volume.items() if isinstance(value, dict)):
            if source == "hostPath" or (level == "restricted" and source not in _RESTRICTED_VOLUMES):
                yield f"remove the {source} volume"


def _of_baseline(spec: Mapping[str, Any], container: Mapping[str, Any], minor: int) -> Iterator[str]:
    shared, own = at(spec, "securityContext"), at(container, "securityContext")
    if own.get("privileged"):
        yield "remove privileged"
    if any(port.get("hostPort") for port in entries(container, "ports")):
        yield "remove hostPort"
    if _capabilities(own, "add") - _BASELINE_CAPABILITIES:
        yield "remove capabilities.add"
    if minor >= 19 and any(at(each, "seccompProfile").get("type") == "Unconfined" for each in (shared, own)):
        yield "set seccompProfile.type: RuntimeDefault"


def _of_restricted(spec: Mapping[str, Any], container: Mapping[str, Any], minor: int) -> Iterator[str]:
    shared, own = at(spec, "securityContext"), at(container, "securityContext")
    may_be_root = minor >= 35 and spec.get("hostUsers") is False
    if not may_be_root:
        non_root = shared.get("runAsNonRoot"), own.get("runAsNonRoot")
        if False in non_root or True not in non_root:
            yield "set runAsNonRoot: true"
        if minor >= 23 and 0 in (shared.get("runAsUser"), own.get("runAsUser")):
            yield "remove runAsUser: 0"
    if minor >= 25 and at(spec, "os").get("name") == "windows":
        return
    if minor >= 8 and own.get("allowPrivilegeEscalation") is not False:
        yield "set allowPrivilegeEscalation: false"
    if minor >= 19 and not at(own, "seccompProfile") and not at(shared, "seccompProfile"):
        yield "set seccompProfile.type: RuntimeDefault"
    if minor >= 22 and "ALL" not in _capabilities(own, "drop"):
        yield "drop ALL capabilities"
    if minor >= 22 and _capabilities(own, "add") - {"NET_BIND_SERVICE"}:
        yield "remove capabilities.add"


def _capabilities(context: Mapping[str, Any], part: str) -> set[str]:
    names = at(context, "capabilities").get(part)
    return set(map(str, names)) if isinstance(names, list) else set()
