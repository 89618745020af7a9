"""The step of a history follows the scrape interval, however briefly most pods live."""

import pytest

from stowplan_operator.prometheus import Client, Credentials, direct_endpoint, read_history
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import START, Life, RecordedCluster

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("store", [PROMETHEUS, VICTORIA])
@pytest.mark.parametrize(("interval", "jobs"), [(30, 40), (300, 0)])
def test_short_jobs_do_not_look_like_rare_scrapes(tmp_path, store, interval, jobs):
    cluster = RecordedCluster(1200, interval)
    cluster.node("node-0")
    cluster.workload("web", [Life()], 0.1)
    for number in range(jobs):
        cluster.job(f"build-{number}", 25 * number, 100)
    with (
        serving(cluster.write(tmp_path)[1], tmp_path / "store", store) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        assert read_history(client, START + 7, START + 1187).step == interval
