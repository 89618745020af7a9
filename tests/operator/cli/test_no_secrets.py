"""A secret in a place that the manual calls withheld or masked reaches no file, answer, status or log."""

import gzip
import json
import logging
import random
import string
import zlib
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from zipfile import ZipFile, is_zipfile

import pytest

from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS
from stowplan_operator.handlers.simulations.runner import live, running
from stowplan_operator.handlers.simulations.runner.messages import Live, Request, Trial
from stowplan_operator.handlers.simulations.runs import result_of
from stowplan_scheduler.framework.interface import Inputs, PerNodeScore
from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.sweeps import sampled

pytestmark = [pytest.mark.slow, pytest.mark.every_case]

MARK = "Mrk7"
SEEDS = pytest.mark.parametrize("seed", range(sampled(8)))
OFFLINE = ("-j1", "--no-prometheus", "--seeds=1", "--snapshot=in/cluster.json")
MESSAGES = (
    ("Unhealthy", 'Readiness probe failed: command timed out: "redis-cli -a {} ping" timed out after 1s'),
    ("Unhealthy", 'Liveness probe failed: Get "http://10.0.0.7:80/{}/live": dial tcp 10.0.0.7:80: connection refused'),
    ("Unhealthy", "Startup probe failed: no user with the key {}"),
    ("Unhealthy", "Readiness probe errored and resulted in unknown state: {}"),
    ("Unhealthy", "{}"),
    ("ProbeWarning", "Readiness probe warning: Probe terminated redirects, Response body: {}"),
    ("ProbeError", "Readiness probe error: HTTP probe failed with statuscode: 500\nbody: {}"),
    ("FailedPostStartHook", 'Exec lifecycle hook ([login {}]) for Container "app" in Pod "web" failed'),
    ("FailedPreStopHook", 'HTTP lifecycle hook (/quit/{}) for Container "app" in Pod "web" failed'),
    ("FailedMount", "mount failed: exit status 32 Mounting arguments: -t cifs -o username=svc,pass={} //files/share"),
    ("FailedSync", 'failed to "StartContainer" for "app" with PostStartHookError: "{}"'),
    ("Failed", 'Error: unable to start container process: exec: "serve -p {}": executable file not found in $PATH'),
    ("Failed", 'Error: exec: "/bin/serve -p {0}": stat /bin/serve -p {0}: no such file or directory'),
)


class Grid(PerNodeScore):
    name, score_inputs = "Grid", Inputs.NODE

    def __init__(self, args, handle):
        pass

    def score_node(self, state, node):
        return 50


