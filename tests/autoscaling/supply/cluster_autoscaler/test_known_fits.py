"""A pod that fitted on a node is not asked about again, until something has changed that a filter may read."""

from __future__ import annotations

from random import Random

import pytest

from stowplan_autoscaling.supply.cluster_autoscaler import known_fits
from stowplan_autoscaling.supply.cluster_autoscaler.filters import filter_profile
from stowplan_autoscaling.supply.cluster_autoscaler.snapshot import ClusterSnapshot
from stowplan_scheduler.config import load_configuration
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.objects import Node
from support.builders import node, pod, selector, service
from support.sweeps import sampled

from .builders import ZONE
from .snapshots import INTERNER, new_snapshot, node_info

WEB = INTERNER.info(pod("web").labels(app="web").req(cpu="1").build())
GUARD = INTERNER.info(pod("guard").anti_affinity("zone", selector(app="web")).build())


def is_known(snapshot: ClusterSnapshot, asked: PodInfo, name: str) -> bool:
    info = snapshot.get(name)
    assert info is not None
    return snapshot.known.fits(asked, info)


def one_zone() -> ClusterSnapshot:
    return new_snapshot([node(name).zone("x").build() for name in "ab"])


def test_an_answer_outlasts_the_fork_in_which_it_was_given() -> None:
    snapshot = one_zone()
    snapshot.fork()
    assert snapshot.schedule(WEB, "a").is_success
    assert not is_known(snapshot, WEB, "a")
    snapshot.revert()
    assert [is_known(snapshot, WEB, name) for name in "ab"] == [True, False]


def test_a_pod_that_comes_back_to_another_node_keeps_it_out_again() -> None:
    snapshot = one_zone()
    snapshot.add_pod(GUARD, "b")
    snapshot.fork()
    snapshot.remove_pod(GUARD, "b")
    assert snapshot.check(WEB, "a").is_success
    snapshot.revert()
    assert snapshot.check(WEB, "a").plugin == "InterPodAffinity"


def test_a_new_service_brings_the_default_constraints_of_the_profile() -> None:
    constraint = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}
    spread = {"name": "PodTopologySpread", "args": {"defaultingType": "List", "defaultConstraints": [constraint]}}
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    config, stores = load_configuration({**head, "profiles": [{"pluginConfig": [spread]}]}), Stores()
    snapshot = ClusterSnapshot(filter_profile(config, stores), stores)
    snapshot.add(node_info(node("in-no-zone").build()))
    assert snapshot.check(WEB, "in-no-zone").is_success
    stores.services["default/web"] = service("web", app="web")
    stores.version += 1
    assert snapshot.check(WEB, "in-no-zone").plugin == "PodTopologySpread"
    assert snapshot.check(INTERNER.info(pod("other").build()), "in-no-zone").is_success
    assert snapshot.check(WEB, "in-no-zone").plugin == "PodTopologySpread"


def test_a_port_counts_although_the_amounts_are_the_same() -> None:
    snapshot = one_zone()
    asked, harmless, rival = (INTERNER.info(pod(f"p{n}").port(port).build()) for n, port in enumerate((80, 81, 80)))
    snapshot.add_pod(harmless, "a")
    assert snapshot.check(asked, "a").is_success
    snapshot.remove_pod(harmless, "a")
    snapshot.add_pod(rival, "a")
    assert snapshot.check(asked, "a").plugin == "NodePorts"


def test_answers_are_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(known_fits, "MOST_ANSWERS", 1)
    snapshot = one_zone()
    assert all(snapshot.check(WEB, name).is_success for name in "ab")
    assert [is_known(snapshot, WEB, name) for name in "ab"] == [False, True]


def test_the_table_hears_of_changes_although_all_answers_are_known(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each fork leaves two changes: the pod came, and went. The fourth one finds six, more than may wait."""
    monkeypatch.setattr(f"{ClusterSnapshot.__module__}._MOST_UNTOLD", 4)
    snapshot, heard = one_zone(), []
    snapshot.check(WEB, "a")
    for _ in range(4):
        before = snapshot.cluster.table.rows.end
        snapshot.fork()
        snapshot.schedule(WEB, "a")
        snapshot.revert()
        heard.append(snapshot.cluster.table.rows.end != before)
    assert heard == [False, False, False, True]


def drawn_node(random: Random, name: str) -> Node:
    made = node(name).capacity(cpu=random.choice("24")).zone(random.choice("xy"))
    return (made.taint("other") if random.random() < 0.2 else made).build()


def drawn_pod(random: Random, name: str) -> PodInfo:
    made, like = pod(name).labels(app=random.choice(["web", "db"])).req(cpu=random.choice("12")), selector(app="web")
    match random.randrange(12):
        case 0:
            made.anti_affinity("zone", like)
        case 1:
            made.affinity("zone", like)
        case 2 | 3:
            made.spread("zone", like)
        case 4:
            made.tolerate(operator="Exists")
    return INTERNER.info(made.build())


@pytest.mark.parametrize("seed", range(sampled(6)))
def test_a_snapshot_that_remembers_answers_as_one_that_forgets(seed: int) -> None:
    random, recalled = Random(seed), 0
    nodes = [drawn_node(random, name) for name in "abcd"]
    ours, plain = both = new_snapshot(nodes), new_snapshot(nodes)
    for _ in range(80):
        changed = drawn_node(random, random.choice("abcd"))
        for snapshot in both:
            snapshot.fork()
            snapshot.set_node(changed.metadata.name, changed)
        for number in range(8):
            asked, name = drawn_pod(random, f"p{number}"), random.choice("abcd")
            recalled += is_known(ours, asked, name)
            plain.known.forget()
            assert ours.schedule(asked, name) == plain.schedule(asked, name)
        for snapshot in both:
            snapshot.revert()
    assert recalled
