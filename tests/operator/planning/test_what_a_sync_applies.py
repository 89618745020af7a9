"""A sync applies neither the files that a kustomization leaves out nor the replicas that Argo CD ignores."""

from pathlib import Path

import pytest
import yaml
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.review import FieldChange, ObjectChange, Review
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.answer.next_step import _unsynced_replicas
from stowplan_autoscaling.questions.judge.aggregation.reviewing import without_runs
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.questions.patches.fields import with_field
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling
from stowplan_operator.planning import Proposal, prepared
from support.commands import invoke
from support.pull_requests import workload

WEB, API = workload(replicas=2), workload("api", replicas=3)
QUOTA = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "all"}, "spec": {"hard": {"cpu": "5"}}}
TYPED = {"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization"}
FLUX = TYPED | {"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "metadata": {"name": "api"}, "spec": {"path": "./api"}}
FLAT = {"api.yaml": API}
NESTED = {"api/api.yaml": API, "api/kustomization.yml": {"resources": ["./api.yaml"]}}


def sides(*arguments):
    with prepared(*arguments) as written:
        return plan_of(written.source).loaded.values()


@pytest.mark.parametrize(
    ("fields", "listed", "files", "is_full"),
    [
        *((fields, ["api.yaml"], FLAT, True) for fields in (TYPED, {}, {"kind": "Kustomization"})),
        *((fields, [], FLAT, False) for fields in (TYPED, {}, {"kind": "Kustomization"})),
        ({"replicas": [{"name": "api", "count": 1}]}, ["api.yaml"], FLAT, False),
        ({"namePrefix": "prod-"}, ["api.yaml"], FLAT, False),
        ({"bases": 5}, ["api.yaml", ".", None], FLAT | {"copy.yaml": workload("api", replicas=1)}, True),
        ({}, ["api/"], NESTED, True),
        ({"bases": ["api"]}, [], NESTED, True),
        ({}, [], NESTED, False),
        ({}, ["api"], NESTED | {"api/kustomization.yml": {"resources": []}}, False),
        ({}, ["prod"], NESTED | {"prod/kustomization.yaml": {"resources": ["../api"]}}, True),
        ({}, ["api"], NESTED | {"dev/kustomization.yaml": {"namePrefix": "dev-"}}, True),
        ({}, ["flux.yaml"], NESTED | {"flux.yaml": FLUX}, True),
        ({}, ["flux.yaml"], {"api/api.yaml": API, "flux.yaml": FLUX}, True),
    ],
)
def test_only_listed_files_fill_a_quota(write, fields, listed, files, is_full):
    inputs, results, _ = write([WEB, QUOTA], [WEB], [WEB])
    kustomization = fields | {"resources": ["web.yaml", *listed]}
    for side, web in (("old", WEB), ("new", workload(replicas=3))):
        for name, value in (files | {"web.yaml": web, "kustomization.yaml": kustomization}).items():
            Path(side, name).parent.mkdir(parents=True, exist_ok=True)
            Path(side, name).write_text(yaml.safe_dump(value))
    found = static_findings(*sides(inputs, results, Proposal(files=["new"], base=["old"])))
    assert [finding.check for finding in found] == ["admission"] * is_full


@pytest.mark.parametrize("deletes_the_list", [False, True])
def test_a_file_that_the_change_no_longer_leaves_out_fills_a_quota(write, deletes_the_list):
    inputs, results, _ = write([WEB, QUOTA], [WEB], [WEB])
    for side, web, listed in (("old", WEB, []), ("new", workload(replicas=3), ["api.yaml"])):
        Path(side).mkdir(exist_ok=True)
        for name, value in (
            FLAT | {"web.yaml": web, "kustomization.yaml": {"resources": ["web.yaml", *listed]}}
        ).items():
            Path(side, name).write_text(yaml.safe_dump(value))
    if deletes_the_list:
        Path("new/kustomization.yaml").unlink()
    found = static_findings(*sides(inputs, results, Proposal(files=["new"], base=["old"])))
    assert [finding.check for finding in found] == ["admission"]


def application(destination="default", options=("RespectIgnoreDifferences=true",), **rule):
    spec = {
        "destination": {"namespace": destination},
        "syncPolicy": {"syncOptions": list(options)},
        "ignoreDifferences": [{"group": "apps", "kind": "Deployment", "jsonPointers": ["/spec/replicas"]} | rule],
    }
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "shop"}, "spec": spec}


