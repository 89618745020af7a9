"""A page has the terminal's next step and the text of its patches, and no secret."""

import json
import re
import shlex
import shutil
from html import unescape
from pathlib import Path

import pytest

from stowplan_autoscaling.base.text.blocks import Answer, Paragraph
from stowplan_autoscaling.questions.answer.patch_texts import MOST_LINES, read_patches
from stowplan_autoscaling.questions.report.answer import answer_section
from stowplan_operator.cli.given_manifests import read_manifests
from stowplan_operator.cli.plan import INPUT_NAMES
from stowplan_operator.cli.printed_commands import PrintedCommands, without_servers
from support.commands import command_context, invoke
from support.drill_clusters import Cluster
from support.eks_dump import workload

from .conftest import HOSTILE, Written
from .opened_pages import NARROW, opened

SNAPSHOT = ("--snapshot", "cluster.json", "--no-prometheus", "-j1", "--seeds=1", "--results", "out")


@pytest.fixture
def cluster(monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-kubeconfig"))
    monkeypatch.chdir(tmp_path)
    Cluster().deployment("login", 1).deployment("web", 3).write(tmp_path)


def commands_in(text):
    return [line.strip() for line in text.splitlines() if line.strip().startswith(("stowplan ", "kubectl "))]


def page_commands():
    return [unescape(text) for text in re.findall(r'class="command">(.*?)</code>', Path("out/report.html").read_text())]


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_a_drill_has_its_command_and_its_patches_on_a_phone_and_on_paper(browser, tmp_path):
    printed = invoke("drill", "upgrade", *SNAPSHOT).stdout
    patch = Path("out/patches/deployment_shop_login.yaml").read_text()
    written = Written(None, tmp_path / "out", tmp_path / "out/report.html")
    with opened(browser, written, width=NARROW, unfold=False, permissions=["clipboard-read"]) as watched:
        page = watched.page
        command = page.locator("code.command:visible").last.inner_text()
        assert command == commands_in(printed)[-1]
        page.locator(".patches").get_by_role("button", name="Copy").first.click()
        assert page.evaluate("navigator.clipboard.readText()").strip() == patch.strip()
        assert page.evaluate("document.documentElement.scrollWidth") == NARROW
        page.emulate_media(media="print")
        assert page.locator(".patches pre:visible").count() == 2
    assert "passed" in invoke(*shlex.split(command)[1:], "-j1", "--results=again").stdout
    assert "<code>deployment_shop_login.yaml</code>" in Path("again/report.html").read_text()


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_the_commands_of_findings_are_the_terminals_with_a_placeholder_for_the_context(repository):
    shutil.copy(repository / "examples/bookshop/generated.stowplan", "shop.stowplan")
    arguments = ["--snapshot", "shop.stowplan", "--context", "me@prod", "--quick", "-j1", "--results", "out"]
    command = commands_in(invoke("plan", *arguments).stdout)[0]
    edits = command.partition(" --set ")[2]
    assert "--context me@prod" in command
    assert page_commands()[0] == f"stowplan plan --context CONTEXT --snapshot shop.stowplan --quick --set {edits}"
    assert "me@prod" not in Path("out/report.html").read_text()


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_a_change_has_the_text_of_its_files_but_no_secret_of_theirs():
    secret = workload("Deployment", "web", 4)
    secret["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "DB_PASSWORD", "value": "hunter2"}]
    Path("change").mkdir()
    Path("change/web.json").write_text(json.dumps(secret))
    Path("change/login.yaml").write_text(f"# hunter2\n{json.dumps(workload('Deployment', 'login', 2))}")
    invoke("plan", *SNAPSHOT, "-f", "change", "--set", "deploy/login:replicas=5")
    page = Path("out/report.html").read_text()
    assert "hunter2" not in page
    assert all(text in page for text in ("<code>login.yaml</code>", "leaves out 1 file", "replicas: 5"))


@pytest.mark.parametrize(
    "text",
    [
        "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {url: hunter2}}",
        "{apiVersion: example.com/v1, kind: Database, metadata: {name: db}, spec: {values: {a: hunter2}}}",
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, annotations: {note: hunter2}}}",
        "{kind: Deployment, metadata: {name: web}, spec: {template: {spec: {containers: [{args: [hunter2]}]}}}}",
        "[{op: add, path: /spec/template/spec/containers/0/args, value: [hunter2]}]",
        "password: hunter2",
    ],
)
def test_a_file_with_a_value_that_a_snapshot_would_not_keep_is_left_out(tmp_path, text):
    (tmp_path / "change.yaml").write_text(text)
    assert read_manifests(str(tmp_path))[1:] == ({}, 1)


@pytest.mark.parametrize(
    ("typed", "shared"),
    [
        ("--example --prices book.csv", "--example --prices book.csv"),
        ("--context me@prod --kubeconfig /home/me/config --history 6h", "--context CONTEXT --history 6h"),
        (
            "--snapshot dump.json --prometheus-url https://metrics.example/hunter2 --prometheus-user hunter2",
            "--snapshot dump.json --prometheus-url ... --prometheus-user ...",
        ),
        ("--prometheus-header X-Scope-OrgID:hunter2", "--prometheus-header ..."),
    ],
)
def test_a_command_on_a_page_names_files_but_no_server_and_no_context(typed, shared):
    commands = PrintedCommands(command_context("plan", typed.split()), INPUT_NAMES)
    assert commands.for_page().source_options("plan") == shared.split()


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_a_change_that_does_harm_has_no_patch_to_copy():
    printed = invoke("plan", *SNAPSHOT, "--set", "deploy/web:replicas=60").stdout
    assert printed.startswith("Harm: ")
    assert Path("out/patches/proposed").is_dir()
    assert "<code>patches/proposed</code>" not in Path("out/report.html").read_text()


def test_a_command_on_a_page_names_no_allowed_host():
    words = ["--allow-url-http", "--allow-url-host", "ranker.internal", "--seeds", "4"]
    assert without_servers(words) == ["--allow-url-http", "--allow-url-host", "...", "--seeds", "4"]


def test_many_patches_are_folded_and_cut_at_a_stated_limit(tmp_path):
    (tmp_path / "patches").mkdir()
    for number in range(30):
        (tmp_path / f"patches/{number:02}.yaml").write_text(f"# {HOSTILE}\n" * (MOST_LINES // 20))
    step = Paragraph("Next: plan again.", command="stowplan plan --prometheus-url ...")
    page = answer_section("verdict", Answer("plan", [step], patches=[read_patches(tmp_path, "patches")]))
    assert '<details class="patches"><summary>The text of <code>patches</code> (30 files)' in page
    assert (page.count("<pre>"), page.count("<script")) == (20, 0)
    assert "leaves out 10 files. It shows at most 2,000 lines" in page
    assert "Replace each ... with your own value" in page
