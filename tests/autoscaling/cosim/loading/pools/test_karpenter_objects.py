"""Karpenter's NodePools, node classes and NodeClaims go in unchanged."""

import pytest
import yaml

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import (
    AWS,
    ON_DEMAND,
    TERMS,
    TYPE,
    ZONE,
    dumped,
    dumped_node,
    load,
    needs,
    node_class,
    node_pool,
    run,
    running,
    said,
)
from live.prediction import write_catalogue
from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.diff.loaded import records_between
from stowplan_autoscaling.questions.judge.aggregation.settings import changes, settings_of_all
from stowplan_autoscaling.results import NodeRecord

HOUR = 60 * MINUTE
M5 = needs(TYPE, "In", "m5.large")
M5_TYPE = {"name": "m5.large", "capacity": {"cpu": "2", "memory": "8Gi"}, "price": "0.096", "spotPrice": "0.035"}


def web(replicas=1, name="web", **pod):
    found = deployment(name, replicas)
    found["spec"]["template"]["spec"] |= pod
    return found


def names(loaded):
    return [each.name for each in loaded.pools[0].types]


def test_a_node_pool_is_a_pool_and_selects_karpenter(tmp_path):
    pool = node_pool(M5, disruption={"consolidateAfter": "2m"})
    played = run(tmp_path, pool, web(4), catalog="", instanceTypes=[M5_TYPE], duration="3m")
    assert played.report.workloads[0].ready.final == 4
    assert [(row.pool, row.instance_type, row.price) for row in running(played)] == [("apps", "m5.large", 0.035)] * 2


def test_the_file_can_choose_another_autoscaler(tmp_path):
    objects = node_pool(), dumped_node()
    assert load(tmp_path, *objects, supply={"none": {}}).spec.supply.none is not None
    loaded = load(tmp_path, *objects, supply={"clusterAutoscaler": {}})
    assert "Karpenter's NodePools are left out: apps" in said(loaded)


@pytest.mark.parametrize(
    ("requirement", "wanted"),
    [
        (needs(f"{AWS}family", "In", "m5"), "m5.large m5.xlarge"),
        (needs(f"{AWS}category", "NotIn", "m", "g"), "c5.large"),
        (needs(f"{AWS}local-nvme", "Exists"), "g4dn.xlarge m6id.large"),
        (needs(f"{AWS}local-nvme", "DoesNotExist"), "c5.large m5.large m5.xlarge m6g.large"),
        (needs(f"{AWS}generation", "Gt", "5"), "m6g.large m6id.large"),
        (needs(f"{AWS}generation", "Lte", "4"), "g4dn.xlarge"),
        (needs(f"{AWS}memory", "Lt", "8192"), "c5.large"),
        (needs(f"{AWS}cpu", "Gte", "4"), "g4dn.xlarge m5.xlarge"),
        (needs(f"{AWS}gpu-count", "Gt", "0"), "g4dn.xlarge"),
        (needs("beta.kubernetes.io/arch", "In", "arm64"), "m6g.large"),
    ],
)
def test_requirements_choose_the_types(tmp_path, requirement, wanted):
    assert names(load(tmp_path, node_pool(requirement))) == wanted.split()


def test_a_label_that_the_catalog_lacks_excludes_nothing(tmp_path):
    loaded = load(tmp_path, node_pool(needs(f"{AWS}network-bandwidth", "Gt", "5000")))
    assert len(names(loaded)) == 6
    assert "network-bandwidth is unknown for 6 instance types" in said(loaded)


def test_without_a_catalog_families_give_their_shapes(tmp_path):
    loaded = load(tmp_path, node_pool(needs(f"{AWS}family", "In", "c6i"), needs(f"{AWS}cpu", "Lt", "8")), catalog="")
    assert names(loaded) == ["c6i.large", "c6i.xlarge"]
    assert loaded.pools[0].types[0].allocatable["memory"] == "3114Mi"


