"""`stowplan snapshot --history` against a real Prometheus, and the commands that read its file."""

import gzip
import json
import re
import socket
import time
from pathlib import Path
from zipfile import ZipFile

import pytest

from support.commands import invoke
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, hpa

pytestmark = pytest.mark.slow

SECRET = "s3cr3t-value"
QUICK = ("--seeds", "1", "--jobs", "1", "--no-report")


@pytest.fixture(autouse=True)
def change(monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-kubeconfig"))
    monkeypatch.delenv("STOWPLAN_PROMETHEUS_URL", raising=False)
    monkeypatch.chdir(tmp_path)
    Path("change.json").write_text(json.dumps(hpa("checkout", minReplicas=6)))


@pytest.fixture(scope="module")
def live(tmp_path_factory):
    cluster, folder = RecordedCluster(1800), tmp_path_factory.mktemp("live")
    cluster.node("node-0")
    cluster.workload("checkout", [Life()] * 4, 4 / 3)
    cluster.add(hpa("checkout"))
    cluster.objects[1]["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "MODE", "value": SECRET}]
    snapshot, history = cluster.write(folder)
    with serving(history, folder) as url:
        yield ["--snapshot", str(snapshot), "--prometheus-url", url, *cluster.window]


@pytest.fixture(scope="module")
def day(live, tmp_path_factory):
    path = tmp_path_factory.mktemp("recording") / "day.stowplan"
    invoke("snapshot", *live, path, env={"STOWPLAN_PROMETHEUS_TOKEN": SECRET})
    return path


def text_of(path):
    with ZipFile(path) as archive:
        return "".join(archive.read(name).decode() for name in archive.namelist())


@pytest.mark.parametrize(
    "command", [("plan", "-f", "change.json"), ("tune", "--trials", "0"), ("drill", "node")], ids=lambda each: each[0]
)
@pytest.mark.every_case
def test_a_recording_gives_the_answer_of_the_live_sources_without_a_network(live, day, command, monkeypatch):
    expected = invoke(*command, *live, *QUICK, "-o", "json", "--results", "live").stdout
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_: pytest.fail("a connection was opened"))
    assert invoke(*command, "--snapshot", day, *QUICK, "-o", "json", "--results", "recorded").stdout == expected
    assert "checkout" in expected


@pytest.mark.smoke("snapshot")
def test_a_recording_says_how_much_it_holds_and_what_it_lacks(live):
    said = invoke("snapshot", *live, "--history", "3h", "--lookback", "6h", "short.stowplan").stderr
    assert re.search(r"wrote .* and the 3\dm\w* before", said)
    assert "and not 3h" in said
    assert "of usage, not 6h" in said


def test_the_recording_that_plan_keeps_is_redacted_and_answers_again_without_a_fit_or_a_run(live):
    question = ("plan", "-f", "change.json", *QUICK, "-o", "json")
    first = invoke(*question, *live)
    kept = "stowplan-plan/recording.stowplan"
    assert f"--snapshot {kept}" in first.stderr
    assert SECRET not in text_of(kept)
    assert "127.0.0.1" not in text_of(kept)
    summary = Path("stowplan-plan/runs/current/seed-0/summary.json")
    written = summary.stat().st_mtime_ns
    second = invoke(*question, "--snapshot", kept)
    assert "reusing the load" in second.stderr
    assert (second.stdout, summary.stat().st_mtime_ns) == (first.stdout, written)


def test_a_recording_is_redacted(day):
    assert SECRET not in text_of(day)
    assert "127.0.0.1" not in text_of(day)


def test_an_anonymized_recording_has_no_names_and_the_same_backtest(day):
    invoke("snapshot", "--snapshot", day, "--anonymize", "shared.stowplan")
    # UIDs stay, and this cluster's are made of names.
    assert "checkout" not in re.sub(r'"uid":"[^"]*"', "", text_of("shared.stowplan"))
    assert f'"{NAMESPACE}"' not in text_of("shared.stowplan")
    plain = json.loads(invoke("plan", "--snapshot", day, *QUICK, "-o", "json").stdout)
    question = ("plan", "--snapshot", "shared.stowplan", *QUICK, "-o", "json")
    assert "name a new directory with --results" in " ".join(invoke(*question, code=2).stderr.split())
    shared = json.loads(invoke(*question, "--results", "shared").stdout)
    assert shared["backtest"]["totals"] == plain["backtest"]["totals"]
    assert shared["coverage"] == plain["coverage"]


def test_a_later_change_reuses_the_nightly_run_and_the_answer_gives_the_age(day, monkeypatch):
    assert "days old" not in invoke("plan", "--snapshot", day, *QUICK).stdout
    summary = Path("stowplan-plan/runs/current/seed-0/summary.json")
    written, now = summary.stat().st_mtime_ns, time.time
    monkeypatch.setattr(time, "time", lambda: now() + 9 * 86_400)
    assert "recording is 9 days old" in invoke("plan", "--snapshot", day, "-f", "change.json", *QUICK).stdout
    assert summary.stat().st_mtime_ns == written


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("plan", "--history", "40m"), "holds the 30m"),
        (("plan", "--end", "2026-01-01T00:00:00Z"), "leave out --history and --end"),
        (("tune", "--lookback", "7d"), "holds a lookback of 30m"),
        (("tune", "--no-prometheus"), "no history (--no-prometheus)"),
    ],
)
def test_asking_for_what_was_not_recorded_is_an_error(day, arguments, message):
    assert message in invoke(*arguments, "--snapshot", day, code=2).stderr


def test_a_plain_snapshot_takes_no_option_of_a_recording():
    assert "--snapshot is for a recording" in invoke("snapshot", "--snapshot", "change.json", "out.json", code=2).stderr


def test_a_gzipped_recording_is_named_as_one(day):
    Path("day.gz").write_bytes(gzip.compress(day.read_bytes()))
    assert "unpack it with gunzip" in invoke("plan", "--snapshot", "day.gz", code=2).stderr


def test_a_failed_recording_leaves_the_last_one(live, repository):
    Path("day.stowplan").write_bytes(last := (repository / "examples/bookshop/generated.stowplan").read_bytes())
    invoke("snapshot", *live, "--end", "2020-01-01T00:00:00Z", "day.stowplan", code=1)
    assert [each.read_bytes() for each in Path().glob("*day.*")] == [last]
