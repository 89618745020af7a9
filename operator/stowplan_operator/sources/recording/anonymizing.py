"""Replace the names in a recording, with one table for objects and series so that they still match."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, template_in
from stowplan_autoscaling.cosim.loading.schedulers.running import with_snapshot_data
from stowplan_autoscaling.inputs.config_maps import ANONYMIZED, SNAPSHOT
from stowplan_autoscaling.inputs.spelled import LABEL_PREFIX, spelled_label
from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory
from stowplan_autoscaling.questions.fitting.snapshot import Object, key_of
from stowplan_autoscaling.questions.fitting.spellings import node_label_keys
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer

from .contents import WEEKS_NOT_READ, Contents

_NAMELESS_LABELS: Final = frozenset(
    "bound capacity_type fact instance_type key le metric_target_type owner_kind resource series type uid zone".split()
)
"""The values of these labels are constants of the queries, or stay in a snapshot too. All others are replaced."""


def anonymized(contents: Contents) -> Contents:
    """Return the contents with names replaced, and without the notes and server messages that may quote them."""
    labelled = (part for value in contents.objects for part in (value, template_in(value)))
    label_keys = {spelled_label(key): key for part in labelled for key in at(part, "metadata", "labels")}
    label_keys |= node_label_keys(contents.objects)
    names = Anonymizer(contents.objects)
    usage = contents.usage
    if usage is not None:
        parts: dict[str, Any] = {
            field: _history(part, names, label_keys) if isinstance(part, History) else _series(part, names)
            for field, part in usage.history._asdict().items()
        }
        usage = replace(usage, history=LongHistory(**parts))
    return replace(
        contents,
        objects=[_object(each, names) for each in with_snapshot_data(contents.objects, {ANONYMIZED: "true"})],
        listing=replace(contents.listing, notes=[]),
        histories=[_history(each, names, label_keys) for each in contents.histories],
        usage=usage,
        levels=None if contents.levels is None else _history(contents.levels, names, label_keys),
        levels_absence=WEEKS_NOT_READ if contents.levels_failed else contents.levels_absence,
        server_digest="",
    )


def _object(value: Object, names: Anonymizer) -> Object:
    if (value["kind"], key_of(value).name) != ("ConfigMap", SNAPSHOT):
        return names.object(value)
    return {**value, "data": names.snapshot_data(value.get("data") or {})}


def _history(history: History, names: Anonymizer, label_keys: Mapping[str, str]) -> History:
    signals = dict(history.signals)
    if Signal.LAST_NODES in signals:
        # Only this signal has the store's own labels, whose names may be private too.
        last = signals[Signal.LAST_NODES]
        signals[Signal.LAST_NODES] = [each._replace(labels={"node": each.label("node")}) for each in last]
    for signal, found in signals.items():
        if signal is Signal.POD_LABELS:
            signals[signal] = [_pod_labels(series, names, label_keys) for series in found]
            continue
        signals[signal] = _series(found, names)
        if signal in {Signal.ONE_OFF_PODS, Signal.NODE_TRAITS}:
            signals[signal] = [
                renamed._replace(labels={**renamed.labels, **_key_and_value(series, names, label_keys)})
                for series, renamed in zip(found, signals[signal], strict=True)
            ]
    gaps = {each.text: each.model_copy(update={"reason": "history: the data may be partial"}) for each in history.gaps}
    return replace(
        history,
        signals=signals,
        gaps=tuple(gaps.values()),
        warnings=tuple(gaps[text].text if text in gaps else text for text in history.warnings),
    )


def _key_and_value(series: Series, names: Anonymizer, label_keys: Mapping[str, str]) -> dict[str, str]:
    """Return the labels that describe a taint, toleration, selector or annotation, replaced as they are in objects."""
    rule = {name: series.labels[name] for name in ("key", "value", "operator", "effect") if name in series.labels}
    if series.label("fact") != "selector":
        return dict(names.value(rule))
    renamed = names.value({**rule, "key": label_keys.get(series.label("key"), series.label("key"))})
    return {**renamed, "key": spelled_label(renamed["key"])}


def _pod_labels(series: Series, names: Anonymizer, label_keys: Mapping[str, str]) -> Series:
    """Return a series whose labels' names are the keys of a pod's labels, with those replaced as in objects."""
    own = {
        name.removeprefix(LABEL_PREFIX): text for name, text in series.labels.items() if name.startswith(LABEL_PREFIX)
    }
    replaced = names.value({label_keys.get(key, key): text for key, text in own.items()}, "labels")
    others = {name: text for name, text in series.labels.items() if not name.startswith(LABEL_PREFIX)}
    (renamed,) = _series([series._replace(labels=others)], names)
    spelled = {LABEL_PREFIX + spelled_label(key): text for key, text in replaced.items()}
    return renamed._replace(labels={**renamed.labels, **spelled})


def _series(found: Sequence[Series], names: Anonymizer) -> list[Series]:
    renamed = []
    for each in found:
        labels = {label: text if label in _NAMELESS_LABELS else names.name(text) for label, text in each.labels.items()}
        renamed.append(each._replace(labels=labels))
    return renamed
