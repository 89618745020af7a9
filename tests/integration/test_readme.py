"""The installation and the README's profile, from its plan to the way out, on a real control plane whose pods run."""

import json
import os
import re
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

import pytest
import yaml

from integration.pod_cluster import pod_cluster
from integration.recorded_shop import POOL_DEFINITION
from integration.scheduling_load import pod
from integration.versions import minor_version
from support.commands import invoke
from support.programs import program

pytestmark = [pytest.mark.rig, pytest.mark.slow]

PACK = "examples/profiles/pack.yaml"
PLAN = "plan --no-prometheus --seeds 1 -j1 --no-report -o json"
PATCHES, UNDO = "stowplan-plan/patches/scheduler-name", "stowplan-plan/undo-manifests"
DEFAULT = "default-scheduler"
SETTING = "--set nodepool/batch:consolidateAfter=5m"
CHANGE = f"-f {PACK} -f label.yaml {SETTING}"
LABEL = "{apiVersion: v1, kind: Namespace, metadata: {name: images, labels: {stowplan.io/profile: pack}}}"
"""The `kubectl label` of docs/adopt.md, as a file that is only planned."""
POOL = """
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: batch}
spec:
  disruption: {consolidationPolicy: WhenEmpty, consolidateAfter: 30m}
  limits: {cpu: "40"}
  template:
    spec:
      expireAfter: Never
      nodeClassRef: {group: karpenter.k8s.aws, kind: EC2NodeClass, name: default}
      requirements:
      - {key: node.kubernetes.io/instance-type, operator: In, values: [m5.xlarge]}
      - {key: karpenter.sh/capacity-type, operator: In, values: [on-demand]}
      taints: [{key: dedicated, value: batch, effect: NoSchedule}]
"""


class Reader:
    """Somebody with a shell, a cluster, and a Deployment in the namespace images."""

    def __init__(self, cluster, folder):
        self.cluster, self.folder = cluster, folder
        folders = [Path(program(name)).parent for name in ("helm", "kubectl")] + [Path(sys.executable).parent]
        path = os.pathsep.join([*map(str, folders), os.environ["PATH"]])
        self.variables = {**os.environ, "PATH": path, "KUBECONFIG": str(cluster.plane.kubeconfig), "IMAGE": "stowplan"}

    def run(self, command):
        done = subprocess.run(
            ["bash", "-ec", command], cwd=self.folder, env=self.variables, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout

    def plan(self, arguments):
        """Plan in this process, since a new one and its worker take longer to start than these plans take."""
        with chdir(self.folder):
            return invoke(*PLAN.split(), "--kubeconfig", self.cluster.plane.kubeconfig, *arguments.split()).stdout

    def prepare(self):
        (self.folder / "label.yaml").write_text(LABEL)
        (self.folder / "karpenter.yaml").write_text(POOL_DEFINITION)
        self.run("kubectl apply -f karpenter.yaml; kubectl wait --for=condition=Established -f karpenter.yaml")
        self.cluster.kubectl("apply", "-f", "-", stdin=POOL)
        self.run("kubectl create namespace images; kubectl label namespace images team=media")
        labels = {"app": "resize"}
        cores = int(self.cluster.kubectl.get("nodes")["items"][0]["status"]["allocatable"]["cpu"])
        template = {"metadata": {"labels": labels}, "spec": pod("resize", DEFAULT, cpu=f"{250 * cores}m")["spec"]}
        # Its image cannot be pulled here, so a rollout must not wait for ready pods.
        spec = {"replicas": 3, "selector": {"matchLabels": labels}, "strategy": {"type": "Recreate"}}
        manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "resize"}}
        manifest["spec"] = spec | {"template": template}
        self.cluster.kubectl("apply", "-n", "images", "-f", "-", stdin=json.dumps(manifest))
        self.cluster.until(lambda: self.schedulers() == [DEFAULT] * 3, "the pods have a node")

    def apply(self, folder):
        """Run the command in the first line of each patch."""
        self.run(f"cd {folder}; sed -n 's/ --context CONTEXT$//; s/^# kubectl /kubectl /p' *.yaml | sh -e")

    def schedulers(self):
        pods = self.cluster.api.all("v1", "Pod", "images")
        return [found["spec"]["schedulerName"] for found in pods if "nodeName" in found["spec"]]

    def replace_pods(self, scheduler):
        """Replace the pods until all are of that scheduler. The API server takes a moment to follow a policy."""

        def are_new():
            self.run("kubectl -n images delete pods --all --grace-period=0 --force")
            self.cluster.until(lambda: len(self.schedulers()) == 3, "the new pods have a node")
            return self.schedulers() == [scheduler] * 3

        self.cluster.until(are_new, f"new pods go to {scheduler}")

    def has_current_status(self):
        pods = self.cluster.api.all("v1", "Pod", "images")
        nodes = {found["spec"].get("nodeName") for found in pods if found["spec"]["schedulerName"] == "pack"}
        return (self.work().get("pods"), self.work().get("nodes")) == (3, len(nodes))

    def work(self):
        return self.cluster.status("pack").get("work", {})


def commands_of(page, heading):
    """Return the helm and kubectl commands of one section."""
    section = page.read_text(encoding="utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^    ((?:helm|kubectl) .*)", section, re.MULTILINE)