def test_min_values_keep_a_node_from_being_too_specific(tmp_path):
    """Only one family has a GPU."""
    pool = node_pool(needs(f"{AWS}family", "Exists", minValues=2))
    gpu = deployment("gpu", resources={"limits": {"nvidia.com/gpu": "1"}})
    played = run(tmp_path, pool, web(), gpu, duration="2m")
    assert {each.workload.rpartition("/")[2]: each.ready.final for each in played.report.workloads} == {
        "web": 1,
        "gpu": 0,
    }


def test_weight_limits_and_taints_count(tmp_path):
    first = node_pool(M5, name="first", weight=50, limits={"cpu": 2})
    tainted = node_pool(M5, name="tainted", weight=99, template={"taints": [{"key": "x", "effect": "NoSchedule"}]})
    played = run(tmp_path, first, tainted, node_pool(M5), web(3), duration="2m")
    assert sorted(row.pool for row in running(played)) == ["apps", "apps", "first"]


def test_a_node_gets_the_value_of_an_open_label_that_its_pods_ask_for(tmp_path):
    pool = node_pool(M5, needs("team", "In", "a", "b"), labels={"tier": "x"})
    pods = web(nodeSelector={"team": "b", "tier": "x"}), web(name="other", nodeSelector={"team": "c"})
    played = run(tmp_path, pool, *pods, dumped_node(team="a", tier="x"), duration="3m")
    assert {each.workload.rpartition("/")[2]: each.ready.final for each in played.report.workloads} == {
        "web": 1,
        "other": 0,
    }
    assert [(row.node, row.end) for row in played.rows(NodeRecord)] == [("n1", "Empty"), ("apps-1", "Running")]


def test_lifetimes_and_budgets_are_read_from_both_versions(tmp_path):
    budgets = [{"nodes": "0", "schedule": "0 9 * * 1-5", "duration": "8h0m0s", "reasons": ["Drifted"]}]
    template = {
        "expireAfter": "24h",
        "terminationGracePeriod": "1h",
        "startupTaints": [{"key": "s", "effect": "NoExecute"}],
    }
    (pool,) = load(tmp_path, node_pool(template=template, disruption={"budgets": budgets})).pools
    found = pool.spec.disruption
    assert (found.expire_after, found.termination_grace_period, found.budgets[0].duration) == ("24h", HOUR, 8 * HOUR)
    assert pool.startup_taints[0].key == "s"
    disruption = {"consolidationPolicy": "WhenUnderutilized", "expireAfter": "48h"}
    old = node_pool(
        M5, template={"kubelet": {"maxPods": 17}, "nodeClassRef": {"name": "default"}}, disruption=disruption
    )
    (pool,) = load(tmp_path, old | {"apiVersion": "karpenter.sh/v1beta1"}, node_class()).pools
    assert (pool.spec.disruption.expire_after, pool.types[0].allocatable["pods"]) == ("48h", "17")


def test_zones_come_from_subnets_requirements_nodes_or_workloads(tmp_path):
    def zones(*objects):
        return load(tmp_path, *objects).pools[0].spec.zones

    subnets = node_class() | {"status": {"subnets": [{"zone": zone, "zoneID": f"id-{zone}"} for zone in "abc"]}}
    assert zones(node_pool(needs(ZONE, "NotIn", "a")), subnets) == ("b", "c")
    assert zones(node_pool(needs("topology.k8s.aws/zone-id", "In", "id-b")), subnets) == ("b",)
    assert zones(node_pool(needs(ZONE, "In", "x", "z")), dumped_node()) == ("x", "z")
    assert zones(node_pool(), dumped_node(pool="")) == ("us-east-1a",)
    assert zones(node_pool(), web(nodeSelector={ZONE: "q"})) == ("q", "zone-b", "zone-c")


