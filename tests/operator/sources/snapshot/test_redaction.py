"""A snapshot holds no secret, and an anonymized one no name."""

import copy
import json
import re
from pathlib import Path

import pytest

from stowplan_autoscaling.cosim.loading.checks.annotations import _HEEDED, _RETIRED
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import group_limits
from stowplan_autoscaling.inputs.config_maps import PROFILE_NAMES, SCHEDULER_CONFIGURATION, WORKER_VERSIONS
from stowplan_autoscaling.inputs.needs import MIN_READY
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact, redacted_configuration

SECRET = "hunter2"
META = {
    "name": "x",
    "managedFields": [{"manager": SECRET}],
    "annotations": {
        "kubectl.kubernetes.io/last-applied-configuration": SECRET,
        "ad.datadoghq.com/db.instances": SECRET,
        "karpenter.sh/do-not-disrupt": "true",
    },
}
CONTAINER = {
    "name": "main",
    "image": "app:1",
    "command": ["run", SECRET],
    "args": [f"--password={SECRET}"],
    "env": [{"name": "PASSWORD", "value": SECRET}],
    "readinessProbe": {
        "httpGet": {"path": f"/?token={SECRET}", "httpHeaders": [{"value": SECRET}]},
        "periodSeconds": 3,
    },
    "lifecycle": {"preStop": {"exec": {"command": [SECRET]}}},
}
POD = {
    "containers": [CONTAINER],
    "initContainers": [CONTAINER],
    "ephemeralContainers": [CONTAINER],
    "volumes": [{"name": "v", "csi": {"driver": "d", "volumeAttributes": {"key": SECRET}}}],
}
TEMPLATE = {"template": {"metadata": META, "spec": POD}}
TRIGGERS = [
    {"type": "rabbitmq", "metadata": {"host": f"amqp://user:{SECRET}@mq:5672/", "value": "20"}},
    {"type": "postgresql", "metadata": {"connection": f"password={SECRET}", "url": f"https://h/?key={SECRET}"}},
]


@pytest.mark.parametrize(
    ("kind", "rest"),
    [
        ("Pod", {"spec": POD, "status": {"containerStatuses": [{"lastState": {"terminated": {"message": SECRET}}}]}}),
        ("Deployment", {"spec": TEMPLATE}),
        ("CronJob", {"spec": {"jobTemplate": {"metadata": META, "spec": TEMPLATE}}}),
        ("ScaledJob", {"spec": {"jobTargetRef": TEMPLATE, "triggers": TRIGGERS}}),
        ("Rollout", {"spec": {**TEMPLATE, "strategy": {"canary": {"analysis": {"args": [{"value": SECRET}]}}}}}),
        ("EC2NodeClass", {"spec": {"userData": SECRET, "kubelet": {"maxPods": 20}}}),
        ("StorageClass", {"parameters": {"restuserkey": SECRET}, "mountOptions": [SECRET]}),
        ("PersistentVolume", {"spec": {"csi": {"volumeAttributes": {"key": SECRET}}, "mountOptions": [SECRET]}}),
    ],
)
def test_no_secret_is_left(kind, rest):
    value = redact(json.loads(json.dumps({"kind": kind, "metadata": META, **rest})))
    assert SECRET not in json.dumps(value)
    assert value["metadata"] == {"name": "x", "annotations": {"karpenter.sh/do-not-disrupt": "true"}}


def test_what_a_run_reads_stays():
    autoscaler = {"image": "r/cluster-autoscaler:v1", "command": ["ca", f"--cloud-config={SECRET}", "--expander=price"]}
    spec = {"jobTargetRef": {"template": {"spec": {"containers": [CONTAINER, autoscaler]}}}, "triggers": TRIGGERS}
    spec = redact(copy.deepcopy({"kind": "ScaledJob", "spec": spec}))["spec"]
    main, ca = spec["jobTargetRef"]["template"]["spec"]["containers"]
    assert (main["readinessProbe"]["periodSeconds"], ca["args"]) == (3, ["--expander=price"])
    assert spec["triggers"][0]["metadata"] == {"host": "amqp://mq:5672/", "value": "20"}


