"""Preemption on a node that another scheduler uses too."""

from __future__ import annotations

from itertools import pairwise

import pytest
from msgspec.structs import replace

from stowplan_operator.worker.requests import BindPod, DeletePod, EmitEvent, PatchPod
from stowplan_operator.worker.settings import Mode
from support.machines import SECOND, Desk, of, profile, settings, small, the, waiting

THEIRS = "default-scheduler"


def nominated(pod, node="n1"):
    return replace(pod, status=replace(pod.status, nominated_node_name=node))


def on(pod, node="n1"):
    return replace(pod, spec=replace(pod.spec, node_name=node))


BIG = nominated(waiting("big", "1", THEIRS, priority=1000))


@pytest.mark.parametrize(("priority", "binds"), [(0, 0), (1000, 0), (1001, 1)])
def test_room_is_kept_for_another_schedulers_nominee_unless_our_pod_is_more_important(priority, binds):
    desk = Desk(small(), BIG, waiting(priority=priority))
    assert len(of(BindPod, desk.settle(10 * SECOND))) == binds


@pytest.mark.parametrize(
    "change",
    [
        lambda desk: desk.lose(BIG),
        lambda desk: desk.see(nominated(BIG, "")),
        lambda desk: desk.see(nominated(BIG, "elsewhere")),
        lambda desk: desk.see(on(BIG, "elsewhere")),
        lambda desk: desk.see(replace(BIG, status=replace(BIG.status, phase="Failed"))),
        lambda desk: desk.see(replace(BIG, metadata=replace(BIG.metadata, deletion_timestamp="2026-01-01T00:00:00Z"))),
    ],
)
def test_the_room_is_used_as_soon_as_the_nomination_ends(change):
    desk = Desk(small(), BIG, waiting())
    desk.answer(the(PatchPod, desk.tick()), 200)
    change(desk)
    assert the(BindPod, desk.settle(5 * SECOND)).node == "n1"


def test_a_paused_profile_reserves_nothing_until_another_worker_takes_its_name():
    pod = nominated(waiting("big", "1", "dense", priority=1000))
    desk = Desk(small(), pod, given=settings(profile(), profile("dense", Mode.PAUSED)))
    assert desk.machine.scheduler.nominated_nodes() == ()
    desk.machine.reconfigure(settings(), desk.now)
    assert desk.machine.scheduler.nominated_nodes() == ("n1",)


def test_our_preemption_does_not_write_to_another_schedulers_nominee():
    desk = Desk(small(), on(waiting("victim", "1")), BIG, waiting("top", "1", priority=2000))
    assert {patch.key for patch in of(PatchPod, desk.tick())} == {"default/top", "default/victim"}


def contest(desk, seconds, replacement):
    """Answer every request, and put `replacement(number)` in each victim's place. Returns (second, request) pairs."""
    log, requests = [], []
    for second in range(0, seconds, 10):
        requests += desk.settle(second * SECOND)
        while requests:
            request = requests.pop(0)
            log.append((second, request))
            if not isinstance(request, EmitEvent):
                requests += desk.answer(request, 200)
            if isinstance(request, DeletePod):
                victim = desk.objects["Pod", request.key]
                requests += desk.lose(victim)
                requests += desk.see(on(replacement(len(log)), victim.spec.node_name))
    return log


def test_a_preemptor_whose_room_is_taken_backs_off_for_longer_each_time_and_says_so():
    big = waiting("big", "1", priority=1000)
    desk = Desk(small(), on(waiting("web", "1", THEIRS)), big)
    log = contest(desk, 4 * 3600, lambda number: waiting(f"web-{number}", "1", THEIRS))
    evictions = [second for second, request in log if isinstance(request, DeletePod)]
    gaps = [later - earlier for earlier, later in pairwise(evictions)]
    for gap, backoff in zip(gaps, [300, 600, 1200, 2400, 3600, 3600], strict=True):
        assert backoff <= gap <= backoff + 360
    requests = [request for _, request in log]
    events = [event for event in of(EmitEvent, requests) if event.reason == "PreemptionContested"]
    assert events[0].note == (
        "default-scheduler bound lower-priority pods to the room that was freed on node n1; "
        "this pod evicts no more pods for 5 minutes"
    )
    assert "preemption for pod default/big backs off" in desk.machine.contested()["stowplan"]
    desk.see(small("n2"))
    bind = the(BindPod, desk.settle(desk.now + 20 * SECOND))
    desk.show_bound(bind)
    assert (bind.node, desk.machine.contested()) == ("n2", {})


def test_room_that_a_more_important_pod_takes_is_no_contest():
    """It would happen with one scheduler too, and it cannot repeat."""
    victims = [on(waiting(f"web-{name}", "1", THEIRS), name) for name in ("n1", "n2")]
    desk = Desk(small("n1"), small("n2"), *victims, waiting("big", "1", priority=1000))
    log = contest(desk, 40, lambda number: waiting(f"top-{number}", "1", THEIRS, priority=2000))
    assert len(of(DeletePod, [request for _, request in log])) == 2
    assert desk.machine.contested() == {}
