"""Changes that leave KEDA with a trigger that it cannot build, and their harmless neighbours."""

import json
from copy import deepcopy

import msgspec
import pytest
import yaml

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.demand.keda.objects import ScaleTrigger
from stowplan_autoscaling.demand.keda.refusals import cannot_connect, refusal_of
from stowplan_autoscaling.experiment import LocalExecutor
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_operator.planning import Inputs, Proposal, plan
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.pull_requests import workload

CRON = {
    "type": "cron",
    "metadata": {"timezone": "UTC", "start": "0 6 * * *", "end": "0 9 * * *", "desiredReplicas": "2"},
}
OLD_CPU = {"type": "cpu", "metadata": {"type": "Utilization", "value": "60"}}
CPU = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "60"}}


def rabbit(**metadata):
    return {"type": "rabbitmq", "metadata": {"queueName": "mail", **metadata}}


IN_SECRET = rabbit() | {"authenticationRef": {"name": "broker"}}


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
        ([scaled_object(IN_SECRET)], [scaled_object(rabbit())], "[0] (rabbitmq): it has no host"),
        ([scaled_job(rabbit(hostFromEnv="HOST"))], [scaled_job(rabbit())], "it has no host"),
        ([keda("2.15.1"), scaled_object(OLD_CPU)], [scaled_object(CPU | OLD_CPU)], "[0] (cpu): it has both"),
        ([scaled_object(OLD_CPU)], [scaled_object(OLD_CPU | {"metadata": {"value": "60"}})], "no valid metricType"),
        (
            [scaled_object(IN_SECRET)],
            [scaled_object(rabbit(mode="MessageRate", value="5", protocol="amqp"))],
            "over AMQP",
        ),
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
        ([scaled_object(rabbit(value="5"))], [workload(cpu="1100m")]),
        ([scaled_object(rabbit(mode="Rate", value="5"))], [workload(cpu="1100m")]),
    ],
)
def test_other_upgrades_pass_and_so_do_mending_a_trigger_and_changes_beside_it(planned, cluster, change):
    assert word(planned(cluster, change)) == "No harm found"


@pytest.mark.slow
def test_removing_a_broken_trigger_is_no_harm_and_counts_as_a_cut(planned):
    report = planned([scaled_object(CRON, rabbit(value="5"))], [scaled_object(CRON)])
    assert (word(report), list(report.review.findings)) == ("Caution", [])


@pytest.mark.parametrize(
    ("cluster", "change", "said"),
    [
        ([scaled_object(rabbit(value="5"))], [scaled_object(CRON, rabbit(value="9"))], "value without mode"),
        ([], [scaled_object({"type": "carrier-pigeon"})], "is no scaler of KEDA"),
        ([], [scaled_object(rabbit(hostFromEnv="HOST", useRegex="true"))], "has no history"),
        ([scaled_object({"type": "carrier-pigeon"})], [workload(cpu="1100m")], "is no scaler of KEDA"),
        ([scaled_object(rabbit())], [scaled_object(rabbit(), rabbit(queueName="other"))], "has no history"),
        ([scaled_object(rabbit(host="amqp://a"))], [scaled_object(IN_SECRET | {"name": "mail"})], "has no history"),
        ([scaled_object(CPU)], [scaled_object(CPU | {"metadata": {"value": "${CPU}"}})], "no valid value"),
        ([scaled_object(OLD_CPU | {"metadata": {"type": "redacted", "value": "60"}})], [workload(cpu="2")], "frozen"),
    ],
)
def test_a_trigger_that_was_broken_or_is_not_known_freezes_its_workload(planned, cluster, change, said):
    report = planned(cluster, change)
    assert word(report) == "Not evaluated"
    assert said in str(report)


