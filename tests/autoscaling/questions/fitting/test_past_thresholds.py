"""Which recorded outages and waits are incidents. Times are minutes."""

from types import SimpleNamespace
from unittest.mock import patch

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.quality.missing_series import check_series
from stowplan_autoscaling.questions.fitting.survey import past

MINUTES = np.arange(0, 120.5, 0.5)
WEB = "Deployment shop/web"


def during(*periods):
    return np.array([any(begin <= minute < end for begin, end in periods) for minute in MINUTES])


def moment(minute, **labels):
    return Series({"namespace": "shop", **labels}, np.array([7200.0]), np.array([60.0 * minute]))


def codes(
    replicas=1,
    down=(),
    gaps=(),
    bound=(),
    released=(),
    nodes=(),
    limits=None,
    kind="Deployment",
    more=None,
    needs=1,
    placeholders=(),
    as_incidents=False,
):
    """A node is the minute at which its oldest pod was created, and the minute at which it joined."""
    replicas, is_scraped = replicas * np.ones(len(MINUTES)), ~during(*gaps)
    is_down = during(*down) & is_scraped
    bindings = {"web-old": [-60, *bound], "web-new": released}
    nodes = {f"node-{number}": times for number, times in enumerate([(-60, -60), *nodes])}
    labels = {"namespace": "shop", kind.lower(): "web"}
    owners = {name: ("ReplicaSet", name) if kind == "Deployment" else (kind, "web") for name in bindings}
    signals = {
        Signal.DEPLOYMENT_REPLICAS: [Series(labels, 60 * MINUTES[is_scraped], replicas[is_scraped])],
        Signal.NONE_READY: [Series(labels, 60 * MINUTES[is_down], replicas[is_down])],
        Signal.REPLICASET_OWNERS: [
            moment(1, replicaset=name, owner_kind="Deployment", owner_name="web") for name in bindings
        ],
        Signal.POD_SCHEDULED: [
            moment(minute, owner_kind=owner_kind, owner_name=owner)
            for name, (owner_kind, owner) in owners.items()
            for minute in bindings[name]
        ],
        Signal.NODE_OLDEST_POD: [moment(oldest, node=name) for name, (oldest, _) in nodes.items() if oldest],
        Signal.NODE_CREATED: [moment(joined, node=name) for name, (_, joined) in nodes.items()],
    }
    history = History(start=0, end=7200, step=30, coarse_step=300, rate_window=90, signals=signals | (more or {}))
    template = {"spec": {"containers": [{"name": "app", "resources": {"limits": limits or {}}}]}}
    web = {"kind": kind, "metadata": {"namespace": "shop", "name": "web"}, "spec": {"template": template}}
    snapshot = SimpleNamespace(needs={WEB: SimpleNamespace(ready=needs)})
    with patch.object(past, "placeholders_of", return_value=placeholders):
        if as_incidents:
            return past.past_incidents([web], history, snapshot)
        return [found.code for found in past.past_findings([web], history, snapshot, None)]


def running(pods):
    owner = {"namespace": "shop", "owner_kind": "ReplicaSet", "owner_name": "web-old"}
    return {Signal.PODS: [Series(owner, 60 * MINUTES, np.full(len(MINUTES), pods))]}


REVISED = {Signal.REVISIONS: [Series({"namespace": "shop", "statefulset": "web"}, np.array([600.0]), np.ones(1))]}
OUTAGES = {
    "five minutes": ({"down": [(10, 15)]}, True),
    "under five minutes": ({"down": [(10, 14.5)]}, False),
    "twice within an hour": ({"down": [(10, 13), (65, 68)]}, True),
    "twice in two hours": ({"down": [(10, 13), (75, 78)]}, False),
    "not ended": ({"down": [(100, 121)]}, False),
    "a release": ({"down": [(10, 19.5)], "released": [10]}, False),
    "a release of ten minutes": ({"down": [(10, 20)], "released": [10]}, True),
    "long after a release": ({"down": [(30, 35)], "released": [10]}, True),
    "a start from zero": ({"down": [(30, 39.5)], "replicas": MINUTES >= 30, "bound": [30]}, False),
    "a start of ten minutes": ({"down": [(30, 40)], "replicas": MINUTES >= 30, "bound": [30]}, True),
    "a start before the history": ({"down": [(0, 6)]}, False),
    "releases are not recorded": ({"down": [(10, 16)], "more": {Signal.POD_SCHEDULED: []}}, False),
    "a StatefulSet": ({"down": [(10, 16)], "kind": "StatefulSet"}, True),
    "a StatefulSet's release": ({"down": [(10, 16)], "kind": "StatefulSet", "more": REVISED}, False),
    "downtime is accepted": ({"down": [(10, 30)], "needs": 0}, False),
    "a placeholder": ({"down": [(10, 30)], "placeholders": [WEB]}, False),
    "a scale to zero": ({"replicas": ~during((10, 40)), "bound": [40]}, False),
    "a gap adds no time": ({"down": [(10, 22)], "gaps": [(11, 21)]}, False),
    "a gap ends no outage": ({"down": [(100, 121)], "gaps": [(110, 115)]}, False),
}


