"""Do the settings come to rest if a team adopts the advice of `stowplan tune --quick` whenever there is some?

    PYTHONPATH=tests .venv/bin/python tests/benchmarks/nights_study.py USAGE [SEED] [overlay]

USAGE is usage/google_2011_jobs.csv.gz of the data sets.

Three Deployments with real usage run in a Karpenter pool, and one of them has an HPA. Prometheus is installed at hour
0. Each advice is merged into one Kustomize component, or with `overlay` into an overlay that patches one workload of
its base. The cluster then runs what real kustomize builds. The ten days of usage repeat. Replicas and nodes follow from
simple formulas, and not from the real controllers.

The exit code is 1 if a setting is tightened within a week of its last change, if advice has no effect, or if the last
night changes the HPA.
"""

import json
import math
import random
import subprocess
import sys
import tempfile
from copy import deepcopy
from pathlib import Path

import numpy as np
import yaml

from benchmarks.usage_study import STEP, read
from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_autoscaling.questions.fitting.snapshot import amount_of
from support.processes import CLI, environment
from support.programs import program
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, START, hpa
from support.tuning import deployment

HOUR, DAY, MI, SCRAPE = 3600, 86_400, 2**20, 150
NIGHTS = (HOUR, DAY, 2 * DAY, 4 * DAY, 9 * DAY, 17 * DAY)
LONG_AGO = -30 * DAY
SCALED, FIXED = "web", ("api", "worker")
USUAL_CORES, NODE_CORES, NODE_TYPE = 6.0, 4, "m5.xlarge"
CATALOG = f"name,vcpus,memory_mib,price\n{NODE_TYPE},{NODE_CORES},16384,0.192\n"
HPA = "HorizontalPodAutoscaler"


