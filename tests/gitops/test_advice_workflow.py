"""The scheduled workflow's script, with a local Git remote and a stand-in for `gh`."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from gitops.helm import DEPLOY, REPOSITORY
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.questions.patches.component import components_of
from stowplan_autoscaling.questions.patches.fields import with_field
from stowplan_autoscaling.questions.patches.folders import replace_components
from stowplan_autoscaling.questions.patches.helm_releases import releases_file
from support.programs import program
from support.tuning import deployment

pytestmark = pytest.mark.slow

ACTION = DEPLOY / "github-action/adopt"
BRANCH = "stowplan/advice"
HELM_LABELS = {"app.kubernetes.io/managed-by": "Helm", "chart": "cart-1.0.0"}
GH = """
import json, os, sys
endpoint, arguments, path = sys.argv[2], sys.argv[3:], os.environ["PULLS"]
pulls, method = json.load(open(path)), arguments[arguments.index("--method") + 1]
fields = dict(value.split("=", 1) for flag, value in zip(arguments, arguments[1:]) if flag.endswith("field"))
if "body" in fields:
    fields["body"] = open(fields["body"].removeprefix("@")).read()
if method == "GET":
    assert (endpoint, fields) == ("repos/o/r/pulls", {"state": "open", "base": "main", "head": "o:stowplan/advice"})
    print(*(number for number, pull in enumerate(pulls) if pull["state"] == "open"))
elif method == "POST":
    assert (endpoint, fields["base"], fields["head"]) == ("repos/o/r/pulls", "main", "stowplan/advice")
    pulls.append({"state": "open", **fields})
else:
    pulls[int(endpoint.removeprefix("repos/o/r/pulls/"))].update(fields)
json.dump(pulls, open(path, "w"))
"""
# The advice comes from a folder, and is really merged. The check's answer is given.
STOWPLAN = """
import os, shutil, sys
from pathlib import Path
options = dict(word.split("=", 1) for word in sys.argv if "=" in word)
if sys.argv[1] == "plan":
    print("The check.", open(options["--base"]).read(), "becomes", open(options["--file"]).read())
    print("Arguments:", *sys.argv[2:])
    sys.exit(int(os.environ["CHECK"]))
