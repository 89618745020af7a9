"""The results say how to change a node group or the Cluster Autoscaler, and how to change it back."""

import subprocess

import pytest
import yaml

from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import check_new_flags
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.patches.groups.steps import CLUSTER, Note, command, script_of
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions, default_flags
from support.edits import proposed
from support.priced_clusters import AKS, EKS, GKE, grouped, write_catalog

WORK = [("work", 2, 2, 5)]


def written(folder, cluster, *sets):
    proposal, _ = proposed(cluster.items, sets=sets)
    proposal.write_patches(str(folder))
    return proposal


@pytest.mark.parametrize(
    ("label", "argument", "change", "undo"),
    [
        (EKS, "nodepool/work:min=1", "--scaling-config minSize=1\n", "minSize=2"),
        (EKS, "nodepool/work:max=0", 'delete-nodegroup --cluster-name "$CLUSTER" --nodegroup-name work', "Create the"),
        (GKE, "nodepool/work:max=9", "--enable-autoscaling --min-nodes 2 --max-nodes 9", "--max-nodes 5"),
        (GKE, "nodepool/work:instanceTypes=n2-standard-4", "--machine-type n2-standard-4", "--machine-type m5.xlarge"),
        (AKS, "nodepool/work:min=0", "--update-cluster-autoscaler --min-count 0 --max-count 5", "--min-count 2"),
        (AKS, "autoscaler/default:expander=least-waste", "expander=least-waste", "expander=random"),
    ],
)
def test_each_provider_gets_its_own_command(tmp_path, label, argument, change, undo):
    assert written(tmp_path, grouped([*WORK, ("other", 1, 1, 1)], label, None), argument).warnings == []
    assert change in (tmp_path / "patches/proposed/node-groups.sh").read_text()
    assert undo in (tmp_path / "undo/proposed/node-groups.sh").read_text()


@pytest.mark.parametrize(("value", "minutes"), [("1h", "60m"), ("10m", "10m")])
def test_a_hidden_timer_has_no_present_value_that_an_undo_could_write(tmp_path, value, minutes):
    """The cluster may keep its nodes for half an hour, so the default is a change too."""
    sets = f"autoscaler/default:unneededTime={value}", "autoscaler/default:expander=least-waste"
    assert written(tmp_path, grouped(WORK, AKS, None), *sets).warnings == []
    change = (tmp_path / "patches/proposed/node-groups.sh").read_text()
    assert f"scale-down-unneeded-time={minutes}" in change
    assert "Write down the present --scale-down-unneeded-time" in change
    assert (tmp_path / "undo/proposed/node-groups.sh").read_text().endswith("-profile expander=random\n")
    assert "by hand: --scale-down-unneeded-time" in (tmp_path / "undo/proposed/kustomization.yaml").read_text()


@pytest.mark.parametrize(
    ("label", "argument", "warning"),
    [
        (GKE, "nodepool/work:min=3", "GKE adds no nodes only to reach the minimum"),
        (AKS, "nodepool/work:instanceTypes=m6a.xlarge", "AKS needs a new node pool"),
        (EKS, "nodepool/work:capacityType=spot", "EKS needs a new node group"),
        (EKS, "nodepool/work:min=1 nodepool/work:max=1", "Drain and remove the other nodes first"),
        (AKS, "nodepool/work:min=1 nodepool/work:max=1", "Drain and remove the other nodes first"),
    ],
)
def test_the_answer_names_the_steps_that_are_left(tmp_path, label, argument, warning):
    assert warning in written(tmp_path, grouped(WORK, label, None), *argument.split()).warnings[0]


def with_system_pools(*names):
    cluster = grouped([("system", 2, 2, 3), ("other", 1, 1, 3), *WORK], AKS, None)
    for node in cluster.of("Node"):
        labels = node["metadata"]["labels"]
        labels["kubernetes.azure.com/mode"] = "system" if labels[AKS] in names else "user"
    return cluster


