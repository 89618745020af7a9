"""Classify Helm values and the fields of operators' objects, which have no schema here, by their conventional names.

A field is unknown unless a key of its path is listed as harmless and none speaks of capacity.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.schema.fields import Use, use_of
from stowplan_autoscaling.cosim.loading.schema.marks import has_known_reader, is_release_label
from stowplan_autoscaling.cosim.results.review import Bearing
from stowplan_autoscaling.inputs.key_words import CAPACITY_WORD, IMAGE_KEY, is_image, speaks_of_capacity, words_of
from stowplan_autoscaling.inputs.leaves import Leaf

_POD_SETTING: Final = re.compile(
    r"\bresources\.(requests|limits)\b|\.replica(s|Count)$|\.(nodeSelector|tolerations|affinity)\."
    r"|[pP]robes?\..*(Seconds|Threshold|enabled)$|terminationGracePeriod|runtimeClass|\bsidecar\.\w+\.enabled$"
)
"""These paths set up pods below any key, since a chart may call a component `auth`, `rbac` or `dashboards`."""
_HEAP: Final = re.compile(r"(?:-Xm[xs]|MaxHeapSize=|MaxRAMPercentage=|max.old.space.size[= ])[\w.]+")
_CONFIG_FILE: Final = re.compile(r".*\.(ya?ml|ini|toml|json|conf|properties)")
_CAPACITY_IN_TEXT: Final = re.compile(
    r"cpu|memory|gpu|replicas|node.?selector|toleration|affinity|daemonset|statefulset", re.IGNORECASE
)
"""Configuration files and arguments may describe pods, as those of a CI runner do."""
_WORKLOAD: Final = re.compile(
    r"controllers?|deployments?|daemon ?sets?|stateful ?sets?|sidecars?|host (ports?|network)|storage class( name)?"
)
_COLLECTION: Final = re.compile(
    r"(.* )?(controllers|containers|sidecars|(cron)?jobs|workers|deployments|apps|services)"
)
_VERSION: Final = re.compile(r"(.* )?version|tag")
_ENVIRONMENT: Final = re.compile(r"(.* )?(envs?|env vars|env from|environment( variables| vars)?)")
_OF_PROCESS: Final = re.compile(
    r"(.* )?(args|arguments|command|config|configs|configuration|config maps?|ini|log level|log format"
    r"|security context|mounts|pull policy|pull secrets|secrets?|secret (name|ref)|password|token"
    r"|dns policy|http get|tcp socket|url|hosts?|hostnames?|domain|time ?zone|service account( name)?"
    r"|config (block|scripts|files?)|key vaults?|credentials|(client|tenant|account) id|arn|uri|email|user ?name"
    r"|domains|domain filters|issuer|bucket( name)?|log levels|verbosity|verbose|feature flags|warnings?)"
)
"""These settings reach the process in a container. On a Deployment, a change of them is a release too."""
_OF_APPLICATION: Final = re.compile(
    r"(.* )?(security|auth|authentication|oidc|oauth|saml|ldap|sso|cors|tls|ssl|smtp|logging|mount options"
    r"|retention( policy| period)?|compression|replication slots)"
)
"""These are settings of the process too, but switching one on may start a component."""
_OF_CONTAINER: Final = re.compile(r"\b(images?|command|args|arguments|envs?)\b")
_VOLUMES: Final = re.compile(r"persistence|(.* )?volumes")
_WITHOUT_CLAIM: Final = ("configMap", "secret", "emptyDir", "projected", "downwardAPI", "nfs", "image")
_REFERENCE: Final = re.compile(r"((?:oci://)?[\w-]+\.[\w.-]+/[\w./-]+):([\w.-]+)(@sha256:\w+)?")
_BESIDE_PODS: Final = re.compile(
    r"ingress(es)?|ingress class name|(http )?routes?|service|(enable )?(service|pod) monitors?"
    r"|description|revision history limit|listeners|addresses|load balancer( ips?| class| source ranges)?"
    r"|network ?polic(y|ies)"
)
_FREE_FORM: Final = re.compile(
    r"rbac|dashboards|grafana dashboards?|datasources|(.* )?prometheus rules?( map)?|(default|alert|alerting) rules"
    r"|(.* )?(relabelings|scrape configs)"
)
"""Below these keys, words such as "resources" and "node" mean something else."""
_VARIABLE: Final = re.compile(
    r"(.* )?(version|tag|image|digest|domain|host|hostname|url|ip|addr|address|cidr"
    r"|tz|timezone|email|password|token|key)"
)
_MAJOR: Final = re.compile(r"[v~^=]?(\d+)\.[\dx*]+[\w.*+@:-]*")
_SIZE: Final = re.compile(
    r"\.(replicas|replicaCount|instances|(min|max)Replica(s|Count)|(cpu|memory)(\.(guarantee|request))?"
    r"|(requests|limits)\.[\w./-]*gpu)$"
)
_NOT_OF_PODS: Final = re.compile(r"\.(envs?|metrics|target\w*|behavior)\.")


def stated_sizes(leaves: Iterable[Leaf]) -> list[Leaf]:
    """Return the replicas and requests among the values of a new object. A limit stands in for a missing request."""
    sizes = [
        leaf
        for leaf in leaves
        if _SIZE.search(leaf.path) and not _NOT_OF_PODS.search(leaf.path) and isinstance(leaf.new, str | int | float)
    ]
    requests = {leaf.shown.replace(".requests.", ".limits.") for leaf in sizes if ".requests." in leaf.shown}
    return [leaf for leaf in sizes if leaf.shown not in requests and not _is_disabled(leaf)]


def _is_disabled(leaf: Leaf) -> bool:
    """Return whether a value belongs to a component that is switched off."""
    if any(holder.get("enabled") in (False, "false") for holder in leaf.holders):
        return True
    return leaf.parent is not None and _is_disabled(leaf.parent)


def bearing_of_value(leaf: Leaf, start: int, *, is_controller: bool = False) -> Bearing:
    """Return the bearing of a value whose own path begins at key number `start`.

    With `is_controller`, the arguments and the environment decide about capacity, as those of Karpenter do.
    """
    if _POD_SETTING.search(leaf.path) or _HEAP.findall(str(leaf.old)) != _HEAP.findall(str(leaf.new)):
        return "unknown"
    if words_of(leaf.keys[-1]) in {"talos version", "kubernetes version"} and any(map(is_of_talhelper, leaf.holders)):
        return "unknown"
    is_of_known_pod = leaf.is_replaced or "global" in leaf.keys
    if is_of_known_pod and is_image(leaf.keys) and not any(key.endswith("Selector") for key in leaf.keys):
        return "release"
    old, new = (_REFERENCE.fullmatch(str(each)) for each in (leaf.old, leaf.new))
    if old and new and old[1] == new[1]:
        return bearing_of_chart_version(old[2], new[2])
    found = _bearing_of_path(leaf, start)
    if found != "release" or words_of(leaf.keys[-1]) == "log level":
        return found
    return "unknown" if is_controller or _text_speaks_of_capacity(leaf) else found


def is_of_talhelper(keys: Iterable[Any]) -> bool:
    """Return whether these are the keys of talhelper's talconfig.yaml or talenv.yaml, which describe the nodes."""
    words = {words_of(str(key)) for key in keys}
    return "talos version" in words or words >= {"cluster name", "endpoint", "nodes"}


