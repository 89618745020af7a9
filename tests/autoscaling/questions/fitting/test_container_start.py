"""The start-up time that all pods of a run share."""

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.usage.startups import kubelet_spec

SERVICE = Key("Deployment", "ci", "dispatcher")
WORKLOADS = {SERVICE: {"kind": "Deployment", "spec": {"template": {"spec": {"containers": [{"name": "main"}]}}}}}


def test_one_service_that_started_late_does_not_delay_every_job():
    jobs = {Key("Job", "ci", f"build-{number}"): [3.25] for number in range(5)}
    assert kubelet_spec(WORKLOADS, [], {SERVICE: [612.0], **jobs}) == {"containerStart": "2s"}


def test_jobs_that_start_slowly_do_not_delay_the_services():
    jobs = {Key("Job", "ci", f"train-{number}"): [300.0] for number in range(5)}
    assert kubelet_spec(WORKLOADS, [], {SERVICE: [3.25], **jobs}) == {"containerStart": "2s"}
