"""The wheel works by itself, in an empty directory."""

import os
import re
import subprocess
import sys
import sysconfig
from zipfile import ZipFile

import pytest
import yaml
from click.testing import CliRunner

from stowplan_operator.cli import cli


@pytest.fixture(scope="module")
def installed(repository, tmp_path_factory):
    """Runs a shell command with the wheel's scripts on PATH. Its dependencies are those of this environment."""
    prefix = tmp_path_factory.mktemp("wheel")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", prefix], check=True)
    pip = [sys.executable, "-m", "pip", "--quiet"]
    subprocess.run([*pip, "wheel", "--no-deps", "--no-build-isolation", "-w", prefix, repository], check=True)
    subprocess.run([*pip, "--python", prefix / "bin/python", "install", "--no-deps", *prefix.glob("*.whl")], check=True)
    # A directory in a .pth file is searched, but its own .pth files are not read: the checkout stays out of sight.
    (site,) = prefix.glob("lib/*/site-packages")
    (site / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    variables = {**os.environ, "PATH": f"{prefix / 'bin'}{os.pathsep}{os.environ['PATH']}", "PYTHONPATH": ""}

    def run(command, folder):
        done = subprocess.run(
            ["bash", "-ec", command], cwd=folder, env=variables, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    assert str(prefix) in run("python -c 'import stowplan_operator as each; print(each.__file__)'", prefix)
    return run


@pytest.mark.slow
@pytest.mark.smoke("demo")
def test_the_demo_writes_its_report(installed, tmp_path):
    assert "packing" in installed("stowplan demo --duration 20m", tmp_path)
    assert "<title>bookshop" in (tmp_path / "stowplan-demo/report.html").read_text(encoding="utf-8")


@pytest.mark.slow
def test_the_wheel_installs_the_notice(installed, repository, tmp_path):
    command = 'cat "$(dirname "$(command -v stowplan)")"/../lib/*/site-packages/stowplan-*.dist-info/licenses/NOTICE'
    assert installed(command, tmp_path) == (repository / "NOTICE").read_text(encoding="utf-8")


@pytest.mark.exhaustive
def test_the_whole_demo_recommends_packing(installed, tmp_path):
    assert installed("stowplan demo", tmp_path).startswith("Use packing")


@pytest.mark.slow
@pytest.mark.smoke("init", "simulate")
def test_the_example_of_init_runs(installed, tmp_path):
    printed = installed("stowplan init shop; stowplan simulate -f shop/simulation.yaml --duration 10m", tmp_path)
    assert "Next: stowplan compare -f shop/simulation.yaml" in printed
    assert "bookshop/storefront" in printed


@pytest.mark.slow
@pytest.mark.further_case
def test_the_command_that_init_prints_gets_a_clear_answer(installed, tmp_path):
    _, command = installed("stowplan init shop", tmp_path).split("Next: ")
    assert installed(command, tmp_path).startswith("Use packing: it saves")


@pytest.mark.slow
def test_the_wheel_has_every_example_that_the_manual_names(installed, repository, tmp_path):
    installed("stowplan init --examples; stowplan init --examples", tmp_path)
    manual = "".join(page.read_text(encoding="utf-8") for page in (repository / "docs").rglob("*.md"))
    named = set(re.findall(r"[ =](examples/[\w./-]*\w)", manual))
    assert len(named) > 10
    assert [name for name in named if not (tmp_path / name).exists()] == []
    assert "ml/train-00001" in installed("stowplan simulate examples/demo --explain ml/train-00001", tmp_path)


@pytest.mark.slow
@pytest.mark.rig
def test_kubectl_finds_the_plugin(installed, rig, tmp_path):
    assert "Usage: kubectl stowplan demo" in installed(f"{rig} kubectl stowplan demo --help", tmp_path)


@pytest.mark.slow
@pytest.mark.smoke("completion")
def test_bash_completes_commands_and_options(installed, tmp_path):
    script = """
        source <(stowplan completion bash)
        complete_line() { COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); COMPREPLY=(); _stowplan_completion stowplan; }
        complete_line stowplan sna; echo "${COMPREPLY[@]}"
        complete_line stowplan snapshot --ano; echo "${COMPREPLY[@]}"
    """
    assert installed(script, tmp_path).split() == ["snapshot", "--anonymize"]


@pytest.mark.slow
@pytest.mark.smoke("crds")
def test_crds_prints_what_the_repository_publishes(repository):
    printed = list(yaml.safe_load_all(CliRunner().invoke(cli, ["crds"]).stdout))
    files = [repository / "crds" / f"{each['metadata']['name']}.yaml" for each in printed]
    assert len(printed) == 3
    assert printed == [yaml.safe_load(file.read_text(encoding="utf-8")) for file in files]


def test_init_overwrites_nothing(tmp_path):
    (tmp_path / "workloads.yaml").write_text("mine")
    result = CliRunner().invoke(cli, ["init", str(tmp_path)])
    assert result.exit_code == 2
    assert "workloads.yaml: already exists" in result.stderr
    assert [(path.name, path.read_text()) for path in tmp_path.iterdir()] == [("workloads.yaml", "mine")]


def test_the_bare_command_says_what_to_do_first():
    assert "stowplan plan --example " in CliRunner().invoke(cli, []).output


@pytest.mark.slow
def test_the_guide_to_simulations_prints_what_it_says(installed, repository, tmp_path):
    """A YAML block goes into the file that the text before it names; a text block is in the last command's output."""
    page = (repository / "docs/compare.md").read_text(encoding="utf-8").partition("## Goals")[0]
    blocks, output = re.findall(r"(.*?)^```(\w+)\n(.*?)^```$", page, re.DOTALL | re.MULTILINE), ""
    for before, language, text in blocks:
        if language == "yaml":
            with (tmp_path / re.findall(r"`(\w+\.yaml)`", before)[-1]).open("a") as file:
                file.write(text)
        elif language == "sh":
            output = installed(text, tmp_path)
        else:
            assert " ".join(text.split()) in " ".join(output.split())
    assert [language for _, language, _ in blocks].count("text") == 2
    assert (tmp_path / "out/report.html").is_file()


@pytest.mark.slow
@pytest.mark.further_case
def test_pip_builds_it_from_a_git_url(repository, tmp_path):
    """The wheel must not need a file that is not committed."""
    if not (repository / ".git").exists():
        pytest.skip("needs a Git checkout")
    pip = [sys.executable, "-m", "pip", "--quiet", "wheel", "--no-deps", "--no-build-isolation", "-w", tmp_path]
    subprocess.run([*pip, f"git+{repository.as_uri()}"], check=True)
    with ZipFile(*tmp_path.glob("*.whl")) as wheel:
        for name in ("simulation.yaml", "drills.yaml", "generated.stowplan", "change/profile.yaml"):
            assert f"stowplan_operator/examples/bookshop/{name}" in wheel.namelist()
