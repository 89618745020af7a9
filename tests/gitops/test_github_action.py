"""The action's script with the real `stowplan`, and a stand-in for `gh` that keeps comments in a file."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from support.programs import program
from support.pull_requests import workload

GH = """
import json, os, subprocess, sys
arguments, path = sys.argv[2:], os.environ["COMMENTS"]
value = lambda flag: arguments[arguments.index(flag) + 1]
host = os.environ.get("GH_HOST", "github.com")
assert f"https://{host}" == os.environ["GITHUB_SERVER_URL"]
assert ("GH_ENTERPRISE_TOKEN" in os.environ) == (host == "git.example")
comments = json.load(open(path))
if os.environ["GH_TOKEN"] == "read-only" and "--method" in arguments:
    sys.exit("HTTP 403")
if arguments[0] == "graphql":
    sys.exit(print("github-actions[bot]"))
if arguments == ["--paginate", "repos/o/r/issues/7/events"]:
    sys.exit(subprocess.run(["cat", "events.json"]).returncode)
if arguments == ["repos/o/r/pulls/7"]:
    sys.exit(subprocess.run(["cat", "pull.json"]).returncode)
if "--method" not in arguments:
    assert arguments[:2] == ["--paginate", "repos/o/r/issues/7/comments"]
    sys.exit(subprocess.run([os.environ["JQ"], "-r", value("--jq"), path]).returncode)
body, endpoint = open(value("--field").removeprefix("body=@")).read(), value(value("--method"))
assert len(body) <= 65_536
if value("--method") == "POST":
    assert endpoint == "repos/o/r/issues/7/comments"
    comments.append({"id": len(comments), "user": {"login": "github-actions[bot]"}, "body": body})
else:
    comments[int(endpoint.removeprefix("repos/o/r/issues/comments/"))]["body"] = body
