"""Simulation resources on a real control plane: as a child, as a Job, on Dask, and live with a real Prometheus."""

import asyncio
import base64
import gzip
import os
import random
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from importlib.util import find_spec
from types import SimpleNamespace

import pytest
import requests
import yaml

from integration.accounts import kubeconfig_of, token_of
from integration.control_plane import HOST
from integration.kube_api import sure
from integration.operator_bench import ACCOUNT, operator_bench
from integration.operator_process import NAMESPACE
from integration.simulation_bench import (
    PATIENCE,
    TINY,
    conditions,
    example,
    fetch_report,
    grant,
    job_of,
    settled,
    simulation,
    status_of,
    warnings_about,
)
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import load_connection
from stowplan_operator.api.rights import Right, Scope
from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.simulations.report_store import Sections
from stowplan_operator.handlers.simulations.reports import Reports
from stowplan_operator.handlers.simulations.rights import SIMULATION_JOBS, SIMULATION_LIVE
from stowplan_operator.handlers.simulations.runner.__main__ import _send_progress
from stowplan_operator.handlers.simulations.runner.messages import decode_request
from support import recorded_cluster
from support.dask_cluster import DaskCluster
from support.prometheus import serving
from support.recorded_cluster import Life, RecordedCluster, hpa
from support.rush_scene import ONE_POD_A_MINUTE, autoscaler, rush

pytestmark = [pytest.mark.rig, pytest.mark.slow]

LIVE = {"duration": "10m", "seeds": 1, "settle": "0s", "run": {"live": {}}}
"""The load is steady: without time to settle, the pods are scheduled during the run."""
RAN = {
    "Ready": "True Completed",
    "Accepted": "True Accepted",
    "Succeeded": "True Completed",
    "Finished": "True Completed",
}


