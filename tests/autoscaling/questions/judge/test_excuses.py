"""What the judge excuses hides no harm. Each harmful change has a harmless twin that needs the same excuse."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, scene, steps, visits
from stowplan_autoscaling.experiment import compare, plan_of
from support.in_process import InProcess
from support.pooled_scenes import pooled
from support.simulations import write


def target(name="web", kind="Deployment"):
    return {"kind": kind, "namespace": "shop", "name": name}


def patch(name="web", kind="Deployment", **spec):
    return {"target": target(name, kind), "patch": {"spec": spec}}


def limited(cpu, memory="1Gi"):
    return {"requests": {"cpu": cpu, "memory": memory}, "limits": {"cpu": cpu}}


def container(resources, name="main"):
    return {"template": {"spec": {"containers": [{"name": name, "image": "app:2", "resources": resources}]}}}


def compared(folder, document, *patches):
    document["spec"] |= {"seeds": 1, "candidates": [{"name": "today"}, {"name": "new", "patches": list(patches)}]}
    return compare(plan_of(write(folder, document)), str(folder / "out"), InProcess())


def kinds(report):
    return {ruling.metric: ruling.kind for ruling in report.rulings_of("new")}


def test_a_repair_does_not_excuse_that_all_requests_get_slower(tmp_path):
    rush = visits(steps(("0s", 100), ("300s", 260), ("330s", 100)), waiting=2)
    document = scene(deployment(replicas=2, resources=limited("1")), demand=[rush])
    report = compared(tmp_path, document, patch(replicas=30, **container(limited("100m"))))
    assert kinds(report)["latency.visits"] == "harm"


def test_requests_that_were_dropped_may_take_long(tmp_path):
    rush = steps(("0s", 100), ("300s", 260), ("330s", 100))
    document = scene(deployment(replicas=2, resources=limited("1")), demand=[visits(rush, waiting=20)], seeds=1)
    document["spec"]["candidates"] = [
        {"name": "today"},
        {"name": "new", "spec": {"demand": [visits(rush, waiting=9999)]}},
    ]
    report = compare(plan_of(write(tmp_path, document)), str(tmp_path / "out"), InProcess())
    assert kinds(report)["latency.visits"] == "price"


@pytest.mark.parametrize(("name", "kind"), [("sidecar", "harm"), ("main", "price")])
def test_only_larger_containers_make_up_for_a_lower_maximum(tmp_path, name, kind):
    usage = {"name": "web", "target": target(), "series": steps(("0s", 3.8)), "usage": {}}
    document = scene(deployment(replicas=8, resources=limited("1")), hpa(), demand=[usage], duration="15m", cpu="64")
    metrics = hpa(percent=10)["spec"]["metrics"]
    fewer = patch(kind="HorizontalPodAutoscaler", maxReplicas=4, metrics=metrics)
    report = compared(tmp_path, document, fewer, patch(**container(limited("3", "3Gi"), name)))
    assert kinds(report)["capacityWait.shop/web"] == kind


@pytest.mark.parametrize(
    ("limit", "rates", "replicas", "gaps"),
    [
        pytest.param("1h", [("0s", 50)], 25, ["wait-still-grows"], id="the run is shorter than the limit"),
        pytest.param("", [("0s", 50)], 49, ["wait-still-grows"], id="one pod too few"),
        pytest.param("1h", [("0s", 10), ("5m", 50), ("10m", 10)], 30, [], id="it catches up"),
        pytest.param("1h", [("0s", 10), ("25m", 50)], 30, [], id="the run ends in a rush"),
        pytest.param("1m", [("0s", 50)], 25, [], id="the harm is known"),
    ],
)
def test_a_wait_is_accepted_only_if_the_worker_keeps_up(tmp_path, limit, rates, replicas, gaps):
    worker = deployment(replicas=55)
    worker["metadata"]["annotations"] = {"stowplan.io/max-wait": limit} if limit else {}
    service = {"waitPerMessage": "1s", "metrics": [{"name": "s0-mail"}]}
    queue = {"name": "mail", "target": target(), "series": steps(*rates), "worker": service}
    report = compared(tmp_path, scene(worker, demand=[queue], duration="30m", cpu="64"), patch(replicas=replicas))
    assert [gap.code for gap in report.coverage.gaps_of("new")] == gaps
    assert kinds(report)["messageWait.shop/web"] == ("harm" if limit == "1m" else "price")


def cron_job(name, schedule, **job):
    template = deployment(name, resources=limited("1"))["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    spec = {"schedule": schedule, "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": template, **job}}}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name, "namespace": "shop"}, "spec": spec}


def billing(document):
    document["spec"]["workloads"]["tasks"] = [
        {"target": target("bill", "CronJob"), "runTime": {"median": "4m"}, "cpu": 1}
    ]
    return document


def slower(cpu):
    return patch("bill", "CronJob", jobTemplate={"spec": container(limited(cpu))})


@pytest.mark.parametrize(("cpu", "kind"), [("250m", "harm"), ("1", "price")])
def test_a_suspended_cron_job_excuses_only_its_own_jobs(tmp_path, cpu, kind):
    mail = cron_job("mail", "*/10 * * * *", completions=3, parallelism=3)
    document = billing(scene(cron_job("bill", "*/5 * * * *"), mail, duration="40m"))
    report = compared(tmp_path, document, slower(cpu), patch("mail", "CronJob", suspend=True))
    assert kinds(report)["jobsCompleted"] == kind


@pytest.mark.parametrize(("cpu", "kind"), [("200m", "harm"), ("350m", "price")])
def test_each_cron_job_may_have_one_late_job(tmp_path, cpu, kind):
    others = [cron_job(f"mail-{number}", "1 * * * *") for number in range(5)]
    document = billing(pooled(cron_job("bill", "*/15 * * * *"), *others, duration="55m"))
    assert kinds(compared(tmp_path, document, slower(cpu)))["jobsCompleted"] == kind
