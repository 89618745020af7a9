"""Makes a server on loopback reachable as a Service, through the real API server's proxy.

The API server forwards only to the address of a pod, and no pod may have a loopback address. It does honour HTTP_PROXY,
and Prometheus serves a request with an absolute URL like any other. So the pod gets an address reserved for
documentation, which is never dialled, and the API server gets Prometheus as its HTTP proxy.
"""

import os
from unittest import mock

from integration.kube_api import sure

_ADDRESS = "192.0.2.10"


def forwarding_to(url):
    """The environment in which to start the control plane, as a context manager."""
    return mock.patch.dict(os.environ, {"HTTP_PROXY": url, "http_proxy": url, "NO_PROXY": "", "no_proxy": ""})


def add_service(api, name, labels, *, has_pod=True):
    """A Service on port 9090 in the namespace default. Its pod is never scheduled, and counts as finished."""
    meta = {"name": name, "namespace": "default"}
    spec = {"ports": [{"name": "http-web", "port": 9090}]}
    sure(api.create({"apiVersion": "v1", "kind": "Service", "metadata": {**meta, "labels": labels}, "spec": spec}))
    # Older API servers proxy by Endpoints, newer ones by EndpointSlices.
    legacy = {"apiVersion": "v1", "kind": "Endpoints", "metadata": meta}
    subset = {"addresses": [{"ip": _ADDRESS, "targetRef": {"kind": "Pod", **meta}}], **spec}
    sure(api.request("POST", "/api/v1/namespaces/default/endpoints", {**legacy, "subsets": [subset] * has_pod}))
    if not has_pod:
        return
    spec = {"schedulerName": "nobody", "containers": [{"name": "server", "image": "server"}]}
    pod = sure(api.create({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec}))
    status = {"phase": "Succeeded", "podIP": _ADDRESS, "podIPs": [{"ip": _ADDRESS}]}
    sure(api.patch(pod, {"status": status}, subresource="status"))
    endpoints = {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {**meta, "labels": {"kubernetes.io/service-name": name}},
        "addressType": "IPv4",
        "ports": [{"name": "http-web", "port": 9090}],
        "endpoints": [{"addresses": [_ADDRESS], "conditions": {"ready": True}, "targetRef": {"kind": "Pod", **meta}}],
    }
    sure(api.create(endpoints))
