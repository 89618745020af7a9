"""The webhooks that inject sidecars, and the controllers that make workloads from other objects.

Each row says what triggers it, what it adds or copies, and where users change that.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Literal, NamedTuple


class Mark(NamedTuple):
    """A label or an annotation of a namespace or of a pod."""

    holder: Literal["namespace", "pod"]
    part: Literal["labels", "annotations"]
    key: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Injector:
    """A webhook that adds a container to new pods."""

    name: str
    domain: str
    """The labels and annotations that configure it have a prefix that ends in this."""
    containers: tuple[str, ...]
    """The names of what it adds, the usual one first."""
    switches: tuple[Mark, ...]
    """The marks that turn it on or off. Of several, the last decides."""
    vetoes: tuple[Mark, ...] = ()
    """It is off if one of these says so, whatever the switches say."""
    request_annotations: tuple[str, str] | None = None
    """The annotations of a pod that set the container's requests of CPU and memory."""
    limit_annotations: tuple[str, str] | None = None
    without_annotation: Literal["default", "unset", "paired"] = "default"
    """What an amount is if only others are annotated. "paired" makes the request and the limit of a resource equal."""
    sized_alike: tuple[str, ...] = ()
    """Further init containers that these annotations size."""
    is_mesh: bool = False
    """A mesh puts its proxy in front of the application."""
    skips_host_network: bool = False
    init_only: tuple[Mark, str] | None = None
    """The mark that asks for no sidecar, and the init container that such pods get."""
    takes_only_image: bool = False
    """Whether a container of the sidecar's name in a template only chooses the image of the injected one."""
    sidecar_per_item: str = ""
    """The annotation of a pod with a list, for each item of which the pod gets a sidecar."""

    @property
    def size_annotations(self) -> list[tuple[str, str, str]]:
        """Return each resource with the annotations for its request and its limit."""
        return list(zip(("cpu", "memory"), self.request_annotations or (), self.limit_annotations or (), strict=False))


ISTIO_NAMESPACE: Final = Mark("namespace", "labels", "istio-injection")
ISTIO_LABEL: Final = Mark("pod", "labels", "sidecar.istio.io/inject")
ISTIO_ANNOTATION: Final = Mark("pod", "annotations", "sidecar.istio.io/inject")
ISTIO_REVISIONS: Final = (Mark("namespace", "labels", "istio.io/rev"), Mark("pod", "labels", "istio.io/rev"))
ISTIO_IGNORED_NAMESPACES: Final = ("kube-system", "kube-public", "kube-node-lease", "local-path-storage")
ISTIO: Final = Injector(
    name="Istio",
    domain="istio.io",
    containers=("istio-proxy",),
    switches=(*ISTIO_REVISIONS, ISTIO_NAMESPACE, ISTIO_LABEL, ISTIO_ANNOTATION),
    request_annotations=("sidecar.istio.io/proxyCPU", "sidecar.istio.io/proxyMemory"),
    limit_annotations=("sidecar.istio.io/proxyCPULimit", "sidecar.istio.io/proxyMemoryLimit"),
    without_annotation="unset",
    sized_alike=("istio-init", "istio-validation"),
    is_mesh=True,
    skips_host_network=True,
)
"""Its switches have rules of their own, which loading/admission/injection.py follows."""

