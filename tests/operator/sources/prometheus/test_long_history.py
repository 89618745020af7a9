"""The long history has every minute up to its end, also behind a frontend that aligns steps."""

from functools import partial

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.lookback.reducing import lookback_of
from stowplan_autoscaling.questions.tune.sizing import needed
from stowplan_autoscaling.tuning import Rules
from stowplan_operator.sources.prometheus.client import Client
from stowplan_operator.sources.prometheus.endpoint import Credentials, direct_endpoint
from stowplan_operator.sources.prometheus.lookback import cluster_cores, rate_step, read_long_history
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

MI, DAY = 2**20, 86_400
LENGTH = 6 * 3600 + 50 * 60
END = START + LENGTH
OFFSETS = range(10)
BURSTS = {"frequent": (4, 30), "rare": (2, 120), "single": (1, 1000)}
"""A burst lasts so many minutes, and repeats after so many."""


class Aligning(Client):
    """Moves a range back to the multiples of its step, as Thanos does by default."""

    def over(self, query, times, step, *more):
        return super().over(query, times // step * step, step, *more)


def bursts(length, period, offset, times):
    minute = times // 60 - 20 - offset
    return np.where((minute >= 0) & (minute < 360) & (minute % period < length), 1.5, 0.1)


@pytest.fixture(scope="module")
def history(tmp_path_factory):
    """The use by workload and the cluster's cores, read with the steps of a 14-day lookback."""
    folder, cluster = tmp_path_factory.mktemp("long"), RecordedCluster(LENGTH, interval=60)
    for name, (length, period) in BURSTS.items():
        for offset in OFFSETS:
            cluster.workload(f"{name}-{offset}", [Life()], partial(bursts, length, period, offset))
    cluster.workload("grown", [Life()], 0.1, memory=lambda at: np.where(at >= LENGTH - 60, 1500, 400) * MI)
    pod = {"namespace": NAMESPACE, "pod": "grown-abc-0", "container": "app"}
    kills = np.searchsorted([LENGTH - 55 * 60, LENGTH - 120], cluster.times)
    cluster.series("kube_pod_container_status_restarts_total", kills, **pod)
    cluster.series("kube_pod_container_status_last_terminated_reason", 1, reason="OOMKilled", **pod)
    with serving(cluster.write(folder)[1], folder) as url, Aligning(direct_endpoint(url, Credentials())) as client:
        found = lookback_of(cluster.objects, read_long_history(client, END - 14 * DAY, END, {}, lambda *_: None))
        cores = cluster_cores(client, START, END, {})
    return {name.partition("/")[2]: each.containers["app"] for name, each in found.workloads.items()}, cores


@pytest.mark.slow
@pytest.mark.parametrize("name", BURSTS)
def test_a_burst_at_any_offset_gives_the_same_advice(history, name):
    uses = [history[0][f"{name}-{offset}"].cpu for offset in OFFSETS]
    assert len({(each.level, each.peak, needed("cpu", each, 14 * DAY, Rules())) for each in uses}) == 1
    assert uses[0].peak >= 0.099 + 1.4 * BURSTS[name][0] / 5


@pytest.mark.slow
def test_the_newest_minutes_are_read_and_no_kill_counts_twice(history):
    uses, cores = history
    assert (uses["grown"].memory.peak, uses["grown"].memory.strain) == (1500 * MI, 2)
    assert cores.times[-1] == END


@pytest.mark.parametrize(("containers", "step"), [(0, 60), (240, 60), (400, 120), (50_000, 180)])
def test_rates_overlap_in_a_cluster_of_any_size(containers, step):
    assert rate_step(containers * 14 * DAY, 300) == step
