"""Find the ConfigMaps, Secrets, Services and recording rules that a manifest needs, and those that it makes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import written_key
from stowplan_autoscaling.cosim.loading.owners import all_containers, at, dig, entries, pod_spec_in, template_in
from stowplan_autoscaling.inputs.hooks import is_idle_hook
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Object

from .packaged import unfolded

_KIND_BY_FIELD: Final = {
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef", "configMapTargetRef"), "ConfigMap"),
    **dict.fromkeys(("secret", "secretRef", "secretKeyRef", "secretTargetRef", "imagePullSecrets"), "Secret"),
    **dict.fromkeys(("tls", "certificateRefs", "nodePublishSecretRef"), "Secret"),
    **dict.fromkeys(("service", "services", "backendRefs", "to", "alternateBackends"), "Service"),
    "authenticationRef": "TriggerAuthentication",
}
_KIND_BY_NAME_FIELD: Final = {
    **dict.fromkeys(("credentialName", "credentialNames"), "Secret"),
    "secretProviderClass": "SecretProviderClass",
}
"""These fields hold only the name."""
_REFERRERS: Final = ("ScaledObject", "TriggerAuthentication", "Ingress", "Route", "ListenerSet", "DestinationRule")
"""The kinds that end like this have those fields in their spec. Workloads and webhooks have them too."""
_ENDS_THE_NEED: Final = {"optional": True, "enabled": False, "failurePolicy": "Ignore", "weight": 0}
"""One of these settings, in a reference or above it, makes its object dispensable."""
_NO_NAMES: Final = frozenset({"key", "kind", "namespace", "type"})
_SOURCES: Final = frozenset({"valuesFrom", "substituteFrom"})
"""The entries of these lists have their kind beside their name."""
_READ_BY_FLUX: Final = frozenset({"valuesFrom", "postBuild", "decryption", "kubeConfig"})
"""Flux looks for what these fields name beside the object itself, and not in its target namespace."""

_MADE_SECRETS: Final[Mapping[str, str]] = {
    "Certificate": "spec.secretName",
    "ClusterExternalSecret": "spec.externalSecretSpec.target.name",
    "ExternalSecret": "spec.target.name",
    **dict.fromkeys(("Gateway", "ListenerSet", "XListenerSet"), "spec.listeners.tls.certificateRefs.name"),
    "Ingress": "spec.tls.secretName",
    "OnePasswordItem": "metadata.name",
    "SealedSecret": "metadata.name",
    "SecretProviderClass": "spec.secretObjects.secretName",
    "SopsSecret": "spec.secretTemplates.name",
    **dict.fromkeys(("VaultDynamicSecret", "VaultPKISecret", "VaultStaticSecret"), "spec.destination.name"),
}
"""Where an object of each kind names the Secrets that it makes."""
_ISSUERS: Final = frozenset({"cert-manager.io/issuer", "cert-manager.io/cluster-issuer", "kubernetes.io/tls-acme"})
"""With one of these annotations, cert-manager makes the certificates of an Ingress or a Gateway."""
_RECORDING_RULE: Final = "recording rule"
_METRIC_NAME: Final = re.compile(r"[A-Za-z_:][\w:]*")
_LABEL_MATCHERS: Final = re.compile(r"\{[^}]*\}")


class Need(NamedTuple):
    """An object that a manifest needs. `keys` are those that it reads from a ConfigMap or a Secret."""

    target: Key
    keys: tuple[str, ...] = ()


def needs_of(value: Object) -> list[Need]:
    """Return what a manifest needs. A target has no namespace if the manifest has none."""
    kind, namespace = value["kind"], written_key(value).namespace
    if is_idle_hook(dig(value, "metadata", "annotations")):
        return []
    if "webhooks" in value:
        return needs_of_webhooks(entries(value, "webhooks"))
    if template_in(value):
        return list(_in_fields(_started_parts(value), "", namespace))
    if kind == "ServiceAccount":
        return list(_in_fields(value.get("imagePullSecrets"), "imagePullSecrets", namespace))
    if kind.endswith(_REFERRERS) or kind == "Gateway":
        return list(_in_fields(value.get("spec"), "", namespace))
    if kind in _MADE_SECRETS:
        return []
    spec = at(value, "spec")
    installs_into = str(spec.get("targetNamespace") or dig(spec, "destination", "namespace") or namespace)
    own = {field: part for field, part in spec.items() if field in _READ_BY_FLUX}
    installed = {field: part for field, part in spec.items() if field not in own}
    return [*_in_values(own, "", namespace), *_in_values(installed, "", installs_into)]


def needs_of_webhooks(webhooks: list[Object]) -> list[Need]:
    """Return the Services of the webhooks that fail closed."""
    return list(_in_fields(webhooks, "", ""))


def objects_made_by(value: Object) -> list[Key]:
    """Return the Secrets that a controller makes from a manifest. An ExternalSecret can make another kind."""
    kind, namespace, name = written_key(value)
    if kind not in _MADE_SECRETS or creation_policy(value) in {"Merge", "None"}:
        return []
    if kind.endswith(("Ingress", "Gateway", "ListenerSet")) and _ISSUERS.isdisjoint(
        at(value, "metadata", "annotations")
    ):
        return []
    names = list(_texts_at(value, _MADE_SECRETS[kind].split(".")))
    if kind.endswith("ExternalSecret") and not names:
        names = [str(dig(value, "spec", "externalSecretName") or name)]
    made_kind = str(dig(_target_of(value), "manifest", "kind") or "Secret")
    return [Key(made_kind, namespace, made) for made in names]


def recording_rules_in(value: Object) -> list[Key]:
    """Return the metrics that a manifest has Prometheus record. A query of any namespace can read them."""
    if value["kind"] not in {"PrometheusRule", "VMRule"}:
        return []
    return [Key(_RECORDING_RULE, "", name) for name in _texts_at(value, ["spec", "groups", "rules", "record"])]


def creation_policy(value: Object) -> str:
    """Return how an ExternalSecret treats its Secret."""
    return str(_target_of(value).get("creationPolicy") or "Owner")


def _target_of(value: Object) -> Object:
    return at(value, "spec", "externalSecretSpec", "target") or at(value, "spec", "target")


def keys_given_by(value: Object) -> set[str] | None:
    """Return the keys of a ConfigMap, a Secret or what a maker makes, or None if the manifest does not list them."""
    kind, spec = value["kind"], at(value, "spec")
    if kind in {"ConfigMap", "Secret"}:
        return {*at(value, "data"), *at(value, "binaryData"), *at(value, "stringData")}
    if kind == "SealedSecret":
        return {*at(spec, "encryptedData"), *at(spec, "template", "data")}
    if kind == "ExternalSecret" and not spec.get("dataFrom") and not dig(spec, "target", "template"):
        return set(_texts_at(spec, ["data", "secretKey"])) or None
    return None


def _started_parts(workload: Object) -> list[Any]:
    """Return the parts of a workload that must resolve before its pods start."""
    if workload["kind"] == "CronJob" and dig(workload, "spec", "suspend") is True:
        return []
    pod = pod_spec_in(workload)
    containers = all_containers(pod)
    mounted = [mount.get("name") for container in containers for mount in entries(container, "volumeMounts")]
    # A kubelet sets up only the volumes that a container uses.
    volumes = [volume for volume in entries(pod, "volumes") if volume.get("name") in mounted]
    pull_secrets = {"imagePullSecrets": pod.get("imagePullSecrets")}
    return [containers, volumes, pull_secrets, {"triggers": dig(workload, "spec", "triggers")}]


def _is_needed(part: Object) -> bool:
    return all(part.get(setting) != value for setting, value in _ENDS_THE_NEED.items())


def _in_fields(part: Any, field: str, namespace: str) -> Iterator[Need]:
    """Yield the references of a kind whose fields are known. `part` is the value of `field`."""
    if isinstance(part, list):
        for item in part:
            yield from _in_fields(item, field, namespace)
    elif isinstance(part, dict) and _is_needed(part):
        name = part.get("name") or part.get("secretName")
        if field in _KIND_BY_FIELD and name:
            kind = str(part.get("kind") or _KIND_BY_FIELD[field])
            its_namespace = "" if kind.startswith("Cluster") else str(part.get("namespace") or namespace)
            keys = *_texts_at(part, ["key"]), *_texts_at(part, ["items", "key"])
            yield Need(Key(kind, its_namespace, str(name)), keys)
        if field == "triggers" and part.get("type") == "prometheus":
            query = _LABEL_MATCHERS.sub("", str(dig(part, "metadata", "query")))
            yield from (Need(Key(_RECORDING_RULE, "", metric)) for metric in _METRIC_NAME.findall(query))
        for key, inner in part.items():
            yield from _in_fields(inner, key, namespace)
    elif isinstance(part, str) and field in _KIND_BY_NAME_FIELD:
        yield Need(Key(_KIND_BY_NAME_FIELD[field], namespace, part))
        if field.startswith("credential"):
            # Istio looks in the namespace of the gateway's pods, which the manifest does not show.
            yield Need(Key("Secret", "", part))


def _in_values(part: Any, field: str, namespace: str) -> Iterator[Need]:
    """Yield each value of a release or a custom resource whose key, or the one above, speaks of its kind."""
    if isinstance(part, str) or field == "parameters":
        part = unfolded(part, field)
    if isinstance(part, list):
        for item in part:
            yield from _in_values(item, field, namespace)
    elif isinstance(part, dict) and _is_needed(part):
        # Some charts take their annotations as a text.
        has_issuer = any(issuer in str(part.get("annotations")) for issuer in _ISSUERS)
        stated_kind = part.get("kind" if field in _SOURCES else "type")
        for key, inner in part.items():
            if key == "tls" and has_issuer:
                continue
            words = f"{field} {stated_kind if key == 'name' else ''} {key}".lower()
            # Values do not show whether any pod gets a pull secret.
            if key not in _NO_NAMES and "pull" not in words:
                kinds = [kind for kind in ("ConfigMap", "Secret", "SecretProviderClass") if kind.lower() in words]
                its_namespace = str(part.get("namespace") or namespace)
                yield from (Need(Key(kind, its_namespace, name)) for kind in kinds for name in _texts_at(inner, []))
            yield from _in_values(inner, str(key), namespace)


def _texts_at(part: Any, path: list[str]) -> Iterator[str]:
    """Yield the texts at a path, in every item of the lists on the way."""
    if isinstance(part, list):
        for item in part:
            yield from _texts_at(item, path)
    elif isinstance(part, dict) and path:
        yield from _texts_at(part.get(path[0]), path[1:])
    elif isinstance(part, str) and part and not path:
        yield part
