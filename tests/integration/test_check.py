"""`stowplan check` against the real API server and a real Prometheus."""

import json
import shlex
import signal
import subprocess
import sys
import time
from contextlib import closing
from xml.etree.ElementTree import parse

import pytest
import yaml

from integration.accounts import kubeconfig_of
from integration.control_plane import ControlPlane
from integration.kube_api import sure
from stowplan_operator.api.call import Reply
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import load_connection
from stowplan_operator.cli.scaling_tests.cluster import MANAGER, ChangeError
from stowplan_operator.cli.scaling_tests.diagnosis import diagnose
from stowplan_operator.cli.scaling_tests.dry_run import check_changes
from stowplan_operator.cli.scaling_tests.ownership import MARK, Run
from stowplan_operator.cli.scaling_tests.spec import ScalingTest
from support.commands import invoke
from support.processes import CLI, environment
from support.prometheus import free_port, serving

pytestmark = [pytest.mark.rig, pytest.mark.slow]

TRUE = {"query": "vector(-1)", "equals": -1}
FALSE = {"name": "two", "query": "1", "equals": 2, "within": "0s"}


def config_map(name, **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}, "data": data}


@pytest.fixture(scope="module")
def cluster(rig, tmp_path_factory):
    folder = tmp_path_factory.mktemp("check")
    with (
        serving(None, folder / "prometheus") as url,
        ControlPlane(rig, folder / "plane", components=()) as plane,
        closing(plane.api) as api,
    ):
        yield plane, api, url


@pytest.fixture
def write_test(cluster, tmp_path):
    """Return a function that writes a test, and returns the arguments that run it from that folder."""
    plane, _, url = cluster

    def write(steps, **spec):
        spec["steps"] = [{"name": f"s{number}", **step} for number, step in enumerate(steps)]
        test = {"apiVersion": "stowplan.io/v1alpha1", "kind": "ScalingTest", "metadata": {"name": "t"}, "spec": spec}
        (tmp_path / "test.yaml").write_text(yaml.safe_dump(test))
        source = ["--kubeconfig", plane.kubeconfig, "--prometheus-url", url]
        return ["check", "-f", "test.yaml", *source, "--junit", "junit.xml"]

    return write


@pytest.fixture
def check_here(write_test, tmp_path, monkeypatch):
    """Return a function that runs a test in this process, asserts its exit code, and returns its output."""
    monkeypatch.chdir(tmp_path)

    def run(steps, *arguments, code):
        return invoke(*write_test(steps), *arguments, code=code).output

    return run


@pytest.fixture
def check(write_test, tmp_path):
    def start(steps, *arguments, **spec):
        command = [sys.executable, "-c", CLI, *write_test(steps, **spec), *arguments]
        return subprocess.Popen(
            command, cwd=tmp_path, env=environment(), text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )

    return start


def ended(process):
    output, _ = process.communicate(timeout=120)
    return process.returncode, output


@pytest.mark.smoke("check")
def test_changes_are_made_and_only_what_the_test_created_is_deleted(cluster, check, tmp_path):
    api = cluster[1]
    sure(api.create(config_map("theirs", rate="1", other="x")))
    sure(api.create(config_map("old")))
    steps = [
        {"apply": [config_map("ours", rate="1")], "patch": [config_map("theirs", rate="9")], "expect": [TRUE]},
        {"apply": [config_map("ours", rate="2")], "delete": [config_map("old"), config_map("never")]},
    ]
    code, output = ended(check(steps, cleanup={"patch": [config_map("theirs", other="restored")]}))
    assert code == 0, output
    assert sure(api.read(config_map("theirs")))["data"] == {"rate": "9", "other": "restored"}
    assert [api.read(config_map(name)).code for name in ("ours", "old")] == [404, 404]
    assert parse(tmp_path / "junit.xml").getroot().get("tests") == "1"


