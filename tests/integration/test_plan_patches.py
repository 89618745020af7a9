"""What plan simulates for --set and --patch is what kubectl and Kustomize make of the real objects."""

import json
import shlex
import subprocess
from contextlib import closing, suppress

import pytest
import yaml

from integration.control_plane import ControlPlane
from integration.kube_api import path_of, sure
from integration.kubectl import Kubectl, KubectlError
from stowplan_autoscaling.cosim.edits.setters import set_key
from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields
from stowplan_autoscaling.drills import Settings
from stowplan_operator.planning import drill
from stowplan_operator.planning.proposal.overrides.assignments import alternatives_of
from stowplan_operator.planning.proposal.overrides.merging import strategically_merged
from support import undo_trials
from support.drill_clusters import Cluster
from support.edits import POD, built_in, custom, proposed
from support.programs import program
from support.sweeps import sampled
from support.tuning import kustomized

pytestmark = pytest.mark.rig

OBJECTS = [*built_in("default"), *custom("default")]
BEHAVIOR_DEFAULTS = {"stabilizationWindowSeconds", "selectPolicy", "type", "value", "periodSeconds"}


def definition(value):
    group, version = value["apiVersion"].split("/")
    plural = f"{value['kind'].lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced" if "namespace" in value["metadata"] else "Cluster",
            "names": {"kind": value["kind"], "plural": plural},
            "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
        },
    }


@pytest.fixture(scope="module")
def plane(rig, tmp_path_factory):
    """A control plane of its own, since other tests must not meet these custom resources."""
    with ControlPlane(rig, tmp_path_factory.mktemp("patches"), components=()) as made:
        yield made


@pytest.fixture(scope="module")
def kubectl(plane):
    return Kubectl(plane)


@pytest.fixture
def api(plane):
    """A client that sets up and reads the objects of a trial, since each start of kubectl takes a tenth of a second."""
    with closing(plane.api) as client:
        yield client


@pytest.fixture(scope="module")
def live(kubectl):
    kubectl("create", "-f", "-", stdin=yaml.safe_dump_all(map(definition, custom())))
    kubectl("wait", "--for=condition=Established", "crd", "--all")
    return json.loads(kubectl("apply", "-f", "-", "-o", "json", stdin=yaml.safe_dump_all(OBJECTS)))["items"]


def edited(objects, arguments):
    """Return the one object that the arguments name, edited without any redaction."""
    assignments = alternatives_of(arguments)[0].assignments
    target = assignments[0].target
    value = next(one for one in objects if (one["kind"], one["metadata"]["name"]) == (target.kind, target.name))
    value = json.loads(json.dumps(value))
    for assignment in assignments:
        set_key(value, assignment.key, assignment.value)
    return value


@pytest.mark.parametrize(
    "arguments",
    [
        ["deploy/web:memoryLimit@proxy=1Gi", "deploy/web:replicas=4", f"deploy/web:{POD}.tolerations[0].key=b"],
        ["deploy/web:cpu@app=null", "deploy/web:spec.template.metadata.annotations.karpenter.sh/do-not-disrupt=null"],
        [f"deploy/web:{POD}.topologySpreadConstraints[0].whenUnsatisfiable=ScheduleAnyway"],
        [f"deploy/web:{POD}.containers[proxy]=null"],
        ["hpa/web:target@cpu=70", "hpa/web:min=2"],
        ["pdb/web:maxUnavailable=1", "pdb/web:selector.matchLabels.tier=front"],
        ["quota/team:hard.requests.cpu=20"],
        ["nodepool/default:instanceTypes=m5.large", "nodepool/default:consolidateAfter=5m"],
        ["so/canary:target=7"],
        ["ro/canary:memory=1Gi"],
    ],
    ids=lambda arguments: arguments[0],
)
def test_kubectl_and_kustomize_apply_the_patch_and_keep_what_was_redacted(kubectl, live, tmp_path, arguments):
    proposed(live, sets=arguments)[0].write_patches(str(tmp_path))
    (file,) = (tmp_path / "patches/proposed").glob("*_*.yaml")
    command = shlex.split(file.read_text().splitlines()[0].removeprefix("# kubectl ").removesuffix("--context CONTEXT"))
    patched = json.loads(kubectl(*command[:-1], str(file), "--dry-run=server", "-o", "json"))
    assert [leaf.shown for leaf in changed_fields(edited(live, arguments), patched)] == []
    built = kustomized(tmp_path / "overlay", OBJECTS, "../patches/proposed")
    own = built[patched["kind"], patched["metadata"]["name"]]
    assert [leaf.shown for leaf in changed_fields(edited(OBJECTS, arguments), own)] == []


