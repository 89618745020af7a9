"""The columns of a workload's pods that are kept from look to look are those that are made anew."""

from __future__ import annotations

import math
from random import Random

import numpy as np
from hypothesis import given, settings
from hypothesis import strategies as st

from stowplan_autoscaling.cosim.engine.load.running_pods import Member, Members
from stowplan_autoscaling.demand.load.pods import PodColumns
from support.sweeps import sampled


def anew(members: list[Member], *, takes_dead: bool) -> PodColumns:
    return PodColumns(
        [member.key for member in members],
        ready=[member.is_ready and (member.works or takes_dead) for member in members],
        started=[member.started for member in members],
        ready_since=[member.ready_since for member in members],
        startup=[member.startup for member in members],
        place=[member.row for member in members],
    )


def same(one: PodColumns, other: PodColumns) -> None:
    assert (one.keys, one.rows) == (other.keys, other.rows)
    for name in ("ready", "runs", "started", "ready_since", "startup", "speed", "place"):
        mine, theirs = getattr(one, name), getattr(other, name)
        assert mine.dtype == theirs.dtype, name
        assert np.array_equal(mine, theirs, equal_nan=mine.dtype == np.float64), name


@settings(max_examples=sampled(80), deadline=None)
@given(st.integers(0, 2**32), st.booleans())
def test_columns_that_are_kept_are_those_that_are_made_anew(seed: int, takes_dead: bool) -> None:
    """Pods come, change and go, some of them between two looks; what was handed out before stays as it was."""
    random = Random(seed)
    members, expected = Members(takes_dead=takes_dead), list[Member]()
    count, before, copy = 0, None, None
    for now in range(12):
        for _ in range(random.choice([0, 0, 1, 3, 30])):
            count += 1
            member = Member(f"p{count}", f"u{count}", 1000 - count, float(now))
            members.add(member)
            expected.append(member)
        for member in random.sample(expected, min(len(expected), random.choice([0, 0, 1, 4]))):
            member.is_ready, member.works = random.random() < 0.7, random.random() < 0.8
            member.started = random.choice([math.nan, float(now)])
            member.ready_since = random.choice([math.nan, float(now)])
            member.startup = random.choice([math.nan, 3.0])
            members.note(member)
        for member in random.sample(expected, min(len(expected), random.choice([0, 0, 1, 4]))):
            members.remove(member)
            expected.remove(member)
        if random.random() < 0.8:
            found = members.columns()
            same(found, anew(expected, takes_dead=takes_dead))
            assert members.rows is found.place
            if before is not None and copy is not None:
                same(before, copy)
            before, copy = found, anew(expected, takes_dead=takes_dead)
    assert list(members) == expected
    assert [members.get(member.key) for member in expected] == expected


def test_those_are_starting_that_run_and_are_not_ready_in_the_order_in_which_they_came() -> None:
    members = Members(takes_dead=False)
    again, young, crashed, gone = all_four = [Member(f"p{row}", f"u{row}", row, 0.0) for row in range(4)]
    for member in all_four:
        members.add(member)
    again.is_ready, crashed.started = True, math.nan
    members.note(again)
    members.note(crashed)
    members.remove(gone)
    assert members.starting() == [young]
    again.is_ready = False
    members.note(again)
    assert members.starting() == [again, young]
