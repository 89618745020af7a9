"""A CPU step and a queue drive the real HPA, a worker binds the pods, and a Kwok NodePool grows and shrinks.

The scenario is simulated first. `stowplan check` then plays it, with the predicted counts as its expectations, against
a Prometheus that scrapes the operator and its worker.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
import yaml

from integration.control_plane import API_SERVER, CONTROLLER_MANAGER, HOST
from integration.kube_api import sure
from integration.pool_bench import pool_bench, pool_manifest
from live.peers import aggregation, make_certificates, metrics_api
from live.prediction import predict, table
from scaling.load import EXTERNAL, adapter, cpu_load, exporter, http_server, load
from support.processes import CLI, environment
from support.prometheus import serving

pytestmark = [pytest.mark.rig, pytest.mark.slow]

SCENARIO = Path(__file__).with_name("scenario")
PHASES = {"calm": load(2.25, 0), "cpu step": load(5.25, 0), "backlog": load(5.25, 55), "cpu ends": load(2.25, 55)}
PHASE_SECONDS = 120
WORKLOADS = ("web", "consumer")


def sizes(messages):
    return [int(found[1]) for message in messages if (found := re.match(r"New size: (\d+)", message))]


class Prediction:
    def __init__(self, folder):
        (self._run,) = predict(SCENARIO / "simulation.yaml", folder, [1])
        events = [json.loads(line) for line in (self._run / "events.jsonl").read_text().splitlines()]
        self.steps = {
            name: sizes(each["message"] for each in events if each["object"].endswith(f"Autoscaler default/{name}"))
            for name in WORKLOADS
        }

    def expectations(self, phase):
        """What holds at the end of a phase."""
        end = PHASE_SECONDS * (phase + 1) - 5
        rows = {
            row["workload"]: row for row in table(self._run, "series/workloads.csv") if float(row["seconds"]) == end
        }
        nodes = table(self._run, "nodes.csv")
        added = sum(float(row["requested"]) <= end for row in nodes)
        removed = sum(float(row["ended"] or "inf") <= end for row in nodes)
        counts = {
            **{
                f'kube_deployment_status_replicas_ready{{deployment="{name}"}}': rows[f"Deployment default/{name}"][
                    "ready"
                ]
                for name in WORKLOADS
            },
            "sum(stowplan_pool_nodes)": added - removed,
            'stowplan_pool_scaled_nodes_total{direction="up"}': added,
            'stowplan_pool_scaled_nodes_total{direction="down"}': removed,
            "sum(scheduler_pending_pods)": 0,
        }
        return [
            {"query": query, "equals": int(count), "within": "100s", "for": "3s"} for query, count in counts.items()
        ]


def scaling_test(prediction):
    simulated = yaml.safe_load((SCENARIO / "simulation.yaml").read_text())["spec"]
    (profile,) = simulated["schedulerProfiles"]["configuration"]["profiles"]
    timers = {name: value for name, value in simulated["supply"]["clusterAutoscaler"].items() if name != "scanInterval"}
    head = {"apiVersion": "stowplan.io/v1alpha1"}
    objects = [
        {**head, "kind": "SchedulerProfile", "metadata": {"name": "packer"}, "spec": profile},
        pool_manifest("general", mode="Kwok", max=12, machines=simulated["instanceTypes"], autoscaling=timers),
    ]
    ready = {"query": 'stowplan_condition{type="Ready"}', "equals": 1, "within": "100s"}
    steps = [{"name": "install", "apply": objects, "expect": [ready]}]
    steps += [
        {"name": name, "apply": [applied], "expect": prediction.expectations(phase)}
        for phase, (name, applied) in enumerate(PHASES.items())
    ]
    steps[1]["files"] = [str(SCENARIO / "workloads.yaml")]
    return {**head, "kind": "ScalingTest", "metadata": {"name": "scaling"}, "spec": {"interval": "1s", "steps": steps}}


def scraping(operator_port, exporter_port):
    jobs = [("operator", operator_port, "/metrics"), ("workers", operator_port, "/workers/metrics")]
    jobs.append(("exporter", exporter_port, "/metrics"))
    configs = [
        {"job_name": name, "metrics_path": path, "static_configs": [{"targets": [f"{HOST}:{port}"]}]}
        for name, port, path in jobs
    ]
    return yaml.safe_dump({"global": {"scrape_interval": "2s"}, "scrape_configs": configs})


def test_an_average_over_no_replicas_has_no_value(tmp_path):
    (run,) = predict(SCENARIO / "simulation.yaml", tmp_path, [1])
    values = [row["value"] for row in table(run, "series/autoscalers.csv") if row["metric"] == "queue_length"]
    assert values[:2] == ["", "0"]


@pytest.mark.further_case
def test_the_cluster_scales_as_it_was_simulated(rig, kwok, metrics_server, repository, tmp_path):
    prediction = Prediction(tmp_path / "prediction")
    assert prediction.steps == {"web": [4, 2], "consumer": [3, 6]}
    (tmp_path / "test.yaml").write_text(yaml.safe_dump(scaling_test(prediction)))

    certificates = make_certificates(tmp_path / "certificates")
    flags = {API_SERVER: aggregation(certificates), CONTROLLER_MANAGER: ("--horizontal-pod-autoscaler-sync-period=2s",)}
    with ExitStack() as stack:
        bench = stack.enter_context(pool_bench(rig, kwok, repository, tmp_path / "plane", flags, certificates))
        operator = stack.enter_context(bench.operator(tmp_path))
        bench.peers.start_metrics_server(resolution="10s")
        exporter_port = stack.enter_context(http_server(exporter(bench.plane)))
        url = stack.enter_context(serving(None, tmp_path / "prometheus", config=scraping(operator.port, exporter_port)))
        adapter_port = stack.enter_context(http_server(adapter(url), certificates.metrics))
        for each in metrics_api(adapter_port, certificates.metrics.bundle, group=EXTERNAL, name="adapter"):
            sure(bench.api.create(each))
        stack.enter_context(cpu_load(bench.plane, bench.peers))

        command = [sys.executable, "-c", CLI, "check", "-f", tmp_path / "test.yaml", "--prometheus-url", url]
        command += ["--kubeconfig", bench.plane.kubeconfig]
        done = subprocess.run(command, capture_output=True, text=True, env=environment(), check=False)
        assert done.returncode == 0, f"{done.stdout}{done.stderr}\n{operator.last_lines()}"

        api = stack.enter_context(closing(bench.plane.api))
        events = sorted(api.all("v1", "Event", "default"), key=lambda each: each["metadata"]["name"])
        rescales = [each for each in events if each["reason"] == "SuccessfulRescale"]
        assert {each["count"] for each in rescales} == {1}
        observed = {
            name: sizes(each["message"] for each in rescales if each["involvedObject"]["name"] == name)
            for name in WORKLOADS
        }
        assert observed == prediction.steps
