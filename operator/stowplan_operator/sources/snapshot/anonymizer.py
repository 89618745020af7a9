"""This module replaces names consistently, so that a snapshot can be shared and still simulates the same cluster.

Each word of a name gets a random replacement of the same length, and separators stay. So `data-db-0` is still the claim
of pod `db-0`, and selectors still match. Every string is replaced unless its field or its form says that it is no name.
"""

from __future__ import annotations

import json
import re
import secrets
import string
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import failing_groups, group_limits, status_with
from stowplan_autoscaling.cosim.loading.pools.autoscaler_health import health_of
from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import unlisted_in
from stowplan_autoscaling.cosim.loading.schema.kept_fields import TRIGGER_SETTINGS
from stowplan_autoscaling.cosim.loading.schema.kinds import is_event
from stowplan_autoscaling.inputs.config_maps import (
    ANONYMIZED,
    AUTOSCALER_PRIORITIES,
    CILIUM,
    EXTENDERS,
    HELD_PROFILES,
    KUBE_SCHEDULER,
    PAUSED_SCHEDULERS,
    PROFILE_NAMES,
    SCHEDULER_CONFIGURATION,
    SECOND_SCHEDULERS,
    UNLISTED,
    WORKER_GROUPS,
    WORKER_VERSIONS,
)
from stowplan_autoscaling.inputs.managed_schedulers import provider_of
from stowplan_autoscaling.inputs.managed_schedulers.aks import AKS
from stowplan_autoscaling.inputs.scheduler_files import profiles_by_name
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.questions.fitting.jobs.pod_groups import is_generated
from stowplan_scheduler.config import BUNDLED, REGISTRY

_WORD: Final = re.compile(r"[0-9]{1,3}(?:[.-][0-9]{1,3}){3}(?![0-9A-Za-z])|[^\W_]{3,}")
"""This matches an IPv4 address, also as node names spell it, or three or more letters and digits."""

_SUFFIX_LENGTH: Final = 5
_SHORTEST_HASH: Final = 7

_PUBLIC_WORDS: Final = frozenset(
    "default kube system node cluster critical scheduler autoscaler status priority expander stowplan cpu memory pause "
    "latest keda hpa true false eks gke aks aws vmss grp http https amqp amqps redacted karpenter kwok fake "
    "controller provider cilium agent config fargate gk3 virtual kubelet operator worker termination handler "
    "arrivals backlog latency jupyter nap auto type gce virtualMachineScaleSets openshift guard app gvisor "
    "argocd admission".split()
)
_SUBDOMAINS: Final = (
    "alpha app apps assumed assumed-nfs autoscaling batch beta capacity cloudprovider cluster cluster-autoscaler "
    "controller csi deployment disk ebs efs failure-domain file ignore-taint karpenter kops kubectl kwok node "
    "nodeinit pd pv readiness resource rollout scaledjob scaledobject scheduler scheduling startup-taint statefulset "
    "status-taint storage storageclass topology volume machine kueue meta pod-security sandbox validations"
).replace(" ", "|")
_DOMAINS: Final = (
    "kubernetes.io k8s.io x-k8s.io karpenter.sh k8s.aws k8s.gcp keda.sh stowplan.io argoproj.io helm.sh nvidia.com "
    "amd.com eks.amazonaws.com cloud.google.com gke.io kubernetes.azure.com karpenter.azure.com csi.aws.com "
    "csi.azure.com eksctl.io kwok.sh openshift.io cilium.io vpc.amazonaws.com"
).replace(" ", "|")
_PUBLIC_NAME: Final = re.compile(
    r"node-role\.kubernetes\.io/(control-plane|master|virtual-node)|metadata\.name|node\.cilium\.io/agent-not-ready"
    r"|provisioner\.cast\.ai/managed-by|spotinst\.io/node-lifecycle|addonmanager\.kubernetes\.io/mode|Reconcile"
    rf"|(({_SUBDOMAINS})\.)*({_DOMAINS.replace('.', '[.]')})(/[\w.-]+)?"
    r"|(rollouts-)?pod-template-(hash|generation)|controller-(revision-hash|uid)|job-name|agentpool|CriticalAddonsOnly"
    r"|CapacityProvisioned|[0-9.]+vCPU [0-9.]+GB|ENABLE_(PREFIX_DELEGATION|IPv6)|KARPENTER_SERVICE|FEATURE_GATES"
    r"|CLUSTER_NAME|INTERRUPTION_QUEUE|cnpg\.io/instanceRole|rollout-group|spark-kubernetes-executor"
    r"|argocd\.argoproj\.io/(instance|tracking-id|sync-options)"
    r"|(helm|kustomize)\.toolkit\.fluxcd\.io/(name|namespace|prune|reconcile|ssa|force)"
)
"""This matches the label keys, drivers and resources that Kubernetes, the clouds and the autoscalers define.

The subdomains are listed too, because under some, such as AppArmor's, the key holds a name of the user's.
"""

