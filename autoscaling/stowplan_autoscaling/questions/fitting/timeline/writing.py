"""This module writes the file of spec.timeline."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

import msgspec

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.demand.timeline import template_object
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.timeline import MOST_CHANGES, Change, PodTemplate, TimelineFile
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.output import DATA, Output, timestamp
from stowplan_autoscaling.questions.fitting.snapshot import Object

_FILE: Final = "timeline.json"


def templates_in(files: Mapping[str, bytes]) -> list[Object]:
    """Return the templates of one-off pods among the files of a fit, as objects that can be edited."""
    if (text := files.get(f"{DATA}/{_FILE}")) is None:
        return []
    templates = msgspec.json.decode(text, type=TimelineFile).templates
    return [template_object(name, template) for name, template in templates.items()]


def timeline_spec(
    changes: Iterable[Change], templates: Mapping[str, PodTemplate], spot_nodes: int, history: History, out: Output
) -> dict[str, str]:
    """Return spec.timeline, which is empty if nothing happened. The file has one change per line. Raises InputError."""
    lines = [msgspec.json.encode(each) for each in sorted(changes, key=lambda each: each.at)]
    if len(lines) > MOST_CHANGES:
        message = (
            f"{len(lines):,} pods and changes to replay, and at most {MOST_CHANGES:,} can be: shorten {Term.HISTORY}"
        )
        raise InputError("history", "", "", message)
    if not lines and not spot_nodes:
        return {}
    pods = [msgspec.json.encode({name: each}, enc_hook=str)[1:-1] for name, each in templates.items()]
    text = b'{"start":"%s","spotNodes":%d,"templates":{\n%s\n},"changes":[\n%s\n]}\n'
    parts = timestamp(history.start).encode(), spot_nodes, b",\n".join(pods), b",\n".join(lines)
    return {"file": out.add(_FILE, text % parts)}
