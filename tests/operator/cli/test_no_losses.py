"""Whatever commands run in one results directory, no byte of the user's is lost, and nothing else is kept."""

import json
import multiprocessing
import os
import random
import shutil
import sys
import warnings
from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.commands import invoke
from support.drill_clusters import Cluster
from support.sweeps import sampled
from support.tuning import usage

pytestmark = pytest.mark.slow

OUT = Path("out")
OFFLINE = ("-q", "-j1", "--no-prometheus", "--no-report", "--results=out", "--seeds=1")
PLAN = ("plan", *OFFLINE, "--snapshot=cluster.json")
COMMANDS = (
    (*PLAN, "--no-replay"),
    (*PLAN, "--set=deploy/shop/web:cpu=300m"),
    (*PLAN, "--set=deploy/shop/web:cpu=200m,400m", "--quick"),
    (*PLAN, "--set=deploy/shop/web:replicas=3", "--quick"),
    (*PLAN, "-f", "new.json"),
    (*PLAN, "--base=new.json", "-f", "new.json"),
    ("drill", "node", *OFFLINE, "--snapshot=cluster.json"),
    ("compare", "-q", "-j1", "--no-report", "--results=out", "-f", "own/simulation.yaml"),
    ("tune", "--quick", "-q", "-j1", "--no-report", "--results=out", "-f", "own/simulation.yaml"),
)
MOST_WRITES = 200
"""The longest command writes about this often, including the writes of its runs."""


def write_cluster(name, cpu):
    cluster = Cluster(3).deployment("web", 2, cpu=cpu).deployment("single", 1)
    Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": cluster.items}))
    return cluster


@pytest.fixture(autouse=True)
def inputs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    web = write_cluster("applied.json", "300m").of("Deployment")[0]
    metadata = {"name": "web", "namespace": "shop"}
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": web["spec"]}
    Path("new.json").write_text(json.dumps(manifest))
    Path("own").mkdir()
    demand = [usage("web", 0.2)]
    write_cluster("cluster.json", "500m").write(
        Path("own"), duration="30m", seeds=1, candidates=[{"name": "current"}], demand=demand
    )


def visible(folder):
    paths = sorted(folder.rglob("*"))
    return [path for path in paths if "kept" not in path.parts and not path.name.startswith(".")]


def kept():
    return sorted(path.relative_to(OUT / "kept").as_posix() for path in (OUT / "kept").rglob("*") if path.is_file())


def holders(marker):
    return [path for path in OUT.rglob("*") if path.is_file() and marker in path.read_bytes()]


def die_at_write(left, command):
    """Run a command, and end the process without any cleanup before its write of this number."""

    def count_write(event, arguments):
        nonlocal left
        is_write = event in ("os.rename", "os.remove", "os.rmdir") or (event == "open" and arguments[2] & os.O_WRONLY)
        if is_write and "out" in Path(str(arguments[0])).parts:
            left -= 1
            if not left:
                os._exit(137)

    sys.addaudithook(count_write)
    invoke(*command)


def run(command, chance):
    if chance.random() < 0.6:
        # A fork has Stowplan imported already, which takes longer than these commands do.
        killed = multiprocessing.get_context("fork").Process(
            target=die_at_write, args=(chance.randint(1, MOST_WRITES), command)
        )
        # Python warns of pytest's other threads. The fork uses none of their locks.
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            killed.start()
        killed.join()
        assert killed.exitcode in (0, 137)
    else:
        invoke(*command)


def edit(marker, chance):
    """Add to a file or add a file, as a user who works in the results does."""
    paths = visible(OUT)
    files, folders = [path for path in paths if path.is_file()], [OUT, *filter(Path.is_dir, paths)]
    path = chance.choice(files) if files and chance.random() < 0.7 else chance.choice(folders) / "notes.md"
    with path.open("ab") as file:
        file.write(marker)


@pytest.mark.every_case
@pytest.mark.parametrize("seed", range(sampled(8)))
def test_no_edit_is_lost_among_drawn_and_killed_commands(seed):
    chance, markers = random.Random(seed), []
    invoke(*COMMANDS[1])
    for _ in range(10):
        for _ in range(chance.randint(1, 6)):
            markers.append(f"\n# edit {len(markers)} of the user\n".encode())
            edit(markers[-1], chance)
        run(chance.choice(COMMANDS), chance)
        contents = b"".join(path.read_bytes() for path in OUT.rglob("*") if path.is_file())
        assert [marker for marker in markers if marker not in contents] == []
    assert kept()