def recorded(folder):
    """A steady load from 20 minutes ago until well after the tests have ended."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(recorded_cluster, "START", int(time.time()) - 1200)
        cluster = RecordedCluster(3600)
        for number in range(10):
            cluster.node(f"node-{number}")
        cluster.workload("web", [Life()] * 4, 1.3)
        cluster.add(hpa("web"))
        return cluster.objects, cluster.write(folder)[1]


@pytest.fixture(scope="module")
def site(rig, repository, tmp_path_factory):
    """One operator that allows everything. `down` is the URL of a Prometheus that has stopped."""
    folder = tmp_path_factory.mktemp("simulations")
    objects, history = recorded(folder)
    with ExitStack() as stack:
        bench = stack.enter_context(operator_bench(rig, repository, folder))
        api = stack.enter_context(closing(bench.api))
        sure(api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": recorded_cluster.NAMESPACE}}))
        for each in objects:
            if each["kind"] in {"Deployment", "HorizontalPodAutoscaler"}:
                sure(api.create(each))
        grant(api, "test-live", SIMULATION_LIVE, ACCOUNT)
        grant(api, "test-jobs", SIMULATION_JOBS, ACCOUNT)
        url = stack.enter_context(serving(history, folder / "prometheus"))
        # Bound and not listening: connections are refused, and no other test can get the port.
        closed = stack.enter_context(socket.socket())
        closed.bind((HOST, 0))
        down = f"http://{HOST}:{closed.getsockname()[1]}"
        options = ["--simulation-live", "--simulation-prometheus", url, "--simulation-prometheus", down]
        options += ["--simulation-jobs", "--worker-image", "stowplan:test", "--pod-ip", HOST]
        dask = stack.enter_context(closing(DaskCluster(folder, 1))) if find_spec("distributed") else None
        options += ["--simulation-dask", dask.address] if dask else []
        operator = stack.enter_context(bench.operator(folder, options=options))
        operator.patience = PATIENCE
        operator.wait_acting()
        yield SimpleNamespace(bench=bench, api=api, operator=operator, down=down, dask=dask, folder=folder)


def run(site, name, spec):
    sure(site.api.create(simulation(name, spec)))
    return settled(site.api, site.operator, name)


def get(site, path, **options):
    with requests.Session() as session:
        session.trust_env = False
        return session.get(f"http://{HOST}:{site.operator.port}{path}", timeout=60, **options)


def test_a_simulation_on_dask_has_a_verdict_and_a_report(site, repository):
    if site.dask is None:
        pytest.skip("needs the extra dask")
    spec = example(repository, "scenario.yaml")["spec"]
    del spec["workloads"]["objects"][0]["spec"]["template"]["spec"]["schedulerName"]
    spec |= {"goals": [{"metric": "nodes.mean", "limit": 3}]}
    status = run(site, "on-dask", {**spec, "run": {"executor": "Dask", "daskAddress": site.dask.address}})
    assert (conditions(status), status["result"]["verdict"]) == (RAN, "Failed")
    page = get(site, status["result"]["report"])
    assert page.status_code == 200
    assert "on-dask" in page.text
    assert page.headers["Content-Security-Policy"].startswith("sandbox")
    assert get(site, "/reports/" + "0" * 32).status_code == 404
    assert "Completed" in site.bench.kubectl("get", "sim", "on-dask")


def test_the_status_has_the_wait_for_new_replicas(site):
    slow = {"name": "slow", "objects": [autoscaler(behavior=ONE_POD_A_MINUTE)]}
    spec = rush(nodes=3)["spec"] | {"seeds": 1, "candidates": [{"name": "today"}, slow], "run": {}}
    status = run(site, "waits", spec)
    assert conditions(status) == RAN, status["conditions"]
    wait = status["lastResult"]["candidates"][-1]["wait"]
    assert wait["stage"] == "autoscaler"
    assert wait["beforeSeconds"] < 5
    assert wait["afterSeconds"] >= 75
    assert wait["message"].startswith("New replicas of shop/web would wait about")


def test_a_live_simulation_is_backtested_and_its_report_is_for_those_who_may_list_pods(site):
    status = run(site, "live", LIVE)
    assert conditions(status) == RAN, status
    assert status["result"]["backtestErrorPercent"] == 0
    path, plane = status["result"]["report"], site.bench.plane
    sure(
        site.api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "a", "namespace": "shop"}})
    )
    assert get(site, path).status_code == 401
    assert get(site, path, headers={"Authorization": "Bearer wrong"}).status_code == 401
    assert get(site, path, headers={"Authorization": f"Bearer {token_of(plane, 'a', 'shop')}"}).status_code == 403
    assert "shop/web" in get(site, path, auth=("", plane.token)).text
    assert 'stowplan_simulation_backtest_error_ratio{kind="Simulation",name="live"} 0.0' in get(site, "/metrics").text


def test_a_live_gate_judges_a_profile_on_the_cluster_s_own_workloads(site):
    if not site.api.read(simulation("live")).is_success:
        run(site, "live", LIVE)
    profiles = site.bench.profiles
    profiles.create("gated", scoringStrategy={"type": "MostAllocated"}, rollout={"gate": {"simulation": "live"}})
    site.bench.wait(site.operator, "gated", Ready="True")
    gate = profiles.read("gated")["status"]["gate"]
    assert (gate["verdict"], gate["backtestErrorPercent"], gate["predicted"]["nodes"]) == ("Passed", 0, "10")
    profiles.delete("gated")


def test_each_failure_has_one_condition_that_names_its_cause(site):
    cases = {
        "down": ({"live": {"prometheusURL": site.down}}, "PrometheusUnavailable", "cannot be reached"),
        "refused": ({"live": {"prometheusURL": f"{site.down}/other"}}, "UrlRefused", "spec.run.live.prometheusURL"),
        "slow": ({"timeout": "1ms"}, "LimitExceeded", "time limit"),
    }
    for name, (how, reason, text) in cases.items():
        status = run(site, name, {**TINY, "duration": "10m", "run": how})
        assert conditions(status) == {
            **RAN,
            "Ready": f"False {reason}",
            "Succeeded": f"False {reason}",
            "Finished": f"True {reason}",
        }
        assert text in status["result"]["message"]
        assert "--no-prometheus" not in status["result"]["message"]
        assert "verdict" not in status["result"]
        sure(site.api.delete(simulation(name)))


def test_a_failed_drill_is_shown_and_stays_with_its_report_when_the_next_run_fails(site, repository, tmp_path):
    spec = yaml.safe_load((repository / "examples/drills/simulation.yaml").read_text())["spec"]
    last = run(site, "drills", {**spec, "run": {"drills": ["zone"]}})["lastResult"]
    site.operator.until(lambda: "DrillFailed" in warnings_about(site.api, "drills"), "there is a Warning")
    assert "Failed 1 failed," in " ".join(site.bench.kubectl("get", "sim", "drills", "-o=wide").split())
    sure(site.api.patch(simulation("drills"), {"spec": {"run": {"timeout": "1ms"}}}))
    assert settled(site.api, site.operator, "drills")["lastResult"] == last
    row = site.bench.kubectl("get", "sim", "drills", "--no-headers").split()
    assert (row[1], row[4:7]) == ("LimitExceeded", ["it", "ran", "over"])
    said = fetch_report(site.bench.plane.kubeconfig, "drills", "-o", tmp_path / "report.html").output
    assert "for generation 1 (the newest is 2). Since then: LimitExceeded" in said
    assert (tmp_path / "report.html").read_bytes() == get(site, last["report"]).content

    metadata = {"name": "reader", "namespace": NAMESPACE}
    sure(site.api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}))
    grant(
        site.api,
        "reader",
        [Right(scope=Scope.CLUSTER, group="stowplan.io", resource="simulations", verb="get")],
        "reader",
    )
    reader, admin = kubeconfig_of(site.bench.plane, "reader", NAMESPACE, tmp_path), site.bench.plane.kubeconfig
    site.operator.until(lambda: "configmaps is forbidden" in fetch_report(reader, "drills").output, "it is refused")
    for arguments, code, text in (
        (["drills", "-n", "default"], 1, "give the operator's --namespace"),
        (["sprof/drills"], 2, "no SchedulerProfile drills"),
        (["pod/drills"], 2, "must be NAME or sim/NAME"),
    ):
        refused = fetch_report(admin, *arguments)
        assert refused.exit_code == code
        assert text in refused.output


@pytest.mark.smoke("report")
def test_a_report_of_several_parts_is_replaced_at_the_same_path(site):
    owner = observed(sure(site.api.create(simulation("large", {**TINY, "run": {"memory": "1Mi"}}))))
    ran = SimpleNamespace(kind="Simulation", owner=owner, allowance=SimpleNamespace(live=None))

    async def store(page):
        async with ApiClient(load_connection(site.bench.kubeconfig, None)) as client:
            return await Reports(client, NAMESPACE).replace(ran, Sections(gzip.compress(page)))

    path = asyncio.run(store(b"first"))
    for page, parts in ((random.Random(0).randbytes(1 << 20), 2), (b"last", 1)):
        assert asyncio.run(store(page)) == path
        assert get(site, path).content == fetch_report(site.bench.plane.kubeconfig, "large").stdout_bytes == page
        labels = [each["metadata"].get("labels") for each in site.api.all("v1", "ConfigMap", NAMESPACE)]
        assert labels.count({"stowplan.io/report-of": owner.uid}) == parts


def test_a_finished_simulation_is_deleted_after_its_ttl(site):
    sure(site.api.create(simulation("brief", {**TINY, "ttlSecondsAfterFinished": 1, "run": {"timeout": "1ms"}})))
    site.operator.until(lambda: not site.api.read(simulation("brief")).is_success, "it is deleted")


def wait_without_jobs(site):
    site.operator.until(lambda: not site.api.all("batch/v1", "Job", NAMESPACE), "the Job is deleted")


def test_a_job_sends_its_result_to_the_operator(site):
    """There is no kubelet: the test runs the container's command."""
    sure(site.api.create(simulation("as-job", {**TINY, "run": {"executor": "Job", "memory": "2Gi"}})))
    job, secret = job_of(site)
    site.operator.until(lambda: conditions(status_of(site.api, "as-job")).get("Ready") == "True Running", "it runs")
    pod = job["spec"]["template"]["spec"]
    assert pod["automountServiceAccountToken"] is False
    # The namespace enforces the restricted Pod Security Standard.
    admitted = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "p"},
        "spec": {**pod, "serviceAccountName": ACCOUNT},
    }
    sure(site.api.request("POST", f"/api/v1/namespaces/{NAMESPACE}/pods?dryRun=All", admitted))
    (container,) = pod["containers"]
    (site.folder / "request").write_bytes(base64.b64decode(secret["data"]["request"]))
    arguments = [
        each.replace(container["volumeMounts"][0]["mountPath"], str(site.folder)) for each in container["command"]
    ]
    environment = {**os.environ, **{each["name"]: each["value"] for each in container["env"]}}
    callback = decode_request((site.folder / "request").read_bytes()).callback
    _send_progress(callback, "comparing")
    site.operator.until(lambda: status_of(site.api, "as-job")["result"]["progress"] == "comparing", "it shows progress")
    subprocess.run([sys.executable, *arguments[1:]], env=environment, check=True)
    status = settled(site.api, site.operator, "as-job")
    assert (conditions(status), status["result"]["verdict"]) == (RAN, "NoLimits")
    assert get(site, status["result"]["report"]).status_code == 200
    wait_without_jobs(site)


def test_a_job_goes_with_its_simulation_and_one_that_is_deleted_is_reported(site):
    for name in ("withdrawn", "lost"):
        sure(site.api.create(simulation(name, {**TINY, "run": {"executor": "Job"}})))
        job, _ = job_of(site)
        if name == "lost":
            site.bench.kubectl("delete", "job", job["metadata"]["name"], "--namespace", NAMESPACE)
            assert conditions(settled(site.api, site.operator, name))["Succeeded"] == "False ExecutorUnavailable"
        sure(site.api.delete(simulation(name)))
        wait_without_jobs(site)