def _text_speaks_of_capacity(leaf: Leaf) -> bool:
    """Return whether a changed line of a text, or a changed item of a list, does."""
    if any(_ENVIRONMENT.fullmatch(words_of(key)) for key in leaf.keys):
        return False
    old, new = (
        set(map(str, each) if isinstance(each, list) else str(each).splitlines()) for each in (leaf.old, leaf.new)
    )
    return any(_CAPACITY_IN_TEXT.search(line) for line in old ^ new)


def _bearing_of_path(leaf: Leaf, start: int) -> Bearing:
    found: Bearing = "unknown"
    parent = ""
    for index, key in enumerate(leaf.keys[start:], start):
        words = words_of(key)
        if parent.endswith(("annotations", "labels")) and index == len(leaf.keys) - 1:
            return _bearing_of_metadata(parent, key, is_beside_pods=found == "none")
        if _ENVIRONMENT.fullmatch(parent) and (key.isupper() or key == "valueFrom"):
            return found
        if found == "release" and _CONFIG_FILE.fullmatch(key):
            # A file is judged like any other text: words such as "instance" and "pool" are the program's own.
            return "unknown" if _CAPACITY_IN_TEXT.search(".".join(leaf.keys[index:])) else found
        if _COLLECTION.fullmatch(parent) and _is_name(leaf, index):
            # A new name is a new container or workload.
            if index >= leaf.shared:
                return "unknown"
            parent = ""
            continue
        if speaks_of_capacity(key) or (found != "unknown" and _WORKLOAD.fullmatch(words)):
            return "unknown"
        if _VOLUMES.fullmatch(words):
            return "release" if _is_without_claim(leaf, index) else "unknown"
        if found != "unknown" and IMAGE_KEY.fullmatch(words) and index > leaf.shared:
            return "unknown"
        if _FREE_FORM.fullmatch(words):
            return "none"
        if _BESIDE_PODS.fullmatch(words):
            found = "none"
        elif found == "unknown" and _is_of_release(leaf, index, start):
            found = "release"
        parent = words
    return found


