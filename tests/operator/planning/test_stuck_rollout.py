"""The repair of a template that never ran is compared with the pods that do run."""

import json

import pytest

from support.commands import invoke
from support.recorded_cluster import Life, RecordedCluster, container

pytestmark = pytest.mark.slow


def sized(memory):
    return container() | {"resources": {"requests": {"cpu": "500m", "memory": memory}, "limits": {"memory": memory}}}


@pytest.mark.parametrize(("memory", "code"), [("768Mi", 0), ("512Mi", 0), ("256Mi", 3)])
def test_only_less_than_the_running_pods_have_needs_their_usage(tmp_path, memory, code):
    cluster = RecordedCluster(600)
    cluster.node("node-0", 4)
    cluster.workload("web", [Life(), Life()], 0.1, containers=[sized("512Mi")])
    objects = json.loads(json.dumps(cluster.objects))
    (web,) = (value for value in objects if value["kind"] == "Deployment")
    web["spec"]["template"]["spec"]["containers"] = [sized("512Gi")]
    (tmp_path / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    source = ("--snapshot", tmp_path / "cluster.json", "--no-prometheus", "--results", tmp_path / "results")
    change = ("--set", f"deploy/shop/web:memory={memory}", "--set", f"deploy/shop/web:memoryLimit={memory}")
    options = ("--quick", "--seeds=1", "-j1", "--no-report", "--fail-on=harm,not-evaluated")
    done = invoke("plan", *source, *change, *options, code=code)
    assert ("Not evaluated: no memory usage was recorded" in " ".join(done.stdout.split())) == bool(code)