@pytest.mark.parametrize(
    "pod",
    [
        {"containers": [{"name": "proxy", "resources": {"requests": {"cpu": "1"}}}], "tolerations": [{"key": "b"}]},
        {"containers": [{"name": "new", "image": "new"}, {"name": "proxy", "$patch": "delete"}]},
        {"containers": [{"name": "app", "args": None, "ports": [{"containerPort": 81}]}]},
        {"containers": [{"name": "app", "resources": {"$patch": "replace", "requests": {"memory": "1Gi"}}}]},
        {"containers": [{"name": "only", "image": "only"}, {"$patch": "replace"}]},
        {"topologySpreadConstraints": [{"topologyKey": "zone", "maxSkew": 3}]},
    ],
)
def test_a_strategic_merge_equals_that_of_the_api_server(kubectl, live, pod):
    patch = {"spec": {"template": {"spec": pod}, "strategy": {"$retainKeys": ["type"], "type": "Recreate"}}}
    real = json.loads(kubectl("patch", "deploy/web", "-p", json.dumps(patch), "--dry-run=server", "-o", "json"))
    assert [leaf.shown for leaf in changed_fields(strategically_merged(live[0], patch), real)] == []


def run_commands(kubectl, folder):
    """Run the command in the first line of each patch."""
    for file in sorted(folder.glob("*_*.yaml")):
        words = shlex.split(
            file.read_text().splitlines()[0].removeprefix("# kubectl ").removesuffix("--context CONTEXT")
        )
        kubectl(*(str(file) if word == file.name else word for word in words))


def listed(kubectl, namespace):
    return json.loads(kubectl("get", "deploy,hpa,pdb,quota,rollouts,scaledobjects", "-n", namespace, "-o", "json"))[
        "items"
    ]


def differences(before, after):
    return [leaf.shown for old, new in zip(before, after, strict=True) for leaf in changed_fields(old, new)]


def test_the_undo_restores_the_objects_and_knows_whether_its_change_is_there(kubectl, live, tmp_path):
    """The server respells quantities and fills in defaults, and the objects have annotations that snapshots lack."""
    objects = [*built_in("undo"), *custom("undo")[1:]]
    for workload in (objects[1], objects[-1]):
        workload["spec"]["template"]["metadata"]["annotations"] = {"example.com/private": "hunter2"}
    kubectl("create", "namespace", "undo")
    kubectl("create", "-f", "-", stdin=yaml.safe_dump_all(objects))
    pinned = "spec.template.metadata.annotations.karpenter.sh/do-not-disrupt"
    sets = [
        *("deploy/web:cpu@proxy=0.25", "deploy/web:memoryLimit@app=8192Mi", f"deploy/web:{pinned}=null"),
        f"deploy/web:{POD}.topologySpreadConstraints[0].maxSkew=3",
        *(f"deploy/api:{pinned}=true", "deploy/api:replicas=4", f"deploy/api:{POD}.schedulerName=pack"),
        *("hpa/web:target@cpu=70", "hpa/web:spec.behavior.scaleDown.stabilizationWindowSeconds=60"),
        *("pdb/web:maxUnavailable=null", "pdb/web:spec.minAvailable=1", "quota/team:hard.requests.cpu=20000m"),
        *("so/canary:target=7", "ro/canary:memoryLimit=8Gi", f"ro/canary:{pinned}=true"),
    ]
    before, undo = listed(kubectl, "undo"), tmp_path / "undo/proposed"
    proposed(before, sets=sets)[0].write_patches(str(tmp_path))
    assert not any("hunter2" in file.read_text() for file in undo.iterdir())

    run_commands(kubectl, tmp_path / "patches/proposed")
    report = proposed(listed(kubectl, "undo"), patches=[str(undo)])[0].undone
    assert (report.never_applied, report.changed_since, report.by_hand, report.undone) == ((), (), (), len(sets))

    run_commands(kubectl, undo)
    after = listed(kubectl, "undo")
    # The server has filled in the rest of the HPA's behavior, of which the undo removes only its own key.
    assert {name.rpartition(".")[2] for name in differences(before, after)} <= BEHAVIOR_DEFAULTS
    assert "stabilizationWindowSeconds" not in after[2]["spec"]["behavior"]["scaleDown"]
    assert len(proposed(after, patches=[str(undo)])[0].undone.never_applied) == len(sets)

    changed = kustomized(tmp_path / "changed", objects, "../patches/proposed")
    restored = kustomized(tmp_path / "restored", list(changed.values()), "../undo/proposed")
    assert differences(objects, [restored[value["kind"], value["metadata"]["name"]] for value in objects]) == []


