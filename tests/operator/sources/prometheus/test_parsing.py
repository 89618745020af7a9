"""A query from a change reads only the series of its own cluster."""

import random

import pytest

from stowplan_autoscaling.questions.fitting.queues.brokers import Sign
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint
from stowplan_operator.sources.prometheus.parsing import confined, has_fine_subquery, nodes_of
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import START, RecordedCluster

PROD = {"cluster": "prod"}


@pytest.mark.parametrize(
    ("query", "text"),
    [
        ("jobs", 'jobs{cluster="prod"}'),
        ('sum by (a, b) (rate(jobs{q="}"}[1m]))', 'sum by (a, b) (rate(jobs{cluster="prod",q="}"}[1m]))'),
        ('{__name__="a"} or vector(0)', '{cluster="prod",__name__="a"} or vector(0)'),
        ("a / on (x) group_left b offset 5m", 'a{cluster="prod"} / on (x) group_left b{cluster="prod"} offset 5m'),
        ('a{q="#"} # b', 'a{cluster="prod",q="#"}  '),
        ('a{cluster="prod"} * 1e3', 'a{cluster="prod",cluster="prod"} * 1e3'),
        ("job:orders:rate5m > bool 0", 'job:orders:rate5m{cluster="prod"} > bool 0'),
    ],
)
def test_each_selector_gets_the_labels(query, text):
    assert confined(query, PROD) == text


@pytest.mark.parametrize(
    ("query", "sign"),
    [
        ("rate(", Sign.MALFORMED),
        ("a) or sum(b", Sign.MALFORMED),
        ("WITH (f = b) f", Sign.MALFORMED),
        ('a{q="1" or q="2"}', Sign.UNCONFINED),
        ("info(a)", Sign.UNCONFINED),
        ('a{cluster="other"}', Sign.OTHER_CLUSTER),
        (" + ".join(["a"] * 1500), Sign.TOO_LONG),
    ],
    ids=lambda value: value[:20],
)
def test_a_query_that_could_read_another_cluster_is_refused(query, sign):
    assert confined(query, PROD) is sign


def test_a_long_query_is_parsed_unless_it_is_too_deep():
    names = [f"m{number}" for number in range(900)]
    assert [node.name for node in nodes_of(" + ".join(names)) if hasattr(node, "name")] == names
    for deep in ("-" * 6000 + "a", "(" * 3000 + "a" + ")" * 3000, "a or " * 1200 + "a", "a==" * 2000 + "a"):
        assert nodes_of(deep) is None


def test_a_subquery_counts_as_too_fine_if_its_text_cannot_be_parsed():
    assert has_fine_subquery("max_over_time(a[300d:1ms]) # " + "+" * 1001)
    assert not has_fine_subquery("max_over_time(a[5m:30s])")
    assert not has_fine_subquery("rate(job:a[5m]) default 0")


def random_query(draw, depth=3):
    selectors = (
        "a",
        "b",
        "a{}",
        'b{q="x"}',
        "a {q!='#'}",
        '{__name__="b"}',
        'a{cluster=~".+"}',
        "b offset 1m",
        "on_call",
    )
    if not depth:
        return draw.choice(selectors)
    one, other = random_query(draw, depth - 1), random_query(draw, draw.randrange(depth))
    forms = (
        f"sum({one})", f"max by (q) ({one})", f"sum({one}) without (q)", f"({one}) OR ({other})",
        f"sum({one}) + on () group_left sum({other})", f"max_over_time(({one})[2m:30s])",
        f"sum({one}) # {other.splitlines()[0]}\n * 2", f'label_replace({one}, "q", "b{{}}", "q", "a")',
    )  # fmt: skip
    return draw.choice(forms)


@pytest.mark.slow
@pytest.mark.parametrize("flavour", [PROMETHEUS, VICTORIA])
def test_a_confined_query_gives_what_it_would_in_a_store_of_its_own(tmp_path, flavour):
    def answers(name, clusters, queries):
        recorded = RecordedCluster(600)
        for cluster, scale in clusters.items():
            for value, metric in enumerate(("a", "b", "on_call"), start=1):
                recorded.series(metric, scale * value, q="x", cluster=cluster)
        with (
            serving(recorded.write(tmp_path / name)[1], tmp_path / name / "store", flavour) as url,
            Client(direct_endpoint(url, Credentials())) as client,
        ):
            return [[series.values[0] for series in client.at(f"sum({query}\n)", [START + 600])] for query in queries]

    draw = random.Random(1)
    queries = [random_query(draw) for _ in range(150)]
    alone = answers("alone", {"prod": 1}, queries)
    assert all(alone)
    assert answers("shared", {"prod": 1, "other": 1000}, [confined(query, PROD) for query in queries]) == alone