@pytest.mark.parametrize("seed", range(sampled(4)))
def test_without_edits_drawn_and_killed_commands_keep_nothing(seed):
    chance = random.Random(seed)
    for _ in range(10):
        run(chance.choice(COMMANDS), chance)
    invoke(*COMMANDS[1])
    assert kept() == []


def test_a_folder_of_patches_moves_whole_and_one_line_says_so(own_log):
    invoke(*COMMANDS[1])
    patches = sorted(path.name for path in (OUT / "patches/proposed").iterdir())
    with (OUT / "patches/proposed" / patches[0]).open("a") as file:
        file.write("# mine\n")
    invoke(*COMMANDS[3])
    assert kept() == [f"1/patches/proposed/{name}" for name in patches]
    line = f"stowplan: moved patches/proposed/{patches[0]} and 1 more to out/kept/1, in case you need that"
    assert own_log.messages == [line]


def test_a_copy_of_a_folder_is_the_users_although_its_bytes_are_ours():
    invoke(*COMMANDS[1])
    shutil.copytree(OUT / "undo/proposed", OUT / "undo/saved")
    invoke(*COMMANDS[3])
    assert {Path(name).parent.as_posix() for name in kept()} == {"1/undo/saved"}


@pytest.mark.parametrize(
    ("change", "undo"), [("--set=deploy/shop/web:cpu=300m", "undo/proposed"), ("-fnew.json", "undo-manifests")]
)
def test_an_undo_whose_change_a_cluster_had_outlives_questions_about_an_older_snapshot(change, undo):
    invoke(*PLAN, change)
    record = (OUT / undo / "edits.json").read_bytes()
    invoke("plan", *OFFLINE, "--snapshot=applied.json", "--no-replay")
    Path("new.json").write_text(Path("new.json").read_text().replace("300m", "400m"))
    invoke(*PLAN, change.replace("300m", "400m"))
    assert holders(record) == [OUT / "kept/1" / undo / "edits.json"]


@pytest.mark.parametrize("base", [(), ("--base=new.json",)])
def test_an_input_in_the_results_stays_in_place(base):
    invoke(*COMMANDS[0])
    shutil.copy("new.json", OUT / "data/mine.json")
    invoke(*PLAN, *base, "-f", "out/data/mine.json")
    assert ((OUT / "data/mine.json").is_file(), kept()) == (True, [])
    invoke(*COMMANDS[0])
    assert kept() == ["1/data/mine.json"]


def test_an_input_moves_aside_if_the_command_writes_its_name():
    invoke(*PLAN, "-f", "new.json")
    (copy,) = (OUT / "data/proposed").iterdir()
    copy.write_bytes(given := Path("new.json").read_bytes())
    invoke(*PLAN, "-f", copy)
    assert holders(given) == [OUT / "kept/1" / copy.relative_to(OUT)]


def test_results_of_an_earlier_release_are_continued_and_kept_once():
    invoke(*COMMANDS[1])
    (OUT / ".stowplan-digests").unlink()
    for cpu in ("200m", "400m", "100m"):
        invoke(*PLAN, f"--set=deploy/shop/web:cpu={cpu}")
    assert [path.name for path in (OUT / "kept").iterdir()] == ["1"]
    assert "1/undo/proposed/edits.json" in kept()


def test_a_single_run_keeps_an_edited_table():
    simulate = ("simulate", "-q", "-f", "own/simulation.yaml", "--results=out")
    invoke(*simulate)
    (OUT / "pods.csv").write_text("mine")
    invoke(*simulate)
    invoke(*simulate)
    assert kept() == ["1/pods.csv"]


def test_a_report_replaces_only_a_report():
    compare = ["compare", "-q", "-j1", "-f", "own/simulation.yaml", "--results=out", "--report=page.html"]
    Path("page.html").write_text("<!DOCTYPE html>\nmine")
    result = CliRunner().invoke(cli, compare)
    assert (result.exit_code, Path("page.html").read_text()) == (2, "<!DOCTYPE html>\nmine")
    assert "page.html: is no report of Stowplan, so it is not replaced" in result.stderr
    Path("page.html").write_text("")
    invoke(*compare)
    invoke(*compare)
