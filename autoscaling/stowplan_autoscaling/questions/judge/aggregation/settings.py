"""Show the changes of all candidates side by side, and tell which of them mattered. Paths look like these:

nodePools[spot].max, schedulerProfiles[default-scheduler].pluginConfig[NodeResourcesFit].args.scoringStrategy.type,
HorizontalPodAutoscaler shop/web: spec.maxReplicas
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.cosim.loading.schema.plugin_args import masked_value
from stowplan_autoscaling.inputs.spec.measures import split_metric
from stowplan_autoscaling.questions.diff.records import ChangeRecord
from stowplan_autoscaling.questions.runs.storage.comparison import (
    ChangedSetting,
    Difference,
    SettingEffect,
    SettingReport,
)

Settings = dict[str, str]

_MOST_PAIRS: Final = 10_000
"""Each effect lists its settings. Beyond this many pairs of setting and goal, only cluster-wide goals get an effect."""


def settings_of_all(candidates: Mapping[str, Sequence[ChangeRecord]]) -> dict[str, Settings]:
    """Return each candidate's value of every setting that any changes, as text. The baseline has no records."""
    unchanged: Settings = {}
    changed: dict[str, Settings] = {name: {} for name in candidates}
    for name, records in candidates.items():
        for record in records:
            if record.printable is not None:
                unchanged[_path(record)] = _text(masked_value(record.leaf.old, record.leaf))
                changed[name][_path(record)] = _text(masked_value(record.leaf.new, record.leaf))
    return {name: unchanged | own for name, own in changed.items()}


def _path(record: ChangeRecord) -> str:
    if record.versions:
        return record.name
    if record.target.kind != SCHEDULER:
        return record.leaf.shown
    profile = f"[{record.target.name}]" if record.target.name else ""
    return f"schedulerProfiles{profile}.{record.leaf.shown}"


def _text(value: Any) -> str:
    if value is None:
        return ""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, list):
        return ", ".join(_text(entry) for entry in value)
    return str(value)


def changes(before: Settings, after: Settings) -> tuple[ChangedSetting, ...]:
    """In which settings one differs from the other, by path."""
    paths = sorted({path for path, _ in before.items() ^ after.items()})
    return tuple(ChangedSetting(path=path, baseline=before.get(path, ""), value=after.get(path, "")) for path in paths)


# ---- what mattered ---------------------------------------------------------------------------------------------------


def effects_of(
    settings: Mapping[str, Settings], differences: Sequence[Difference], goals: Sequence[str]
) -> tuple[SettingEffect, ...]:
    """What settings did to the metrics of goals, the largest first within each metric.

    `differences`: of pairs of candidates; of those that differ in the same settings, the one counts that differs most.
    What several settings did together is left out where pairs that differ in fewer tell of each of them.
    """
    pairs = dict.fromkeys((each.candidate, each.baseline) for each in differences)
    distances = {
        (candidate, baseline): frozenset(change.path for change in changes(settings[baseline], settings[candidate]))
        for candidate, baseline in pairs
    }
    sets = set(distances.values())
    explained = {paths for paths in sets if paths == frozenset().union(*(other for other in sets if other < paths))}
    found: dict[tuple[frozenset[str], str], SettingEffect] = {}
    rank = {metric: position for position, metric in enumerate(dict.fromkeys(goals))}
    for each in differences:
        paths = distances[each.candidate, each.baseline]
        if each.metric not in rank or paths in explained:
            continue
        _, member = split_metric(each.metric)
        if member and len(paths) > 1 and len(paths) * len(goals) > _MOST_PAIRS:
            continue
        known = found.get((paths, each.metric))
        if known is None or _weight(each) > _weight(known.difference):
            found[paths, each.metric] = SettingEffect(settings=tuple(sorted(paths)), difference=each)
    return tuple(
        sorted(
            found.values(),
            key=lambda effect: (
                rank[effect.difference.metric],
                -abs(effect.difference.median),
                effect.settings,
            ),
        )
    )


def _weight(difference: Difference) -> tuple[bool, float]:
    return difference.outcome != "no difference", abs(difference.median)


def settings_report(settings: Mapping[str, Settings], effects: Sequence[SettingEffect]) -> tuple[SettingReport, ...]:
    """The settings in which candidates differ, those that mattered first."""
    paths = {path for each in settings.values() for path in each}
    effects_by_path: dict[str, list[SettingEffect]] = {}
    for effect in effects:
        for path in effect.settings:
            effects_by_path.setdefault(path, []).append(effect)
    found = []
    for path in paths:
        values = {name: each.get(path, "") for name, each in settings.items()}
        if len(set(values.values())) < 2:
            continue
        about = effects_by_path.get(path, [])
        # Where it is known what the setting does by itself, what it did beside others is theirs.
        alone = [effect for effect in about if effect.settings == (path,)]
        moved = dict.fromkeys(
            effect.difference.metric for effect in alone or about if effect.difference.outcome != "no difference"
        )
        found.append(SettingReport(path=path, values=values, is_alone=bool(alone), mattered=tuple(moved)))
    return tuple(sorted(found, key=lambda each: (-len(each.mattered), each.path)))
