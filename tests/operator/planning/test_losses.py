"""A sync that takes away data, or an object that is still needed, does not pass. Its harmless neighbours do."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.questions.diff.pairs import changed_pairs
from stowplan_autoscaling.questions.diff.sync import Sync
from stowplan_autoscaling.questions.judge.checks.losses import losses_of
from stowplan_operator.sources.snapshot.redaction import redact
from support.eks_dump import autoscaler, stored, workload
from support.syncs import bound_claim, in_git, manifest, reading, webhooks

HARM, PASS = "harm", "pass"
NO_PRUNING = {"argocd.argoproj.io/sync-options": "Prune=false"}
ARGO_SPARES = NO_PRUNING | {"argocd.argoproj.io/tracking-id": "shop:/Namespace:/shop"}
HELM_KEEPS = {"helm.sh/resource-policy": "keep"}
OF_HELM = {"meta.helm.sh/release-name": "shop"}
SETTINGS = manifest("ConfigMap", "settings", data={"mode": "fast", "level": "3"})
KEYS = manifest("Secret", "keys", stringData={"token": "x"})
SERVICE = manifest("Service", "web", spec={"selector": {"app": "web"}, "ports": [{"port": 80}]})
MOUNT = {"configMap": {"name": "settings"}}
READS_KEYS = reading(envFrom=[{"secretRef": {"name": "keys"}}])
NAMESPACE = manifest("Namespace", "shop", namespace="")
TLS = [{"secretName": "keys"}]
ISSUED = {"cert-manager.io/cluster-issuer": "public"}
LISTENER = {"tls": {"certificateRefs": [{"name": "keys"}]}}
GATEWAY = manifest("Gateway", "web", "gateway.networking.k8s.io/v1", spec={"listeners": [LISTENER]})


def outcome(old, new, cluster=(), of_releases=()):
    """Return HARM, PASS or the code of the gap, for a cluster as a snapshot holds it."""
    snapshot = [redact(deepcopy(value)) for value in cluster]
    edits = changed_pairs({"": old}, {"": new})
    found = losses_of(Sync(old=old, new=new, edits=edits, of_releases=of_releases, cluster=snapshot), "proposed")
    if found.harms:
        return HARM
    return found.gaps[0].code if found.gaps else PASS


def release(**values):
    return manifest("HelmRelease", "web", "helm.toolkit.fluxcd.io/v2", spec={"values": values})


def route(kind, version, **spec):
    return manifest(kind, "web", version, spec=spec)


def pulling():
    web = reading()
    web["spec"]["template"]["spec"]["imagePullSecrets"] = [{"name": "keys"}]
    return web


def kustomization(**spec):
    return manifest("Kustomization", "apps", "kustomize.toolkit.fluxcd.io/v1", spec=spec)


def external_secret(**target):
    return manifest("ExternalSecret", "keys", "external-secrets.io/v1", spec={"target": target})


def everywhere(**target):
    spec = {"externalSecretName": "keys", "externalSecretSpec": {"target": target}}
    return manifest("ClusterExternalSecret", "shared", "external-secrets.io/v1", "", spec=spec)


def renamed(value, name):
    return value | {"metadata": value["metadata"] | {"name": name}}


def annotated(value, annotations):
    return value | {"metadata": value["metadata"] | {"annotations": annotations}}


def live(value):
    return deepcopy(value) | {"metadata": value["metadata"] | {"uid": "1"}}


@pytest.mark.parametrize(
    ("deleted", "referrer"),
    [
        (SETTINGS, reading(volume=MOUNT)),
        (SETTINGS, reading("StatefulSet", volume={"projected": {"sources": [MOUNT]}})),
        (SETTINGS, reading("DaemonSet", env=[{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "settings"}}}])),
        (KEYS, reading(volume={"secret": {"secretName": "keys"}})),
        (KEYS, pulling()),
        (KEYS, manifest("ServiceAccount", "web", imagePullSecrets=[{"name": "keys"}])),
        (KEYS, release(auth={"existingSecret": "keys"})),
        (KEYS, release() | {"spec": {"targetNamespace": "other", "valuesFrom": [{"kind": "Secret", "name": "keys"}]}}),
        (KEYS, kustomization(postBuild={"substituteFrom": [{"kind": "Secret", "name": "keys"}]})),
        (KEYS, kustomization(targetNamespace="other", decryption={"secretRef": {"name": "keys"}})),
        (SETTINGS, release(persistence={"files": {"type": "configMap", "name": "settings"}})),
        (KEYS, manifest("Application", "a", "argoproj.io/v1alpha1", "argocd", spec={
            "destination": {"namespace": "shop"}, "source": {"helm": {"values": "auth:\n  existingSecret: keys\n"}},
        })),
        (KEYS, manifest("TriggerAuthentication", "a", "keda.sh/v1alpha1", spec={
            "secretTargetRef": [{"name": "keys"}],
        })),
        (KEYS, route("Ingress", "networking.k8s.io/v1", tls=TLS)),
        (KEYS, route("IngressRoute", "traefik.io/v1alpha1", tls=TLS[0])),
        (KEYS, GATEWAY),
        (KEYS, GATEWAY | {"kind": "ListenerSet"}),
        (KEYS, route("Gateway", "networking.istio.io/v1", servers=[{"tls": {"credentialName": "keys"}}])),
        (KEYS, manifest("Gateway", "web", "networking.istio.io/v1", "other", spec={
            "servers": [{"tls": {"credentialNames": ["keys"]}}],
        })),
        (KEYS, route("DestinationRule", "networking.istio.io/v1", trafficPolicy={"tls": {"credentialName": "keys"}})),
        (KEYS, reading(volume={"csi": {"nodePublishSecretRef": {"name": "keys"}}})),
        (manifest("SecretProviderClass", "keys", "secrets-store.csi.x-k8s.io/v1"), reading(volume={
            "csi": {"volumeAttributes": {"secretProviderClass": "keys"}},
        })),
        (KEYS, release(ingress={"tls": TLS})),
        (SERVICE, route("Ingress", "networking.k8s.io/v1", defaultBackend={"service": {"name": "web"}})),
        (SERVICE, route("HTTPRoute", "gateway.networking.k8s.io/v1", rules=[{"backendRefs": [{"name": "web"}]}])),
        (SERVICE, route("Route", "route.openshift.io/v1", to={"kind": "Service", "name": "web"})),
        (SERVICE, webhooks("web")),
    ],
)  # fmt: skip
def test_an_object_that_is_still_needed_may_go_only_with_its_referrer(deleted, referrer):
    assert outcome([deleted, referrer], [referrer]) == "object-removed"
    assert outcome([deleted, referrer], [renamed(deleted, "other"), referrer]) == HARM
    assert outcome([deleted, referrer], []) == PASS
    assert outcome([annotated(deleted, NO_PRUNING), referrer], [referrer]) == PASS


@pytest.mark.parametrize(
    ("deleted", "referrer"),
    [
        (SETTINGS, reading(volume={"configMap": {"name": "settings", "optional": True}})),
        (SETTINGS, reading(volume=MOUNT, volumeMounts=[])),
        (SETTINGS, reading(volume=MOUNT, replicas=0)),
        (SETTINGS, annotated(reading(volume=MOUNT), {"helm.sh/hook": "test"})),
        (renamed(KEYS, "settings"), reading(volume=MOUNT)),
        (manifest("ConfigMap", "settings", namespace="other"), reading(volume=MOUNT)),
        (KEYS, release(auth={"enabled": False, "existingSecret": "keys"})),
        (KEYS, release(imagePullSecrets=[{"name": "keys"}])),
        (KEYS, release(ingress={"annotations": ISSUED, "tls": TLS})),
        (KEYS, annotated(route("Ingress", "networking.k8s.io/v1", tls=TLS), ISSUED)),
        (KEYS, release(ingress={"annotations": "cert-manager.io/issuer: public\n", "tls": TLS})),
        (KEYS, annotated(GATEWAY, ISSUED)),
        (KEYS, annotated(GATEWAY | {"kind": "ListenerSet"}, ISSUED)),
        (KEYS, kustomization(postBuild={"substituteFrom": [{"kind": "Secret", "name": "keys", "optional": True}]})),
        (KEYS, kustomization(patches=[{"target": {"kind": "Secret", "name": "keys"}}])),
        (KEYS, manifest("ServiceAccount", "web", secrets=[{"name": "keys"}])),
        (KEYS, release(secretKeyRef={"name": "other", "key": "keys"})),
        (SERVICE, route("HTTPRoute", "gateway.networking.k8s.io/v1", rules=[
            {"backendRefs": [{"name": "web", "weight": 0}]},
        ])),
        (SERVICE, webhooks("web", failurePolicy="Ignore")),
    ],
)  # fmt: skip
def test_a_reference_that_needs_nothing_blocks_nothing(deleted, referrer):
    assert outcome([deleted, referrer], [referrer]) == PASS


def test_a_workload_at_zero_needs_its_objects_if_something_scales_it():
    web = reading(volume=MOUNT, replicas=0)
    assert outcome([SETTINGS, web], [web], [autoscaler("web", 0)]) == "object-removed"


@pytest.mark.parametrize(("key", "expected"), [("level", "object-removed"), ("mode", PASS)])
@pytest.mark.parametrize(("old", "new"), [("settings", "settings"), ("settings-7g2h5k9m4t", "settings-8b4c6d2f5g")])
def test_a_deleted_key_blocks_only_those_who_read_it(old, new, key, expected):
    def side(settings, name):
        web = reading(env=[{"name": "A", "valueFrom": {"configMapKeyRef": {"name": name, "key": key}}}])
        return [renamed(settings, name), web]

    assert outcome(side(SETTINGS, old), side(SETTINGS | {"data": {"mode": "slow"}}, new)) == expected


def sealed(*keys):
    return manifest("SealedSecret", "keys", "bitnami.com/v1alpha1", spec={"encryptedData": dict.fromkeys(keys, "Ag")})


def fetched(*keys, **more):
    return external_secret() | {"spec": {"data": [{"secretKey": key} for key in keys], **more}}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (sealed("token"), sealed("other"), "object-removed"),
        (sealed("token", "other"), sealed("token"), PASS),
        (KEYS, fetched("TOKEN"), "object-removed"),
        (KEYS, fetched("token"), PASS),
        (KEYS, fetched(), PASS),
        (KEYS, fetched("TOKEN", dataFrom=[{"extract": {"key": "shop"}}]), PASS),
        (KEYS, fetched("TOKEN", target={"template": {"data": {"token": "{{ .TOKEN }}"}}}), PASS),
    ],
)
def test_a_maker_that_lists_its_keys_must_keep_those_that_are_read(old, new, expected):
    web = reading(env=[{"name": "A", "valueFrom": {"secretKeyRef": {"name": "keys", "key": "token"}}}])
    assert outcome([old, web], [new, web]) == expected


def test_a_reference_must_follow_the_suffix_of_kustomize():
    old, new = (manifest("ConfigMap", f"settings-{end}", data={"a": end}) for end in ("7g2h5k9m4t", "8b4c6d2f5g"))
    before, after = (release(configMap={"name": value["metadata"]["name"]}) for value in (old, new))
    assert outcome([old, before], [new, before]) == HARM
    assert outcome([old, before], [new, after]) == PASS
    assert outcome([SETTINGS, release(configMap={"name": "settings"})], [new, after]) == PASS


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ([KEYS], [external_secret()], PASS),
        ([KEYS], [external_secret(creationPolicy="Merge")], "object-removed"),
        ([KEYS], [manifest("Certificate", "c", "cert-manager.io/v1", spec={"secretName": "keys"})], PASS),
        ([KEYS], [everywhere()], PASS),
        ([KEYS], [everywhere(creationPolicy="Merge")], "object-removed"),
        ([everywhere(name="keys")], [], "object-removed"),
        ([external_secret()], [], "object-removed"),
        ([external_secret(creationPolicy="Orphan")], [], PASS),
        ([external_secret(creationPolicy="CreateOrMerge")], [], PASS),
        ([external_secret(manifest={"kind": "ConfigMap"})], [], PASS),
        ([external_secret(name="keys")], [external_secret(name="other")], HARM),
    ],
)
def test_a_maker_stands_for_its_secret(old, new, expected):
    assert outcome([*old, READS_KEYS], [*new, READS_KEYS]) == expected


def test_an_external_secret_stands_for_the_config_map_that_it_makes():
    web, maker = reading(volume=MOUNT), external_secret(name="settings", manifest={"kind": "ConfigMap"})
    assert outcome([maker, web], [web]) == "object-removed"
    assert outcome([SETTINGS, web], [maker, web]) == PASS


@pytest.mark.parametrize(
    ("annotations", "more", "expected"),
    [
        ({}, {}, PASS),
        ({"helm.sh/hook": "pre-upgrade"}, {}, "object-removed"),
        ({}, {"ttlSecondsAfterFinished": 9}, "object-removed"),
    ],
)
def test_a_complete_job_needs_nothing_unless_a_sync_starts_it_again(annotations, more, expected):
    spec = {"template": reading(volume=MOUNT)["spec"]["template"], **more}
    job = manifest("Job", "migrate", "batch/v1", annotations=annotations, spec=spec)
    done = live(job) | {"status": {"conditions": [{"type": "Complete", "status": "True"}]}}
    assert outcome([SETTINGS, job], [job], [done]) == expected


def test_a_webhook_needs_a_service_that_git_or_the_cluster_has():
    guard, other = renamed(SERVICE, "guard"), live(SERVICE)
    assert outcome([], [webhooks()], [other]) == "object-removed"
    assert outcome([], [webhooks()], [live(guard)]) == outcome([], [webhooks(), guard], [other]) == PASS
    assert outcome([guard], [], [live(guard), live(webhooks())]) == "object-removed"
    assert outcome([guard], [], [live(guard), live(webhooks(groups=["acme.io"], resources=["*"]))]) == PASS
    assert outcome([guard, webhooks()], [], [live(guard), live(webhooks())]) == PASS


@pytest.mark.parametrize(
    ("claim", "expected"),
    [
        (bound_claim("data"), "data-deleted"),
        (bound_claim("data")[:1], "data-deleted"),
        (bound_claim("data", "Retain"), PASS),
        (bound_claim("data", annotations=ARGO_SPARES), PASS),
        (bound_claim("data", annotations=HELM_KEEPS | OF_HELM), PASS),
        (bound_claim("data", annotations=HELM_KEEPS), "data-deleted"),
        (bound_claim("data", ownerReferences=[{"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "1"}]), PASS),
    ],
)
def test_a_deleted_claim_blocks_if_its_data_goes(claim, expected):
    assert outcome([in_git(claim[0])], [], claim) == expected


def test_a_volume_is_not_retained_if_the_same_sync_changes_its_policy():
    claim, volume = bound_claim("data", "Retain")
    old = [in_git(claim), in_git(volume)]
    assert outcome(old, [in_git(bound_claim("data")[1])], [claim, volume]) == "data-deleted"
    assert outcome(old, [in_git(volume)], [claim, volume]) == PASS


def test_no_exemption_of_a_claim_outlives_its_namespace_or_its_release():
    claim = bound_claim("data", annotations=ARGO_SPARES)
    assert outcome([NAMESPACE], [], claim) == "data-deleted"
    assert outcome([annotated(NAMESPACE, ARGO_SPARES)], [], claim) == PASS
    assert outcome([], [], claim, [ObjectEdit("", in_git(claim[0]), None)]) == "data-deleted"


@pytest.mark.parametrize(
    ("volume", "expected"),
    [
        ({"persistentVolumeClaim": {"claimName": "data"}}, HARM),
        ({"persistentVolumeClaim": {"claimName": "empty"}}, HARM),
        ({"persistentVolumeClaim": {"claimName": "copy"}}, "data-deleted"),
        ({"emptyDir": {}}, "data-deleted"),
    ],
)
def test_a_deleted_claim_is_harm_if_its_workload_would_go_on_without_the_data(volume, expected):
    web, claim = reading(volume={"persistentVolumeClaim": {"claimName": "data"}}), bound_claim("data")
    cluster = [live(web), *claim, *bound_claim("copy")]
    assert outcome([web, in_git(claim[0])], [reading(volume=volume)], cluster) == expected


@pytest.mark.parametrize(
    ("policy", "replicas", "expected"),
    [
        ({"whenDeleted": "Delete"}, None, "data-deleted"),
        ({"whenScaled": "Delete"}, None, PASS),
        ({"whenScaled": "Delete"}, 1, "data-deleted"),
        ({"whenScaled": "Delete"}, 3, PASS),
        ({"whenDeleted": "Delete"}, 1, PASS),
    ],
)
def test_the_claims_of_a_stateful_set_follow_its_retention_policy(policy, replicas, expected):
    db = workload("StatefulSet", "db", 2)
    db["spec"] |= {
        "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        "persistentVolumeClaimRetentionPolicy": policy,
    }
    new = [] if replicas is None else [in_git(db) | {"spec": db["spec"] | {"replicas": replicas}}]
    assert outcome([in_git(db)], new, [db, *bound_claim("data-db-0"), *bound_claim("data-db-1")]) == expected


def holding(operation, *fields):
    return {"operation": operation, "fieldsV1": {"f:spec": {f"f:{field}": {} for field in fields}}}


def last_applied(**spec):
    return {"kubectl.kubernetes.io/last-applied-configuration": json.dumps({"spec": {"selector": {}, **spec}})}


@pytest.mark.parametrize(
    ("metadata", "expected"),
    [
        ({}, "replicas-dropped"),
        ({"managedFields": [holding("Apply", "selector"), holding("Update", "replicas")]}, PASS),
        ({"managedFields": [holding("Apply", "selector", "replicas")]}, "replicas-dropped"),
        ({"managedFields": [holding("Update", "selector"), holding("Update", "replicas")]}, "replicas-dropped"),
        ({"annotations": last_applied(replicas=6)}, "replicas-dropped"),
        ({"annotations": last_applied()}, PASS),
        ({"annotations": last_applied() | OF_HELM}, "replicas-dropped"),
    ],
)
def test_dropped_replicas_pass_only_if_the_cluster_shows_that_the_apply_keeps_them(metadata, expected):
    web = workload("Deployment", "web", 12)
    old, new = in_git(web), in_git(web)
    del new["spec"]["replicas"]
    web["metadata"] |= metadata
    # A snapshot is redacted again when it is read.
    assert outcome([old], [new], [redact(web), autoscaler("web", 12)]) == expected


@pytest.mark.parametrize(("annotations", "expected"), [({}, "data-deleted"), (last_applied(), PASS)])
def test_a_stateful_set_that_drops_its_replicas_is_scaled_down_to_one(annotations, expected):
    db = workload("StatefulSet", "db", 2)
    db["spec"] |= {
        "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"},
    }
    old, new = in_git(db), in_git(db)
    del new["spec"]["replicas"]
    assert outcome([old], [new], [annotated(db, annotations), *bound_claim("data-db-1")]) == expected


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"prune": True}, "pruned-in-passing"),
        ({"prune": False}, PASS),
        ({"prune": True, "deletionPolicy": "Orphan"}, PASS),
        ({"prune": False, "deletionPolicy": "Delete"}, "pruned-in-passing"),
    ],
)
def test_a_renamed_kustomization_must_not_prune(spec, expected):
    def built(name):
        web = reading()
        web["metadata"]["labels"] = {
            "kustomize.toolkit.fluxcd.io/name": name,
            "kustomize.toolkit.fluxcd.io/namespace": "flux",
        }
        return [manifest("Kustomization", name, "kustomize.toolkit.fluxcd.io/v1", "flux", spec=spec), web]

    assert outcome(built("old"), built("new")) == expected
    assert outcome(built("old"), []) == PASS


def test_a_scaled_object_replaces_an_hpa_only_where_keda_shows():
    hpa, keda = autoscaler("web", 2), workload("Deployment", "keda-operator", 1)
    old, new = [in_git(hpa)], [in_git(stored("ScaledObject", "web", {"scaleTargetRef": {"name": "web"}}))]
    assert outcome(old, new, [hpa]) == "controller-absent"
    assert outcome(old, new, [hpa, keda]) == outcome(old, [*new, renamed(release(), "keda")], [hpa]) == PASS


def recording(*names, name="rules"):
    groups = [{"name": "web", "rules": [{"record": record, "expr": "1"} for record in names]}]
    return manifest("PrometheusRule", name, "monitoring.coreos.com/v1", "monitoring", spec={"groups": groups})


@pytest.mark.parametrize("kind", ["ScaledObject", "ScaledJob"])
@pytest.mark.parametrize(
    ("new", "expected"),
    [
        ([], "object-removed"),
        ([recording("shop")], "object-removed"),
        ([recording("web:requests:rate5m", "shop")], HARM),
        ([recording("web:requests")], PASS),
        ([recording("web:requests", name="moved")], PASS),
    ],
)
def test_a_trigger_needs_the_recording_rules_of_its_query(kind, new, expected):
    trigger = {"type": "prometheus", "metadata": {"query": 'sum(web:requests{namespace="shop"})'}}
    jobs = {"jobTargetRef": {"template": reading()["spec"]["template"]}} if kind == "ScaledJob" else {}
    scaler = manifest(kind, "web", "keda.sh/v1alpha1", spec={"triggers": [trigger], **jobs})
    assert outcome([recording("web:requests", "shop"), scaler], [*new, scaler]) == expected


def test_a_deleted_definition_takes_its_objects_with_it():
    spec = {"group": "postgresql.cnpg.io", "names": {"kind": "Cluster"}}
    definition = manifest(
        "CustomResourceDefinition", "clusters.postgresql.cnpg.io", "apiextensions.k8s.io/v1", "", spec=spec
    )
    orders = manifest("Cluster", "orders", "postgresql.cnpg.io/v1")
    owner = {"apiVersion": orders["apiVersion"], "kind": "Cluster", "name": "orders", "uid": "1"}
    cluster = bound_claim("orders-1", ownerReferences=[owner])
    assert outcome([definition, orders], [orders]) == outcome([definition], [], cluster) == "object-removed"
    assert outcome([definition, orders], [], cluster) == PASS
    pooler = workload("Deployment", "pooler", 1)
    pooler["metadata"]["ownerReferences"] = [owner]
    assert outcome([definition], [], [pooler]) == "object-removed"
    assert outcome([definition, NAMESPACE], [], [pooler]) == PASS
    spared = annotated(definition, ARGO_SPARES)
    assert outcome([spared], [], cluster) == outcome([spared], [], [*cluster, live(spared)]) == PASS
    assert outcome([annotated(definition, NO_PRUNING)], [], cluster) == "object-removed"
    assert outcome([definition], [manifest("Cluster", "fleet", "cluster.x-k8s.io/v1beta2")]) == PASS


@pytest.mark.parametrize(
    ("options", "spec", "expected"),
    [
        ("Force=true", {"accessModes": ["ReadWriteMany"]}, "data-deleted"),
        ("Force=true", {"resources": {"requests": {"storage": "512Mi"}}}, "data-deleted"),
        ("Force=true", {"resources": {"requests": {"storage": "2Gi"}}}, PASS),
        ("Force=true,Replace=true", {"resources": {"requests": {"storage": "2Gi"}}}, "data-deleted"),
    ],
)
def test_a_forced_claim_loses_its_data_if_it_is_created_again(options, spec, expected):
    cluster = bound_claim("data")
    old = in_git(cluster[0])
    new = annotated(old, {"argocd.argoproj.io/sync-options": options}) | {"spec": old["spec"] | spec}
    assert outcome([old], [new], cluster) == expected


@pytest.mark.parametrize(("when_deleted", "expected"), [("Delete", "data-deleted"), ("Retain", PASS)])
def test_a_forced_stateful_set_drops_its_claims_by_its_retention_policy(when_deleted, expected):
    db = workload("StatefulSet", "db", 1)
    db["spec"] |= {
        "serviceName": "db",
        "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": when_deleted},
    }
    old = annotated(in_git(db), {"kustomize.toolkit.fluxcd.io/force": "enabled"})
    cluster = [db, *bound_claim("data-db-0")]
    assert outcome([old], [old | {"spec": db["spec"] | {"serviceName": "other"}}], cluster) == expected
    assert outcome([old], [old | {"spec": db["spec"] | {"replicas": 2}}], cluster) == PASS
