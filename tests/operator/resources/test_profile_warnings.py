"""Settings that are valid, and cannot do what they seem to."""

import json
import re

import pytest
import yaml
from click.testing import CliRunner

from stowplan_operator.cli import cli
from stowplan_operator.cli.profile import profile as profile_command
from stowplan_operator.handlers.profiles.compiling import ProfileCompiler
from stowplan_operator.planning.proposal.scheduler_documents import documents_in

PACKS = "scoringStrategy: {type: MostAllocated}"
WEIGHT = "plugins: {score: {enabled: [{name: NodeResourcesFit, weight: 10}]}}"
NO_SPREAD = "pluginConfig: [{name: PodTopologySpread, args: {defaultingType: List}}]"


def profile(*lines):
    spec = {"schedulerName": "pack", **yaml.safe_load("\n".join(lines))}
    return {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"name": "p"}, "spec": spec}


def warnings_of(value):
    result = CliRunner().invoke(profile_command, ["lint", "-", "-o", "json"], input=json.dumps(value))
    assert result.exit_code == 0, result.output
    return json.loads(result.stdout).get("warnings", [])


@pytest.mark.parametrize(
    ("lines", "field", "cure"),
    [
        ([PACKS], "scoringStrategy", WEIGHT),
        ([PACKS], "scoringStrategy", NO_SPREAD),
        ([PACKS, "plugins: {score: {disabled: [{name: '*'}]}}"], "scoringStrategy", WEIGHT),
        (["scoringStrategy: {type: LeastAllocated, resources: [{name: CPU}]}"], "resources[0].name", "name: cpu"),
        (["scoringStrategy: {type: LeastAllocated, resources: [{name: mem}]}"], "resources[0].name", "name: memory"),
        (["plugins: {score: {disabled: [{name: ImageLocalty}]}}"], "disabled[0].name", "name: ImageLocality"),
    ],
)
def test_lint_plan_and_the_status_give_the_same_warning(lines, field, cure):
    value = profile(*lines)
    (warning,) = warnings_of(value)
    assert warning["field"].endswith(field)
    assert f"`{cure}`" in warning["message"]
    text = f"{warning['field']}: {warning['message']}"
    assert ProfileCompiler().compile(value["spec"]).warnings == text
    # In a plan, the runs decide whether packing is outweighed.
    assert documents_in(value, "p.yaml", {})[0].warnings == (() if lines == [PACKS] else (f"p.yaml: {text}",))


@pytest.mark.parametrize(
    "lines",
    [
        [PACKS, WEIGHT],
        [PACKS, "plugins: {score: {disabled: [{name: '*'}], enabled: [{name: NodeResourcesFit}]}}"],
        ["scoringStrategy: {type: LeastAllocated, resources: [{name: nvidia.com/gpu}, {name: hugepages-2Mi}]}"],
    ],
)
def test_a_setting_that_acts_has_no_warning(lines):
    assert warnings_of(profile(*lines)) == []


def test_the_status_shows_a_score_without_its_pre_score():
    spec = profile("plugins: {preScore: {disabled: [{name: TaintToleration}]}}")["spec"]
    assert "{preScore: {enabled: [{name: TaintToleration}]}}" in ProfileCompiler().compile(spec).warnings


@pytest.mark.parametrize(
    ("lines", "names", "cores", "nodes"),
    [
        ([PACKS], [""], 4, 6),
        ([PACKS, WEIGHT], [""], 4, 1),
        ([PACKS, WEIGHT], [""], 8, 6),
        ([PACKS, WEIGHT, NO_SPREAD], [""], 8, 1),
        ([PACKS, WEIGHT], ["pack"], 4, 1),
        ([PACKS, WEIGHT], ["pack", ""], 4, 6),
    ],
)
def test_simulate_takes_a_scheduler_profile_and_the_advised_weight_packs(tmp_path, lines, names, cores, nodes):
    objects = []
    for name in "abcdef":
        metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
        status = {"allocatable": {"cpu": str(cores), "memory": f"{4 * cores}Gi", "pods": "110"}}
        objects.append({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status})
    for name in names:
        labels, resources = {"app": f"web{name}"}, {"requests": {"cpu": "400m", "memory": "1600Mi"}}
        pod = {"schedulerName": name, "containers": [{"name": "web", "image": "web", "resources": resources}]}
        template = {"metadata": {"labels": labels}, "spec": pod}
        spec = {"replicas": 6, "selector": {"matchLabels": labels}, "template": template}
        objects.append(
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": f"web{name}"}, "spec": spec}
        )
    (tmp_path / "pack.json").write_text(json.dumps(profile(*lines)))
    arguments = ["-", "-c", str(tmp_path / "pack.json"), "-o", "json"]
    result = CliRunner().invoke(cli, ["simulate", *arguments], input=yaml.safe_dump_all(objects))
    (column,) = json.loads(result.stdout)["configurations"]
    assert (column["pods"]["placed"], column["nodes"]["inUse"]) == (6 * len(names), nodes)


def profiles_in(value):
    if isinstance(value, dict) and value.get("kind") in {"SchedulerProfile", "KubeSchedulerConfiguration"}:
        yield value
    elif isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield from profiles_in(part)


def test_a_profile_of_the_examples_or_the_manual_has_no_warning_or_says_why(repository):
    texts = []
    for path in [repository / "README.md", *repository.glob("docs/**/*.*"), *repository.glob("examples/**/*.*")]:
        if path.suffix == ".yaml":
            texts.append((path, path.read_text()))
        elif path.suffix == ".md":
            texts += [(path, block) for block in re.findall(r"(?ms)^```yaml\n(.*?)^```", path.read_text())]
    checked, warned = 0, []
    for path, text in texts:
        if re.search("kind: (SchedulerProfile|KubeScheduler)", text) and "lint warns" not in text:
            for value in profiles_in(list(yaml.safe_load_all(text))):
                checked += 1
                output = CliRunner().invoke(profile_command, ["lint", "-"], input=json.dumps(value)).stdout
                warned += [f"{path}: {line}" for line in output.splitlines() if line.startswith("warning")]
    assert checked > 15
    assert not warned, "\n".join(warned)
