"""In which settings candidates differ, and which of them mattered."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from msgspec.structs import replace

from stowplan_autoscaling.questions.diff.loaded import records_between
from stowplan_autoscaling.questions.judge.aggregation.settings import (
    Settings,
    changes,
    effects_of,
    settings_of_all,
    settings_report,
)
from stowplan_autoscaling.questions.judge.verdicts.statistics import paired
from stowplan_autoscaling.questions.runs.storage.comparison import ChangedSetting, Difference
from stowplan_autoscaling.resources import load_simulation
from support.experiments import WEB, comparison
from support.optional import some
from support.simulations import write


def changed(folder: Path, **candidate: Any) -> tuple[ChangedSetting, ...]:
    """What a candidate changes, as its settings show it."""
    simulation = comparison(candidates=[{"name": "today"}, {"name": "x", **candidate}])
    path = write(folder, simulation)
    return changes_from(path, "today")


def changes_from(path: str, baseline: str) -> tuple[ChangedSetting, ...]:
    records = records_between(*(load_simulation(path, candidate=name) for name in (baseline, "x")))
    return changes(*settings_of_all({baseline: (), "x": records}).values())


def test_a_change_of_the_spec_has_its_path(tmp_path: Path) -> None:
    """Lists by name; the nodes that come of it are no settings."""
    found = changed(tmp_path, spec={"cluster": {"nodeGroups": {"plain": {"count": 3}}}, "settle": "1m"})
    assert found == (
        ChangedSetting(path="cluster.nodeGroups[plain].count", baseline="2", value="3"),
        ChangedSetting(path="settle", baseline="0s", value="1m"),
    )


def test_a_change_of_an_object_has_its_name(tmp_path: Path) -> None:
    """Whether by a patch or by a request."""
    found = changed(tmp_path, requests=[{"target": WEB, "cpu": "250m"}])
    path = "Deployment shop/web: spec.template.spec.containers[web].resources.requests.cpu"
    assert found == (ChangedSetting(path=path, baseline="500m", value="250m"),)


def test_a_change_of_the_scheduler_is_one_of_its_configuration(tmp_path: Path) -> None:
    """With all defaults, so that a file and what stands in the simulation can be compared."""
    args = {"scoringStrategy": {"type": "MostAllocated", "resources": [{"name": "cpu", "weight": 1}]}}
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"pluginConfig": [{"name": "NodeResourcesFit", "args": args}]}],
    }
    found = changed(tmp_path, spec={"schedulerProfiles": {"configuration": configuration}})
    assert [(each.baseline, each.value) for each in found if each.path.endswith("scoringStrategy.type")] == [
        ("LeastAllocated", "MostAllocated")
    ]
    assert {each.path.partition("[")[0] for each in found} == {"schedulerProfiles"}
    assert all("[default-scheduler].pluginConfig[NodeResourcesFit]" in each.path for each in found)


def test_an_empty_candidate_changes_nothing(tmp_path: Path) -> None:
    """Nor does its description."""
    assert changed(tmp_path, description="the same") == ()


# ---- what mattered ---------------------------------------------------------------------------------------------------

SETTINGS: dict[str, Settings] = {
    "a": {"x": "1", "y": "1", "z": "0"},
    "b": {"x": "2", "y": "1", "z": "0"},
    "c": {"x": "2", "y": "2", "z": "0"},
}


def step(candidate: str, baseline: str, size: float) -> Difference:
    pairs = [(10 + size, 10.0)] * 6
    return some(paired(candidate, baseline, "cost", pairs, better="lower", tolerance=0.5))


def test_what_one_setting_did_is_told_apart_from_what_two_did() -> None:
    """a and b differ in x, b and c in y: c against a, with both, says nothing more."""
    differences = [step("b", "a", -3), step("c", "a", -3.2), step("c", "b", -0.2), step("a", "b", 3)]
    effects = effects_of(SETTINGS, differences, ["cost"])
    assert [(effect.settings, effect.difference.median) for effect in effects] == [(("x",), -3), (("y",), -0.2)]
    assert [effect.difference.outcome for effect in effects] == ["better", "no difference"]


def test_settings_that_mattered_come_first() -> None:
    """A setting in which all agree does not come at all."""
    effects = effects_of(SETTINGS, [step("b", "a", -0.1), step("c", "b", 4)], ["cost"])
    found = settings_report(SETTINGS, effects)
    assert [(each.path, each.is_alone, each.mattered) for each in found] == [("y", True, ("cost",)), ("x", True, ())]
    assert found[0].values == {"a": "1", "b": "1", "c": "2"}


def test_settings_that_only_change_together_share_their_effect() -> None:
    """And are not alone."""
    settings = {"a": SETTINGS["a"], "c": SETTINGS["c"]}
    effects = effects_of(settings, [step("c", "a", 2)], ["cost"])
    assert [effect.settings for effect in effects] == [("x", "y")]
    assert [(each.is_alone, each.mattered) for each in settings_report(settings, effects)] == [(False, ("cost",))] * 2


def test_metrics_that_are_no_goal_do_not_count() -> None:
    """There would be one that moved by chance."""
    assert effects_of(SETTINGS, [step("b", "a", 2)], ["waiting.p95"]) == ()


def test_of_several_values_of_a_setting_the_one_counts_that_did_most() -> None:
    settings = {name: {"x": name} for name in "abc"}
    (effect,) = effects_of(settings, [step("b", "a", 0), step("c", "a", -5), step("a", "c", 5)], ["cost"])
    assert (effect.difference.candidate, effect.difference.outcome) == ("c", "better")


def test_a_setting_that_never_changes_alone_is_not_forgotten() -> None:
    settings = {**SETTINGS, "c": {"x": "3", "y": "2", "z": "0"}}
    effects = effects_of(settings, [step("b", "a", -1), step("c", "a", -6), step("c", "b", -5)], ["cost"])
    assert [effect.settings for effect in effects] == [("x", "y"), ("x",)]


def test_entries_of_one_name_are_told_apart(tmp_path: Path) -> None:
    """A Pods metric and an External one are both called rps; the first one changes."""
    sources = [{"name": "rps", "type": kind, "demand": "visits", "value": "Rate"} for kind in ("Pods", "External")]
    other = {"metrics": {"sources": [{**sources[0], "window": "5m"}, {**sources[1], "window": "4m"}]}}
    path = write(tmp_path, comparison(metrics={"sources": sources}, candidates=[{"name": "x", "spec": other}]))
    found = changes_from(path, "")
    assert [(each.path, each.value) for each in found] == [
        ("metrics.sources[0].window", "5m"),
        ("metrics.sources[1].window", "4m"),
    ]


def test_a_setting_that_does_nothing_alone_is_not_credited_with_what_others_did() -> None:
    settings = {**SETTINGS, "c": {"x": "3", "y": "2", "z": "0"}}
    effects = effects_of(settings, [step("b", "a", 0), step("c", "a", -6), step("c", "b", -6)], ["cost"])
    found = settings_report(settings, effects)
    assert [(each.path, each.is_alone, each.mattered) for each in found] == [("y", False, ("cost",)), ("x", True, ())]


def test_a_change_of_every_workload_does_not_list_all_settings_for_each_workloads_goal() -> None:
    names = [f"web-{number}" for number in range(200)]
    settings = {"a": dict.fromkeys(names, "1"), "b": dict.fromkeys(names, "2")}
    cost, goals = step("b", "a", -6), ["cost", *(f"unserved.{name}" for name in names)]
    effects = effects_of(settings, [replace(cost, metric=goal) for goal in goals], goals)
    assert [(effect.difference.metric, len(effect.settings)) for effect in effects] == [("cost", 200)]


def test_a_candidate_takes_more_than_a_thousand_patches(tmp_path: Path) -> None:
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    patches = [{"target": target, "patch": {"spec": {"replicas": count}}} for count in range(1200)]
    document = comparison(candidates=[{"name": "x", "patches": patches}])
    loaded = load_simulation(write(tmp_path, comparison()), candidate="x", document=document)
    assert loaded.of("Deployment")[0].value["spec"]["replicas"] == 1199
