"""A second fit replaces the first one's data, and writes only what differs."""

import os

from stowplan_autoscaling.questions.fitting.directory import HEADER, SIMULATION_FILE, write_directory


def test_only_changed_files_are_written_and_no_old_one_stays(tmp_path):
    root, outside = tmp_path / "results", tmp_path / "mine.csv"
    first = {"data/load/same.csv": b"1", "data/other.csv": b"2", "data/proposed/gone.csv": b"3"}
    write_directory(str(root), {SIMULATION_FILE: HEADER, **first})
    os.utime(root / "data/load/same.csv", (1, 1))
    outside.write_bytes(b"mine")
    (root / "data/link.csv").symlink_to(outside)

    second = {"data/load/same.csv": b"1", "data/other.csv": b"5", "data/link.csv": b"6"}
    write_directory(str(root), {SIMULATION_FILE: HEADER, **second})

    assert {str(path.relative_to(root)): path.read_bytes() for path in (root / "data").rglob("*.csv")} == second
    assert (root / "kept/1/data/link.csv").readlink() == outside
    assert not (root / "data/proposed").exists()
    assert (root / "data/load/same.csv").stat().st_mtime == 1
    assert outside.read_bytes() == b"mine"
