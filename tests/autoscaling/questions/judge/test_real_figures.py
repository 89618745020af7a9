"""A fault of the real cluster has the real cluster's duration, limits and amounts."""

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.findings.edits import Fixes, set_argument
from stowplan_autoscaling.cosim.results.workload_findings import recorded_findings
from stowplan_autoscaling.inputs.spec.recording import Incident
from stowplan_autoscaling.questions.fitting import History, Signal
from stowplan_autoscaling.questions.fitting.history import Series
from stowplan_autoscaling.questions.fitting.usage.incidents import incidents
from stowplan_autoscaling.questions.judge.today.recorded_hpas import recorded_hpa_findings
from support.drill_clusters import Cluster
from support.priced_clusters import plan
from support.symptoms import symptoms_of

WEB = "Deployment shop/web"
GIB = 2**30
YESTERDAY = "2026-01-03T09:00:00Z"


def crashing(pods):
    """Return three replicas, of which some have been OOM-killed at a limit that only the pods have."""
    cluster = Cluster().deployment("web", 3)
    for number, pod in enumerate(cluster.of("Pod")):
        (container,) = pod["spec"]["containers"]
        pod["spec"] = {**pod["spec"], "containers": [{**container, "resources": {"limits": {"memory": "20Mi"}}}]}
        if number < pods:
            states = {"state": {"waiting": {"reason": "CrashLoopBackOff"}}}
            states["lastState"] = {"terminated": {"reason": "OOMKilled"}}
            pod["status"]["containerStatuses"] = [{"name": container["name"], **states}]
            pod["status"]["conditions"] = [{"type": "Ready", "status": "False", "lastTransitionTime": YESTERDAY}]
    return cluster


@pytest.mark.parametrize(("pods", "words"), [(3, "has had no ready pod for "), (1, "this has lasted ")])
def test_a_workload_is_down_only_if_no_pod_is_spared(pods, words):
    (symptom,) = symptoms_of(crashing(pods).items)
    assert words in symptom.message
    assert symptom.evidence["lasted"] > 86_400


def test_a_kill_has_the_limit_of_the_pods():
    (killed,) = recorded_findings([Incident.model_validate(entry) for entry in incidents(crashing(1).items, None)])
    assert killed.message.endswith("1 at a limit of 20Mi)")


@pytest.mark.parametrize(("gibibytes", "is_named"), [(14.5, True), (0.001, False)])
def test_an_eviction_has_the_memory_above_the_request(tmp_path, gibibytes, is_named):
    cluster = Cluster().deployment("web", 2)
    pod = cluster.of("Pod")[0]
    pod["status"] = {"phase": "Failed", "reason": "Evicted"}
    owner, container = pod["metadata"]["ownerReferences"][0], pod["spec"]["containers"][0]["name"]
    labels = {"namespace": "shop", "owner_kind": owner["kind"], "owner_name": owner["name"], "container": container}
    peak = Series(labels, np.array([60]), np.array([gibibytes * GIB]))
    history = History(start=0, end=60, step=30, coarse_step=60, rate_window=60, signals={Signal.PEAK_MEMORY: [peak]})
    loaded = load_simulation(cluster.write(tmp_path, recording={"incidents": incidents(cluster.items, history)}))
    (evicted,) = map(Fixes(loaded).added_to, recorded_findings(loaded.spec.recording.incidents))
    assert ("used up to 14.5Gi of memory" in evicted.message) == is_named
    assert list(map(set_argument, evicted.edits)) == (["deploy/shop/web:memory=14848Mi"] if is_named else [])


@pytest.mark.parametrize(
    ("counts", "is_flapping"),
    [([2, 3] * 8, True), ([2, 3, 4, 5, 6, 5, 4, 3, 2, 2], False), ([40, 41] * 8, False)],
)
def test_recorded_replicas_show_flapping(tmp_path, counts, is_flapping):
    rows = [f"{210 * index},{count}" for index, count in enumerate(counts)]
    (tmp_path / "recorded.csv").write_text("\n".join([f"seconds,{WEB}", *rows]))
    cluster = Cluster().deployment("web", 2).hpa("web", 2, "100m", 50)
    loaded = load_simulation(cluster.write(tmp_path, duration="1h", recording={"file": "recorded.csv"}))
    flapping = [found for found in recorded_hpa_findings(loaded) if found.code == "hpa-flapping"]
    assert [found.evidence["seconds"] for found in flapping] == ([420] if is_flapping else [])


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--no-replay",), ("--only", "shop/web")])
def test_every_question_gives_a_pending_pod_the_duration_that_the_cluster_shows(tmp_path, options):
    cluster = Cluster().deployment("web", 2, nodeSelector={"disk": "ssd"})
    pod = cluster.of("Pod")[0]
    del pod["spec"]["nodeName"]
    pod["metadata"]["creationTimestamp"] = YESTERDAY
    pod["status"] = {"phase": "Pending"}
    assert "1 pod still Pending, for up to 25 h" in plan(tmp_path, cluster, "--quiet", *options)
