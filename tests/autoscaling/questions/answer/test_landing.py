"""Which figures of a rehearsal get a row under "Where the pods land"."""

from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim.results.releases import AfterReleases, Landing, NodeLoad, Reading
from stowplan_autoscaling.questions.answer.landing import landing_tables
from stowplan_autoscaling.questions.answer.profiles import no_saving_sentences, profile_lines
from stowplan_autoscaling.questions.judge.verdicts.landing import compare_landings

ROW = Landing(figure="most-free", subject="memory", before=2**30, after=2**32)


def node(name="a", pool="", *, released=1, cpu=1, is_spot=False):
    amounts = {"allocatable": {"cpu": 4, "memory": 8, "gpu": 0}, "requested": {"cpu": cpu, "memory": 1, "gpu": 0}}
    return NodeLoad(name=name, pool=pool, is_spot=is_spot, released=released, **amounts)


def reading(*nodes, **most):
    return Reading(nodes=len(nodes), monthly_cost=0, loads=nodes or (node(),), most_on_node=most)


def rows(before, after):
    compared = compare_landings(before * 4, after * 4, 4 * len(before))
    return [(row.figure, row.subject, row.before, row.after) for row, is_clear in compared if is_clear]


def test_the_row_names_the_workload_that_changes_most():
    assert rows([reading(api=2, web=4)], [reading(api=1, web=2)]) == [("replicas-on-node", "web", 4, 2)]


@pytest.mark.parametrize(("last", "is_clear"), [(8, True), (9, False)])
def test_a_figure_that_each_seed_moves_is_clear_however_much_the_seeds_differ(last, is_clear):
    before, after = ([reading(web=most) for most in side] for side in ((3, 3, 9, 9), (2, 2, last, last)))
    assert compare_landings(before, after, 2)[0].is_clear == is_clear


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ([reading(api=2, web=1)], [reading(api=1, web=2)]),
        ([reading(web=1), reading(web=3)], [reading(web=3), reading(web=2.5)]),
        ([reading(node(cpu=1))], [reading(node(cpu=1.3))]),
        ([reading(web=3)], [reading()]),
    ],
    ids=["the sum stays", "the runs vary more", "under the floor", "the replicas are Pending"],
)
def test_an_unclear_difference_gets_no_row(before, after):
    assert rows(before, after) == []


def test_a_pool_that_only_one_side_has_gets_its_share():
    found = rows([reading(node("a", "main"))], [reading(node("b", "cheap", is_spot=True))])
    assert found == [("spot-share", "", 0, 1), ("pool-share", "cheap", 0, 1)]


def test_nodes_that_take_no_released_pod_hide_nothing():
    others = node("full", released=0, cpu=4), node("empty", released=0, cpu=0)
    found = rows([reading(node(cpu=3), *others)], [reading(node(cpu=1), *others)])
    assert found == [("fullest-node", "cpu", 0.75, 0.25), ("most-free", "cpu", 1, 3)]


def test_the_figures_do_not_grow_with_the_cluster():
    small, large = ([reading(*(node(str(n), str(n)) for n in range(size)))] * 2 for size in (20, 200))
    assert len(compare_landings(small, small, 1)) == len(compare_landings(large, large, 1))


@pytest.mark.parametrize(("details", "shown"), [(False, 4), (True, 6)])
def test_the_screen_has_four_rows_and_the_others_are_folded(details, shown):
    effect = AfterReleases(is_whole_change=True, landings=(ROW,) * 6, unclear_landings=(ROW,))
    tables = list(landing_tables([SimpleNamespace(after_releases=effect)], details=details))
    assert [(len(table.rows), table.is_folded) for table in tables] == [(shown, False), (6 - shown, True), (1, True)]
    assert [cell.text for cell in tables[0].rows[0]] == ["Most free memory on one of their nodes", "1.0 GiB", "4.0 GiB"]


@pytest.mark.parametrize(
    ("figures", "has_caution", "is_said"), [((ROW,), False, True), ((ROW,), True, False), ((), False, False)]
)
def test_only_measured_figures_show_that_pods_land_as_before(figures, has_caution, is_said):
    effect = AfterReleases(is_whole_change=True, unclear_landings=figures)
    assert ("where pods land" in no_saving_sentences(effect, has_caution=has_caution)) == is_said


def test_the_rehearsal_of_a_mixed_change_does_not_deny_what_jobs_save():
    effect = AfterReleases(is_whole_change=False, yields_to_replay=True)
    candidate = SimpleNamespace(after_releases=effect, cost_choice=SimpleNamespace(basis="nodes"))
    assert "for Deployments and StatefulSets" in profile_lines(candidate, object(), "USD")[0]
