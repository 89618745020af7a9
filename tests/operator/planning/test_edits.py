"""--set and --patch change what they name and nothing else, and a mistake is named before any run."""

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.diff.loaded import records_between
from stowplan_autoscaling.questions.diff.view import diff_of
from stowplan_operator.planning import Proposal, prepared
from support.edits import POD, built_in, custom, proposed, snapshot_of
from support.pull_requests import CHART, workload

OWNED = workload("web-1", "ReplicaSet")
OWNED["metadata"] |= {
    "namespace": "shop",
    "ownerReferences": [{"kind": "Deployment", "name": "web", "controller": True}],
}
CLUSTER = [*built_in(), *custom(), built_in("stage")[1], OWNED]
APP = f"{POD}.containers[app]"
RULES = f"{POD}.requirements"


def fields(change):
    """Return the new values by path. A manifest without replicas keeps those of the cluster."""
    live = {Identity.of(value): value for value in snapshot_of(CLUSTER)}
    return {
        leaf.shown: leaf.new
        for value in change.objects
        for leaf in changed_fields(live[Identity.of(value)], value)
        if (leaf.path, leaf.new) != ("spec.replicas", None) and leaf.keys[-1] not in {"key", "operator"}
    }


BY_REVISION = {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "ScheduleAnyway", "matchLabelKeys": ["hash"]}


def patch_of(**pod):
    return {**workload(), "spec": {"template": {"spec": pod}}}


@pytest.fixture
def file(tmp_path):
    def file(*documents, name="patch.yaml"):
        (tmp_path / name).write_text(yaml.safe_dump_all(documents))
        return [str(tmp_path / name)]

    return file


@pytest.mark.parametrize(
    ("argument", "expected"),
    [
        ("Deployments.apps/shop/api:replicas=5", {"spec.replicas": 5}),
        ("deploy/shop/api:cpu=0.5", {f"{APP}.resources.requests.cpu": "0.5"}),
        ("deploy/shop/api:cpu=null", {f"{APP}.resources.requests.cpu": None}),
        ("deploy/web:memoryLimit@proxy=1Gi", {f"{POD}.containers[proxy].resources.limits.memory": "1Gi"}),
        ("ro/canary:limits.cpu=2", {f"{APP}.resources.limits.cpu": "2"}),
        ("hpa/web:target@memory=70%", {"spec.metrics[1].resource.target.averageUtilization": 70}),
        ("hpa/web:min=3", {"spec.minReplicas": 3}),
        ("hpa/web:maxReplicas=30", {"spec.maxReplicas": 30}),
        ("so/canary:target=7", {"spec.triggers[0].metadata.threshold": "7"}),
        ("so/canary:max=7", {"spec.maxReplicaCount": 7}),
        ("pdb/web:spec.maxUnavailable=1", {"spec.maxUnavailable": 1}),
        ("quota/team:spec.hard.requests.cpu=20", {"spec.hard.requests.cpu": "20"}),
        (f"deploy/web:{POD}.nodeSelector.example.com/fast=true", {f"{POD}.nodeSelector.example.com/fast": "true"}),
        (f"deploy/web:{APP}.image=app:2", {f"{APP}.image": "app:2"}),
        (
            f"deploy/web:{POD}.topologySpreadConstraints[0].maxSkew=2",
            {f"{POD}.topologySpreadConstraints[0].maxSkew": 2},
        ),
        (
            r"deploy/web:spec.template.metadata.annotations.karpenter\.sh/do-not-disrupt=null",
            {"spec.template.metadata.annotations.karpenter.sh/do-not-disrupt": None},
        ),
        ("nodepool/default:spec.limits={cpu: 8, memory: 1Ti}", {"spec.limits.cpu": 8, "spec.limits.memory": "1Ti"}),
        ("nodepool/default:consolidateAfter=5m", {"spec.disruption.consolidateAfter": "5m"}),
        (
            "nodepool/default:capacityType=spot+on-demand",
            {f"{RULES}[karpenter.sh/capacity-type].values": ["spot", "on-demand"]},
        ),
        (
            "nodepool/default:instanceTypes=m5.large",
            {
                f"{RULES}[node.kubernetes.io/instance-type].values": ["m5.large"],
                f"{RULES}[karpenter.k8s.aws/instance-family].values": None,
            },
        ),
    ],
)
def test_a_set_changes_its_field_and_its_patch_does_the_same(tmp_path, argument, expected):
    proposal, change = proposed(CLUSTER, sets=[argument])
    assert fields(change) == expected
    proposal.write_patches(str(tmp_path))
    assert fields(proposed(CLUSTER, patches=[str(tmp_path / "patches/proposed")])[1]) == expected


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("target=70", "must be KIND/"),
        ("deplyo/web:cpu=1", "did you mean deploy?"),
        ("deploy/wbe:cpu=1", "did you mean deploy/shop/web?"),
        ("deploy/stage/web:cpu=1", "did you mean deploy/shop/web?"),
        ("deploy/canary:cpu=1", "ro/shop/canary"),
        ("deploy/api:cpu=1", "deploy/stage/api"),
        ("rs/web-1:cpu=1", "edit deploy/shop/web"),
        ("deploy/web:cpu=1", "add @app or @proxy"),
        ("deploy/web:cpu@prox=1", "did you mean proxy?"),
        ("deploy/web:memory@app=1GB", "a quantity such as 512Mi"),
        ("deploy/web:memory@app=512", "less than a megabyte"),
        ("deploy/web:memory@app=512m", "less than a megabyte"),
        ("deploy/web:image=app:2", "spec.template.spec.containers[0].image"),
        ("deploy/web:replicas=1.5", "whole number"),
        ("hpa/web:tagret=70", "did you mean target?"),
        ("hpa/web:target@cpu=0.7", "whole percentage"),
        ("hpa/web:spec.minReplica=2", "did you mean minReplicas?"),
        ("hpa/web:min=2,max=4", "repeat --set"),
        ("hpa/web:min=2,", "a value is missing"),
        ("hpa/web:min=2 hpa/web:min=3", "is set twice"),
        ("hpa/web:min=1,2,3 hpa/web:max=4,5,6", "9 alternatives: at most 8"),
        ("hpa/web:metadata.name=x", "cannot be changed"),
        ("hpa/web:spec.metrics[7].type=Pods", "has no item"),
        ("hpa/web:spec.maxReplicas.x=1", "is a single value"),
        ("hpa/web:spec.behavior={", "not valid YAML"),
        (f"deploy/web:{APP}.args=[a]", "use --patch"),
        ("nodepool/default:capacityType=Spot", "must be one of on-demand, spot"),
        ("scheduler/pack:scoring=MostAllocated", "scheduler/default-scheduler"),
    ],
)
def test_a_mistake_names_what_would_work(arguments, message):
    with pytest.raises(InputError) as caught:
        proposed(CLUSTER, sets=arguments.split())
    assert message in str(caught.value)


