"""Manifests of dynamic resource allocation."""

DRIVER = "gpu.example.com"
RESOURCE = "example.com/gpu"


def _made(kind, name, spec, namespace=None):
    metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
    return {"apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": metadata, "spec": spec}


def selectors(*expressions):
    return [{"cel": {"expression": each}} for each in expressions]


def device_class(name="gpu", **spec):
    return _made("DeviceClass", name, {"selectors": selectors(f'device.driver == "{DRIVER}"'), **spec})


def gpus(node, count=2, memory="16Gi", **fields):
    """The slice of a node."""
    devices = [
        {
            "name": f"gpu-{index}",
            "attributes": {"index": {"int": index}},
            "capacity": {"memory": {"value": memory}},
            **fields,
        }
        for index in range(count)
    ]
    pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
    return _made(
        "ResourceSlice", f"{node}-gpus", {"driver": DRIVER, "nodeName": node, "pool": pool, "devices": devices}
    )


def taint_rule(name, **selector):
    return _made(
        "DeviceTaintRule", name, {"deviceSelector": selector, "taint": {"key": "worn", "effect": "NoSchedule"}}
    )


def wanting(**exactly):
    """The spec of a claim."""
    return {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu", **exactly}}]}}


def resource_claim(name, spec=None, namespace="default"):
    return _made("ResourceClaim", name, spec or wanting(), namespace)


def claim_template(name, spec=None, namespace="default"):
    return _made("ResourceClaimTemplate", name, {"spec": spec or wanting()}, namespace)


def named(claim):
    """spec.resourceClaims of a pod."""
    return [{"name": "gpu", "resourceClaimName": claim}]


def from_template(template):
    return [{"name": "gpu", "resourceClaimTemplateName": template}]
