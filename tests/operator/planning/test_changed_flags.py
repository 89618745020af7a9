"""Each changed flag of a node autoscaler is judged alone, however the change is given."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.loading.pools.karpenter_flags import karpenter_image
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.loaded import records_between
from stowplan_operator.planning import Inputs, Proposal, prepared
from stowplan_operator.planning.proposal.change import ProposedChange, storable
from support.drill_clusters import Cluster
from support.eks_dump import stored, workload
from support.priced_clusters import grouped

GROUPS = [("a", 1, 1, 9), ("b", 2, 1, 3)]
A, B = "--nodes=1:9:a", "--nodes=1:3:b"
KNOWN = "--scale-down-unneeded-time=5m"
FLAGS = ["--v=4", "--cloud-provider=aws", A, B]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path


def manifest(live, **container):
    value = deepcopy({name: part for name, part in live.items() if name != "status"})
    value["metadata"] = {name: live["metadata"][name] for name in ("name", "namespace")}
    if container:
        value["spec"]["template"]["spec"]["containers"][0] |= container
    return value


def proposal_of(folder, way, old, new):
    (folder / "old.json").write_text(json.dumps(old))
    (folder / "new.json").write_text(json.dumps(new))
    if way == "--patch":
        return Proposal(patches=["new.json"])
    return Proposal(files=["new.json"], base=["old.json"] if way == "--base" else [])


def loaded(folder, cluster, proposal):
    """Return the changes that a run would judge, and its candidate."""
    cluster.write(folder)
    with prepared(Inputs(snapshot="cluster.json"), "out", proposal) as written:
        before, after = plan_of(written.source).loaded.values()
    return changes_between(before, after), after


def with_flags(folder, flags, way="-f", cluster=None):
    cluster = cluster or grouped(GROUPS, flags=FLAGS)
    [live] = cluster.of("Deployment")
    new = manifest(live, command=["./cluster-autoscaler", *flags])
    return loaded(folder, cluster, proposal_of(folder, way, manifest(live), new))


def gaps(changes):
    return [name.rpartition(": ")[2] for name in changes.not_simulated]


def sizes(candidate):
    return {pool.name: (pool.spec.min, pool.spec.max) for pool in candidate.pools}


@pytest.mark.parametrize("way", ["-f", "--base", "--patch"])
def test_a_simulated_flag_hides_no_other(folder, way):
    """One known flag once made all others count as simulated."""
    flags = ["--v=2", A, B, KNOWN, "--gpu-total=t4:0:0", "--new-thing", "hunter2"]
    changes, _ = with_flags(folder, flags, way)
    assert gaps(changes) == ["--cloud-provider", "--new-thing", "--gpu-total"]
    assert not [path for path in (folder / "out").rglob("*.*") if b"hunter2" in path.read_bytes()]


@pytest.mark.parametrize(
    ("more", "expected"),
    [
        (["--v", "2"], []),
        (["--v=4"], []),
        ([KNOWN, "--nodes=1:8:b"], ["--nodes of b"]),
        (["--v=2", KNOWN], []),
        (["--enable-provisioning-requests=false"], []),
        ([KNOWN, "--expander=grpc"], ["--expander"]),
        ([KNOWN, "--nodes=0:5:empty"], ["--nodes of empty"]),
        ([KNOWN, "--api-token=x"], ["an argument"]),
        ([KNOWN, "&& sleep 5"], ["an argument"]),
    ],
)
def test_only_a_flag_that_the_run_leaves_out_is_a_gap(folder, more, expected):
    """A log level must not block, and a value that the run cannot use must."""
    changes, _ = with_flags(folder, [*FLAGS[1:], *more])
    assert gaps(changes) == expected


@pytest.mark.parametrize(
    ("nodes", "expected", "missing"),
    [
        ([A], {"a": (1, 9), "b": (2, 2)}, []),
        ([], {"a": (1, 1), "b": (2, 2)}, []),
        ([A, "--nodes=1:8:b"], {"a": (1, 9), "b": (1, 8)}, []),
        (
            [A, "--node-group-auto-discovery=x"],
            {"a": (1, 9), "b": (1, 3)},
            ["--node-group-auto-discovery", "--nodes of b"],
        ),
    ],
)
def test_a_group_without_its_flag_keeps_its_size(folder, nodes, expected, missing):
    """The status ConfigMap still lists the group, but the autoscaler no longer scales it."""
    changes, candidate = with_flags(folder, [*FLAGS[:2], *nodes, KNOWN])
    assert (sizes(candidate), gaps(changes)) == (expected, missing)


def test_a_new_flag_makes_a_group_scale(folder):
    """The status ConfigMap does not list the group yet."""
    cluster = grouped(GROUPS, flags=FLAGS[:-1])
    cluster.of("ConfigMap")[0]["data"]["status"] = "nodeGroups: [{name: a, health: {minSize: 1, maxSize: 9}}]"
    changes, candidate = with_flags(folder, FLAGS, cluster=cluster)
    assert (sizes(candidate)["b"], gaps(changes)) == ((1, 3), [])


@pytest.mark.parametrize(("more", "count"), [([], 0), ([KNOWN], 0), (["--new-flag=1"], 1)])
def test_an_older_snapshot_cannot_tell_which_flag_changed(folder, more, count):
    """It has one checksum for the whole command. A simulated flag is answered, as in earlier versions."""
    cluster = grouped(GROUPS, flags=FLAGS)
    [live] = cluster.of("Deployment")
    new = manifest(live, command=["./cluster-autoscaler", *FLAGS, *more])
    storable([live])
    live["withheld"] = {path: text for path, text in live["withheld"].items() if path.endswith(".command")}
    changes, _ = loaded(folder, cluster, proposal_of(folder, "-f", {}, new))
    assert [name for name in gaps(changes) if "take a new snapshot" in name] == gaps(changes)
    assert len(gaps(changes)) == count


@pytest.mark.parametrize(("flag", "needs_run"), [("--v=2", False), ("--new-thing=2", True)])
def test_the_diff_names_the_flag_and_a_log_level_needs_no_run(folder, flag, needs_run):
    """A pull request that changes only the log level is a release."""
    [live] = grouped(GROUPS, flags=FLAGS).of("Deployment")
    new = manifest(live, command=["./cluster-autoscaler", *FLAGS, flag])
    change = ProposedChange(proposal_of(folder, "--base", manifest(live), new), {})
    assert [field.path for field in change.diff[0].fields] == [flag.partition("=")[0]]
    assert change.needs_run == needs_run


@pytest.mark.parametrize("way", ["-f", "--base"])
@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"LOG_LEVEL": "debug", "FEATURE_GATES": "SpotToSpotConsolidation=true"}, []),
        ({"CLUSTER_NAME": "other"}, ["CLUSTER_NAME"]),
        ({"FEATURE_GATES": "SpotToSpotConsolidation=true,NewThing=true"}, ["--feature-gates of NewThing"]),
    ],
)
def test_the_settings_of_karpenter_are_judged_alike(folder, way, settings, expected):
    """Its flags stand in its environment."""

    def env(**values):
        return [{"name": name, "value": text} for name, text in ({"CLUSTER_NAME": "prod"} | values).items()]

    cluster, live = Cluster(1, karpenter=["on-demand"]), workload("Deployment", "karpenter", 1, cpu="10m")
    live["spec"]["template"]["spec"]["containers"][0] |= {"image": "karpenter/controller:1", "env": env()}
    cluster.running(live)
    new = manifest(live, env=env(BATCH_MAX_DURATION="1m", **settings))
    changes, _ = loaded(folder, cluster, proposal_of(folder, way, manifest(live), new))
    assert gaps(changes) == expected


@pytest.mark.parametrize("way", ["-f", "--base", "--patch"])
@pytest.mark.parametrize(("tag", "differs"), [("1.15.3", False), ("1.16.0", True)])
def test_an_upgrade_of_karpenter_bears_on_capacity_if_it_decides_differently(folder, way, tag, differs):
    cluster, live = Cluster(1, karpenter=["on-demand"]), workload("Deployment", "karpenter", 1, cpu="10m")
    live["spec"]["template"]["spec"]["containers"][0]["image"] = "karpenter/controller:1.15.2"
    cluster.running(live)
    new = manifest(live, image=f"karpenter/controller:{tag}")
    cluster.write(folder)
    with prepared(Inputs(snapshot="cluster.json"), "out", proposal_of(folder, way, manifest(live), new)) as written:
        before, after = plan_of(written.source).loaded.values()
    assert any(record.bearing == "capacity" for record in records_between(before, after)) == differs
    assert karpenter_image(after.written).endswith(":1.16.0") == differs


def json_patch(folder, live, verb, path, value):
    """Return a component with one operation on a Deployment's container."""
    operation = {"op": verb, "path": f"/spec/template/spec/containers/0/{path}", "value": value}
    patch = {"patch": json.dumps([operation]), "target": {"kind": "Deployment", "name": live["metadata"]["name"]}}
    (folder / "patch").mkdir()
    (folder / "patch/kustomization.yaml").write_text(json.dumps({"kind": "Component", "patches": [patch]}))
    return Proposal(patches=["patch"])