def settings_of(objects):
    """Return the settings by workload and name. Those that get tighter as they grow are negative."""
    found = {}
    for (kind, name), value in objects.items():
        if kind == HPA:
            spec = value["spec"]
            found[name, "target"] = -spec["metrics"][0]["resource"]["target"]["averageUtilization"]
            found[name, "min"] = spec["minReplicas"]
            found[name, "window"] = spec.get("behavior", {}).get("scaleDown", {}).get("stabilizationWindowSeconds", 300)
        else:
            requests = value["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]
            found |= {(name, resource): amount_of(amount) for resource, amount in requests.items()}
    return found


class Cluster:
    """A cluster up to the second `now`. `revisions` has the objects that it ran from each second on."""

    def __init__(self, usage, revisions, now):
        self.now, self.times = now, np.arange(0, now + 1, SCRAPE)
        self.objects, self.lines = deepcopy(revisions[-1][1]), []
        self._settings = [settings_of(objects) for _, objects in revisions]
        self._revision = np.searchsorted([since for since, _ in revisions], self.times, "right") - 1
        self._changed = revisions[-1][0]
        self._pods = []
        requested = sum(self._workload(name, *used) for name, used in usage.items())
        self._nodes(np.ceil(requested / NODE_CORES))

    def _setting(self, name, setting):
        return np.array([settings[name, setting] for settings in self._settings])[self._revision]

    def _series(self, metric, values, is_there=True, /, **labels):
        name = metric + "{" + ",".join(f'{label}="{text}"' for label, text in labels.items()) + "}"
        values, is_there = np.broadcast_arrays(values, is_there, self.times)[:2]
        samples = zip(values[is_there].round(3).tolist(), (self.times[is_there] + START).tolist(), strict=True)
        self.lines += [f"{name} {value} {time}\n" for value, time in samples]

    def _workload(self, name, cores, memory):
        """Record a workload whose pods share the `cores`, and return the cores that it requests over time."""
        cores, memory = (used[self.times // STEP % len(used)] for used in (cores, memory))
        replicas = self._scaled(name, cores) if name == SCALED else np.full(len(cores), 2)
        self._series("kube_deployment_spec_replicas", replicas, namespace=NAMESPACE, deployment=name)
        owner = {"namespace": NAMESPACE, "owner_kind": "Deployment", "owner_name": name}
        self._series("kube_replicaset_owner", 1, replicaset=f"{name}-abc", **owner)
        for number in range(replicas.max()):
            runs, pod = replicas > number, {"namespace": NAMESPACE, "pod": f"{name}-abc-{number}"}
            self._series("kube_pod_owner", 1, runs, owner_kind="ReplicaSet", owner_name=f"{name}-abc", **pod)
            pod["container"] = "app"
            self._series("container_cpu_usage_seconds_total", (runs * cores / replicas).cumsum() * SCRAPE, runs, **pod)
            self._series("container_memory_working_set_bytes", memory, runs, **pod)
            for resource in ("cpu", "memory"):
                amounts = self._setting(name, resource)
                self._series("kube_pod_container_resource_requests", amounts, runs, resource=resource, **pod)
        workload = self._stored(self.objects["Deployment", name], LONG_AGO)
        workload["spec"]["replicas"] = int(replicas[-1])
        replica_set = {**deepcopy(workload), "kind": "ReplicaSet", "metadata": {"name": f"{name}-abc"}}
        self._stored(replica_set, self._changed, workload)
        for number in range(replicas[-1]):
            pod = {"apiVersion": "v1", "kind": "Pod", **deepcopy(workload["spec"]["template"])}
            pod["metadata"]["name"] = f"{name}-abc-{number}"
            pod["status"] = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
            self._pods.append((self._setting(name, "cpu")[-1], self._stored(pod, self._changed, replica_set)))
        return replicas * self._setting(name, "cpu")

    def _scaled(self, name, cores):
        """Return the replicas of an HPA with a tolerance of 10%, and record its settings."""
        target, least = -self._setting(name, "target"), self._setting(name, "min")
        wanted = cores / (self._setting(name, "cpu") * target / 100)
        replicas = [max(math.ceil(wanted[0]), least[0])]
        for need, minimum in zip(wanted[1:], least[1:], strict=True):
            replicas.append(replicas[-1] if abs(need / replicas[-1] - 1) <= 0.1 else max(math.ceil(need), minimum))
        labels = {"namespace": NAMESPACE, "horizontalpodautoscaler": name}
        self._series("kube_horizontalpodautoscaler_spec_min_replicas", least, **labels)
        labels |= {"metric_name": "cpu", "metric_target_type": "utilization"}
        self._series("kube_horizontalpodautoscaler_spec_target_metric", target, **labels)
        self._stored(self.objects[HPA, name], LONG_AGO)
        return np.array(replicas)

    def _nodes(self, counts):
        """Record the nodes, and put each pod on the emptiest one."""
        requirement = {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": [NODE_TYPE]}
        pool = {"template": {"spec": {"requirements": [requirement]}}, "disruption": {"consolidateAfter": "1m"}}
        self._stored(
            {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "apps"}, "spec": pool}, LONG_AGO
        )
        size, filled = {"cpu": str(NODE_CORES), "memory": "15Gi", "pods": "58"}, {}
        for number in range(int(counts.max())):
            name = f"node-{number}"
            self._series("kube_node_info", 1, counts > number, node=name)
            if number < counts[-1]:
                labels = {"kubernetes.io/hostname": name, requirement["key"]: NODE_TYPE}
                labels |= {"karpenter.sh/nodepool": "apps", "karpenter.sh/capacity-type": "on-demand"}
                status = {"capacity": size, "allocatable": size, "conditions": [{"type": "Ready", "status": "True"}]}
                node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}}
                self._stored(node | {"spec": {}, "status": status}, LONG_AGO)
                filled[name] = 0.0
        for cores, pod in sorted(self._pods, key=lambda pair: -pair[0]):
            pod["spec"]["nodeName"] = min(filled, key=filled.get)
            filled[pod["spec"]["nodeName"]] += cores

    def _stored(self, value, created, owner=None):
        meta = value["metadata"]
        meta |= {"uid": f"{value['kind']}-{meta['name']}", "creationTimestamp": timestamp(START + created)}
        if owner is not None:
            named = {"kind": owner["kind"], "name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"]}
            meta |= {
                "namespace": NAMESPACE,
                "ownerReferences": [{"apiVersion": "apps/v1", "controller": True, **named}],
            }
        self.objects[value["kind"], meta["name"]] = value
        return value

    def tuned(self, folder, destination):
        """Return the report of `tune --quick`, whose advice is merged into the destination."""
        folder.mkdir()
        dump = {"apiVersion": "v1", "kind": "List", "items": list(self.objects.values())}
        (folder / "cluster.json").write_text(json.dumps(dump))
        (folder / "history.om").write_text("".join(self.lines) + "# EOF\n")
        (folder / "catalog.csv").write_text(CATALOG)
        with serving(folder / "history.om", folder / "prometheus") as url:
            arguments = ["--snapshot", "cluster.json", "--catalog", "catalog.csv", "--prometheus-url", url]
            arguments += ["--end", timestamp(START + self.now), "--merge-into", destination]
            command = [sys.executable, "-c", CLI, "tune", "--quick", "-q", "--no-report", "-o", "json", *arguments]
            done = subprocess.run(command, stdout=subprocess.PIPE, env=environment(), cwd=folder, check=True)
        return json.loads(done.stdout)


