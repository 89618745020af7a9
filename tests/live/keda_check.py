"""Plays the same ScaledObjects on the real KEDA operator, with Redis, and on the simulated one, and compares.

    PYTHONPATH=tests python tests/live/keda_check.py RIG FOLDER

FOLDER is that of `keda_build.py`, and redis-server must be on PATH. No HPA controller runs, so every change of replicas
is KEDA's own. The exit code is 1 if anything differs.
"""

import re
import shutil
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec
import requests

from integration.control_plane import HOST, ControlPlane
from integration.kube_api import sure
from integration.kubectl import Kubectl
from live.peers import make_certificates
from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscalerSpec
from stowplan_autoscaling.demand.keda.fallback import TriggerReading
from stowplan_autoscaling.demand.keda.objects import NAME_LABEL, PAUSE_REPLICAS
from stowplan_autoscaling.demand.keda.operator import Keda
from stowplan_autoscaling.demand.keda.validation import decode_scaled_object
from stowplan_scheduler.objects import LabelSelector
from support.prometheus import free_port

SECONDS, POLL = 110, 3
TOLERANCE = POLL + 2
"""A real poll comes at any phase, and the check looks once a second."""
LENGTHS = {8: {"jobs": 2}, 20: {"jobs": 20, "done": 18}, 32: {"done": 0}, 50: {"jobs": 0}, 90: {"jobs": 3, "done": 6}}
PAUSES = {26: "4", 56: None}
FORMULAS = [
    "(a + b) / 2",
    "-a ** 2 + 20",
    "2 ^ a ^ 2",
    "a > 5 ? 1 : b > 5 && !(a == 4) ? 2 : 3",
    "max(a, b, 4) + min([a, b]) + sum([a, b]) + mean([a, b])",
    "round(a - 0.5) + ceil(a / 2) + floor(-a / 2) + int(-a / 2) + abs(-b)",
    "(a ?? b) / 7",
]