def regional(*sizes):
    cluster = grouped([(f"z{number}", size, 1, 5) for number, size in enumerate(sizes)], GKE, None)
    groups = []
    for node in cluster.of("Node"):
        meta = node["metadata"]
        zone = meta["labels"][GKE]
        meta["labels"][GKE], meta["name"] = "users", f"gke-users-{zone}-{meta['name']}"
        groups.append({"name": f"gke-users-{zone}-grp", "health": {"minSize": 1, "maxSize": 5}})
    cluster.of("ConfigMap")[0]["data"]["status"] = yaml.safe_dump({"nodeGroups": groups})
    return cluster


@pytest.mark.parametrize(
    ("cluster", "sets", "refusal"),
    [
        (grouped(WORK, GKE, None), "autoscaler/default:threshold=0.7", "offer --scale-down-utilization-threshold"),
        (grouped(WORK, AKS, None), "autoscaler/default:expander=price", "AKS does not offer --expander=price"),
        (grouped(WORK, AKS, None), "autoscaler/default:unneededTime=90s", "offer --scale-down-unneeded-time=90s"),
        (with_system_pools("system"), "nodepool/system:min=0", "a minimum of 0"),
        (with_system_pools("system"), "nodepool/system:min=0 nodepool/system:max=1", "a minimum of 0"),
        (with_system_pools("system"), "nodepool/system:max=0", "without a system node pool"),
        (with_system_pools("system"), "nodepool/system:min=0 nodepool/system:max=0", "without a system node pool"),
        (with_system_pools("system", "other"), "nodepool/system:max=0 nodepool/other:max=0", "without a system"),
        (with_system_pools("system"), "nodepool/system:capacityType=spot", "spot nodes"),
        (regional(1, 3), "nodepool/users-a:min=0", "one zone"),
    ],
)
def test_what_a_provider_refuses_is_neither_simulated_nor_scripted(tmp_path, cluster, sets, refusal):
    proposal, change = proposed(cluster.items, sets=sets.split())
    proposal.write_patches(str(tmp_path))
    assert not change.group_edits
    assert {(gap.code, refusal in gap.reason) for gap in change.gaps} == {("setting-not-offered", True)}
    result = run_script(tmp_path)
    assert (result.returncode, result.stdout) == (1, "")
    assert not (tmp_path / "undo/proposed/node-groups.sh").exists()


@pytest.mark.parametrize(("pool", "is_system"), [("system", True), ("work", False)])
def test_the_successor_of_a_system_pool_is_one_too(tmp_path, pool, is_system):
    written(tmp_path, with_system_pools("system"), f"nodepool/{pool}:instanceTypes=m6a.xlarge")
    script = (tmp_path / "patches/proposed/node-groups.sh").read_text().replace("\n#", "")
    assert ("--mode System" in script) == is_system


@pytest.mark.parametrize(
    "sets", ["nodepool/system:min=1", "nodepool/work:min=0", "nodepool/system:min=0 nodepool/system:max=0"]
)
def test_a_system_pool_may_shrink_and_may_go_while_another_stays(sets):
    _, change = proposed(with_system_pools("system", "other").items, sets=sets.split())
    assert change.group_edits
    assert not change.gaps


@pytest.mark.parametrize(
    ("cluster", "code", "cause", "target", "values"),
    [
        (with_system_pools("system"), "node-kept", "pool-minimum", "NodePool system", ["1"]),
        (with_system_pools("system"), "node-kept", "pool-minimum", "NodePool work", ["0"]),
        (with_system_pools("other"), "node-kept", "pool-minimum", "NodePool other", []),
        (grouped(WORK, GKE, None), "node-kept", "utilization-threshold", "", []),
        (grouped(WORK, AKS, None), "node-kept", "utilization-threshold", "", ["0.7"]),
    ],
)
def test_no_remedy_is_a_setting_that_the_provider_refuses(tmp_path, cluster, code, cause, target, values):
    write_catalog(tmp_path)
    fixes = Fixes(load_simulation(cluster.write(tmp_path, instanceTypesFile="types.csv")))
    found = Finding(code=code, cause=cause, objects=(target,), evidence={"nodes": 2})
    assert [edit.value for edit in fixes.added_to(found).edits] == values


