"""Look inside objects that stand for other objects: those of Flux, Argo CD, Kustomize and operators."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit, without_hash
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries, image_names, pod_spec_in, put, template_in
from stowplan_autoscaling.cosim.loading.schema.fields import CONTROLLERS, SCALERS, Use, has_no_bearing, use_of
from stowplan_autoscaling.cosim.loading.workloads.managers import (
    APPLICATION,
    APPLICATION_SET,
    HELM_RELEASE,
    KUSTOMIZATION,
)
from stowplan_autoscaling.cosim.results.review import Bearing
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_reader import MAX_DEPTH, read_yaml
from stowplan_autoscaling.inputs.key_words import speaks_of_capacity
from stowplan_autoscaling.inputs.leaves import Leaf, Object, by_name

from .values import bearing_of_chart_version, bearing_of_value, bearing_of_variable

FILE: Final = "File"
"""This kind stands for a file without objects, such as the values of a chart."""

_OVERLAY: Final = ("kustomize.config.k8s.io", "Kustomization")
_SOURCES: Final = "source.toolkit.fluxcd.io"

_FLUX: Final = "interval retryInterval timeout dependsOn serviceAccountName healthChecks healthCheckExprs wait"
_FETCHING: Final = "interval timeout secretRef certSecretRef provider verify insecure serviceAccountName"


def _rules(prefix: str, **paths: str) -> dict[tuple[str, ...], str]:
    return {tuple(f"{prefix}{path}".split(".")): rule for rule, some in paths.items() for path in some.split()}


def _argo(prefix: str) -> dict[tuple[str, ...], str]:
    rules = _rules(prefix, none="project info revisionHistoryLimit syncPolicy ignoreDifferences")
    rules |= _rules(prefix, values="syncPolicy.managedNamespaceMetadata")
    for source in ("source", "sources"):
        rules |= _rules(
            f"{prefix}{source}.",
            values="helm.values helm.valuesObject helm.parameters kustomize.patches.patch",
            release="kustomize.images",
            revision="targetRevision",
            repository="repoURL",
        )
    return rules


_RULES: Final[Mapping[tuple[str, str], Mapping[tuple[str, ...], str]]] = {
    HELM_RELEASE: _rules(
        "spec.",
        none=f"{_FLUX} install upgrade rollback uninstall test maxHistory driftDetection chart.spec.interval",
        values="values postRenderers.kustomize.patches.patch",
        release="chart.spec.sourceRef postRenderers.kustomize.images",
        version="chart.spec.version",
    ),
    KUSTOMIZATION: _rules(
        "spec.",
        none=f"{_FLUX} prune force decryption deletionPolicy",
        values="patches.patch",
        release="images",
        variable="postBuild.substitute",
    ),
    (_SOURCES, "OCIRepository"): _rules(
        "spec.", none=_FETCHING, revision="ref.tag ref.semver", repository="url ref.digest layerSelector"
    ),
    (_SOURCES, "GitRepository"): _rules("spec.", none=_FETCHING),
    (_SOURCES, "HelmChart"): _rules("spec.", none=_FETCHING, version="version"),
    ("helm.cattle.io", "HelmChart"): _rules("spec.", values="valuesContent", version="version", release="repo"),
    ("", FILE): _rules("", values="values", version="values.dependencies.version values.releases.version"),
    APPLICATION: _argo("spec."),
    APPLICATION_SET: _argo("spec.template.spec."),
    _OVERLAY: _rules(
        "",
        release="images helmCharts.repo",
        files="resources",
        version="helmCharts.version",
        values="helmCharts.valuesInline patches.patch",
    ),
}
"""The longest path decides, and a field without a rule is unknown. Other kinds are read as values throughout."""

_RENDERERS: Final = {
    HELM_RELEASE: "helm template",
    KUSTOMIZATION: "flux build kustomization",
    (_SOURCES, "GitRepository"): "flux build kustomization",
    APPLICATION: "argocd app manifests",
    APPLICATION_SET: "argocd appset generate",
    _OVERLAY: "kustomize build",
}
_OF_WORKLOADS: Final = ("*", "apps", "batch", "autoscaling", "argoproj.io", "apps.kruise.io", "keda.sh", "policy")
_OF_CAPACITY: Final = ("nodes", "pods/*", "pods/binding", "pods/eviction", "pods/resize", "replicationcontrollers")
_GOVERNS_OTHERS: Final = re.compile(
    r"kyverno|gatekeeper|admissionregistration|apiregistration|karpenter|cluster\.x-k8s|machine|kueue"
)
"""The objects of these API groups change other workloads' pods, or nodes."""
_STARTS_OR_STOPS: Final = re.compile(r"sleep|hibernat|chaos|operators\.coreos\.com", re.IGNORECASE)
"""These groups and kinds stop or install workloads that they neither own nor have to name."""
_SCALER_IMAGE: Final = re.compile(r"(auto|down)scaler")
_CONFIG_MAP_FLAG: Final = re.compile(r"--config-?map\W+([a-z0-9.-]+)")
_DOT: Final = re.compile(r"(?<!\\)\.")
_EMBEDDED: Final = re.compile(r"values|valuesContent|patch|.*\.ya?ml")