@pytest.mark.parametrize(
    ("base", "change", "expected"),
    [
        (keda("2.17.2"), keda("2.18.0"), "Harm"),
        (keda("2.17.2"), keda("2.17.3"), "No harm found"),
        (scaled_object(OLD_CPU, IN_SECRET), scaled_object(OLD_CPU, rabbit()), "Harm"),
        (
            scaled_object(OLD_CPU, IN_SECRET),
            scaled_object(OLD_CPU, IN_SECRET | {"authenticationRef": {"name": "other"}}),
            "No harm found",
        ),
    ],
)
def test_a_pull_request_that_needs_no_run_is_checked_too(write, base, change, expected):
    arguments = write([workload(), keda("2.17.2"), scaled_object(OLD_CPU, IN_SECRET)], [base], [change])
    assert word(plan(*arguments, seeds=1, executor=LocalExecutor(1))) == expected


def test_an_hpa_that_keda_left_behind_still_scales_on_cpu(planned):
    cpu = {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 60}}}
    owner = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "name": "web", "uid": "1", "controller": True}
    hpa = {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "keda-hpa-web", "ownerReferences": [owner]},
        "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "maxReplicas": 4, "metrics": [cpu]},
    }
    report = planned([keda("2.18.0"), scaled_object(OLD_CPU), hpa], [workload(cpu="1100m")])
    assert word(report) == "Not evaluated"


def test_a_higher_maximum_of_a_broken_autoscaler_says_what_is_broken(planned):
    raised = scaled_object(rabbit(value="5"))
    raised["spec"]["maxReplicaCount"] = 8
    answer = str(answer_of(planned([scaled_object(rabbit(value="5"))], [raised])))
    assert "A broken trigger keeps KEDA from scaling" in answer
    assert "try it under more load" not in answer


def test_a_near_miss_of_a_scaler_is_an_error(planned):
    with pytest.raises(InputError, match="did you mean azure-servicebus"):
        planned([], [scaled_object({"type": "azure-service-bus"})])


def test_an_empty_token_stays_empty_in_a_snapshot_since_keda_accepts_it():
    kept = redact(scaled_object({"type": "influxdb", "metadata": {"authToken": ""}}))
    assert kept["spec"]["triggers"][0]["metadata"] == {"authToken": ""}


def test_an_anonymous_snapshot_keeps_healthy_triggers_healthy():
    triggers = CPU, OLD_CPU, IN_SECRET, rabbit(host="https://me:hush@broker", mode="MessageRate", value="5")
    kept = Anonymizer().object(redact(deepcopy(scaled_object(*triggers))))
    for trigger in msgspec.convert(kept["spec"]["triggers"], list[ScaleTrigger]):
        assert not refusal_of(trigger, [17])
        assert not cannot_connect(trigger)


def test_an_anonymous_snapshot_shows_what_an_upgrade_breaks_but_no_token(planned):
    influx = {"type": "influxdb", "metadata": {"authToken": "hush", "thresholdValue": "5"}}
    anonymizer = Anonymizer()
    kept = [anonymizer.object(redact(deepcopy(value))) for value in (keda("2.19.0"), scaled_object(influx))]
    assert "hush" not in json.dumps(kept)
    upgraded = yaml.safe_load(json.dumps(kept[0]).replace("2.19.0", "2.20.0"))
    assert "authToken, which KEDA 2.20 removed" in planned(kept, [upgraded]).review.findings[0].message


def test_a_paused_workload_with_a_broken_trigger_is_not_raised_to_its_minimum(planned):
    paused = scaled_object(OLD_CPU)
    paused["metadata"]["annotations"] = {"autoscaling.keda.sh/paused-replicas": "1"}
    paused["spec"]["minReplicaCount"] = 4
    planned([keda("2.18.0"), paused], [workload(cpu="1100m")])
    (web,) = (found for found in load_simulation("out/simulation.yaml").of("Deployment") if found.name == "web")
    assert web.replicas == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "is_named"),
    [({"pageSize": "100", "useRegex": "false"}, False), ({"pageSize": "5"}, True)],
)
def test_a_field_that_is_added_with_its_default_is_no_gap(planned, settings, is_named):
    report = planned([scaled_object(rabbit(host="amqp://a"))], [scaled_object(rabbit(host="amqp://a", **settings))])
    assert any(gap.code == "field-not-simulated" for gap in report.coverage.gaps) == is_named