from stowplan_autoscaling.questions.patches.component import Components
from stowplan_autoscaling.questions.patches.folders import files_of
from stowplan_operator.cli.merge_into import checked_targets, log_merge, merge_advice
assert sys.argv[1:3] == ["report", "nightly"] and "--min-history" not in options
shutil.copytree(os.environ["ADVICE"], options["--results"])
advice = Components(*(files_of(Path(options["--results"], name)) for name in ("patches", "undo")))
targets = [word.partition("=")[2] for word in sys.argv if word.startswith("--merge-into=")]
log_merge(merge_advice(advice, checked_targets({"merge_into": targets}, None), options["--save-edited"]), details=True)
"""


class Remote:
    """A repository with an overlay and an adopted component. Each run of the workflow gets a new shallow clone."""

    def __init__(self, root, manifests):
        self.root, self.bare, self.clones = root, root / "remote.git", 0
        self.environment = {**os.environ, "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_SYSTEM": os.devnull}
        self.git("init", "--bare", "--initial-branch=main")
        for name, text in (("gh", GH), ("stand-in", STOWPLAN)):
            (root / name).write_text(f"#!{sys.executable}{text}")
            (root / name).chmod(0o755)
        (root / "pulls.json").write_text("[]")
        component = {"apiVersion": "kustomize.config.k8s.io/v1alpha1", "kind": "Component", "patches": []}
        files = {
            "prod/apps.yaml": yaml.safe_dump_all(manifests),
            "prod/kustomization.yaml": "resources: [apps.yaml]\ncomponents: [advice]\n",
            "prod/advice/kustomization.yaml": yaml.safe_dump(component),
        }
        self.commit(files, "main")

    def git(self, *arguments, cwd=None):
        self.bare.mkdir(exist_ok=True)
        command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.invalid", *map(str, arguments)]
        return subprocess.run(
            command, cwd=cwd or self.bare, env=self.environment, capture_output=True, text=True, check=True
        ).stdout

    def clone(self, *options):
        self.clones += 1
        folder = self.root / f"clone-{self.clones}"
        self.git("clone", "--depth=1", *options, self.bare.as_uri(), folder)
        return folder

    def commit(self, files, branch):
        folder = self.clone(*([] if branch == "main" else ["--branch", branch]))
        for name, text in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        for command in (["add", "."], ["commit", "-m", "Edit"], ["push", "origin", f"HEAD:refs/heads/{branch}"]):
            self.git(*command, cwd=folder)

    def night(self, environment, **inputs):
        """Run the action's step, and return its result and all pull requests."""
        action = yaml.safe_load((ACTION / "action.yml").read_text())
        given = {name: entry.get("default") for name, entry in action["inputs"].items()}
        given |= {"token": "t", "overlay": "prod", "folder": "prod/advice", **inputs}
        values = {f"${{{{ inputs.{name} }}}}": value for name, value in given.items()}
        step = action["runs"]["steps"][-1]
        programs = [str(Path(program(name)).parent) for name in ("kubectl", "helm")]
        environment = {
            **self.environment,
            **{name: values.get(text, "") for name, text in step["env"].items()},
            "GITHUB_STEP_SUMMARY": str(self.root / "summary"),
            "GITHUB_ACTION_PATH": str(ACTION),
            "GITHUB_SERVER_URL": "https://git.example",
            "GITHUB_REPOSITORY": "o/r",
            "GITHUB_RUN_ID": "1",
            "RUNNER_TEMP": str(self.root),
            "KUBECONFIG": os.devnull,
            "PULLS": str(self.root / "pulls.json"),
            "PATH": os.pathsep.join([str(self.root), *programs, os.environ["PATH"]]),
            **environment,
        }
        done = subprocess.run(
            ["bash", "-c", step["run"]], cwd=self.clone(), env=environment, capture_output=True, text=True, check=False
        )
        return done, json.loads((self.root / "pulls.json").read_text())

    def review(self, check=0, name="web", inputs=(), **requests):
        """Run a night whose review advises these requests, and return the exit code and the states of the pulls."""
        advice = self.root / f"advice-{self.clones}"
        advice.mkdir()
        if requests:
            edits = [ObjectEdit("", deployment(own), deployment(own, **requests)) for own in name.split()]
            components = components_of(edits, [], [])
            components.undo.update(releases_file([with_field(edits[-1].old, ("metadata", "labels"), HELM_LABELS)], ""))
            components.patches["README.md"] = b"Saves 280 USD.\n"
            replace_components(str(advice), {"": components})
        environment = {"STOWPLAN": str(self.root / "stand-in"), "ADVICE": str(advice), "CHECK": str(check)}
        done, pulls = self.night(environment, review="nightly", **dict(inputs))
        sys.stdout.write(done.stdout + done.stderr)
        return done.returncode, [pull["state"] for pull in pulls]

    def proposed(self):
        patch = yaml.safe_load(self.git("show", f"{BRANCH}:prod/advice/deployment_shop_web.yaml"))
        return patch["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]

    def tip(self):
        return self.git("rev-parse", BRANCH).strip()


def test_one_pull_request_follows_the_advice(tmp_path):
    remote = Remote(tmp_path, [deployment("web")])
    assert remote.review(name="elsewhere", cpu="1m") == (0, [])
    assert remote.review(cpu="200m") == (0, ["open"])
    first = remote.tip()
    remote.commit({"README.md": "Unrelated"}, "main")
    assert (remote.review(cpu="200m"), remote.tip()) == ((0, ["open"]), first)
    assert (remote.review(cpu="1m", check=3), remote.tip()) == ((3, ["open"]), first)
    assert (remote.review(cpu="300m"), remote.proposed()) == ((0, ["open"]), {"cpu": "300m"})

    remote.git("update-ref", "refs/heads/main", remote.tip())
    (tmp_path / "pulls.json").write_text('[{"state": "closed"}]')
    assert remote.review(memory="2Gi") == (0, ["closed", "open"])
    assert remote.proposed() == {"cpu": "300m", "memory": "2Gi"}
    assert remote.review() == (0, ["closed", "closed"])

    remote.commit({"prod/advice/note.txt": "Mine"}, BRANCH)
    mine = remote.tip()
    assert (remote.review(memory="3Gi"), remote.tip()) == ((2, ["closed", "closed"]), mine)
    (tmp_path / "pulls.json").write_text('[{"state": "open"}]')
    assert (remote.review(memory="3Gi"), remote.tip()) == ((0, ["open"]), mine)


def test_the_check_has_arguments_of_its_own(tmp_path):
    remote = Remote(tmp_path, [deployment("web")])
    assert remote.review(cpu="200m", inputs={"check-args": "--min-history=3d\n--no-peak"}) == (0, ["open"])
    assert "--min-history=3d --no-peak" in (tmp_path / "summary").read_text()


@pytest.mark.parametrize("overlay", ["prod", "plain"])
def test_the_advice_edits_the_users_own_file_and_only_the_check_states_a_saving(tmp_path, overlay):
    remote = Remote(tmp_path, [deployment("web")])
    remote.commit({"plain/apps.yaml": "\ufeff" + yaml.safe_dump(deployment("web"))}, "main")
    assert remote.review(inputs={"overlay": overlay, "folder": ""}, cpu="200m") == (0, ["open"])
    assert remote.git("diff", "--numstat", "main", BRANCH, "--", "*.yaml").split() == ["1", "1", f"{overlay}/apps.yaml"]
    (pull,) = json.loads((tmp_path / "pulls.json").read_text())
    old, _, new = pull["body"].partition("becomes")
    assert "name: web" in old
    assert "cpu: 200m" not in old
    assert "cpu: 200m" in new
    assert f"-> 200m ({overlay}/apps.yaml:" in new
    assert "Saves" not in pull["body"]
    assert "\ufeff" not in pull["body"]


def test_one_pull_request_edits_an_overlay_and_a_values_file(tmp_path):
    remote = Remote(tmp_path, [deployment("web")])
    chart = {
        "cart/Chart.yaml": "apiVersion: v2\nname: cart\nversion: 1.0.0\n",
        "cart/templates/cart.yaml": yaml.safe_dump(deployment("cart", cpu="CPU")).replace("CPU", "{{ .Values.cpu }}"),
        "cart/values-prod.yaml": "cpu: 500m\n",
    }
    remote.commit(chart, "main")
    inputs = {"overlay": "prod\ncart/values-prod.yaml\n", "folder": ""}
    assert remote.review(name="web cart", inputs=inputs, cpu="200m") == (0, ["open"])
    changed = ["cart/.values-prod.stowplan-merged", "cart/values-prod.yaml", "prod/.stowplan-merged", "prod/apps.yaml"]
    assert remote.git("diff", "--name-only", "main", BRANCH).split() == changed
    (pull,) = json.loads((tmp_path / "pulls.json").read_text())
    assert pull["body"].partition("becomes")[2].count("cpu: 200m") == 2


def test_a_component_among_the_overlays_is_not_proposed_without_a_check(tmp_path, capsys):
    remote = Remote(tmp_path, [deployment("web")])
    assert remote.review(inputs={"overlay": "prod/advice", "folder": ""}, cpu="200m") == (2, [])
    assert "name it in the input folder" in capsys.readouterr().out


@pytest.mark.parametrize(
    "inputs", [{"branch": "main"}, {"branch": "a..b"}, {"folder": "absent"}, {"overlay": "prod\nx"}]
)
def test_unusable_inputs_fail_before_anything_runs(tmp_path, inputs):
    done, pulls = Remote(tmp_path, [deployment("web")]).night({}, **inputs)
    assert (done.returncode, pulls, done.stdout.startswith("::error::")) == (2, [], True)


@pytest.mark.further_case
def test_the_real_advice_passes_its_check_and_is_proposed(tmp_path):
    recording = REPOSITORY / "examples/bookshop/generated.stowplan"
    remote = Remote(tmp_path, [deployment("checkout", "250m", "256Mi", namespace="bookshop")])
    environment = {"STOWPLAN": str(Path(sys.executable).with_name("stowplan"))}
    more = {"advice-args": "--only=bookshop/checkout"}
    done, pulls = remote.night(environment, args=f"--snapshot={recording}\n--jobs=1\n--seeds=1", **more)
    assert done.returncode == 0, done.stdout + done.stderr
    (pull,) = pulls
    assert "No harm found" in pull["body"]
    assert "256Mi" in pull["body"]
    assert "To adopt" not in pull["body"]
    changed = remote.git("diff", "--name-only", "main", BRANCH).split()
    assert "prod/advice/deployment_bookshop_checkout.yaml" in changed
    assert all(name.startswith("prod/advice/") for name in changed)