def test_a_failed_expectation_is_exit_code_1_and_keep_leaves_the_objects(cluster, check, tmp_path):
    code, output = ended(check([{"apply": [config_map("kept")], "expect": [TRUE, FALSE]}], "--keep"))
    assert code == 1, output
    assert "expected exactly 2, got 1" in output, output
    assert "Pending pods in default: none" in output, output
    assert "1 passed, 1 failed" in output, output
    assert [case.get("name") for case in parse(tmp_path / "junit.xml").iterfind(".//testcase[failure]")] == ["two"]
    assert cluster[1].read(config_map("kept")).code == 200


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"apply": [config_map("managed", rate="2")]}, "use patch for objects that others manage"),
        ({"apply": [{**config_map("x"), "apiVersion": "keda.sh/v1alpha1"}]}, "is its CRD installed"),
        ({"patch": [{**config_map("managed"), "dta": {}}]}, 'unknown field "dta"'),
    ],
)
def test_a_refused_change_is_named(cluster, check_here, change, message):
    cluster[1].create(config_map("managed", rate="1"))
    output = check_here([{**change, "expect": [TRUE]}], code=1)
    assert message in output, output
    assert sure(cluster[1].read(config_map("managed")))["data"] == {"rate": "1"}


@pytest.mark.parametrize(
    ("query", "arguments", "code", "message"),
    [
        ("sum(up", (), 2, "spec.steps[1].expect[0].query"),
        ('"text"', (), 2, "must return a scalar or an instant vector"),
        ("vector(3)", ("--dry-run",), 0, "now 3"),
        ("up", ("--prometheus-url", "DOWN"), 1, "cannot be reached"),
        ("up", ("--junit", "absent/junit.xml"), 2, "--junit"),
    ],
)
def test_nothing_is_changed_unless_every_query_works(cluster, check_here, query, arguments, code, message):
    arguments = [f"http://127.0.0.1:{free_port()}" if each == "DOWN" else each for each in arguments]
    steps = [{"apply": [config_map("early")]}, {"expect": [{"query": query}]}]
    output = check_here(steps, "--keep", *arguments, code=code)
    assert message in output, output
    assert "--no-prometheus" not in output, output
    assert cluster[1].read(config_map("early")).code == 404


def test_ctrl_c_cleans_up(cluster, check, tmp_path):
    process = check([{"apply": [config_map("load")], "expect": [TRUE]}, {"expect": [{**FALSE, "within": "5m"}]}])
    next(line for line in process.stdout if "passed" in line)
    process.send_signal(signal.SIGINT)
    assert ended(process)[0] == 130
    assert cluster[1].read(config_map("load")).code == 404
    assert parse(tmp_path / "junit.xml").getroot().get("skipped") == "1"


def named(kind, name, api_version="v1", namespace="default", **parts):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, **parts}


def hpa(namespace="default", **spec):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    return named("HorizontalPodAutoscaler", "web", "autoscaling/v2", namespace, spec={"scaleTargetRef": target, **spec})


def scaling_test(*steps, **cleanup):
    spec = {"steps": [{"name": "s", "expect": [TRUE], **step} for step in steps], "cleanup": cleanup}
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "ScalingTest", "metadata": {"name": "t"}}
    return ScalingTest.model_validate({**head, "spec": spec})


def test_a_dry_run_refuses_mistakes_and_only_warns_of_what_needs_an_earlier_step(cluster):
    plane, api, _ = cluster
    frozen = {**config_map("frozen", rate="1"), "immutable": True}
    sure(api.create(frozen))
    created = {"apply": [hpa(maxReplicas=3)]}
    crd = named("CustomResourceDefinition", "loads.example.com", "apiextensions.k8s.io/v1", "")
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"kind": "Load", "plural": "loads"}
    crd["spec"] = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    load, namespace = named("Load", "a", "example.com/v1"), named("Namespace", "new", namespace="")
    refused, warned = [True], [False]
    for steps, expected in [
        ([created, {"patch": [hpa(maxReplicas=9)]}, {"patch": [hpa(minReplicas=5)]}], []),
        ([created, {"patch": [hpa(minReplicas=None, behavior=None)]}], []),
        ([{"apply": [hpa(maxReplica=3)]}], refused),
        ([created, {"patch": [hpa(maxReplica=9)]}], refused),
        ([created, {"patch": [named("Deployment", "wbe", "apps/v1")]}], refused),
        ([created, {"patch": [named("Pod", "web-0")]}], warned),
        ([{"delete": [frozen]}, {"patch": [frozen]}], refused),
        ([{"delete": [frozen]}, {"apply": [config_map("frozen", rate="2")]}], warned),
        ([{"apply": [hpa("new", maxReplicas=3)]}], refused),
        ([{"apply": [namespace, hpa("new", maxReplicas=3)]}], []),
        ([{"apply": [namespace, hpa("new", minReplicas=5, maxReplicas=3)]}], refused),
        ([{"apply": [namespace, hpa("new", maxReplicas=3)], "patch": [hpa("new", minReplicas=5)]}], refused),
        ([{"apply": [namespace, named("ConfigMap", "frozen", namespace="new", data={"rate": "2"})]}], []),
        ([{"apply": [namespace, hpa("new", maxReplica=3)]}], refused),
        ([{"apply": [namespace], "patch": [named("ServiceAccount", "default", namespace="new")]}], warned),
        ([{"apply": [named("ConfigMap", "webhook", data={"no spaces": "1"})]}], refused),
        ([{"apply": [load]}], refused),
        ([{"apply": [crd]}, {"apply": [load]}], warned),
    ]:
        objections = check_changes(scaling_test(*steps), load_connection(plane.kubeconfig))
        assert [objection.is_certain for objection in objections] == expected, (steps, objections)
    assert (api.read(hpa()).code, api.read(frozen).code) == (404, 200)


