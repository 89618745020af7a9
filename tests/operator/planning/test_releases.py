"""What the comment says of a release that is added, resized or deleted."""

import pytest
from click.testing import CliRunner

from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.questions.answer.field_phrases import phrases_of
from stowplan_autoscaling.questions.diff.manifests import Diff
from stowplan_operator.cli import cli
from stowplan_operator.planning.proposal.review import gaps_of
from support.pull_requests import CHART, CONFIG, workload

FLUX = {"helm.toolkit.fluxcd.io/name": "db"}
SERVER = workload("server", cpu="500m", replicas=2, labels=FLUX)
TRACKED = workload("server", labels={"argocd.argoproj.io/instance": "db"})
APPLICATION = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "db"}, "spec": {}}
CASCADING = put(APPLICATION, ("metadata", "finalizers"), ["resources-finalizer.argocd.argoproj.io/background"])
SIZE = {"resources": {"requests": {"cpu": "750m"}, "limits": {"cpu": 2, "memory": "1Gi"}}}
STORE = workload("store", "StatefulSet", labels=FLUX, replicas=1, volumeClaimTemplates=[{"metadata": {"name": "data"}}])


def release(values):
    return CHART | {"spec": {"values": values}}


def installed(kind, name, **spec):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": FLUX}, "spec": spec}


@pytest.mark.parametrize(
    ("old", "new", "phrases"),
    [
        ({"memory": {"guarantee": "1G"}}, {"memory": {"guarantee": "6G"}}, ["values.memory.guarantee 1G → 6G"]),
        ({"valkey": {"replicas": 1}}, {"valkey": {"replicas": 2}}, ["values.valkey.replicas 1 → 2"]),
        ({"memory": {"password": 1234}}, {"memory": {"password": 4321}}, ["values.memory.password changed"]),
        ({"env": {"replicas": 1}}, {"env": {"replicas": 2}}, ["values.env.replicas changed"]),
        ({"a": 1}, {"a": 1, "ui": {"b": 1, "c": 1, "cpu": 2}}, ["values.ui added", "values.ui.cpu unset → 2"]),
    ],
)
def test_amounts_are_shown_at_any_depth(old, new, phrases):
    (entry,) = Diff({"": [release(old)]}, {"": [release(new)]}).entries
    assert phrases_of(entry.change) == phrases


def test_a_new_release_shows_the_sizes_of_its_running_components_and_stays_a_gap():
    values = {"replicaCount": 3, "auth": SIZE, "ui": {"enabled": False, **SIZE}, "env": {"cpu": "9"}}
    (entry,) = Diff({}, {"": [release(values)]}).entries
    assert phrases_of(entry.change) == ["replicaCount 3", "auth: requests.cpu 750m, limits.memory 1Gi"]
    assert not entry.is_simulated
    assert [gap.reason for gap in gaps_of([entry])] == ["HelmRelease db is not simulated"]


def outcome(cluster, old, new=()):
    """Return the inferred deletions, and the remedies of what stays unknown."""
    changes = [entry.change for entry in Diff({"": old}, {"": list(new)}, cluster).entries]
    deleted = [change.name for change in changes if change.inferred_from and change.action == "deleted"]
    return deleted, " ".join(change.remedy for change in changes if change.bearing == "unknown")


def test_a_deleted_release_takes_what_it_installed_but_not_what_is_kept():
    kept = put(
        installed("PersistentVolumeClaim", "kept"), ("metadata", "annotations"), {"helm.sh/resource-policy": "keep"}
    )
    claims = [kept, installed("PersistentVolumeClaim", "files"), installed("PersistentVolumeClaim", "data-store-0")]
    cluster = [installed("Service", "entry"), SERVER, STORE, workload("other"), *claims]
    with_values = put(CHART, ("spec", "valuesFrom"), [{"kind": "ConfigMap", "name": "settings"}])
    assert outcome(cluster, [with_values, CONFIG]) == (["server", "store", "entry", "files"], "")
    assert outcome([TRACKED], [CASCADING]) == (["server"], "")
    assert outcome([SERVER, STORE], [CHART], [SERVER]) == (["store"], "")