def test_what_the_server_fills_in_is_no_edit_of_an_added_object(kubectl, tmp_path):
    web, _, *others = built_in("added")
    box = {
        "name": "app",
        "image": "app",
        "readinessProbe": {"httpGet": {"port": 80}},
        "resources": {"limits": {"cpu": 1}},
    }
    pod = {"containers": [box], "serviceAccountName": "app", "volumes": [{"name": "a", "secret": {"secretName": "a"}}]}
    pods = {"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": pod}}
    job = {"template": {"spec": {**pod, "restartPolicy": "Never"}}}
    specs = {
        ("apps/v1", "DaemonSet"): pods,
        ("apps/v1", "StatefulSet"): pods,
        ("batch/v1", "Job"): job,
        ("batch/v1", "CronJob"): {"schedule": "@daily", "jobTemplate": {"spec": job}},
        ("v1", "Service"): {"type": "NodePort", "selector": {"a": "b"}, "ports": [{"port": 80}]},
        ("v1", "LimitRange"): {"limits": [{"type": "Container", "max": {"cpu": "2"}}]},
    }
    metadata = {"name": "new", "namespace": "added"}
    added = [
        {"apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec} for (api, kind), spec in specs.items()
    ]
    added += [web, *others]
    (file := tmp_path / "new.yaml").write_text(yaml.safe_dump_all(added))
    snapshot = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "stowplan-snapshot"}}
    undo = undo_trials.write_manifest_undo([snapshot | {"data": {"takenAt": "2026-01-04T12:00:00Z"}}], file)
    kubectl("create", "namespace", "added")
    served = json.loads(kubectl("apply", "-f", str(file), "-o", "json"))["items"]
    report = proposed(served, patches=[str(undo)])[0].undone
    assert (report.changed_since, report.conflicts, len(report.deletions)) == ((), (), len(added))


def test_the_fixes_of_drills_are_applied_and_undone(kubectl, tmp_path):
    """They add a PodDisruptionBudget, which the undo deletes."""
    cluster = Cluster().deployment("web", 1)
    drill(cluster.write(tmp_path), str(tmp_path / "out"), settings=Settings(kinds=["zone", "upgrade"]))
    manifest = cluster.of("Deployment")[0] | {"metadata": {"name": "web", "namespace": "shop"}}
    kubectl("create", "namespace", "shop")
    kubectl("create", "-f", "-", stdin=json.dumps(manifest))

    def present():
        return json.loads(kubectl("get", "deploy,pdb", "-n", "shop", "-o", "json"))["items"]

    before = present()
    run_commands(kubectl, tmp_path / "out/patches")
    report = proposed(present(), patches=[str(tmp_path / "out/undo")])[0].undone
    assert (report.undone, report.edits) == (3, 3)
    run_commands(kubectl, tmp_path / "out/undo")
    assert differences(before, present()) == []

    changed = kustomized(tmp_path / "changed", [manifest], "../out/patches")
    assert ("PodDisruptionBudget", "web") in changed
    restored = kustomized(tmp_path / "restored", list(changed.values()), "../out/undo")
    assert differences([manifest], restored.values()) == []


