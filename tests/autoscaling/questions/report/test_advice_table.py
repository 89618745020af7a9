"""The table of advice with its charts."""

import msgspec
import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.lookback.records import Curve, cpu_use
from stowplan_autoscaling.questions.report.advice_table import advice_section
from stowplan_autoscaling.questions.report.charts import Charts
from stowplan_autoscaling.questions.report.page import page
from stowplan_autoscaling.questions.tune.curves import CURVES_FILE, Replicas, WorkloadCurves
from stowplan_autoscaling.questions.tune.result import (
    SCHEMA,
    ContainerAdvice,
    Edit,
    Point,
    ResourceAdvice,
    TuningReport,
)

from .conftest import HOSTILE, Written
from .opened_pages import NARROW, WIDE, axis_of, opened

MIB = 2**20


def container(name, cut, hpa_edits=(), request=1800):
    cpu = ResourceAdvice(request=request, advised_request=request - cut, limit=2000, advised_limit=2000, usage=400)
    memory = ResourceAdvice(request=512 * MIB, advised_request=512 * MIB, limit=0, advised_limit=0, usage=300 * MIB)
    return ContainerAdvice(
        workload=f"Deployment shop/{name}", container="app", cpu=cpu, memory=memory, hpa_edits=hpa_edits, share=0.01
    )


def write(folder, *, has_curves=True):
    target = Edit(field="target", before="50%", after="65%")
    rows = [
        container("web", 1230, (target,)),
        container(HOSTILE, 50, request=100),
        *(container(f"job-{n}", 30 - n, request=1900 + n) for n in range(12)),
    ]
    points = tuple(Point(name=name, cost=1, replica_hours=1, cpu=1, memory=1, risk=0) for name in ("current", "tuned"))
    report = TuningReport(
        schema=SCHEMA, name="shop", status="tuned", summary="Frees room.", currency="USD", searched=1, held_out=1,
        seeds=1, screened=0, trials=0, containers=tuple(rows), totals=points, validation=points,
    )  # fmt: skip
    curves = WorkloadCurves(
        cpu={"app": Curve(seconds=7 * 86400, values=(0.2, None, 0.45))},
        memory={"app": Curve(seconds=7 * 86400, values=(280 * MIB, 300 * MIB))},
        replicas=Replicas(seconds=3600, before=(8, 12), after=(6, 8)),
    )
    if has_curves:
        (folder / "data").mkdir()
        (folder / CURVES_FILE).write_bytes(msgspec.json.encode({"Deployment shop/web": curves}))
    charts = Charts()
    section = advice_section(report, folder, charts)
    (folder / "report.html").write_text(page("shop", "", [("advice", "Advice", section)], charts))
    return Written(None, folder, folder / "report.html")


def test_a_curve_keeps_each_peak_and_each_gap():
    times = np.r_[0:3000:10, 4000:6001:10].astype(float)
    curve = cpu_use(times, np.where(times == 1230, 2.0, 0.1)).curve
    assert (curve.seconds, curve.values[12], curve.values[13], curve.values[30:40]) == (6000, 2.0, 0.1, (None,) * 10)


def test_advice_without_curves_has_its_table(tmp_path):
    text = write(tmp_path, has_curves=False).page.read_text()
    assert "1800m → 570m" in text
    assert 'data-chart="' not in text


@pytest.mark.slow
@pytest.mark.parametrize("width", [WIDE, NARROW])
def test_the_advice_has_its_charts_and_can_be_sorted_and_filtered(browser, tmp_path, width):
    with opened(browser, write(tmp_path), width=width) as watched:
        page = watched.page
        rows = page.locator("#advice-table tbody tr:not([hidden])")
        watched.read()
        cpu, memory, replicas = rows.first.locator(".plot").all()
        assert axis_of(cpu, "y").labels == ["advised 570m", "now 1800m", "limit 2"]
        assert axis_of(cpu, "x").labels[-2:] == ["\N{MINUS SIGN}1 d", "0 s"]
        assert axis_of(memory, "y").labels == ["now 512Mi"]
        replicas.hover(position={"x": 70, "y": 30})
        assert replicas.locator(".tip").inner_text().splitlines()[1:] == ["now: 8 ready", "advised: 6 ready"]
        assert "10.0 → 7.0" in rows.first.inner_text()
        assert rows.count() == 10
        page.get_by_role("button", name="Show more").click()
        assert rows.count() == 14
        page.get_by_role("button", name="CPU request").click()
        assert "shop/job-11" in rows.first.inner_text()
        page.get_by_role("button", name="CPU request").click()
        assert HOSTILE in rows.first.inner_text()
        page.get_by_role("searchbox").fill("JOB-1")
        assert page.locator("#advice-table [role=status]").inner_text() == '3 of 14 containers, filtered by "job-1"'
        assert (page.evaluate("window.hit"), page.evaluate("document.documentElement.scrollWidth")) == (None, width)