class Packages:
    """The references between the packaged objects of both sides, and the bearing of their changes."""

    def __init__(self, objects: Sequence[Object], pairs: Sequence[ObjectEdit], cluster: Sequence[Object] = ()) -> None:
        self._come_or_gone = {Path(each.source).name for each in pairs if each.source and not (each.old and each.new)}
        self._values: dict[str, bool] = {}
        self._variables: set[str] = set()
        scalers = (
            value for value in (*objects, *cluster) if _SCALER_IMAGE.search(str(image_names(template_in(value))))
        )
        self._settings = {name for scaler in scalers for name in _config_maps_of(pod_spec_in(scaler))}
        """The ConfigMaps that an autoscaler reads."""
        self._charts: set[str] = set()
        self._sources: set[str] = set()
        self._built: set[tuple[str, str]] = set()
        deleted = {Identity.of(pair.latest) for pair in pairs if pair.new is None}
        for each in objects:
            spec, labels = at(each, "spec"), at(each, "metadata", "labels")
            if each["kind"] == "HelmRelease":
                # The values of a deleted release no longer matter.
                names = [] if Identity.of(each) in deleted else _names(spec, "valuesFrom")
                self._values |= dict.fromkeys(names, is_controller(each))
                self._charts.add(str(dig(spec, "chartRef", "name")))
            elif each["kind"] == "Kustomization":
                self._variables.update(_names(at(spec, "postBuild"), "substituteFrom"))
                self._sources.add(str(dig(spec, "sourceRef", "name")))
            if name := labels.get("kustomize.toolkit.fluxcd.io/name"):
                self._built.add((str(labels.get("kustomize.toolkit.fluxcd.io/namespace")), str(name)))

    def is_inert(self, value: Object) -> bool:
        """Return whether no field of the object matters. A Flux Kustomization does not if its output is given."""
        identity = Identity.of(value)
        if identity[:2] == ("", FILE):
            return bool(value.get("isInert"))
        if identity[:2] == KUSTOMIZATION:
            return (identity.namespace, identity.name) in self._built
        if identity.kind in {"ConfigMap", "Secret", "SealedSecret"} and identity.name in {
            *self._values,
            *self._variables,
        }:
            return False
        if identity.kind == "ConfigMap" and identity.name in self._settings:
            return False
        return has_no_bearing(identity.kind, str(value["apiVersion"]), identity.name)

    def bearing_of_object(self, value: Object) -> Bearing:
        """Return the bearing of adding or deleting the object. A source creates nothing by itself."""
        return "none" if self.is_inert(value) or Identity.of(value).group == _SOURCES else "unknown"

    def bearing_of_field(self, value: Object, leaf: Leaf) -> Bearing:
        """Return the bearing of a changed field of an object that is not inert."""
        identity = Identity.of(value)
        if leaf.keys[0] in {"apiVersion", "metadata", "sops"}:
            use = use_of({leaf.keys[0]: Use.NO_BEARING}, leaf.path)
            return "none" if use is Use.NO_BEARING and not leaf.path.endswith("hibernation") else "unknown"
        if identity.kind in {"ConfigMap", "Secret", "SealedSecret"}:
            if identity.name in self._values:
                return bearing_of_value(leaf, 2, is_controller=self._values[identity.name])
            return bearing_of_variable(leaf.keys[-1]) if identity.name in self._variables else "unknown"
        if _GOVERNS_OTHERS.search(identity.group):
            return "none" if leaf.keys[-1] == "caBundle" else "unknown"
        rules = _RULES.get(identity[:2], {("spec",): "values"})
        length = next((length for length in range(len(leaf.keys), 0, -1) if leaf.keys[:length] in rules), 0)
        return self._by_rule(rules.get(leaf.keys[:length], ""), value, leaf, length)

    def _by_rule(self, rule: str, value: Object, leaf: Leaf, length: int) -> Bearing:
        if rule == "none":
            # Argo CD resets the replicas that an HPA chose, once it no longer ignores them.
            return "unknown" if "replicas" in str(leaf.old) else "none"
        if rule == "values":
            return bearing_of_value(leaf, length, is_controller=is_controller(value))
        if rule == "files" and isinstance(leaf.old, list) and isinstance(leaf.new, list):
            # The objects of a file that comes or goes with its entry are in the diff themselves.
            old, new = ({str(each).removeprefix("./") for each in side} for side in (leaf.old, leaf.new))
            return "none" if old ^ new <= self._come_or_gone else "unknown"
        if rule == "variable":
            return bearing_of_variable(leaf.keys[-1])
        if rule == "version" or (rule == "revision" and self._is_chart(value, leaf)):
            return bearing_of_chart_version(leaf.old, leaf.new)
        if rule == "repository" and self._is_chart(value, leaf):
            # The last part of an OCI address is the chart's name.
            is_other = leaf.keys[-1] == "url" and str(leaf.old).rpartition("/")[2] != str(leaf.new).rpartition("/")[2]
            return "unknown" if is_other else "release"
        return "release" if rule == "release" else "unknown"

    def _is_chart(self, value: Object, leaf: Leaf | None = None) -> bool:
        """Return whether a source is a published chart. Another revision of plain manifests may change anything."""
        if value["kind"] == "OCIRepository":
            name = Identity.of(value).name
            is_helm = name in self._charts or "helm" in str(dig(value, "spec", "layerSelector"))
            return is_helm and name not in self._sources
        sources = [each for each in _sources_of(value) if leaf is None or each.get(leaf.keys[-1]) == leaf.new]
        return bool(sources) and all(each.get("chart") for each in sources)

    def remedy(self, value: Object) -> str:
        """Return how to get an unknown change of the object evaluated."""
        identity = Identity.of(value)
        if identity.kind == FILE:
            rendered = "pass the output of `kustomize build` or `helm template`, not their sources"
            return str(value.get("remedy", rendered))
        command = _RENDERERS.get(identity[:2])
        is_data = not identity.group
        has_values = any("helm" in each for each in _sources_of(value))
        if has_values or self._is_chart(value) or (is_data and identity.name in self._values):
            command = _RENDERERS[HELM_RELEASE]
        elif identity.group == _SOURCES or (is_data and identity.name in self._variables):
            command = _RENDERERS[KUSTOMIZATION]
        if command:
            return f"pass the output of `{command}` in its place, on both sides"
        return "review that edit by hand"