def built(folder, value, undo):
    """Return the object as Kustomize builds it with an undo, or None if it builds nothing."""
    folder.mkdir()
    (folder / "object.yaml").write_text(yaml.safe_dump(value))
    kustomization = {"resources": ["object.yaml"], "components": [f"../{undo.relative_to(folder.parent)}"]}
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    done = subprocess.run([program("kustomize"), "build", folder], capture_output=True, text=True, check=False)
    assert done.returncode == 0 or "testing value" in done.stderr or "test operation" in done.stderr, done.stderr
    return yaml.safe_load(done.stdout)


def read_object(api, manifest):
    """Return the stored object as `kubectl get` prints it, without its managed fields."""
    found = sure(api.read(manifest))
    del found["metadata"]["managedFields"]
    return found


def replace_object(api, manifest):
    """Do what `kubectl replace` does, which refuses unknown fields, and return the stored object."""
    version = read_object(api, manifest)["metadata"]["resourceVersion"]
    body = manifest | {"metadata": manifest["metadata"] | {"resourceVersion": version}}
    sure(api.request("PUT", f"{path_of(manifest)}?fieldValidation=Strict", body))
    return read_object(api, manifest)


WITH_DEFAULTS = undo_trials.Trial("deploy/api", undo_trials.DEFAULTED, undo_trials.Put("spec.minReadySeconds", 5))


@pytest.mark.parametrize("trial", [WITH_DEFAULTS, *map(undo_trials.drawn, range(sampled(72)))])
def test_a_later_edit_survives_the_undo_with_the_real_programs(kubectl, api, live, tmp_path, trial):
    manifest = trial.manifest("default")

    def after_undo():
        with suppress(KubectlError):
            run_commands(kubectl, undo)
        return read_object(api, manifest)

    changed = trial.changed(manifest)
    try:
        expected = replace_object(api, trial.edited(manifest))
        before = replace_object(api, manifest)
        undo = trial.write_undo(before, manifest, tmp_path)
        assert proposed([replace_object(api, changed)], patches=[str(undo)])[0].undone.conflicts == ()
        assert undo_trials.differences(before, after_undo()) == []

        later = replace_object(api, trial.edited(changed))
        conflicts = proposed([later], patches=[str(undo)])[0].undone.conflicts
        result = after_undo()
    finally:
        replace_object(api, manifest)
    if result["metadata"]["resourceVersion"] == later["metadata"]["resourceVersion"]:
        assert conflicts
    else:
        assert undo_trials.differences(expected, result) == []

    assert undo_trials.differences(manifest, built(tmp_path / "at-once", changed, undo)) == []
    if result := built(tmp_path / "later", trial.edited(changed), undo):
        assert undo_trials.differences(trial.edited(manifest), result) == []


@pytest.mark.parametrize("seed", range(sampled(96)))
def test_the_real_programs_agree_on_a_change_and_on_its_undo(kubectl, api, live, tmp_path, seed):
    """Kustomize gets the manifest, which lacks the defaults of the object that the patches were written for."""
    trial = undo_trials.drawn_change(seed)
    manifest = trial.manifest("default")

    def after(folder):
        run_commands(kubectl, folder)
        return read_object(api, manifest)

    expected = replace_object(api, trial.changed(manifest))
    before = replace_object(api, manifest)
    patches, undo = trial.write_patches(before, tmp_path), tmp_path / "undo/proposed"
    assert undo_trials.differences(expected, after(patches)) == []
    changed = built(tmp_path / "changed", manifest, patches)
    assert undo_trials.differences(trial.changed(manifest), changed) == []
    if any(undo.glob("*_*.yaml")):
        assert undo_trials.differences(before, after(undo)) == []
        restored = built(tmp_path / "restored", changed, undo)
        assert undo_trials.differences(before, replace_object(api, restored)) == []
