"""A snapshot lists Events within limits, and their text reaches only those who may read it."""

import json
from io import BytesIO
from pathlib import Path
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.questions.fitting.events import keeping
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_operator.handlers.simulations.runner.summary import summary_of
from stowplan_operator.sources.snapshot import events, listing
from stowplan_operator.sources.snapshot.writing import stream_snapshot
from support.broken_dumps import event, failing, node, workload
from support.commands import invoke

PRIVATE = "Error: <b>zebrafish</b> \x1b[2J[red]"
*OWNERS, POD = workload(failing())
OBJECTS = [node(), *OWNERS, POD]
PLAN = ("plan", "--no-replay", "--snapshot", "cluster.json", "-j1", "--results", "out")


@pytest.fixture
def snapshot(monkeypatch, tmp_path):
    """Return a function that writes cluster.json, of a cluster whose list of Events answers with a status."""
    monkeypatch.chdir(tmp_path)
    clock = SimpleNamespace(now=0)
    for module in (events, listing):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: clock.now))
    monkeypatch.setattr("time.sleep", lambda _: None)

    def take(status=200, token="", **options):
        def request(_method, url, **_):
            plural = url.partition("?")[0].rpartition("/")[2]
            if plural == "events":
                clock.now += 1
                page = {"metadata": {"continue": token}, "items": [event(POD, "BackOff", PRIVATE, count=190)]}
                return SimpleNamespace(status=status, headers={}, data=json.dumps({"kind": "List", **page}).encode())
            items = [value for value in OBJECTS if f"{value['kind'].lower()}s" == plural]
            return SimpleNamespace(status=200, headers={}, data=json.dumps({"kind": "List", "items": items}).encode())

        pool = SimpleNamespace(request=request, clear=lambda: None, connection_pool_kw={})
        monkeypatch.setattr("kubernetes.client.rest.RESTClientObject", lambda _: SimpleNamespace(pool_manager=pool))
        connection = SimpleNamespace(
            server="", client_configuration=None, ssl_context=None, headers=lambda _: {},
            renew=lambda _: SimpleNamespace(header=""),
        )  # fmt: skip
        result = stream_snapshot(connection, out := BytesIO(), **options)
        Path("cluster.json").write_bytes(out.getvalue())
        return result

    return take


@pytest.mark.slow
def test_a_quote_is_in_the_terminal_json_and_report_but_not_in_markdown_or_a_status(snapshot):
    snapshot()
    shown = invoke(*PLAN).stdout
    assert "zebrafish" in shown
    assert "\x1b" not in shown
    page = Path("out/report.html").read_text()
    assert "zebrafish" in page
    assert "<b>zebrafish" not in page
    findings = json.loads(Path("out/comparison.json").read_text())["candidates"][0]["findings"]
    (quote,) = filter(None, [found.pop("quote") for found in findings])
    assert quote["reason"] == "BackOff"
    assert quote["count"] == 190
    assert "zebrafish" in quote["text"]
    assert "zebrafish" not in json.dumps(findings)
    report = read_comparison(Path("out/comparison.json").read_bytes())
    status = json.dumps(summary_of(SimpleNamespace(report=report), has_change=False))
    comment = invoke(*PLAN, "--no-report", "--details", "-o", "markdown").stdout
    assert [("shop/api" in text, "zebrafish" in text) for text in (status, comment)] == [(True, False)] * 2


def test_an_anonymized_snapshot_has_the_reason_and_no_text(snapshot):
    snapshot(anonymize=True)
    items = json.loads(Path("cluster.json").read_text())["items"]
    (pod,), (kept,) = ([value for value in items if value["kind"] == kind] for kind in ("Pod", "Event"))
    assert kept["reason"] == "BackOff"
    assert kept["count"] == 190
    assert "message" not in kept
    assert kept["involvedObject"]["name"] == pod["metadata"]["name"] != POD["metadata"]["name"]
    assert "zebrafish" not in json.dumps(items)


@pytest.mark.parametrize(("status", "said"), [(403, "RBAC forbids listing events"), (500, "failed to list events")])
def test_missing_events_cost_one_line_and_are_no_missing_kind(snapshot, status, said):
    result = snapshot(status)
    (line,) = result.warnings
    assert said in line
    assert result.forbidden == []
    assert result.unlisted == {}


@pytest.mark.slow
def test_a_plan_of_a_snapshot_without_events_says_so_once_and_has_no_further_gap(snapshot):
    gaps = []
    for status in (200, 403):
        snapshot(status)
        result = invoke(*PLAN, "--no-report")
        gaps.append(json.loads(Path("out/comparison.json").read_text())["coverage"])
    assert gaps[0] == gaps[1]
    assert " ".join((result.stdout + result.stderr).split()).count("RBAC forbids listing events") == 1


def test_an_endless_list_stops_in_time_and_keeps_what_it_has(snapshot):
    result = snapshot(token="more")
    (line,) = result.warnings
    assert "stopped early, after 8 of them" in line
    assert result.counts["Event"] == 1


def test_the_listing_stops_when_no_more_is_kept(snapshot, monkeypatch):
    monkeypatch.setattr(keeping, "MOST_MESSAGES", 1)
    (line,) = snapshot(token="more").warnings
    assert "stopped early, after 1 of them" in line