def _is_name(leaf: Leaf, index: int) -> bool:
    """Return whether a key below `controllers` or the like is a name that the user chose."""
    key = leaf.keys[index]
    return (
        index - 1 not in leaf.lists
        and key.islower()
        and not CAPACITY_WORD.fullmatch(key)
        and index < len(leaf.keys) - 1
    )


def _is_without_claim(leaf: Leaf, index: int) -> bool:
    """Return whether a field below the volumes at key `index` is a mount, or of a volume that any node can have."""
    below = leaf.keys[index + 1 :]
    if any(key.endswith("Mounts") for key in below) or (index in leaf.lists and below and below[0] in _WITHOUT_CLAIM):
        return True
    return bool(below) and all(
        volume.get("type") in _WITHOUT_CLAIM or (index in leaf.lists and volume.keys() & _WITHOUT_CLAIM)
        for volume in leaf.holders
    )


def _is_of_release(leaf: Leaf, index: int, start: int) -> bool:
    words, is_last = words_of(leaf.keys[index]), index == len(leaf.keys) - 1
    if _OF_CONTAINER.search(words) and index > max(leaf.shared, start):
        # Below a new key, this may describe a new container.
        return False
    if IMAGE_KEY.fullmatch(words):
        return is_image(leaf.keys)
    if _VERSION.fullmatch(words):
        if "chart" in words_of(leaf.path).split():
            return bearing_of_chart_version(leaf.old, leaf.new) == "release"
        # Below `ref`, it is a revision of other manifests.
        return leaf.is_replaced and is_last and "ref" not in leaf.keys
    if _OF_APPLICATION.fullmatch(words):
        return not words_of(leaf.keys[-1]).startswith(("enable", "create"))
    if words in {"plugins", "modules"}:
        # A program loads a list of these. A mapping usually holds the components of a chart.
        return index in leaf.lists
    if words.endswith("environment"):
        # Unless it holds variables, it names a stage such as production.
        return index in leaf.lists or (not is_last and leaf.keys[index + 1].isupper())
    if words in {"env", "config", "configuration"} and is_last:
        # `env: production` chooses a set of values.
        return not any(isinstance(each, str) and each.isalnum() for each in (leaf.old, leaf.new))
    return bool(_ENVIRONMENT.fullmatch(words) or _OF_PROCESS.fullmatch(words))


def _bearing_of_metadata(parent: str, key: str, *, is_beside_pods: bool) -> Bearing:
    if is_beside_pods:
        return "none"
    if parent.endswith("labels"):
        # Budgets and affinity rules may select any other label.
        return "release" if is_release_label(key) else "unknown"
    use = use_of({"metadata": Use.NO_BEARING}, f"metadata.annotations.{key}")
    return "release" if use is Use.NO_BEARING and not has_known_reader(key) else "unknown"


def bearing_of_variable(name: str) -> Bearing:
    """Return the bearing of a variable that Flux substitutes into manifests."""
    if _VARIABLE.fullmatch(words_of(name)) and not speaks_of_capacity(name):
        return "release"
    return "unknown"


def bearing_of_chart_version(old: Any, new: Any) -> Bearing:
    """Return "release" within one major version. A chart announces changed defaults by a new major version."""
    before, after = (_MAJOR.fullmatch(str(each)) for each in (old, new))
    return "release" if before and after and before[1] == after[1] else "unknown"
