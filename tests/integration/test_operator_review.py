"""The nightly review beside the command line, on a real control plane with a real Prometheus.

The tests are steps on one cluster, in order.
"""

import base64
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from end_to_end import questions
from gitops.helm import rendered
from gitops.monitoring import dashboard_queries, query
from integration.control_plane import HOST
from integration.recorded_shop import recorded_shop
from integration.simulation_bench import conditions, fetch_report, job_of, settled, simulation, status_of
from stowplan_operator.cli import cli
from stowplan_operator.handlers.simulations.child import MODULE, ONE_THREAD
from stowplan_operator.handlers.simulations.runs import time_of, timestamp
from support.prometheus import serving

pytestmark = [pytest.mark.rig, pytest.mark.slow]

BOOK = "type,price,currency\nsize-4,0.50,EUR\n"
MONTHLY = 6 * 0.50 * 730


@pytest.fixture(scope="module")
def site(rig, repository, tmp_path_factory):
    folder = tmp_path_factory.mktemp("review")
    book = folder / "prices.csv"
    book.write_text(f"{BOOK}size-8,-1,EUR\n")
    options = [f"--simulation-prices={book}", "--simulation-retry-period=2s"]
    options += ["--simulation-jobs", "--worker-image=stowplan:test", f"--pod-ip={HOST}"]
    with recorded_shop(rig, repository, folder, 3600, *options) as made:
        made.bench.kubectl("apply", f"--filename={repository}/deploy/kustomize/components/simulation-jobs/rbac.yaml")
        made.book, made.folder = book, folder
        made.bench.kubectl("set", "env", "-n=shop", "deployment/checkout", "PASSWORD=hunter2")
        yield made


def command(site, *words):
    source = [f"--kubeconfig={site.bench.plane.kubeconfig}", f"--prometheus-url={site.url}", f"--prices={site.book}"]
    options = [f"--results={site.folder / words[0]}", "-j1", "-q", "--no-report", "-ojson"]
    done = CliRunner().invoke(cli, [*words, *source, *options])
    assert done.exit_code == 0, done.output
    return json.loads(done.stdout)


def patches_in(folder):
    paths = (path for name in ("patches", "undo") for path in (folder / name).rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): path.read_bytes().decode() for path in paths}


def fetch(site, name):
    done = fetch_report(site.bench.plane.kubeconfig, name, f"--results={site.folder / name}")
    assert done.exit_code == 0, done.stderr
    patches = patches_in(site.folder / name)
    assert patches
    assert "hunter2" not in done.stdout + str(patches)
    return patches


