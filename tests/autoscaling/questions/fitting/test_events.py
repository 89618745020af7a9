"""Which of the cluster's messages are kept, and which one is quoted."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.results.quotes import CLUSTER_AUTOSCALER, Topic, quotes_of
from stowplan_autoscaling.cosim.results.report import ClusterQuote
from stowplan_autoscaling.questions.fitting.events.event import LONGEST_TEXT, read_event, short_text
from stowplan_autoscaling.questions.fitting.events.keeping import MOST_FOR_AN_OBJECT, keeper_of
from stowplan_autoscaling.questions.fitting.events.messages import messages_of
from stowplan_autoscaling.questions.fitting.events.statuses import status_events
from stowplan_operator.sources.snapshot.redaction import redact_dump
from support.broken_dumps import condition, dumped, event, failing, node, pending, workload
from support.symptoms import symptoms_of

LIVENESS = "Liveness probe failed: context deadline exceeded"
BACK_OFF = "Back-off restarting failed container app in pod api-5d8f7c-p0_shop"
NO_ROOM = "0/1 nodes are available: 1 Insufficient cpu."


def quotes(*objects, about="Deployment shop/api", topics=tuple(Topic)):
    """Return the quotes of a dump, which must also be those of its snapshot, and of a snapshot of that."""
    dump = [node(), *objects]
    once = redact_dump(deepcopy(dump))
    versions = (dump, once, redact_dump(deepcopy(once)))
    (found,) = {tuple(quotes_of(messages_of(version), [about], topics)) for version in versions}
    return found


def quote(*objects, **options):
    return next(iter(quotes(*objects, **options)), None)


def test_the_message_that_says_more_than_the_state_is_quoted_with_its_count_and_age():
    *owners, pod = workload(failing())
    events = event(pod, "Unhealthy", LIVENESS, count=190), event(pod, "BackOff", BACK_OFF, "11:59", count=900)
    assert quote(*owners, pod, *events) == ClusterQuote(text=LIVENESS, reason="Unhealthy", count=190, age_seconds=120)


def test_a_series_of_the_newer_api_is_read_and_counted_once():
    *owners, pod = workload(failing())
    old = event(pod, "Unhealthy", LIVENESS, count=7)
    new = {
        "apiVersion": "events.k8s.io/v1",
        "kind": "Event",
        "metadata": old["metadata"],
        "regarding": old["involvedObject"],
        "type": "Warning",
        "reason": "Unhealthy",
        "note": LIVENESS,
        "eventTime": "2026-03-02T09:00:00.000001Z",
        "series": {"count": 7, "lastObservedTime": "2026-03-02T11:58:00.000000Z"},
        "deprecatedLastTimestamp": None,
    }
    assert quote(*owners, pod, new) == quote(*owners, pod, new, old) == quote(*owners, pod, old)


@pytest.mark.parametrize(("uid", "at"), [("of-an-earlier-pod", "11:58"), (None, "07:59")])
def test_an_earlier_object_of_the_same_name_is_never_quoted(uid, at):
    *owners, pod = workload(failing())
    earlier = event(pod, "Unhealthy", LIVENESS, at)
    earlier["involvedObject"]["uid"] = uid
    assert quote(*owners, pod, earlier) is None


def test_a_kubelet_may_give_its_node_s_name_as_the_uid():
    full = event(node(), "FreeDiskSpaceFailed", "Failed to garbage collect images")
    full["involvedObject"]["uid"] = "a"
    assert quote(full, about="Node a").reason == "FreeDiskSpaceFailed"


def test_a_static_pod_has_the_events_of_the_kubelet_s_own_uid():
    *_, pod = workload(failing())
    probe = event(pod, "Unhealthy", LIVENESS)
    probe["involvedObject"]["uid"] = "a-hash"
    pod["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "a-hash"}
    assert quote(pod, probe, about="Pod shop/api-5d8f7c-p0").text == LIVENESS


def test_steps_that_a_pod_has_passed_are_not_quoted():
    *owners, pod = workload(failing())
    passed = event(pod, "FailedScheduling", NO_ROOM), event(pod, "FailedMount", "timed out")
    assert quote(*owners, pod, *passed, event(pod, "BackOff", BACK_OFF, "11:00")).reason == "BackOff"


def test_the_error_of_the_runtime_comes_before_a_probe_that_fails_because_the_container_is_gone():
    *owners, pod = workload(failing(reason="StartError", message="exec /app: exec format error\n"))
    found = quote(*owners, pod, event(pod, "Unhealthy", "Readiness probe failed: connection refused"))
    assert (found.text, found.age_seconds) == ("exec format error", 120)


@pytest.mark.parametrize("reason", ["Error", "OOMKilled", "Unknown", ""])
def test_what_a_container_wrote_is_not_kept(reason):
    dump = [node(), *workload(failing(reason=reason, message="mysql -phunter2 failed"))]
    assert "hunter2" not in json.dumps(redact_dump(dump))


@pytest.mark.parametrize(("reason", "time"), [("Error", None), ("OfAnotherRuntime", "2026-03-02T11:58:00Z")])
def test_a_termination_message_in_an_older_snapshot_is_dropped(reason, time):
    *owners, pod = workload(failing())
    stored = event(pod, reason, "mysql -phunter2", source={"component": "stowplan.io/status"}, lastTimestamp=time)
    assert "hunter2" not in json.dumps(redact_dump([node(), *owners, pod, stored]))


def test_up_to_three_messages_that_begin_differently_are_quoted():
    *owners, pod = workload(failing("ContainerCreating", "Pending", restarts=0), pods=2)
    texts = ['MountVolume.SetUp failed for volume "a"', "Unable to attach or mount volumes", "timed out", "not found"]
    events = [event(pod, "FailedMount", text, f"11:5{9 - minute}") for minute, text in enumerate(texts)]
    same = event(owners[-1], "FailedMount", 'MountVolume.SetUp failed for volume "b"', "11:58")
    assert [found.text for found in quotes(*owners, pod, *events, same)] == texts[:3]


def test_a_message_that_its_controller_has_replaced_is_not_quoted():
    *owners, pod = workload(failing("ContainerCreating", "Pending", restarts=0))
    events = event(pod, "FailedMount", 'secret "db" not found', "11:00"), event(pod, "FailedMount", "timed out")
    assert [found.text for found in quotes(*owners, pod, *events)] == ["timed out"]


def test_the_failed_launches_of_deleted_node_claims_are_summed_for_their_pool():
    pool = dumped("NodePool", "default", "karpenter.sh/v1", "", spec={})
    names = "default-abcde", "default-fghij", "default-gpu-klmno"
    events = [event(dumped("NodeClaim", name, namespace=""), "InsufficientCapacityError", name) for name in names]
    found = quote(pool, *events, about="NodePool default", topics=[Topic.SCALE_UP])
    assert (found.reason, found.count) == ("InsufficientCapacityError", 2)


def test_a_probe_is_not_blamed_for_an_oom_kill():
    *owners, pod = workload(failing(reason="OOMKilled"))
    assert quote(*owners, pod, event(pod, "Unhealthy", LIVENESS)) is None


def test_of_two_failing_probes_the_one_that_restarts_the_container_is_named():
    *owners, pod = workload(failing())
    events = (
        event(pod, "Unhealthy", LIVENESS),
        event(pod, "Unhealthy", "Readiness probe failed: context deadline exceeded", "11:59"),
        event(pod, "Killing", "Container app failed liveness probe, will be restarted", kind="Normal"),
    )
    assert "liveness" in quote(*owners, pod, *events).text


def test_the_registry_s_error_is_quoted_and_not_the_back_off():
    *owners, pod = workload(failing("ImagePullBackOff", "Pending", restarts=0))
    events = (
        event(pod, "Failed", 'Failed to pull image "api:1": not found', "11:20"),
        event(pod, "Failed", "Error: ImagePullBackOff", count=200),
        event(pod, "BackOff", 'Back-off pulling image "api:1"', kind="Normal"),
    )
    assert quote(*owners, pod, *events).text.endswith("not found")


@pytest.mark.parametrize(
    ("reason", "kind", "source", "text", "is_quoted"),
    [
        ("NotTriggerScaleUp", "Normal", "cluster-autoscaler", "pod didn't trigger scale-up: 1 in backoff", True),
        ("NotTriggerScaleUp", "Normal", "cluster-autoscaler", "pod didn't trigger scale-up: ", False),
        ("FailedScheduling", "Warning", "karpenter", "Failed to schedule pod, all types exceed limits", True),
        ("FailedScheduling", "Warning", "default-scheduler", "0/1 nodes are available: an hour ago.", False),
    ],
)
def test_a_pending_pod_quotes_the_autoscaler_if_it_gives_a_reason(reason, kind, source, text, is_quoted):
    *owners, pod = workload(pending(NO_ROOM), node_name="")
    said = event(pod, reason, text, kind=kind, source={"component": source})
    assert quote(*owners, pod, said).text == (text if is_quoted else NO_ROOM)


def test_a_readiness_gate_is_quoted_and_not_the_kubelet_s_word_about_it():
    conditions = [
        condition("Ready", "False", "ReadinessGatesNotReady", "the status of pod readiness gate is not True"),
        condition("example.com/health", "False", "Target.Timeout", "Request timed out"),
    ]
    gates = [{"conditionType": "example.com/health"}]
    objects = workload({"phase": "Running", "conditions": conditions}, readinessGates=gates)
    assert quote(*objects).text == "example.com/health: Request timed out"


def test_a_claim_speaks_for_the_pods_that_wait_for_it():
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    objects = workload(pending("pod has unbound immediate PersistentVolumeClaims"), node_name="", volumes=[volume])
    claim = dumped("PersistentVolumeClaim", "data", spec={}, status={"phase": "Pending"})
    failed = event(claim, "ProvisioningFailed", 'storageclass "fast" not found')
    assert quote(*objects, claim, failed, topics=[Topic.PENDING]).reason == "ProvisioningFailed"


def test_a_kept_node_and_a_failed_launch_are_different_topics():
    pool = dumped("NodePool", "default", "karpenter.sh/v1", "", spec={})
    status = {"conditions": [condition("Launched", "Unknown", "LaunchFailed", "vCPU limit exceeded")]}
    claim = dumped("NodeClaim", "x", "karpenter.sh/v1", "", labels={"karpenter.sh/nodepool": "default"}, status=status)
    objects = pool, claim, event(pool, "DisruptionBlocked", "No allowed disruptions", kind="Normal")
    assert quote(*objects, about="NodePool default", topics=[Topic.SCALE_UP]).text == "vCPU limit exceeded"
    assert quote(*objects, about="NodePool default", topics=[Topic.SCALE_DOWN]).reason == "DisruptionBlocked"


def test_the_cloud_s_error_in_the_autoscaler_s_status_is_kept():
    group = {"name": "web", "scaleUp": {"status": "Backoff", "backoffInfo": {"errorMessage": "subnet is full"}}}
    status = dumped("ConfigMap", "cluster-autoscaler-status", data={"status": json.dumps({"nodeGroups": [group]})})
    assert quote(status, about=CLUSTER_AUTOSCALER).text == "web: subnet is full"


@pytest.mark.parametrize(
    ("reason", "message", "kept"),
    [
        (
            "Unhealthy",
            'Readiness probe failed: command timed out: "redis-cli -a hunter2 ping" timed out after 1s',
            "Readiness probe failed: command timed out: timed out after 1s",
        ),
        (
            "Unhealthy",
            'Startup probe failed: Get "http://10.0.0.7:80/hunter2": dial tcp 10.0.0.7:80: connect: connection refused',
            "Startup probe failed: dial tcp 10.0.0.7:80: connection refused",
        ),
        ("Unhealthy", "Liveness probe failed: HTTP probe failed with statuscode: 503", None),
        ("Unhealthy", 'Liveness probe failed: command "ping hunter2" timed out', "Liveness probe failed: timed out"),
        (
            "Unhealthy",
            "Liveness probe errored: failed to exec in container: fork/exec hunter2: too many open files",
            "Liveness probe errored: failed to exec in container: too many open files",
        ),
        (
            "Unhealthy",
            "Readiness probe failed: sh: can't fork hunter2: Cannot allocate memory",
            "Readiness probe failed: Cannot allocate memory",
        ),
        (
            "Unhealthy",
            'Readiness probe failed: Get "https://10.0.0.7/hunter2": remote error: tls: bad certificate',
            "Readiness probe failed: tls: bad certificate",
        ),
        ("Unhealthy", "hunter2", "Unhealthy"),
        ("FailedPreStopHook", "PreStopHook failed", None),
        ("Killing", "Container app failed liveness probe, will be restarted", None),
        ("Killing", "FailedPostStartHook", None),
        (
            "Failed",
            'exec: "serve -p hunter2": executable file not found',
            "executable file not found",
        ),
    ],
)
def test_a_probe_or_hook_keeps_its_cause_and_nothing_that_it_quotes(reason, message, kept):
    stored = read_event(event(workload(failing())[-1], reason, message))
    assert stored.text == (kept or message)
    assert read_event(stored.as_object(1)).text == stored.text


MOUNT = 'MountVolume.SetUp failed for volume "share"'
PULL = 'Failed to pull image "registry.example/api:1"'
GROUP = "/instanceGroups/gke-pool-grp 1->2 (max: 5)}]"


@pytest.mark.parametrize(
    ("reason", "message", "kept"),
    [
        (
            "FailedMount",
            f"{MOUNT} : mount failed: exit status 32 -o pass=hunter2\nOutput: mount error(13): Permission denied",
            f"{MOUNT}: mount failed: exit status 32: mount error(13): Permission denied",
        ),
        ("FailedMount", f'{MOUNT} : secret "db" not found', f'{MOUNT}: secret "db" not found'),
        (
            "FailedAttachVolume",
            'Multi-Attach error for volume "pvc-1" Volume is already used by pod(s) wiki-0',
            'Multi-Attach error for volume "pvc-1": Volume is already used by',
        ),
        (
            "ProvisioningFailed",
            'failed to provision volume with StorageClass "gp3": rbd --key hunter2: VolumeLimitExceeded',
            'failed to provision volume with StorageClass "gp3": VolumeLimitExceeded',
        ),
        ("ProvisioningFailed", 'storageclass.storage.k8s.io "fast" not found', None),
        ("Failed", f"{PULL}: GET https://blobs.example/hunter2/layer: 403 Forbidden", f"{PULL}: Forbidden"),
        (
            "Failed",
            "Error: couldn't find key password in Secret shop/db",
            "couldn't find key password in Secret shop/db",
        ),
        (
            "FailedCreatePodSandBox",
            "Failed to create pod sandbox: cni hunter2 (add): failed to assign an IP address to container",
            "Failed to create pod sandbox: failed to assign an IP address",
        ),
        (
            "KEDAScalerFailed",
            "error establishing connection to amqp://app:a/hunter2@mq",
            "error establishing connection",
        ),
        (
            "FailedGetExternalMetric",
            "unable to get external metric shop/s0-queue/&LabelSelector{}: Pwd hunter2: no such host",
            "unable to get external metric shop/s0-queue: no such host",
        ),
        ("OfAnotherOperator", "pg_dump hunter2 has failed", "OfAnotherOperator"),
        (
            "FailedCreate",
            'failed calling webhook "a.example": Post "https://a.example/hunter2?timeout=9s": its server is asleep',
            'failed calling webhook "a.example": Post "https://***": its server is asleep',
        ),
        (
            "FailedCreate",
            'admission webhook "a.example" denied the request: [mysql -phunter2] is not allowed',
            'admission webhook "a.example": denied the request',
        ),
        (
            "FailedCreate",
            'admission webhook "a.example" denied the request: the volume has pass=hunter2',
            'admission webhook "a.example": denied the request',
        ),
        (
            "FailedCreate",
            "ValidatingAdmissionPolicy 'env' with binding 'env' denied request: DB is hunter2",
            "ValidatingAdmissionPolicy 'env': denied request",
        ),
        ("FailedCreate", 'pods "exec" is forbidden: exceeded quota: command-api, requested: cpu=2', None),
        ("FailedScheduling", "0/3 nodes are available: 3 node(s) had untolerated taint {team: ml}.", None),
        ("TriggeredScaleUp", f"[{{https://gce.example/projects/hunter2{GROUP}", f"[{{https://***{GROUP}"),
    ],
)
def test_a_message_keeps_its_cause_and_no_command_mount_or_url(reason, message, kept):
    pod = workload(failing())[-1]
    stored = read_event(event(pod, reason, message))
    assert stored.text == (kept or message)
    assert read_event(stored.as_object(1)).text == stored.text
    pod["status"]["containerStatuses"][0]["state"] = {"waiting": {"reason": reason, "message": message}}
    assert stored.text in [found.text for found in status_events(pod)]


def test_a_cloud_s_error_is_cut_only_if_it_quotes_a_command():
    claim = dumped("NodeClaim", "x", "karpenter.sh/v1", "")
    texts = "The subnet has no free address", "VMExtensionProvisioningError: failed to execute command: join hunter2"
    kept = [read_event(event(claim, "OfSomeCloud", text)).text for text in texts]
    assert kept == [texts[0], "VMExtensionProvisioningError"]


def test_only_a_few_messages_of_a_few_broken_pods_are_kept():
    healthy = workload({"phase": "Running", "conditions": [condition("Ready", "True")]}, "web")
    broken = workload(failing(), pods=50)
    pods = [healthy[-1], *broken[2:]]
    events = [event(pod, "Failed", f"exit status {number}") for pod in pods for number in range(20)]
    kept = keeper_of([*healthy, *broken, *events]).events()
    assert len(kept) == 5 * MOST_FOR_AN_OBJECT
    assert all(found.subject.name.startswith("api-") for found in kept)


@pytest.mark.parametrize("field", ["involvedObject", "metadata", "series", "source", "count", "message", "reason"])
@pytest.mark.parametrize("value", [None, 10**30, "text", ["a"], {"name": ["a"], "kind": {}, "count": "many"}])
def test_a_malformed_event_does_not_spoil_the_others(field, value):
    *owners, pod = workload(failing(reason="StartError", message="too many open files"))
    malformed = event(pod, "Unhealthy", LIVENESS) | {field: value}
    assert quote(*owners, pod, malformed).text == "too many open files"


def test_a_text_is_one_short_printable_line_that_keeps_its_end():
    text = short_text("\x1b[2Jfailed:\n\t\u202e" + "because " * 5000 + "the disk is full")
    assert (text.isprintable(), len(text) <= LONGEST_TEXT, text.endswith("the disk is full")) == (True, True, True)


def test_the_colours_of_a_log_are_dropped():
    assert short_text("\x1b[1;31mFATAL\x1b[0m no such table") == "FATAL no such table"


@pytest.mark.parametrize(
    "text",
    [
        "dial postgres://app:hunter2@db:5432/shop failed",
        "dial app:hunter2@tcp(db:3306)/shop failed",
        "host=db DB_PASSWORD=hunter2 failed",
        '{"token": "hunter2"}',
        "{'password': 'hunter2'}",
        'password: "hunter2"',
        "AWS_SECRET_ACCESS_KEY: hunter2",
        "token: ghp_hunter2",
        "Authorization: Bearer hunter2hunter2hunter2",
    ],
)
def test_credentials_are_masked(text):
    assert "hunter2" not in short_text(text)


@pytest.mark.parametrize(
    "text",
    ['Error: secret "login" not found', 'pull "api:1@sha256:0a1b" failed', "couldn't find key password in Secret a/b"],
)
def test_names_of_secrets_and_images_are_not_masked(text):
    assert short_text(text) == text


def causes(*objects):
    dump = redact_dump(deepcopy([node(), *objects]))
    return [(found.objects[0], found.cause) for found in symptoms_of(dump, None, messages_of(dump))]


@pytest.mark.parametrize(
    ("kind", "spec", "status", "is_refused"),
    [
        ("StatefulSet", {"replicas": 2}, {}, True),
        ("DaemonSet", {}, {"desiredNumberScheduled": 1}, True),
        ("DaemonSet", {}, {"desiredNumberScheduled": 0}, False),
        ("Job", {}, {}, True),
        ("Job", {}, {"active": 1}, False),
        ("Job", {"suspend": True}, {}, False),
        ("Job", {}, {"conditions": [condition("Failed", "True")]}, False),
    ],
)
def test_only_events_show_that_the_pods_of_some_kinds_are_refused(kind, spec, status, is_refused):
    owner = dumped(kind, "db", "batch/v1" if kind == "Job" else "apps/v1", spec=spec, status=status)
    refusal = event(owner, "FailedCreate", "admission webhook denied the request")
    assert causes(owner, refusal) == ([(f"{kind} shop/db", "refused")] if is_refused else [])
    assert causes(owner) == []


def test_a_pod_that_never_started_is_not_called_unready():
    *owners, pod = workload(failing("ContainerCreating", "Pending", restarts=0))
    assert causes(*owners, pod) == [("Deployment shop/api", "not-started")]


def test_the_pod_of_a_job_is_stuck_only_if_the_kubelet_says_so():
    *_, pod = workload(failing("ContainerCreating", "Pending", restarts=0), restartPolicy="Never")
    del pod["metadata"]["ownerReferences"]
    assert causes(pod) == []
    no_address = event(pod, "FailedCreatePodSandBox", "failed to assign an IP address")
    assert causes(pod, no_address) == [("Pod shop/api-5d8f7c-p0", "not-started")]


def test_the_cause_in_a_chain_of_errors_is_not_masked():
    text = "failed to fetch token: WebIdentityErr: failed to get secret: serviceaccounts not found"
    assert short_text(text) == text


def test_a_container_that_cannot_be_created_has_no_log_to_read():
    dump = workload(failing("CreateContainerConfigError", "Pending", restarts=0))
    (symptom,) = symptoms_of([node(), *dump])
    assert symptom.cause == "container-not-created"
    assert "logs" not in symptom.action.command


def test_a_closed_readiness_gate_is_named():
    status = {"phase": "Running", "conditions": [condition("Ready", "False", "ReadinessGatesNotReady")]}
    (symptom,) = symptoms_of(redact_dump([node(), *workload(status, readinessGates=[{"conditionType": "lb/api"}])]))
    assert (symptom.cause, symptom.evidence["detail"], symptom.action.command) == ("readiness-gate", "lb/api", "")


@pytest.mark.parametrize(
    ("kind", "spec", "deleted", "is_stuck"),
    [
        ("StatefulSet", {"replicas": 1}, "09:00", True),
        ("StatefulSet", {"replicas": 1}, "11:59", False),
        ("StatefulSet", {"replicas": 0}, "09:00", False),
        ("Deployment", {"replicas": 1, "strategy": {"type": "Recreate"}}, "09:00", True),
        ("Deployment", {"replicas": 1}, "09:00", False),
    ],
)
def test_a_workload_that_waits_for_a_terminating_pod_is_down(kind, spec, deleted, is_stuck):
    owner = dumped(kind, "db", "apps/v1", spec=spec)
    status = {"phase": "Running", "conditions": [condition("Ready", "False")]}
    pod = dumped("Pod", "db-0", owner=owner, spec={"nodeName": "a"}, status=status)
    pod["metadata"]["deletionTimestamp"] = f"2026-03-02T{deleted}:00Z"
    events = [event(pod, "FailedKillPod", "the network plugin failed"), event(pod, "Unhealthy", "probe failed")]
    dump = redact_dump([node(), owner, pod, *events])
    found = [(symptom.cause, symptom.evidence["down"]) for symptom in symptoms_of(dump)]
    assert found == ([("stuck-terminating", f"{kind} shop/db")] if is_stuck else [])
    assert [message.quote.reason for message in messages_of(dump)] == ["FailedKillPod"]


@pytest.mark.parametrize(("reason", "is_said"), [("Error", True), ("OOMKilled", False)])
def test_a_kill_says_that_it_was_not_for_memory(reason, is_said):
    (symptom,) = symptoms_of([node(), *workload(failing(reason=reason))])
    assert ("The reason of that kill is Error, and not OOMKilled." in symptom.why) == is_said
