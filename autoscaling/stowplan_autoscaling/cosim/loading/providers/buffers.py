"""A CapacityBuffer becomes a Deployment of placeholder pods, which every other pod preempts.

Upstream's buffer pods exist only inside the node autoscaler. Their number follows pkg/controllers/capacitybuffer of
Karpenter core.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.collect import MAX_PODS
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.spec.karpenter import BufferSpec
from stowplan_scheduler.quantity import parse_quantity, quantity_text
from stowplan_scheduler.resources import pod_requests

_NAME: Final = "capacity-buffer"


def placeholders(buffer: Manifest, spec: BufferSpec, objects: Mapping[str, Manifest]) -> list[Manifest]:
    """Return the Deployment of a buffer and its PriorityClass. `objects` are by kind and key. Raises FieldError."""
    ref = spec.pod_template_ref or spec.scalable_ref
    if ref is None or (spec.pod_template_ref and spec.scalable_ref):
        raise FieldError("spec", "exactly one of podTemplateRef, scalableRef must be set")
    source = objects.get(f"{ref.kind} {buffer.namespace}/{ref.name}")
    like = source.pod_spec if source else {}
    if source is None or not like:
        field = "spec.scalableRef" if spec.scalable_ref else "spec.podTemplateRef"
        raise FieldError(field, f"no {ref.kind} {shown(ref.name)} with a pod template in {buffer.namespace}")
    try:
        requests = pod_requests(pod_of({}, like), use_status=False, pod_level=True)
    except ValueError as error:
        raise FieldError("spec", f"the pod template of {source.described} is not valid: {error}") from None
    sizes = [] if spec.replicas is None else [spec.replicas]
    if spec.percentage is not None and spec.scalable_ref:
        sizes.append(math.ceil(source.replicas * spec.percentage / 100))
    bounds = [parse_quantity(most) // requests[name] for name, most in spec.limits.items() if requests.get(name)]
    count = min([*bounds, *sorted(sizes)[-1:]], default=0)
    if count > MAX_PODS:
        raise FieldError("spec", f"asks for {count:,} pods: at most {MAX_PODS:,} are simulated")
    name, amounts = f"{_NAME}-{buffer.name}"[:200], {key: quantity_text(nanos) for key, nanos in requests.items()}
    labels = {f"stowplan.io/{_NAME}": buffer.name[:63].rstrip("-.")}
    pod: dict[str, object] = {
        **{key: like[key] for key in ("nodeSelector", "tolerations") if key in like},
        "affinity": {"nodeAffinity": at(like, "affinity", "nodeAffinity")},
        "containers": [{"name": "pause", "image": "pause", "resources": {"requests": amounts, "limits": amounts}}],
        "priorityClassName": _NAME,
        "terminationGracePeriodSeconds": 0,
    }
    deployment = {
        "metadata": {"name": name, "namespace": buffer.namespace},
        "spec": {
            "replicas": count,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod},
        },
    }
    priority = {"metadata": {"name": _NAME}, "value": -10, "preemptionPolicy": "Never"}
    made = replace(buffer, dumped=False)
    return [
        replace(made, kind="Deployment", api_version="apps/v1", name=name, value=deployment),
        replace(
            made, kind="PriorityClass", api_version="scheduling.k8s.io/v1", namespace="", name=_NAME, value=priority
        ),
    ]
