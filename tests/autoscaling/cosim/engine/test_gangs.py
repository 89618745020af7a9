"""Gangs in whole runs: what Coscheduling changes, and what the results say about waiting."""

from __future__ import annotations

import json
import re

import pytest
import yaml
from click.testing import CliRunner

from autoscaling.cosim.engine.scenes import play, scene
from stowplan_autoscaling.results import AttemptRecord
from stowplan_operator.cli import cli
from stowplan_scheduler.gangs import LABEL
from support.pooled_scenes import ENGINES, pooled
from support.simulations import write

ON = {"enabled": [{"name": "Coscheduling"}]}
COSCHEDULING = {
    "configuration": {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": {"multiPoint": ON, "queueSort": {**ON, "disabled": [{"name": "*"}]}}}],
    }
}


def training(name, size, cpu="3"):
    """A Job and its PodGroup."""
    container = {"name": "train", "image": "train", "resources": {"requests": {"cpu": cpu}}}
    template = {"metadata": {"labels": {LABEL: name}}, "spec": {"restartPolicy": "Never", "containers": [container]}}
    job = {"parallelism": size, "completions": size, "template": template}
    return [
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": job},
        {
            "apiVersion": "scheduling.x-k8s.io/v1alpha1",
            "kind": "PodGroup",
            "metadata": {"name": name},
            "spec": {"minMember": size},
        },
    ]


def running(document):
    """Each pod of a Job runs for six minutes."""
    workloads = document["spec"]["workloads"]
    jobs = [each["metadata"]["name"] for each in workloads["objects"] if each["kind"] == "Job"]
    workloads["tasks"] = [{"target": {"kind": "Job", "name": name}, "runTime": {"median": "6m"}} for name in jobs]
    return document


def two_gangs(folder, **spec):
    objects = [*training("a", 3), *training("b", 3)]
    return play(folder, running(scene(*objects, nodes=4, cpu="4", duration="15m", settle="0s", **spec)))


def test_with_coscheduling_the_second_gang_holds_nothing_while_it_waits(tmp_path):
    played = two_gangs(tmp_path, schedulerProfiles=COSCHEDULING)
    first, second = sorted(played.report.gangs, key=lambda gang: gang.waited)
    assert (first.starts, second.starts, second.is_waiting) == (1, 1, False)
    assert first.waited < 2
    assert 360 < second.longest < 380
    assert second.partial == 0
    assert [(each.objects, each.cause) for each in played.found("gang-waited")] == [((second.gang,), "no-room")]
    assert played.report.contention.jobs_completed == 2


def test_without_it_a_part_of_a_gang_holds_nodes(tmp_path):
    played = two_gangs(tmp_path)
    assert max(gang.partial for gang in played.report.gangs) > 350
    assert {each.cause for each in played.found("gang-waited")} == {"partial"}


def test_a_missing_pod_group_is_a_finding(tmp_path):
    job, _ = training("a", 2)
    played = play(tmp_path, running(scene(job, schedulerProfiles=COSCHEDULING)))
    assert [each.cause for each in played.found("gang-waited")] == ["no-pod-group"]


@pytest.mark.parametrize("engine", ENGINES)
def test_a_node_autoscaler_adds_nodes_for_the_whole_gang(tmp_path, engine):
    document = pooled(*training("a", 4), engine=engine, settle="0s", schedulerProfiles=COSCHEDULING)
    (gang,) = play(tmp_path, running(document)).report.gangs
    assert (gang.starts, gang.partial) == (1, 0)
    assert 24 < gang.longest < 90


@pytest.mark.parametrize(
    ("nodes", "sizes", "placed"), [(4, (3, 3), 3), (9, (10,), 0), (9, (10, 10), 0), (12, (10, 3, 2), 12)]
)
def test_static_placement_places_whole_gangs(tmp_path, nodes, sizes, placed):
    objects = [each for number, size in enumerate(sizes) for each in training(f"g{number}", size)]
    assert placed_of(tmp_path, nodes, objects) == (placed, True)


