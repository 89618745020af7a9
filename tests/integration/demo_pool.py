"""The step of `make demo-cluster` in which a NodePool asks for nodes."""

import yaml

POOL_OPTIONS = ("--pool-scan-interval", "1s")


def show_pool(kubectl, show, operator, example):
    """Apply a pool in mode Recommend, and pods that only its nodes could run. Raises KubectlError, ProcessError."""
    print("\n== A node pool asks for nodes for pending pods ==")
    pool = yaml.safe_load((example / "pool.yaml").read_text(encoding="utf-8"))
    pool["spec"]["mode"] = "Recommend"
    print("$ kubectl apply --filename examples/node-pool/pool.yaml    # with mode: Recommend")
    print(kubectl("apply", "--filename", "-", stdin=yaml.safe_dump(pool)).rstrip())
    show(kubectl, "apply", "--filename", str(example / "load.yaml"))

    def has_seen_all_pods():
        status = kubectl.get("spnp", "rehearsal").get("status", {})
        return status.get("pendingPods") == 6 and status.get("recommendation", {}).get("add", 0) > 0

    operator.until(has_seen_all_pods, "the pool has a recommendation for six pods")
    columns = "NAME:.metadata.name,NODES:.status.nodes,PENDING:.status.pendingPods,ADD:.status.recommendation.add"
    show(kubectl, "get", "spnp", f"--output=custom-columns={columns}")
    show(kubectl, "events", "--for", "nodepools.stowplan.io/rehearsal")
