"""Small Simulations to tune, and a search that runs in this process."""

import subprocess

import yaml

from stowplan_autoscaling.experiment import Done, compare, plan_of
from stowplan_autoscaling.questions.runs.executors.cell import folder_of, run_cell
from stowplan_autoscaling.questions.tune.document import relocated
from stowplan_autoscaling.tuning import Budget, Rules, Search, Trials, result_of

from .programs import program
from .simulations import write

NODES = {"nodeGroups": [{"name": "plain", "count": 2, "capacity": {"cpu": "32", "memory": "128Gi"}, "price": "1"}]}


def deployment(name, cpu="500m", memory="1Gi", replicas=2, kind="Deployment", namespace="shop", **resources):
    containers = [
        {"name": "app", "image": "app", "resources": {"requests": {"cpu": cpu, "memory": memory}, **resources}}
    ]
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": containers}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    version = "argoproj.io/v1alpha1" if kind == "Rollout" else "apps/v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def usage(name, cores, namespace="shop", **more):
    """`cores`: a number, or {minute: cores} with straight lines in between."""
    series = {"constant": {"value": str(cores)}}
    if isinstance(cores, dict):
        points = [{"at": f"{round(60 * minute)}s", "value": f"{value:.4f}"} for minute, value in cores.items()]
        series = {"steps": {"points": points, "interpolate": True}}
    target = {"namespace": namespace, "name": name}
    return {"name": name, "target": target, "series": series, "usage": {"idleCPU": "0.01", "memory": "200Mi", **more}}


def simulation(objects, demand, **spec):
    spec = {"duration": "30m", "settle": "3m", "seeds": 1, "cluster": NODES, **spec}
    spec |= {"workloads": {"objects": objects}, "demand": demand}
    return {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "shop"}, "spec": spec}


class Here:
    """An executor without processes, and a progress that only remembers its steps."""

    def __init__(self):
        self.steps = []
        self.runs = 0

    def run(self, cells, load, root, *, stop, listener):
        for cell in cells:
            if not stop():
                result = run_cell(load(cell), folder_of(cell, root))
                self.runs += 1
                yield Done(cell, result)

    def step(self, text, runs):
        self.steps.append(text)

    def progress(self, cell, share):
        pass


def prepared(folder, document, here=None, budget=None, peak=None, **rules):
    """A search that has not run yet. Its margin is fixed, unless the test says `margin=None`.

    `peak` is the Simulation of the most demanding day.
    """
    folder.mkdir(exist_ok=True)
    here = here or Here()
    document = relocated(document, str(folder / "simulation.yaml"), str(folder))
    source = write(folder, document)
    trials = Trials(source, document, here, here, peak=peak and write(folder, peak, "peak.yaml"))
    return Search(trials, plan_of(source), Rules(**{"margin": 0.15, **rules}), budget or Budget())


def searched(folder, document, here=None, budget=None, **rules):
    search = prepared(folder, document, here, budget, **rules)
    search.run()
    return search


def reported(search, folder):
    """The report of a search with confirmed advice, and its changes."""
    changes = search.changes(search.confirmed.advice)
    source = write(folder, search.trials.document_with(changes))
    (folder / ".stowplan-results").touch()
    search.trials.publish([*search.confirmed.todays, *search.confirmed.runs])
    here = Here()
    comparison = compare(plan_of(source), str(folder), here)
    assert here.runs == 0
    return result_of(search, comparison), changes


def kustomized(folder, objects, component, **kustomization):
    """The objects after real kustomize has applied the component, by kind and name."""
    folder.mkdir()
    (folder / "objects.yaml").write_text(yaml.safe_dump_all(objects))
    kustomization |= {"resources": ["objects.yaml"], "components": [str(component)]}
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    done = subprocess.run([program("kustomize"), "build", folder], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return {(each["kind"], each["metadata"]["name"]): each for each in yaml.safe_load_all(done.stdout)}