def test_static_placement_waits_for_a_gang_that_backs_off_after_preemption(tmp_path):
    """Gang a evicts all seven pods and still does not fit. Gang c then does."""
    objects = [*training("a", 8), *training("b", 5), *training("c", 7)]
    for job, name in zip(objects[::2], ("high", "middle", "high"), strict=True):
        job["spec"]["template"]["spec"]["priorityClassName"] = name
    for name, value in (("high", 10), ("middle", 5)):
        objects += [
            {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": value}
        ]
    for n in range(7):
        spec = {**training("low", 1)[0]["spec"]["template"]["spec"], "nodeName": f"n{n}"}
        objects += [{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"low-{n}"}, "spec": spec}]
    assert placed_of(tmp_path, 7, objects) == (7, True)


def test_static_placement_requeues_a_preempted_member_that_waits_in_permit(tmp_path):
    """The urgent pod needs the cache, which comes last. By then the gang holds all nodes."""
    spec = training("urgent", 1)[0]["spec"]["template"]["spec"]
    term = {"labelSelector": {"matchLabels": {"app": "cache"}}, "topologyKey": "zone"}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    pods = {
        "urgent": {**spec, "priorityClassName": "system-node-critical", "affinity": affinity},
        "cache": {"containers": [{"name": "cache", "image": "cache"}]},
    }
    objects = [
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}
        for name, spec in pods.items()
    ]
    job, group = training("a", 10)
    job["spec"]["template"]["spec"]["priorityClassName"] = "system-cluster-critical"
    counts = placement_of(tmp_path, 9, [job, group, *objects])["pods"]
    assert (counts["placed"], counts["pending"], counts["victims"]) == (2, 10, 0)


def placed_of(tmp_path, nodes, workloads):
    result = placement_of(tmp_path, nodes, workloads)
    return result["pods"]["placed"], result["settled"]


def placement_of(tmp_path, nodes, workloads):
    status = {"allocatable": {"cpu": "4", "pods": "110"}}
    objects = [
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"n{n}", "labels": {"zone": "a"}}, "status": status}
        for n in range(nodes)
    ]
    objects += workloads
    (tmp_path / "cluster.yaml").write_text(yaml.safe_dump_all(objects))
    (tmp_path / "gangs.yaml").write_text(yaml.safe_dump(COSCHEDULING["configuration"]))
    done = CliRunner().invoke(
        cli, ["simulate", f"{tmp_path}/cluster.yaml", "-c", f"{tmp_path}/gangs.yaml", "-o", "json"]
    )
    (result,) = json.loads(done.stdout)["configurations"]
    return result


@pytest.mark.slow
def test_the_html_report_lists_the_gangs_that_waited(tmp_path):
    document = running(scene(*training("a", 3), nodes=2, cpu="4", settle="0s", seeds=1))
    document["spec"]["candidates"] = [{"name": "plain"}, {"name": "gangs", "spec": {"schedulerProfiles": COSCHEDULING}}]
    done = CliRunner().invoke(cli, ["compare", "-f", write(tmp_path, document), "--results", f"{tmp_path}/out", "-j1"])
    assert done.exit_code == 0, done.output
    row = re.search("gangs, PodGroup default/a.*?</tr>", (tmp_path / "out/report.html").read_text(), re.DOTALL)
    assert "10 min, still waiting" in row[0]


def test_a_member_that_waits_in_permit_is_requeued_and_not_deleted_by_preemption(tmp_path):
    job, group = training("a", 10)
    group["spec"]["scheduleTimeoutSeconds"] = 600
    pod = {**job["spec"]["template"]["spec"], "priorityClassName": "system-cluster-critical"}
    every_minute = {"schedule": "* * * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    urgent = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "urgent"}, "spec": every_minute}
    document = scene(job, group, urgent, nodes=9, cpu="4", duration="90s", settle="0s", schedulerProfiles=COSCHEDULING)
    played = play(tmp_path, running(document))
    assert any("preempted" in row.message for row in played.rows(AttemptRecord))
    assert [row.end for row in played.pods("Job default/a")] == ["Pending"] * 10
    assert played.report.contention.preempted == 0
