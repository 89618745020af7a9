"""Questions asked with spec.change and with `stowplan plan`, on a real control plane with a real Prometheus."""

import json
import re
import time
from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest
import yaml
from click.testing import CliRunner

from integration.kube_api import sure
from integration.operator_bench import ACCOUNT, operator_bench
from integration.simulation_bench import PATIENCE, conditions, grant, settled, simulation, warnings_about
from stowplan_operator.cli import cli
from stowplan_operator.handlers.simulations.rights import SIMULATION_LIVE
from support import recorded_cluster
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container, hpa

pytestmark = [pytest.mark.rig, pytest.mark.slow]

POOL_DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: nodepools.karpenter.sh}
spec:
  group: karpenter.sh
  scope: Cluster
  names: {kind: NodePool, plural: nodepools}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""
POOL = """
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: default}
spec:
  template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [size-4]}]}}
  disruption: {consolidationPolicy: WhenEmpty, consolidateAfter: 1m}
"""
PROFILE = """
apiVersion: stowplan.io/v1alpha1
kind: SchedulerProfile
metadata: {name: pack}
spec: {schedulerName: pack, scoringStrategy: {type: MostAllocated}}
"""
HEAP = """
kind: Deployment
metadata: {name: search}
spec: {template: {spec: {containers: [{name: app, env: [{name: JAVA_TOOL_OPTIONS, value: -Xmx2g}]}]}}}
"""


