"""How often a query from a change runs, with which labels, and what its failure is called."""

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.history import Series
from stowplan_operator.sources.prometheus import client
from stowplan_operator.sources.prometheus.endpoint import PrometheusError, QueryError
from stowplan_operator.sources.prometheus.team_queries import ChangeQueries, TeamQueries


class Store:
    """Answers only queries without the cluster's labels, as for a broker that clusters share."""

    def __init__(self, error=None, **labels):
        self.asked, self._error, self._labels = [], error, labels

    def __call__(self, queries):
        self.asked += queries.values()
        if self._error:
            raise self._error
        facts = [fact for fact, query in queries.items() if "prod" not in query]
        return [Series({"fact": fact, **self._labels}, np.zeros(1), np.ones(1)) for fact in facts]


def teams(store, *, is_operator=False, live=(), labels=None):
    change = ChangeQueries([], frozenset(live), confines_annotations=is_operator)
    return TeamQueries(store, {"cluster": "prod"} if labels is None else labels, 0, change)


def facts(found):
    return [series.label("fact") for series in found]


@pytest.mark.parametrize(
    ("options", "asked"),
    [
        ({"is_operator": True}, ['sum(jobs{cluster="prod"}\n)']),
        ({}, ['sum(jobs{cluster="prod"}\n)', 'sum(jobs{cluster=""}\n)']),
        ({"is_operator": True, "live": ["jobs"]}, ["sum(jobs\n)"]),
        ({"labels": {}}, ["sum(jobs\n)"]),
    ],
    ids=["operator", "command line", "of a live object", "without labels"],
)
def test_a_new_annotation_reads_only_this_cluster_or_series_of_none(options, asked):
    store = Store()
    teams(store, **options).of_annotations({"backlog": "jobs"})
    assert store.asked == asked


@pytest.mark.parametrize(
    ("query", "sign"), [('jobs{cluster="us"}', "other_cluster"), ("info(jobs)", "unconfined"), ("jobs{", "malformed")]
)
def test_a_refused_annotation_does_not_run(query, sign):
    store = Store()
    assert facts(teams(store).of_annotations({"backlog": query})) == [sign]
    assert store.asked == []


def test_a_query_that_names_this_cluster_is_not_blamed_for_naming_another():
    assert teams(Store()).of_annotations({"backlog": 'jobs{cluster="prod"}'}) == []


def test_a_trigger_never_runs_as_written_in_a_shared_store():
    store = Store()
    assert teams(store, live=["jobs"]).of_trigger({"rate": "jobs"}) == []
    assert store.asked == ['sum(jobs{cluster="prod"}\n)', 'count(jobs{cluster="prod"}\n)']


def test_only_the_annotations_of_live_objects_run_unless_new_queries_are_allowed():
    store = Store()
    change = ChangeQueries([], frozenset({"jobs"}), confines_annotations=True, allows_new_queries=False)
    reader = TeamQueries(store, {}, 0, change)
    assert facts(reader.of_trigger({"rate": "sales"})) == ["not_allowed"]
    assert facts(reader.of_annotations({"arrivals": "sales", "backlog": "jobs"})) == ["not_allowed"]
    assert facts(reader.of_annotations({"backlog": "jobs"})) == ["backlog"]
    assert store.asked == ["sum(jobs\n)"]


def test_twenty_queries_run_for_one_question():
    store = Store()
    reader = teams(store, labels={})
    found = [facts(reader.of_annotations({"backlog": f"jobs{number}"})) for number in range(22)]
    assert found == [["backlog"]] * 20 + [["too_many"]] * 2
    assert len(store.asked) == 20


@pytest.mark.parametrize(
    ("steps", "found"),
    [
        ("1h:10ms", "too_fine"),
        ("300d:1s", "too_fine"),
        ("1h # [5m:1m]\n:10ms", "too_fine"),
        ("1h:0.01i", "too_fine"),
        ("7d:1m", "backlog"),
        ("5m:", "backlog"),
    ],
)
@pytest.mark.parametrize("metricsql", ["", " default 0"])
def test_a_subquery_that_could_overload_the_server_never_runs(steps, found, metricsql):
    store, query = Store(), f"max_over_time(jobs[{steps}]){metricsql}"
    assert facts(teams(store, labels={}).of_annotations({"backlog": query})) == [found]
    assert bool(store.asked) == (found == "backlog")


def test_a_class_of_characters_is_no_subquery():
    query = 'sum(jobs{queue=~"orders-[[:digit:]]+"}) default 0'
    assert facts(teams(Store(), labels={}).of_annotations({"backlog": query})) == ["backlog"]


@pytest.mark.parametrize("is_live", [False, True])
@pytest.mark.parametrize(
    ("query", "found"),
    [
        ("sum(increase(jobs[5m]))", "not_per_second"),
        ('jobs_total{queue="mail"}', "not_per_second"),
        ("increase(a_total[1m]) + increase(b_total[1m])", "not_per_second"),
        ("rate(jobs_total[1m]) * 60", "not_per_second"),
        ("(60) * sum(queue:jobs:rate1m)", "not_per_second"),
        ("rate(jobs_total[1m]) * 60 / 60", "arrivals"),
        ("increase(jobs_total[5m]) / 300", "arrivals"),
        ("increase(jobs_total[10s]) * 0.1", "arrivals"),
        ("rate(jobs_total[1m]) or 0 * jobs_total", "arrivals"),
        ("deriv(jobs_total[2m])", "arrivals"),
        ("queue:rate1m:jobs_total", "arrivals"),
        ("jobs_per_second", "arrivals"),
        ("rate(jobs_total)", "arrivals"),
    ],
)
def test_arrivals_are_refused_only_if_their_query_is_plainly_a_count(query, found, is_live):
    reader = teams(Store(), labels={}, live=[query] if is_live else [])
    assert facts(reader.of_annotations({"arrivals": query})) == [found]


def test_series_that_escape_the_sum_are_dropped():
    assert facts(teams(Store(pod="other"), labels={}).of_trigger({"rate": "a) or (b"})) == ["malformed"]


@pytest.mark.parametrize(
    ("error", "found"),
    [
        (client._SlowError, ["too_slow"]),
        (client._TooLargeError, ["too_large"]),
        (QueryError, ["too_large"]),
        (client._MalformedError, ["malformed"]),
        (PrometheusError, []),
    ],
)
def test_a_failed_query_has_its_cause(error, found):
    assert facts(teams(Store(error("no"))).of_trigger({"rate": "jobs"})) == found
