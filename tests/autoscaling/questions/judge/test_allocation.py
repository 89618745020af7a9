"""Who costs what, on two nodes whose shares follow from arithmetic."""

import io

import pytest
import yaml

from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.results.allocation import Share, sum_of
from stowplan_autoscaling.experiment import LocalExecutor, compare, plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.report import write_report
from stowplan_operator.cli.output.compare_tables import print_comparison


def pod_spec(pool, cores):
    requests = {"cpu": cores, "memory": f"{4 * cores}Gi"}
    return {
        "nodeSelector": {"pool": pool},
        "containers": [{"name": "app", "image": "app", "resources": {"requests": requests}}],
    }


def deployment(namespace, name, pool, cores, **labels):
    labels |= {"app": name}
    spec = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod_spec(pool, cores)},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"namespace": namespace, "name": name},
        "spec": spec,
    }


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    groups = [
        {"name": name, "count": 1, "capacity": {"cpu": 4, "memory": "16Gi"}, "labels": {"pool": name}, "price": price}
        for name, price in (("cheap", 1), ("dear", 10))
    ]
    objects = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "ml", "labels": {"team": "science"}}},
        deployment("shop", "web", "cheap", 2, team="sales"),
        deployment("ml", "model", "dear", 1),
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "ci", "name": "p"}, "spec": pod_spec("cheap", 1)},
    ]
    demand = {"name": "web", "target": {"namespace": "shop", "name": "web"}, "series": {"constant": {"value": "0.5"}}}
    smaller = {"target": demand["target"], "cpu": 1, "memory": "4Gi"}
    spec = {
        "duration": "5m",
        "settle": "1m",
        "seeds": 1,
        "cluster": {"nodeGroups": groups},
        "workloads": {"objects": objects},
        "demand": [demand | {"usage": {"memory": "1Gi"}}],
        "candidates": [{"name": "today"}, {"name": "smaller", "requests": [smaller]}],
    }
    path = tmp_path_factory.mktemp("costs") / "simulation.yaml"
    document = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "costs"}, "spec": spec}
    path.write_text(yaml.safe_dump(document))
    return path


@pytest.fixture(scope="module")
def report(source):
    return compare(plan_of(str(source), by="team"), str(source.parent / "results"), LocalExecutor(1))


def hourly(shares, part="monthly"):
    # The eviction threshold makes allocatable memory a little less than the capacity.
    return pytest.approx({each.name: getattr(each, part) / 730 for each in shares}, abs=0.01)


def test_pods_pay_for_their_share_of_their_own_node(report):
    today, smaller = (each.allocation for each in report.candidates)
    assert hourly(today.by_namespace) == {"ml": 2.5, "shop": 0.5, "ci": 0.25, "(unallocated)": 7.75}
    assert hourly(today.by_label) == {"science": 2.5, "sales": 0.5, "(no label)": 0.25, "(unallocated)": 7.75}
    assert hourly(smaller.by_namespace, "monthly_change") == {"ml": 0, "shop": -0.25, "ci": 0, "(unallocated)": 0.25}
    assert sum(each.monthly for each in today.by_workload) == pytest.approx(11 * 730)


def test_requests_are_idle_only_where_the_usage_is_known(report):
    today, smaller = ({row.name: row for row in each.allocation.by_workload} for each in report.candidates)
    assert today["Deployment shop/web"].cpu_idle == pytest.approx(1.5, abs=0.05)
    assert smaller["Deployment shop/web"].memory_idle_change == -4 * 2**30
    assert today["Deployment ml/model"].cpu_idle is None


def test_every_output_has_the_costs_and_how_full_the_nodes_are(report, source):
    terminal, page = io.StringIO(), source.parent / "report.html"
    print_comparison(report, terminal, "results")
    write_report(report, str(source.parent / "results"), str(page))
    for text in (terminal.getvalue(), markdown(answer_of(report)), page.read_text()):
        assert "CPU 50% requested" in text
        assert "183 (-183)" in text
        assert "science" in text


def test_a_label_that_nothing_has_is_refused(source):
    with pytest.raises(InputError, match=r"--by.*taem.*team"):
        plan_of(str(source), by="taem")


def test_a_workload_without_requests_does_not_turn_unknown_usage_into_zero():
    unknown, known = Share(name="web", cpu_requested=1, cpu_idle=None), Share(name="db", cpu_requested=2, cpu_idle=0.5)
    bare = Share(name="cron", cpu_idle=0.0)
    assert [sum_of("shop", rows).cpu_idle for rows in ([unknown, bare], [known, bare], [bare])] == [None, 0.5, 0]