def recorded():
    """Six nodes in two zones under a steady load, from 25 minutes ago until well after the tests have ended."""
    cluster = RecordedCluster(3600)
    for number in range(6):
        labels = {"karpenter.sh/nodepool": "default", "karpenter.sh/capacity-type": "on-demand"}
        cluster.node(f"node-{number}", 4, labels={**labels, "topology.kubernetes.io/zone": "ab"[number % 2]})
    app = container(cpu="1")
    app["resources"]["limits"] = {"memory": "512Mi"}
    for name, replicas, load in (("web", 9, 4.4), ("search", 3, 1.5), ("checkout", 3, 1.0)):
        lives = [Life(node=f"node-{(number + len(name)) % 6}") for number in range(replicas)]
        cluster.workload(name, lives, load, memory=300 * 2**20, containers=[app])
    cluster.add(hpa("web", 50, minReplicas=2, maxReplicas=20))
    spec = {"selector": {"app": "checkout"}, "ports": [{"port": 80}]}
    metadata = {"name": "checkout", "namespace": NAMESPACE}
    cluster.add({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    return cluster


def create(bench, objects):
    """Create the objects of a dump, with their owners and the status of its pods."""
    uids = {}
    for value in objects:
        dumped = value["metadata"].pop("uid")
        for owner in value["metadata"].get("ownerReferences", ()):
            owner["uid"] = uids[owner["uid"]]
        uids[dumped] = sure(bench.api.create(value))["metadata"]["uid"]
        if value["kind"] == "Pod":
            status = json.dumps({"status": value["status"]})
            bench.kubectl(
                "patch", "pod", value["metadata"]["name"], "-n", NAMESPACE, "--subresource=status", "-p", status
            )


@pytest.fixture(scope="module")
def site(rig, repository, tmp_path_factory):
    folder = tmp_path_factory.mktemp("questions")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(recorded_cluster, "START", int(time.time()) - 1500)
        cluster = recorded()
        history = cluster.write(folder)[1]
    with ExitStack() as stack:
        bench = stack.enter_context(operator_bench(rig, repository, folder))
        api = stack.enter_context(closing(bench.api))
        bench.kubectl("delete", "nodes", "--all")
        bench.kubectl("create", "namespace", NAMESPACE)
        bench.kubectl("apply", "--filename=-", stdin=POOL_DEFINITION)
        bench.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=50s")
        bench.kubectl("apply", "--filename=-", stdin=POOL)
        create(bench, cluster.objects)
        grant(api, "test-live", SIMULATION_LIVE, ACCOUNT)
        url = stack.enter_context(serving(history, folder / "prometheus"))
        options = ["--simulation-live", "--simulation-prometheus", url]
        operator = stack.enter_context(bench.operator(folder, options=options))
        operator.patience = PATIENCE
        operator.wait_acting()
        yield SimpleNamespace(bench=bench, api=api, operator=operator, url=url)


def planned(site, change, folder):
    """Return the exit code and the headline of the command."""
    options = [f"--set={setting}" for setting in change.get("set", ())]
    for field, option in (("manifests", "-f"), ("patches", "--patch")):
        if field in change:
            (folder / "change.yaml").write_text(change[field])
            options += [option, str(folder / "change.yaml")]
    source = [f"--kubeconfig={site.bench.plane.kubeconfig}", f"--prometheus-url={site.url}", "--history=20m"]
    common = ["--fail-on=harm,not-evaluated", "-j1", "-q", "--no-report", f"--results={folder}/plan"]
    done = CliRunner().invoke(cli, ["plan", *source, *options, *common])
    assert done.exit_code in {0, 3}, done.output
    return done.exit_code, words_of(done.stdout)


def words_of(text):
    """Leave out the figures, since the two histories end at different moments."""
    return " ".join(re.sub(r"[0-9][0-9.,]*", "", text).replace("->", "→").split())


def rarely(*values):
    return pytest.param(*values, marks=pytest.mark.exhaustive)


@pytest.mark.parametrize(
    ("name", "change", "outcome", "fix"),
    [
        ("target", {"set": ["hpa/shop/web:target=80"]}, "NoHarm", None),
        rarely("pool", {"set": ["nodepool/default:consolidationPolicy=WhenEmptyOrUnderutilized"]}, "NoHarm", None),
        rarely("profile", {"manifests": PROFILE}, "NoHarm", None),
        rarely("maximum", {"set": ["hpa/shop/web:max=4"]}, "Harm", "maxReplicas"),
        ("memory", {"set": ["deploy/checkout:memoryLimit=256Mi"]}, "Harm", "limit"),
        rarely("selector", {"set": ["Service/checkout:spec.selector.app=chekout"]}, "Harm", "selector"),
        rarely("nowhere", {"set": ["deploy/search:spec.template.spec.nodeSelector.disk=ssd"]}, "Harm", "node"),
        ("heap", {"patches": HEAP}, "NotEvaluated", "heap"),
        rarely("recreate", {"set": ["deploy/search:spec.strategy={type: Recreate}"]}, "NoHarm", None),
    ],
)
def test_a_change_gets_the_answer_of_plan(site, tmp_path, name, change, outcome, fix):
    spec = {"duration": "20m", "run": {"live": {}}, "change": {**change, "wholeCluster": True}}
    site.bench.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(simulation(name, spec)))
    status = settled(site.api, site.operator, name)
    last = status["lastResult"]
    code, printed = planned(site, change, tmp_path)
    assert printed.startswith(words_of(last["message"]))
    assert (last["outcome"], code) == (outcome, 0 if outcome == "NoHarm" else 3)
    assert conditions(status)["Harmless"] == ("True Passed" if outcome == "NoHarm" else f"False {outcome}")
    assert outcome in site.bench.kubectl("get", "sim", name).split()
    assert last["candidates"][0]["changes"]
    if fix is None:
        site.bench.kubectl("wait", "--for=condition=Harmless", f"sim/{name}", "--timeout=10s")
    else:
        assert fix in last["findings"][0]["fix"]
        site.operator.until(lambda: outcome in warnings_about(site.api, name), "there is a Warning")


def shown_below(command, page):
    """Return the output that a page shows for a command."""
    (output,) = re.findall(rf"^\$ {re.escape(command)}\n(.*?)^(?:\$ |```)", page, re.DOTALL | re.MULTILINE)
    return output


def test_the_readme_and_the_manual_show_the_real_answer(site, repository, tmp_path):
    readme = (repository / "README.md").read_text(encoding="utf-8")
    manual = (repository / "docs/ask-the-operator.md").read_text(encoding="utf-8")
    (manifest,) = re.findall(r"^```yaml\n(.*?)^```", readme, re.DOTALL | re.MULTILINE)
    question = yaml.safe_load(manifest)
    site.bench.kubectl("apply", "--filename=-", stdin=manifest)
    status = settled(site.api, site.operator, "limit")

    (setting,) = question["spec"]["change"]["set"]
    printed = planned(site, {"set": [setting]}, tmp_path)[1]
    for part in shown_below(f"stowplan plan --history 20m --set {setting}", readme).split("[...]"):
        assert words_of(part) in printed
    table = site.bench.kubectl("get", "sim", "limit")
    assert without_ages(shown_below("kubectl get sim limit", readme)) == without_ages(table)

    excerpt = yaml.safe_load(shown_below("kubectl get sim limit -o yaml", manual).replace("  ...\n", ""))
    (finding,) = excerpt["lastResult"]["findings"]
    for field, value in finding.items():
        assert words_of(str(value)) == words_of(str(status["lastResult"]["findings"][0][field]))

    site.bench.kubectl("wait", "--for=condition=Succeeded", "sim/limit", "--timeout=10s")
    waited = site.bench.plane.kubectl("wait", "--for=condition=Harmless", "sim/limit", "--timeout=0")
    assert waited.returncode == 1


def without_ages(table):
    return words_of(re.sub(r"\b(\d+[ms])+\b", "", table))


def test_without_a_change_it_reviews_the_cluster_as_plan_does(site, tmp_path):
    sure(site.api.create(simulation("nightly", {"duration": "20m", "run": {"live": {}}})))
    status = settled(site.api, site.operator, "nightly")
    assert planned(site, {}, tmp_path)[1].startswith(words_of(status["lastResult"]["message"]))
    assert "Harmless" not in conditions(status)
    assert any("consolidationPolicy" in finding["fix"] for finding in status["lastResult"]["findings"])


def test_a_typo_is_invalid_and_a_text_that_is_too_long_is_not_stored(site):
    spec = {"duration": "20m", "run": {"live": {}}, "change": {"set": ["hpa/shop/wbe:target=80"]}}
    sure(site.api.create(simulation("typo", spec)))
    status = settled(site.api, site.operator, "typo")
    assert (conditions(status)["Accepted"], conditions(status)["Harmless"]) == ("False Invalid", "Unknown Invalid")
    assert "shop/web" in status["result"]["message"]
    refused = site.api.create(simulation("long", {**spec, "change": {"manifests": "a" * 200_001}}))
    assert "spec.change.manifests: Too long" in refused.body["message"]
