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
if arguments[0] == "user" or os.environ["GH_TOKEN"] == "read-only" and "--method" in arguments:
    sys.exit("HTTP 403")
if arguments == ["repos/o/r/pulls/7"]:
    sys.exit(subprocess.run(["cat", "pull.json"]).returncode)
if "--method" not in arguments:
    assert arguments[:2] == ["--paginate", "repos/o/r/issues/7/comments"]
    sys.exit(subprocess.run([os.environ["JQ"], "-r", value("--jq"), path]).returncode)
body, endpoint = open(value("--field").removeprefix("body=@")).read(), value(value("--method"))
if value("--method") == "POST":
    assert endpoint == "repos/o/r/issues/7/comments"
    comments.append({"id": len(comments), "user": {"type": "Bot"}, "body": body})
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
    {"id": 0, "user": {"type": "User"}, "body": "<!-- stowplan:plan --> quoted by a person"},
    {"id": 1, "user": {"type": "Bot"}, "body": "<!-- stowplan:plan-b -->"},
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

    def run(server="git.example", stowplan=None, labels=(), present=None, **inputs):
        event = {"pull_request": {"labels": [{"name": name} for name in labels]}}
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

    def run(*, has_gap=False, labels=(), **edit):
        (tmp_path / "cluster.yaml").write_text(f"{CLUSTER}---\n{json.dumps(workload())}")
        (tmp_path / "old.yaml").write_text(f"---\n{CHART % 6}\n---\n{json.dumps(workload())}")
        (tmp_path / "new.yaml").write_text(
            f"---\n{CHART % (40 if has_gap else 6)}\n---\n{json.dumps(workload(**edit))}"
        )
        inputs = {"fail-on": "harm, not-evaluated", "accept-label": LABEL, "quiet": "true"}
        done, comments = action(files="new.yaml", base="old.yaml", labels=labels, **inputs)
        return done.returncode, comments

    return run


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "has_gap", "code"), [("64", True, 3), ("1", True, 0), ("64", False, 3)])
def test_the_label_accepts_a_gap_and_no_harm(push, cpu, has_gap, code):
    returned, (comment,) = push(cpu=cpu, has_gap=has_gap, labels=["bug", LABEL.upper()])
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


@pytest.mark.parametrize(("inputs", "is_quick"), [({}, False), ({"quick": "true"}, True)])
def test_quick_is_passed_on_only_if_it_is_set(action, tmp_path, inputs, is_quick):
    echo = tmp_path / "echo"
    echo.write_text('#!/bin/sh\necho "$@"')
    echo.chmod(0o755)
    _, (comment,) = action(stowplan=echo, files="new one.yaml", **inputs)
    assert ("--quick" in comment) == is_quick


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


@pytest.mark.parametrize(
    ("of_event", "present", "token", "is_accepted"),
    [([], [{"name": "ok"}], "t", True), (["ok"], [], "t", False), (["ok"], [], "", True)],
)
def test_a_repeated_run_reads_the_present_labels(action, tmp_path, of_event, present, token, is_accepted):
    inputs = {"files": "new.yaml", "token": token, "accept-label": "ok"}
    action(stowplan="echo", labels=of_event, present={"labels": present}, **inputs)
    assert ("not-evaluated" not in (tmp_path / "STEP_SUMMARY").read_text()) == is_accepted


@pytest.mark.parametrize("change", [{"head": {"sha": "newer"}}, {"labels": [{"name": "ok"}]}])
def test_a_run_that_was_overtaken_writes_no_comment(action, tmp_path, change):
    plan = tmp_path / "plan"
    plan.write_text(f"#!/bin/sh\necho '{json.dumps(change)}' >pull.json; exit 3")
    plan.chmod(0o755)
    done, comments = action(stowplan=plan, files="new.yaml", **{"accept-label": "ok"})
    assert (done.returncode, comments) == (3, [])


@pytest.mark.parametrize("file", ["action.yml", "adopt/action.yml"])
@pytest.mark.parametrize("inherited", [[], ["/own"]])
def test_each_step_lets_its_python_find_libpython(repository, tmp_path, file, inherited):
    for name in ("x64/bin/python", "stowplan/bin/pip", "plan.sh", "adopt.sh"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text('#!/bin/sh\necho "$LD_LIBRARY_PATH"\n')
        (tmp_path / name).chmod(0o755)
    values = {"${{ steps.python.outputs.python-path }}": f"{tmp_path}/x64/bin/python"}
    runner = {"RUNNER_TEMP": str(tmp_path), "GITHUB_ACTION_PATH": str(tmp_path), "LD_LIBRARY_PATH": "".join(inherited)}
    seen = []
    for step in yaml.safe_load((repository / "deploy/github-action" / file).read_text())["runs"]["steps"]:
        own = {name: values.get(text, "") for name, text in step.get("env", {}).items()}
        command = ["bash", "-ec", step.get("run", "")]
        seen += subprocess.check_output(command, env=os.environ | runner | own, text=True).splitlines()
    assert seen == [":".join([f"{tmp_path}/x64/lib", *inherited])] * 3
