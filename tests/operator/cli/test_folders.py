"""Support bundles, repositories and scrubbed dumps go in as they are."""

import json

import yaml

from autoscaling.cosim.engine.scenes import play
from autoscaling.cosim.loading.pools.objects import dumped, node_pool
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.load import load_cluster
from stowplan_autoscaling.results import PodRecord
from stowplan_operator.planning import Inputs, Proposal, prepared
from support.eks_dump import Dump, workload


def small_dump():
    dump = Dump(2)
    for name in ("web", "api"):
        dump.running(workload("Deployment", name, 2))
    return dump


def bundle(folder):
    """A must-gather has each pod twice, and a support bundle has custom resources as a plain list."""
    items = small_dump().items
    (folder / "pods").mkdir(parents=True)
    (folder / "all.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    for each in (one for one in items if one["kind"] == "Pod"):
        each["metadata"]["resourceVersion"] = "2"
        (folder / "pods" / f"{each['metadata']['name']}.yaml").write_text(yaml.safe_dump(each))
    (folder / "nodepools.yaml").write_text(yaml.safe_dump([dumped(node_pool())]))
    for number in range(20):
        (folder / f"version-{number}.json").write_text("{}")
    return str(folder)


def planned(snapshot, results, *files):
    inputs = Inputs(snapshot=snapshot, no_prometheus=True)
    with prepared(inputs, str(results), Proposal(files=[str(each) for each in files])) as plan:
        return load_simulation(plan.source, candidate="proposed" if files else "")


def test_a_support_bundle_is_a_snapshot(tmp_path):
    folder = bundle(tmp_path / "bundle")
    loaded = planned(folder, tmp_path / "out")
    assert (len(loaded.of("Pod")), [each.name for each in loaded.pools]) == (4, ["apps"])
    assert "15 more files without Kubernetes objects were skipped" in loaded.warnings
    assert len(load_cluster([folder]).pods) == 4


def test_a_repository_of_many_files_is_planned_twice_in_its_own_folder(tmp_path):
    repository = tmp_path / "repository"
    for number in range(300):
        (repository / f"{number}").mkdir(parents=True)
        service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": f"s{number}"}, "spec": {}}
        (repository / f"{number}" / "service.yaml").write_text(json.dumps(service))
        (repository / f"{number}" / "values.yaml").write_text("replicas: 2")
    folder = bundle(tmp_path / "bundle")
    for _ in range(2):
        assert len(planned(folder, repository / "plan", repository).of("Service")) == 300


def test_a_pool_without_a_mode_only_recommends_as_it_does_when_it_is_applied(tmp_path):
    spec = {"machines": [{"name": "m", "capacity": {"cpu": "4", "memory": "8Gi"}}]}
    pool = {"apiVersion": "stowplan.io/v1alpha1", "kind": "NodePool", "metadata": {"name": "own"}, "spec": spec}
    (tmp_path / "pool.yaml").write_text(json.dumps(pool))
    loaded = planned(bundle(tmp_path / "bundle"), tmp_path / "out", tmp_path / "pool.yaml")
    assert [each.name for each in loaded.pools] == ["apps"]


def test_equal_uids_do_no_harm(tmp_path):
    dump = small_dump()
    for each in dump.items:
        for reference in (each["metadata"], *each["metadata"].get("ownerReferences", ())):
            reference["uid"] = "00000000-0000-0000-0000-000000000000"
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": dump.items}))
    assert len({each.metadata.uid for each in load_cluster([str(tmp_path / "cluster.json")]).pods}) == 4
    simulation = dump.simulation(duration="1m", supply={"none": {}})
    assert [row.end for row in play(tmp_path, simulation).rows(PodRecord)] == ["Running"] * 4
