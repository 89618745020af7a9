"""Tell which labels and annotations of a namespace or a pod a webhook or a cloud reads for a new pod."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS
from stowplan_autoscaling.inputs.ecosystem.controllers import INJECTORS, SWITCH_KEYS
from stowplan_autoscaling.inputs.key_words import words_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.admission.webhooks import Webhook
    from stowplan_scheduler.objects import LabelSelector

CLOUD_DOMAINS: Final = frozenset(domain for cloud in CLOUDS for domain in cloud.label_domains)
INJECTOR_DOMAINS: Final = frozenset(injector.domain for injector in INJECTORS)
_NOBODYS_DOMAINS: Final = ("kubernetes.io", "k8s.io", "x-k8s.io")
"""Many webhooks are named after these, and every workload has labels in them."""

_ADDS_NO_CONTAINER: Final = re.compile(r"\b(iam|identity|readiness gate)\b")
"""A webhook that selects by a label with these words adds only a token or a condition."""
_HARMLESS: Final = re.compile(
    # A release, and the tool that applies it.
    r"\b(version|revision|checksum|hash|sha|commit|chart|configsync|configmanagement|managed ?by"
    # Names and credentials.
    r"|id|iam|identity|role|arn|sts|token|account|project|auth|secrets?|tls|certs?"
    # Logs, metrics and traces.
    r"|logs?|logging|metrics|prometheus|stats|tracing|profiling"
    # Where a proxy sends traffic, and when it starts and stops.
    r"|ports?|protocol|ranges|cidrs|subnets|timeout|await|probers?|readiness gate)\b"
    r"|^(ad|tags) datadoghq com |^proxy istio io config$"
)
"""These match the words of a key that neither adds a container, nor sizes one, nor moves a pod."""
_CAPACITY: Final = re.compile(r"\b(cpu|mem|memory|resources|requests?|limits?|storage|sidecar|inject|injection)\b")
_RELEASE_LABEL: Final = re.compile(
    r"(.*[/._-])?(version|chart|revision|commit|sha|checksum|hash|build|tag)", re.IGNORECASE
)
_VAULT_FILE: Final = re.compile(r"vault\.hashicorp\.com/agent-inject-(secret|template|file|command|perms|token)\b")
"""These say which files an agent writes, once another annotation has turned it on."""


def is_harmless(key: str) -> bool:
    """Return whether a key only states a version, an identity, or a setting of logs, metrics, secrets or traffic."""
    if _VAULT_FILE.match(key):
        return True
    words, name = _words(key), _words(key.rpartition("/")[2])
    if key in SWITCH_KEYS or (_CAPACITY.search(name) and "readiness gate" not in name):
        return False
    # A domain such as sidecar.logging-extensions.banzaicloud.io says what its sidecar is for, and not what a key sets.
    return _HARMLESS.search(name if key.startswith("sidecar.") else words) is not None


def is_release_label(key: str) -> bool:
    """Return whether a label is one that every release changes."""
    return bool(_RELEASE_LABEL.fullmatch(key))


def is_in_domains(key: str, domains: Iterable[str]) -> bool:
    """Return whether the prefix of a key is one of these domains, or below one."""
    prefix = "." + key.rpartition("/")[0]
    return any(prefix.endswith(f".{domain}") for domain in domains)


def has_known_reader(key: str) -> bool:
    """Return whether an injector or a cloud may act on a key, in whatever cluster."""
    return is_in_domains(key, INJECTOR_DOMAINS | CLOUD_DOMAINS) and not is_harmless(key)


def may_have_reader(key: str) -> bool:
    """Return whether a webhook of some cluster could own a key."""
    return "." in key.rpartition("/")[0] and not is_in_domains(key, _NOBODYS_DOMAINS) and not is_harmless(key)


def names_capacity(key: str) -> bool:
    """Return whether the name of a key speaks of resources or of a sidecar."""
    return bool(_CAPACITY.search(_words(key.rpartition("/")[2])))


class MutatingWebhooks:
    """The webhooks among some objects that can change a new pod."""

    def __init__(self, objects: Iterable[Mapping[str, Any]]) -> None:
        configurations = [value for value in objects if value.get("kind") == "MutatingWebhookConfiguration"]
        self._webhooks = _for_pods(configurations) if configurations else []

    def owner_of(self, key: str) -> str:
        """Return the name of a webhook in whose domain a key is, or "" if there is none."""
        if not may_have_reader(key):
            return ""
        return next((webhook.name for webhook in self._webhooks if is_in_domains(key, _domains_of(webhook))), "")

    def selecting_anew(self, key: str, old: Mapping[str, str], new: Mapping[str, str], *, of_namespace: bool) -> str:
        """Return the name of a webhook that selects only one version of an object because of a label, or ""."""
        if not self._webhooks or (is_harmless(key) and _ADDS_NO_CONTAINER.search(_words(key))):
            return ""
        from stowplan_scheduler.selectors import LabelQuery

        for webhook in self._webhooks:
            selector = webhook.namespace_selector if of_namespace else webhook.object_selector
            query = LabelQuery.of(selector)
            if key in _keys_of(selector) and query.matches(old) != query.matches(new):
                return webhook.name
        return ""


def _words(key: str) -> str:
    return " ".join(words_of(part) for part in re.split(r"[./]", key))


def _for_pods(configurations: Iterable[Mapping[str, Any]]) -> list[Webhook]:
    # Most reviews of a diff need not import the engine.
    import msgspec

    from stowplan_autoscaling.cluster.admission.webhooks import Webhook
    from stowplan_autoscaling.inputs.decode import without_nulls

    webhooks: list[Webhook] = []
    for configuration in configurations:
        # The loader reports a malformed one.
        with suppress(msgspec.ValidationError):
            webhooks += msgspec.convert(without_nulls(dict(configuration)).get("webhooks", []), list[Webhook])
    return [webhook for webhook in webhooks if any(rule.covers_new_pods for rule in webhook.rules)]


def _keys_of(selector: LabelSelector) -> set[str]:
    return {*(selector.match_labels or ()), *(expression.key for expression in selector.match_expressions or ())}


def _domains_of(webhook: Webhook) -> set[str]:
    """Return the domain of a webhook's name, as in example.org for pods.example.org, and those of its selectors."""
    selected = _keys_of(webhook.namespace_selector) | _keys_of(webhook.object_selector)
    return {".".join(webhook.name.split(".")[-2:]), *(key.rpartition("/")[0] for key in selected if "/" in key)}