_OF_A_CLASS: Final = re.compile(r"[^/]+(?=\.(storageclass\.storage|deviceclass\.resource)\.k8s\.io/)")
_DEVICE_CLASS: Final = "deviceclass.resource.kubernetes.io/"
_VARIABLE: Final = re.compile(r"\b(?!(and|not|nil)\b)[^\W\d]\w*\b(?!\s*\()")
_QUOTED: Final = re.compile(r"\"[^\"]*\"|'[^']*'")

_PUBLIC_VALUES: Final = re.compile(
    r".*/(zone|zone-id|region|arch|os|instance-[a-z-]+|capacity-type|capacityType|scalesetpriority|machine-family"
    r"|gpu\.memory|instanceRole|enforce|enforce-version|sync-options|resource-policy|prune|reconcile|ssa|force"
    r"|windows-build|sku-[a-z-]+|gke-accelerator|hook|do-not-disrupt|migrated-plugins|migrated-to|[a-z-]*provisioner.*)"
)
"""The values of these public keys describe an instance or a behaviour, and name nothing."""

_NUMBER: Final = re.compile(r"[-+]?([0-9]{1,9}(\.[0-9]+)?([numkKMGTPE]i?|ms|[sh%])?){1,3}?")
_LONG_NUMBER: Final = re.compile(r"[0-9]{5}")
"""In a name or a label, a number this long may be that of a customer or a contract."""
_NAME_FIELDS: Final = re.compile(r".*[nN]ame(s|spaces?)?|.*node|image|subdomain|serviceAccount|volumeHandle")
"""In these fields and annotations, a number is a name. In any other it is an amount."""
_COMPARISONS: Final = ("Gt", "Lt", "Gte", "Lte")
_AMOUNT: Final = re.compile(r"[-+]?[0-9.]+([eE][-+]?[0-9]+|[numkKMGTPE]i?)?")
_GKE_ZONE: Final = re.compile(r"zones/[^/]+/instanceGroups/")
_ENUM: Final = re.compile(r"[A-Z][A-Za-z0-9]*")
_ENUM_FIELDS: Final = re.compile(
    r"kind|operator|effect|phase|status|reasons?|action|scopes|scopeName|scheme|qosClass|medium|amiFamily|metricType"
    r"|when[A-Z]\w+|\w+Polic(y|ies)|\w+Modes?|controlledValues|mountPropagation|behavior|\w*[sS]trategy|resize"
    r"|profile"
    r"|clusterIP"
)
"""In these fields, a capitalized word is one of the API's constants."""
_CONSTANT_FIELDS: Final = frozenset({"type", "behavior", "strategy", "multipleScalersCalculation"})
"""In these fields, any text is a constant. KEDA's constants begin with a lower-case letter."""
_CONDITION: Final = re.compile(
    r"(Containers|Pod)?Ready(ToStartContainers)?|Initialized|PodScheduled|PodResize\w+|DisruptionTarget|Complete"
    r"|Failed|Suspended|Drifted|Launched|Registered|Accepted|Paused|Active|(Memory|Disk|PID)Pressure|NetworkUnavailable"
    r"|Available|Progressing|AbleToScale|Scaling(Active|Limited)|RecommendationProvided"
)
_LABEL_MAPS: Final = frozenset({"labels", "matchLabels", "nodeSelector", "selector", "annotations"})
_AMOUNTS: Final = frozenset(
    "requests limits capacity allocatable overhead allocatedResources hard used min max default defaultRequest "
    "target lowerBound upperBound uncappedTarget minAllowed maxAllowed podFixed".split()
)
_KEPT: Final = frozenset(
    "apiVersion apiGroup group uid resourceVersion alias zone zones zoneID schedule timeZone protocol mode unit "
    "kubelet volumeSize volumeType deviceName fsType averageValue completedIndexes failedIndexes expireAfter "
    "consolidateAfter duration architecture operatingSystem kubeletVersion declaredFeatures capacityTypes "
    "resourceName instanceType availabilityZone machineFamily machineType price priceAdjustment "
    "provisioningStrategy operations scope".split()
)
"""These fields hold no name at any depth."""