@pytest.mark.parametrize(
    ("cluster", "deleted", "remedy"),
    [
        ([TRACKED], APPLICATION, "lacks the finalizer"),
        ([SERVER], put(CHART, ("spec", "suspend"), True), "suspended"),
        ([SERVER], put(CHART, ("spec", "uninstall", "deletionPropagation"), "orphan"), "orphan"),
        (
            [SERVER],
            put(CHART, ("metadata", "annotations"), {"kustomize.toolkit.fluxcd.io/prune": "disabled"}),
            "pruning",
        ),
        ([SERVER], put(CHART, ("spec", "chart"), {"spec": {"chart": "karpenter"}}), "helm template"),
        (
            [put(SERVER, ("spec", "template", "spec", "priorityClassName"), "system-node-critical")],
            CHART,
            "helm template",
        ),
        ([workload("other")], CHART, "helm template"),
        ([SERVER], put(CHART, ("metadata", "labels"), {"kustomize.toolkit.fluxcd.io/prune": "disabled"}), "pruning"),
        ([workload("dns", image="coredns/coredns:1.11.3", labels=FLUX)], CHART, "helm template"),
        ([workload("disks", image="openebs/provisioner-localpv:4.1.1", labels=FLUX)], CHART, "helm template"),
    ],
)
def test_a_deletion_that_may_not_cascade_or_that_others_depend_on_is_not_evaluated(cluster, deleted, remedy):
    inferred, said = outcome(cluster, [deleted])
    assert inferred == []
    assert remedy in said


def test_a_deleted_application_leaves_others_of_its_name():
    def instance(name, namespace, **annotations):
        value = workload(name, labels={"app.kubernetes.io/instance": "db"})
        return put(put(value, ("metadata", "namespace"), namespace), ("metadata", "annotations"), annotations)

    cluster = [
        instance("own", "shop"),
        instance("tracked", "jobs", **{"argocd.argoproj.io/tracking-id": "db:apps/Deployment:jobs/tracked"}),
        instance("elsewhere", "billing"),
        instance("of-helm", "shop", **{"meta.helm.sh/release-name": "db"}),
    ]
    assert outcome(cluster, [put(CASCADING, ("spec", "destination", "namespace"), "shop")]) == (["own", "tracked"], "")


def comment(*more):
    options = "--snapshot cluster.yaml --base base.yaml -f new.yaml --seeds 1 -j1 --no-report -q -o markdown"
    done = CliRunner().invoke(cli, ["plan", *options.split(), "--fail-on", "harm,not-evaluated", *more])
    return done.exit_code, done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(("with_namespace", "word"), [(True, "and its data too"), (False, "outlives its deleted")])
def test_a_removed_application_passes_with_a_word_on_its_claims(write, with_namespace, word):
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "drop"}}
    claim = installed("PersistentVolumeClaim", "data-store-0", resources={"requests": {"storage": "1Gi"}})
    store, claim = (put(value, ("metadata", "namespace"), "drop") for value in (STORE, claim))
    after = [workload(image="app:2"), *([] if with_namespace else [namespace])]
    write([workload(), namespace, store, claim], [workload(), namespace, store], after)
    code, text = comment()
    assert code == 0, text
    assert word in text, text


@pytest.mark.slow
def test_a_workload_whose_size_stays_gets_no_row(write):
    before = [workload(), workload("calm")]
    spread = put(workload("calm"), ("spec", "template", "spec", "terminationGracePeriodSeconds"), 5)
    write(before, before, [workload(cpu="500m"), spread])
    shown = comment()[1].partition("<details")[0]
    assert "default/web |" in shown
    assert "default/calm |" not in shown


def test_a_mistake_in_a_manifest_is_named_in_the_comment_and_other_errors_are_not(write):
    write([], [workload()], [workload(replica=3)])
    code, text = comment()
    assert code == 2, text
    assert "Deployment default/web: spec.replica: unknown field" in text, text
    assert comment("-f", "absent.yaml") == (2, "")