def tracked(name):
    return with_field(WEB, ("metadata", "annotations"), {"argocd.argoproj.io/tracking-id": f"{name}:apps/Deployment:x"})


TEMPLATE = {"metadata": {"name": "{{ .name }}-prod"}, "spec": application("{{path.basename}}")["spec"]}
APPLICATION_SET = application() | {"kind": "ApplicationSet", "spec": {"template": TEMPLATE}}
STATEFUL = workload(replicas=2, kind="StatefulSet")
ROLLOUT = workload(replicas=2, kind="Rollout", strategy={"canary": {}}) | {"apiVersion": "argoproj.io/v1alpha1"}
CPU = ("spec", "template", "spec", "containers", 0, "resources", "requests", "cpu")


@pytest.mark.parametrize(
    ("live", "owner", "stays"),
    [
        (WEB, application(), True),
        (WEB, application(options=()), False),
        (WEB, application("other"), False),
        (WEB, application("other", name="web", namespace="default"), True),
        (WEB, application(name="api"), False),
        (WEB, application(namespace="other"), False),
        (WEB, application(group=None), False),
        (WEB, application(jsonPointers=["/spec/paused"]), False),
        (WEB, application(jsonPointers=None, jqPathExpressions=[".spec.replicas"]), True),
        (tracked("shop"), application("other"), True),
        (tracked("other"), application(), False),
        (tracked("web-prod"), APPLICATION_SET, True),
        (tracked("other"), APPLICATION_SET, False),
        (STATEFUL, application(), False),
        (STATEFUL, application(group="*", kind="*"), True),
        (ROLLOUT, application(), False),
        (ROLLOUT, application(group="argoproj.io", kind="Rollout"), True),
    ],
)
def test_replicas_stay_only_if_their_application_ignores_them(write, live, owner, stays):
    old = with_field(live, ("spec", "replicas"), 1)
    _, after = sides(*write([live], [old, owner], [with_field(old, CPU, "2"), owner]))
    (web,) = *after.of("Deployment"), *after.of("StatefulSet")
    assert web.value["spec"]["replicas"] == (2 if stays else 1)


def without_rule(name, destination):
    return application() | {"metadata": {"name": name}, "spec": {"destination": {"namespace": destination}}}


def application_set(name, template):
    template = {"metadata": {"name": "{{path.basename}}"}, "spec": template["spec"]}
    return APPLICATION_SET | {"metadata": {"name": name}, "spec": {"template": template}}


def instance(name):
    return with_field(WEB, ("metadata", "labels"), {"app.kubernetes.io/instance": name})


ADD_ONS = application_set("addons", application("{{path.basename}}"))


@pytest.mark.parametrize(
    ("live", "owners", "stays"),
    [
        (instance("web"), [ADD_ONS], True),
        (instance("web"), [ADD_ONS, application_set("apps", without_rule("", "{{path.basename}}"))], False),
        (tracked("web"), [ADD_ONS, application_set("apps", without_rule("", None))], False),
        (tracked("web"), [ADD_ONS, application_set("apps", without_rule("", "other"))], True),
        (instance("web"), [ADD_ONS, without_rule("root", "default")], True),
        (instance("web"), [ADD_ONS, without_rule("web", "default")], False),
        (instance("web"), [application()], False),
        (instance("shop"), [application(), application_set("apps", without_rule("", "default"))], True),
        (WEB, [application(), without_rule("workers", "default")], False),
        (WEB, [application(), without_rule("root", "argocd")], True),
        (WEB, [application(), without_rule("root", None)], True),
        (WEB, [application(None), without_rule("workers", "default")], False),
        (WEB, [application(None), without_rule("root", "argocd")], True),
    ],
)
def test_replicas_stay_only_if_every_possible_owner_ignores_them(write, live, owners, stays):
    old = with_field(live, ("spec", "replicas"), 1)
    _, after = sides(*write([live], [old, *owners], [with_field(old, CPU, "2"), *owners]))
    assert after.of("Deployment")[0].value["spec"]["replicas"] == (2 if stays else 1)


