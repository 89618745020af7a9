"""The chart of two weeks marks the hours that were replayed."""

from types import SimpleNamespace

from stowplan_autoscaling.cosim.results.usual_peak import ReplayedPeak, UsualPeak
from stowplan_autoscaling.questions.report import weeks
from stowplan_autoscaling.questions.report.charts import Charts
from support.weeks import DAY, END, HOUR


def test_the_window_and_the_peak_are_marked_at_their_hours():
    replayed = ReplayedPeak(at=END - 14 * DAY + 100 * HOUR)
    peak = UsualPeak(window_start=END - DAY, window_end=END, replayed=(replayed,), cores=(1.0,) * 336)
    charts = Charts()
    weeks.build(SimpleNamespace(usual_peak=peak), charts)
    (chart,) = charts.added
    hours = {area.name: [hour for hour, cores in enumerate(area.values) if cores] for area in chart.series}
    assert hours["The usual peak"] == [99, 100]
    assert hours["The window"] == list(range(312, 336))
