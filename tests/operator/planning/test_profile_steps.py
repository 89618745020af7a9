"""The next step of a planned profile names what to apply, who runs it and how pods reach it. Its commands work."""

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest
import yaml

from support.commands import invoke
from support.drill_clusters import Cluster
from support.landing_clusters import packed_gpus
from support.priced_clusters import plan

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

PACK_GPUS = "--set=scheduler/default:pack=nvidia.com/gpu"


@pytest.fixture(autouse=True)
def short_paths(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def step_of(cluster, *options):
    return plan(Path(), cluster, "-q", "--quick", *options).partition("Next: ")[2].partition(" The results are")[0]


def followed(step):
    """Run the command that ends a step, and return the step of its answer."""
    convert, file, again = re.fullmatch(r".* stowplan (profile convert .*) > (\S+) && stowplan (.*)", step).groups()
    Path(file).write_text(invoke(*shlex.split(convert)).stdout)
    return " ".join(invoke(*shlex.split(again), "--seeds=1", "-j1", "--no-report").stdout.split()).split("Next: ")[1]


@pytest.mark.parametrize("is_file", [False, True])
def test_a_change_of_the_default_scheduler_leads_to_a_profile_and_its_routing(is_file):
    cluster, configuration = packed_gpus()
    file = Path("out/patches/proposed/scheduler_default-scheduler.yaml")
    if is_file:
        file = Path("scheduler.json")
        file.write_text(json.dumps(configuration))
    step = step_of(cluster, f"--file={file}" if is_file else PACK_GPUS)
    assert f"put the profile of {file} into the configuration of kube-scheduler (--config). Stowplan's" in step
    second = followed(step)
    assert "apply out/pack.yaml." in second
    assert re.search(r"Only Stowplan's operator.* set schedulerName: pack in the pod templates of shop", second)
    assert file.exists(), "the command must work a second time"


def test_the_providers_setting_comes_first_and_names_the_written_file():
    cluster, _ = packed_gpus()
    for node in cluster.of("Node"):
        node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "main"
    step = step_of(cluster, "--set=scheduler/default:scoring=MostAllocated")
    convert = re.search(r"setting of EKS. `stowplan (.*?)`.* as a SchedulerProfile", step)[1]
    assert "MostAllocated" in invoke(*shlex.split(convert)).stdout


def test_a_second_schedulers_configuration_is_not_given_to_kubectl():
    cluster, configuration = packed_gpus()
    configuration["profiles"][0]["schedulerName"] = "dense"
    file = Path("dense.yaml")
    file.write_text(yaml.safe_dump(configuration))
    step = step_of(cluster, "-f", file)
    convert = re.search(r"the scheduler that runs it.*`stowplan (.*?)`.* set schedulerName: dense", step)[1]
    assert yaml.safe_load(invoke(*shlex.split(convert)).stdout)["kind"] == "SchedulerProfile"


def test_a_profile_beside_other_edits_is_applied_first(repository):
    file = shutil.copy(repository / "examples/profiles/spread.yaml", "spread.yaml")
    options = "-f", file, "--scheduler-for=shop", "--set=deploy/web:replicas=3"
    step = step_of(Cluster(3).deployment("web", 2, cpu="100m"), *options)
    assert re.search(r"apply spread.yaml, and then the patches .* operator.* templates of shop", step)


def test_a_profile_that_the_change_routes_by_a_label_is_not_called_unused(repository):
    cluster = Cluster(3).deployment("web", 2, cpu="100m")
    metadata = {"name": "shop", "labels": {"stowplan.io/profile": "pack"}}
    (web,) = cluster.of("Deployment")
    objects = [{"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}, web]
    Path("change.yaml").write_text(yaml.safe_dump_all(objects))
    text = plan(Path(), cluster, "--quick", "-f", "change.yaml", "-f", repository / "examples/profiles/pack.yaml")
    assert "Namespace shop" in text
    assert "takes only the pods that name it" not in text