def disk(device, size):
    return {"deviceName": device, "ebs": {"volumeSize": size}}


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        (node_class(kubelet={"maxPods": 110}), {"pods": "110", "memory": "6903Mi"}),
        (node_class("bottlerocket", kubelet={"maxPods": 110}), {"pods": "110", "memory": "6012Mi"}),
        (node_class(kubelet={"podsPerCore": 5}), {"pods": "10"}),
        (node_class(kubelet={"kubeReserved": {"cpu": "200m"}, "systemReserved": {"cpu": "100m"}}), {"cpu": "1700m"}),
        (node_class(kubelet={"evictionHard": {"memory.available": "500Mi"}}), {"memory": "6503Mi"}),
        (node_class(blockDeviceMappings=[disk("/dev/xvda", "100Gi")]), {"ephemeral-storage": "91136Mi"}),
        (
            node_class("bottlerocket", blockDeviceMappings=[disk("/dev/xvda", "4Gi"), disk("/dev/xvdb", "50Gi")]),
            {"ephemeral-storage": "45056Mi"},
        ),
        (node_class(instanceStorePolicy="RAID0"), {"ephemeral-storage": str(118 * 9 * 10**8 - 2**30)}),
        (node_class("windows2022"), {"pods": "110", "ephemeral-storage": "45056Mi"}),
    ],
)
def test_the_node_class_shapes_the_node(tmp_path, given, wanted):
    (machine,) = load(tmp_path, node_pool(needs(TYPE, "In", "m6id.large")), given).pools[0].types
    assert {name: machine.allocatable[name] for name in wanted} == wanted


