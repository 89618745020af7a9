"""The release script runs here. The workflows are only linted: they need GitHub, a container engine and a registry."""

import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from deploy.manifests import documents, read
from gitops.helm import DEPLOY, REPOSITORY, rendered
from stowplan_scheduler import __version__
from support.file_server import serving
from support.programs import program

IMAGE = "registry.example.com/team/stowplan"


def release(*arguments):
    path = os.pathsep.join([str(Path(program("helm")).parent), os.environ["PATH"]])
    environment = {**os.environ, "PATH": path, "PYTHON": sys.executable}
    command = [DEPLOY / "release.sh", *arguments]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


def test_the_workflows_pass_actionlint():
    workflows = sorted((REPOSITORY / ".github" / "workflows").iterdir())
    workflows += [REPOSITORY / "examples/ci/workflow.yaml", DEPLOY / "github-action/adopt/workflow.yaml"]
    done = subprocess.run([program("actionlint"), *workflows], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_published_tag_joins_an_image_for_each_architecture():
    """The chart selects no architecture, so its pods may land on any node."""
    (workflow,) = read(REPOSITORY / ".github/workflows/release.yaml")
    built = [row["architecture"] for row in workflow["jobs"]["image"]["strategy"]["matrix"]["include"]]
    script = "".join(step.get("run", "") for step in workflow["jobs"]["release"]["steps"])
    assert built == re.findall(r"\$GITHUB_SHA-(\w+)", script) == ["amd64", "arm64"]


def test_the_image_is_pushed_with_its_bill_of_materials_and_its_provenance():
    """`docker push` would drop both, so the builder itself must push, after the login."""
    (workflow,) = read(REPOSITORY / ".github/workflows/release.yaml")
    *_, login, _, builder, build = workflow["jobs"]["image"]["steps"][-1]["run"].splitlines()
    assert login.startswith("docker login ")
    assert "--driver docker-container" in builder
    assert {"--sbom=true", "--provenance=mode=max", "--push"} <= set(build.split())


def test_nothing_is_published_before_all_of_ci_has_passed():
    (workflow,) = read(REPOSITORY / ".github/workflows/release.yaml")
    needs = {name: job.get("needs") for name, job in workflow["jobs"].items()}
    assert needs == {"ci": None, "image": "ci", "release": "image"}
    (called,) = read(REPOSITORY / workflow["jobs"]["ci"]["uses"])
    assert called["jobs"]["ci"]["steps"][-1]["run"] == "bash .ci/run ${{ matrix.step }}"
    (default_steps,) = re.findall(r"^default_steps=\((.*)\)$", (REPOSITORY / ".ci/run").read_text(), re.MULTILINE)
    assert called["jobs"]["ci"]["strategy"]["matrix"]["step"] == [*default_steps.split(), "test-slow-rest"]


def test_ci_refuses_an_unknown_step_before_it_installs_anything():
    done = subprocess.run(
        ["bash", REPOSITORY / ".ci/run", "lint", "tests"], capture_output=True, text=True, check=False
    )
    assert done.returncode == 2
    assert done.stdout == ""
    assert "there is no step 'tests'. The steps are: lint docs test " in done.stderr


def test_ci_may_create_the_network_namespace_for_argo_cd_without_root():
    (workflow,) = read(REPOSITORY / ".github/workflows/ci.yaml")
    (action,) = read(REPOSITORY / workflow["jobs"]["ci"]["steps"][-2]["uses"] / "action.yaml")
    before = [step["run"] for step in action["runs"]["steps"]]
    assert "sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=0" in before


@pytest.fixture
def checkout(tmp_path):
    shutil.copytree(DEPLOY, tmp_path / "deploy", symlinks=True)
    for name in ("README.md", "docs/deploy.md", "scheduler/stowplan_scheduler/__init__.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(REPOSITORY / name, tmp_path / name)
    return tmp_path


def files_with(folder, version):
    pattern = re.compile(rf'(: ?|"){re.escape(version)}\b'.encode())
    return {path.name for path in folder.rglob("*") if path.is_file() and pattern.search(path.read_bytes())}


def test_the_version_is_set_in_one_step(checkout):
    (checkout / "CHANGELOG.md").write_text("## Unreleased\n")
    subprocess.run([checkout / "deploy/set-version.sh", "41.2.3"], check=True)
    assert files_with(checkout, __version__) == set()
    assert files_with(checkout, "41.2.3") >= {"__init__.py", "Chart.yaml", "kustomization.yaml"}
    assert (checkout / "CHANGELOG.md").read_text().startswith("## 41.2.3 (")


@pytest.mark.parametrize(("version", "said"), [("v41.2.3", "is not a version"), ("41.2.3", "## Unreleased")])
def test_a_wrong_version_or_one_without_a_changelog_changes_nothing(checkout, version, said):
    (checkout / "CHANGELOG.md").write_text("## 0.1.0 (2026-01-01)\n")
    done = subprocess.run([checkout / "deploy/set-version.sh", version], capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert said in done.stderr
    assert files_with(checkout, version) == set()


@pytest.mark.slow
def test_a_release_has_the_wheel_the_crds_and_a_chart_that_names_the_published_image(tmp_path):
    done = release(f"v{__version__}", IMAGE, tmp_path)
    assert done.returncode == 0, done.stderr
    with zipfile.ZipFile(tmp_path / f"stowplan-{__version__}-py3-none-any.whl") as wheel:
        assert "stowplan_operator/__main__.py" in wheel.namelist()
    sections = re.split(r"^## ", (REPOSITORY / "CHANGELOG.md").read_text(), flags=re.MULTILINE)
    (section,) = [section for section in sections if section.startswith(f"{__version__} ")]
    assert (tmp_path / "notes.md").read_text() == section.partition("\n")[2]
    assert read(tmp_path / "crds.yaml") == documents(REPOSITORY / "crds")
    assert rendered(chart=tmp_path / f"stowplan-{__version__}.tgz") == rendered({"image": {"repository": IMAGE}})


@pytest.mark.parametrize(
    ("tag", "image", "said"),
    [("v99.0.0", IMAGE, "the code has version"), (f"v{__version__}", f"{IMAGE}:1", "is not an image repository")],
)
def test_a_wrong_tag_or_image_builds_nothing(tag, image, said, tmp_path):
    done = release(tag, image, tmp_path)
    assert (done.returncode, list(tmp_path.iterdir())) == (2, [])
    assert said in done.stderr


@pytest.mark.parametrize(
    ("answer", "records"), [('{"private": true}', True), ('{"private": false}', False), ("{}", False), (None, False)]
)
def test_the_example_workflow_records_only_if_github_calls_the_repository_private(tmp_path, answer, records):
    (workflow,) = read(REPOSITORY / "examples/ci/workflow.yaml")
    first, *others = workflow["jobs"]["record"]["steps"]
    assert not any("if" in step or "continue-on-error" in step for step in (first, *others))
    (tmp_path / "repos/o").mkdir(parents=True)
    if answer is not None:
        (tmp_path / "repos/o/r").write_text(answer)
    path = os.pathsep.join([str(Path(program("jq")).parent), os.environ["PATH"]])
    with serving(tmp_path) as url:
        runner = {"PATH": path, "TOKEN": "t", "GITHUB_API_URL": url, "GITHUB_REPOSITORY": "o/r"}
        done = subprocess.run(["bash", "-ec", first["run"]], env=runner, capture_output=True, text=True, check=False)
    assert (done.returncode == 0) == records, done.stderr
