"""One --set or one patch may edit many objects, by amounts that are relative to their own."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.inputs import InputError
from support.edits import built_in, custom, proposed
from support.pull_requests import workload

POD = ("spec", "template", "spec")


def deployment(name, namespace, *resources, labels=None):
    containers = [{"name": f"c{index}", "image": "a", "resources": own} for index, own in enumerate(resources)]
    value = put(workload(name, labels=labels, replicas=3), (*POD, "containers"), containers)
    return put(value, ("metadata", "namespace"), namespace)


CLUSTER = [
    deployment("web", "shop", {"requests": {"cpu": "1", "memory": "1Gi"}}, {"requests": {"cpu": "100m"}}),
    deployment("worker", "shop", {"limits": {"cpu": "2"}}, labels={"tier": "batch"}),
    deployment("bare", "shop", {}),
    deployment("web", "dev", {"requests": {"cpu": "500m"}}, labels={"tier": "test"}),
    built_in()[2],
    *custom(),
]


def new_values(**options):
    diff = proposed(CLUSTER, **options)[0].review("diff").diff_of("proposed")
    return {f"{change.namespace}/{change.name}": [field.new for field in change.fields] for change in diff}


@pytest.mark.parametrize(
    ("argument", "expected"),
    [
        ("deploy/shop/*:cpu=-30%", {"shop/web": ["700m", "70m"], "shop/worker": ["1400m"]}),
        ("deploy/*/web:cpu@c0=+250m", {"shop/web": ["1250m"], "dev/web": ["750m"]}),
        ("deploy/*:cpu@c1=50m", {"shop/web": ["50m"]}),
        ("deploy/*:memory=-30%", {"shop/web": ["717Mi"]}),
        ("deploy/*:limits.cpu=2x", {"shop/worker": ["4"]}),
        ("deploy/shop/w*:replicas=1.5x", {"shop/web": ["5"], "shop/worker": ["5"]}),
        ("deploy/bare:replicas=-99%", {"shop/bare": ["1"]}),
        ("deploy/bare:replicas=-1", {"shop/bare": ["2"]}),
        ("*/shop/*a*:replicas=4", {"shop/bare": ["4"], "shop/canary": ["4"]}),
        ("hpa/*:target@cpu=+10", {"shop/web": ["60"]}),
        ("hpa/*:target@cpu=+10%", {"shop/web": ["55"]}),
        ("hpa/web:min=2x", {"shop/web": ["2"]}),
        ("hpa/web:spec.maxReplicas=2x", {"shop/web": ["18"]}),
        ("so/canary:target=2x", {"shop/canary": ["10"]}),
    ],
)
def test_each_match_gets_its_own_amount(argument, expected):
    assert new_values(sets=[argument]) == expected


def test_the_workloads_that_a_pattern_leaves_out_are_named():
    assert proposed(CLUSTER, sets=["deploy/shop/*:cpu=-30%"])[0].warnings == [
        "--set leaves out deploy/shop/bare, where cpu is not set",
        "--set deploy/shop/* leaves out ro/shop/canary; * selects every kind",
    ]


@pytest.mark.parametrize(
    ("argument", "message"),
    [
        ("deploy/shpo/*:cpu=1", "matches nothing; the cluster has deploy/dev/web"),
        ("sts/*:cpu=1", "no object of this kind"),
        ("deploy/shop/*:cpu=1", "deploy/shop/web: has several containers"),
        ("deploy/*:memoryLimit=2x", "no container sets memoryLimit"),
        ("deploy/*:cpu=-130%", "below zero"),
        ("deploy/bare:replicas=+x", "no number"),
        ("deploy/*:load=2", "such as 2x"),
        ("deploy/*:load=0x", "above 0x"),
        ("nodepool/default:load=2x", "has no load"),
    ],
)
def test_a_pattern_or_an_amount_that_cannot_apply_is_an_error(argument, message):
    with pytest.raises(InputError, match=message):
        proposed(CLUSTER, sets=[argument])


@pytest.mark.parametrize(
    ("argument", "names"),
    [
        ("deploy/*:load=1.5x,2x", ["load-1.5x", "load-2x"]),
        ("deploy/*:cpu=-30%,+30%", ["cpu-minus-30-percent", "cpu-plus-30-percent"]),
        ("hpa/web:max=9,20", ["max-9", "max-20"]),
        ("hpa/web:max=-1,+1", ["max-minus-1", "max-plus-1"]),
        (
            "nodepool/default:consolidationPolicy=WhenEmpty,WhenEmptyOrUnderutilized",
            ["consolidationpolicy-whenempty", "consolidationpolicy-whenemptyorunderutilized"],
        ),
        ("deploy/bare:metadata.labels.a=current,b,B", ["a-current", "a-b", "alternative-3"]),
    ],
)
def test_an_alternative_is_named_by_its_key_and_a_value_that_may_be_the_present_one(argument, names):
    proposal, change = proposed(CLUSTER, sets=[argument])
    assert [alternative.name for alternative in change.alternatives] == names
    assert not [text for text in proposal.warnings if "changes nothing" in text]


def component(folder, **target):
    patch = json.dumps([{"op": "replace", "path": "/spec/replicas", "value": 7}])
    (folder / "kustomization.yaml").write_text(json.dumps({"patches": [{"target": target, "patch": patch}]}))
    return [str(folder)]


@pytest.mark.parametrize(
    ("target", "namespace", "expected"),
    [
        ({"kind": "Deployment", "namespace": "shop"}, None, "shop/web shop/worker shop/bare"),
        ({"kind": "Deployment"}, "dev", "dev/web"),
        ({"labelSelector": "tier in (batch, test)"}, None, "shop/worker dev/web"),
        ({"kind": "Deployment", "name": "w.*", "labelSelector": "!tier"}, None, "shop/web"),
        ({"kind": "Deployment", "name": "web", "namespace": "shop|dev"}, None, "shop/web dev/web"),
        ({"kind": "Deployment|Rollout", "name": "bare|canary|we"}, None, "shop/bare shop/canary"),
    ],
)
def test_a_kustomize_target_selects_by_namespace_label_or_expression(tmp_path, target, namespace, expected):
    found = new_values(patches=component(tmp_path, **target), namespace=namespace)
    assert found == {name: ["7"] for name in expected.split()}


@pytest.mark.parametrize(
    ("target", "message"),
    [
        ({"labelSelector": "tier=none"}, "matches nothing"),
        ({"labelSelector": "tier in"}, "target.labelSelector"),
        ({"namespace": "shop", "labelselector": "a=b"}, "did you mean labelSelector"),
        ({"name": "*"}, "no regular expression"),
        ({"annotationSelector": "a=b"}, "withhold most annotations"),
    ],
)
def test_an_unusable_target_is_refused(tmp_path, target, message):
    with pytest.raises(InputError, match=message):
        proposed(CLUSTER, patches=component(tmp_path, **target))


BY_REFERENCE = {
    "apiVersion": "argoproj.io/v1alpha1",
    "kind": "Rollout",
    "metadata": {"name": "front", "namespace": "shop"},
    "spec": {"replicas": 2, "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "bare"}},
}
TEMPLATE_EDITS = ["cpu=500m", "requests.cpu@app=2x", "memoryLimit=1Gi", "spec.template.spec.priorityClassName=high"]


@pytest.mark.parametrize("edit", TEMPLATE_EDITS)
def test_a_pattern_leaves_out_a_rollout_whose_template_is_in_a_deployment(edit):
    proposal, _ = proposed([*CLUSTER, BY_REFERENCE], sets=[f"ro/shop/*:{edit}"])
    assert [change.name for change in proposal.review("diff").diff_of("proposed")] == ["canary"]
    assert proposal.warnings[0].startswith("--set leaves out ro/shop/front")


@pytest.mark.parametrize("edit", [*TEMPLATE_EDITS, "template.spec.priorityClassName=high"])
def test_an_edit_of_such_a_rollout_alone_names_the_deployment(edit):
    with pytest.raises(InputError, match="workloadRef: edit deploy/shop/bare"):
        proposed([*CLUSTER, BY_REFERENCE], sets=[f"ro/front:{edit}"])


@pytest.mark.parametrize("target", ["ro/front", "ro/shop/*", "*/shop/*"])
def test_such_a_rollout_has_its_own_load_and_replicas(target):
    _, change = proposed([*CLUSTER, BY_REFERENCE], sets=[f"{target}:load=2x", f"{target}:replicas=5"])
    assert change.load_factors["Deployment shop/front"] == 2
    assert [value["spec"]["replicas"] for value in change.objects if value["metadata"]["name"] == "front"] == [5]


def with_resource(folder, *targets):
    """Write a component that patches the targets, and adds a Deployment without a namespace."""
    patch = json.dumps([{"op": "replace", "path": "/spec/replicas", "value": 7}])
    patches = [{"target": {"kind": "Deployment", **target}, "patch": patch} for target in targets]
    (folder / "new.yaml").write_text(json.dumps(workload("collector")))
    kustomization = {"kind": "Component", "resources": ["new.yaml"], "patches": patches}
    (folder / "kustomization.yaml").write_text(json.dumps(kustomization))
    return [str(folder)]


@pytest.mark.parametrize(
    ("targets", "namespace", "expected"),
    [
        ([{"name": "worker"}, {"name": "bare"}], None, "shop"),
        ([{"name": "worker"}, {"name": "collector"}], None, "shop"),
        ([{"name": "web", "namespace": "dev"}], None, "dev"),
        ([{"labelSelector": "tier=test"}], None, "dev"),
        ([{"name": "worker", "namespace": "shop"}], "dev", "dev"),
        ([], None, "default"),
    ],
)
def test_a_new_object_of_a_component_joins_those_that_it_patches(tmp_path, targets, namespace, expected):
    proposal, change = proposed(CLUSTER, patches=with_resource(tmp_path, *targets), namespace=namespace)
    namespaces = {value["metadata"]["name"]: value["metadata"]["namespace"] for value in change.objects}
    assert namespaces["collector"] == expected
    if targets and not namespace:
        assert f"objects without a namespace were matched by name, in {expected}" in proposal.warnings


def test_a_component_that_patches_several_namespaces_must_say_where_its_new_object_goes(tmp_path):
    patches = with_resource(tmp_path, {"name": "worker"}, {"name": "web", "namespace": "dev"})
    with pytest.raises(InputError, match=r"could be any of dev.* shop; pass --namespace"):
        proposed(CLUSTER, patches=patches)