def command_with_the_patches_of(site, name, *words):
    """Return the answer of a command on the operator's window. That ended at a multiple of 15 s during its run."""
    last, patches = status_of(site.api, name)["lastResult"], fetch(site, name)
    began, ended = (time_of(last, field) // 10**9 - 30 for field in ("startTime", "completionTime"))
    for end in range(began // 15 * 15, ended + 1, 15):
        answer = command(site, *words, f"--end={timestamp(end * 10**9)}")
        if patches_in(site.folder / words[0]) == patches:
            break
    assert patches_in(site.folder / words[0]) == patches
    return answer


def test_the_chart_s_review_waits_for_a_wrong_price_book_to_be_fixed(site):
    # The shop has an hour of history, which gets advice only in a window that the user chose.
    review = {"enabled": True, "run": {"tune": {"lookback": "1h", "by": "app"}}}
    values = {"crds": {"enabled": False}, "simulations": {"live": {"enabled": True}, "review": review}}
    nightly = rendered(values)["Simulation nightly"]
    nightly["spec"]["duration"] = "1h"
    site.bench.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(nightly))
    result = settled(site.api, site.operator, "nightly")["result"]
    assert result["reason"] == "PricesInvalid"
    assert "line 3" in result["message"]
    site.book.write_text(BOOK)
    site.operator.until(lambda: status_of(site.api, "nightly")["result"]["reason"] != "PricesInvalid", "it runs again")
    status = status_of(site.api, "nightly")
    assert conditions(status)["Succeeded"] == "True Completed", status
    assert "2,190 EUR" in status["summary"]["message"]


def test_it_has_the_advice_and_the_costs_of_the_commands(site):
    last = status_of(site.api, "nightly")["lastResult"]
    tuned = command_with_the_patches_of(site, "nightly", "tune", "--quick", "--history=1h", "--lookback=1h")
    assert tuned["summary"].removeprefix(tuned["headline"]) in last["message"]
    assert "Nothing is broken" not in last["message"]
    repairs = [change["subject"] for change in tuned["changes"] if change["isRepair"]]
    assert [repair["object"] for repair in last["advice"]["repairs"]] == repairs != []
    (cluster,) = command(site, "plan", "--no-replay", "--history=1h")["candidates"]
    assert last["findingCount"] == len(cluster["findings"])
    cost = sum(row["monthly"] for row in cluster["allocation"]["byNamespace"][:-1])
    assert site.operator.metric("stowplan_review_namespace_cost_per_month") == pytest.approx(cost, rel=0.001)
    bill = {part: cluster["allocation"]["bill"][part] for part in ("used", "idle", "notRequested")}
    # The command's hour ends later than the operator's, and the usage varies.
    assert {part: float(text) for part, text in last["costPerMonth"].items()} == pytest.approx(bill, rel=0.02)


def test_it_exports_the_table_of_the_command_by_a_label(site):
    (cluster,) = command(site, "plan", "--no-replay", "--history=1h", "--by=app")["candidates"]
    *rows, _ = cluster["allocation"]["byLabel"]
    pattern = r'stowplan_review_label_cost_per_month{label="app",label_value="(.+)",simulation="nightly"} (.+)'
    exported = {value: float(cost) for value, cost in re.findall(pattern, site.operator.get("/metrics").text)}
    assert exported == pytest.approx({row["name"]: row["monthly"] for row in rows}, rel=0.001)
    # A pod holds a core and the 300 MiB that it uses, of a node with 4 cores and 16 GiB.
    pod = (1 + 300 / 8192) / 6 * 0.50 * 730
    assert exported == pytest.approx({"web": 9 * pod, "search": 3 * pod, "checkout": 3 * pod}, rel=0.001)


def test_an_annotation_starts_one_run_and_its_event_says_that_the_advice_is_not_new(site):
    kubectl, before = site.bench.kubectl, status_of(site.api, "nightly")["lastResult"]
    assert before["advice"]["isNew"]
    kubectl("annotate", "sim/nightly", "stowplan.io/requested-at=now")
    site.operator.until(lambda: status_of(site.api, "nightly")["lastResult"].get("requestedAt") == "now", "it ran")
    status = status_of(site.api, "nightly")
    assert status["lastResult"]["completionTime"] > before["completionTime"]
    assert "progress" not in status["result"]
    site.operator.until(lambda: "same settings as before" in kubectl("get", "events", "-A"), "the Event is written")
    header, row = kubectl("get", "sim", "nightly").splitlines()
    assert "LAST-RESULT" in header
    assert re.search(r"NeedsRepair .* Only .* of history. Costs 2,190 EUR a month.* repairs?, .* findings?\.$", row)
    assert not {"recommended", "verdict"} & status["lastResult"].keys()


def test_the_advice_is_merged_into_a_repository(site):
    folder = site.folder / "repository/advice"
    for said in ("is a new component", "Nothing was edited"):
        done = fetch_report(site.bench.plane.kubeconfig, "nightly", f"--merge-into={folder}")
        assert done.exit_code == 0, done.stderr
        assert said in done.stderr, done.stderr
    assert {file.name for file in folder.glob("*_*.yaml")} == {
        Path(name).name for name in fetch(site, "nightly") if "_" in name
    }


def test_a_merge_repeats_the_doubt_of_the_status(site):
    patch = json.dumps({"status": {"lastResult": {"advice": {"doubt": "The savings are left out."}}}})
    # A running operator would write its own status again.
    site.operator.stop()
    try:
        site.bench.kubectl("patch", "sim/nightly", "--subresource=status", "--type=merge", f"--patch={patch}")
        done = fetch_report(site.bench.plane.kubeconfig, "nightly", f"--merge-into={site.folder / 'repository/advice'}")
    finally:
        site.operator.start()
    assert "warning: not merged: The savings are left out." in done.stderr


def test_every_panel_has_data_after_a_restart(site):
    site.operator.stop()
    site.operator.start()
    target = {"targets": [f"{HOST}:{site.operator.port}"], "labels": {"namespace": "own", "container": "operator"}}
    config = {"global": {"scrape_interval": "1s"}, "scrape_configs": [{"job_name": "a", "static_configs": [target]}]}
    with serving(None, site.folder / "scraper", config=json.dumps(config)) as url:
        full_cost = "sum(stowplan_review_namespace_full_cost_per_month)"
        site.operator.until(lambda: query(url, full_cost), "the series are scraped")
        assert query(url, full_cost)[0][1] == pytest.approx(MONTHLY, rel=0.001)
        assert query(url, "sum(stowplan_review_label_full_cost_per_month)")[0][1] == pytest.approx(MONTHLY, rel=0.001)
        assert query(url, "sum(stowplan_review_cost_per_month)")[0][1] == pytest.approx(MONTHLY, rel=0.001)
        # The history is too short to estimate the saving, and an unknown saving has no sample.
        assert "savingPerMonth" not in status_of(site.api, "nightly")["lastResult"]["advice"]
        (empty,) = (text for text in dashboard_queries(of_review=True) if not query(url, text))
        assert "stowplan_review_saving_per_month" in empty
        ((_, request),) = query(url, 'stowplan_review_container_request{workload="search",resource="memory"}')
        assert request == 256 << 20


def test_a_job_gets_the_prices_and_a_workload_without_advice_has_its_requests(site):
    """There is no kubelet: the test runs the container's command."""
    tune = {"only": ["shop/search"], "keep": ["cpu", "memory"]}
    review = simulation("as-job", {"duration": "30m", "run": {"live": {}, "executor": "Job", "tune": tune}})
    site.bench.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(review))
    _, secret = job_of(site)
    request = site.folder / "request"
    request.write_bytes(base64.b64decode(secret["data"]["request"]))
    environment = {**os.environ, **ONE_THREAD, "KUBECONFIG": str(site.bench.kubeconfig)}
    subprocess.run([sys.executable, "-m", MODULE, f"--request={request}"], env=environment, check=True)
    assert "2,190 EUR" in settled(site.api, site.operator, "as-job")["summary"]["message"]

    def cores():
        return re.findall(
            r'container_(\w+){resource="cpu",simulation="as-job".* (.+)', site.operator.get("/metrics").text
        )

    site.operator.until(cores, "the series are loaded")
    assert cores() == [("request", "1.0")]


