"""Only capacity that stays missing counts, and placeholders are told from real work."""

import numpy as np
import pytest

from autoscaling.cosim.engine.scenes import deployment, scene, steps, visits
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.questions.runs.measures.run_tables import Held
from stowplan_autoscaling.questions.runs.measures.shortfalls import (
    Grid,
    Replicas,
    Shortage,
    overdue_seconds,
    read_shortages,
)
from support.simulations import write


def overdue(wanted, ready, readied=(), end=3600, **options):
    replicas = Replicas(Held.of(wanted), Held.of(ready))
    return overdue_seconds(replicas, np.array(readied, dtype=float), Grid(end), **options)


def test_replicas_count_from_the_end_of_the_grace_period():
    assert overdue([(0, 2), (600, 5)], [(0, 2), (1500, 5)], [1500] * 3) == 3 * 600
    assert overdue([(0, 2), (600, 5)], [(0, 2), (840, 5)], [840] * 3) == 0


def test_a_ramp_that_is_followed_a_minute_late_is_not_overdue():
    moments = range(0, 3600, 60)
    assert overdue([(at, at / 60 + 1) for at in moments], [(at, at / 60) for at in moments], moments) == 0


def test_a_drain_of_one_pod_after_the_other_is_not_overdue():
    assert overdue([(0, 20)], [(0, 20), (60, 19), (1800, 20)], range(150, 1801, 90)) == 0


@pytest.mark.parametrize(
    ("raised", "pods", "size", "is_overdue"),
    [
        pytest.param(15, 6, 10, False, id="a higher minimum"),
        pytest.param(15, 6, 0, True, id="pods that could start together"),
        pytest.param(15, 4, 10, True, id="the fifth pod never comes"),
        pytest.param(900, 6, 10, True, id="the size rises later"),
        pytest.param(90, 6, 4, True, id="the load asks for them at once"),
    ],
)
def test_an_ordered_statefulset_may_take_its_time_to_reach_its_first_size(raised, pods, size, is_overdue):
    readied = [raised + 120 * number for number in range(1, pods + 1)]
    ready = [(0, 4), *((time, count) for count, time in enumerate(readied, 5))]
    assert (overdue([(0, 4), (raised, 10)], ready, readied, ordered_size=size) > 0) == is_overdue


def test_an_ordered_statefulset_that_loses_its_pods_early_is_overdue():
    readied = range(180, 1000, 120)
    ready = [(0, 10), (60, 3), *((time, count) for count, time in enumerate(readied, 4))]
    assert overdue([(0, 10)], ready, readied, ordered_size=10) == overdue([(0, 10)], ready, readied) > 0


def test_a_short_run_has_a_shorter_grace_period():
    assert overdue([(0, 1)], [(0, 0)], end=120) == 60


def test_an_autoscaler_is_short_while_it_is_held_back_or_fails(tmp_path):
    rows = ["0,a,,2,FailedGetResourceMetric", "60,a,2,2,", "600,a,9,4,TooManyReplicas", "1500,a,4,4,"]
    rows += ["2400,a,,4,FailedGetExternalMetric", "0,b,,0,ScalingDisabled"]
    (tmp_path / "series").mkdir()
    (tmp_path / "series/autoscalers.csv").write_text("\n".join(["seconds,autoscaler,proposed,desired,reason", *rows]))
    found = read_shortages(str(tmp_path), {"a": "web", "b": "off"}, Grid(3600))
    assert found == {"web": [Shortage(900, 5, is_failure=False), Shortage(1200, 1, is_failure=True)], "off": []}


@pytest.mark.parametrize(
    ("priority", "image", "has_load", "is_placeholder"),
    [
        (-1, "spare:1", False, True),
        (-1, "spare:1", True, False),
        (-1, "registry.k8s.io/pause:3.10", True, True),
        (0, "registry.k8s.io/pause:3.10", False, True),
        (0, "spare:1", False, False),
        (0, "pause-billing:3", False, False),
        (100, "registry.k8s.io/pause:3.10", False, False),
    ],
)
def test_a_placeholder_has_a_low_priority_and_does_nothing(tmp_path, priority, image, has_load, is_placeholder):
    """The default priority is 100."""
    classes = [
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, **fields}
        for name, fields in (("usual", {"value": 100, "globalDefault": True}), ("own", {"value": priority}))
    ]
    web = deployment(image=image)
    web["spec"]["template"]["spec"]["priorityClassName"] = "own"
    document = scene(web, *classes, demand=[visits(steps(("0s", 1)))] * has_load)
    assert placeholders_of(load_simulation(write(tmp_path, document))) == (
        {"Deployment shop/web"} if is_placeholder else set()
    )
