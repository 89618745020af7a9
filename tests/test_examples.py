"""The bundled examples give the answers that the README and the manual show, and the text around them holds."""

import json
import re
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_operator.handlers.simulations.runner.summary import summary_of
from stowplan_operator.resources.run_status import CandidateStatus
from support.commands import invoke
from support.shown_answers import PAGES, TASK_PAGES, Terminal, excerpt

pytestmark = pytest.mark.shares_runs


@pytest.fixture(scope="module")
def terminal(tmp_path_factory):
    return Terminal(tmp_path_factory.mktemp("examples"))


@pytest.mark.slow
class TestAnswers:
    def test_the_demo_recommends_a_large_saving_and_shows_its_three_parts(self, terminal):
        result = terminal.run("plan --example")
        assert "generated recording" in result.stderr
        assert result.stdout.startswith("No harm found. Saves ")
        assert len(result.stdout.splitlines()) <= 39
        text = " ".join(result.stdout.split())
        assert re.search(
            r"Next: apply \S+/change\..* operator.* schedulerName: pack in the pod templates of images", text
        )
        assert "takes only the pods that name it" not in text
        assert "USD a month" in "".join(result.stdout.splitlines()[:20])
        assert not [word for word in ("warning", "days old") if word in result.output]
        comparison = json.loads(terminal.read("plan --example", "stowplan-plan/comparison.json"))
        assert comparison["verdict"]["recommended"] == "proposed"
        current, proposed = comparison["candidates"]
        assert proposed["metrics"]["cost"]["median"] < 0.75 * current["metrics"]["cost"]["median"]
        page = terminal.read("plan --example", "stowplan-plan/report.html")
        for change in ("50 → 65", "30m → 5m", "added, scoringStrategy.type MostAllocated"):
            assert change in page
        assert not [each for each in proposed["changes"] if "DefaultPreemption" in each["path"]]

    @pytest.mark.parametrize("part", ["hpa.yaml", "profile.yaml"])
    def test_the_pages_give_the_saving_of_each_part(self, terminal, repository, part):
        example = repository / "examples/bookshop"
        routing = " --scheduler-for images" if part == "profile.yaml" else ""
        answer = terminal.run(f"plan --example --no-report -f '{example / 'change' / part}'{routing}").stdout
        verb, amount, *_ = answer.removeprefix("No harm found. ").replace("Saves about", "Saves").split()
        assert verb == "Saves"
        (written,) = re.findall(rf"\| `{part}` \| (\d+) \|", (example / "README.md").read_text(encoding="utf-8"))
        assert int(amount) == int(written)

    def test_the_first_fix_saves_at_least_half_of_the_amount_beside_it(self, terminal):
        first_answer = terminal.run("plan --example --quick").stdout
        amount = int(re.search(r"costs? (\d+) a month", first_answer)[1])
        fix = re.search(r"stowplan (plan --example --quick --set .*)", first_answer)[1]
        answer = terminal.run(f"{fix} --seeds 1 --no-report").stdout
        saving = re.search(r"aves (?:about )?(\d+) USD", " ".join(answer.split()))
        assert int(saving[1]) >= amount / 2

    def test_a_capped_hpa_is_named_with_its_utilization(self, terminal):
        assert "% against a target of 50%" in " ".join(
            terminal.run("plan --example --set hpa/storefront:max=8").stdout.split()
        )

    def test_the_wait_is_in_every_form_of_the_answer(self, terminal):
        command = "plan --example --set hpa/storefront:min=28"
        report = read_comparison(terminal.read(command, "stowplan-plan/comparison.json").encode())
        screen, page = terminal.run(command).stdout, terminal.read(command, "stowplan-plan/report.html")
        for text in (screen, page, markdown(answer_of(report))):
            assert "Mean wait for a new replica" in text
            assert "Of that, for a node" in text
        assert "A new node is assumed to register" in screen.split("Not certain")[1]
        (status,) = summary_of(SimpleNamespace(report=report), has_change=False)["candidates"]
        wait = CandidateStatus.model_validate(status).wait
        assert wait.message in " ".join(screen.split())
        assert wait.before_seconds == round(report.candidates[1].wait.before.total) > wait.after_seconds

    def test_tune_repairs_and_saves(self, terminal):
        advice = terminal.run("tune --example --seeds 1").stdout
        assert "repairs one workload" in advice
        assert advice.startswith("This advice saves")

    @pytest.mark.parametrize("name", PAGES)
    def test_a_page_shows_what_its_commands_print(self, terminal, repository, name):
        page = (repository / name).read_text(encoding="utf-8")
        assert page == terminal.refreshed(page), "run `make answers`, and check the text around the answers"


