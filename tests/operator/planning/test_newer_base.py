"""What the base has and the snapshot lacks counts, since the next sync applies it too."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.demand.timeline import as_recorded
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.questions.patches.fields import with_field
from stowplan_operator.planning import Inputs, Proposal, prepared
from stowplan_operator.planning.proposal.reverted_limits import reverted_limits
from support.commands import invoke
from support.drill_clusters import Cluster
from support.pull_requests import CLASS, HPA, workload
from support.weeks import MIB, TwoWeeks, on_weekdays


def policy(kind, name="web", namespace="default", **spec):
    version = "policy/v1" if kind == "PodDisruptionBudget" else "v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def budget(least=1, **names):
    return policy("PodDisruptionBudget", minAvailable=least, selector={"matchLabels": {"app": "web"}}, **names)


APP = ("spec", "template", "spec", "containers", 0)
WEB = workload(replicas=2)
QUOTA = policy("ResourceQuota", hard={"requests.cpu": "4"})
RANGE = policy("LimitRange", limits=[{"type": "Container", "max": {"cpu": "2"}}])


def sides(arguments):
    with prepared(*arguments) as written:
        return plan_of(written.source).loaded.values()


@pytest.mark.parametrize(
    ("merged", "new", "checks"),
    [
        (budget(), workload(replicas=1), ["eviction"]),
        (budget(), workload(replicas=3), []),
        (QUOTA, workload(replicas=5), ["admission"]),
        (QUOTA, workload(replicas=3), []),
        (RANGE, workload(replicas=2, cpu="3"), ["admission"]),
        (CLASS, with_field(WEB, ("spec", "template", "spec", "priorityClassName"), "high"), []),
    ],
)
def test_a_newer_object_is_checked_and_named_and_stays_out_of_the_backtest(write, merged, new, checks):
    before, after = sides(write([WEB], [WEB, merged], [new, merged]))
    assert [finding.check for finding in static_findings(before, after)] == checks
    assert [len(side.of(merged["kind"])) for side in (before, after, as_recorded(before))] == [1, 1, 0]
    assert sum(f"--base has {merged['kind']}" in line for line in before.spec.recording.notes) == 1


@pytest.mark.parametrize("merged", [[budget(namespace="staging")], [budget("${LEAST}")], [budget(1), budget(2)]])
def test_an_object_that_this_cluster_may_not_have_is_left_out(write, merged):
    before, _ = sides(write([WEB], [WEB, *merged], [workload(replicas=1), *merged]))
    assert before.of("PodDisruptionBudget") == ()


def test_a_budget_that_was_renamed_since_does_not_overlap_with_itself(write):
    arguments = write([WEB, budget(name="old")], [WEB, budget()], [workload(replicas=1), budget()])
    before, after = sides(arguments)
    assert [finding.cause for finding in static_findings(before, after)] == ["pdb"]
    assert "in place of PodDisruptionBudget default/old" in " ".join(before.spec.recording.notes)


@pytest.mark.parametrize(("new", "least"), [([budget(2)], [2]), ([], [])])
def test_the_change_can_edit_or_delete_a_newer_object(write, new, least):
    _, after = sides(write([WEB], [WEB, budget()], [WEB, *new]))
    assert [found.value["spec"]["minAvailable"] for found in after.of("PodDisruptionBudget")] == least


def quota(cores, **more):
    return policy("ResourceQuota", hard={"requests.cpu": str(cores)}, **more)


def api(replicas=1, **more):
    return workload("api", replicas=replicas, **more)


def sized(value, **resources):
    return with_field(value, (*APP, "resources"), resources)


def scaler(least=1, most=9, target=50, name="web"):
    metric = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": target}}
    spec = {"minReplicas": least, "maxReplicas": most, "metrics": [{"type": "Resource", "resource": metric}]}
    spec["scaleTargetRef"] = HPA["spec"]["scaleTargetRef"] | {"name": name}
    return HPA | {"metadata": {"name": name}, "spec": spec}


def base_notes(side):
    return [line for line in side.spec.recording.notes if "--base" in line]


@pytest.mark.parametrize(
    ("cluster", "merged", "is_refused"),
    [
        pytest.param([quota(3)], [quota(8)], False, id="a higher quota"),
        pytest.param([quota(8)], [quota(3)], True, id="a lower quota"),
        pytest.param([quota(6), api()], [quota(6), api(3)], True, id="more replicas of a neighbour"),
        pytest.param([quota(6), api()], [api(2)], False, id="which still fit"),
        pytest.param([quota(6), api()], [api(cpu="3")], True, id="larger pods"),
        pytest.param([quota(6)], [sized(api(), limits={"cpu": "3"})], True, id="a new neighbour with only a limit"),
        pytest.param([quota(6), api(), scaler(name="api")], [api(), scaler(3, name="api")], True, id="its minimum"),
        pytest.param([quota(5), api(3)], [api(1)], False, id="room that a neighbour frees"),
        pytest.param([quota(5), api(3)], [api(2)], True, id="which is too little"),
        pytest.param([quota(9), api(2)], [workload(name, replicas=2) for name in "ab"], True, id="one becomes two"),
        pytest.param([quota(7), api(2)], [workload("worker", replicas=2)], True, id="a shared image"),
    ],
)
def test_growth_is_checked_against_the_quota_as_the_next_sync_leaves_it(write, cluster, merged, is_refused):
    before, after = sides(write([WEB, *cluster], [WEB, *merged], [workload(replicas=4), *merged]))
    assert [found.workload for found in static_findings(before, after)] == ["Deployment default/web"] * is_refused
    assert len(base_notes(before)) == 1
    (recorded,) = as_recorded(before).of("ResourceQuota")
    assert (recorded.value["spec"], recorded.value["metadata"]["annotations"]) == (cluster[0]["spec"], {})


ROLLOUT = api(kind="Rollout", strategy={"canary": {}}) | {"apiVersion": "argoproj.io/v1alpha1"}
STORED_RANGE = policy(
    "LimitRange", limits=[RANGE["spec"]["limits"][0] | {"default": {"cpu": "2"}, "defaultRequest": {"cpu": "2"}}]
)
KUSTOMIZATION = {
    "apiVersion": "kustomize.config.k8s.io/v1beta1",
    "kind": "Kustomization",
    "replicas": [{"name": "api"}],
}


@pytest.mark.parametrize(
    ("cluster", "base"),
    [
        pytest.param([quota(8, namespace="other")], [quota(1, namespace="other")], id="another namespace"),
        pytest.param([QUOTA, api()], [quota("4000m"), api(cpu="1000m")], id="another spelling"),
        pytest.param([QUOTA, ROLLOUT], [ROLLOUT], id="a Rollout"),
        pytest.param([STORED_RANGE], [RANGE], id="the server's defaults"),
        pytest.param([QUOTA, api(), scaler(name="api")], [api(5)], id="an HPA"),
        pytest.param([QUOTA, api(0)], [api(5)], id="scaled to zero"),
        pytest.param([QUOTA, api()], [api(5, image="${IMAGE}"), quota("${CORES}")], id="variables"),
        pytest.param([QUOTA, api()], [api(5), api(6), quota(1), quota(2)], id="several versions"),
        pytest.param([QUOTA, api()], [api(5), KUSTOMIZATION], id="an overlay that is not rendered"),
        pytest.param([QUOTA, api()], [api(kind="StatefulSet")], id="another kind"),
        pytest.param([QUOTA, api()], [with_field(api(), (*APP, "name"), "server")], id="a renamed container"),
        pytest.param([quota(4, scopes=["Terminating"]), api()], [api(5)], id="another scope"),
    ],
)
def test_other_differences_leave_the_runs_as_they_are(write, cluster, base):
    def digests(others):
        found = sides(write([WEB, *cluster], [WEB, *others], [workload(replicas=3), *others]))
        return [(side.digest, base_notes(side)) for side in found]

    assert digests(base) == digests([])


def test_the_sizes_that_git_has_for_a_workload_and_its_autoscaler_are_part_of_the_change(write):
    merged = sized(workload(replicas=7, sidecar=True), requests={"cpu": "2"}, limits={"memory": "1Gi"})
    before, after = sides(write([WEB, scaler()], [merged, scaler(2, 9, 70)], [merged, scaler(2, 5, 70)]))
    today, changed = ({found.kind: found for found in side.written} for side in (before, after))
    old, new, hpa = today["Deployment"], changed["Deployment"], changed[HPA["kind"]]
    assert old.value["spec"]["template"] == WEB["spec"]["template"]
    assert (new.value["spec"]["template"], new.value["spec"]["replicas"]) == (merged["spec"]["template"], 2)
    assert hpa.value["spec"] == scaler(2, 5, 70)["spec"]
    assert "cpu request of app 1 -> 2, memory limit of app unset -> 1Gi" in base_notes(before)[0]


@pytest.mark.parametrize(("cores", "checks"), [(8, []), ("1500m", ["admission"])])
def test_a_quota_that_the_change_edits_is_compared_with_the_hot_fix_in_the_cluster(write, cores, checks):
    before, after = sides(write([WEB, quota(8)], [WEB, quota(1)], [WEB, quota(cores)]))
    assert ([found.check for found in static_findings(before, after)], base_notes(before)) == (checks, [])


def commit(folder, weeks, old, new):
    """Write a recording, and two versions of its web with other fields of its container. Git has four replicas."""
    live = next(value for value in weeks.cluster.objects if value["kind"] == "Deployment")
    manifest = {key: live[key] for key in ("apiVersion", "kind", "spec")} | {"metadata": {"name": "web"}}
    for name, fields in (("old.json", old), ("new.json", new)):
        value = json.loads(json.dumps(manifest))
        value["spec"]["template"]["spec"]["containers"][0] |= fields
        value["spec"]["replicas"] = 4
        (folder / name).write_text(json.dumps(value))
    return weeks.write(folder / "day.stowplan"), str(folder / "old.json"), str(folder / "new.json")


@pytest.mark.parametrize(("recorded", "counts"), [(2, True), (on_weekdays(4, 2), False)])
def test_the_replicas_of_git_do_not_count_if_the_history_reached_them(tmp_path, recorded, counts):
    weeks = TwoWeeks().app("web", 0.2, replicas=recorded)
    recording, old, new = commit(tmp_path, weeks, {}, {"resources": {"requests": {"cpu": "1"}}})
    _, after = sides((Inputs(snapshot=recording), str(tmp_path / "out"), Proposal(files=[new], base=[old])))
    assert after.of("Deployment")[0].value["spec"]["replicas"] == (4 if counts else 2)


@pytest.mark.parametrize(
    ("limit", "is_readable", "said"),
    [
        ("1Gi", True, "Harm: the next sync would lower the memory limit of Deployment shop/web from 2Gi to 1Gi"),
        ("1600Mi", True, "No harm found"),
        ("2048Mi", True, "No harm found"),
        ("1Gi", False, "No harm found"),
    ],
)
@pytest.mark.parametrize("release", [{"image": "web:2"}, {"env": [{"name": "COLOR", "value": "red"}]}])
def test_a_release_is_harm_if_it_sets_a_limit_back_below_the_usage(tmp_path, release, limit, is_readable, said):
    weeks = TwoWeeks().app("web", 0.2, memory=on_weekdays(1500 * MIB, 300 * MIB), limits={"memory": "2Gi"})
    in_git = {"resources": {"limits": {"memory": limit}}}
    recording, old, new = commit(tmp_path, weeks, in_git, in_git | release)
    if not is_readable:
        (tmp_path / "day.stowplan").write_text("{")
    options = "--snapshot", recording, "--results", tmp_path / "out", "--no-report", "--fail-on=harm,not-evaluated"
    is_harm = said.startswith("Harm")
    text = " ".join(invoke("plan", "--base", old, "-f", new, *options, code=3 if is_harm else 0).stdout.split())
    assert text.startswith(said)
    assert ("Set the memory limit of app to 2Gi in the manifest" in text) == is_harm


@pytest.mark.parametrize(("option", "code"), [("--quick", 3), ("--no-peak", 0)])
def test_a_limit_that_a_release_sets_back_does_not_pass_a_gate_without_usage(tmp_path, option, code):
    in_git = {"resources": {"limits": {"memory": "1Gi"}}}
    weeks = TwoWeeks().app("web", 0.2, limits={"memory": "2Gi"})
    recording, old, new = commit(tmp_path, weeks, in_git, in_git | {"image": "web:2"})
    options = "--snapshot", recording, "--no-prometheus", "--results", tmp_path / "out", "--no-report", option
    invoke("plan", "--base", old, "-f", new, *options, "--fail-on=harm,not-evaluated", code=code)


def test_a_release_reads_no_usage_if_git_has_the_limit_of_the_cluster():
    live, manifest = (sized(WEB, limits={"memory": limit}) for limit in ("1Gi", "1024Mi"))
    assert not reverted_limits([(live, manifest)], recorded=None, needs_usage=True).gaps


def test_a_container_that_the_snapshot_lacks_has_no_limit_to_set_back():
    manifest = with_field(sized(WEB, limits={"memory": "1Gi"}), (*APP, "name"), "merged-since")
    assert not reverted_limits([(WEB, manifest)], recorded=None, needs_usage=True).gaps


def test_a_hot_fix_that_is_written_into_git_passes_and_costs_nothing(write):
    write([workload(replicas=2, cpu="2")], [WEB], [workload(replicas=2, cpu="2")])
    options = "--snapshot=cluster.yaml", "--base=base.yaml", "-fnew.yaml", "--seeds=1", "-j1", "--no-report"
    assert invoke("plan", *options).stdout.startswith("No harm found. The cost stays the same.")


@pytest.mark.parametrize("cores", [4, 5])
def test_a_merged_raise_of_a_quota_cannot_be_taken_back_once_git_uses_it(write, cores):
    before, after = sides(write([api(2), quota(4)], [api(6), quota(8)], [api(6), quota(cores)]))
    assert [found.check for found in static_findings(before, after)] == ["admission"]


@pytest.mark.parametrize(
    ("merged", "cores", "code"),
    [
        pytest.param(api(2, cpu="1400m"), "5500m", 3, id="larger pods"),
        pytest.param(api(3, cpu="800m"), 4.5, 3, id="more and smaller pods"),
        pytest.param(api(3, cpu="800m"), "4700m", 0, id="which just fit"),
        pytest.param(api(2, cpu="250m"), 3, 0, id="freed room"),
        pytest.param(api(4), 6, 0, id="enough pods to stop one"),
        pytest.param(api(1, cpu="2"), 5, 3, id="fewer and larger pods with the same sum"),
        pytest.param(api(2, cpu="1400m", strategy={"type": "Recreate"}), "5500m", 0, id="the strategy of Git"),
    ],
)
def test_the_rollout_of_a_neighbour_is_rehearsed_with_the_pods_of_git(write, merged, cores, code):
    old, new = (workload(replicas=replicas, cpu="250m") for replicas in (2, 6))
    write([old, api(2), quota(cores)], [old, merged], [new, merged])
    options = "--snapshot=cluster.yaml", "--base=base.yaml", "-fnew.yaml", "--seeds=1", "-j1", "--no-report"
    text = invoke("plan", *options, "--fail-on=harm", code=code).stdout
    assert ("default/api could not finish a rollout" in text) == bool(code)


@pytest.mark.parametrize(
    ("cluster", "merged"),
    [([api(3), scaler(3, name="api")], api(3, cpu="100m")), ([api(3)], api(kind="StatefulSet"))],
)
def test_an_autoscaled_or_possibly_replaced_neighbour_frees_no_room(write, cluster, merged):
    before, after = sides(write([WEB, quota(5.5), *cluster], [WEB, merged], [workload(replicas=4), merged]))
    assert [found.check for found in static_findings(before, after)] == ["admission"]
    assert "only once a new snapshot shows it" in base_notes(before)[0]


@pytest.mark.parametrize(("name", "added"), [("api", "3"), ("new", "4500m")])
def test_the_growth_of_a_neighbour_includes_its_injected_sidecars(write, name, added):
    cluster = Cluster(1).deployment("api", 1, cpu="1")
    cluster.of("Pod")[0]["spec"]["containers"].append({"name": "proxy", "resources": {"requests": {"cpu": "500m"}}})
    merged = with_field(workload(name, replicas=3), ("metadata", "namespace"), "shop")
    old, new = (quota(cores, namespace="shop") for cores in (8, 9))
    before, _ = sides(write([*cluster.items, old], [merged, old], [merged, new]))
    assert base_notes(before)[0].partition(". If ")[0].endswith(f"changes by requests.cpu={added}")


@pytest.mark.parametrize(("old_most", "cpu"), [(5, "2"), (7, "1")])
def test_an_autoscaler_that_git_has_renamed_takes_the_place_of_the_old_one(write, old_most, cpu):
    cluster = [WEB, scaler() | {"metadata": {"name": "old"}}]
    _, after = sides(write(cluster, [WEB, scaler(most=old_most)], [workload(replicas=2, cpu=cpu), scaler(most=5)]))
    assert [found.value["spec"]["maxReplicas"] for found in after.written if found.kind == HPA["kind"]] == [5]


@pytest.mark.parametrize(("cpu", "limits"), [("3", None), ("2", {"cpu": "2"})])
def test_a_limit_that_git_lacks_stays_unless_the_request_of_git_is_above_it(write, cpu, limits):
    live = sized(WEB, requests={"cpu": "1"}, limits={"cpu": "2"})
    _, after = sides(write([live], [workload(replicas=2, cpu=cpu)], [workload(replicas=1, cpu=cpu)]))
    (container,) = after.of("Deployment")[0].value["spec"]["template"]["spec"]["containers"]
    assert container["resources"].get("limits") == limits


@pytest.mark.parametrize(
    ("cores", "replicas", "spec", "is_refused"),
    [
        pytest.param("4500m", 2, {"paused": True}, True, id="paused"),
        pytest.param("4500m", 2, {"kind": "StatefulSet", "updateStrategy": {"type": "OnDelete"}}, True, id="OnDelete"),
        pytest.param(4, 2, {}, True, id="no room for the first new pod"),
        pytest.param("4250m", 2, {}, False, id="just enough room"),
        pytest.param(4, 1, {}, False, id="fewer replicas make room"),
        pytest.param(4, 1, {"paused": True}, False, id="also while paused"),
        pytest.param(4, 2, {"kind": "StatefulSet"}, False, id="no surge"),
        pytest.param(4, 2, {"strategy": {"type": "Recreate"}}, False, id="Recreate"),
        pytest.param(4, 2, {"strategy": {"rollingUpdate": {"maxUnavailable": "50%"}}}, False, id="a pod may stop"),
    ],
)
def test_smaller_pods_free_room_only_if_they_roll_out(write, cores, replicas, spec, is_refused):
    cluster = [WEB, api(2, **spec), quota(cores) | {"status": {"used": {"requests.cpu": "4"}}}]
    merged = api(replicas, cpu="250m", **spec)
    before, after = sides(write(cluster, [WEB, merged], [workload(replicas=3), merged]))
    assert bool(list(static_findings(before, after))) == is_refused


def test_a_full_quota_without_a_status_has_no_room_for_the_first_smaller_pod(write):
    merged = api(2, cpu="250m")
    before, after = sides(write([WEB, api(2), quota(4)], [WEB, merged], [workload(replicas=3), merged]))
    assert list(static_findings(before, after))


def test_a_workload_that_the_base_lacks_keeps_its_room_since_a_sync_may_not_prune_it(write):
    labels = {"argocd.argoproj.io/instance": "shop"}
    cluster = [workload(replicas=2, labels=labels), api(2, labels=labels), quota(6)]
    merged = workload("search", image="search:1", replicas=2)
    before, after = sides(write(cluster, [WEB, merged], [workload(replicas=4), merged]))
    assert list(static_findings(before, after))
