"""Load a small cluster without and with a candidate's change. No simulation runs."""

from stowplan_autoscaling.experiment import plan_of

from .eks_dump import stored


def load_sides(folder, cluster, change, **spec):
    """Return the unchanged simulation and the candidate. Both have the further fields of `spec`."""
    candidates = [{"name": "current"}, {"name": "proposed", **change}]
    before, after = plan_of(cluster.write(folder, recording={}, candidates=candidates, **spec)).loaded.values()
    return before, after


def target(kind, name):
    return {"kind": kind, "name": name} | ({} if kind == "NodePool" else {"namespace": "shop"})


def edit_spec(kind, name, **spec):
    """Return a change that patches the spec of an object."""
    return {"patches": [{"target": target(kind, name), "patch": {"spec": spec}}]}


def edit_pool(**spec):
    return edit_spec("NodePool", "default", **spec)


def edit_pod(name="web", **pod):
    """Return a change that patches the pod spec of a Deployment."""
    return edit_spec("Deployment", name, template={"spec": pod})


def edit_container(name="web", **container):
    return edit_pod(name, containers=[{"name": "app", **container}])


def edit_groups(**edits):
    """Return a change of the `groups` or `flags` of the Cluster Autoscaler."""
    return {"spec": {"groupEdits": edits}}


def offer_types(*names):
    """Return a change of the instance types of the NodePool."""
    wanted = {"node.kubernetes.io/instance-type": list(names), "karpenter.sh/capacity-type": ["on-demand"]}
    requirements = [{"key": key, "operator": "In", "values": values} for key, values in wanted.items()]
    return edit_pool(template={"spec": {"requirements": requirements}})


def as_written(value):
    """Return an object without the metadata that an API server adds."""
    return value | {"metadata": {key: value["metadata"][key] for key in ("name", "namespace")}}


def new_job(name, **pod):
    """Return the manifest of a Job."""
    container = {"name": "main", "image": "task:1", "resources": {"requests": {"cpu": "100m"}}}
    template = {"spec": {"containers": [container], "restartPolicy": "Never", **pod}}
    return as_written(stored("Job", name, {"template": template}))
