"""Each control loop names the rule that bound an object, and the edit that a finding offers removes the finding."""

import copy

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, node, play, scene, steps, visits
from stowplan_autoscaling.cosim.edits.setters import set_key
from support.pooled_scenes import pooled

HOST = "kubernetes.io/hostname"
ARCH = "kubernetes.io/arch"
WEB = {"matchLabels": {"app": "web"}}
CONTROL_PLANE = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}
GPU = {"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}
APART = {
    "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": HOST, "labelSelector": WEB}]}
}
APART_BY_ARCH = {
    "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": ARCH, "labelSelector": WEB}]}
}
ZONE_RULE = {"key": "zone", "operator": "In", "values": ["mars"]}
ON_MARS = {
    "nodeAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{"matchExpressions": [ZONE_RULE]}]}
    }
}
SPREAD = {"maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": WEB}


def web(replicas=1, container=None, **pod):
    workload = deployment(replicas=replicas, **(container or {}))
    workload["spec"]["template"]["spec"] |= pod
    return workload


def requesting(**requests):
    return {"resources": {"requests": requests}}


def on_nodes(workload, **worker):
    """Two workers with the label disk=ssd, and a control plane that always has room."""
    workers = [node(name, {HOST: name, ARCH: "amd64", "disk": "ssd"}) | {"spec": worker} for name in ("a", "b")]
    control = node("control", {HOST: "control"}) | {"spec": {"taints": [CONTROL_PLANE]}}
    simulation = scene(workload, duration="11m")
    simulation["spec"]["cluster"] = {"objects": [*workers, control]}
    return simulation


def with_edits(simulation, finding):
    simulation = copy.deepcopy(simulation)
    objects = {
        f"{value['kind']} shop/{value['metadata']['name']}": value
        for value in simulation["spec"]["workloads"]["objects"]
    }
    for edit in finding.edits:
        set_key(objects[edit.object], edit.key, edit.value)
    return simulation


def with_reason(played):
    return [finding for finding in played.report.finding_details if "reason" in finding.evidence]


PENDING = {
    "selector-value": (
        on_nodes(web(nodeSelector={"disk": "sdd"})),
        "label disk=sdd of its nodeSelector, only ssd",
        False,
    ),
    "selector-unmet": (on_nodes(web(nodeSelector={"disk": "nvme"})), "no node has the label disk=nvme", False),
    "selector-unmet, of an architecture": (
        on_nodes(web(nodeSelector={ARCH: "arm64"})),
        f"{ARCH}=arm64 of its nodeSelector, only amd64",
        False,
    ),
    "selector-key": (on_nodes(web(nodeSelector={"disks": "ssd"})), "(nodes have the key disk)", False),
    "node-selector": (on_nodes(web(nodeSelector={"team": "a"})), "no node has the label team=a", True),
    "node-affinity": (on_nodes(web(affinity=ON_MARS)), "(zone In mars)", True),
    "taint": (on_nodes(web(), taints=[GPU]), "tolerate dedicated=gpu:NoSchedule", True),
    "cordon": (on_nodes(web(), unschedulable=True), "uncordon a, b", False),
    "anti-affinity": (on_nodes(web(3, affinity=APART)), f"rules out each {HOST} that has", True),
    "spread-taints": (on_nodes(web(3, topologySpreadConstraints=[SPREAD])), "set nodeTaintsPolicy: Honor", True),
    "spread": (
        on_nodes(web(3, topologySpreadConstraints=[SPREAD | {"minDomains": 3, "nodeTaintsPolicy": "Honor"}])),
        f"maxSkew 1 over {HOST}, minDomains 3",
        True,
    ),
    "spread-label": (on_nodes(web(topologySpreadConstraints=[SPREAD | {"topologyKey": "rack"}])), "label rack", True),
    "host-port": (on_nodes(web(3, {"ports": [{"containerPort": 80, "hostPort": 80}]})), "hostPort 80", True),
    "no-room": (
        on_nodes(web(3, requesting(cpu="3"))),
        "requests 3 cpu, and even the best node that it could use has 1",
        False,
    ),
    "too-large": (on_nodes(web(1, requesting(memory="20Gi"))), "request of container main from 20Gi", True),
    "scheduling-gate": (on_nodes(web(schedulingGates=[{"name": "quota"}])), "scheduling gate quota", False),
    "taint, of a pool": (pooled(web(), pool={"taints": [GPU]}, duration="2m"), "tolerate dedicated=gpu", True),
    "no-type-fits": (
        pooled(web(1, requesting(cpu="9")), duration="2m"),
        "requests 9 cpu, and the largest has 4",
        True,
    ),
    "pool-limit": (
        pooled(web(7), pool={"limits": {"cpu": "4"}}, duration="11m"),
        "reached the limit of cpu 4 of NodePool general",
        False,
    ),
}


