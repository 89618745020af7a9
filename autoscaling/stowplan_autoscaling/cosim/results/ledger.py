"""What the nodes of a real cluster cost, and whose pods held them. A question stores this beside its Simulation."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from stowplan_autoscaling.inputs.spelled import spelled_label, strip_conflict

from .allocation import Share
from .report import ReportPart

LEDGER_FILE: Final = "data/ledger.json"


class Entry(ReportPart, frozen=True, kw_only=True):
    """The pods of a workload that have the same labels.

    `labels` are recorded, so their keys are spelled as kube-state-metrics does. `exact_labels` are the snapshot's.
    """

    share: Share
    pods: float
    labels: dict[str, str]
    exact_labels: dict[str, str] = msgspec.field(default_factory=dict)

    def value_of(self, label: str) -> str:
        """Return the value of a label, or "" if these pods lack it. A recorded value counts unless it is a twin's.

        Twins are keys that are spelled alike, such as cost-center and cost_center.
        """
        spelled = spelled_label(label)
        twins = {key: text for key, text in self.exact_labels.items() if key != label and spelled_label(key) == spelled}
        recorded = [text for name, text in sorted(self.labels.items()) if spelled in {name, strip_conflict(name)}]
        if len(recorded) > max(len(twins), 1):
            # The suffixes follow the order of the keys, in which one that is spelled as it is written comes last.
            return recorded[-1 if label == spelled else sum(key < label for key in twins)]
        if len(recorded) == 1 and recorded[0] not in twins.values():
            return recorded[0]
        return self.exact_labels.get(label, "")


class Ledger(ReportPart, frozen=True, kw_only=True):
    """`monthly` is the bill, `over_time` its split by namespace, and `fullness` has metrics such as requested.cpu."""

    monthly: float
    entries: tuple[Entry, ...]
    over_time: dict[str, tuple[float, ...]]
    fullness: dict[str, float]

    def pod_price(self, workload: str) -> float:
        """Return what one pod of a workload cost a month."""
        own = [entry for entry in self.entries if entry.share.name == workload]
        return sum(entry.share.monthly for entry in own) / (sum(entry.pods for entry in own) or 1.0)


def read_ledger(source: str) -> Ledger | None:
    """Return the ledger that is stored beside a Simulation file, if there is one."""
    try:
        return msgspec.json.decode((Path(source).parent / LEDGER_FILE).read_bytes(), type=Ledger)
    except (OSError, msgspec.DecodeError):
        return None
