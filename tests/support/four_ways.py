"""Write one edit of manifests as the options --base, -f, --patch and --set."""

import json
from copy import deepcopy

from click.testing import CliRunner

from live.applies.objects import HOST, ZONE, autoscaler, budget, disk, make, service, workload
from stowplan_operator.cli import cli
from support.edits import snapshot_of
from support.pull_requests import NODE


def manifests():
    limits = {"type": "Container", "max": {"memory": "3072Mi"}, "min": {"memory": "32Mi"}}
    limits |= {"default": {"memory": "512Mi"}, "defaultRequest": {"cpu": "100m", "memory": "256Mi"}}
    claims = {"serviceName": "db", "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": disk("20Gi")}]}
    return [
        make("Namespace", "", "shop", {"pod-security.kubernetes.io/enforce": "baseline"}),
        make("ResourceQuota", "shop", "team", spec={"hard": {"requests.cpu": "6000m"}}),
        make("LimitRange", "shop", "team", spec={"limits": [limits]}),
        make("ServiceAccount", "shop", "default"),
        workload("Deployment", "shop", "web", 400, 512, {}, replicas=2),
        workload("Deployment", "shop", "api", 400, 512, {}),
        workload("StatefulSet", "shop", "db", 400, 512, {}, replicas=2, **claims),
        workload("DaemonSet", "shop", "logs", 100, 128, {}),
        workload("CronJob", "shop", "backup", 500, 512, {}),
        autoscaler("shop", "api", 2, 4),
        budget("shop", "web", maxUnavailable=1),
        service("shop", "web"),
    ]


def write_cluster(objects, folder):
    """Write cluster.json, a snapshot of two nodes and of the objects, which are given by name."""
    nodes = [deepcopy(NODE) for _ in range(2)]
    for node, zone in zip(nodes, "ab", strict=True):
        node["metadata"]["name"] = zone
        node["metadata"]["labels"] |= {HOST: zone, ZONE: f"zone-{zone}", "pool": "general"}
    cluster = {"apiVersion": "v1", "kind": "List", "items": snapshot_of([*nodes, *objects.values()])}
    (folder / "cluster.json").write_text(json.dumps(cluster))


def options_by_way(old, new, folder):
    """Return the options of each way that can express the edit. `old` and `new` have the manifests by name."""

    def file(name, value):
        (folder / name).write_text(json.dumps(value))
        return str(folder / name)

    def listed(name, objects):
        return file(name, {"apiVersion": "v1", "kind": "List", "items": list(objects)})

    added = [new[name] for name in new if name not in old]
    deleted = [old[name] for name in old if name not in new]
    changed = {name: list(_differences(old[name], new[name])) for name in new if name in old and old[name] != new[name]}
    fields = [field for own in changed.values() for field in own]
    ways = {"--base": ["--base", listed("old.json", old.values()), "-f", listed("new.json", new.values())]}
    # Only a base shows that a manifest once had replicas, or that an object was renamed.
    if not deleted and ("remove", ("spec", "replicas"), None) not in fields:
        ways["-f"] = ["-f", listed("changed.json", [*added, *map(new.get, changed)])]
    if (added and deleted) or any(steps == ("apiVersion",) for _, steps, _ in fields):
        return ways
    patches = [_patch(old[name], [_operation(*field) for field in own]) for name, own in changed.items()]
    patches += [_patch(value, {"$patch": "delete"}) for value in deleted]
    component = {"kind": "Component", "patches": patches, "resources": [listed("added.json", added)] if added else []}
    ways["--patch"] = ["--patch", file("kustomization.yaml", component)]
    if not added and not deleted and not any("-" in steps for _, steps, _ in fields):
        ways["--set"] = [_assignment(old[name], steps, value) for name in changed for _, steps, value in changed[name]]
    return ways


def outcomes(ways, source, folder):
    """Return the exit code and the verdict by way. --set is left out where it refuses a withheld field."""
    found = {}
    for way, options in ways.items():
        common = ["--fail-on=harm,not-evaluated", "--seeds=1", "-j1", "-q", "--no-report", "-ojson"]
        done = CliRunner().invoke(cli, ["plan", *source, *options, *common, f"--results={folder}/results"])
        assert done.exit_code in {0, 2, 3}, (way, done.output, done.exception)
        if done.exit_code != 2:
            statuses = {rank["candidate"]: rank["status"] for rank in json.loads(done.stdout)["verdict"]["ranking"]}
            found[way] = done.exit_code, statuses["proposed"]
        elif "use --patch or -f" not in done.stderr:
            found[way] = 2, "refused"
    return found


def _differences(old, new, steps=()):
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old | new:
            yield from _differences(old.get(name), new.get(name), (*steps, name))
    elif isinstance(old, list) and isinstance(new, list) and len(new) >= len(old):
        for index, item in enumerate(old):
            yield from _differences(item, new[index], (*steps, str(index)))
        for item in new[len(old) :]:
            yield "add", (*steps, "-"), item
    elif new is None:
        yield "remove", steps, None
    else:
        yield "add" if old is None else "replace", steps, new


def _operation(verb, steps, value):
    return {"op": verb, "path": "".join(f"/{step.replace('/', '~1')}" for step in steps), "value": value}


def _patch(value, body):
    target = {part: value["metadata"].get(part) for part in ("name", "namespace")}
    return {"target": {"kind": value["kind"], **target}, "patch": json.dumps(body)}


def _assignment(value, steps, new):
    names = filter(None, (value["kind"], value["metadata"].get("namespace"), value["metadata"]["name"]))
    path = ".".join(step.replace(".", r"\.") for step in steps)
    return f"--set={'/'.join(names)}:{path}={json.dumps(new)}"
