"""Keys that wait for their time, and their order when several are due at once."""

from __future__ import annotations

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from stowplan_autoscaling.cluster.delay_heap import DelayHeap


def drained(heap: DelayHeap) -> list[str]:
    keys = []
    while heap.next_at is not None:
        keys.append(heap.pop())
    return keys


def test_ties_come_in_the_order_of_go_s_heap() -> None:
    """The moves of a real client-go queue with three CronJobs: the key that came back last is behind its equal."""
    heap = DelayHeap()
    for key, when in (("cron3", 300), ("cron1", 240), ("cron2", 240)):
        heap.push(key, when)
    heap.push("cron1", 170)
    assert heap.pop() == "cron1"
    heap.push("cron1", 240)
    assert drained(heap) == ["cron2", "cron1", "cron3"]


def test_last_key_takes_the_place_of_the_first() -> None:
    """Four equal keys: container/heap moves the last one to the top when the first is taken."""
    heap = DelayHeap()
    for key in "abcd":
        heap.push(key, 1)
    assert drained(heap) == ["a", "d", "c", "b"]


@given(st.lists(st.tuples(st.sampled_from("abcdefgh"), st.integers(0, 9))))
def test_each_key_waits_once_until_its_earliest_time(wishes: list[tuple[str, int]]) -> None:
    """Whatever the order of the wishes."""
    heap = DelayHeap()
    earliest: dict[str, int] = {}
    for key, when in wishes:
        before, known = heap.next_at, earliest.get(key)
        is_first = heap.push(key, when)
        earliest[key] = min(when, earliest.get(key, when))
        assert is_first == (before is None or when < before)
        assert heap.next_at == min(earliest.values())
        assert not is_first or known is None or when < known
    times = []
    while heap.next_at is not None:
        times.append((heap.next_at, heap.pop()))
    assert [when for when, _ in times] == sorted(earliest.values())
    assert {key: when for when, key in times} == earliest


def pop_as_go_does(entries: list[tuple[int, str]]) -> str:
    """The last one takes the top, and changes places with its earlier child, the left of equals, while that is less."""
    entries[0], entries[-1] = entries[-1], entries[0]
    (_, key), place = entries.pop(), 0
    while True:
        family = [at for at in (place, 2 * place + 1, 2 * place + 2) if at < len(entries)]
        least = min(family, key=lambda at: entries[at][0], default=place)
        if least == place:
            return key
        entries[place], entries[least], place = entries[least], entries[place], least


@pytest.mark.parametrize("seed", range(5))
def test_the_order_is_that_of_go_while_ties_come_and_go(seed: int) -> None:
    random, heap, entries = Random(seed), DelayHeap(), list[tuple[int, str]]()
    for step in range(3000):
        if len(entries) > random.randrange(12):
            assert heap.pop() == pop_as_go_does(entries)
            continue
        key, when = random.choice("abcdefghijklmnop"), step // 4 + random.randrange(20)
        heap.push(key, when)
        if all(key != held for _, held in entries):
            entries.append((when, key))
        place = [held for _, held in entries].index(key)
        entries[place] = min(entries[place], (when, key))
        while place and entries[place][0] < entries[above := (place - 1) // 2][0]:
            entries[place], entries[above], place = entries[above], entries[place], above
