"""The results say how to change a node group or the Cluster Autoscaler, and how to change it back."""

import subprocess

import pytest
import yaml

from stowplan_autoscaling.edits.groups.steps import CLUSTER, Note, command, script_of
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.loading.pools.autoscaler_flags import check_new_flags
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions, default_flags
from support.edits import proposed
from support.priced_clusters import AKS, EKS, GKE, grouped

WORK = [("work", 2, 2, 5)]


def written(folder, cluster, *sets):
    proposal, _ = proposed(cluster.items, sets=sets)
    proposal.write_patches(str(folder))
    return proposal


@pytest.mark.parametrize(
    ("label", "argument", "change", "undo"),
    [
        (EKS, "nodepool/work:min=1", "--scaling-config minSize=1\n", "--scaling-config minSize=2"),
        (EKS, "nodepool/work:min=+1", "minSize=3,desiredSize=3\n", "minSize=2\n"),
        (EKS, "nodepool/work:max=0", 'delete-nodegroup --cluster-name "$CLUSTER" --nodegroup-name work', "Create the"),
        (GKE, "nodepool/work:max=9", "--enable-autoscaling --min-nodes 2 --max-nodes 9", "--max-nodes 5"),
        (GKE, "nodepool/work:instanceTypes=n2-standard-4", "--machine-type n2-standard-4", "--machine-type m5.xlarge"),
        (AKS, "nodepool/work:min=0", "--update-cluster-autoscaler --min-count 0 --max-count 5", "--min-count 2"),
        (AKS, "autoscaler/default:unneededTime=1h", "-profile scale-down-unneeded-time=60m", "unneeded-time=10m"),
        (AKS, "autoscaler/default:expander=least-waste", "expander=least-waste", "expander=random"),
    ],
)
def test_each_provider_gets_its_own_command(tmp_path, label, argument, change, undo):
    assert written(tmp_path, grouped(WORK, label, None), argument).warnings == []
    assert change in (tmp_path / "patches/proposed/node-groups.sh").read_text()
    assert undo in (tmp_path / "undo/proposed/node-groups.sh").read_text()


@pytest.mark.parametrize(
    ("label", "argument", "warning"),
    [
        (GKE, "autoscaler/default:threshold=0.7", "GKE does not offer --scale-down-utilization-threshold"),
        (AKS, "autoscaler/default:expander=price", "AKS does not offer --expander=price"),
        (AKS, "autoscaler/default:unneededTime=90s", "AKS does not offer --scale-down-unneeded-time=90s"),
        (EKS, "nodepool/work:capacityType=spot", "EKS needs a new node group"),
    ],
)
def test_the_answer_says_what_a_provider_does_not_offer(tmp_path, label, argument, warning):
    assert warning in written(tmp_path, grouped(WORK, label, None), argument).warnings[0]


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


def run_script(folder, desired_size=2, **variables):
    """Run the script with shell functions in place of aws and kubectl. They print their arguments."""
    mocks = f"""
        aws() {{ case $2 in describe-*) echo {desired_size};; *) echo "$@";; esac; }}
        kubectl() {{ echo "$@"; }}
    """
    script = mocks + (folder / "patches/proposed/node-groups.sh").read_text()
    environment = {"CLUSTER": "prod", "PATH": str(folder), **variables}
    return subprocess.run(["/bin/sh"], input=script, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(("label", "setting"), [(EKS, "min=3"), ("alpha.eksctl.io/nodegroup-name", "max=3")])
@pytest.mark.parametrize(("desired_size", "code"), [(3, 0), (5, 1)])
def test_the_script_does_not_shrink_a_group_that_has_grown(tmp_path, label, setting, desired_size, code):
    cluster = grouped(WORK, label, None)
    for node in cluster.of("Node"):
        node.setdefault("spec", {})["providerID"] = "aws:///a/i-0"
    written(tmp_path, cluster, f"nodepool/work:{setting}")
    result = run_script(tmp_path, desired_size)
    assert (result.returncode, "update-" in result.stdout) == (code, code == 0)


def test_a_group_is_drained_last_and_only_in_a_named_context(tmp_path):
    written(tmp_path, grouped([("old", 1, 1, 1), *WORK], EKS, None), "nodepool/old:max=0", "nodepool/work:max=9")
    assert run_script(tmp_path).stdout == ""
    resize, drain, delete = run_script(tmp_path, KUBE_CONTEXT="live").stdout.splitlines()
    assert "maxSize=9" in resize
    assert f"--context live --selector {EKS}=old" in drain
    assert "delete-nodegroup" in delete


def test_a_script_that_only_describes_the_change_fails(tmp_path):
    written(tmp_path, grouped(WORK, EKS, None), "nodepool/work:instanceTypes=m6a.xlarge")
    result = run_script(tmp_path)
    assert (result.returncode, "not complete" in result.stderr) == (1, True)


@pytest.mark.parametrize("label", [EKS, GKE, AKS])
@pytest.mark.parametrize(("setting", "step"), [("max=8", "--nodes=2:8:work"), ("max=0", "--nodes flag")])
def test_a_change_of_bounds_that_a_flag_sets_is_marked_incomplete(tmp_path, label, setting, step):
    """The autoscaler ignores the cloud's bounds of such a group, so no command makes the change."""
    proposal = written(tmp_path, grouped(WORK, label, ["--nodes=2:5:work"]), f"nodepool/work:{setting}")
    assert any(step in warning for warning in proposal.warnings)
    assert (tmp_path / "patches/proposed/node-groups.sh").read_text().endswith("exit 1\n")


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
    assert (without.stdout, b"CLUSTER" in without.stderr) == (b"", True)
