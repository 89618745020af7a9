"""A small extender that shares GPUs by memory, in the way HAMi does.

Nodes list their cards in an annotation. `filter` picks the fullest card with room, reserves the share on the pod, and
returns only that node. `bind` binds the pod.

    python extender.py --kubeconfig ~/.kube/config             serves a cluster on 127.0.0.1:8888
    stowplan simulate -f simulation.yaml --extender extender.py:simulate
"""

from __future__ import annotations

import argparse
import json
from collections import Counter
from collections.abc import Iterable, Mapping
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

MEMORY = "example.com/gpumem"
"""A container's limit: whole MiB of one card."""
CARDS = "example.com/gpu-cards"
"""A node's annotation: the MiB of each card, as in "16000,16000"."""
SHARE = "example.com/gpu-share"
"""A pod's annotation: "NODE,CARD,MIB"."""

Json = dict[str, Any]


def choose(args: Json, cards: Mapping[str, str], shares: Iterable[str]) -> tuple[Json, str]:
    """The reply to `filter`, and the share to reserve ("" if there is no room).

    `cards`: each node's CARDS annotation. `shares`: those of all other pods.
    """
    limits = [each.get("resources", {}).get("limits", {}) for each in args["Pod"]["spec"]["containers"]]
    # The API server stores 8000 as "8k".
    wanted = sum(int(str(each.get(MEMORY, 0)).replace("k", "000")) for each in limits)
    used: Counter[tuple[str, int]] = Counter()
    for share in shares:
        node, card, size = share.split(",")
        used[node, int(card)] += int(size)
    fitting = [
        (left, node, card)
        for node in args["NodeNames"]
        for card, size in enumerate(filter(None, cards.get(node, "").split(",")))
        if (left := int(size) - used[node, card] - wanted) >= 0
    ]
    if fitting:
        _, node, number = min(fitting)
        return {"NodeNames": [node]}, f"{node},{number},{wanted}"
    reply: Json = {"NodeNames": [], "FailedNodes": {}, "FailedAndUnresolvableNodes": {}}
    for node in args["NodeNames"]:
        if cards.get(node):
            reply["FailedNodes"][node] = "no card has enough free memory"
        else:
            reply["FailedAndUnresolvableNodes"][node] = "node has no GPU"
    return reply, ""


def simulate(request: Any) -> Json:
    """In a simulation. `request.memory` stands for the pods' annotations, and the simulation does the binding."""
    if request.verb == "bind":
        return {}
    uid, shares = request.args["Pod"]["metadata"]["uid"], request.memory
    others = {pod.metadata.uid for pod in request.pods()} - {uid}
    for gone in shares.keys() - others:
        del shares[gone]
    cards = {node.metadata.name: node.metadata.annotations.get(CARDS, "") for node in request.nodes()}
    reply, share = choose(request.args, cards, shares.values())
    if share:
        shares[uid] = share
    return reply


def serve(api: Any, verb: str, args: Json) -> Json:
    """In a cluster. It lists pods and nodes for each call; a real extender would watch them."""
    if verb == "bind":
        meta = {"name": args["PodName"], "uid": args["PodUID"]}
        binding = {"metadata": meta, "target": {"kind": "Node", "name": args["Node"]}}
        api.create_namespaced_pod_binding(args["PodName"], args["PodNamespace"], binding, _preload_content=False).read()
        return {}
    meta = args["Pod"]["metadata"]
    pods = api.list_pod_for_all_namespaces(field_selector="status.phase!=Succeeded,status.phase!=Failed").items
    shares = [(pod.metadata.annotations or {}).get(SHARE) for pod in pods if pod.metadata.uid != meta["uid"]]
    cards = {node.metadata.name: (node.metadata.annotations or {}).get(CARDS, "") for node in api.list_node().items}
    reply, share = choose(args, cards, filter(None, shares))
    api.patch_namespaced_pod(meta["name"], meta["namespace"], {"metadata": {"annotations": {SHARE: share or None}}})
    return reply


def main() -> None:
    """Serve one request at a time, so that two pods never get the same share."""
    from kubernetes import client, config

    parser = argparse.ArgumentParser(description="Shares GPUs by memory.")
    parser.add_argument("--kubeconfig", required=True)
    parser.add_argument("--port", type=int, default=8888)
    options = parser.parse_args()
    api = client.CoreV1Api(config.new_client_from_config(options.kubeconfig))

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            try:
                args = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                reply = serve(api, self.path.strip("/"), args)
            except Exception as error:  # noqa: BLE001 - the scheduler shows it on the pod
                reply = {"Error": f"{type(error).__name__}: {error}"}
            body = json.dumps(reply).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with HTTPServer(("127.0.0.1", options.port), Handler) as server:
        print(f"http://127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()


if __name__ == "__main__":
    main()