class Secrets:
    """Draws marked secrets, and the objects that hold them."""

    def __init__(self, seed):
        self.chance = random.Random(seed)

    def __call__(self):
        return MARK + "".join(
            self.chance.choices(string.ascii_letters + string.digits + "-_", k=self.chance.randint(4, 30))
        )

    def metadata(self):
        applied = "kubectl.kubernetes.io/last-applied-configuration"
        return {"annotations": {applied: json.dumps({"env": self()}), "example.com/db": self()}}

    def pod(self):
        handler = self.chance.choice(
            [
                {"exec": {"command": ["check", self()]}},
                {"httpGet": {"port": 80, "path": f"/{self()}", "httpHeaders": [{"name": "X", "value": self()}]}},
            ]
        )
        container = {
            "command": ["serve", self()],
            "args": [f"--dsn={self()}"],
            "env": [{"name": self.chance.choice(["DB", "PASSWORD", "JAVA_OPTS"]), "value": self()}],
            "livenessProbe": handler,
            "lifecycle": {"postStart": handler, "preStop": handler},
        }
        volume = {"name": "keys", "csi": {"driver": "keys.example.com", "volumeAttributes": {"login": self()}}}
        return container, volume

    def plant_in_pod(self, pod):
        container, volume = self.pod()
        pod["metadata"] |= self.metadata()
        pod["spec"] = deepcopy(pod["spec"]) | {"volumes": [volume]}
        pod["spec"]["containers"][0] |= container

    def profile(self, name):
        args = {
            self.chance.choice(["apiToken", "password", "authHeader", "accessKey", "dsn"]): self(),
            "url": f"https://reader:{self()}@grid.example.com/v1?signature={self()}",
            "settings": [{"name": "CLIENT_SECRET", "value": self()}],
        }
        plugins = {"score": {"enabled": [{"name": "Grid", "weight": 2}]}}
        return {"schedulerName": name, "plugins": plugins, "pluginConfig": [{"name": "Grid", "args": args}]}

    def configuration(self):
        tls = {"keyData": f"{MARK}keys", "certData": f"{MARK}cert"}
        extender = {"urlPrefix": f"https://u:{self()}@extender.example.com", "filterVerb": "filter", "tlsConfig": tls}
        extender["managedResources"] = [{"name": "example.com/card"}]
        head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
        return {
            **head,
            "profiles": [{"schedulerName": "default-scheduler"}, self.profile("x")],
            "extenders": [extender],
        }

    def others(self):
        triggers = [
            {"type": "rabbitmq", "metadata": {"host": f"amqp://u:{self()}@mq/", "queueName": "q", "value": "5"}},
            {"type": "prometheus", "metadata": {"query": self(), "customHeaders": self(), "threshold": "5"}},
        ]
        scaler = {"scaleTargetRef": {"name": "worker"}, "minReplicaCount": 1, "triggers": triggers}
        volume = {"csi": {"driver": "d", "volumeHandle": "h", "volumeAttributes": {"login": self()}}}
        volume |= {"mountOptions": [self()], "capacity": {"storage": "1Gi"}}
        storage_class = {"provisioner": "d", "parameters": {"login": self()}, "mountOptions": [self()]}
        return [
            self.object("keda.sh/v1alpha1", "ScaledObject", "worker", "shop", spec=scaler),
            self.object("v1", "PersistentVolume", "disk", spec=volume),
            self.object("storage.k8s.io/v1", "StorageClass", "fast", **storage_class),
            self.object("karpenter.k8s.aws/v1", "EC2NodeClass", "default", spec={"userData": self()}),
            self.object("v1", "Secret", "db", "shop", stringData={"login": self()}),
            self.object("v1", "ConfigMap", "settings", "shop", data={"login": self()}),
            self.object("route.openshift.io/v1", "Route", "web", "shop", spec={"tls": {"key": self()}}),
            self.object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "db", "shop", spec={"values": {"login": self()}}),
        ]

    def object(self, version, kind, name, namespace="", **parts):
        metadata = {"name": name, **({"namespace": namespace} if namespace else {}), **self.metadata()}
        return {"apiVersion": version, "kind": kind, "metadata": metadata, **parts}

    def break_pod(self, pod, reason, message):
        """Make a pod unready, and return the Event that says why."""
        status = {
            "name": pod["spec"]["containers"][0]["name"],
            "ready": False,
            "state": {"waiting": {"reason": "PostStartHookError", "message": self()}},
            "lastState": {"terminated": {"reason": "Error", "exitCode": 1, "message": self()}},
        }
        pod["status"] |= {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [status]}
        subject = {"kind": "Pod", **{name: pod["metadata"][name] for name in ("namespace", "name", "uid")}}
        text, event = message.format(self()), {"type": "Warning", "reason": reason}
        if self.chance.random() < 0.5:
            event |= {"involvedObject": subject, "message": text, "count": 99}
            return self.object("v1", "Event", subject["name"], subject["namespace"], **event)
        event |= {"regarding": subject, "note": text, "deprecatedCount": 99}
        return self.object("events.k8s.io/v1", "Event", subject["name"], subject["namespace"], **event)

    def cluster(self):
        cluster = Cluster(4).deployment("web", 2).deployment("worker", 1)
        for number in range(len(MESSAGES)):
            cluster.deployment(f"broken-{number}", 1, cpu="100m")
        for workload in (*cluster.of("Deployment"), *cluster.of("ReplicaSet")):
            workload["metadata"] |= self.metadata() | {"managedFields": [{"manager": self()}]}
            self.plant_in_pod(workload["spec"]["template"])
        for pod in cluster.of("Pod"):
            self.plant_in_pod(pod)
        broken = [pod for pod in cluster.of("Pod") if pod["metadata"]["name"].startswith("broken")]
        events = [self.break_pod(pod, *message) for pod, message in zip(broken, MESSAGES, strict=True)]
        profile = self.object("stowplan.io/v1alpha1", "SchedulerProfile", "running", spec=self.profile("running"))
        status = self.object("v1", "ConfigMap", AUTOSCALER_STATUS, "kube-system", data={"status": f"note: {self()}"})
        for value in (others := [*self.others(), profile, status]):
            value["metadata"] = (
                stored("", value["metadata"]["name"], {})["metadata"] | {"namespace": ""} | value["metadata"]
            )
            value["metadata"]["uid"] += value["kind"]
        return [*cluster.items, *events, *others]

    def manifests(self, cpu):
        (web,) = Cluster(1).deployment("web", 2, cpu=cpu).of("Deployment")
        self.plant_in_pod(web["spec"]["template"])
        return [self.object("apps/v1", "Deployment", "web", "shop", spec=web["spec"]), *self.others()]