@pytest.mark.parametrize(("history", "is_named"), OUTAGES.values(), ids=OUTAGES)
def test_which_outages_are_named(history, is_named):
    assert codes(**history) == ["recorded-outages"] * is_named


WAITS = {
    "three minutes": ({"bound": [23]}, True),
    "under three minutes": ({"bound": [22.5]}, False),
    "not ended": ({}, False),
    "bound in a gap": ({"bound": [20, 50], "gaps": [(15, 30)]}, False),
    "scaled down while Pending": ({"replicas": 1 + during((20, 28)), "more": running(1)}, True),
    "cAdvisor saw it run": ({"bound": [28], "more": running(2)}, False),
    "not its turn in a StatefulSet": ({"bound": [28], "kind": "StatefulSet"}, False),
    "nodes are not recorded": ({"bound": [28], "more": {Signal.NODE_CREATED: []}}, False),
    "an ordinary boot": ({"bound": [24], "nodes": [(20, 23.5)]}, False),
    "a slow boot": ({"bound": [29.5], "nodes": [(20, 26)]}, False),
    "a boot of ten minutes": ({"bound": [30], "nodes": [(20, 29.5)]}, True),
    "other room came before the node": ({"bound": [24], "nodes": [(25, 25)]}, False),
    "a later pod took its node": ({"bound": [24], "nodes": [(23.5, 24)]}, False),
    "a GPU's driver": ({"bound": [28], "nodes": [(20, 22)], "limits": {"nvidia.com/gpu": "1"}}, False),
    "a node came long after": ({"bound": [24], "nodes": [(None, 28)]}, True),
    "no pod waited for the node": ({"bound": [28], "nodes": [(26, 26)]}, True),
    "its pods are not recorded": ({"bound": [28], "nodes": [(None, 27)]}, False),
    "a node came before": ({"bound": [28], "nodes": [(18, 19)]}, True),
    "a node came early and was not enough": ({"bound": [28], "nodes": [(20, 21.5)]}, True),
    "a node came for a later pod": ({"bound": [28], "nodes": [(26, 27.5)]}, True),
}


@pytest.mark.parametrize(("history", "is_named"), WAITS.values(), ids=WAITS)
def test_which_waits_of_a_replica_from_minute_20_are_named(history, is_named):
    assert codes(**{"replicas": 1 + (MINUTES >= 20), **history}) == ["recorded-waits"] * is_named


@pytest.mark.parametrize("is_scraped", [True, False])
def test_a_history_without_ready_replicas_says_so_without_a_warning(is_scraped):
    name, out = "kube_deployment_status_replicas_ready", Output()
    signals = dict.fromkeys((Signal.DEPLOYMENT_REPLICAS, Signal.REPLICASET_OWNERS), (moment(1),))
    signals[Signal.PRESENT] = [moment(1, series=name)] * is_scraped
    history = History(start=0, end=7200, step=30, coarse_step=300, rate_window=90, signals=signals)
    check_series([{"kind": "Deployment", "metadata": {"name": "web"}}], history, out)
    said = {"assumptions": [f"outages that have ended were not checked, because the history lacks {name}"]}
    assert out.recording == {"warnings": [], **({} if is_scraped else said)}


@pytest.mark.parametrize(
    ("history", "incidents"),
    [
        ({"bound": [22]}, [("wait", 120)]),
        ({"bound": [21.5]}, []),
        ({"bound": [24], "nodes": [(20, 23.5)]}, [("wait", 240)]),
        ({"bound": [24], "placeholders": [WEB]}, []),
        ({"replicas": 1, "down": [(10, 15)]}, [("outage", 300)]),
    ],
)
def test_a_wait_is_stated_from_two_minutes_even_during_an_ordinary_boot(history, incidents):
    found = codes(**{"replicas": 1 + (MINUTES >= 20), **history}, as_incidents=True)
    assert [(incident.kind, incident.seconds) for incident in found] == incidents


@pytest.mark.parametrize(
    ("history", "lacked_node"),
    [
        pytest.param({"bound": [24], "nodes": [(20, 23.5)]}, True, id="a node joined"),
        pytest.param({"bound": [24], "nodes": [(18, 19.5)]}, True, id="a node was starting"),
        pytest.param({"bound": [24], "nodes": [(50, 51)]}, False, id="bound to a node that was there"),
    ],
)
def test_a_replica_waited_for_a_node_only_if_one_came(history, lacked_node):
    (wait,) = codes(replicas=1 + (MINUTES >= 20), **history, as_incidents=True)
    assert wait.lacked_node == lacked_node
