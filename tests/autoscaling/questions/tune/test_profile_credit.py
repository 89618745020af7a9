"""A profile is advised for what it saves after releases, and not for the restart that moves pods to it."""

import pytest

from stowplan_autoscaling.questions.tune import cluster
from stowplan_autoscaling.questions.tune.rules import CONSOLIDATION, CPU, FAMILIES, HPA, MEMORY
from support.placebo_trial import loose, sparse
from support.tuning import searched

pytestmark = pytest.mark.slow


def search_for_a_profile(folder, dump):
    document = dump.simulation(duration="30m", settle="0s", seeds=1)
    del document["spec"]["nodePools"]
    return searched(folder, document, trials=1, keep=[CPU, MEMORY, HPA, CONSOLIDATION, FAMILIES])


def test_a_placebo_is_dropped_although_its_replay_saves(tmp_path, monkeypatch):
    monkeypatch.setattr(cluster, "_PACKING", {})
    search = search_for_a_profile(tmp_path, sparse())
    assert not search.confirmed.advice.cluster
    assert list(search.dropped.values()) == ["it shows no clear saving after rollouts"]


def test_packing_is_advised_where_the_releases_show_its_saving(tmp_path):
    search = search_for_a_profile(tmp_path, loose())
    ((change, saving),) = search.confirmed.advice.cluster
    assert change.subject == f"SchedulerProfile {cluster.PACKING_NAME}"
    assert saving > 0