def test_a_review_gets_the_advice_that_the_kind_suite_expects(site, repository):
    review = simulation("short", questions.short_review(repository, "Child"))
    site.bench.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(review))
    questions.assert_review_advises(settled(site.api, site.operator, "short"))
    assert fetch(site, "short")
    site.bench.kubectl("delete", "sim/short")


def apply(site, folder):
    """Run the command in the first line of each patch."""
    for file in folder.glob("*_*.yaml"):
        words = shlex.split(
            file.read_text().splitlines()[0].removeprefix("# kubectl ").removesuffix("--context CONTEXT")
        )
        site.bench.kubectl(*(str(file) if word == file.name else word for word in words))


def test_the_patches_apply_and_their_undo_reverts_them(site):
    def specs():
        return [found["spec"] for found in site.bench.kubectl.get("deployments,hpa", "-n=shop")["items"]]

    before = specs()
    apply(site, site.folder / "nightly/patches")
    assert specs() != before
    apply(site, site.folder / "nightly/undo")
    assert specs() == before


def test_a_harmful_change_keeps_its_answer_and_its_undo_once_it_is_applied(site):
    setting = "deploy/shop/checkout:memoryLimit=256Mi"
    question = simulation("limit", {"duration": "20m", "run": {"live": {}}, "change": {"set": [setting]}})
    site.bench.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(question))
    assert settled(site.api, site.operator, "limit")["summary"]["outcome"] == "Harm"
    command_with_the_patches_of(site, "limit", "plan", "--quick", "--history=20m", f"--set={setting}")

    apply(site, site.folder / "limit/patches/proposed")
    site.bench.kubectl("patch", "sim/limit", "--type=merge", '--patch={"spec": {"run": {"schedule": "0 3 1 1 *"}}}')
    status = settled(site.api, site.operator, "limit")
    assert (status["summary"]["outcome"], conditions(status)["Harmless"]) == ("Applied", "False Harm")
    assert fetch(site, "limit") == patches_in(site.folder / "plan")


@pytest.mark.further_case
def test_a_price_in_the_spec_reaches_the_backtest(site):
    site.book.write_text("")
    spec = {"duration": "10m", "seeds": 1, "run": {"live": {}}, "instanceTypes": [{"name": "size-4", "price": "0.50"}]}
    site.bench.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(simulation("priced", spec)))
    last = settled(site.api, site.operator, "priced")["lastResult"]
    assert (last["predicted"]["costPerHour"], last["backtestErrorPercent"]) == ("3", 0)