@pytest.mark.parametrize("field", ["command", "args"])
def test_a_flag_is_appended_where_the_deployment_has_its_flags(tmp_path, field):
    cluster = grouped(WORK, flags=["--v=4", "--scale-down-utilization-threshold=0.4"])
    container = cluster.of("Deployment")[0]["spec"]["template"]["spec"]["containers"][0]
    container[field] = container.pop("command")
    written(tmp_path, cluster, "autoscaler/default:threshold=0.7")
    for folder, value in (("patches", 0.7), ("undo", 0.4)):
        [file] = (tmp_path / folder / "proposed").glob("deployment*")
        assert yaml.safe_load(file.read_text())[-1] == {
            "op": "add",
            "path": f"/spec/template/spec/containers/0/{field}/-",
            "value": f"--scale-down-utilization-threshold={value}",
        }


@pytest.mark.parametrize(
    ("argument", "message"),
    [
        ("nodepool/wrok:min=1", "did you mean nodepool/work"),
        ("nodepool/work:min=6", "would be above its maximum, 5"),
        ("nodepool/work:max=999999", "max: "),
        ("nodepool/work:instanceTypes=a+b", "must be one instance type"),
        ("nodepool/work:origin.name=x", "a node group takes min, max"),
        ("autoscaler/default:threshold=70", "--scale-down-utilization-threshold: "),
        ("autoscaler/default:unneededTime=soon", "not a value such as 10m"),
        ("autoscaler/default:expander=best", "least-waste"),
        ("autoscaler/default:treshold=1", "did you mean threshold"),
    ],
)
def test_a_bad_setting_gets_one_error(argument, message):
    with pytest.raises(InputError, match=message):
        proposed(grouped(WORK).items, sets=[argument])


def test_every_flag_takes_its_own_default():
    check_new_flags(default_flags(), {})
    assert AutoscalingOptions.from_flags(default_flags()) == AutoscalingOptions()


def run_script(folder, desired_size=2, total="", side="patches", **variables):
    """Run the script with shell functions in place of the programs. They answer queries, and print other calls."""
    mocks = f"""
        aws() {{ case $2 in describe-*) echo {desired_size};; wait) ;; *) echo "$@";; esac; }}
        az() {{ case $3 in show) echo {desired_size};; *) echo "$@";; esac; }}
        gcloud() {{ case $3 in describe) echo {total};; *) echo "$@";; esac; }}
        kubectl() {{ echo "$@"; }}
    """
    script = mocks + (folder / side / "proposed/node-groups.sh").read_text()
    environment = {"CLUSTER": "prod", "LOCATION": "here", "RESOURCE_GROUP": "ours", "PATH": str(folder), **variables}
    return subprocess.run(["/bin/sh"], input=script, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("label", "setting"), [(EKS, "max=3"), (AKS, "max=3"), ("alpha.eksctl.io/nodegroup-name", "max=3")]
)
@pytest.mark.parametrize(("desired_size", "code"), [(3, 0), (5, 1)])
def test_the_script_does_not_shrink_a_group_that_has_grown(tmp_path, label, setting, desired_size, code):
    cluster = grouped(WORK, label, None)
    for node in cluster.of("Node"):
        node.setdefault("spec", {})["providerID"] = "aws:///a/i-0"
    written(tmp_path, cluster, f"nodepool/work:{setting}")
    result = run_script(tmp_path, desired_size)
    assert result.returncode == code
    assert ("update" in result.stdout) == (code == 0), result.stdout


