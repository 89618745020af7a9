"""The page about a change of requests has the terminal's step, the changed requests, and totals that add up."""

import re

import pytest

from stowplan_autoscaling.questions.plan.comparison import read_comparison
from support.commands import invoke


@pytest.mark.slow
def test_the_page_of_a_change_of_requests(tmp_path, monkeypatch):
    # The terminal shortens a step that has long paths.
    monkeypatch.chdir(tmp_path)
    done = invoke("plan", "--example", "--set=deploy/search:cpu=1500m", "--seeds=1", "-j1", "--results", "out")
    page, comparison = (
        (tmp_path / "out/report.html").read_text(),
        read_comparison((tmp_path / "out/comparison.json").read_bytes()),
    )
    step = re.search(r"Next: apply the patches in \S+ Their undo is in \S+", " ".join(done.stdout.split()))
    assert step[0] in page
    assert "--example" not in "".join(re.findall(r'class="command">(.*?)<', page))
    assert re.search(r'bookshop/search</th>.*?"cores requested">3\.0\d \(-0\.\d\d\)<', page)
    ready = next(curve.median for curve in comparison.candidates[0].curves if curve.name == "ready")
    rows = sum(workload.predicted for workload in comparison.backtest.workloads)
    assert sum(ready) / len(ready) * comparison.duration / 3600 == pytest.approx(rows, rel=0.02)
