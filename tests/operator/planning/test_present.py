"""Today's state is fitted only when a run needs it."""

import pytest

from stowplan_autoscaling.questions.fitting import Change, Settings
from stowplan_autoscaling.questions.fitting.lookback.windows import history_since
from stowplan_operator.planning import Prepared, present
from stowplan_operator.planning.fitting import analyze_and_fit
from stowplan_operator.planning.sources import Cluster, Sources
from support.varied_clusters import cluster_named

pytestmark = pytest.mark.slow


def test_a_change_fits_the_last_ten_minutes_only_when_a_fix_needs_them(monkeypatch):
    cluster, history = cluster_named("tight packing")
    change = Change(hpa_sync_period="30s")
    prepared = Prepared(
        source="",
        sources=Sources(start=history.start, end=history.end),
        cluster=Cluster(cluster.objects),
        history=history,
        change=change,
        settings=Settings(catalog=cluster.catalog),
    )
    windows = []

    def counting(objects, latest, *more, **named):
        windows.append(latest.end - latest.start)
        return analyze_and_fit(objects, latest, *more, **named)

    monkeypatch.setattr(present, "analyze_and_fit", counting)
    today = present.Present.of(prepared)
    assert windows == []
    settings = Settings(catalog=cluster.catalog, bills=False, keeps_placement=True)
    assert today.files(True) == analyze_and_fit(
        cluster.objects, history_since(history, history.end - 600), change, settings
    )
    assert windows == [600]
