"""The shipped monitoring files, in the form that a plain Prometheus takes."""

import json
import re

import requests

from deploy.manifests import read
from gitops.helm import DEPLOY

MONITORING = DEPLOY / "monitoring"


def scrape_configs(cluster):
    """What the Prometheus Operator makes of the PodMonitors, as far as they use it.

    The targets are static, with the labels that discovery would give them: Debian's build has no Kubernetes discovery.
    """
    for monitor in read(MONITORING / "pod-monitors.yaml"):
        name = "{namespace}/{name}".format(**monitor["metadata"])
        labels = ",".join(f"{key}={value}" for key, value in monitor["spec"]["selector"]["matchLabels"].items())
        for number, endpoint in enumerate(monitor["spec"]["podMetricsEndpoints"]):
            own = [{_snake(key): value for key, value in each.items()} for each in endpoint.get("relabelings", ())]
            yield {
                "job_name": f"podMonitor/{name}/{number}",
                "metrics_path": endpoint["path"],
                "static_configs": [_target(pod, endpoint["port"]) for pod in cluster.pods(labels).values()],
                "relabel_configs": [{"replacement": name, "target_label": "job"}, *own],
            }


def _target(pod, port_name):
    (port,) = (each["containerPort"] for each in pod["spec"]["containers"][0]["ports"] if each["name"] == port_name)
    labels = {
        "__meta_kubernetes_pod_label_" + re.sub(r"\W", "_", key): value
        for key, value in pod["metadata"]["labels"].items()
    }
    return {"targets": [f"{pod['status']['podIP']}:{port}"], "labels": {"pod": pod["metadata"]["name"], **labels}}


def _snake(name):
    return re.sub(r"[A-Z]", lambda found: f"_{found[0].lower()}", name)


def query(url, expression):
    answer = requests.get(f"{url}/api/v1/query", {"query": expression}, timeout=60).json()
    assert answer["status"] == "success", (expression, answer)
    return [(each["metric"], float(each["value"][1])) for each in answer["data"]["result"]]


def dashboard_queries(*, of_review=False):
    """Every query of every panel and variable, with the variables set to "All". The review's need a history."""
    for path in sorted((MONITORING / "dashboards").glob("*.json")):
        dashboard = json.loads(path.read_text())
        if (dashboard["uid"] == "stowplan-review") != of_review:
            continue
        values = {"__rate_interval": "5m"}
        for variable in dashboard["templating"]["list"]:
            if variable["type"] == "query":
                values[variable["name"]] = variable["allValue"]
                yield re.sub(r"label_values\((\w+), (\w+)\)", r'\1{\2!=""}', variable["query"])
        for panel in dashboard["panels"]:
            for target in panel["targets"]:
                yield re.sub(r"\$(\w+)", lambda found, values=values: values[found[1]], target["expr"])


def alerts():
    (rules,) = read(MONITORING / "alerts.yaml")
    return [rule for group in rules["groups"] for rule in group["rules"]]
