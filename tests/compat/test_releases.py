"""Everything that earlier releases offered still exists, and everything that they stored still opens.

The JSON files and archives beside this file were recorded from the commits in README.md. Never regenerate them.
"""

from __future__ import annotations

import ast
import enum
import gzip
import importlib
import inspect
import json
import tarfile
from pathlib import Path
from types import SimpleNamespace

import click
import msgspec
import pytest
import yaml
from click.testing import CliRunner

from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.results.findings.wording import as_predicted
from stowplan_autoscaling.cosim.results.survey import SYMPTOMS_FILE
from stowplan_autoscaling.drills import DrillReport
from stowplan_autoscaling.experiment import read_comparison
from stowplan_autoscaling.questions.answer.change_answer import answer_of, headline_of
from stowplan_autoscaling.questions.judge.today.merging import one_for_each_object
from stowplan_autoscaling.questions.runs.measuring import Measures
from stowplan_autoscaling.report import write_report
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import RunReport, read_summary
from stowplan_autoscaling.tuning import TuningReport
from stowplan_operator.cli import cli
from stowplan_operator.handlers.simulations.runner.summary import summary_of

pytestmark = pytest.mark.shares_runs

HERE = Path(__file__).resolve().parent
CRDS = HERE.parents[1] / "crds"


