"""What the old and new objects of one change say before any run, however the change was given."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import controller_in
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.diff.effects import not_simulated_gap
from stowplan_autoscaling.questions.diff.manifests import Diff, Entry
from stowplan_autoscaling.questions.diff.packaged import FILE
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_autoscaling.questions.judge.aggregation.reviewing import field_names

from .base import is_read

_LONGEST_NAME: Final = 300


def entries_in_cluster(edits: Sequence[ObjectEdit], cluster: Sequence[Object]) -> list[Entry]:
    """Describe edits whose base is the cluster itself."""
    written = [value for value in cluster if not controller_in(value)]
    return Diff({"": written}, {"": [edit.latest for edit in edits]}, pairs=edits).entries


def gaps_of(entries: Iterable[Entry]) -> list[Gap]:
    """Return the gaps for the changes whose effect on capacity is not known."""
    unknown: dict[tuple[str, str], list[str]] = defaultdict(list)
    for entry in entries:
        if entry.change.bearing == "unknown":
            code = "field-not-simulated" if is_read(entry.pair.latest) else "kind-not-simulated"
            subject = entry.pair.latest.get("subject") if entry.change.kind == FILE else None
            names = [str(subject)] if subject else field_names([entry.change], "unknown")
            unknown[code, entry.change.remedy] += [name[:_LONGEST_NAME] for name in names]
    return [not_simulated_gap(code, names, remedy or None) for (code, remedy), names in unknown.items()]
