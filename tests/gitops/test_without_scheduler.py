"""The chart without a scheduler, on a real control plane with a real Prometheus behind a guarding proxy.

No controller runs, so that the recorded shop stays as it is. The operator is a process with the arguments of the
installed Deployment, and the token of its account. The tests are steps on one cluster, in order.
"""

import json
from contextlib import ExitStack, closing

import pytest

from gitops.definitions import wait_established
from gitops.helm import CHART, helm
from integration.accounts import kubeconfig_of
from integration.binding_audit import BindingAudit
from integration.control_plane import API_SERVER, ControlPlane
from integration.kube_api import sure
from integration.kubectl import Kubectl
from integration.operator_bench import ACCOUNT, OperatorBench, until
from integration.operator_process import NAMESPACE
from integration.recorded_shop import open_shop
from integration.simulation_bench import PATIENCE, TINY, conditions, settled, simulation, status_of, warnings_about
from live.peers import make_certificates
from support.prometheus import behind_nginx, free_port, serving

pytestmark = [pytest.mark.rig, pytest.mark.slow]

OF_THE_POD = ("--namespace=", "--work-dir=", "--bind=")
TENANT = "tenant-7c41"
WORKLOADS = ("pods", "replicationcontrollers", "deployments", "replicasets", "statefulsets", "daemonsets", "jobs")
FORBIDDEN = [
    *(("create", "pods", f"--subresource={name}") for name in ("binding", "eviction")),
    ("create", "bindings"),
    ("create", "cronjobs"),
    ("patch", "deployments"),
    *(("create", kind) for kind in WORKLOADS),
    *((verb, kind) for verb in ("patch", "delete") for kind in ("pods", "nodes", "pv", "pvc")),
]


class Site:
    def __init__(self, bench, folder, url):
        self.bench, self.api, self.kubectl, self.folder, self.url = bench, bench.api, bench.kubectl, folder, url
        self.operator = None

    def upgrade(self, runtime):
        """Upgrade the release, restart the operator as its Deployment says, and return the chart's notes."""
        if self.operator is not None:
            self.operator.stop()
        review = {"enabled": True, "run": {"tune": {"lookback": "14d"}}}
        modes = {"live": {"enabled": True, "prometheusURLs": [self.url], "prometheusSecret": "mimir"}, "review": review}
        values = {"workers": {"runtime": runtime}, "simulations": modes}
        notes = helm("upgrade", "stowplan", CHART, values=values, kubeconfig=self.bench.plane.kubeconfig)
        pod = self.kubectl.get("deployment", ACCOUNT, f"--namespace={NAMESPACE}")["spec"]["template"]["spec"]
        options = [word for word in pod["containers"][0]["args"][1:] if not word.startswith(OF_THE_POD)]
        (volume,) = (volume["name"] for volume in pod["volumes"] if "secret" in volume)
        (path,) = (mount["mountPath"] for mount in pod["containers"][0]["volumeMounts"] if mount["name"] == volume)
        options = [word.replace(path, str(self.folder / "secret")) for word in options]
        (self.folder / "prices.csv").write_text("type,price,currency\nsize-4,0.50,EUR\n")
        options.append(f"--simulation-prices={self.folder / 'prices.csv'}")
        if self.operator is None:
            add_operator_pods(self.bench)
        self.operator = self.bench.operator(self.folder, options=options)
        self.operator.patience = PATIENCE
        self.operator.start()
        self.operator.wait_acting()
        return notes

    def may(self, *request, namespace):
        account = f"--as=system:serviceaccount:{NAMESPACE}:{ACCOUNT}"
        answer = self.kubectl.run("auth", "can-i", *request, account, f"--namespace={namespace}").stdout.split()[0]
        return {"yes": True, "no": False}[answer]

    def request_run(self, name, value):
        self.kubectl("annotate", "--overwrite", f"sim/{name}", f"stowplan.io/requested-at={value}")
        self.operator.until(lambda: status_of(self.api, name)["result"].get("requestedAt") == value, "it ran")
        return status_of(self.api, name)


def guarding_server(url, port, folder):
    """Return an nginx server that demands a tenant and a client certificate, and write the Secret that has both."""
    server, _, client = make_certificates(folder / "certificates")
    (folder / "secret").mkdir()
    (folder / "secret/headers").write_text(f"X-Scope-OrgID: {TENANT}\r\n")
    for key, path in {"ca.crt": server.certificate, "tls.crt": client.certificate, "tls.key": client.key}.items():
        (folder / "secret" / key).symlink_to(path)
    return f"""server {{
        listen 127.0.0.1:{port} ssl;
        ssl_certificate {server.certificate};
        ssl_certificate_key {server.key};
        ssl_client_certificate {client.certificate};
        ssl_verify_client on;
        if ($http_x_scope_orgid != {TENANT}) {{ return 401 "no org id"; }}
        location / {{ proxy_pass {url}; }}
    }}"""