def sees_pods(webhook: Object) -> bool:
    """Return whether a webhook is asked about pods."""
    return any(
        _lists(rule, "apiGroups", "", "*") and _lists(rule, "resources", "pods", "*", "*/*")
        for rule in entries(webhook, "rules")
    )


def spares_workloads(value: Object) -> bool:
    """Return whether an object configures webhooks that are asked about no pods, nodes, workloads or autoscalers."""
    webhooks = entries(value, "webhooks")
    rules = (rule for webhook in webhooks for rule in entries(webhook, "rules"))
    sees_workloads = any(
        _lists(rule, "apiGroups", *_OF_WORKLOADS) or _lists(rule, "resources", *_OF_CAPACITY) for rule in rules
    )
    return bool(webhooks) and not sees_workloads and not any(map(sees_pods, webhooks))


def _lists(rule: Object, field: str, *names: str) -> bool:
    listed = rule.get(field)
    return isinstance(listed, list) and any(name in listed for name in names)


def is_package(value: Object) -> bool:
    """Return whether the object stands for a chart or for manifests, or holds values for one."""
    identity = Identity.of(value)
    return identity[:2] in _RULES or identity.group in {"", _SOURCES, _OVERLAY[0]}


def acts_on_others(value: Object) -> bool:
    """Return whether an object may create workloads, or steer scheduling or scaling, without owning any pod."""
    group, kind, _, _ = Identity.of(value)
    steers = _GOVERNS_OTHERS.search(group) or CONTROLLERS.search(kind.lower()) or speaks_of_capacity(f"{group} {kind}")
    return is_package(value) or bool(steers or _STARTS_OR_STOPS.search(f"{group} {kind}"))