BUDGET = {
    "apiVersion": "policy/v1",
    "kind": "PodDisruptionBudget",
    "metadata": {"name": "web"},
    "spec": {"minAvailable": 1, "selector": WEB["spec"]["selector"]},
}


@pytest.mark.parametrize(
    ("live", "old", "new", "is_harm", "named"),
    [
        ([BUDGET], [workload(replicas=1)], [workload(replicas=1, cpu="1100m")], True, "web"),
        ([BUDGET], [workload(replicas=3)], [workload(replicas=3, cpu="1100m")], False, ""),
        ([BUDGET], [WEB], [workload(replicas=1)], True, ""),
        ([QUOTA, workload("api", replicas=1)], [WEB, API], [workload(replicas=3), API], True, "api"),
        ([QUOTA], [workload(replicas=5)], [workload(replicas=5, cpu="1100m")], True, "web"),
        ([QUOTA], [workload(replicas=1)], [workload(replicas=1, cpu="6")], True, ""),
        ([], [workload(replicas=3)], [workload(replicas=3, cpu="999")], True, ""),
        ([BUDGET, QUOTA, workload("api", replicas=1)], [WEB, API], [workload(replicas=1), API], True, ""),
    ],
)
def test_only_a_harm_from_replicas_says_to_take_replicas_out_of_git(write, live, old, new, is_harm, named):
    inputs, _, proposal = write([WEB, *live], old, new)
    files = "--snapshot", inputs.snapshot, "--base", *proposal.base, "-f", *proposal.files
    result = invoke("plan", "--quick", "--seeds", "1", "--no-prometheus", "-j1", "--no-report", *files)
    text = " ".join(result.stdout.split())
    assert text.startswith("Harm" if is_harm else "No harm found")
    assert text.count("out of Git") == bool(named)
    assert (f"Next: if something else sets the replicas of Deployment default/{named}," in text) == bool(named)


@pytest.mark.parametrize(("replicas", "owner"), [(3, application()), (1, application(options=()))])
def test_replicas_count_if_the_change_edits_them_or_stops_ignoring_them(write, replicas, owner):
    new = workload(replicas=replicas, cpu="2")
    _, after = sides(*write([WEB], [workload(replicas=1), application()], [new, owner]))
    assert after.of("Deployment")[0].value["spec"]["replicas"] == replicas


@pytest.mark.parametrize(("running", "is_full"), [([workload("api", replicas=1)], False), ([], True)])
def test_ignored_replicas_fill_a_quota_only_when_the_workload_is_created(write, running, is_full):
    merged = [API, application()]
    before, after = sides(*write([WEB, QUOTA, *running], [WEB, *merged], [workload(replicas=3), *merged]))
    assert bool(list(static_findings(before, after))) == is_full


@pytest.mark.parametrize(
    ("replicas", "limit", "metric", "is_named"),
    [
        ("1", "512Mi", "oomKills", False),
        ("1", "512Mi", "downtime", False),
        ("9", "512Mi", "notRunning", False),
        ("9", "2Gi", "unserved", False),
        ("1", "2Gi", "unserved", True),
        ("9", "2Gi", "notRunning", True),
    ],
)
def test_replicas_are_blamed_only_for_what_they_can_cause_in_a_run(replicas, limit, metric, is_named):
    web = "Deployment shop/web"
    memory = "spec.template.spec.containers[app].resources.limits.memory"
    fields = (
        FieldChange(path="spec.replicas", old="3", new=replicas, bearing="capacity"),
        FieldChange(path=memory, old="1Gi", new=limit, bearing="capacity"),
    )
    change = ObjectChange(kind="Deployment", namespace="shop", name="web", action="changed", bearing="capacity")
    review = Review(diff=(replace(change, fields=fields, unsynced_replicas=(web,)),))
    report = without_runs(review, [], [], name="plan", baseline="current", candidate="proposed")
    harm = Ruling(candidate="proposed", kind="harm", text="", metric=f"{metric}.shop/web", workload=web)
    assert list(_unsynced_replicas(replace(report, rulings=(harm,)), review)) == [web] * is_named