def test_values_combine_into_named_alternatives():
    _, change = proposed(CLUSTER, sets=["hpa/web:min=2,3", "hpa/web:max=20,30", "pdb/web:maxUnavailable=1"])
    assert [one.name for one in change.alternatives] == ["min-2-max-20", "min-2-max-30", "min-3-max-20", "min-3-max-30"]
    assert fields(change.others[1]) == {"spec.minReplicas": 3, "spec.maxReplicas": 20, "spec.maxUnavailable": 1}


@pytest.mark.parametrize(
    ("options", "warning"),
    [
        ({"namespace": "shop"}, "--namespace shop has no effect"),
        ({"namespace": "shop", "sets": ["deploy/stage/api:cpu=2"]}, "--namespace shop has no effect"),
        ({"namespace": "shop", "sets": ["deploy/api:cpu=2"]}, None),
        ({"sets": ["hpa/web:max=9"]}, "changes nothing"),
        ({"sets": ["deploy/web:replicas=9"]}, "hpa/shop/web overrides"),
    ],
)
def test_an_option_without_effect_says_so(options, warning):
    warnings = proposed(CLUSTER, **options)[0].warnings
    assert [warning in text for text in warnings] == ([True] if warning else [])


def test_a_set_edits_the_result_of_files_and_patches(file):
    files = file(built_in("new")[0], name="new.yaml")
    patches = file(patch_of(priorityClassName="high"))
    _, change = proposed(CLUSTER, files=files, patches=patches, sets=["deploy/web:replicas=7"], namespace="new")
    (web,) = change.objects
    assert (web["spec"]["replicas"], web["spec"]["template"]["spec"]["priorityClassName"]) == (7, "high")


@pytest.mark.parametrize(
    ("document", "name", "message"),
    [
        (patch_of(containers=[{"name": "ap", "resources": {}}]), "p.yaml", "did you mean app?"),
        (patch_of(containers=[{"image": "a"}]), "p.yaml", "containers[0].name: must be set"),
        (patch_of(nodeSelectr={"a": "b"}), "p.yaml", "did you mean nodeSelector?"),
        (patch_of(containers=[{"name": "app", "env": [{"name": "A", "value": 1}]}]), "p.yaml", "put it in quotes"),
        (patch_of(topologySpreadConstraints=[BY_REVISION]), "p.yaml", "matchLabelKeys: needs a labelSelector"),
        ({"apiVersion": "apps/v1", "kind": "Deployment"}, "p.yaml", "metadata.name: must be set"),
        (patch_of() | {"kind": "Deploymnet"}, "p.yaml", "deploy/shop/web"),
        ({"kind": "Component", "images": []}, "kustomization.yaml", "kustomize build"),
        ({"patches": [{"patch": "[]", "target": {"kind": "Deployment"}}]}, "kustomization.yaml", "or pass --namespace"),
        ({"kind": "Component", "patches": []}, "kustomization.yaml", "holds no patch"),
    ],
)
def test_an_unusable_patch_is_refused(file, document, name, message):
    with pytest.raises(InputError) as caught:
        proposed(CLUSTER, patches=file(document, name=name))
    assert message in str(caught.value)