def _names(value: Object, field: str) -> list[str]:
    return [without_hash(str(each.get("name"))) for each in entries(value, field)]


def _config_maps_of(pod_spec: Object) -> Iterator[str]:
    """Yield the ConfigMaps that a pod mounts or takes its environment from, or that a flag names."""
    references = [at(volume, "configMap") for volume in entries(pod_spec, "volumes")]
    for container in entries(pod_spec, "containers"):
        references += [at(source, "configMapRef") for source in entries(container, "envFrom")]
        yield from _CONFIG_MAP_FLAG.findall(f"{container.get('command')} {container.get('args')}")
    yield from (without_hash(str(reference["name"])) for reference in references if "name" in reference)


def _sources_of(application: Object) -> list[Object]:
    spec = at(application, "spec", "template", "spec") or at(application, "spec")
    return entries(spec, "sources") or [at(spec, "source")]


def is_controller(value: Object) -> bool:
    """Return whether a package installs a scheduler or an autoscaler, judging by its name and its chart."""
    names = [dig(value, "metadata", "name"), dig(value, "spec", "chart"), dig(value, "spec", "chartRef")]
    names += [each.get("chart") or each.get("path") for each in _sources_of(value)]
    return bool(CONTROLLERS.search(str(names)) or SCALERS.search(str(names)))


def unfolded(value: Any, key: str = "") -> Any:
    """Return a copy in which embedded YAML, Helm parameters and JSON patches are nested fields."""
    if isinstance(value, dict):
        return {name: unfolded(inner, name) for name, inner in value.items()}
    if key == "parameters" and (named := by_name(value)) and all("value" in each for each in value):
        values: Object = {}
        for name, each in named.items():
            values = put(values, tuple(_DOT.split(name, MAX_DEPTH)), each["value"])
        return values
    if isinstance(value, list):
        return [unfolded(each) for each in value]
    if isinstance(value, str) and key == "name":
        # The generated object is compared itself.
        return without_hash(value)
    if isinstance(value, str) and _EMBEDDED.fullmatch(key):
        return _parsed(value)
    return value


def _parsed(text: str) -> Any:
    """Return the mapping or the JSON patch in a text, or else the text."""
    try:
        documents = [each.value for each in read_yaml(text.encode(errors="replace"), "", is_lenient=True)]
    except InputError:
        return text
    value = documents[0] if len(documents) == 1 else None
    if isinstance(value, list) and all(dig(each, "op") in ("add", "replace") for each in value):
        return [put({}, tuple(str(each.get("path")).split("/", MAX_DEPTH)[1:]), each.get("value")) for each in value]
    return value if isinstance(value, dict) else text