@pytest.mark.parametrize("case", PENDING)
def test_a_pending_pod_gets_its_constraint_and_the_smallest_change(tmp_path, case):
    simulation, text, has_edit = PENDING[case]
    found = with_reason(play(tmp_path / "before", simulation))[0]
    assert found.evidence["reason"] == case.partition(",")[0]
    assert text in f"{found.message}. {found.fix}"
    assert bool(found.edits) == has_edit
    if has_edit:
        assert with_reason(play(tmp_path / "after", with_edits(simulation, found))) == []


def beside_full(workload, spec, capacity=None, labels=None):
    """The workers a and b hold one pod each, and c is the node that has room."""
    simulation = on_nodes(workload)
    spare = node("c", {HOST: "c", ARCH: "amd64", "disk": "ssd"} | (labels or {})) | {"spec": spec}
    for amounts in spare["status"].values():
        if isinstance(amounts, dict):
            amounts |= capacity or {}
    simulation["spec"]["cluster"]["objects"].append(spare)
    return simulation


def large(replicas=3, **pod):
    return web(replicas, requesting(cpu="3"), **pod)


MAINTENANCE = {"key": "maintenance", "effect": "NoSchedule"}
ONE_GPU = {"nvidia.com/gpu": "1"}
BY_DISK = SPREAD | {"topologyKey": "disk", "maxSkew": 5}
UNDONE = {
    "cordon": (beside_full(large(), {"unschedulable": True}), "cordoned (c)"),
    "cordon, before anti-affinity": (beside_full(web(3, affinity=APART), {"unschedulable": True}), "uncordon c"),
    "no-room, if the cordoned node is too small": (
        beside_full(large(), {"unschedulable": True}, {"cpu": "2"}),
        "has 1 free",
    ),
    "stray-taint": (beside_full(large(), {"taints": [MAINTENANCE]}), "maintenance:NoSchedule is still needed on c"),
    "no-room, beside a dedicated node": (beside_full(large(), {"taints": [GPU]}, {"cpu": "16"}), "has 1 free"),
    "taint, of the only node with a GPU": (
        beside_full(web(1, {"resources": {"limits": ONE_GPU}}), {"taints": [GPU]}, ONE_GPU | {"cpu": "16"}),
        "tolerate dedicated=gpu",
    ),
    "selector-value, with a second rule": (
        on_nodes(web(1, {"resources": {"limits": ONE_GPU}}, nodeSelector={"disk": "sdd"})),
        "only ssd; besides, a pod requests 1 nvidia.com/gpu",
    ),
    "spread, of two": (
        on_nodes(web(3, topologySpreadConstraints=[BY_DISK, SPREAD | {"minDomains": 3}])),
        f"constraint (maxSkew 1 over {HOST}, minDomains 3)",
    ),
    "anti-affinity, before a limit that is not in the way": (
        pooled(web(2, affinity=APART_BY_ARCH), pool={"limits": {"cpu": "4"}}, duration="11m"),
        f"rules out each {ARCH}",
    ),
}


@pytest.mark.parametrize("case", UNDONE)
def test_the_cause_is_the_cheapest_change_that_places_the_pod(tmp_path, case):
    simulation, text = UNDONE[case]
    found = with_reason(play(tmp_path, simulation))[0]
    assert found.evidence["reason"] == case.partition(",")[0]
    assert text in f"{found.message}. {found.fix}"


def scaled(replicas, load, *, least=1, most=10, behavior=None, limit=None, duration="8m"):
    """Each request a second takes 1% of a pod's CPU request, and the target is 50%."""
    autoscaler = hpa(most=most)
    autoscaler["spec"]["minReplicas"] = least
    if behavior:
        autoscaler["spec"]["behavior"] = behavior
    resources = {"requests": {"cpu": "1"}} | ({"limits": {"cpu": limit}} if limit else {})
    workload = deployment(replicas=replicas, resources=resources)
    return scene(workload, autoscaler, demand=[visits(load, idleCPU="0")], settle="2m", duration=duration)