@pytest.mark.parametrize(
    ("setting", "side", "desired_size", "sizes"),
    [
        ("min=3", "patches", 2, "minSize=3,desiredSize=3"),
        ("min=3", "patches", 5, "minSize=3"),
        ("min=0", "undo", 0, "minSize=2,desiredSize=2"),
        ("min=0", "undo", 4, "minSize=2"),
    ],
)
def test_a_higher_minimum_on_eks_follows_the_size_that_the_group_has_then(tmp_path, setting, side, desired_size, sizes):
    """EKS refuses a minimum above the desired size, and a group shrinks once its minimum is lower."""
    written(tmp_path, grouped(WORK, EKS, None), f"nodepool/work:{setting}")
    result = run_script(tmp_path, desired_size, side=side)
    assert (result.returncode, result.stdout.split()[-1:]) == (0, [sizes])


def test_an_undo_frees_a_drained_group_before_it_takes_room_from_another(tmp_path):
    written(tmp_path, grouped([("old", 1, 1, 6), *WORK], AKS, None), "nodepool/old:max=0", "nodepool/work:max=9")
    result = run_script(tmp_path, desired_size=7, side="undo", KUBE_CONTEXT="live")
    assert result.returncode == 1
    assert "uncordon" in result.stdout


def test_the_total_limits_of_a_removed_gke_pool_are_not_lost(tmp_path):
    written(tmp_path, grouped([("old", 1, 1, 6), *WORK], GKE, None), "nodepool/old:max=0")
    assert run_script(tmp_path, total="totalMaxNodeCount: 9", KUBE_CONTEXT="live").stdout.startswith("totalMax")
    assert "--total-max-nodes" in (tmp_path / "undo/proposed/node-groups.sh").read_text()


def test_a_group_is_drained_last_and_only_in_a_named_context(tmp_path):
    written(tmp_path, grouped([("old", 1, 1, 1), *WORK], EKS, None), "nodepool/old:max=0", "nodepool/work:max=9")
    assert run_script(tmp_path).stdout == ""
    resize, _, _, drain, delete = run_script(tmp_path, KUBE_CONTEXT="live").stdout.splitlines()
    assert "maxSize=9" in resize
    assert f"--context live --selector {EKS}=old" in drain
    assert "delete-nodegroup" in delete


@pytest.mark.parametrize(
    ("label", "stop", "resume"),
    [
        (EKS, "minSize=4,maxSize=4", "minSize=1,maxSize=6"),
        (GKE, "--no-enable-autoscaling", "--enable-autoscaling --min-nodes 1 --max-nodes 6"),
        (AKS, "--disable-cluster-autoscaler", "--enable-cluster-autoscaler --min-count 1 --max-count 6"),
    ],
)
def test_no_removed_group_can_take_a_node_or_a_pod_once_one_is_drained(tmp_path, label, stop, resume):
    written(tmp_path, grouped([("old-a", 1, 1, 6), ("old-b", 1, 1, 6), *WORK], label, None), "nodepool/old-*:max=0")
    result = run_script(tmp_path, desired_size=4, KUBE_CONTEXT="live")
    calls = list(filter(None, result.stdout.splitlines()))
    assert result.returncode == 0
    for call, word in zip(calls, [stop, stop, "cordon", "cordon", *["drain", "delete"] * 2], strict=True):
        assert word in call
    undone = run_script(tmp_path, side="undo", KUBE_CONTEXT="live").stdout
    assert (undone.count(resume), undone.count("uncordon")) == (2, 2)


def test_an_empty_eks_group_keeps_the_smallest_maximum_that_eks_takes(tmp_path):
    written(tmp_path, grouped([("old", 1, 0, 6), *WORK], EKS, None), "nodepool/old:max=0")
    assert "minSize=0,maxSize=1" in run_script(tmp_path, desired_size=0, KUBE_CONTEXT="live").stdout


