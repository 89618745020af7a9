"""The annotations for a sidecar's requests and limits resize the injected container."""

import json
from copy import deepcopy
from pathlib import Path

import pytest

from stowplan_autoscaling.cosim.loading.workloads.sidecar_sizes import annotated_resources
from stowplan_autoscaling.inputs.ecosystem.controllers import INJECTORS
from support.eks_dump import stored, workload
from support.production_dumps import cluster, file_of, plan

TODAY = {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"cpu": "2", "memory": "1Gi"}}
ALL = {"CPU": "100m", "Memory": "128Mi", "CPULimit": "2", "MemoryLimit": "1Gi"}


@pytest.mark.parametrize(
    ("name", "old", "new", "cpu"),
    [
        ("Istio", (None, None), ("50m", None), ("50m", None)),
        ("Istio", (None, None), (None, "1"), ("1", "1")),
        ("Istio", ("100m", "2"), ("50m", "2"), ("50m", "2")),
        ("Istio", ("100m", "2"), (None, "2"), ("2", "2")),
        ("Istio", ("100m", "2"), ("100m", None), ("100m", None)),
        ("Istio", ("100m", "2"), (None, None), None),
        *((name, (None, None), ("50m", None), ("50m", "2")) for name in ("Linkerd", "Consul", "Dapr")),
        ("Vault", (None, None), (None, "1"), ("100m", "1")),
        ("Vault", ("100m", "2"), ("100m", None), None),
        ("Cloud Storage FUSE", (None, None), ("50m", None), ("50m", "50m")),
        ("Cloud Storage FUSE", (None, None), (None, "1"), ("1", "1")),
        ("Cloud Storage FUSE", (None, None), ("50m", "0"), ("50m", None)),
    ],
)
def test_each_injector_has_its_own_rule_for_the_request_and_the_limit(name, old, new, cpu):
    injector = next(injector for injector in INJECTORS if injector.name == name)
    _, *keys = injector.size_annotations[0]
    old, new = ({key: text for key, text in zip(keys, texts, strict=True) if text} for texts in (old, new))
    found = annotated_resources(injector, TODAY, old, new, dict(new.items() - old.items()))
    assert (found and (found["requests"].get("cpu"), found["limits"].get("cpu"))) == cpu


def annotated(name, sizes):
    deployment = workload("Deployment", name, 2, cpu="100m")
    meta = deployment["spec"]["template"]["metadata"]
    meta["labels"] = meta["labels"] | {"sidecar.istio.io/inject": "true"}
    meta["annotations"] = {f"sidecar.istio.io/proxy{key}": text for key, text in sizes.items()}
    return deployment


@pytest.mark.slow
@pytest.mark.parametrize(
    ("way", "old", "new", "verdict", "said"),
    [
        ("base", ALL, ALL | {"CPU": "150m"}, "pass", ""),
        ("file", ALL, ALL | {"CPU": "1500m"}, "harm", "uota"),
        ("patch", ALL, {"CPU": "1500m"}, "harm", "uota"),
        ("new", {}, ALL | {"CPU": "1500m"}, "harm", "uota"),
        ("base", {}, {"CPU": "150m"}, "harm", "limits.memory"),
        ("base", ALL, ALL | {"MemoryLimit": "200Mi"}, "not-evaluated", "memory"),
        ("base", ALL, ALL | {"Memory": "2Gi"}, "harm", "its limit is 1Gi"),
        ("base", ALL, ALL | {"CPU": "much"}, "not-evaluated", "a quantity"),
        ("base", ALL, {}, "not-evaluated", "a quantity"),
    ],
)
def test_the_gate_judges_the_resized_proxy(tmp_path, monkeypatch, way, old, new, verdict, said):
    monkeypatch.chdir(tmp_path)
    dump, before, after = cluster(), annotated("web", old), annotated("other" if way == "new" else "web", new)
    for deployment in (before, after):
        deployment["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"memory": "2Gi"}
    for pod in dump.running(deepcopy(before)):
        proxy = {"name": "istio-proxy", "image": "proxy:1", "resources": TODAY, "restartPolicy": "Always"}
        pod["spec"]["initContainers"] = [proxy]
    dump.add(stored("ResourceQuota", "shop", {"hard": {"requests.cpu": "2", "limits.memory": "64Gi"}}))
    options = ["-f", file_of("new.json", after)]
    if way == "base":
        options += ["--base", file_of("old.json", before)]
    if way == "patch":
        Path("patch.json").write_text(json.dumps(json.loads(Path("new.json").read_text())["items"][0]))
        options = ["--patch", "patch.json", "--fail-on=harm,not-evaluated"]
    found, text = plan(dump, "--quick", *options)
    assert (found, said in text) == (verdict, True), text