json.dump(comments, open(path, "w"))
"""
CLUSTER = """
apiVersion: v1
kind: Node
metadata: {name: n0}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}}
"""
CHART = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: db}, spec: {replicas: %d}}"
OTHERS = [
    {"id": 0, "user": {"login": "a-person"}, "body": "<!-- stowplan:plan --> quoted by a person"},
    {"id": 1, "user": {"login": "github-actions[bot]"}, "body": "<!-- stowplan:plan-b -->"},
]


@pytest.fixture
def action(repository, tmp_path):
    folder = repository / "deploy/github-action"
    definition = yaml.safe_load((folder / "action.yml").read_text())
    (step,) = (each for each in definition["runs"]["steps"] if each.get("id") == "plan")
    files = {"gh": f"#!{sys.executable}{GH}", "cluster.yaml": CLUSTER, "comments.json": json.dumps(OTHERS)}
    for name, text in (files | {"old one.yaml": CHART % 6, "new one.yaml": CHART % 40}).items():
        (tmp_path / name).write_text(text)
    (tmp_path / "gh").chmod(0o755)
    (tmp_path / "events.json").write_text("[]")

    def run(server="git.example", stowplan=None, labels=(), present=None, added=None, sha="a", **inputs):
        event = {"pull_request": {"labels": [{"name": name} for name in labels], "head": {"sha": sha}}}
        if added:
            event |= {"action": "labeled", "label": {"name": added}}
        (tmp_path / "EVENT_PATH").write_text(json.dumps(event))
        (tmp_path / "pull.json").write_text(json.dumps(present or event["pull_request"]))
        given = {name: each.get("default") for name, each in definition["inputs"].items()}
        given |= {"token": "t", "args": "--snapshot=cluster.yaml\n--seeds=1\n--jobs=1\n--no-report\n", **inputs}
        values = {f"${{{{ inputs.{name} }}}}": value for name, value in given.items()}
        environment = {
            **os.environ,
            **{name: values.get(text, "") for name, text in step["env"].items()},
            **{f"GITHUB_{name}": str(tmp_path / name) for name in ("OUTPUT", "STEP_SUMMARY", "EVENT_PATH")},
            "GITHUB_ACTION_PATH": str(folder),
            "GITHUB_SERVER_URL": f"https://{server}",
            "GITHUB_REPOSITORY": "o/r",
            "GITHUB_RUN_ID": "1",
            "RUNNER_TEMP": str(tmp_path),
            "PULL_REQUEST": "7",
            "STOWPLAN": str(stowplan or Path(sys.executable).with_name("stowplan")),
            "COMMENTS": str(tmp_path / "comments.json"),
            "JQ": program("jq"),
            "PATH": os.pathsep.join([str(tmp_path), str(Path(program("jq")).parent), os.environ["PATH"]]),
        }
        command = ["bash", "-c", step["run"]]
        done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
        comments = json.loads((tmp_path / "comments.json").read_text())
        assert comments[:2] == OTHERS
        return done, [each["body"] for each in comments[2:]]

    return run


@pytest.mark.slow
def test_one_comment_follows_the_pull_request_and_the_exit_code_is_the_plan_s(action, tmp_path):
    done, (comment,) = action(files="new one.yaml", base="old one.yaml")
    assert done.returncode == 3, done.stderr
    assert "Not evaluated" in comment, done.stderr
    assert "fails the check" in comment, done.stderr
    assert (tmp_path / "STEP_SUMMARY").read_text() == comment
    assert Path((tmp_path / "OUTPUT").read_text().strip().removeprefix("results="), "comparison.json").exists()
    done, comments = action(files="old one.yaml", base="old one.yaml", token="read-only", results="kept here")
    assert (tmp_path / "kept here/comparison.json").exists()
    assert done.returncode == 0, done.stderr
    assert comments == [comment], done.stderr
    assert "::warning::" in done.stdout, done.stderr
    assert "Nothing changes" in (tmp_path / "STEP_SUMMARY").read_text()
    done, (comment,) = action(files="absent.yaml")
    assert done.returncode == 2
    assert "There is no answer" in comment
    (tmp_path / "broken.yaml").write_text("kind: A\nkind: B\n")
    done, (comment,) = action(files="broken.yaml")
    assert done.returncode == 2
    assert "occurs twice" in comment


LABEL = '`ok` "$(touch ran)" <b>@team %s'


@pytest.fixture
def push(action, tmp_path):
    """Return a function that runs the action on a pull request, as the example workflow does."""

    def run(*, has_gap=False, labels=(), added=None, **edit):
        (tmp_path / "cluster.yaml").write_text(f"{CLUSTER}---\n{json.dumps(workload())}")
        (tmp_path / "old.yaml").write_text(f"---\n{CHART % 6}\n---\n{json.dumps(workload())}")
        (tmp_path / "new.yaml").write_text(
            f"---\n{CHART % (40 if has_gap else 6)}\n---\n{json.dumps(workload(**edit))}"
        )
        inputs = {"fail-on": "harm, not-evaluated", "accept-label": LABEL, "quiet": "true"}
        done, comments = action(files="new.yaml", base="old.yaml", labels=labels, added=added, **inputs)
        return done.returncode, comments

    return run


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "has_gap", "code"), [("64", True, 3), ("1", True, 0), ("64", False, 3)])
def test_the_label_accepts_a_gap_and_no_harm(push, cpu, has_gap, code):
    returned, (comment,) = push(cpu=cpu, has_gap=has_gap, labels=["bug", LABEL.upper()], added=LABEL.upper())
    assert (returned, "fails the check" in comment) == (code, code == 3)
    assert ("HelmRelease db" in comment.partition("Accepted without evaluation")[2]) == has_gap


@pytest.mark.slow
def test_a_harmless_push_only_updates_the_comment_of_a_blocked_one(push, tmp_path):
    assert push(image="app:2") == (0, [])
    assert "No harm found" in (tmp_path / "STEP_SUMMARY").read_text()
    code, (comment,) = push(has_gap=True, labels=["ok"])
    assert (code, f"pull request:\n\n    {LABEL}\n\n" in comment, (tmp_path / "ran").exists()) == (3, True, False)
    code, (comment,) = push(image="app:2")
    assert (code, "No harm found" in comment, "fails the check" in comment) == (0, True, False)


@pytest.mark.parametrize(("word", "bearing"), [("No harm found", "capacity"), ("Caution", "release")])
def test_a_quiet_action_comments_on_capacity_and_on_a_caution(action, tmp_path, word, bearing):
    stored = {"candidates": [{"outcome": {"word": word}}], "review": {"diffs": {"proposed": [{"bearing": bearing}]}}}
    (tmp_path / "comparison.json").write_text(json.dumps(stored))
    assert len(action(stowplan="true", files="new.yaml", results=".", quiet="true")[1]) == 1


@pytest.mark.parametrize(
    "inputs",
    [
        {"files": " \n"},
        {"files": "new one.yaml", "name": 'a"b'},
        {"files": "new one.yaml", "quick": "yes"},
        {"files": "new one.yaml", "quiet": "yes"},
    ],
)
def test_unusable_inputs_fail_before_anything_runs(action, inputs):
    done, comments = action(**inputs)
    assert (done.returncode, comments, done.stdout.startswith("::error::")) == (2, [], True)


@pytest.mark.parametrize(("inputs", "is_quick"), [({}, True), ({"quick": "false"}, False)])
def test_quick_is_passed_on_unless_it_is_turned_off(action, tmp_path, inputs, is_quick):
    echo = tmp_path / "echo"
    echo.write_text('#!/bin/sh\necho "$@"')
    echo.chmod(0o755)
    _, (comment,) = action(stowplan=echo, files="new one.yaml", **inputs)
    assert ("--quick" in comment) == is_quick


def test_by_default_a_higher_cost_is_no_reason_to_fail(action, tmp_path):
    echo = tmp_path / "echo"
    echo.write_text('#!/bin/sh\necho "$@"')
    echo.chmod(0o755)
    _, (comment,) = action(stowplan=echo, files="new one.yaml")
    assert "--fail-on=harm,not-evaluated --quick " in comment


@pytest.mark.parametrize(("server", "uploads"), [("github.com", True), ("a.ghe.com", True), ("git.example", False)])
def test_the_cost_limit_is_passed_on_and_the_comment_goes_to_the_workflow_s_server(action, tmp_path, server, uploads):
    echo = tmp_path / "echo"
    echo.write_text('#!/bin/sh\necho "$@"; exit 3')
    (tmp_path / "comparison.json").write_text('{"failedGate": {"costObjections": [{"text": "costs 9% more"}]}}')
    echo.chmod(0o755)
    done, (comment,) = action(
        server, echo, files="new.yaml", results=".", **{"fail-on": "harm", "max-cost-increase": "5%"}
    )
    assert done.returncode == 3
    assert "--fail-on=harm --max-cost-increase=5% " in comment
    assert "not within max-cost-increase" in comment
    assert ("upload=true" in (tmp_path / "OUTPUT").read_text()) == uploads


class PullRequest:
    """A pull request whose plan has a gap for each of some workloads. Each step returns the job's exit code."""

    def __init__(self, action, folder):
        self.action, self.folder, self.labels, self.token, self.reason = action, folder, [], "t", "a gap"
        (folder / "plan").write_text("#!/bin/sh\ncat answer.md; exit 3")
        (folder / "plan").chmod(0o755)
        (folder / "answer.md").write_text("Not evaluated\n")

    def push(self, *workloads, **event):
        gaps = [
            {"code": "usage-unknown", "reason": self.reason, "workloads": [name], "candidates": ["proposed"]}
            for name in workloads
        ]
        stored = {"failedGate": {"conditions": ["not-evaluated"]}, "coverage": {"gaps": gaps}}
        (self.folder / "comparison.json").write_text(json.dumps(stored))
        return self.run(**event)

    def set_label(self):
        self.labels = ["ok"]
        with (self.folder / "events.json").open("a") as pages:
            json.dump([{"id": pages.tell(), "event": "labeled", "label": {"name": "OK"}}], pages)

    def label(self):
        self.set_label()
        return self.run(added="ok")

    def run(self, **event):
        inputs = {"files": "new.yaml", "results": ".", "token": self.token, "accept-label": "ok"}
        done, self.comments = self.action(stowplan=self.folder / "plan", labels=self.labels, **inputs, **event)
        return done.returncode


