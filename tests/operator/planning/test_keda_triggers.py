"""Changes that leave KEDA with a trigger that it cannot build, and their harmless neighbours."""

import json
from copy import deepcopy

import pytest
import yaml

from stowplan_autoscaling.experiment import LocalExecutor
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator.planning import Inputs, Proposal, plan
from stowplan_operator.snapshot.anonymizer import Anonymizer
from stowplan_operator.snapshot.redaction import redact
from support.pull_requests import workload

CRON = {
    "type": "cron",
    "metadata": {"timezone": "UTC", "start": "0 6 * * *", "end": "0 9 * * *", "desiredReplicas": "2"},
}
OLD_CPU = {"type": "cpu", "metadata": {"type": "Utilization", "value": "60"}}
CPU = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "60"}}


def rabbit(**metadata):
    return {"type": "rabbitmq", "metadata": {"queueName": "mail", **metadata}}


def keda(tag):
    return workload("keda-operator", image=f"registry.example:5000/kedacore/keda:{tag}", cpu="100m")


def scaled_object(*triggers):
    spec = {"scaleTargetRef": {"name": "web"}, "minReplicaCount": 1, "maxReplicaCount": 4, "triggers": list(triggers)}
    return {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": {"name": "web"}, "spec": spec}


def scaled_job(*triggers):
    spec = {"jobTargetRef": {"template": workload("convert")["spec"]["template"]}, "triggers": list(triggers)}
    return {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledJob", "metadata": {"name": "convert"}, "spec": spec}


@pytest.fixture
def planned(write):
    def planned(cluster, change):
        write([workload(), *cluster], [], change)
        arguments = Inputs(snapshot="cluster.yaml"), "out", Proposal(files=["new.yaml"])
        return plan(*arguments, seeds=1, executor=LocalExecutor(1))

    return planned


def word(report):
    return report.candidates[1].outcome.word


@pytest.mark.parametrize(
    ("cluster", "change", "said"),
    [
        ([scaled_object(CRON)], [scaled_object(CRON, rabbit(value="5"))], "[1] (rabbitmq): it has value without mode"),
        ([], [scaled_job(rabbit(host="amqp://me:hush@broker", useRegex="true"))], "useRegex over AMQP"),
        ([keda("v2.17.2-1"), scaled_object(OLD_CPU)], [keda("2.18.0@sha256:00")], "which KEDA 2.18 removed"),
        ([keda("2.21.2")], [scaled_object(OLD_CPU)], "ScaledObject default/web would stop scaling"),
    ],
)
def test_a_trigger_that_the_change_breaks_is_harm(planned, cluster, change, said):
    report = planned(cluster, change)
    assert word(report) == "Harm"
    (finding,) = report.review.findings
    assert said in finding.message


@pytest.mark.parametrize(
    ("cluster", "change"),
    [
        ([keda("2.17.2"), scaled_object(CRON)], [keda("2.21.2")]),
        ([keda("2.17.2"), scaled_object(OLD_CPU)], [keda("2.17.3")]),
        ([keda("2.18.0"), scaled_object(OLD_CPU)], [keda("2.21.2")]),
        ([scaled_object(rabbit(value="5"))], [workload("other")]),
        pytest.param([scaled_object(CRON, rabbit(value="5"))], [scaled_object(CRON)], marks=pytest.mark.slow),
    ],
)
def test_other_upgrades_pass_and_so_do_mending_a_trigger_and_changes_beside_it(planned, cluster, change):
    assert word(planned(cluster, change)) == "No harm found"


@pytest.mark.parametrize(
    ("cluster", "change", "said"),
    [
        ([scaled_object(rabbit(value="5"))], [scaled_object(CRON, rabbit(value="9"))], "value without mode"),
        ([], [scaled_object({"type": "carrier-pigeon"})], "is no scaler of KEDA"),
        ([], [scaled_object(rabbit(hostFromEnv="HOST", useRegex="true"))], "has no history"),
    ],
)
def test_a_trigger_that_was_broken_or_is_not_known_freezes_its_workload(planned, cluster, change, said):
    report = planned(cluster, change)
    assert word(report) == "Not evaluated"
    assert said in str(report)


def test_a_near_miss_of_a_scaler_is_an_error(planned):
    with pytest.raises(InputError, match="did you mean azure-servicebus"):
        planned([], [scaled_object({"type": "azure-service-bus"})])


def test_an_empty_token_stays_empty_in_a_snapshot_since_keda_accepts_it():
    kept = redact(scaled_object({"type": "influxdb", "metadata": {"authToken": ""}}))
    assert kept["spec"]["triggers"][0]["metadata"] == {"authToken": ""}


def test_an_anonymous_snapshot_shows_what_an_upgrade_breaks_but_no_token(planned):
    influx = {"type": "influxdb", "metadata": {"authToken": "hush", "thresholdValue": "5"}}
    anonymizer = Anonymizer()
    kept = [anonymizer.object(redact(deepcopy(value))) for value in (keda("2.19.0"), scaled_object(influx))]
    assert "hush" not in json.dumps(kept)
    upgraded = yaml.safe_load(json.dumps(kept[0]).replace("2.19.0", "2.20.0"))
    assert "authToken, which KEDA 2.20 removed" in planned(kept, [upgraded]).review.findings[0].message