@pytest.mark.slow
@pytest.mark.parametrize("name", TASK_PAGES)
def test_a_task_page_shows_what_its_commands_print(terminal, repository, name):
    page = (repository / name).read_text(encoding="utf-8")
    assert page == terminal.refreshed(page), "run `make answers`, and check the text around the answers"


@pytest.mark.slow
def test_the_keda_worker_keeps_its_limit_only_with_the_lower_target(terminal):
    answer = " ".join(terminal.run("compare -f examples/keda-worker/simulation.yaml --no-report").stdout.split())
    assert answer.startswith("Use lower-target: it meets all limits, which today does not")


def test_an_excerpt_follows_a_paragraph_that_has_moved_and_changed():
    printed = ["Saves 9 USD.", "Change", "Findings", "Cost a month: 91 USD", "Why"]
    shown = ["Saves 5 USD.", "[...]", "Cost a month: 95 USD"]
    assert excerpt(printed, shown) == ["Saves 9 USD.", "[...]", "Cost a month: 91 USD", "[...]"]


def test_an_excerpt_marks_a_cut_at_its_end_once_and_no_whole_answer():
    assert excerpt(["Saves 9 USD.", "Change"], ["Saves 5 USD.", "[...]"]) == ["Saves 9 USD.", "[...]"]
    assert excerpt(["Saves 9 USD."], ["Saves 5 USD.", "[...]"]) == ["Saves 9 USD."]


@pytest.mark.parametrize(
    ("command", "flag", "value"),
    [
        ("plan", "--snapshot", "cluster.json"),
        ("plan", "--history", "1h"),
        ("plan", "--migrate", "karpenter"),
        ("tune", "--context", "production"),
        ("tune", "--file", "simulation.yaml"),
    ],
)
def test_the_example_takes_no_other_cluster(command, flag, value, tmp_path):
    result = invoke(command, "--example", flag, value, "--results", tmp_path / "out", code=2)
    assert f"{flag}: cannot be used with --example" in result.stderr
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("options", "has_change"),
    [
        ("", True),
        ("--quick", False),
        ("--only bookshop", False),
        ("--by namespace", False),
        ("--quick --fail-on harm", True),
        ("--quick -o json", True),
        ("--only bookshop --max-cost-increase 0", True),
    ],
)
def test_the_example_adds_no_change_to_a_question_about_today(monkeypatch, options, has_change):
    asked = {}
    monkeypatch.setattr("stowplan_operator.cli.plan_start.run_plan", lambda options, _: asked.update(options))
    invoke("plan", "--example", *options.split())
    assert bool(asked["files"]) == has_change
    assert asked["scheduler_for"] == (("images",) if has_change else ())


def test_no_shipped_change_holds_a_namespace(repository):
    """`kubectl delete -f` of such a file would delete all that the namespace holds."""
    files = [*repository.glob("examples/profiles/*.yaml"), *repository.glob("examples/**/change/*.yaml")]
    texts = [
        file.read_text(encoding="utf-8") for file in (*files, repository / "README.md", *repository.glob("docs/*.md"))
    ]
    assert len(files) > 3
    assert not [text for text in texts if "kind: Namespace" in text]