INJECTORS: Final = (
    ISTIO,
    Injector(
        name="Linkerd",
        domain="linkerd.io",
        containers=("linkerd-proxy",),
        switches=(
            Mark("namespace", "annotations", "linkerd.io/inject"),
            Mark("pod", "annotations", "linkerd.io/inject"),
        ),
        vetoes=(Mark("namespace", "labels", "config.linkerd.io/admission-webhooks"),),
        request_annotations=("config.linkerd.io/proxy-cpu-request", "config.linkerd.io/proxy-memory-request"),
        limit_annotations=("config.linkerd.io/proxy-cpu-limit", "config.linkerd.io/proxy-memory-limit"),
        is_mesh=True,
        skips_host_network=True,
    ),
    Injector(
        name="Kuma",
        domain="kuma.io",
        containers=("kuma-sidecar",),
        switches=(
            Mark("namespace", "labels", "kuma.io/sidecar-injection"),
            Mark("pod", "labels", "kuma.io/sidecar-injection"),
        ),
        is_mesh=True,
    ),
    Injector(
        name="Consul",
        domain="consul.hashicorp.com",
        containers=("consul-dataplane", "envoy-sidecar"),
        switches=(Mark("pod", "annotations", "consul.hashicorp.com/connect-inject"),),
        request_annotations=(
            "consul.hashicorp.com/sidecar-proxy-cpu-request",
            "consul.hashicorp.com/sidecar-proxy-memory-request",
        ),
        limit_annotations=(
            "consul.hashicorp.com/sidecar-proxy-cpu-limit",
            "consul.hashicorp.com/sidecar-proxy-memory-limit",
        ),
        sidecar_per_item="consul.hashicorp.com/connect-service",
        is_mesh=True,
    ),
    Injector(
        name="Dapr",
        domain="dapr.io",
        containers=("daprd",),
        switches=(Mark("pod", "annotations", "dapr.io/enabled"),),
        request_annotations=("dapr.io/sidecar-cpu-request", "dapr.io/sidecar-memory-request"),
        limit_annotations=("dapr.io/sidecar-cpu-limit", "dapr.io/sidecar-memory-limit"),
    ),
    Injector(
        name="Vault",
        domain="vault.hashicorp.com",
        containers=("vault-agent", "vault-agent-init"),
        switches=(Mark("pod", "annotations", "vault.hashicorp.com/agent-inject"),),
        request_annotations=("vault.hashicorp.com/agent-requests-cpu", "vault.hashicorp.com/agent-requests-mem"),
        limit_annotations=("vault.hashicorp.com/agent-limits-cpu", "vault.hashicorp.com/agent-limits-mem"),
        init_only=(Mark("pod", "annotations", "vault.hashicorp.com/agent-pre-populate-only"), "vault-agent-init"),
    ),
    Injector(
        name="OpenTelemetry",
        domain="sidecar.opentelemetry.io",
        containers=("otc-container",),
        switches=(
            Mark("namespace", "annotations", "sidecar.opentelemetry.io/inject"),
            Mark("pod", "annotations", "sidecar.opentelemetry.io/inject"),
        ),
    ),
    Injector(
        name="Cloud Storage FUSE",
        domain="gke-gcsfuse",
        containers=("gke-gcsfuse-sidecar",),
        switches=(Mark("pod", "annotations", "gke-gcsfuse/volumes"),),
        request_annotations=("gke-gcsfuse/cpu-request", "gke-gcsfuse/memory-request"),
        limit_annotations=("gke-gcsfuse/cpu-limit", "gke-gcsfuse/memory-limit"),
        without_annotation="paired",
        takes_only_image=True,
    ),
)

INJECTED_CONTAINERS: Final = frozenset(name for injector in INJECTORS for name in injector.containers)
SWITCH_KEYS: Final = frozenset(mark.key for injector in INJECTORS for mark in (*injector.switches, *injector.vetoes))
"""The keys of the labels and annotations that turn these injectors on or off."""
SIZE_ANNOTATIONS: Final = {
    key: resource for injector in INJECTORS for resource, *keys in injector.size_annotations for key in keys
}
"""The resource of each annotation that sets a sidecar's request or limit."""


class Source(NamedTuple):
    """A kind of object that users edit, and the label with its name on the objects that are made from it."""

    kind: str
    label: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Controller:
    """A controller whose workloads name an owner in which users cannot change them."""

    name: str
    owners: tuple[tuple[str, str], ...]
    """The API group and the kind of each such owner."""
    sources: tuple[Source, ...] = ()
    """Where to edit. The first one whose label a workload has counts."""
    source_of_owner: str = ""
    """Where to edit otherwise, as in "the Subscription of" an owner. If empty, that is the owner itself."""
    copy_suffix: str = ""
    """If set, it runs copies of a workload and its autoscaler, whose names end in this. Users edit the originals."""
    copied_fields: tuple[str, ...] = ()
    """The fields that it copies from a workload's spec. Of an autoscaler, it copies all but the target."""


CONTROLLERS: Final = (
    Controller(
        name="Flagger",
        owners=(("flagger.app", "Canary"),),
        copy_suffix="-primary",
        copied_fields=("template", "strategy", "updateStrategy", "minReadySeconds", "progressDeadlineSeconds"),
    ),
    Controller(
        name="Knative",
        owners=(("serving.knative.dev", "Revision"), ("autoscaling.internal.knative.dev", "PodAutoscaler")),
        sources=(
            Source("InferenceService", "serving.kserve.io/inferenceservice"),
            Source("Knative Service", "serving.knative.dev/service"),
            Source("Knative Configuration", "serving.knative.dev/configuration"),
        ),
        source_of_owner="the Knative Service of",
    ),
    Controller(
        name="Operator Lifecycle Manager",
        owners=(("operators.coreos.com", "ClusterServiceVersion"),),
        source_of_owner="spec.config in the Subscription of",
    ),
    Controller(
        name="Crossplane",
        owners=(("pkg.crossplane.io", "ProviderRevision"), ("pkg.crossplane.io", "FunctionRevision")),
        source_of_owner="the DeploymentRuntimeConfig of",
    ),
    Controller(
        name="Strimzi",
        owners=(("core.strimzi.io", "StrimziPodSet"),),
        sources=(Source("KafkaNodePool", "strimzi.io/pool-name"),),
        source_of_owner="the Strimzi resource that owns",
    ),
)


def controller_behind(api_version: str, kind: str) -> Controller | None:
    """Return the controller that an owner reference shows, if it is in the table."""
    owner = api_version.rpartition("/")[0], kind
    return next((controller for controller in CONTROLLERS if owner in controller.owners), None)