@pytest.mark.parametrize(
    ("label", "flags", "sets"),
    [
        (EKS, None, ["nodepool/*:max=0"]),
        (EKS, None, ["nodepool/old:max=0", "nodepool/work:instanceTypes=m6a.xlarge"]),
        (EKS, ["--nodes=1:6:old"], ["nodepool/old:max=0"]),
        (GKE, [], ["nodepool/old:max=0"]),
    ],
    ids=["the last groups", "room that is made by hand", "a flag", "the cluster's own autoscaler"],
)
def test_nothing_is_drained_while_a_manual_step_is_open(tmp_path, label, flags, sets):
    assert written(tmp_path, grouped([("old", 1, 1, 6), *WORK], label, flags), *sets).warnings
    result = run_script(tmp_path, KUBE_CONTEXT="live")
    assert result.returncode == 1
    assert result.stdout == ""
    assert "not complete" in result.stderr


@pytest.mark.parametrize(("total", "code"), [("", 0), ("9", 1)])
def test_bounds_per_zone_are_not_mixed_with_a_gke_pool_s_total_limits(tmp_path, total, code):
    written(tmp_path, regional(1, 3), "nodepool/users:max=8")
    result = run_script(tmp_path, total=total)
    assert result.returncode == code
    assert ("--max-nodes 8" in result.stdout) == (not code), result.stdout
    assert ("--total-max-nodes" in result.stderr) == bool(code)


def test_every_zone_of_a_regional_pool_counts_for_its_new_maximum(tmp_path):
    assert "does not shrink users" in written(tmp_path, regional(1, 3), "nodepool/users:max=2").warnings[0]


def test_a_script_that_only_describes_the_change_fails(tmp_path):
    written(tmp_path, grouped(WORK, EKS, None), "nodepool/work:instanceTypes=m6a.xlarge")
    result = run_script(tmp_path)
    assert result.returncode == 1
    assert "not complete" in result.stderr


@pytest.mark.parametrize("label", [EKS, GKE, AKS])
@pytest.mark.parametrize(("setting", "step"), [("max=8", "--nodes=2:8:work"), ("max=0", "--nodes flag")])
def test_a_change_of_bounds_that_a_flag_sets_is_marked_incomplete(tmp_path, label, setting, step):
    """The autoscaler ignores the cloud's bounds of such a group, so no command makes the change."""
    proposal = written(tmp_path, grouped(WORK, label, ["--nodes=2:5:work"]), f"nodepool/work:{setting}")
    assert any(step in warning for warning in proposal.warnings)
    assert run_script(tmp_path, KUBE_CONTEXT="live").returncode == 1


@pytest.mark.parametrize(("label", "is_complete"), [(EKS, True), (GKE, False), (AKS, False)])
def test_a_provider_s_autoscaler_is_not_configured_beside_the_cluster_s_own(tmp_path, label, is_complete):
    """The CLI of Azure refuses that, and that of Google would start a second autoscaler."""
    proposal = written(tmp_path, grouped(WORK, label), "nodepool/work:max=8")
    script = (tmp_path / "patches/proposed/node-groups.sh").read_text()
    assert (not proposal.warnings, "not complete" not in script, "update" in script) == (is_complete,) * 3


def test_names_stay_text_in_the_shell():
    name = "a b'; echo $(echo c)"
    script = script_of([Note("one\necho two"), command("printf %s/%s", name, CLUSTER)])
    with_name = subprocess.run(["/bin/sh"], input=script, env={"CLUSTER": "x y"}, capture_output=True, check=True)
    without = subprocess.run(["/bin/sh"], input=script, env={}, capture_output=True, check=False)
    assert with_name.stdout.decode() == f"{name}/x y"
    assert without.stdout == b""
    assert b"CLUSTER" in without.stderr