def test_label_keys_may_narrow_an_empty_selector(file):
    constraints = [BY_REVISION | {"labelSelector": {}}]
    _, change = proposed(CLUSTER, patches=file(patch_of(topologySpreadConstraints=constraints)))
    assert constraints[0] in change.objects[0]["spec"]["template"]["spec"]["topologySpreadConstraints"]


def test_the_older_list_of_json_patches_is_read(file):
    target = {"group": "apps", "version": "v1", "kind": "Deployment", "namespace": "shop", "name": "web"}
    entry = {"target": target, "patch": "[{op: add, path: /spec/minReadySeconds, value: 7}]"}
    _, change = proposed(CLUSTER, patches=file({"patchesJson6902": [entry]}, name="kustomization.yaml"))
    assert change.objects[0]["spec"]["minReadySeconds"] == 7


def test_a_scaled_object_of_keda_1_is_refused_by_its_version(file):
    scaler = {"apiVersion": "keda.k8s.io/v1alpha1", "kind": "ScaledObject", "metadata": {"name": "web"}}
    with pytest.raises(InputError, match=r"apiVersion: .* use keda\.sh/v1alpha1"):
        proposed(CLUSTER, files=file(scaler))


def test_a_partial_manifest_in_files_points_to_patch(file):
    with pytest.raises(InputError, match=r"spec\.selector: must be set.*--patch"):
        proposed(CLUSTER, files=file(patch_of()))


def test_only_patches_that_an_earlier_run_wrote_are_replaced(tmp_path):
    def written(argument, **options):
        proposed(CLUSTER, sets=[argument], **options)[0].write_patches(str(tmp_path))
        return sorted(folder.name for folder in (tmp_path / "patches").iterdir())

    (tmp_path / "patches/min-9").mkdir(parents=True)
    (tmp_path / "patches/min-9/own.yaml").touch()
    assert written("hpa/web:min=2,3") == ["min-2", "min-3", "min-9"]
    assert written("hpa/web:max=4", patches=[str(tmp_path / "patches/min-2")]) == ["min-2", "min-9", "proposed"]
    with pytest.raises(InputError, match="would be overwritten"):
        written("hpa/web:min=8,9")


@pytest.mark.parametrize(("arguments", "shown"), [(["--password=swordfish"], "(hidden)"), (None, None)])
def test_the_diff_has_every_edit_and_the_results_no_secret(write, file, tmp_path, arguments, shown):
    inputs, results, _ = write(built_in()[:2], [], [])
    patches = file(
        patch_of(containers=[{"name": "app", "args": arguments}]), CHART, workload("api") | {"$patch": "delete"}
    )
    proposal = Proposal(patches=patches, sets=["deploy/web:cpu@app=2", "scheduler:scoring=MostAllocated"])
    with prepared(inputs, results, proposal) as written:
        diff = diff_of(records_between(*plan_of(written.source).loaded.values()))
    assert {change.described: (change.action, [(one.old, one.new) for one in change.fields]) for change in diff} == {
        "HelmRelease db": ("applied", []),
        "Deployment shop/web": ("changed", [("1", "2"), ("(hidden)", shown)]),
        "Deployment shop/api": ("deleted", []),
        "Scheduler default-scheduler": ("changed", [("LeastAllocated", "MostAllocated")]),
    }
    assert diff[0].bearing == "unknown"
    assert not [path for path in (tmp_path / results).rglob("*.*") if "password" in path.read_text(errors="replace")]


@pytest.mark.parametrize(
    ("argument", "name"),
    [
        ("node/n0:spec.unschedulable=true", "Node n0: spec.unschedulable"),
        ("job/batch:spec.parallelism=3", "Job default/batch: spec.parallelism"),
    ],
)
def test_what_the_api_server_added_to_an_object_is_no_change(write, argument, name):
    job = workload("batch", "Job") | {"apiVersion": "batch/v1"}
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    inputs, results, _ = write([job], [], [])
    with prepared(inputs, results, Proposal(sets=[argument])) as written:
        assert [record.name for record in records_between(*plan_of(written.source).loaded.values())] == [name]


def test_a_written_patch_without_its_object_is_refused_with_its_own_namespace(file):
    file(patch_of(priorityClassName="high"))
    target = {"kind": "Deployment", "name": "login", "namespace": "shop|default"}
    component = {"kind": "Component", "patches": [{"path": "patch.yaml", "target": target}]}
    with pytest.raises(InputError, match="has no Deployment shop/login"):
        proposed(CLUSTER, patches=file(component, name="kustomization.yaml"))


def test_a_component_may_list_its_patches_under_the_older_key(file):
    file(patch_of(priorityClassName="high"))
    patches = ["patch.yaml", yaml.safe_dump(patch_of(nodeSelector={"a": "b"}))]
    component = file({"kind": "Component", "patchesStrategicMerge": patches}, name="kustomization.yaml")
    _, change = proposed(CLUSTER, patches=component)
    assert fields(change) == {f"{POD}.priorityClassName": "high", f"{POD}.nodeSelector.a": "b"}