SLOWLY = {"stabilizationWindowSeconds": 0, "policies": [{"type": "Pods", "value": 1, "periodSeconds": 1800}]}
HELD = {
    "rounding": (scaled(3, steps(("0s", 120))), "cpu read 40% against a target of 50%; the count is rounded up"),
    "tolerance": (scaled(4, steps(("0s", 212))), "acts only beyond 55%"),
    "max": (scaled(2, steps(("0s", 160)), most=2), "asked for 4, but maxReplicas is 2"),
    "at-min": (scaled(3, steps(("0s", 120)), least=3), "of 50%, which asks for this many"),
    "at-max": (scaled(4, steps(("0s", 212)), most=4), "of 50%, and maxReplicas allows no more"),
    "down-window": (scaled(4, steps(("0s", 200), ("5m", 90))), "keeps the highest count of 5 min"),
    "down-policy": (scaled(8, steps(("0s", 90)), behavior={"scaleDown": SLOWLY}), "policy allows no larger step"),
    "down-disabled": (
        scaled(8, steps(("0s", 90)), behavior={"scaleDown": {"selectPolicy": "Disabled"}}),
        "scale-down is disabled",
    ),
    "up-policy": (scaled(2, steps(("0s", 400)), behavior={"scaleUp": SLOWLY}), "policy allows no larger step"),
}


@pytest.mark.parametrize("rule", HELD)
def test_an_hpa_names_the_rule_that_holds_its_replicas(tmp_path, rule):
    simulation, text = HELD[rule]
    held = play(tmp_path, simulation).report.explanations[0]
    assert (held.code, held.cause) == ("replicas-held", rule)
    assert text in held.message
    assert held.fix == ""


@pytest.mark.parametrize(
    ("expander", "rule", "pool"), [("least-waste", "least-waste", "small"), ("least-nodes", "least-nodes", "large")]
)
def test_the_cluster_autoscaler_names_the_expander_that_chose_a_group(tmp_path, expander, rule, pool):
    simulation = pooled(
        web(3, requesting(cpu="3")), engine="clusterAutoscaler", settings={"expander": [expander]}, duration="2m"
    )
    simulation["spec"]["instanceTypes"] = [
        {"name": name, "capacity": {"cpu": cpu, "memory": "16Gi"}, "price": "1"}
        for name, cpu in (("s", "4"), ("l", "64"))
    ]
    simulation["spec"]["nodePools"] = [
        {"name": "small", "instanceTypes": ["s"]},
        {"name": "large", "instanceTypes": ["l"]},
    ]
    chosen = play(tmp_path, simulation).report.explanations[0]
    assert (chosen.cause, chosen.objects[0]) == (rule, f"NodePool {pool}")
    assert "for Deployment shop/web" in chosen.message


