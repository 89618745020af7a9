"""The answer sums a change up: one line for many workloads, and one phrase for an added part."""

import json

import pytest

from stowplan_autoscaling.questions.answer.changes import change_blocks
from stowplan_autoscaling.questions.judge.aggregation.reviewing import without_runs
from support.edits import built_in, custom, proposed
from support.pull_requests import workload

TERM = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "zone"}


def listings(cluster, **options):
    review = proposed(cluster, **options)[0].review("diff")
    report = without_runs(review, [], [], name="plan", baseline="current", candidate="proposed")
    tables = change_blocks(report, details=False)
    return [[": ".join(cell.text for cell in row) for row in table.rows] for table in tables]


@pytest.mark.parametrize(
    ("setting", "text"),
    [
        ("cpu=-30%", "requests.cpu -30%"),
        ("cpu=+100m", "requests.cpu +2% to +100%"),
        ("cpu=50m", "requests.cpu → 50m"),
        ("replicas=3", "replicas 2 → 3"),
    ],
)
def test_forty_workloads_share_a_line_and_the_details_have_each(setting, text):
    cluster = [workload(f"web-{number}", cpu=f"{number}00m", replicas=2) for number in range(1, 41)]
    shown, everything = listings(cluster, sets=[f"deploy/*:{setting}"])
    assert shown == [f"40 Deployments: {text}"]
    assert len(everything) == 40


@pytest.mark.parametrize(
    ("pod", "text"),
    [
        (
            {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [TERM]}}},
            "podAffinity added",
        ),
        ({"topologySpreadConstraints": None}, "topologySpreadConstraints removed"),
        ({"containers": [{"name": "app", "env": [{"name": "A", "value": "b"}]}]}, "env[A] of app added"),
        ({"containers": [{"name": "proxy", "$patch": "delete"}]}, "containers[proxy] removed"),
        ({"containers": [{"name": "proxy", "resources": {"limits": {"cpu": "1"}}}]}, "limits.cpu of proxy unset → 1"),
        ({"nodeSelector": {"pool": "a"}}, "nodeSelector.pool unset → a"),
    ],
)
def test_an_added_or_removed_part_is_one_phrase(tmp_path, pod, text):
    (tmp_path / "patch.json").write_text(json.dumps({**workload(), "spec": {"template": {"spec": pod}}}))
    assert listings(built_in(), patches=[str(tmp_path)])[0] == [f"Deployment shop/web: {text}"]


def test_a_new_requirement_shows_its_values_first():
    shown, _ = listings(custom(), sets=["nodepool/default:instanceTypes=m5.large"])
    assert shown == ["NodePool default: instance-type unset → m5.large, instance-family c5 → unset"]