@pytest.fixture
def pull(action, tmp_path):
    return PullRequest(action, tmp_path)


@pytest.mark.slow
def test_the_label_accepts_the_shown_gaps_and_a_new_one_needs_it_again(pull):
    assert (pull.push("web", "db"), pull.label()) == (3, 0)
    pull.reason = "other words"
    assert (pull.push("web"), pull.push("db", "web"), pull.push("web", "cart")) == (0, 0, 3)
    assert "add it again" in pull.comments[0]
    assert pull.run(added="ok") == 3, "a repeated run of the label's event"
    assert pull.label() == 0
    assert pull.run(present={"labels": [], "head": {"sha": "a"}}, added="ok") == 3, "the label was removed since"


@pytest.mark.slow
def test_a_push_that_overtakes_the_label_s_run_gets_only_what_was_shown(pull):
    pull.push("web")
    pull.set_label()
    assert (pull.push("web", "cart"), pull.run(added="ok"), pull.push("web")) == (3, 3, 0)


@pytest.mark.slow
@pytest.mark.parametrize("token", ["read-only", ""])
def test_without_a_comment_the_label_accepts_only_its_commit(pull, token):
    pull.token = token
    assert (pull.push("web"), pull.label(), pull.run(added="ok"), pull.push("web", sha="b")) == (3, 0, 0, 3)
    assert pull.run(added="bug", sha="b") == 3