@pytest.mark.parametrize(("price", "is_found"), [("6", True), ("0.9", False)])
def test_a_large_node_is_a_finding_only_if_smaller_ones_cost_much_less(tmp_path, price, is_found):
    simulation = pooled(web(14), pool={"instanceTypes": ["s", "l"]}, duration="3m")
    simulation["spec"]["instanceTypes"] = [
        {"name": "s", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2"},
        {"name": "l", "capacity": {"cpu": "16", "memory": "900Gi"}, "price": price},
    ]
    played = play(tmp_path, simulation)
    assert played.report.explanations[0].message.startswith("NodePool general got 1 node of type l for Deployment")
    assert [found.evidence["smaller"] for found in played.found("node-oversized")] == ["s"] * is_found


def with_sidecar(simulation):
    pod = simulation["spec"]["workloads"]["objects"][0]["spec"]["template"]["spec"]
    pod["containers"].append({"name": "proxy", "image": "proxy:1"})
    return simulation


def using(memory, workload):
    return scene(workload, demand=[visits(steps(("0s", 1)), memory=memory)], memory="8Gi", duration="3m")


@pytest.mark.parametrize(
    ("reason", "simulation", "text"),
    [
        ("over-request", using("3Gi", web(3, requesting(memory="100Mi"))), "used up to 3Gi each and requested 100Mi"),
        ("over-request", with_sidecar(using("3Gi", web(3, requesting(memory="100Mi")))), "requested 100Mi"),
        ("over-limit", using("1Gi", web(1, {"resources": {"limits": {"memory": "900Mi"}}})), "a limit of 900Mi"),
    ],
)
def test_a_pod_that_lacks_memory_names_whose_usage_was_above_what(tmp_path, reason, simulation, text):
    found = with_reason(play(tmp_path / "before", simulation))[0]
    assert found.evidence["reason"] == reason
    assert text in found.message
    after = play(tmp_path / "after", with_edits(simulation, found)).report.contention
    assert (after.oom_kills, after.evictions) == (0, 0)


def limited_to(memory):
    return {"resources": {"limits": {"memory": memory}}}


def test_an_oom_kill_names_the_real_limit_beside_a_page_cache(tmp_path):
    simulation = using("1Gi", web(1, limited_to("800Mi")))
    (demand,) = simulation["spec"]["demand"]
    del demand["web"]
    worst = {"containers": [{"name": "main", "peakMemory": "1Gi", "pageCache": "100Mi"}]}
    demand["usage"] = {"memory": "1Gi", "worstPod": worst}
    assert "needed 924Mi of memory, against a limit of 800Mi" in with_reason(play(tmp_path, simulation))[0].message


@pytest.mark.parametrize(
    ("main", "proxy", "text", "edits"),
    [
        ("800Mi", "1Gi", "needed 824Mi of memory, against a limit of 800Mi", ["1030Mi"]),
        ("1Gi", "100Mi", "container proxy needed 200Mi of memory, against a limit of 100Mi", ["250Mi"]),
    ],
)
def test_an_oom_kill_names_the_limit_of_the_killed_container(tmp_path, main, proxy, text, edits):
    sidecar = {"name": "proxy", "image": "proxy:1", "restartPolicy": "Always", **limited_to(proxy)}
    simulation = using("1Gi", web(1, limited_to(main), initContainers=[sidecar]))
    simulation["spec"]["demand"][0]["web"]["sidecars"] = [{"name": "proxy", "memory": "200Mi"}]
    found = with_reason(play(tmp_path, simulation))[0]
    assert text in found.message
    assert [edit.value for edit in found.edits] == edits


def keda(**spec):
    trigger = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "50"}}
    spec = {"scaleTargetRef": {"name": "web"}, "minReplicaCount": 1, "triggers": [trigger], **spec}
    metadata = {"name": "web", "namespace": "shop"}
    scaler = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": metadata, "spec": spec}
    return scene(deployment(), scaler, duration="2m")


def limited(target):
    return scene(deployment(resources={"limits": {"cpu": "1"}}), hpa(percent=target), duration="2m")


def spreading(**rule):
    return on_nodes(web(2, topologySpreadConstraints=[SPREAD | {"whenUnsatisfiable": "ScheduleAnyway"} | rule]))


@pytest.mark.parametrize(
    ("cause", "inert", "sound"),
    [
        ("cooldown", keda(cooldownPeriod=1800), keda(cooldownPeriod=300)),
        ("target-above-limit", limited(95), limited(85)),
        ("spread-selector", spreading(labelSelector={"matchLabels": {"app": "wbe"}}), spreading()),
        ("topology-key", spreading(topologyKey="rack"), spreading(topologyKey="topology.kubernetes.io/zone")),
    ],
)
def test_a_setting_that_can_never_take_effect_is_a_finding(tmp_path, cause, inert, sound):
    assert [found.cause for found in play(tmp_path / "inert", inert).found("setting-without-effect")] == [cause]
    assert play(tmp_path / "sound", sound).found("setting-without-effect") == []


def held_back(direction, **rules):
    replicas, load = (8, 90) if direction == "scaleDown" else (2, 400)
    return scaled(replicas, steps(("0s", load)), behavior={direction: rules}, duration="21m")


def paused():
    simulation = keda()
    simulation["spec"]["workloads"]["objects"][1]["metadata"]["annotations"] = {"autoscaling.keda.sh/paused": "true"}
    return simulation


def on_flat_memory():
    autoscaler = hpa(most=3)
    target = {"type": "Utilization", "averageUtilization": 50}
    autoscaler["spec"]["metrics"].append({"type": "Resource", "resource": {"name": "memory", "target": target}})
    return scene(web(), autoscaler, demand=[visits(steps(("0s", 1)), memory="900Mi")])