def scaled_objects(address, begin):
    def redis(name, key, **more):
        return {"type": "redis", "name": name, "metadata": {"address": address, "listName": key, **more}}

    def formula(text):
        modifiers = {"formula": text, "target": "2.5", "activationTarget": "5"}
        return {"triggers": [redis("a", "jobs"), redis("b", "done")], "advanced": {"scalingModifiers": modifiers}}

    start, end = (f"{datetime.fromtimestamp(begin + each, UTC).minute} * * * *" for each in (20, 80))
    window = {"timezone": "UTC", "start": start, "end": end, "desiredReplicas": "4"}
    queue = [redis("a", "jobs", listLength="10", activationListLength="2")]
    specs = {
        "queue": {"triggers": queue},
        "idle": {"triggers": queue, "idleReplicaCount": 0, "minReplicaCount": 3},
        "paused": {"triggers": queue},
        "cron": {"triggers": [{"type": "cron", "metadata": window}]},
        "difference": formula("a - b"),
        **{f"formula-{index}": formula(text) for index, text in enumerate(FORMULAS)},
    }
    return {
        name: {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": meta(name)}
        | {"spec": {"scaleTargetRef": {"name": name}, "pollingInterval": POLL, "cooldownPeriod": 12, **spec}}
        for name, spec in specs.items()
    }


def meta(name):
    return {"name": name, "namespace": "default"}


class Simulated:
    """`steps` has the second and the new count of each change of replicas, by name."""

    def __init__(self, objects, begin):
        self.steps, lengths, self._begin = {name: [] for name in objects}, {"jobs": 0, "done": 0}, begin

        def read(_, trigger, now):
            return TriggerReading(
                trigger.window.value(now) if trigger.window else lengths[trigger.metadata["listName"]]
            )

        keda = Keda(self, read, record=lambda *_: None)
        self.hpas = {name: keda.add(decode_scaled_object(each), begin * SECOND).spec for name, each in objects.items()}
        for second in range(SECONDS):
            now = (begin + second) * SECOND
            keda.advance(now)
            lengths |= LENGTHS.get(second, {})
            if second in PAUSES:
                metadata = {**meta("paused"), "annotations": {PAUSE_REPLICAS: PAUSES[second]}}
                keda.add(decode_scaled_object({**objects["paused"], "metadata": metadata}), now)
        self.values = {
            name: keda.external("composite-metric", "default", LabelSelector(match_labels={NAME_LABEL: name}), now)[0][
                0
            ]
            for name, each in objects.items()
            if name.startswith("formula")
        }

    def replicas(self, scaled_object):
        return (self.steps[scaled_object.metadata.name] or [(0, 0)])[-1][1]

    def scale(self, scaled_object, replicas, now):
        self.steps[scaled_object.metadata.name].append((now // SECOND - self._begin, replicas))


def start(stack, log, *command, env=None):
    process = stack.enter_context(
        subprocess.Popen(command, env=env, stdout=stack.enter_context(log.open("w")), stderr=subprocess.STDOUT)
    )
    stack.callback(process.kill)


def start_keda(stack, plane, build, port):
    Kubectl(plane)("apply", "--server-side", "--filename", str(build / "src/config/crd/bases"))
    Kubectl(plane)("wait", "--for=condition=Established", "crd", "--all")
    served = make_certificates(plane.folder / "keda").metrics
    for name, file in (("ca.crt", served[0]), ("tls.crt", served[0]), ("tls.key", served[1])):
        shutil.copy(file, plane.folder / "keda" / name)
    flags = [f"--cert-dir={plane.folder}/keda", f"--metrics-bind-address={HOST}:{port}"]
    flags += [f"--{name}-bind-address={HOST}:{free_port()}" for name in ("health-probe", "metrics-service")]
    names = {"WATCH_NAMESPACE": "", "POD_NAMESPACE": "default", "KEDA_CLUSTER_OBJECT_NAMESPACE": "default"}
    start(stack, build / "keda.log", build / "keda-operator", *flags, env={"KUBECONFIG": plane.kubeconfig, **names})


def play(api, objects, begin, redis_port):
    """Returns what `Simulated.steps` has."""
    steps = {name: [] for name in objects}
    for second in range(SECONDS):
        time.sleep(max(0, begin + second - time.time()))
        for key, length in LENGTHS.get(second, {}).items():
            with socket.create_connection((HOST, redis_port)) as redis:
                redis.sendall(f"MULTI\nDEL {key}\n{f'RPUSH {key}' + ' x' * length if length else ''}\nEXEC\n".encode())
                redis.recv(1024)
        if second in PAUSES:
            sure(api.patch(objects["paused"], {"metadata": {"annotations": {PAUSE_REPLICAS: PAUSES[second]}}}))
        for each in api.all("apps/v1", "Deployment", "default"):
            seen = steps[each["metadata"]["name"]]
            if each["spec"]["replicas"] != (seen or [(0, 0)])[-1][1]:
                seen.append((second, each["spec"]["replicas"]))
    return steps


def main(rig, build):
    redis_port, metrics_port = free_port(), free_port()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory()))
        plane = stack.enter_context(ControlPlane(rig, folder / "plane", components=()))
        api = stack.enter_context(closing(plane.api))
        start(stack, build / "redis.log", "redis-server", "--bind", HOST, "--port", str(redis_port), "--save", "")
        start_keda(stack, plane, build, metrics_port)
        # The cron window opens at second 20, which has to be a full minute.
        begin = (int(time.time() + 50) // 60 + 1) * 60 - 20
        objects = scaled_objects(f"{HOST}:{redis_port}", begin)
        for name in objects:
            template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
            spec = {"replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": template}
            sure(api.create({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta(name), "spec": spec}))
        time.sleep(max(0, begin - 1 - time.time()))
        for each in objects.values():
            sure(api.create(each))
        simulated, steps = Simulated(objects, begin), play(api, objects, begin, redis_port)
        hpas = {
            each["spec"]["scaleTargetRef"]["name"]: msgspec.convert(each["spec"], HorizontalPodAutoscalerSpec)
            for each in api.all("autoscaling/v2", "HorizontalPodAutoscaler", "default")
        }
        page = requests.get(f"http://{HOST}:{metrics_port}/metrics", timeout=30).text
    values = dict(
        re.findall(r'keda_scaler_metrics_value\{metric="composite-metric".*scaledObject="([^"]+)".* (\S+)', page)
    )
    differences = 0
    for name, predicted in simulated.steps.items():
        pairs = list(zip(predicted, steps[name], strict=False))
        checks = {
            "replicas": len(predicted) == len(steps[name])
            and all(one[1] == other[1] and abs(one[0] - other[0]) <= TOLERANCE for one, other in pairs),
            "HPA": hpas.get(name) == simulated.hpas[name],
            "value": name not in simulated.values or round(float(values[name]) * 1000) == simulated.values[name],
        }
        wrong = [what for what, holds in checks.items() if not holds]
        differences += len(wrong)
        print(f"{name}: simulated {predicted}, observed {steps[name]}", *(f"DIFFERS: {each}" for each in wrong))
        if "HPA" in wrong:
            print(f"  {simulated.hpas[name]}\n  {hpas.get(name)}")
    return differences


if __name__ == "__main__":
    sys.exit(bool(main(Path(sys.argv[1]), Path(sys.argv[2]).absolute())))