def test_a_name_is_replaced_alike_everywhere_and_what_describes_an_instance_stays():
    zone, team = "topology.kubernetes.io/zone", "acme.com/team"
    expressions = [{"key": team, "operator": "In", "values": ["Payments"]}, {"key": zone, "values": ["us-east-1a"]}]
    pod = {
        "kind": "Pod",
        "metadata": {"name": "ledger-0", "namespace": "kube-system", "labels": {team: "Payments"}},
        "spec": {
            "nodeName": "ip-10-20-30-40.ec2.internal",
            "affinity": {"matchExpressions": expressions},
            "containers": [
                {"image": "123456789012.dkr.ecr.amazonaws.com/ledger", "resources": {"limits": {"cpu": "1"}}}
            ],
            "volumes": [{"persistentVolumeClaim": {"claimName": "data-ledger-0"}}],
        },
    }
    found = Anonymizer().object(pod)
    text, meta, spec = json.dumps(found), found["metadata"], found["spec"]
    assert [word for word in ("ledger", "acme", "Payments", "10-20-30", "123456789012") if word in text] == []
    assert meta["namespace"] == "kube-system"
    assert meta["name"].endswith("-0")
    assert spec["volumes"][0]["persistentVolumeClaim"]["claimName"].endswith(f"-{meta['name']}")
    mine, other = spec["affinity"]["matchExpressions"]
    assert (meta["labels"], mine["operator"], other) == ({mine["key"]: mine["values"][0]}, "In", expressions[1])


@pytest.mark.parametrize("name", ["60417", "tenant-60417", "6041700", "60417k", "1.60417"])
def test_a_long_number_is_replaced_alike_in_names_labels_and_selectors(name):
    annotations = {"meta.helm.sh/release-name": name}
    metadata = {"name": name, "namespace": name, "labels": {"app.kubernetes.io/name": name}, "annotations": annotations}
    spec = {"nodeName": name, "nodeSelector": {"id": name}, "tolerations": [{"key": "id", "value": name}]}
    names = Anonymizer()
    pod = {"kind": "Pod", "metadata": metadata, "spec": spec}
    found = json.dumps(names.object(pod))
    assert names.name(name) != name
    assert found.count(f'"{names.name(name)}"') == json.dumps(pod).count(f'"{name}"') == 7


@pytest.mark.parametrize("is_in_profile", [False, True])
def test_amounts_and_numbers_that_are_compared_by_size_stay(is_in_profile):
    labels = {"mb": "81920", "cc": "4711", "karpenter.k8s.aws/instance-memory": "16384"}
    metadata = {"labels": labels, "annotations": {"controller.kubernetes.io/pod-deletion-cost": "100000"}}
    rule = {"key": "mb", "operator": "Gt", "values": ["40000"]}
    spec = {"matchExpressions": [rule], "sizeLimit": "10000Mi", "args": ["--nodes=0:10000:a"]}
    value = {"kind": "Pod", "metadata": metadata, "spec": spec}
    selecting = {SCHEDULER_CONFIGURATION: json.dumps(spec)} if is_in_profile else value
    assert Anonymizer([selecting]).object(value) == value
    assert Anonymizer().object(value)["metadata"]["labels"]["mb"] != "81920"


def test_the_autoscaler_s_status_names_the_replaced_groups():
    anonymizer = Anonymizer()
    status = "nodeGroups:\n- name: https://h/projects/acme/instanceGroups/gke-shop-1-grp\n  health: {maxSize: 4}\n"
    value = {"kind": "ConfigMap", "metadata": {"name": "cluster-autoscaler-status"}, "data": {"status": status}}
    found = anonymizer.object(value)
    assert found["metadata"] == value["metadata"]
    assert group_limits(found["data"]["status"]) == {f"gke-{anonymizer.name('shop')}-1-grp": (0, 4)}


KAFKA = {"topic": "LedgerDebts", "consumerGroup": "LedgerReaders"}
NAMED = {
    "Pod": {
        "metadata": {"name": "x", "annotations": {"container.apparmor.security.beta.kubernetes.io/ledger": "a"}},
        "spec": {"readinessGates": [{"conditionType": "target-health.elbv2.k8s.aws/k8s-ledger-3f"}]},
        "status": {"conditions": [{"type": "LedgerWarm", "status": "True"}]},
    },
    "ScaledObject": {"spec": {"triggers": [{"type": "kafka", "name": "Ledger", "metadata": KAFKA}]}},
    "ResourceQuota": {"spec": {"hard": {"ledger.storageclass.storage.k8s.io/requests.storage": "1Gi"}}},
    "ResourceClaim": {"spec": {"devices": {"requests": [{"name": "a", "exactly": {"deviceClassName": "ledger"}}]}}},
    "DeviceClass": {"spec": {"selectors": [{"cel": {"expression": 'device.driver == "ledger.example"'}}]}},
    "Node": {"metadata": {"name": "x", "labels": {"ledger.node.kubernetes.io/role": "Ledger"}}},
    "Deployment": {"spec": {"template": {"spec": {"serviceAccountName": "Ledger", "containers": [{"args": ["x"]}]}}}},
}


@pytest.mark.parametrize("kind", NAMED)
def test_no_name_is_left_in_keys_constants_or_amounts(kind):
    found = Anonymizer().object(redact({"kind": kind, "metadata": {"name": "x"}, **copy.deepcopy(NAMED[kind])}))
    assert "ledger" not in json.dumps(found).lower()
    assert "withheld" not in found