def test_a_failed_test_names_pending_pods_hpas_and_new_warnings(cluster):
    plane, api, _ = cluster
    spec = {"nodeSelector": {"pool": "bacth"}, "containers": [{"name": "main", "image": "pause"}]}
    about = {"involvedObject": {"kind": "Pod", "name": "a", "namespace": "shop"}, "type": "Warning", "message": "no"}
    for item in (
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        named("ServiceAccount", "default", namespace="shop"),
        *(named("Pod", name, namespace="shop", spec=spec) for name in "ab"),
        hpa("shop", maxReplicas=3),
        named("Event", "new", namespace="shop", reason="FailedScheduling", **about),
        named("Event", "old", namespace="shop", reason="Earlier", lastTimestamp="2020-01-01T00:00:00Z", **about),
    ):
        sure(api.create(item))
    lines = diagnose(scaling_test({"patch": [hpa("shop")]}), load_connection(plane.kubeconfig), time.time())
    assert lines[lines.index("Pending pods in shop:") + 1 :] == [
        "  a and 1 more: nodeSelector pool=bacth: not yet tried by default-scheduler",
        "HPAs in shop:",
        "  web: replicas 0, desired 0, maximum 3",
        "Warning Events in shop:",
        "  Pod a: FailedScheduling: no",
    ]


def test_an_account_without_rights_gets_only_warnings(cluster, tmp_path):
    plane, api, _ = cluster
    sure(api.create(named("ServiceAccount", "nobody")))
    connection = load_connection(kubeconfig_of(plane, "nobody", "default", tmp_path))
    test = scaling_test({"apply": [hpa(maxReplicas=3)], "patch": [config_map("absent")]})
    assert [objection.is_certain for objection in check_changes(test, connection)] == [False, False]
    assert ["forbidden" in line for line in diagnose(test, connection, time.time())] == [True] * 3


@pytest.fixture
def warnings():
    return []


@pytest.fixture
def started(cluster, warnings):
    """Return a function that makes the changes of some steps, and returns the run before its cleanup."""

    def start(*steps, keep=False, kubeconfig=cluster[0].kubeconfig, **cleanup):
        test = scaling_test(*steps, **cleanup)
        run = Run(test, load_connection(kubeconfig), warnings.append, keep=keep)
        assert run.prepare() == {}
        for step in test.spec.steps:
            run.change(step)
        return run

    return start


def test_an_object_of_others_survives_two_runs_and_its_owner_can_apply_it_again(cluster, started, warnings, tmp_path):
    plane, api, _ = cluster
    theirs, faster = config_map("owned", rate="1"), config_map("owned", rate="2")

    def apply_as_owner(item):
        (tmp_path / "item.yaml").write_text(yaml.safe_dump(item))
        done = plane.kubectl("apply", "--server-side", "--field-manager=helm", "-f", str(tmp_path / "item.yaml"))
        assert done.returncode == 0, done.stderr

    for steps, cleanup, said in [
        ([{"apply": [theirs]}], {}, ["exists already, so the test neither creates nor deletes it"]),
        ([{"patch": [faster]}], {"patch": [theirs]}, []),
        ([{"patch": [faster]}], {"apply": [theirs]}, []),
        ([{"patch": [faster]}], {}, ["stays changed: data.rate"]),
        ([{"delete": [theirs]}], {"apply": [theirs]}, ["was put back, and stays after the test"]),
        ([{"delete": [theirs]}, {"apply": [theirs]}], {}, ["was put back, and stays after the test"]),
    ]:
        apply_as_owner(theirs)
        warnings.clear()
        assert started(*steps, **cleanup).clean_up() == {}
        assert warnings == [f"ConfigMap default/owned {text}" for text in said]
        assert started(*steps, **cleanup).clean_up() == {}
        assert MARK not in str(sure(api.read(theirs)))
        apply_as_owner(config_map("owned", rate="3"))


