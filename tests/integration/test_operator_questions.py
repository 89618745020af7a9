"""Questions asked with spec.change and with `stowplan plan`, on a real control plane with a real Prometheus."""

import json
import re

import pytest
import yaml
from click.testing import CliRunner

from end_to_end import questions
from integration.kube_api import sure
from integration.recorded_shop import recorded_shop
from integration.simulation_bench import conditions, settled, simulation, warnings_about
from stowplan_operator.cli import cli
from support.operators import OperatedCluster, container, edited, resource, size

pytestmark = [pytest.mark.rig, pytest.mark.slow]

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


@pytest.fixture(scope="module")
def site(rig, repository, tmp_path_factory):
    with recorded_shop(rig, repository, tmp_path_factory.mktemp("questions"), 1500) as made:
        yield made


def planned(site, change, folder, *more):
    """Return the exit code and the headline of the command."""
    options = [f"--set={setting}" for setting in change.get("set", ())]
    for field, option in (("manifests", "-f"), ("patches", "--patch")):
        if field in change:
            (folder / "change.yaml").write_text(change[field])
            options += [option, str(folder / "change.yaml")]
    source = [f"--kubeconfig={site.bench.plane.kubeconfig}", f"--prometheus-url={site.url}", "--history=20m"]
    common = ["--fail-on=harm,not-evaluated", "-j1", "-q", "--no-report", f"--results={folder}/plan"]
    done = CliRunner().invoke(cli, ["plan", *source, *options, *common, *more])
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
    spec = {"duration": "20m", "run": {"live": {"peak": False}}, "change": {**change, "wholeCluster": True}}
    site.bench.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(simulation(name, spec)))
    status = settled(site.api, site.operator, name)
    last = status["lastResult"]
    code, printed = planned(site, change, tmp_path, "--no-peak")
    assert printed.startswith(words_of(last["message"]))
    assert (last["outcome"], code) == (outcome, 0 if outcome == "NoHarm" else 3)
    assert conditions(status)["Harmless"] == ("True Passed" if outcome == "NoHarm" else f"False {outcome}")
    assert last["headline"] == outcome or (last["headline"], outcome) == ("Caution", "NoHarm")
    assert last["headline"] in site.bench.kubectl("get", "sim", name).split()
    assert last["candidates"][0]["changes"]
    if fix is None:
        site.bench.kubectl("wait", "--for=condition=Harmless", f"sim/{name}", "--timeout=10s")
    else:
        assert fix in last["findings"][0]["fix"]
        if name == "memory":
            assert last["findings"][0]["trial"] == "fixed"
        site.operator.until(lambda: outcome in warnings_about(site.api, name), "there is a Warning")


def test_by_default_a_change_gets_the_answer_of_a_quick_plan(site, tmp_path):
    change = {"set": ["deploy/checkout:memoryLimit=256Mi"]}
    sure(site.api.create(simulation("default-run", {"duration": "20m", "run": {"live": {}}, "change": change})))
    last = settled(site.api, site.operator, "default-run")["lastResult"]
    code, printed = planned(site, change, tmp_path, "--quick")
    assert printed.startswith(words_of(last["message"]))
    assert last["outcome"] == "Harm"
    assert code == 3


def test_a_cut_is_not_harmless_on_a_history_of_minutes(site):
    spec = {"duration": "20m", "run": {"live": {}}, "change": {"set": ["hpa/shop/web:target=80"]}}
    sure(site.api.create(simulation("short", spec)))
    status = settled(site.api, site.operator, "short")
    assert conditions(status)["Harmless"] == "False NotEvaluated"
    (finding,) = (each for each in status["lastResult"]["findings"] if each["code"] == "history-too-short")
    # The shop's history grows while the tests run. Once it rounds to an hour, the step accepts that hour.
    assert finding["fix"].endswith(("spec.run.live.peak: false", "spec.run.live.minHistory: 1h"))


def test_the_example_gets_the_answer_that_the_kind_suite_expects(site, repository):
    sure(site.api.create(simulation("example", questions.example_question(repository, "Child"))))
    questions.assert_example_saves(settled(site.api, site.operator, "example"))


def test_live_questions_get_the_answers_that_the_kind_suite_expects(site):
    for name, setting, outcome in (("less", "memoryLimit=256Mi", "Harm"), ("more", "replicas=4", "NoHarm")):
        sure(site.api.create(simulation(name, questions.live_question(f"deploy/shop/checkout:{setting}", "Child"))))
        questions.assert_live_outcome(settled(site.api, site.operator, name), outcome)


def shown_below(command, page):
    """Return the output that a page shows for a command."""
    (output,) = re.findall(rf"^\$ {re.escape(command)}\n(.*?)^(?:\$ |```)", page, re.DOTALL | re.MULTILINE)
    return output


def test_the_manual_shows_the_real_answer(site, repository):
    page = (repository / "docs/ask-the-operator.md").read_text(encoding="utf-8")
    manual = page.partition("\n## Ask about a change\n")[2]
    manifest = re.search(r"^```yaml\n(.*?)^```", manual, re.DOTALL | re.MULTILINE)[1]
    site.bench.kubectl("apply", "--filename=-", stdin=manifest)
    status = settled(site.api, site.operator, "limit")

    table = site.bench.kubectl("get", "sim", "limit")
    assert without_ages(shown_below("kubectl get sim limit", manual)) == without_ages(table)

    excerpt = yaml.safe_load(shown_below("kubectl get sim limit -o yaml", manual).replace("  ...\n", ""))
    (finding,) = excerpt["lastResult"]["findings"]
    for field, value in finding.items():
        assert words_of(str(value)) == words_of(str(status["lastResult"]["findings"][0][field]))

    site.bench.kubectl("wait", "--for=condition=Finished", "sim/limit", "--timeout=10s")
    waited = site.bench.plane.kubectl("wait", "--for=condition=Harmless", "sim/limit", "--timeout=0")
    assert waited.returncode == 1


def without_ages(table):
    return words_of(re.sub(r"\b(\d+[ms])+\b", "", table))


@pytest.mark.further_case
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
    site.bench.kubectl("wait", "--for=condition=Finished", "sim/typo", "--timeout=10s")
    assert "spec.change.set hpa/shop/wbe" in site.bench.kubectl("get", "sim", "typo")
    refused = site.api.create(simulation("long", {**spec, "change": {"manifests": "a" * 200_001}}))
    assert "spec.change.manifests: Too long" in refused.body["message"]


def test_an_edit_of_an_operator_s_resource_is_answered_in_its_name(site):
    old = resource("KafkaNodePool", "broker", "kafka.strimzi.io", replicas=1, resources=size("1Gi", "100m"))
    pod_set, cluster = resource("StrimziPodSet", "events-broker", "core.strimzi.io"), OperatedCluster()
    cluster.member("events-broker-0", pod_set, {"containers": [container("kafka", size("1Gi", "100m"))]})
    sure(site.api.create(cluster.objects[-1]))
    change = {"base": json.dumps(old), "manifests": json.dumps(edited(old, resources=size("64Gi", "100m")))}
    sure(site.api.create(simulation("kafka", {"duration": "20m", "run": {"live": {}}, "change": change})))
    status = settled(site.api, site.operator, "kafka")
    assert status["lastResult"]["message"].startswith("Harm: pods of KafkaNodePool shop/broker would find no node")
    assert "taken to mean the pod events-broker-0" in status["lastResult"]["candidates"][0]["changes"][-1]
    assert "StatefulSet" not in json.dumps(status)