def _random_word(length: int, like: str) -> str:
    """Return a word that looks generated only if the other one does, because one-off pods are grouped by that."""
    if is_generated(like) and length >= _SHORTEST_HASH:
        return secrets.choice("abcdef") + "".join(secrets.choice(string.digits) for _ in range(length - 1))
    is_suffix = is_generated(like) and length == _SUFFIX_LENGTH
    while True:
        word = "".join(secrets.choice(string.ascii_lowercase) for _ in range(length))
        if is_generated(word) == is_suffix:
            return word


def _is_number(text: str) -> bool:
    return len(text) < 12 and bool(_NUMBER.fullmatch(text))


def _compared_keys(value: Any) -> Iterator[str]:
    """Yield the keys of the labels and taints whose values a selector or a toleration compares by size."""
    if isinstance(value, dict):
        if value.get("operator") in _COMPARISONS:
            yield str(value.get("key"))
        for name in value.keys() & {SCHEDULER_CONFIGURATION, KUBE_SCHEDULER}:
            with suppress(TypeError, ValueError):
                yield from _compared_keys(json.loads(value[name]))
        value = list(value.values())
    if isinstance(value, list):
        for part in value:
            yield from _compared_keys(part)


def _without_third_party_args(data: dict[str, str]) -> dict[str, str]:
    """Return a snapshot's data without the profiles that give args to a third-party plugin. Those can name anything."""
    configuration = json.loads(data.get(SCHEDULER_CONFIGURATION, "{}"))
    profiles, known = profiles_by_name(configuration), {*REGISTRY, *BUNDLED}
    left_out = {
        name
        for name, profile in profiles.items()
        if any(entry.get("args") and entry["name"] not in known for entry in profile.get("pluginConfig") or ())
    }
    if not left_out:
        return data
    kept = [profile for name, profile in profiles.items() if name not in left_out]
    result = {**data, SCHEDULER_CONFIGURATION: json.dumps({**configuration, "profiles": kept})}
    for key in data.keys() & {WORKER_GROUPS, PROFILE_NAMES, WORKER_VERSIONS}:
        result[key] = json.dumps({name: text for name, text in json.loads(data[key]).items() if name not in left_out})
    return result