def test_an_unmarked_object_that_only_tests_have_written_can_be_applied_again(cluster, started):
    low, high = config_map("of-an-older-release", rate="1"), config_map("of-an-older-release", rate="9")
    done = cluster[0].kubectl("apply", "--server-side", f"--field-manager={MANAGER}", "-f", "-", stdin=json.dumps(high))
    assert done.returncode == 0, done.stderr
    for _ in range(2):
        assert started({"apply": [low]}, {"apply": [high]}).clean_up() == {}


def test_the_cleanup_puts_back_what_a_killed_run_has_deleted(cluster, started):
    item = config_map("lost")
    assert started({"delete": [item]}, apply=[item]).clean_up() == {}
    assert cluster[1].read(item).code == 200


def test_objects_of_another_run_stop_a_test_unless_it_deletes_them_first(cluster, started, check_here):
    plane, api, _ = cluster
    left = config_map("left")
    first = started({"apply": [left]})
    started({"delete": [left]}, {"apply": [left]})
    assert first.clean_up() == {}
    output = check_here([{"apply": [config_map("before")]}, {"patch": [left], "expect": [TRUE]}], "--keep", code=2)
    assert api.read(config_map("before")).code == 404, output
    assert plane.kubectl(*shlex.split(output.partition("delete them: kubectl")[2])).returncode == 0
    assert api.read(left).code == 404


def test_a_kept_object_is_deleted_only_by_a_run_that_recreates_it(cluster, started):
    item = config_map("debugged")
    for keep in (True, False, False):
        started({"apply": [item]}, keep=keep).clean_up()
        assert sure(cluster[1].read(item))["metadata"]["annotations"] == {MARK: "kept"}
    started({"delete": [item]}, {"apply": [item]}).clean_up()
    assert cluster[1].read(item).code == 404


def test_the_cleanup_outlasts_a_lost_answer_an_outage_and_a_failed_change(cluster, started, monkeypatch):
    item, call, outage = config_map("unanswered"), ApiClient.call, []
    item["metadata"] |= {"uid": "of-a-saved-file", "resourceVersion": "1"}

    async def unreliable(client, request):
        reply = outage.pop() if outage else await call(client, request)
        return Reply(status=0) if reply.status == 201 else reply

    monkeypatch.setattr(ApiClient, "call", unreliable)
    run = started({"apply": [item]}, patch=[config_map("absent"), config_map("absent-too")])
    outage += [Reply(status=0), Reply(status=503), Reply(status=401)]
    assert ["not found" in error for error in run.clean_up()["changes"]] == [True, True]
    assert cluster[1].read(item).code == 404


def test_an_object_that_appears_between_the_read_and_the_write_is_not_the_tests(cluster, started, monkeypatch):
    api, item, call = cluster[1], config_map("raced"), ApiClient.call

    async def overtaken(client, request):
        if request.method == "PATCH":
            api.create(item)
        return await call(client, request)

    monkeypatch.setattr(ApiClient, "call", overtaken)
    run = started({})
    with pytest.raises(ChangeError, match="at the same moment"):
        run.change(scaling_test({"apply": [item]}).spec.steps[0])
    run.clean_up()
    assert MARK not in str(sure(api.read(item)))


def test_a_role_for_one_namespace_is_enough_even_without_get(cluster, started, tmp_path):
    plane, api, _ = cluster
    theirs, ours = config_map("of-the-team"), config_map("of-ci")
    sure(api.create(theirs))
    rbac = "rbac.authorization.k8s.io/v1"
    for name, verbs in (("reads", ["get"]), ("only-writes", [])):
        rule = {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create", "patch", "delete", *verbs]}
        binding = {"roleRef": {"kind": "Role", "name": name}, "subjects": [{"kind": "ServiceAccount", "name": name}]}
        sure(api.create(named("Role", name, rbac, rules=[rule])))
        sure(api.create(named("RoleBinding", name, rbac, **binding)))
        sure(api.create(named("ServiceAccount", name)))
        steps = {"apply": [ours], "delete": [theirs]}, {"apply": [ours, theirs]}
        assert started(*steps, kubeconfig=kubeconfig_of(plane, name, "default", tmp_path)).clean_up() == {}
        assert (api.read(theirs).code, api.read(ours).code) == (200, 404)
