"""What rehearsed releases say about the pods that are Pending today."""

import pytest

from stowplan_autoscaling.cosim.results.releases import AfterReleases, PendingWorkload


@pytest.mark.parametrize(("before", "after", "is_credited"), [(0, 4, True), (1, 3, True), (0, 1, False), (3, 4, False)])
def test_one_lucky_run_does_not_show_that_a_profile_makes_room(before, after, is_credited):
    pending = PendingWorkload(workload="Deployment shop/large", runs=4, before=before, after=after)
    assert AfterReleases(is_whole_change=True, pending=(pending,)).places_pods == is_credited