def test_what_refers_to_a_class_still_does():
    anonymizer = Anonymizer()
    quota, device_class = (
        anonymizer.object({"kind": kind, **NAMED[kind]}) for kind in ("ResourceQuota", "DeviceClass")
    )
    name = anonymizer.name("ledger")
    assert quota["spec"]["hard"] == {f"{name}.storageclass.storage.k8s.io/requests.storage": "1Gi"}
    assert device_class["spec"]["selectors"][0]["cel"]["expression"].startswith(f'device.driver == "{name}.')


def test_an_anonymized_namespace_keeps_its_pod_security_level():
    labels = {"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/enforce-version": "v1.30"}
    namespace = Anonymizer().object({"kind": "Namespace", "metadata": {"name": "ledger", "labels": labels}})
    assert namespace["metadata"]["labels"] == labels


def test_every_label_and_annotation_that_a_simulation_knows_by_name_survives():
    """A key that is replaced would silently lose its effect."""
    root = Path(__file__).parents[4]
    texts = (path.read_text() for part in ("autoscaling", "scheduler") for path in (root / part).rglob("*.py"))
    keys = {key for text in texts for key in re.findall(r'Final = "((?:[a-z0-9-]+\.)+[a-z]+/[\w.-]+)"', text)}
    assert len(keys) > 40
    assert sorted(key for key in keys if not re.search(r"/v\d", key) and Anonymizer().name(key) != key) == []


@pytest.mark.parametrize(
    ("key", "value", "is_kept"),
    [
        ("config.kubernetes.io/origin", SECRET, False),
        ("autoscaling.alpha.kubernetes.io/conditions", SECRET, False),
        ("karpenter.sh/note", SECRET, False),
        ("karpenter.sh/do-not-disrupt", "30m", True),
        ("karpenter.sh/do-not-disrup", "true", True),
        ("meta.helm.sh/release-name", "shop", True),
        *((key, "1", True) for key in (MIN_READY, *_HEEDED, *_RETIRED)),
    ],
)
def test_annotations_are_kept_by_name(key, value, is_kept):
    stored = redact({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "x", "annotations": {key: value}}})
    assert stored["metadata"].get("annotations") == ({key: value} if is_kept else None)


def test_an_extender_loses_its_credentials_in_a_profile_and_in_a_configuration():
    tls = {"insecure": True, "keyData": SECRET, "certData": SECRET}
    spec = {"extenders": [{"urlPrefix": f"https://u:{SECRET}@gpu.test/a?t={SECRET}", "weight": 2, "tlsConfig": tls}]}
    profile = {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"uid": "1"}, "spec": spec}
    clean = {"extenders": [{"urlPrefix": "https://gpu.test/a", "weight": 2, "tlsConfig": {"insecure": True}}]}
    assert redacted_configuration(spec) == redact(profile)["spec"] == clean


def test_anonymizing_leaves_out_a_profile_with_args_of_a_third_party_plugin():
    profiles = [
        {"schedulerName": "a", "pluginConfig": [{"name": "TeamNodes", "args": {"team": SECRET}}]},
        {"schedulerName": "b", "pluginConfig": [{"name": "Coscheduling", "args": {"podGroupBackoffSeconds": 5}}]},
    ]
    data = {
        SCHEDULER_CONFIGURATION: {"profiles": profiles},
        PROFILE_NAMES: {"a": "a", "b": "b"},
        WORKER_VERSIONS: {"a": "1.36", "b": "1.36"},
    }
    hidden = Anonymizer().snapshot_data({key: json.dumps(value) for key, value in data.items()})
    assert {key: json.loads(text) for key, text in hidden.items()} == {
        "anonymized": True,
        SCHEDULER_CONFIGURATION: {"profiles": profiles[1:]},
        PROFILE_NAMES: {"b": "b"},
        WORKER_VERSIONS: {"b": "1.36"},
    }


def test_what_a_workload_needs_survives_anonymizing():
    meta = {"labels": {"cnpg.io/instanceRole": "primary", "rollout-group": SECRET}, "annotations": {MIN_READY: "120"}}
    hidden = Anonymizer().object({"kind": "Pod", "metadata": {"name": "x", **meta}})["metadata"]
    assert hidden["annotations"] == {MIN_READY: "120"}
    assert hidden["labels"]["cnpg.io/instanceRole"] == "primary"
    assert hidden["labels"]["rollout-group"] != SECRET


def test_the_autoscaler_s_status_keeps_only_names_and_bounds():
    status = f"nodeGroups:\n- name: main\n  health: {{minSize: 1, maxSize: 5}}\n  scaleUp: {{errorMessage: {SECRET}}}\n"
    metadata = {"name": "cluster-autoscaler-status"}
    stored = redact({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"status": status}})
    assert SECRET not in json.dumps(stored)
    assert group_limits(stored["data"]["status"]) == {"main": (1, 5)}
    assert redact(copy.deepcopy(stored)) == stored
