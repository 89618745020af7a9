"""Simulations whose demand is recorded usage, and their runs."""

import json

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.results import read_summary

WEB = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "replicas": 4,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {
            "metadata": {"labels": {"app": "web"}},
            "spec": {"containers": [{"name": "app", "image": "app", "resources": {"requests": {"cpu": "500m"}}}]},
        },
    },
}
RECORDED = "seconds,nodes,cost,Deployment default/web\n0,2,1.5,4\n180,2,1.5,6\n360,2,1.5,6\n"


def simulation(tmp_path, recorded=RECORDED, usage=None, objects=(), **more):
    usage = usage or {"idleCPU": "50m", "memory": "100Mi"}
    spec = {
        "duration": "6m",
        "settle": "1m",
        "cluster": {"nodeGroups": [{"name": "a", "count": 2, "price": 1, "capacity": {"cpu": 4, "memory": "8Gi"}}]},
        "workloads": {"objects": [WEB, *objects]},
        "demand": [{"name": "web", "target": {"name": "web"}, "series": {"constant": {"value": 1}}, "usage": usage}],
        "recording": {"file": "recorded.csv", "warnings": ["a gap"]},
        **more,
    }
    (tmp_path / "recorded.csv").write_text(recorded)
    document = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "s"}, "spec": spec}
    (tmp_path / "s.json").write_text(json.dumps(document))
    return load_simulation(str(tmp_path / "s.json"))


def ran(loaded, tmp_path):
    folder = str(tmp_path / "run")
    assert run_cell(loaded, folder).state == "complete"
    return folder


MI = 2**20


def run(tmp_path, usage, limits=None, proxy=None, objects=(), replicas=4, **more):
    """Four pods share one core."""
    app = {"name": "app", "image": "app", "resources": {"requests": {"cpu": "100m", "memory": "100Mi"}}}
    app["resources"]["limits"] = limits or {}
    containers = [app, *([{"name": "proxy", "image": "p", "resources": {"limits": proxy}}] if proxy else [])]
    template = {**WEB["spec"]["template"], "spec": {"containers": containers}}
    web = {**WEB, "spec": {**WEB["spec"], "replicas": replicas, "template": template}}
    folder = ran(simulation(tmp_path, usage=usage, workloads={"objects": [web, *objects]}, **more), tmp_path)
    return folder, read_summary(folder)