@pytest.fixture
def stored(tmp_path):
    with tarfile.open(HERE / "stored.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    return tmp_path / "stored"


# ---- the command line ------------------------------------------------------------------------------------------------


def commands() -> dict[str, dict]:
    """Every command of the installed program, with its options and arguments."""
    found: dict[str, dict] = {}

    def walk(path: str, command: click.Command, parent: click.Context | None) -> None:
        context = click.Context(command, parent, **command.context_settings)
        options, arguments = {}, []
        for each in command.get_params(context):
            if isinstance(each, click.Option):
                for name in (*each.opts, *each.secondary_opts):
                    options[name] = {
                        "takes_value": not (each.is_flag or each.count),
                        "multiple": each.multiple,
                        "required": each.required,
                        "choices": [str(choice) for choice in getattr(each.type, "choices", ())],
                    }
            else:
                arguments.append({"name": each.name, "nargs": each.nargs, "required": each.required})
        # click keeps the help option of a command's first use, which in a test may have been without its group.
        options |= dict.fromkeys(command.get_help_option_names(context), options["--help"])
        found[path] = {"options": options, "arguments": arguments}
        if isinstance(command, click.Group):
            for name in command.list_commands(context):
                walk(f"{path} {name}", command.get_command(context, name), context)

    walk("stowplan", cli, None)
    return found


def test_commands_options_and_arguments_stay():
    now = commands()
    for path, old in json.loads((HERE / "cli.json").read_text())["commands"].items():
        new = now[path]
        for name, was in old["options"].items():
            assert _option_problem(was, new["options"].get(name)) == "", f"{path} {name}"
        for name, option in new["options"].items():
            assert not option["required"] or old["options"][name]["required"], f"{path} now requires {name}"
        for was, argument in zip(old["arguments"], new["arguments"][: len(old["arguments"])], strict=True):
            assert argument["nargs"] in {was["nargs"], -1}, f"{path} {was['name']}"


def _option_problem(was: dict, option: dict | None) -> str:
    if option is None:
        return "is gone"
    if option["takes_value"] != was["takes_value"] or (was["multiple"] and not option["multiple"]):
        return "takes its value in another way"
    lost = [choice for choice in was["choices"] if option["choices"] and choice not in option["choices"]]
    return f"no longer takes {', '.join(lost)}" if lost else ""


# ---- Python ----------------------------------------------------------------------------------------------------------


def parameters(value: object) -> list[str] | None:
    """Names of the parameters of a function or class; None for all else. Those of enums are Python's, not ours."""
    if not (inspect.isclass(value) or inspect.isroutine(value)) or isinstance(value, enum.EnumMeta):
        return None
    try:
        found = inspect.signature(value).parameters.values()
    except NameError:  # a struct whose annotations are imported only for type checking
        return list(value.__struct_fields__)
    except (TypeError, ValueError):
        return None
    return [each.name for each in found if each.kind not in {each.VAR_POSITIONAL, each.VAR_KEYWORD}]


def test_python_names_and_parameters_stay():
    for module_name, names in json.loads((HERE / "python_api.json").read_text())["modules"].items():
        module = importlib.import_module(module_name)
        for name, was in names.items():
            now = parameters(getattr(module, name)) or []
            assert set(was.get("parameters", ())) <= set(now), f"{module_name}.{name}"


def test_routes_metric_names_and_condition_reasons_stay():
    """The tests of operator and worker check what each one means; this one notices a rename of both code and test."""
    texts = {
        node.value
        for path in (HERE.parents[1] / "operator").rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(node, ast.Constant)
    }
    for names in json.loads((HERE / "served.json").read_text()).values():
        assert [name for name in names if name not in texts] == []


# ---- stored files ----------------------------------------------------------------------------------------------------


def stowplan(*arguments):
    result = CliRunner().invoke(cli, [str(each) for each in arguments])
    assert result.exit_code == 0, result.output
    return result.stdout


@pytest.mark.parametrize("file", ["tiny.yaml", "objects/simulation.yaml"])
def test_a_stored_simulation_runs_into_a_stored_results_directory(stored, file):
    assert read_summary(str(stored / "run")).complete
    printed = stowplan("simulate", "-f", stored / file, "--results", stored / "run", "-o", "json")
    assert json.loads(printed)["complete"]


def test_new_fields_leave_the_digest_of_a_stored_simulation_as_it_was(stored):
    """A report shows only the runs whose digest is that of their input."""
    recorded = read_summary(str(stored / "run")).inputs
    assert load_simulation(str(stored / "tiny.yaml"), seed=recorded.seed).digest == recorded.digest


def test_a_stored_profile_is_valid(stored):
    assert "error" not in stowplan("profile", "lint", stored / "objects/schedulerprofile.yaml")


@pytest.mark.slow
def test_a_stored_comparison_opens_whole_and_is_continued(stored):
    folder = stored / "compare"
    report = read_comparison((folder / "comparison.json").read_bytes())
    runs = [read_summary(str(folder / run.folder)) for each in report.candidates for run in each.runs]
    assert (report.is_complete, [run.complete for run in runs]) == (True, [True] * 4)
    write_report(report, str(folder), str(stored / "opened.html"))
    printed = stowplan("compare", "-f", stored / "tiny.yaml", "--results", folder, "-j1", "--no-report", "-o", "json")
    assert json.loads(printed)["isComplete"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("plan-and-tune", "plan"),
        ("plan-and-tune", "tune"),
        ("0.2.0", "plan-0.2"),
        ("0.3.0", "plan-0.3"),
        ("0.4.0", "plan-0.4"),
        ("0.5.0", "plan-0.5"),
        ("0.8.0", "rebuilt-0.8"),
    ],
)
def test_the_stored_results_of_plan_and_tune_open_and_run_again(tmp_path, file, name):
    with tarfile.open(HERE / f"{file}.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    folder = tmp_path / name
    write_report(read_comparison((folder / "comparison.json").read_bytes()), str(folder), str(tmp_path / "opened.html"))
    if name == "tune":
        assert msgspec.json.decode((folder / "tuning.json").read_bytes(), type=TuningReport).changes
    options = ("--duration", "10m", "--results", tmp_path / "again", "-j1", "--no-report", "-o", "json")
    assert json.loads(stowplan("compare", "-f", folder / "simulation.yaml", *options))["isComplete"]


@pytest.mark.slow
def test_a_stored_recording_is_read_whole(tmp_path):
    with tarfile.open(HERE / "0.3.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    options = ("--results", tmp_path / "again", "--seeds", "1", "-j1", "--no-report", "-o", "json")
    now = json.loads(stowplan("plan", "--snapshot", tmp_path / "bookshop.stowplan", *options))
    then = json.loads((tmp_path / "plan-0.3/comparison.json").read_text())
    new, old = ({total["name"]: total["recorded"] for total in answer["backtest"]["totals"]} for answer in (now, then))
    assert old.keys() == {"replicaHours", "nodeHours", "cost"}
    assert new == pytest.approx(old, abs=0.05)


@pytest.mark.slow
def test_the_stored_patches_of_plan_can_be_planned_again(tmp_path):
    for version in ("0.3.0", "0.4.0"):
        with tarfile.open(HERE / f"{version}.tar.gz") as archive:
            archive.extractall(tmp_path, filter="data")
    question = ("--snapshot", tmp_path / "bookshop.stowplan", "--patch", tmp_path / "plan-0.4/patches/proposed")
    printed = stowplan("plan", *question, "--results", tmp_path / "again", "--seeds", "1", "-j1", "--no-report")
    assert "averageUtilization 50 -> 70" in printed


@pytest.fixture
def release_5(tmp_path):
    with tarfile.open(HERE / "0.5.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    return tmp_path


def plan_with_patches(folder, patches, *options):
    question = ("--snapshot", folder / "bookshop-0.5.stowplan", "--patch", folder / patches)
    return stowplan("plan", *question, "--results", folder / "again", "--seeds", "1", "-j1", "--no-report", *options)


@pytest.mark.slow
def test_a_plan_keeps_the_keys_and_metrics_of_its_json(release_5):
    now = json.loads(plan_with_patches(release_5, "plan-0.5/patches/proposed", "-o", "json"))
    then = json.loads((release_5 / "plan-0.5/comparison.json").read_text())
    assert then.keys() <= now.keys()
    assert then["candidates"][-1]["metrics"].keys() <= now["candidates"][-1]["metrics"].keys()


@pytest.mark.slow
def test_a_stored_undo_is_read_as_an_undo(release_5):
    """The recording is older than the change. An ordinary patch would not be reported as never applied."""
    printed = plan_with_patches(release_5, "plan-0.5/undo/proposed")
    assert "the cluster has none of the edits" in " ".join(printed.split())


@pytest.mark.slow
def test_the_stored_patches_of_a_drill_repair_it(release_5):
    options = ("--results", release_5 / "again", "-j1", "-o", "json")
    now = json.loads(stowplan("drill", "--example", "node", "--patch", release_5 / "drill-0.5/patches", *options))
    assert "degraded" in {drill["status"] for drill in now["baseline"]}
    assert {drill["status"] for drill in now["drills"]} == {"passed"}


@pytest.mark.slow
def test_a_stored_small_run_opens_and_its_question_keeps_its_keys(release_5):
    with tarfile.open(HERE / "0.6.0.tar.gz") as archive:
        archive.extractall(release_5, filter="data")
    folder = release_5 / "quick-0.6"
    then = (folder / "comparison.json").read_bytes()
    write_report(read_comparison(then), str(folder), str(release_5 / "opened.html"))
    # With the rush of the whole recording, the small run would not be enough.
    now = plan_with_patches(release_5, "quick-0.6/patches/proposed", "--quick", "--history", "10m", "-o", "json")
    assert json.loads(then).keys() <= json.loads(now).keys()
    assert not read_comparison(now.encode()).scope.is_whole_cluster


@pytest.mark.slow
def test_a_stored_question_with_a_change_still_passes(tmp_path):
    options = ("--results", tmp_path / "again", "-j1", "--no-report", "-o", "json")
    assert json.loads(stowplan("compare", "-f", HERE / "question-0.6.yaml", *options))["isComplete"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "file", "command"),
    [("first-0.7", "comparison.json", ("plan", "--no-replay")), ("advice-0.7", "tuning.json", ("tune", "--quick"))],
)
def test_a_stored_answer_without_a_replay_opens_and_its_question_keeps_its_keys(release_5, name, file, command):
    with tarfile.open(HERE / "0.7.0.tar.gz") as archive:
        archive.extractall(release_5, filter="data")
    folder = release_5 / name
    write_report(read_comparison((folder / "comparison.json").read_bytes()), str(folder), str(release_5 / "old.html"))
    if file == "tuning.json":
        assert msgspec.json.decode((folder / file).read_bytes(), type=TuningReport).changes
    options = ("--results", release_5 / "again", "--no-report", "-o", "json")
    now = json.loads(stowplan(*command, "--snapshot", release_5 / "bookshop-0.5.stowplan", *options))
    assert json.loads((folder / file).read_text()).keys() <= now.keys()


@pytest.mark.slow
def test_a_merge_into_a_stored_component_keeps_its_patches_and_the_users_edit(release_5):
    with tarfile.open(HERE / "0.8.0.tar.gz") as archive:
        archive.extractall(release_5, filter="data")
    component = release_5 / "merged-0.8"
    patch = component / "deployment_bookshop_search.yaml"
    patch.write_text(patch.read_text().replace("880Mi", "3Gi"))
    stored_files = set(component.iterdir())
    options = ("--merge-into", component, "--only", "bookshop/search", "--results", release_5 / "again", "--no-report")
    stowplan("tune", "--quick", "--snapshot", release_5 / "bookshop-0.5.stowplan", *options)
    assert stored_files <= set(component.iterdir())
    assert "3Gi" in patch.read_text()


@pytest.fixture
def release_9(release_5):
    with tarfile.open(HERE / "0.9.0.tar.gz") as archive:
        archive.extractall(release_5, filter="data")
    return release_5


def test_stored_results_with_events_open(release_9):
    folder = release_9 / "events-0.9"
    report = read_comparison((folder / "comparison.json").read_bytes())
    write_report(report, str(folder), str(release_9 / "opened.html"))
    (stored_finding, *_) = json.loads((folder / "comparison.json").read_text())["candidates"][0]["findings"]
    assert report.candidates[0].findings[0].code == stored_finding["code"]


@pytest.mark.slow
def test_the_stored_undo_of_a_file_is_read_as_an_undo(release_9):
    assert "the cluster has none of the edits" in " ".join(plan_with_patches(release_9, "undo-0.9").split())


@pytest.mark.slow
def test_a_merge_into_stored_manifests_keeps_the_users_edit(release_9):
    options = ("--merge-into", release_9 / "plain-0.9", "--results", release_9 / "again", "--no-report")
    stowplan(
        "tune", "--quick", "--only", "bookshop/search", "--snapshot", release_9 / "bookshop-0.5.stowplan", *options
    )
    assert "900m" in (release_9 / "plain-0.9/search.yaml").read_text()


@pytest.mark.parametrize("file", sorted(path.name for path in HERE.glob("*.tar.gz")))
def test_every_stored_comparison_gets_its_outcomes_and_prints(file):
    with tarfile.open(HERE / file) as archive:
        names = [name for name in archive.getnames() if name.endswith("/comparison.json")]
        reports = [read_comparison(archive.extractfile(name).read()) for name in names]
    assert reports
    for report in reports:
        words = [side.outcome.word for side in report.candidates if not side.is_baseline]
        headline, *_ = headline_of(report)
        assert "\n\n" in markdown(answer_of(report))
        if report.review is not None and len(words) == 1:
            assert headline.startswith(words[0])


def stored_files(archive_name, file_name):
    with tarfile.open(HERE / archive_name) as archive:
        return [archive.extractfile(name).read() for name in archive.getnames() if name.endswith(f"/{file_name}")]


@pytest.mark.parametrize("file", sorted(path.name for path in HERE.glob("*.tar.gz")))
def test_every_stored_report_keeps_each_value(file):
    readers = {
        "comparison.json": read_comparison,
        "summary.json": msgspec.json.Decoder(RunReport).decode,
        "measures.json": msgspec.json.Decoder(Measures).decode,
        "tuning.json": msgspec.json.Decoder(TuningReport).decode,
        "drills.json": msgspec.json.Decoder(DrillReport).decode,
    }
    for name, read in readers.items():
        for text in stored_files(file, name):
            assert_keeps(json.loads(msgspec.json.encode(read(text))), json.loads(text))


@pytest.mark.parametrize("file", sorted(path.name for path in HERE.glob("*.tar.gz")))
def test_every_stored_comparison_becomes_todays_record(file):
    for text in stored_files(file, "comparison.json"):
        report = read_comparison(text)
        assert [note.text for note in report.notes] == list(report.assumptions)
        for side in report.candidates:
            assert all(found.title for found in (*side.findings, *side.explanations))
            if report.review is not None and not side.is_baseline:
                assert side.outcome.checks
        assert read_comparison(msgspec.json.encode(report)) == report


@pytest.mark.parametrize(
    ("stored", "title"),
    [
        ({"text": "only a text"}, "Only a text"),
        ({"text": "", "code": "hpa-at-max", "cause": "load", "message": "an HPA is full"}, "An HPA is full"),
    ],
)
def test_a_stored_finding_without_a_title_is_shown_in_its_own_words(stored, title):
    (text,) = stored_files("stored.tar.gz", "comparison.json")
    document = json.loads(text)
    document["candidates"][0]["findings"] = [stored | {"seeds": document["seeds"]}]
    report = read_comparison(json.dumps(document).encode())
    assert as_predicted(report.candidates[0].findings[0]).title == title
    assert title in markdown(answer_of(report, details=True))


def test_a_first_comparison_opens_after_a_later_release_has_written_it_again():
    (text,) = stored_files("stored.tar.gz", "comparison.json")
    assert read_comparison(json.dumps(json.loads(text) | {"coverage": None}).encode()) == read_comparison(text)


def test_stored_rehearsed_releases_open_whole():
    with tarfile.open(HERE / "0.10.0.tar.gz") as archive:
        text = archive.extractfile("releases-0.10/comparison.json").read()
    opened = json.loads(msgspec.json.encode(read_comparison(text).candidates[1].after_releases))
    assert json.loads(text)["candidates"][1]["afterReleases"].items() <= opened.items()


def assert_keeps(opened, stored):
    """Assert that every stored value is still there. A later version may add keys."""
    if isinstance(stored, dict):
        for key, value in stored.items():
            assert_keeps(opened[key], value)
    elif isinstance(stored, list):
        for opened_item, stored_item in zip(opened, stored, strict=True):
            assert_keeps(opened_item, stored_item)
    else:
        assert opened == stored


@pytest.mark.parametrize("field", ["outcome", "control"])
def test_a_stored_outcome_and_its_control_open_whole(field):
    with tarfile.open(HERE / "0.11.0.tar.gz") as archive:
        text = archive.extractfile("control-0.11/comparison.json").read()
    opened = json.loads(msgspec.json.encode(read_comparison(text).candidates[1]))
    assert opened[field]
    assert_keeps(opened[field], json.loads(text)["candidates"][1][field])


def test_a_stored_undo_keeps_its_predicted_saving(tmp_path):
    with tarfile.open(HERE / "0.11.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    question = ("--snapshot", tmp_path / "after.json", "--patch", tmp_path / "control-0.11/undo/proposed")
    options = ("--no-prometheus", "--results", tmp_path / "again", "--seeds", "1", "-j1", "--no-report")
    assert "predicted: 140 USD" in stowplan("plan", *question, *options)


def test_a_stored_answer_gets_the_record_of_its_cost():
    with tarfile.open(HERE / "0.11.0.tar.gz") as archive:
        changed = read_comparison(archive.extractfile("control-0.11/comparison.json").read()).candidates[1]
    assert changed.cost_choice.basis == "control"
    assert changed.cost_choice.rises[0] == pytest.approx(changed.outcome.cost.unrounded)


@pytest.mark.slow
def test_a_stored_recording_keeps_its_usual_peak(tmp_path):
    with tarfile.open(HERE / "0.12.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    folder = tmp_path / "peak-0.12"
    text = (folder / "comparison.json").read_bytes()
    assert_keeps(json.loads(msgspec.json.encode(read_comparison(text))), json.loads(text))
    question = ("--snapshot", tmp_path / "levels-0.12.stowplan", "--set", "hpa/web:max=3", "--fail-on", "harm")
    result = CliRunner().invoke(cli, ["plan", "--quick", *map(str, question), "--results", str(folder), "--no-report"])
    assert result.exit_code == 3, result.output


def test_stored_checks_and_the_choice_of_a_cost_open_whole():
    with tarfile.open(HERE / "0.13.0.tar.gz") as archive:
        text = archive.extractfile("checks-0.13/comparison.json").read()
    opened = json.loads(msgspec.json.encode(read_comparison(text)))
    assert opened["candidates"][1]["outcome"]["checks"]
    assert opened["candidates"][1]["costChoice"]
    assert_keeps(opened, json.loads(text))


@pytest.mark.slow
def test_a_stored_recording_keeps_its_short_history(tmp_path):
    with tarfile.open(HERE / "0.13.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    question = ("--snapshot", tmp_path / "short-0.13.stowplan", "--set", "deploy/web:replicas=2", "--seeds", "1")
    printed = stowplan("plan", "--quick", *question, "--results", tmp_path / "checks-0.13", "-j1", "--no-report")
    assert printed.startswith("Caution")


def test_stored_landings_open_whole_and_give_the_same_placement():
    with tarfile.open(HERE / "0.14.0.tar.gz") as archive:
        text = archive.extractfile("landings-0.14/comparison.json").read()
        last_result = json.load(archive.extractfile("last-result-0.14.json"))
    report = read_comparison(text)
    opened = json.loads(msgspec.json.encode(report))
    assert opened["candidates"][1]["afterReleases"]["landings"]
    assert_keeps(opened, json.loads(text))
    (candidate,) = summary_of(SimpleNamespace(report=report), has_change=False)["candidates"]
    assert candidate["placement"] == last_result["candidates"][0]["placement"]


def test_a_stored_wait_opens_whole_and_gives_the_same_status():
    with tarfile.open(HERE / "0.15.0.tar.gz") as archive:
        text = archive.extractfile("wait-0.15/comparison.json").read()
        last_result = json.load(archive.extractfile("last-result-0.15.json"))
    report = read_comparison(text)
    opened = json.loads(msgspec.json.encode(report))
    assert opened["candidates"][1]["wait"]
    assert_keeps(opened, json.loads(text))
    (candidate,) = summary_of(SimpleNamespace(report=report), has_change=False)["candidates"]
    assert candidate["wait"] == last_result["candidates"][0]["wait"]


def test_stored_incidents_open_whole():
    with tarfile.open(HERE / "0.16.0.tar.gz") as archive:
        text = archive.extractfile("incidents-0.16/comparison.json").read()
    opened = json.loads(msgspec.json.encode(read_comparison(text)))
    assert opened["incidents"]
    assert opened["backtest"]["missedIncidents"]
    assert_keeps(opened, json.loads(text))


def test_the_stored_side_effects_of_a_drill_open_whole():
    with tarfile.open(HERE / "0.16.0.tar.gz") as archive:
        text = archive.extractfile("drill-0.16/drills.json").read()
    opened = json.loads(msgspec.json.encode(msgspec.json.decode(text, type=DrillReport)))
    assert opened["sideEffects"]
    assert_keeps(opened, json.loads(text))


def test_a_stored_undo_lists_what_it_spared(tmp_path):
    with tarfile.open(HERE / "0.16.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    question = ("--snapshot", tmp_path / "undo-0.16/after.json", "--patch", tmp_path / "undo-0.16/undo-manifests")
    options = ("--no-prometheus", "--results", tmp_path / "again", "--seeds", "1", "-j1", "--no-report")
    assert "which were 6 before the change" in " ".join(stowplan("plan", *question, *options).split())


def test_the_stored_edit_of_an_operators_resource_is_asked_about_again(tmp_path):
    with tarfile.open(HERE / "0.17.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    folder = tmp_path / "resource-0.17"
    (stored,) = json.loads((folder / "comparison.json").read_text())["review"]["diff"]
    options = ("--results", tmp_path / "again", "--seeds", "1", "-j1", "--no-report", "-o", "json")
    (again,) = json.loads(stowplan("compare", "-f", folder / "simulation.yaml", *options))["review"]["diff"]
    assert stored["resourceEdit"]["fields"]
    assert_keeps(again, stored)


def test_a_stored_drill_opens(tmp_path):
    with tarfile.open(HERE / "0.2.0.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    folder = tmp_path / "drill-0.2"
    text = (folder / "drills.json").read_bytes()
    opened = msgspec.to_builtins(msgspec.json.decode(text, type=DrillReport))
    assert json.loads(text)["drills"][0].keys() <= opened["drills"][0].keys()
    assert load_simulation(str(folder / "drills/current.yaml")).spec.candidates


# ---- custom resources ------------------------------------------------------------------------------------------------


def schema_paths(schema: dict, path: str = "") -> set[str]:
    """Every property at any depth: spec.a, spec.list[].b, spec.map{}.c."""
    found: set[str] = set()
    for name, child in schema.get("properties", {}).items():
        found |= {f"{path}.{name}", *schema_paths(child, f"{path}.{name}")}
    for key, sign in (("items", "[]"), ("additionalProperties", "{}")):
        if isinstance(schema.get(key), dict):
            found |= schema_paths(schema[key], path + sign)
    return found


def _served(texts: list[bytes]) -> dict[str, dict]:
    """Schemas by Kind/version."""
    documents = [each for text in texts for each in yaml.safe_load_all(text) if isinstance(each, dict)]
    return {
        f"{crd['spec']['group']}/{version['name']} {crd['spec']['names']['kind']}": version["schema"]["openAPIV3Schema"]
        for crd in documents
        if crd.get("kind") == "CustomResourceDefinition"
        for version in crd["spec"]["versions"]
        if version["served"]
    }


def _misfits(value: object, schema: dict, path: str) -> list[str]:
    """Fields that a schema would prune, requires and does not find, or no longer has among its choices."""
    if "enum" in schema and value not in schema["enum"]:
        return [f"{path} may not be {value}"]
    if isinstance(value, list):
        return [each for item in value for each in _misfits(item, schema.get("items", {}), f"{path}[]")]
    if not isinstance(value, dict) or "properties" not in schema or path == ".metadata":
        return []
    found = [f"{path}.{name} is required" for name in schema.get("required", ()) if name not in value]
    for name, child in value.items():
        if name in schema["properties"]:
            found += _misfits(child, schema["properties"][name], f"{path}.{name}")
        elif not schema.get("x-kubernetes-preserve-unknown-fields"):
            found.append(f"{path}.{name} is unknown")
    return found


def test_crds_keep_every_field_and_take_stored_resources(stored):
    old = _served([gzip.decompress(file.read_bytes()) for file in sorted((stored / "crds").glob("*.gz"))])
    new = _served([file.read_bytes() for file in sorted(CRDS.glob("*.yaml"))])
    assert len(old) == 3
    for kind, schema in old.items():
        assert schema_paths(schema) - schema_paths(new[kind]) == set(), kind
    for file in [*sorted((stored / "objects").glob("*.yaml")), HERE / "question-0.6.yaml"]:
        for value in yaml.safe_load_all(file.read_text()):
            assert _misfits(value, new[f"{value['apiVersion']} {value['kind']}"], "") == [], file.name
    last_result = new["stowplan.io/v1alpha1 Simulation"]["properties"]["status"]["properties"]["lastResult"]
    for version in ("0.14", "0.15"):
        with tarfile.open(HERE / f"{version}.0.tar.gz") as archive:
            candidates = json.load(archive.extractfile(f"last-result-{version}.json"))["candidates"]
        assert _misfits(candidates, last_result["properties"]["candidates"], ".status.lastResult.candidates") == []


def test_a_stored_symptom_without_a_title_is_shown_in_its_own_words(release_9):
    folder = release_9 / "events-0.9"
    symptom = {
        "code": "broken-in-snapshot",
        "cause": "crash",
        "objects": ["Deployment shop/api"],
        "evidence": {"detail": "container app: CrashLoopBackOff", "pods": 1, "down": "Deployment shop/api"},
        "message": "in the snapshot, shop/api has a failing container",
    }
    (folder / SYMPTOMS_FILE).write_text(json.dumps([symptom]))
    options = ("--seeds", "1", "-j1", "--no-report", "--results", release_9 / "again")
    result = CliRunner().invoke(cli, list(map(str, ("compare", "-f", folder / "simulation.yaml", *options))))
    assert "1. In the snapshot, shop/api has a failing container" in result.output


def test_stored_findings_without_a_title_are_not_told_as_one():
    (text,) = stored_files("stored.tar.gz", "comparison.json")
    document = json.loads(text)
    symptom = {"code": "broken-in-snapshot", "objects": ["Deployment shop/api"], "text": "", "seeds": document["seeds"]}
    document["candidates"][0]["findings"] = [symptom | {"cause": "crash", "message": text} for text in ("a", "b")]
    findings = read_comparison(json.dumps(document).encode()).candidates[0].findings
    assert one_for_each_object(findings) == list(findings)
