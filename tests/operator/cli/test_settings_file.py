"""The user's settings file gives each context its defaults."""

from pathlib import Path

import pytest

from stowplan_operator.cli.options.settings import announce_settings
from stowplan_operator.cli.plan import INPUT_NAMES
from stowplan_operator.cli.printed_commands import PrintedCommands
from support.commands import command_context, invoke
from support.kubeconfigs import write_kubeconfig

URL = "https://metrics.invalid"
SETTINGS = f"""
contexts:
  prod:
    prometheus-url: {URL}
    prometheus-token-file: ~/token
    prometheus-header: 'Key: hunter2'
    cluster-label: [cluster=prod]
    prices: prod.csv
  staging:
    prices: staging.csv
"""


@pytest.fixture(autouse=True)
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("STOWPLAN_CONFIG", "XDG_CONFIG_HOME", "STOWPLAN_PROMETHEUS_URL", "STOWPLAN_PROMETHEUS_TOKEN"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", write_kubeconfig("config", prod="prod", staging="staging"))
    path = tmp_path / ".config/stowplan/config.yaml"
    path.parent.mkdir(parents=True)
    path.write_text(SETTINGS)
    return path


def options_of(command):
    name, *arguments = command.split()
    return command_context(name, arguments).params


@pytest.mark.parametrize(
    "command", ["plan", "tune", "drill", "snapshot a", "check -f a", f"plan --prometheus-url {URL}"]
)
def test_the_current_context_gets_its_prometheus(command, tmp_path):
    options = options_of(command)
    assert (options["prometheus_url"], options["headers"]) == (URL, ("Key: hunter2",))
    assert options["prometheus_token_file"] == str(tmp_path / "token")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_from_windows_is_read(file, encoding):
    file.write_text(SETTINGS, encoding=encoding, newline="\r\n")
    assert options_of("plan")["labels"] == {"cluster": "prod"}


def test_only_the_context_that_is_asked_about_counts(file):
    for arguments in ("--context staging", "--snapshot a --context=staging"):
        assert options_of(f"plan {arguments}")["prices"] == str(file.with_name("staging.csv"))
    for arguments in ("--example", "--snapshot a", "--context other"):
        assert options_of(f"plan {arguments}")["prices"] is None


def test_the_file_may_end_in_yml(file):
    file.rename(file.with_suffix(".yml"))
    assert options_of("plan")["prometheus_url"] == URL


@pytest.mark.parametrize(("name", "has_notice"), [("production", True), ("staging", False)])
def test_a_name_that_matches_no_context_gets_a_notice(file, capsys, name, has_notice):
    file.write_text(f"contexts: {{{name}: {{prices: a.csv}}}}")
    announce_settings(command_context("plan", []))
    assert (f'no settings for prod, and "{name}" is no context' in capsys.readouterr().err) == has_notice


def test_options_and_variables_win(monkeypatch):
    assert options_of("plan --prices own.csv")["prices"] == "own.csv"
    assert options_of("plan --prometheus-user me")["prometheus_token_file"] is None
    monkeypatch.setenv("STOWPLAN_PROMETHEUS_TOKEN", "own")
    assert options_of("plan")["prometheus_token_file"] is None


@pytest.mark.parametrize(
    ("arguments", "variable"),
    [("--prometheus-url https://b.invalid", ""), ("--prometheus-service a/b:80", ""), ("", "https://b.invalid")],
)
def test_credentials_go_to_no_other_server(arguments, variable, monkeypatch):
    monkeypatch.setenv("STOWPLAN_PROMETHEUS_URL", variable)
    options = options_of(f"plan {arguments}")
    assert options["prometheus_url"] != URL
    assert (options["prometheus_token_file"], options["headers"]) == (None, ())


@pytest.mark.parametrize("folder", ["", "."])
def test_the_working_folder_is_not_read(folder, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", folder)
    Path("stowplan").mkdir()
    Path("stowplan/config.yaml").write_text("contexts: {}")
    assert options_of("plan")["prometheus_url"] == URL


def test_one_line_names_the_file_and_no_command_repeats_its_credentials(file, capsys):
    ctx = command_context("plan", [])
    commands = PrintedCommands(ctx, INPUT_NAMES)
    commands.inputs(ctx.params)
    assert capsys.readouterr().err == f"stowplan: using the settings for prod in {file}\n"
    assert commands.source_options("tune") == ["--context", "prod", "--kubeconfig", "config"]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("prod: {}", 'unknown key "prod"; allowed are: contexts'),
        ("contexts: [prod]", "contexts: must be a mapping"),
        ("contexts: {prod: {price: a}}", 'contexts.prod: unknown key "price"; allowed are: prometheus-url,'),
        ("contexts: {prod: {prices: [a]}}", "contexts.prod.prices: must be a string"),
        ("contexts: {prod: {cluster-label: a}}", 'contexts.prod.cluster-label: "a" is not LABEL=VALUE'),
        ("contexts: {prod: {prometheus-header: [Key: a]}}", "contexts.prod.prometheus-header: must be a list of"),
        ("contexts: {prod: {prometheus-header: 'Key: a'}}", "contexts.prod: must name one server"),
        ("contexts: {a: {prometheus-timeout: 120}}", "contexts.a.prometheus-timeout: must be a duration with a unit"),
        ("contexts: {", "not valid YAML"),
    ],
)
def test_a_mistake_is_named_and_leaves_the_help(file, text, error):
    file.write_text(text)
    assert f"{file}: {error}" in invoke("plan", code=2).stderr
    assert "Usage" in invoke("plan", "--help").stdout


@pytest.mark.parametrize("command", ["plan", "tune", "drill", "snapshot"])
def test_a_repeated_snapshot_is_refused(command):
    assert "Put the files into one folder" in invoke(command, "--snapshot", "a", "--snapshot=b", code=2).stderr