@pytest.mark.slow
def test_the_comment_of_another_bot_accepts_nothing(pull, tmp_path):
    assert (pull.push("web"), pull.label()) == (3, 0)
    comments = tmp_path / "comments.json"
    *others, own = json.loads(comments.read_text())
    comments.write_text(json.dumps([*others, own | {"user": {"login": "other[bot]", "type": "Bot"}}]))
    assert (pull.push("web"), pull.push("web")) == (3, 3)
    assert pull.comments[0] == own["body"]


@pytest.mark.slow
@pytest.mark.parametrize("count", [1001, 100])
def test_a_long_answer_with_many_accepted_gaps_is_cut_to_fit(pull, tmp_path, count):
    (tmp_path / "answer.md").write_text(("x" * 998 + "\n\n") * 60)
    pull.reason = "y" * 600
    assert (pull.push(*map(str, range(count))), pull.label()) == (3, 0)
    assert "Accepted without evaluation" in pull.comments[0]
    assert "The rest of the answer is in the job summary" in pull.comments[0]
    assert (tmp_path / "STEP_SUMMARY").read_text().count("x" * 998) == 120


@pytest.mark.slow
def test_an_unsimulated_object_is_a_gap_even_if_the_reason_only_counts_it(action, tmp_path):
    def code(*names, **event):
        for file, replicas in (("old.yaml", 6), ("new.yaml", 40)):
            (tmp_path / file).write_text("".join(f"---\n{CHART.replace('db', name) % replicas}\n" for name in names))
        return action(files="new.yaml", base="old.yaml", labels=["ok"], **{"accept-label": "ok"}, **event)[0].returncode

    assert (code("a", "b", "c", added="ok"), code("b", "c"), code("a", "b", "d")) == (0, 0, 3)


def test_a_run_that_was_overtaken_writes_no_comment(action, tmp_path):
    change = {"head": {"sha": "newer"}}
    plan = tmp_path / "plan"
    plan.write_text(f"#!/bin/sh\necho '{json.dumps(change)}' >pull.json; exit 3")
    plan.chmod(0o755)
    done, comments = action(stowplan=plan, files="new.yaml", **{"accept-label": "ok"})
    assert (done.returncode, comments) == (3, [])


@pytest.mark.parametrize("file", ["action.yml", "adopt/action.yml"])
@pytest.mark.parametrize("inherited", [[], ["/own"]])
def test_each_step_lets_its_python_find_libpython(repository, tmp_path, file, inherited):
    for name in ("install.sh", "plan.sh", "adopt/adopt.sh"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text('#!/bin/sh\necho "$LD_LIBRARY_PATH"\n')
        (tmp_path / name).chmod(0o755)
    values = {"${{ steps.python.outputs.python-path }}": f"{tmp_path}/x64/bin/python"}
    folder = (tmp_path / file).parent
    runner = {"RUNNER_TEMP": str(tmp_path), "GITHUB_ACTION_PATH": str(folder), "LD_LIBRARY_PATH": "".join(inherited)}
    seen = []
    for step in yaml.safe_load((repository / "deploy/github-action" / file).read_text())["runs"]["steps"]:
        own = {name: values.get(text, "") for name, text in step.get("env", {}).items()}
        command = ["bash", "-ec", step.get("run", "")]
        seen += subprocess.check_output(command, env=os.environ | runner | own, text=True).splitlines()
    assert seen == [":".join([f"{tmp_path}/x64/lib", *inherited])] * 2


def test_the_installer_downloads_nothing_without_a_hash_and_leaves_the_workspace(repository, tmp_path):
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\necho "$PWD $*" >>{tmp_path}/calls\n[ -d bin ] || (mkdir bin && cp "$0" bin/uv)\n')
    python.chmod(0o755)
    runner = {"PYTHON": str(python), "RUNNER_TEMP": str(tmp_path)}
    script = repository / "deploy/github-action/install.sh"
    subprocess.run(["bash", script], env=os.environ | runner, cwd=repository, check=True)
    calls = [line.split() for line in (tmp_path / "calls").read_text().splitlines()]
    assert all(call[0].startswith(str(tmp_path)) for call in calls)
    installs = [call for call in calls if "install" in call]
    assert ["--require-hashes" in call or "--no-index" in call for call in installs] == [True] * 3
    lists = [Path(word).read_text() for call in installs for word in call if word.endswith("requirements.txt")]
    assert [("--hash=sha256:" in text, "://" in text) for text in lists] == [(True, False)] * 3
    assert lists[0].startswith("uv==")