class Anonymizer:
    """An Anonymizer has one table of replacements, which is drawn at random and never stored.

    It first reads the selectors of all `objects`, because a number that one compares by Gt or Lt has to stay.
    """

    def __init__(self, objects: Iterable[dict[str, Any]] = ()) -> None:
        self._compared = {key for value in objects for key in _compared_keys(value)}
        self._words: dict[str, str] = {}
        self._taken: set[str] = set(_PUBLIC_WORDS)

    def object(self, value: dict[str, Any]) -> dict[str, Any]:
        """Return a redacted object with its names replaced."""
        value = {name: part for name, part in value.items() if name != WITHHELD}
        if value["kind"] == "ConfigMap":
            return {**value, "metadata": self.value(value["metadata"]), "data": self._autoscaler_data(value)}
        if is_event(value):
            # The text can name anything, also what no object names.
            value = {name: part for name, part in value.items() if name not in {"message", "note"}}
        result: dict[str, Any] = self.value(value)
        provider = provider_of(value)
        if provider is not None and value["metadata"].get("name") == provider.object_name:
            result["metadata"]["name"] = provider.object_name
            if provider is AKS:
                configuration = running_schedulers([value], {}).kube_scheduler
                result["spec"] = {"rawConfig": self._configuration(configuration) if configuration else ""}
        return result

    def snapshot_data(self, data: dict[str, str]) -> dict[str, str]:
        """Return the data of the snapshot's own ConfigMap with its names replaced."""
        data = _without_third_party_args(data)
        result = {**data, ANONYMIZED: "true"}
        for key in data.keys() & {SCHEDULER_CONFIGURATION, KUBE_SCHEDULER}:
            result[key] = self._configuration(json.loads(data[key]))
        for key in data.keys() & {WORKER_GROUPS, SECOND_SCHEDULERS, PROFILE_NAMES}:
            pairs = json.loads(data[key]).items()
            result[key] = json.dumps({self.name(name): self.name(other) for name, other in pairs})
        for key in data.keys() & {PAUSED_SCHEDULERS, HELD_PROFILES}:
            result[key] = json.dumps([self.name(name) for name in json.loads(data[key])])
        if WORKER_VERSIONS in data:
            versions = json.loads(data[WORKER_VERSIONS]).items()
            result[WORKER_VERSIONS] = json.dumps({self.name(name): version for name, version in versions})
        if EXTENDERS in data:
            extenders = {
                self.name(name): [[self._resource(resource) for resource in managed] for managed in own]
                for name, own in json.loads(data[EXTENDERS]).items()
            }
            result[EXTENDERS] = json.dumps(extenders)
        if UNLISTED in data:
            result[UNLISTED] = json.dumps(dict.fromkeys(unlisted_in(data), "its message is withheld"))
        return result

    def _configuration(self, configuration: dict[str, Any]) -> str:
        profiles = [self.profile(profile) for profile in profiles_by_name(configuration).values()]
        return json.dumps({**configuration, "profiles": profiles})

    def profile(self, profile: dict[str, Any]) -> dict[str, Any]:
        """Replace the names in a KubeSchedulerConfiguration profile, in place. The names of plugins stay."""
        profile["schedulerName"] = self.name(profile["schedulerName"])
        for args in (config.get("args") or {} for config in profile.get("pluginConfig") or ()):
            for name in {"addedAffinity", "defaultConstraints"} & args.keys():
                args[name] = self.value(args[name])
        return profile

    def value(self, value: Any, field: str = "") -> Any:
        """Return any part of an object with its names replaced. `field` is the key under which the part is found."""
        if field in _KEPT or field.endswith(("Time", "Timestamp", "Added")):
            return value
        if isinstance(value, str):
            return self._text(value, field)
        if isinstance(value, list):
            return [self.value(each, field) for each in value]
        return self._mapping(value, field) if isinstance(value, dict) else value

    def _text(self, text: str, field: str) -> str:
        if field == "args":
            # Redaction has left only the known flags of autoscalers here.
            return self._flag(text)
        if field == "resources" and text in {"pods", "pods/*"}:
            return text
        if field == "expression":
            return _QUOTED.sub(lambda found: found[0][0] + self._text(found[0][1:-1], "") + found[0][0], text)
        if field == "formula":
            return _VARIABLE.sub(lambda found: self.name(found[0]), text)
        if field in {"conditionType", "pendingPodConditions"}:
            return text if _CONDITION.fullmatch(text) else self.name(text)
        is_constant = field in _CONSTANT_FIELDS or (_ENUM_FIELDS.fullmatch(field) and _ENUM.fullmatch(text))
        return text if is_constant else self._amount_or_name(field, text)

    def _amount_or_name(self, field: str, text: str) -> str:
        return text if _is_number(text) and not _NAME_FIELDS.fullmatch(field) else self.name(text)

    def _mapping(self, value: dict[str, Any], field: str) -> dict[str, Any]:
        if field in _LABEL_MAPS and all(isinstance(each, str) for each in value.values()):
            return {self.name(key): self._label(key, text, field) for key, text in value.items()}
        if field in _AMOUNTS and all(_AMOUNT.fullmatch(str(each)) for each in value.values()):
            return {self._resource(key): amount for key, amount in value.items()}
        result = {name: self.value(each, name) for name, each in value.items()}
        if field == "conditions" and "type" in value:
            result["type"] = self._text(str(value["type"]), "conditionType")
        elif field == "triggers":
            settings = (value.get("metadata") or {}).items()
            result["metadata"] = {
                key: text if TRIGGER_SETTINGS.fullmatch(key) else self.name(text) for key, text in settings
            }
        elif field == "machines" and "name" in value:
            # This name is an instance type, which the labels of nodes keep too.
            result["name"] = value["name"]
        elif isinstance(key := value.get("key"), str):
            # This mapping is a selector's requirement, a taint or a toleration.
            result["key"] = self.name(key)
            if isinstance(value.get("value"), str):
                result["value"] = self._label(key, value["value"])
            if isinstance(value.get("values"), list):
                result["values"] = [self._label(key, str(each)) for each in value["values"]]
        return result

    def name(self, text: str) -> str:
        """Return the replacement for a name. The same text gives the same result wherever it occurs."""
        if _PUBLIC_NAME.fullmatch(text) or (_is_number(text) and not _LONG_NUMBER.search(text)):
            return text
        return _WORD.sub(self._word, text)

    def _resource(self, key: str) -> str:
        """Return the name of a resource, with the StorageClass or DeviceClass in it replaced."""
        prefix, found, name = key.partition(_DEVICE_CLASS)
        return prefix + found + self.name(name) if found else _OF_A_CLASS.sub(lambda each: self.name(each[0]), key)

    def _label(self, key: str, text: str, field: str = "") -> str:
        if _PUBLIC_NAME.fullmatch(key) and _PUBLIC_VALUES.fullmatch(key):
            return text
        if key in self._compared and text.removeprefix("-").isdecimal():
            return text
        return self._amount_or_name(key, text) if field == "annotations" else self.name(text)

    def _word(self, match: re.Match[str]) -> str:
        word = match[0]
        if word in _PUBLIC_WORDS or (word.isdecimal() and not _LONG_NUMBER.match(word)):
            return word
        collisions = 0
        while word not in self._words:
            # A longer word could push a name over its limit, so it is used only when the short ones run out.
            length = len(word) + collisions // 20
            drawn = _random_word(length, like=word)
            collisions += 1
            if drawn not in self._taken:
                self._taken.add(drawn)
                self._words[word] = drawn
        return self._words[word]

    def _flag(self, argument: str) -> str:
        flag, _, text = argument.partition("=")
        if flag == "--nodes":
            *bounds, group = text.split(":", 2)
            return f"{flag}={':'.join([*bounds, self.name(group)])}"
        return f"{flag}={self.name(text)}" if "taint" in flag or "label" in flag else argument

    def _autoscaler_data(self, config_map: dict[str, Any]) -> dict[str, Any]:
        data = config_map.get("data") or {}
        if config_map["metadata"]["name"] == AUTOSCALER_PRIORITIES:
            text = re.sub(r"#.*", "", data.get("priorities", ""))
            return {"priorities": re.sub(r"(?<=- ).*|\[.*", lambda found: self.name(found[0]), text)}
        if config_map["metadata"]["name"] == CILIUM:
            return {key: self.name(text) for key, text in data.items()}
        status = data.get("status", "")
        real_limits = group_limits(status)
        names = {
            name: "".join(_GKE_ZONE.findall(name)) + self.name(name.rpartition("/instanceGroups/")[2])
            for name in real_limits
        }
        limits = {names[name]: bounds for name, bounds in real_limits.items()}
        failing = {names[name] for name in failing_groups(status).intersection(names)}
        return {"status": status_with(limits, failing, health_of(status))}