@pytest.fixture
def secret(seed, tmp_path, monkeypatch, own_log):
    entry = SimpleNamespace(name="Grid", value=f"{__name__}:Grid", load=lambda: Grid, dist=None)
    monkeypatch.setattr("stowplan_scheduler.plugins.registry.entry_points", lambda *, group: [entry])
    monkeypatch.chdir(tmp_path)
    own_log.set_level(logging.DEBUG)
    secret = Secrets(seed)
    write("cluster.json", secret.cluster())
    yield secret
    assert MARK not in "".join(f"{record.getMessage()} {vars(record)}" for record in own_log.get_records("call"))


def write(name, objects):
    Path("in").mkdir(exist_ok=True)
    value = objects if isinstance(objects, dict) else {"apiVersion": "v1", "kind": "List", "items": objects}
    Path("in", name).write_text(json.dumps(value))
    return f"in/{name}"


def contents(file):
    if not is_zipfile(file):
        return file.read_bytes()
    with ZipFile(file) as archive:
        return b"".join(map(archive.read, archive.namelist()))


def holders():
    """Return the files with a secret, apart from the input."""
    files = [file for file in Path().rglob("*") if file.is_file() and file.parts[0] != "in"]
    assert files
    return [file for file in files if MARK.encode() in contents(file)]


def answer(secret, *arguments, code=0):
    output = invoke(
        *arguments, "--details", "-o", secret.chance.choice(["table", "json", "markdown"]), code=code
    ).output
    assert (MARK in output, holders()) == (False, [])


@SEEDS
def test_no_command_shows_or_stores_a_secret(secret):
    profile = secret.object("stowplan.io/v1alpha1", "SchedulerProfile", "new", spec=secret.profile("new"))
    old, new = write("old.json", secret.manifests("500m")), write("new.json", secret.manifests("300m"))
    answer(secret, "plan", *OFFLINE, "--no-replay", "--scheduler-config", write("today.json", secret.configuration()))
    assert b"command timed out" in Path("stowplan-plan/data/messages.json").read_bytes()
    answer(secret, "plan", *OFFLINE, "-f", new)
    answer(secret, "plan", *OFFLINE, "--no-report", "--base", old, "-f", new)
    answer(secret, "plan", *OFFLINE, "--no-report", "--set=deploy/shop/web:cpu=200m")
    answer(secret, "plan", *OFFLINE, "--no-report", "-f", write("scheduler.json", secret.configuration()))
    for_all_pods = secret.configuration()
    del for_all_pods["extenders"][0]["managedResources"]
    answer(secret, "plan", *OFFLINE, "--no-report", "-f", write("extender.json", for_all_pods))
    answer(secret, "plan", *OFFLINE, "-f", write("profile.json", profile))
    answer(secret, "drill", "node", *OFFLINE, "-f", "in/profile.json")


@SEEDS
def test_the_messages_of_an_older_recording_are_cut_when_it_is_read(secret, repository):
    with ZipFile(repository / "examples/bookshop/generated.stowplan") as old, ZipFile("in/day.stowplan", "w") as new:
        objects = json.loads(old.read("cluster.json"))["items"]
        pods = secret.chance.sample([value for value in objects if value["kind"] == "Pod"], len(MESSAGES))
        objects += [secret.break_pod(pod, *message) for pod, message in zip(pods, MESSAGES, strict=True)]
        new.writestr("cluster.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        for name in sorted(set(old.namelist()) - {"cluster.json"}):
            new.writestr(name, old.read(name))
    invoke("snapshot", "--snapshot=in/day.stowplan", "copy.stowplan")
    assert (b"PostStartHookError" in contents(Path("copy.stowplan")), holders()) == (True, [])


@SEEDS
@pytest.mark.parametrize("question", ["today", "gate"])
def test_no_run_of_the_operator_shows_or_stores_a_secret(secret, monkeypatch, question):
    sources = live.live_sources
    monkeypatch.setattr(live, "load_connection", lambda *_: None)
    monkeypatch.setattr(live, "live_sources", lambda *given: replace(sources(*given), snapshot="in/cluster.json"))
    trial = None
    if question == "gate":
        trial = Trial(current=None, proposed=secret.profile("new"), require="NoWorse", max_backtest_error_percent=25)
    source = Live(token=secret(), profiles=[secret.profile("running")])
    request = Request(name="x", spec={"duration": "10m", "seeds": 1}, seconds=0, memory=0, live=source, trial=trial)
    outcome = running.run_request(request, Path("run").absolute())
    shown = [result_of(outcome), gzip.decompress(outcome.report), outcome.patches and zlib.decompress(outcome.patches)]
    assert (MARK in str(shown), holders()) == (False, [])