def add_operator_pods(bench):
    """Do what the controllers and a kubelet would for the installed Deployment, so that the review sees its pods."""

    def owned_by(owner):
        reference = {"apiVersion": "apps/v1", "kind": owner["kind"], "controller": True}
        reference |= {key: owner["metadata"][key] for key in ("name", "uid")}
        return template["metadata"] | {"namespace": NAMESPACE, "ownerReferences": [reference]}

    deployment = bench.kubectl.get("deployment", ACCOUNT, f"--namespace={NAMESPACE}")
    spec = {key: deployment["spec"][key] for key in ("replicas", "selector", "template")}
    template = spec["template"]
    metadata = owned_by(deployment) | {"name": f"{ACCOUNT}-abc"}
    owner = sure(bench.api.create({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": metadata, "spec": spec}))
    running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    for number in range(spec["replicas"]):
        metadata = owned_by(owner) | {"name": f"{ACCOUNT}-abc-{number}"}
        placed = template["spec"] | {"nodeName": f"node-{number}"}
        pod = sure(bench.api.create({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": placed}))
        sure(bench.api.patch(pod, {"status": running}, subresource="status"))


@pytest.fixture(scope="module")
def site(rig, tmp_path_factory):
    folder = tmp_path_factory.mktemp("no-scheduler")
    audit = BindingAudit(folder)
    flags = {API_SERVER: (*audit.flags, "--disable-admission-plugins", "TaintNodesByCondition")}
    with ExitStack() as stack:
        plane = stack.enter_context(ControlPlane(rig, folder, components=(), flags=flags))
        values = {"workers": {"runtime": "none"}}
        helm("install", "stowplan", CHART, "--create-namespace", values=values, kubeconfig=plane.kubeconfig)
        wait_established(Kubectl(plane))
        bench = OperatorBench(plane, audit, kubeconfig_of(plane, ACCOUNT, NAMESPACE, folder))
        stack.enter_context(closing(bench.api))
        bench.wait_served()
        url = stack.enter_context(serving(open_shop(bench, folder, 3600), folder / "prometheus"))
        port = free_port()
        stack.enter_context(behind_nginx(url, folder / "nginx", guarding_server(url, port, folder)))
        made = Site(bench, folder, f"https://127.0.0.1:{port}")
        stack.callback(lambda: made.operator and made.operator.stop())
        made.upgrade("none")
        yield made


def test_it_completes_a_review_and_may_change_no_pod_node_or_volume(site):
    status = settled(site.api, site.operator, "nightly")
    assert conditions(status)["Succeeded"] == "True Completed", status
    assert "2,190 EUR" in status["summary"]["message"]
    assert NAMESPACE not in str([status["lastResult"].get(part) for part in ("findings", "advice")])
    assert site.may("list", "pods", namespace="shop")
    # What is denied in its own namespace is not granted for the whole cluster either.
    assert [request for request in FORBIDDEN if site.may(*request, namespace=NAMESPACE)] == []
    assert [account["metadata"]["name"] for account in site.api.all("v1", "ServiceAccount", NAMESPACE)] == [ACCOUNT]


def test_a_review_without_its_tenant_or_certificate_names_the_charts_value(site):
    assert site.operator.metric("stowplan_review_succeeded") == 1
    for keys in (["headers"], ["tls.crt", "tls.key"]):
        for key in keys:
            (site.folder / "secret" / key).rename(site.folder / key)
        sure(site.api.create(simulation("denied", {"run": {"live": {}, "tune": {}}})))
        result = settled(site.api, site.operator, "denied")["result"]
        sure(site.api.delete(simulation("denied")))
        for key in keys:
            (site.folder / key).rename(site.folder / "secret" / key)
        assert result["reason"] == "PrometheusUnavailable"
        assert all(word in result["message"] for word in (*keys, "simulations.live.prometheusSecret")), result
    written = site.kubectl("get", "sim,events,deployments", "--all-namespaces", "--output=json")
    written += site.operator.log.read_text()
    assert TENANT not in written
    assert "PRIVATE KEY" not in written


@pytest.mark.further_case
def test_a_scheduled_undo_goes_through_a_saving_an_unknown_result_and_a_rollback(site):
    """The undo has no prediction, so a night without a saving has no figure at all."""
    pod = ["spec", "template", "spec"]
    fields = [
        {"path": [*pod, "containers", {"name": "app"}, "resources", "requests", "cpu"], "old": "3", "new": "1"},
        {"path": [*pod, "schedulerName"], "old": "default-scheduler", "new": "volcano"},
    ]
    target = {"apiVersion": "apps/v1", "target": ["Deployment", "shop", "search"], "fields": fields}
    undo = json.dumps({"schema": "stowplan.io/undo/v1", "digest": "", "objects": [target]})
    change = {"patches": undo, "wholeCluster": True, "failOn": []}
    spec = {"duration": "10m", "run": {"live": {}, "schedule": "0 4 1 1 *"}, "change": change}
    sure(site.api.create(simulation("paid", spec)))

    def set_scheduler(name):
        patch = json.dumps({"spec": {"template": {"spec": {"schedulerName": name}}}})
        site.kubectl("patch", "deployment/search", "-n=shop", f"--patch={patch}")

    def saving():
        return site.operator.metric("stowplan_simulation_payback_per_month")

    status = settled(site.api, site.operator, "paid")
    assert status["summary"]["outcome"] == "Paid", status
    assert saving() == float(status["lastResult"]["payback"]["savingPerMonth"]) > 0
    assert "Raises cost" not in str(status)

    set_scheduler("volcano")
    status = site.request_run("paid", "unknown")
    assert (status["lastResult"]["payback"], saving()) == ({"outcome": "NotKnown"}, 0), status
    assert "saving" not in status["summary"]

    set_scheduler("default-scheduler")
    site.kubectl("set", "resources", "deployment/search", "-n=shop", "--requests=cpu=3")
    site.kubectl("patch", "sim/paid", "--type=merge", '--patch={"spec": {"run": {"schedule": "* * * * *"}}}')
    edited = settled(site.api, site.operator, "paid")["lastResult"]["startTime"]
    site.operator.until(lambda: status_of(site.api, "paid")["lastResult"]["startTime"] > edited, "the schedule is due")
    summary = status_of(site.api, "paid")["summary"]
    assert (summary["outcome"], summary.get("saving"), saving()) == ("RolledBack", None, 0)
    assert summary["message"].startswith("Rolled back")
    sure(site.api.delete(simulation("paid")))


def test_a_status_that_the_server_refuses_fails_its_run_and_the_next_one_starts(site):
    status = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties"

    def limit_messages(length):
        patch = [{"op": "replace", "path": f"{status}/lastResult/properties/message/maxLength", "value": length}]
        site.kubectl("patch", "crd/simulations.stowplan.io", "--type=json", f"--patch={json.dumps(patch)}")
        probe = json.dumps({"status": {"lastResult": {"message": "probe"}}})
        words = ("patch", "sim/nightly", "--subresource=status", "--type=merge", "--dry-run=server", f"--patch={probe}")
        until(lambda: (site.kubectl.run(*words).returncode == 0) == (length > 1), "the schema is served")

    limit_messages(1)
    sure(site.api.create(simulation("refused", {**TINY, "run": {}})))
    refused = settled(site.api, site.operator, "refused")
    assert conditions(refused)["Succeeded"] == "False StatusRefused"
    assert "lastResult.message" in refused["result"]["message"]
    site.operator.until(lambda: warnings_about(site.api, "refused") == {"StatusRefused"}, "there is a Warning")
    limit_messages(4096)
    assert conditions(site.request_run("refused", "again"))["Succeeded"] == "True Completed"


def test_one_upgrade_adds_the_scheduler_and_another_removes_it(site):
    bench = site.bench
    bench.profiles.create("pack")
    bench.wait(site.operator, "pack", Ready="False NoScheduler")
    pods = bench.create_pods("pack", "waits", 1)
    assert site.operator.status()["workers"] == []

    assert "Back out" in site.upgrade("child")
    bench.wait_bound_once(site.operator, pods)

    assert "Back out" in site.upgrade("none")
    bench.wait(site.operator, "pack", Ready="False NoScheduler")
    assert bench.profiles.read("pack")["status"]["running"] == {"mode": "Stopped"}
    assert not site.may("create", "pods", "--subresource=binding", namespace="shop")
    assert not site.may("create", "deployments", namespace=NAMESPACE)
    assert "stowplan-worker" not in site.kubectl("get", "serviceaccounts,clusterroles,roles", "--all-namespaces")
