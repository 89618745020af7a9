"""A printed command reaches the cluster that was asked about."""

import os
from pathlib import Path

import pytest

from stowplan_autoscaling.cosim.results.report import FixEdit
from stowplan_autoscaling.questions.answer.repeating import set_options_beside
from stowplan_operator.api.connection import load_connection
from stowplan_operator.api.contexts import server_digest
from stowplan_operator.cli.example import RECORDING, example_directory
from stowplan_operator.cli.plan import INPUT_NAMES
from stowplan_operator.cli.printed_commands import PrintedCommands
from stowplan_operator.sources.recording import Contents, Recording, anonymized, write_recording
from support.commands import command_context, invoke
from support.drill_clusters import Cluster
from support.kubeconfigs import write_kubeconfig


@pytest.fixture(autouse=True)
def laptop(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", write_kubeconfig("config", prod="prod", admin="prod", staging="staging"))


def commands_of(arguments):
    ctx = command_context("plan", arguments.split())
    commands = PrintedCommands(ctx, INPUT_NAMES)
    commands.inputs(ctx.params)
    return commands


def kept_recording(host, *, anonymize=False):
    example = Recording(str(example_directory() / RECORDING))
    contents = Contents(
        taken=example.taken,
        objects=[],
        listing=example.listing(),
        histories=[example.latest([])],
        usage=None,
        server_digest=server_digest(f"https://{host}.invalid/"),
    )
    with Path("kept.stowplan").open("wb") as file:
        write_recording(anonymized(contents) if anonymize else contents, file)
    return "kept.stowplan"


def test_commands_name_the_context_that_was_current():
    commands = commands_of("")
    write_kubeconfig("config", staging="staging", prod="prod")
    assert commands.kubectl_options() == ["--context", "prod", "--kubeconfig", "config"]
    assert commands.source_options("drill") == commands.kubectl_options()


def test_the_first_kubeconfig_sets_the_current_context_as_for_kubectl(monkeypatch):
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(["missing", write_kubeconfig("first", dev="dev"), "config"]))
    assert commands_of("").kubectl_options() == ["--context", "dev"]
    assert load_connection().context == "dev"


@pytest.mark.parametrize(
    ("host", "given", "context"),
    [
        ("staging", "", "staging"),
        ("staging", "--context prod", "staging"),
        ("prod", "", "CONTEXT"),
        ("prod", "--context admin", "admin"),
        ("other", "", "CONTEXT"),
        ("other", "--context prod", "prod"),
    ],
)
def test_a_recording_gets_the_one_context_of_its_server(host, given, context):
    assert commands_of(f"--snapshot {kept_recording(host)} {given}").kubectl_options()[:2] == ["--context", context]


def test_a_recording_does_not_get_the_prices_of_another_context(monkeypatch):
    Path("settings.yaml").write_text("contexts: {prod: {prices: prod.csv}, staging: {prices: staging.csv}}")
    monkeypatch.setenv("STOWPLAN_CONFIG", "settings.yaml")
    recording = kept_recording("staging")
    refused = invoke("plan", "--snapshot", recording, "--context", "prod", code=2)
    assert "the settings for prod do not fit it. Name staging, or leave out --context" in refused.stderr
    for harmless in ("", "--context staging", "--context prod --prices own.csv"):
        assert commands_of(f"--snapshot {recording} {harmless}").context == "staging"


def test_an_anonymized_recording_does_not_identify_its_server():
    assert Recording(kept_recording("staging", anonymize=True)).server_digest == ""


def test_the_kept_recording_is_named_only_for_commands_that_it_can_answer():
    cluster, tenant = "--context staging --kubeconfig config", "--prometheus-header X-Scope-OrgID:shop"
    commands = commands_of(f"--context staging --history 10m {tenant} --prices p.csv")
    assert commands.keep(kept_recording("staging"))
    assert " ".join(commands.source_options("plan")) == f"--snapshot kept.stowplan {cluster} --prices p.csv"
    assert " ".join(commands.source_options("tune")) == f"{cluster} {tenant} --prices p.csv"
    assert " ".join(commands_of("--snapshot kept.stowplan").source_options("tune")) == cluster


def test_tune_gets_a_place_for_the_prometheus_that_a_dump_lacks():
    options = commands_of("--snapshot dump.json --no-prometheus").source_options("tune")
    assert options == ["--snapshot", "dump.json", "--prometheus-url", "URL"]


def test_a_dump_is_patched_by_one_plain_command_with_a_placeholder():
    Cluster().deployment("web", 3).write(Path())
    question = "plan --snapshot cluster.json --set deploy/web:replicas=4 --quick -j1 --seeds 1 --no-report"
    result = invoke(*question.split(), "--results", "my plan")
    assert "the whole cluster runs, because" in result.stderr
    lines = result.stdout.splitlines()
    start, name = "kubectl patch deployment.apps web -n shop --type strategic --patch-file", "deployment_shop_web.yaml"
    assert f"{start} 'my plan/patches/proposed/{name}' --context CONTEXT" in lines
    assert Path("my plan/undo/proposed", name).read_text().startswith(f"# {start} {name} --context CONTEXT\n")


@pytest.mark.parametrize(
    ("edited", "given", "kept"),
    [
        ("spec.template.spec.containers[app].resources.requests.cpu", ["cpu", "cpuLimit"], ["cpuLimit"]),
        ("spec.template.spec.initContainers[init].resources.requests.cpu", ["cpu"], ["cpu"]),
        ("memoryLimit@app", ["limits.memory"], []),
        ("memoryLimit@app", ["memoryLimit@proxy"], ["memoryLimit@proxy"]),
        ("memory@sidecar", ["memory", "memory@sidecar"], ["memory"]),
        ("replicas", ["spec.replicas"], []),
    ],
)
def test_a_corrected_set_replaces_the_one_that_it_corrects(edited, given, kept):
    edit = FixEdit(object="Deployment shop/web", key=edited, value="2")
    words = set_options_beside([edit], [f"deploy/web:{key}=1" for key in given])
    assert words[1::2] == [f"deploy/web:{key}=1" for key in kept]