@pytest.mark.parametrize(("flag", "expected"), [(KNOWN, []), ("--v=2", []), ("--new-thing", ["--new-thing"])])
def test_an_appended_flag_leaves_the_others_alone(folder, flag, expected):
    """The patches that plan writes append a flag."""
    cluster = grouped(GROUPS, flags=FLAGS)
    changes, _ = loaded(folder, cluster, json_patch(folder, cluster.of("Deployment")[0], "add", "command/-", flag))
    assert gaps(changes) == expected


@pytest.mark.parametrize(("index", "expected"), [(0, ["CLUSTER_NAME"]), (1, [])])
def test_a_patched_variable_leaves_the_others_alone(folder, index, expected):
    """The values of the others are withheld, and must not seem to be removed."""
    cluster, live = Cluster(1, karpenter=["on-demand"]), workload("Deployment", "karpenter", 1, cpu="10m")
    env = [{"name": "CLUSTER_NAME", "value": "prod"}, {"name": "LOG_LEVEL", "value": "info"}]
    live["spec"]["template"]["spec"]["containers"][0] |= {"image": "karpenter/controller:1", "env": env}
    cluster.running(live)
    changes, _ = loaded(folder, cluster, json_patch(folder, live, "replace", f"env/{index}/value", "debug"))
    assert gaps(changes) == expected


@pytest.mark.parametrize("way", ["-f", "--base"])
@pytest.mark.parametrize(("text", "priority", "count"), [("90: [b]", 90, 0), ("10: [b] # same", 10, 0), ("[", 0, 1)])
def test_the_priorities_of_the_expander_are_simulated(folder, way, text, priority, count):
    """The run reads the ConfigMap, so only priorities that it cannot read are a gap."""
    cluster = grouped(GROUPS, flags=["--expander=priority"])
    metadata = stored("Pod", "cluster-autoscaler-priority-expander", {}, namespace="kube-system")["metadata"]
    live = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"priorities": "10: [b]"}}
    cluster.add(live)
    new = manifest(live) | {"data": {"priorities": text}}
    changes, candidate = loaded(folder, cluster, proposal_of(folder, way, manifest(live), new))
    assert (candidate.pools[1].spec.priority, len(gaps(changes))) == (priority, count)
    assert not [warning for warning in candidate.warnings if "change nothing" in warning]
