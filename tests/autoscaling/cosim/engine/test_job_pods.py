"""A pod that runs once loses its work when it is killed, and its waits are counted one by one."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.queries.job_groups import runs_by_group
from stowplan_autoscaling.inputs.errors import InputError
from support.job_pods import RUNNERS, arrival, compared, nodes, reported, template, written

CLASSES = [
    {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": value}
    for name, value in (("urgent", 9), ("spare", -1))
]
CLASSES.append({**CLASSES[0], "metadata": {"name": "polite"}, "value": 5, "preemptionPolicy": "Never"})
URGENT = template("Pod ops/urgent", priorityClassName="urgent")
IGNORE_DISRUPTIONS = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}
FAIL_ON_ERRORS = {"action": "FailJob", "onExitCodes": {"operator": "NotIn", "values": [0]}}


def job_with(*rules, **fields):
    return template("Job ci/build", **fields) | {"policy": {"rules": rules}}


def preempted(folder, victim, first=None, objects=(), times=(200,)):
    """Return the groups other than that of the urgent pods, which take the only node for a minute at each time."""
    arrivals = [arrival("urgent", at, 60) for at in times]
    templates = {"urgent": URGENT}
    if victim:
        templates["victim"] = victim
        arrivals.append(first or arrival("victim", 0, 600))
    workloads = {"objects": [*CLASSES, *objects]}
    workloads["tasks"] = [
        {"target": {"kind": "Job", **job["metadata"]}, "runTime": {"median": "10m", "sigma": 0}} for job in objects
    ]
    report = reported(folder, templates, arrivals, workloads=workloads)
    return [group for group in report.jobs.groups if group.workload != URGENT["workload"]]


@pytest.mark.parametrize(
    ("victim", "killed", "retried"),
    [
        (template(), 1, 0),
        (template("Pod jhub/jupyter", restartPolicy="OnFailure"), 1, 0),
        (template("Job ci/build"), 0, 1),
        (template("Job ci/build", retries=0), 1, 0),
        (job_with(IGNORE_DISRUPTIONS, FAIL_ON_ERRORS, retries=0), 0, 1),
        (job_with(FAIL_ON_ERRORS, IGNORE_DISRUPTIONS), 1, 0),
        (template(terminationGracePeriodSeconds=300), 1, 0),
        (template(terminationGracePeriodSeconds=450), 0, 0),
    ],
)
def test_a_killed_pod_fails_unless_it_has_retries_or_time_to_finish(tmp_path, victim, killed, retried):
    (group,) = preempted(tmp_path, victim)
    assert (group.killed, group.retried, group.waits.pods) == (killed, retried, 1 + retried)
    assert (group.lost_seconds, group.repeated_seconds) == pytest.approx((200 * killed, 200 * retried), abs=5)


def test_a_retry_repeats_the_work_from_before_the_run_until_retries_run_out(tmp_path):
    """The pod had 300 s left. Only one that begins again is still there to be killed at 1,200 s."""
    (group,) = preempted(
        tmp_path, template("Job ci/build", retries=1), arrival("victim", -900, 1200), times=(200, 1200)
    )
    assert (group.retried, group.killed) == (1, 1)
    assert group.repeated_seconds == pytest.approx(1100, abs=5)


def test_placeholders_and_servers_are_not_jobs_but_work_of_low_priority_is(tmp_path):
    spare = template(priorityClassName="spare")
    idle = arrival("victim", 0, 600, cpu=0, memory=2**19)
    assert preempted(tmp_path, spare, idle) == []
    assert preempted(tmp_path, template(priorityClassName="polite"), idle) == []
    assert preempted(tmp_path, template("CloneSet shop/web", restartPolicy="Always")) == []
    assert preempted(tmp_path, spare)[0].killed == 1
    unmeasured = arrival("victim", 0, 600, cpu=0, memory=0)
    assert preempted(tmp_path, spare, unmeasured)[0].killed == 1


@pytest.mark.parametrize(
    ("fields", "grace", "expected"),
    [
        ({}, 30, (0, 1)),
        ({"backoffLimit": 0}, 30, (1, 0)),
        ({"podFailurePolicy": {"rules": [FAIL_ON_ERRORS]}}, 30, (1, 0)),
        ({"backoffLimit": 0, "podReplacementPolicy": "Failed"}, 900, (0, 0)),
    ],
)
def test_a_simulated_job_decides_about_its_own_retries(tmp_path, fields, grace, expected):
    pod = template(restartPolicy="Never", terminationGracePeriodSeconds=grace)["pod"]
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "build", "namespace": "ci"},
        "spec": {"template": pod, **fields},
    }
    (group,) = preempted(tmp_path, None, objects=[job])
    assert (group.killed, group.retried) == expected


@pytest.mark.parametrize(
    ("workload", "ruling"),
    [(RUNNERS, ("harm", "podsKilled.ci/linux")), ("Job ci/linux", ("price", "workRepeated.ci/linux"))],
)
def test_a_failure_is_harm_and_repeated_work_a_side_effect(tmp_path, workload, ruling):
    fault = {"spec": {"faults": [{"at": "2m", "nodeLost": {"names": ["plain-1"]}}]}}
    arrivals = [arrival("pod", 0, 900), arrival("pod", 0, 900)]
    report = compared(tmp_path, {"pod": template(workload)}, arrivals, fault, cluster=nodes(2, cpu=8))
    assert [(found.kind, found.metric) for found in report.rulings] == [ruling]


def test_a_pod_that_runs_out_of_memory_fails_once(tmp_path):
    report = reported(tmp_path, {"pod": template(limits={"memory": "2Gi"})}, [arrival("pod", 0, 600, memory=2**32)])
    assert [found.cause for found in report.finding_details if found.code == "pods-killed"] == ["oom"]
    assert report.jobs.waits.pods == 1


def test_a_job_that_ignores_disruptions_survives_a_lost_node_but_not_its_memory_limit(tmp_path):
    templates = {"pod": job_with(IGNORE_DISRUPTIONS, retries=0, limits={"memory": "2Gi"})}
    (group,) = reported(tmp_path, templates, [arrival("pod", 0, 600, memory=2**32)]).jobs.groups
    assert (group.killed, group.retried) == (1, 0)
    faults = [{"at": "2m", "nodeLost": {"names": ["plain-1"]}}]
    (group,) = reported(tmp_path, templates, [arrival("pod", 0, 900)] * 2, cluster=nodes(2), faults=faults).jobs.groups
    assert (group.killed, group.retried) == (0, 1)


def test_a_malformed_failure_policy_is_refused(tmp_path):
    with pytest.raises(InputError, match=r"templates\.pod\.policy"):
        load_simulation(written(tmp_path, {"pod": job_with({})}, []))


def test_waits_are_counted_by_size_with_those_that_never_end(tmp_path):
    arrivals = [arrival("small", 0, 300), arrival("small", 1, 60), arrival("huge", 600, 60)]
    jobs = reported(tmp_path, {"small": template(), "huge": template(cpu=12)}, arrivals).jobs
    assert [(size.cores, size.waits.pods, size.waits.waited) for size in jobs.sizes] == [(4, 2, 1), (16, 1, 1)]
    assert (jobs.waits.mean, jobs.waits.longest) == pytest.approx((750, 1200), abs=3)


@pytest.mark.parametrize(("factor", "count"), [("0.5", 5), ("1.3", 13), ("3", 30)])
def test_a_load_factor_multiplies_the_arrivals_of_its_group_alone(tmp_path, factor, count):
    arrivals = [arrival(name, 60 * minute, 30) for minute in range(10) for name in ("ours", "theirs")]
    source = written(
        tmp_path, {"ours": template(), "theirs": template("Job ci/other")}, arrivals, loadFactors={RUNNERS: factor}
    )
    runs = runs_by_group(load_simulation(source))
    assert (len(runs[RUNNERS]), len(runs["Job ci/other"])) == (count, 10)


def test_a_scheduler_for_a_group_takes_all_of_its_sizes(tmp_path):
    profiles = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"schedulerName": "pack"}],
    }
    candidate = {
        "name": "new",
        "spec": {"schedulerProfiles": {"configuration": profiles}},
        "schedulerName": "pack",
        "schedulerFor": ["ci/linux"],
    }
    templates = {"linux": template(), "linux.2": template(cpu=1), "other": template("Job ci/other")}
    loaded = load_simulation(written(tmp_path, templates, [], candidates=[candidate]), candidate="new")
    assert [pod.value["spec"].get("schedulerName") for _, pod in loaded.timeline.pods.values()] == [
        "pack",
        "pack",
        None,
    ]
