"""An output file that the user names replaces only an earlier output, in one step, and keeps its mode."""

import gzip
import json
import os
import stat

import pytest

from stowplan_autoscaling.inputs.formats.atomic import replace_file, replacing
from stowplan_autoscaling.inputs.formats.result_files import listing, write_result
from stowplan_operator.cli.application import BadInput
from stowplan_operator.cli.output_files import check_junit_file, check_snapshot_file
from stowplan_operator.cli.scaling_tests.junit import junit_xml
from stowplan_operator.sources.snapshot.writing import OPENING
from support.commands import invoke
from support.pull_requests import CONFIG, NODE, workload

LIVE_NODE = {**NODE, "metadata": {"name": "n0", "uid": "1"}}


def listed(*objects):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}).encode()


@pytest.mark.parametrize(
    "contents",
    [b"", OPENING, gzip.compress(OPENING), listed(LIVE_NODE), listed(LIVE_NODE).decode().encode("utf-16")],
    ids=["empty", "cut short", "packed", "dump", "dump from PowerShell"],
)
def test_a_snapshot_may_replace_a_snapshot_or_a_dump(tmp_path, contents):
    (tmp_path / "file").write_bytes(contents)
    assert check_snapshot_file(str(tmp_path / "file")) is None


@pytest.mark.parametrize(
    "contents",
    [
        listed(workload()),
        listed(NODE),
        listed(LIVE_NODE, {**CONFIG, "kind": "Secret"}),
        b"notes",
        b"PK\x03\x04" + bytes(99),
    ],
    ids=["manifest", "written node", "backup", "text", "archive"],
)
def test_a_snapshot_replaces_nothing_else(tmp_path, contents):
    (file := tmp_path / "app.yaml").write_bytes(contents)
    assert "app.yaml: is no snapshot, recording, or dump" in invoke("snapshot", file, code=2).stderr
    assert file.read_bytes() == contents


def test_a_recording_may_be_replaced(repository):
    assert check_snapshot_file(str(repository / "examples/bookshop/generated.stowplan")) is None


def test_the_results_of_a_scaling_test_replace_only_earlier_ones(tmp_path):
    (file := tmp_path / "test.yaml").write_bytes(junit_xml("test", [], 1.0))
    check_junit_file(str(file))
    file.write_text("kind: ScalingTest")
    with pytest.raises(BadInput, match="is no JUnit file of Stowplan"):
        check_junit_file(str(file))


def test_a_new_file_follows_the_umask_and_a_replaced_one_keeps_its_mode(tmp_path):
    file, earlier = tmp_path / "file", os.umask(0o027)
    try:
        replace_file(file, b"first")
    finally:
        os.umask(earlier)
    assert stat.S_IMODE(file.stat().st_mode) == 0o640
    file.chmod(0o600)
    replace_file(file, b"second")
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


def test_a_link_stays_and_its_target_is_replaced(tmp_path):
    (target := tmp_path / "monday.json").write_bytes(b"first")
    (link := tmp_path / "latest.json").symlink_to(target.name)
    replace_file(link, b"second")
    assert (link.is_symlink(), target.read_bytes()) == (True, b"second")


def test_a_link_in_the_results_moves_aside_and_its_target_stays(tmp_path):
    (target := tmp_path / "mine.html").write_bytes(b"mine")
    (results := tmp_path / "results").mkdir()
    (results / "report.html").symlink_to(target)
    with listing(results):
        write_result(results / "report.html", b"new")
    assert (results / "report.html").read_bytes() == b"new"
    assert ((results / "kept/1/report.html").readlink(), target.read_bytes()) == (target, b"mine")


def test_two_writers_at_once_leave_the_whole_file_of_one(tmp_path):
    with replacing(tmp_path / "file") as first:
        first.write(b"first")
        replace_file(tmp_path / "file", b"the second")
    assert [(file.name, file.read_bytes()) for file in tmp_path.iterdir()] == [("file", b"first")]


def test_the_old_draft_of_a_killed_command_is_removed_and_a_users_file_is_not(tmp_path):
    for name in (".file.0123abcd.part", "file.part"):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (0, 0))
    replace_file(tmp_path / "file", b"")
    assert sorted(file.name for file in tmp_path.iterdir()) == ["file", "file.part"]
