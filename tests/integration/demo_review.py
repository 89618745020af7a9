"""The step of `make demo-cluster` in which the operator reviews a cluster that has a history."""

import shutil

import yaml

from integration.recorded_shop import recorded_shop
from integration.simulation_bench import fetch_report, settled


def show_review(rig, repository, folder, show):
    """Start a shop of its own, whose pods no controller replaces. Raises as the other steps do."""
    print("== The nightly review, of a shop with an hour of generated history in Prometheus ==")
    if not (shutil.which("prometheus") and shutil.which("promtool")):
        print("(left out: it needs the programs prometheus and promtool)\n")
        return
    folder.mkdir()
    with recorded_shop(rig, repository, folder, 3600) as site:
        kubectl, operator = site.bench.kubectl, site.operator
        review = yaml.safe_load((repository / "deploy/kustomize/review/simulation.yaml").read_text())
        # An hour of history gets advice only in a window that the user chose.
        review["spec"]["duration"] = "1h"
        review["spec"]["run"]["tune"] = {"lookback": "1h"}
        print("$ kubectl apply --filename -  # deploy/kustomize/review/simulation.yaml, with a window of 1h")
        print(kubectl("apply", "--filename=-", stdin=yaml.safe_dump(review)))
        settled(site.api, operator, "nightly")
        show(kubectl, "get", "sim")
        print("$ stowplan report nightly")
        fetched = fetch_report(site.bench.plane.kubeconfig, "nightly", "-o", folder / "nightly.html")
        print(fetched.output.replace(f"{folder}/", ""))
        operator.until(lambda: operator.metric("stowplan_review_container_request"), "the review has its series")
        for line in operator.get("/metrics").text.splitlines():
            if line.startswith("stowplan_review_namespace") or 'workload="checkout"' in line:
                print(line)
        print()