def without_autoscaler():
    cluster = grouped([("work", 4, 0, 0)], EKS, None)
    cluster.items.remove(*cluster.of("ConfigMap"))
    return cluster


@pytest.mark.parametrize(("key", "is_explained"), [("size", False), ("max", True), ("min", True)])
def test_a_bound_of_a_group_without_an_autoscaler_says_how_it_was_read(tmp_path, key, is_explained):
    warnings = written(tmp_path, without_autoscaler(), f"nodegroup/work:{key}=6").warnings
    assert any("was read as the group's size" in warning for warning in warnings) == is_explained
    assert "desiredSize=6" in (tmp_path / "patches/proposed/node-groups.sh").read_text()


@pytest.mark.parametrize(
    ("size", "today", "update"),
    [
        (6, (1, 10, 4), "minSize=1,maxSize=10,desiredSize=6"),
        ("+2", (4, 4, 4), "minSize=4,maxSize=6,desiredSize=6"),
        (3, (4, 4, 4), None),
    ],
)
def test_a_size_on_eks_keeps_the_bounds_that_allow_it(tmp_path, size, today, update):
    """A script that stops has changed nothing."""
    written(tmp_path, without_autoscaler(), f"nodegroup/work:size={size}")
    answers = "*minSize\\ *) echo {};; *maxSize\\ *) echo {};; *desiredSize\\ *) echo {};;".format(*today)
    aws = f'aws() {{ case "$*" in *update-*) echo "$*";; {answers} esac; }}\n'
    script = (tmp_path / "patches/proposed/node-groups.sh").read_text()
    result = subprocess.run(
        ["/bin/sh"], input=aws + script, env={"CLUSTER": "c"}, capture_output=True, text=True, check=False
    )
    assert result.stdout.split()[-1:] == ([update] if update else [])
    assert result.returncode == (0 if update else 1)


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ("wrok:instanceTypes=m5.large", "did you mean nodepool/work? (to add a node group"),
        ("work:size=3", "an autoscaler sets the size"),
        ("work:taints=a=b:NoSchedule", "a new group also takes"),
        ("work:kubelet.maxPods=0", "from 1 to"),
        ("work:kubelet.kubeReserved.cpu=lots", "kubelet.kubeReserved.cpu"),
        ("work:spec.kubelet.evictionHard.memory.available=soon", "percentage such as 5%"),
        ("new:instanceTypes=m5.large new:max=0", "a maximum of at least 1"),
        ("new:instanceTypes=m5.large new:max=1 new:min=2", "above the maximum"),
        ("New_1:instanceTypes=m5.large New_1:max=1", "lower-case letters"),
        ("new:instanceTypes=m5.large new:max=1 new:taints=gpu", "must be a taint"),
        ("new:instanceTypes=m5.large new:max=1 new:labels=a=b/c", "labels"),
    ],
)
def test_a_wrong_setting_of_a_group_is_refused(tmp_path, settings, words):
    with pytest.raises(InputError) as error:
        written(tmp_path, grouped(WORK, EKS, None), *(f"nodegroup/{setting}" for setting in settings.split()))
    assert words in str(error.value)


@pytest.mark.parametrize(
    ("settings", "later", "undone"),
    [
        ("work:min=1", [("work", 2, 1, 5)], {"work": {"min": 2}}),
        (
            "new:instanceTypes=m5.xlarge new:max=3 new:labels=a=b",
            [*WORK, ("new", 1, 0, 3)],
            {"new": {"instanceType": "", "max": 0}},
        ),
    ],
)
def test_an_undo_that_is_a_script_can_be_planned(tmp_path, settings, later, undone):
    written(tmp_path, grouped(WORK, EKS, None), *(f"nodegroup/{setting}" for setting in settings.split()))
    proposal, change = proposed(grouped(later, EKS, None).items, patches=[str(tmp_path / "undo/proposed")])
    assert change.group_edits["groups"] == undone
    assert proposal.undone.never_applied == ()