@pytest.mark.parametrize(
    ("group", "kind", "pods"), [("karpenter.azure.com", "AKSNodeClass", "30"), ("x.io", "XNodeClass", "110")]
)
def test_node_classes_of_other_providers(tmp_path, group, kind, pods):
    pool = node_pool(template={"nodeClassRef": {"group": group, "kind": kind, "name": "c"}})
    given = {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": "c"}, "spec": {"maxPods": 30, "x": [1]}}
    assert load(tmp_path, pool, given, catalog="").pools[0].types[0].allocatable["pods"] == pods


def test_windows_nodes_are_for_pods_that_ask_for_them(tmp_path):
    pod = web(nodeSelector={"kubernetes.io/os": "windows"})
    played = run(tmp_path, node_pool(), node_class("windows2022"), pod, duration="2m")
    assert [row.instance_type for row in running(played)] == ["c5.large"]


def test_a_windows_pool_launches_nothing_for_linux_pods_and_a_finding_says_why(tmp_path):
    report = run(tmp_path, node_pool(), node_class("windows2022"), web(), duration="2m").report
    assert report.cluster.nodes.final == 0
    assert any("Windows" in finding for finding in report.findings)


def claim(name, status=None, labels=None, **spec):
    metadata = {"name": name, "labels": labels or {}}
    return {"apiVersion": "karpenter.sh/v1", "kind": "NodeClaim", "metadata": metadata, "spec": spec, "status": status}


def test_node_claims_become_nodes_once(tmp_path):
    node = dumped_node()
    labels = node["metadata"]["labels"]
    claims = (
        dumped(claim("has-node", {**node["status"], "nodeName": "n1"}, labels)),
        dumped(claim("launched", node["status"], labels)),
        dumped(claim("asked", None, {"karpenter.sh/nodepool": "apps"})),
        claim("alone", requirements=[ON_DEMAND], resources={"requests": {"cpu": "3"}}),
    )
    loaded = load(tmp_path, dumped(node_pool()), node, *claims)
    assert list(loaded.pools[0].given) == ["n1", "launched"]
    assert {name: offer.price for name, offer in loaded.node_offers.items()} == {
        "n1": 0.1,
        "launched": 0.1,
        "alone": 0.2,
    }


def patch(kind, name, **spec):
    return {"patches": [{"target": {"kind": kind, "name": name}, "patch": {"spec": spec}}]}


STILL = {"consolidateAfter": "Never"}
DRIFTED = {"nodeName": "n1", "conditions": [{"type": "Drifted", "status": "True"}]}


@pytest.mark.parametrize(
    ("change", "left"),
    [
        ({}, ("n1", "m5.large")),
        (patch("NodePool", "apps", limits={"cpu": "100"}), ("n1", "m5.large")),
        (patch("NodePool", "apps", template={"metadata": {"labels": {"new": "x"}}}), ("apps-1", "m5.large")),
        (patch("EC2NodeClass", "default", kubelet={"maxPods": 50}), ("apps-1", "m5.large")),
        (
            {"objects": [node_pool(needs(TYPE, "In", "c5.large"), disruption=STILL)]},
            ("apps-1", "c5.large"),
        ),
        ({"spec": {"cluster": {"objects": [dumped(claim("c", DRIFTED))]}}}, ("apps-1", "m5.large")),
    ],
    ids=["nothing", "limits", "template", "node class", "replaced", "drifted claim"],
)
def test_a_candidate_changes_a_dumped_pool(tmp_path, change, left):
    dump = [dumped(node_pool(M5, ON_DEMAND, disruption=STILL)), dumped(node_class()), dumped_node()]
    (tmp_path / "dump.yaml").write_text(yaml.safe_dump_all(dump))
    spec = {"cluster": {"snapshot": "dump.yaml"}, "candidates": [{"name": "x", **change}]}
    played = run(tmp_path, web(), candidate="x", duration="4m", **spec)
    assert [(row.node, row.instance_type) for row in running(played)] == [left]
    assert played.report.workloads[0].ready.final == 1


def test_a_changed_node_class_beats_the_dumped_nodes(tmp_path):
    dump = dumped(node_pool(M5)), dumped(node_class(kubelet={"maxPods": 110})), dumped_node(pods="100")
    candidates = [{"name": "x", **patch("EC2NodeClass", "default", kubelet=None)}]
    before, after = (load(tmp_path, *dump, candidates=candidates, candidate=name) for name in ("", "x"))
    assert [each.pools[0].types[0].allocatable["pods"] for each in (before, after)] == ["100", "29"]
    (change,) = changes(*settings_of_all({"": (), "x": records_between(before, after)}).values())
    assert (change.path, change.baseline) == ("EC2NodeClass default: spec.kubelet.maxPods", "110")


def test_a_node_pool_of_stowplan_is_a_pool_too(tmp_path):
    spec = {"machines": [M5_TYPE], "min": 1, "max": 3, "provider": {"boot": {"median": "5s"}}}
    own = {"apiVersion": "stowplan.io/v1alpha1", "kind": "NodePool", "metadata": {"name": "own"}, "spec": spec}
    played = run(tmp_path, own, web(3), catalog="", duration="2m")
    assert [(row.pool, row.began) for row in running(played)] == [("own", "Initial"), ("own", "ScaleUp")]
    spec["machines"] = [{"name": "x"}]
    with pytest.raises(InputError, match=r"NodePool own: spec\.machines\[0\]\.capacity\.cpu: must be set"):
        load(tmp_path, own)


MISTAKES = [
    (node_pool(needs(TYPE, "Like", "m5")), r"requirements\[0\]\.operator: \"Like\": must be In, NotIn"),
    (node_pool(needs(f"{AWS}cpu", "Gt", "a")), "operator Gt needs exactly one whole number"),
    (node_pool(template={"expireAfter": "30d"}), r"spec\.template\.spec\.expireAfter: \"30d\": must be a duration"),
    (node_pool(disruption={"expireAfter": "1h"}), "belongs in spec.template.spec"),
    (node_pool(needs(TERMS, "In", "cheap")), "allows neither on-demand nor spot"),
    (node_pool(needs(f"{AWS}family", "In", "z9")), "none is left after the one on karpenter.k8s.aws/instance-family"),
    (node_pool() | {"spec": []}, "spec: must be a mapping"),
    (node_pool() | {"apiVersion": "karpenter.sh/v2"}, "must be karpenter.sh/v1 or"),
]


@pytest.mark.parametrize(("pool", "message"), MISTAKES)
def test_a_bad_pool_is_an_error_in_a_manifest_and_frozen_in_a_dump(tmp_path, pool, message):
    with pytest.raises(InputError, match=f"NodePool apps: .*{message}"):
        load(tmp_path, pool)
    loaded = load(tmp_path, dumped(pool), dumped_node())
    assert "NodePool apps is frozen" in said(loaded)
    assert (loaded.pools, list(loaded.node_offers)) == ((), ["n1"])


def test_unknown_fields_are_allowed_only_where_the_cluster_has_them(tmp_path):
    pool = dumped(node_pool(disruption={"future": 1}))
    assert "unknown fields are not simulated: future" in said(load(tmp_path, pool))
    candidates = [{"name": "x", **patch("NodePool", "apps", disruption={"consolidateAftr": "1m"})}]
    with pytest.raises(InputError, match=r"consolidateAftr: unknown field; did you mean consolidateAfter"):
        load(tmp_path, pool, candidates=candidates, candidate="x")
    with pytest.raises(InputError, match=r"EC2NodeClass default: spec\.kubelet\.maxpods: unknown field; did you mean"):
        load(tmp_path, pool, node_class(kubelet={"maxpods": 9}))


def test_a_candidate_replaces_a_pool_that_is_not_from_a_dump(tmp_path):
    candidates = [{"name": "x", "objects": [node_pool(needs(TYPE, "In", "c5.large"))]}]
    loaded = load(tmp_path, node_pool(M5), candidates=candidates, candidate="x")
    assert names(loaded) == ["c5.large"]
    assert "change nothing" not in said(loaded)


@pytest.mark.parametrize(
    ("key", "value", "wanted"),
    [("cpu", "4", "c-4x m-4x s-4x"), ("memory", "8Gi", "c-4x m-1x s-2x"), ("size", "256", "c-256x m-256x s-256x")],
)
def test_requirements_on_the_labels_of_the_kwok_provider_select_types(tmp_path, key, value, wanted):
    write_catalogue(tmp_path / "kwok.json")
    linux = needs("kubernetes.io/os", "In", "linux"), needs("kubernetes.io/arch", "In", "amd64")
    pool = node_pool(*linux, needs(f"karpenter.kwok.sh/instance-{key}", "In", value))
    loaded = load(tmp_path, pool, catalog="", instanceTypesFile="kwok.json")
    assert sorted(name.removesuffix("-amd64-linux") for name in names(loaded)) == wanted.split()


def test_a_requirement_on_the_types_of_an_unknown_provider_is_a_warning(tmp_path):
    loaded = load(tmp_path, node_pool(needs("karpenter.example.com/instance-cpu", "In", "4")))
    assert "karpenter.example.com/instance-cpu is not known of any instance type" in said(loaded)


def test_a_catalog_of_only_the_running_type_allows_a_bigger_one_at_the_same_rate(tmp_path):
    """At the built-in rate, m5.4xlarge would cost 0.768, and bigger nodes would seem to save 4%."""
    catalog = "name,vcpus,memory_mib,price\nm5.large,2,8192,0.1\n"
    pool = node_pool(needs(TYPE, "In", "m5.large", "m5.4xlarge"), ON_DEMAND)
    loaded = load(tmp_path, pool, dumped_node(), web(), catalog=catalog)
    prices = {machine.name: machine.offers[0].price for machine in loaded.pools[0].types}
    assert prices == pytest.approx({"m5.large": 0.1, "m5.4xlarge": 0.8})
    assert "scaled to your other prices (for m5.4xlarge)" in said(loaded)


def test_a_type_that_a_whole_catalog_lacks_is_named(tmp_path):
    with pytest.raises(InputError, match=r"instance type m5\.3xlarge is not known"):
        load(tmp_path, node_pool(needs(TYPE, "In", "m5.3xlarge")), web())


@pytest.mark.parametrize(
    ("written", "is_changed"),
    [({}, False), ({"reasons": ["Underutilized", "Empty", "Drifted"]}, False), ({"reasons": ["Empty"]}, True)],
)
def test_the_default_reasons_of_a_budget_are_no_change(written, is_changed):
    live = {"reasons": ["Empty", "Drifted", "Underutilized"]}
    old, new = (node_pool(disruption={"budgets": [{"nodes": "10%", **reasons}]}) for reasons in (live, written))
    assert bool(changed_fields(old, new)) == is_changed
    assert bool(changed_fields(new, node_pool())) == is_changed