def first_state(path, seed):
    """Return the cores and bytes of each workload over time, and objects that request too much."""
    cpu, memory = read(path)
    jobs = random.Random(seed).sample(range(len(cpu)), 1 + len(FIXED))
    usage, objects = {}, [hpa(SCALED, 50)]
    for name, job in zip((SCALED, *FIXED), jobs, strict=True):
        # The cap keeps the pods few.
        cores = np.minimum(cpu[job] / np.median(cpu[job]), 1.5) * (USUAL_CORES if name == SCALED else 0.4)
        usage[name] = cores, memory[job] / memory[job].max() * 400 * MI
        objects.append(deployment(name, "1", "1536Mi"))
    return usage, objects


def repository(root, manifests, form):
    """Write a base and the overlay `prod`, and return the folder that gets the advice."""
    patch = deployment(FIXED[0], "1", "1536Mi")
    overlay = {"resources": ["../base"], "namespace": NAMESPACE}
    overlay |= {"patches": [{"path": "size.yaml"}]} if form == "overlay" else {"components": ["advice"]}
    files = {"base/kustomization.yaml": [{"resources": ["all.yaml"]}], "base/all.yaml": manifests}
    for name, documents in (files | {"prod/kustomization.yaml": [overlay], "prod/size.yaml": [patch]}).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(yaml.safe_dump_all(documents))
    return root / ("prod" if form == "overlay" else "prod/advice")


def built(overlay):
    done = subprocess.run([program("kustomize"), "build", overlay], capture_output=True, check=True)
    return {(value["kind"], value["metadata"]["name"]): value for value in yaml.safe_load_all(done.stdout)}


def main(path, seed="1", form="component"):
    usage, manifests = first_state(path, int(seed))
    revisions = [(LONG_AGO, {(value["kind"], value["metadata"]["name"]): value for value in manifests})]
    changed_at, restless, without_effect = {}, 0, 0
    with tempfile.TemporaryDirectory() as temporary:
        root = Path(temporary)
        destination = repository(root / "git", manifests, form)
        for now in NIGHTS:
            report = Cluster(usage, revisions, now).tuned(root / f"night-{now}", destination)
            old, moved = settings_of(revisions[-1][1]), {}
            if report["changes"]:
                revisions.append((now + SCRAPE, built(root / "git/prod")))
                moved = {key: new for key, new in settings_of(revisions[-1][1]).items() if new != old[key]}
            advised = {change["subject"].rpartition("/")[2] for change in report["changes"]}
            without_effect += len(advised - {name for name, _ in moved})
            restless += sum(
                new < old[key] and now - changed_at.get(key, LONG_AGO) < 7 * DAY for key, new in moved.items()
            )
            changed_at |= dict.fromkeys(moved, now)
            print(f"after {now // HOUR} h: {report['summary']}")
            for change in report["changes"]:
                edits = ", ".join(f"{edit['field']} {edit['before']} -> {edit['after']}" for edit in change["edits"])
                print(f"  {change['subject']}: {edits}", flush=True)
    is_at_rest = not any(setting in {"target", "min", "window"} for _, setting in moved)
    print(f"{restless} settings were tightened within a week; the HPA is {'at rest' if is_at_rest else 'still moving'}")
    print(f"{without_effect} workloads got advice without effect")
    return int(restless > 0 or without_effect > 0 or not is_at_rest)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
