"""Build the tables that `make reference` fills into written pages, from the records that the code itself uses."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.setters import ALIASES, short_keys
from stowplan_autoscaling.cosim.edits.setters.node_groups import SHORT_FLAGS
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.cosim.loading.pools.group_objects import GROUP, VERSION
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS
from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS, WorkloadKind
from stowplan_autoscaling.inputs.managed_schedulers import PROVIDERS
from stowplan_autoscaling.questions.fitting.queues.brokers import TRIGGER_TYPES, Broker
from stowplan_autoscaling.supply.cluster_autoscaler.options import default_flags

_OTHER_TARGETS: Final = (
    ("HorizontalPodAutoscaler (`hpa`)", "autoscaling/v2", "HorizontalPodAutoscaler"),
    ("ScaledObject (`so`)", "keda.sh/v1alpha1", "ScaledObject"),
    ("Karpenter's NodePool (`nodepool`)", "karpenter.sh/v1", "NodePool"),
    ("A node group (`nodegroup` or `nodepool`)", VERSION, GROUP),
    ("A scheduler profile (`scheduler`)", "", SCHEDULER),
)
"""What --set takes besides workloads: the title in the table, the apiVersion and the kind."""


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    first, *others = (f"| {' | '.join(row)} |" for row in (header, *rows))
    return "\n".join([first, "|---" * len(header) + "|", *others]) + "\n"


def _codes(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names if name)


def _clouds() -> str:
    rows = []
    for cloud in CLOUDS:
        service = cloud.service.name if cloud.service else ""
        node_classes = _codes(kind.name for kind in cloud.node_classes)
        rows.append((cloud.title, service, _codes(cloud.group_labels), node_classes))
    return _table(("Cloud", "Managed service", "Labels of node groups", "Karpenter's node classes"), rows)


def _scheduler_settings() -> str:
    rows = [(provider.title, f"`--to {name}`") for name, provider in PROVIDERS.items()]
    return _table(("Setting", "`stowplan profile convert`"), rows)


def _kinds() -> str:
    groups: dict[str, list[str]] = {}
    for row in KINDS:
        names = groups.setdefault(row.group, [])
        if row.kind not in names:
            names.append(row.kind)
    rows = [(f"`{group}`" if group else "Core", ", ".join(names)) for group, names in sorted(groups.items())]
    return _table(("API group", "Kinds"), rows)


def _brokers() -> str:
    rows = []
    for broker in Broker:
        triggers = [name for name, reads in TRIGGER_TYPES.items() if reads is broker]
        rows.append((broker.value, _codes(triggers)))
    return _table(("Broker", "KEDA triggers"), rows)


def _sample_of(kind: WorkloadKind) -> dict[str, Any]:
    value: dict[str, Any] = {"spec": {"containers": [{"name": "app"}]}}
    for key in reversed(kind.template_path):
        value = {key: value}
    return {"apiVersion": kind.api_version, "kind": kind.name, **value}


def _set_keys() -> str:
    samples = {f"{name} (`{kind.short_name}`)": _sample_of(kind) for name, kind in WORKLOAD_KINDS.items()}
    samples |= {title: {"apiVersion": version, "kind": kind} for title, version, kind in _OTHER_TARGETS}
    titles: dict[str, list[str]] = {}
    for title, sample in samples.items():
        titles.setdefault(_codes(short_keys(sample)), []).append(title)
    return _table(("Kind", "Keys"), [(", ".join(names), keys) for keys, names in titles.items()])


def _set_aliases() -> str:
    return _table(("Also accepted", "For"), [(f"`{alias}`", f"`{key}`") for alias, key in ALIASES.items()])


def _autoscaler_flags() -> str:
    short = {flag: key for key, flag in SHORT_FLAGS.items()}
    flags = sorted(default_flags().items())
    rows = [(f"`{flag}`", _codes([short.get(flag, "")]), _codes([default])) for flag, default in flags]
    return _table(("Flag", "Short key", "Upstream's default"), rows)


TABLES: Final[dict[str, Callable[[], str]]] = {
    "clouds": _clouds,
    "scheduler-settings": _scheduler_settings,
    "kinds": _kinds,
    "brokers": _brokers,
    "set-keys": _set_keys,
    "set-aliases": _set_aliases,
    "autoscaler-flags": _autoscaler_flags,
}