def waves(minutes, **more):
    points = [(f"{minutes * turn + late}m", 90 if late else 300) for turn in range(5) for late in (0, 2)]
    return scaled(2, steps(*points), duration=f"{5 * minutes}m", **more)


def behind_proxy(load):
    """Only the first container has requests, and the second does the work."""
    simulation = with_sidecar(scaled(2, load))
    simulation["spec"]["demand"][0]["web"]["container"] = "proxy"
    return simulation


@pytest.mark.parametrize(
    ("simulation", "values"),
    [
        (behind_proxy(steps(("0s", 90))), ["900m"]),
        (behind_proxy(steps(("0s", 90), ("3m", 9))), ["900m"]),
        (with_sidecar(scaled(2, steps(("0s", 90)))), []),
    ],
    ids=["in use", "after its peak", "of unknown usage"],
)
def test_a_missing_request_is_sized_from_usage_or_not_at_all(tmp_path, simulation, values):
    [found] = play(tmp_path, simulation).found("hpa-failing")
    assert "missing request for cpu in container proxy" in found.message
    assert [edit.value for edit in found.edits] == values


PORT = {"ports": [{"containerPort": 80, "hostPort": 80}], **requesting(cpu="100m")}
REPAIRED = {
    "hpa-held-back/down-window": held_back("scaleDown", stabilizationWindowSeconds=3600),
    "hpa-held-back/down-policy": held_back("scaleDown", **SLOWLY),
    "hpa-held-back/down-disabled": held_back("scaleDown", selectPolicy="Disabled"),
    "hpa-held-back/up-window": held_back("scaleUp", stabilizationWindowSeconds=1800),
    "hpa-held-back/up-policy": held_back("scaleUp", **SLOWLY),
    "hpa-held-back/up-disabled": held_back("scaleUp", selectPolicy="Disabled"),
    "hpa-flapping/metric": waves(9),
    "hpa-flapping/short-window": waves(9, behavior={"scaleDown": {"stabilizationWindowSeconds": 0}}),
    "hpa-failing/missing-request": behind_proxy(steps(("0s", 90))),
    "hpa-at-max/not-falling": on_flat_memory(),
    "scaler-paused/": paused(),
    "setting-without-effect/cooldown": keda(cooldownPeriod=1800),
    "setting-without-effect/target-above-limit": limited(95),
    "setting-without-effect/spread-selector": spreading(labelSelector={"matchLabels": {"app": "wbe"}}),
    "node-kept/host-port": pooled(web(3, PORT), pool={"initial": 3}),
    "oom-killed/": with_sidecar(using("1Gi", web(1, limited_to("900Mi")))),
}


@pytest.mark.parametrize(("load", "is_named"), [(550, True), (240, False)])
def test_a_policy_is_named_if_it_limits_a_scale_up_for_five_minutes(tmp_path, load, is_named):
    behavior = {"scaleUp": {"policies": [{"type": "Pods", "value": 1, "periodSeconds": 60}]}}
    simulation = scaled(2, steps(("0s", 100), ("1m", load)), most=20, behavior=behavior, duration="12m")
    findings = play(tmp_path, simulation).report.finding_details
    assert any("no larger step than 1 pod in 60 s" in found.message for found in findings) == is_named


@pytest.mark.parametrize("case", REPAIRED)
def test_the_edit_of_a_finding_leaves_no_finding(tmp_path, case):
    """A longer window for flapping must not be reported as a window that is too long."""
    findings = play(tmp_path / "before", REPAIRED[case]).report.finding_details
    found = {f"{found.code}/{found.cause}": found for found in findings}[case]
    assert play(tmp_path / "after", with_edits(REPAIRED[case], found)).codes == []


@pytest.mark.parametrize(
    ("weight", "text"), [({}, "general suits them too, and lost by its name"), ({"weight": 5}, "(0 against 5)")]
)
def test_karpenter_names_the_pool_that_came_second(tmp_path, weight, text):
    simulation = pooled(web(), pool=weight, duration="2m")
    simulation["spec"]["nodePools"] += [
        {"name": "other", "instanceTypes": ["m4"]},
        {"name": "gpu", "instanceTypes": ["m4"], "taints": [GPU]},
    ]
    assert text in play(tmp_path, simulation).report.explanations[0].message