def test_the_profile_of_the_readme_is_planned_applied_seen_and_undone(rig, repository, tmp_path):
    readme = (repository / "README.md").read_text(encoding="utf-8")
    assert f"stowplan plan --example -f {PACK} --scheduler-for images {SETTING}" in readme
    (shown,) = re.findall(r"^```yaml\n(.*?)^```", readme, re.DOTALL | re.MULTILINE)
    shown, whole = (yaml.safe_load(text)["spec"] for text in (shown, (repository / PACK).read_text(encoding="utf-8")))
    assert shown["scoringStrategy"]["type"] == whole["scoringStrategy"]["type"]
    assert shown["plugins"]["multiPoint"] == whole["plugins"]["multiPoint"]

    commands = commands_of(repository / "docs/deploy.md", "Install with Helm")
    assert [command.split()[0] for command in commands] == ["helm", "kubectl", "helm", "kubectl"]
    assert commands_of(repository / "README.md", "Install the operator") == commands[:1]
    (label,) = commands_of(repository / "docs/adopt.md", "Route a namespace")
    pools = (repository / "docs/node-pools.md").read_text(encoding="utf-8")
    first_pool = re.search(r"^```yaml\n(.*?)^```", pools, re.DOTALL | re.MULTILINE)[1]
    # There is no Prometheus here. tests/gitops/test_without_scheduler.py runs the review itself.
    (tmp_path / "review.yaml").write_text("simulations: {live: {enabled: true}}\n")
    commands = [command.replace("deploy/helm/review.yaml", "review.yaml") for command in commands]
    for name in ("deploy", "examples"):
        (tmp_path / name).symlink_to(repository / name)
    with pod_cluster(rig, None, tmp_path / "cluster") as cluster:
        reader, minor = Reader(cluster, tmp_path), minor_version(cluster.api)
        has_policy = minor >= 36
        reader.prepare()
        for node in cluster.kubectl.get("nodes")["items"]:
            cluster.api.patch(node, {"status": {"nodeInfo": {"kubeletVersion": f"v1.{minor}.0"}}}, subresource="status")

        answer = reader.plan(CHANGE)
        assert ("namespaceProfiles.enabled" in answer) == has_policy, answer
        assert ("route-not-available" in answer) == (not has_policy), answer
        if not has_policy:
            assert "route-not-available" not in reader.plan(f"{CHANGE} --patch {PATCHES}")
            commands = [command.replace(" --set namespaceProfiles.enabled=true", "") for command in commands]
        commands.append(f"stowplan {PLAN} --results own -f {PACK} --scheduler-for images")
        # tests/gitops/test_adoption.py takes a profile from Shadow to Active.
        for command in (*commands, f"kubectl apply -f {PACK}", label.replace("shop", "images")):
            reader.run(command)
        reader.apply("stowplan-plan/patches/proposed")
        cluster.wait("pack", Ready="True")
        cluster.kubectl("apply", "-f", "-", stdin=first_pool)
        reader.run("kubectl wait --for=condition=Ready --timeout=120s spnp/default")
        assert "Recommend" in reader.run("kubectl get spnp")
        assert "This cluster costs" in reader.run("stowplan plan --no-replay --results today")

        if has_policy:
            reader.replace_pods("pack")
        else:
            reader.replace_pods(DEFAULT)
            cluster.wait("pack", Ready="True", Unrouted="True")
            assert "PodsNotRouted" in reader.run("kubectl describe sprof pack")
            reader.apply(PATCHES)
        cluster.until(reader.has_current_status, "the status counts the pods and their nodes")
        assert reader.work()["namespaces"] == ["images"]
        # After a miss, the condition is held for longer than this test takes.
        assert ("unroutedNamespaces" in reader.work()) == (not has_policy)
        table = reader.run("kubectl get sprof")
        row = dict(zip(*map(str.split, table.splitlines()), strict=True))
        assert (row["PLACED"], row["PENDING"], row["NODES"]) == ("3", "0", str(reader.work()["nodes"]))
        assert int(row["FULL%"]) >= 25

        assert json.loads(reader.plan(CHANGE))["review"]["unappliedEdits"] == 0
        assert ("routingPolicy" in (tmp_path / "stowplan-plan/data/cluster.json").read_text()) == has_policy
        undo = json.loads(reader.plan(f"--patch {UNDO}"))["review"]["undo"]
        assert undo["undone"] == undo["edits"] == (2 if has_policy else 3)

        reader.apply(UNDO)
        reader.replace_pods(DEFAULT)
        assert [profile["metadata"]["name"] for profile in cluster.kubectl.get("sprof")["items"]] == ["pack"]
        assert any(line.startswith("SchedulerProfile pack") for line in undo["byHand"])
        reader.run(f"kubectl delete -f {PACK}")
        namespace = cluster.kubectl.get("namespace/images")
        assert namespace["status"]["phase"] == "Active"
        assert list(namespace["metadata"]["labels"]) == ["kubernetes.io/metadata.name", "team"]
        assert cluster.kubectl.get("nodepools.karpenter.sh/batch")["spec"]["disruption"]["consolidateAfter"] == "30m"
