"""spec.timeline in a run: every candidate meets the same recorded changes, at their times."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.demand.timeline import as_recorded
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.queries.labels import label_keys
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from stowplan_autoscaling.questions.runs.measuring import read_measures
from support.simulations import small, write

WEB = "Deployment shop/web"
RUNNER = {
    "workload": "Pod ci/runner",
    "pod": {
        "metadata": {"labels": {"team": "build"}},
        "spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": "3"}}}]},
    },
}


def scale(at, replicas):
    return {"op": "scale", "at": at, "workload": WEB, "replicas": replicas}


def pod(at, seconds):
    return {"op": "pod", "at": at, "template": "runner", "seconds": seconds, "cpu": 1}


def loaded_with(folder, changes, *, hpa=False, more=(), candidate=None, spot_nodes=0, **spec):
    timeline = {
        "start": "2026-01-05T00:00:00Z",
        "templates": {"runner": RUNNER},
        "changes": changes,
        "spotNodes": spot_nodes,
    }
    (folder / "timeline.json").write_text(json.dumps(timeline))
    simulation = small()
    objects = simulation["spec"]["workloads"]["objects"]
    objects[1:] = [*objects[1 : 1 + hpa], *more]
    simulation["spec"] |= {"timeline": {"file": "timeline.json"}, "settle": "1m", **spec}
    simulation["spec"]["candidates"] = [{"name": "it", **(candidate or {})}]
    return load_simulation(write(folder, simulation), candidate="it")


def ran(folder, loaded):
    assert run_cell(loaded, str(folder / "run")).state == "complete"
    return str(folder / "run")


def replicas_at(run, *times):
    rows = read_rows(run, "series/workloads.csv", "seconds", "workload", "replicas")
    found = {float(seconds): int(count) for seconds, name, count in rows if name == WEB}
    return [found[time] for time in times]


def pods_of(run, workload, *columns):
    rows = read_rows(run, "pods.csv", "workload", *columns)
    return sorted([float(cell or "inf") for cell in row] for name, *row in rows if name == workload)


@pytest.mark.parametrize(("wanted", "expected"), [(2, [1, 0, 6]), (4, [4, 0, 6]), (1, [1, 0, 1])])
def test_a_candidates_replicas_are_a_floor_or_a_cap_for_scaling_by_hand(tmp_path, wanted, expected):
    """Otherwise the recorded steps would overwrite the change, and it would seem to make no difference."""
    patch = {
        "target": {"kind": "Deployment", "namespace": "shop", "name": "web"},
        "patch": {"spec": {"replicas": wanted}},
    }
    loaded = loaded_with(tmp_path, [scale(0, 1), scale(100, 0), scale(200, 6)], candidate={"patches": [patch]})
    assert replicas_at(ran(tmp_path, loaded), 0, 150, 300) == expected


def test_costs_can_be_grouped_by_a_label_of_one_off_pods(tmp_path):
    assert "team" in label_keys(loaded_with(tmp_path, [pod(10, 60)]))


def test_an_hpas_target_follows_the_timeline_only_to_zero_and_back(tmp_path):
    loaded = loaded_with(tmp_path, [scale(50, 5), scale(100, 0), scale(200, 3)], hpa=True)
    assert replicas_at(ran(tmp_path, loaded), 60, 150, 210) == [2, 0, 3]


def test_keda_does_not_start_a_workload_before_it_was_created(tmp_path):
    trigger = {
        "type": "cron",
        "metadata": {"timezone": "UTC", "start": "0 23 * * *", "end": "0 1 * * *", "desiredReplicas": "4"},
    }
    spec = {"scaleTargetRef": {"name": "web"}, "triggers": [trigger]}
    scaler = {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": spec,
    }
    loaded = loaded_with(tmp_path, [scale(0, 0), scale(300, 1)], more=[scaler])
    assert replicas_at(ran(tmp_path, loaded), 285, 450) == [0, 4]


def test_a_cron_job_runs_only_from_its_creation(tmp_path):
    job = {"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "c"}]}}}}
    spec = {"schedule": "*/3 * * * *", "jobTemplate": job}
    cron_job = {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "report", "namespace": "shop"},
        "spec": spec,
    }
    changes = [scale(at, count) | {"workload": "CronJob shop/report"} for at, count in ((0, 0), (200, 1))]
    run = ran(tmp_path, loaded_with(tmp_path, changes, more=[cron_job]))
    assert [created for (created,) in pods_of(run, "CronJob shop/report", "created")] == pytest.approx(
        [360, 540], abs=1
    )


def test_a_deploy_replaces_the_pods(tmp_path):
    run = ran(tmp_path, loaded_with(tmp_path, [{"op": "rollout", "at": 100, "workload": WEB}]))
    assert [created for (created,) in pods_of(run, WEB, "created")] == pytest.approx([-60, -60, 100, 103], abs=3)


def test_one_off_pods_wait_for_room_and_run_for_their_own_time(tmp_path):
    run = ran(tmp_path, loaded_with(tmp_path, [pod(10, 100), pod(11, 300), pod(12, 50)]))
    expected = [[10, 10, 112], [11, 11, 313], [12, 112, 164]]
    assert pods_of(run, "Pod ci/runner", "created", "scheduled", "ended") == [
        pytest.approx(each, abs=3) for each in expected
    ]
    assert read_measures(run).values["capacityWait.ci/runner"] > 60


def test_a_preempted_pod_does_not_resume(tmp_path):
    urgent = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "urgent"}, "value": 9}
    patch = {"spec": {"template": {"spec": {"priorityClassName": "urgent"}}}}
    candidate = {"patches": [{"target": {"kind": "Deployment", "namespace": "shop", "name": "web"}, "patch": patch}]}
    loaded = loaded_with(tmp_path, [pod(0, 300), scale(100, 16), scale(200, 2)], more=[urgent], candidate=candidate)
    assert pods_of(ran(tmp_path, loaded), "Pod ci/runner", "scheduled", "ended") == [pytest.approx([0, 100], abs=6)]


def test_one_off_pods_go_to_a_candidates_scheduler(tmp_path):
    profiles = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"schedulerName": "packer"}],
    }
    candidate = {
        "spec": {"schedulerProfiles": {"configuration": profiles}},
        "schedulerName": "packer",
        "schedulerFor": ["ci"],
    }
    run = ran(tmp_path, loaded_with(tmp_path, [pod(10, 20)], candidate=candidate))
    assert list(read_rows(run, "attempts.csv", "pod", "profile")) in (
        [("ci/runner-r1", "packer")],
        [["ci/runner-r1", "packer"]],
    )


def test_a_later_start_begins_in_the_state_of_that_time(tmp_path):
    changes = [scale(0, 1), scale(100, 5), pod(0, 100), pod(0, 400), {"op": "rollout", "at": 200, "workload": WEB}]
    run = ran(tmp_path, loaded_with(tmp_path, changes, start="2026-01-05T00:05:00Z"))
    assert (replicas_at(run, 0), len(pods_of(run, WEB, "created"))) == ([5], 5)
    assert pods_of(run, "Pod ci/runner", "ended") == [pytest.approx([102], abs=3)]


def test_only_the_backtest_plays_edits(tmp_path):
    edit = {"op": "edit", "object": "HorizontalPodAutoscaler shop/web"}
    changes = [edit | {"at": 0, "patch": {"spec": {"minReplicas": 4}}}, edit | {"at": 100, "patch": {}}]
    loaded = loaded_with(tmp_path, changes, hpa=True)
    assert replicas_at(ran(tmp_path, loaded), 90, 585) == [2, 1]
    assert replicas_at(ran(tmp_path / "backtest", as_recorded(loaded)), 90, 585) == [4, 1]


def test_a_node_that_failed_is_down_for_as_long_as_it_was(tmp_path):
    run = ran(tmp_path, loaded_with(tmp_path, [{"op": "loseNode", "at": 100, "node": "plain-1", "seconds": 200}]))
    ready = {float(at): int(count) for at, count in read_rows(run, "series/cluster.csv", "seconds", "ready")}
    assert [ready[90], ready[210], ready[360], read_measures(run).values["nodesLost"]] == [2, 1, 2, 1]


@pytest.mark.parametrize(
    ("capacity", "loss", "spared", "expected"),
    [
        ("spot", {"spot": True}, 9, (1, 0)),
        ("spot", {"spot": True, "sudden": True}, 9, (1, 0)),
        ("on-demand", {"spot": True}, 9, (0, 0)),
        ("on-demand", {}, 9, (0, 1)),
        ("spot", {"pool": "other"}, 1, (1, 0)),
    ],
)
def test_recorded_losses_hit_the_pool_and_stand_for_its_recorded_spot_nodes(tmp_path, capacity, loss, spared, expected):
    """Only spot nodes beyond the recorded ones draw interruptions, so that none counts twice."""
    size = {"name": "m", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "1", "spotPrice": "0.3"}
    pool = {"name": "main", "instanceTypes": ["m"], "capacityTypes": [capacity], "initial": 2, "max": 2}
    changes = [{"op": "loseNode", "at": 100, "node": "gone", "pool": "main", **loss}]
    provider = {"spot": {"interruptionsPerHour": 100}}
    loaded = loaded_with(
        tmp_path, changes, spot_nodes=spared, instanceTypes=[size], nodePools=[pool], provider=provider
    )
    values = read_measures(ran(tmp_path, loaded)).values
    assert (values["interrupted"], values["nodesLost"]) == expected


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (scale(0, -1), r"Expected `int` >= 0 - at `\$.changes\[0\].replicas`"),
        ({"op": "restart", "at": 0}, r"Invalid value 'restart' - at `\$.changes\[0\].op`"),
        (pod(0, 1) | {"template": "runer"}, r"changes\[0\].template: no .runer. in templates.*runner"),
        (scale(0, 1) | {"workload": "DaemonSet shop/web"}, r"changes\[0\]: .* must be one of Deployment, StatefulSet"),
        ({"op": "edit", "at": 0, "object": WEB, "patch": {"spec": {"replicas": "x"}}}, "spec.replicas"),
    ],
)
def test_a_faulty_change_is_refused_with_its_place(tmp_path, change, said):
    with pytest.raises(InputError, match=f"timeline.json.*{said}"):
        loaded_with(tmp_path, [change])


def test_recorded_scaling_does_not_undo_a_proposed_pause(tmp_path):
    metadata = {"name": "web", "namespace": "shop", "annotations": {"autoscaling.keda.sh/paused-replicas": "0"}}
    spec = {"scaleTargetRef": {"name": "web"}, "triggers": [{"type": "redis", "metadata": {"listName": "jobs"}}]}
    paused = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": metadata, "spec": spec}
    assert len(loaded_with(tmp_path, [scale(60, 5)], more=[paused]).timeline.changes) == 1
    assert loaded_with(tmp_path, [scale(60, 5)], candidate={"objects": [paused]}).timeline.changes == ()
