"""Build the node map: its controls, its legend, and the data that assets/node_map.js draws."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from string import ascii_uppercase
from typing import Final, NamedTuple

import msgspec

from stowplan_autoscaling.base.text.one_line import shortened
from stowplan_autoscaling.cosim.results.findings import chains, is_broken
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.node_map import MapNode, NodeMap
from stowplan_autoscaling.cosim.results.report import ReportPart
from stowplan_autoscaling.cosim.results.survey import SurveyedNode
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.questions.answer.nodes import keepers_of, stay_sentence
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Finding

from . import palette
from .answer import Picture
from .harm import Harm
from .map_moments import PEAK, SNAPSHOT, WORST, Moment, moments_of
from .markup import Markup, json_script, key, legend, tag
from .runs import CandidateRuns

GROUPED_ABOVE: Final = 120
"""With more nodes than this, alike ones share a tile."""

_MIB: Final = 2**20
_MOST_FINDINGS: Final = 50
_OPTION: Final = 70
_UNCHECKED: Final = "Why a node stays is known only at the checks of a run, such as its end."
_RESOURCES: Final = {"cpu": "CPU", "memory": "Memory", "slots": "Pod slots", "gpus": "GPUs"}
_COLOURINGS: Final = {"usage": "By usage", "namespace": "By namespace"}


class _Mark(ReportPart, frozen=True):
    sign: str
    text: str


_STATE_MARKS: Final = {"NotReady": _Mark("!", "NotReady"), "Cordoned": _Mark("×", "cordoned")}
_EMPTY: Final = _Mark("∅", "empty, or has only DaemonSet pods")
_UNMANAGED: Final = _Mark("–", "no node autoscaler manages it")
_WAITING: Final = _Mark("…", "only waits for the autoscaler's timers")


class _Node(ReportPart, frozen=True, kw_only=True):
    """A node as the script takes it. `memory` is in MiB, and `marks` are indexes into those of the page."""

    name: str
    pool: str
    zone: str
    type: str
    is_spot: bool
    cpu: float
    memory: float
    slots: int
    gpus: int
    monthly: float | None
    marks: Sequence[int]
    could_go: bool
    why: str
    causes: Sequence[str]
    """The causes of the finding node-kept that count this node."""


class _Highlight(NamedTuple):
    """What a finding lights up on the `sides` that have it: some objects, or the nodes that a `cause` keeps."""

    objects: Sequence[str]
    cause: str
    sides: list[str]
    counts: list[int]
    """How many of those each moment has."""


class _Shape(NamedTuple):
    """What alike pods have in common, so that the page has it once. Texts are indexes into those of the page."""

    owner: int
    cpu: float
    memory: float
    gpus: int
    cpu_used: float | None
    memory_used: float | None
    why: int


def build(
    comparison: ComparisonReport, folder: Path, runs: Sequence[CandidateRuns] = (), harm: Harm | None = None
) -> Picture:
    """Return the map, or an empty picture if the results have no data for one. `comparison` has real names."""
    moments = moments_of(comparison, folder, runs, harm)
    if not moments:
        return Picture()
    titles = [moment.title for moment in moments]
    opening = WORST if harm and harm.excess else PEAK
    first = titles.index(opening) if harm and opening in titles else 0
    packer, colours = _Packer(comparison), palette.of_namespaces(comparison)
    packed = [packer.moment(moment) for moment in moments]
    findings = _findings(comparison, moments)
    owners = {pod.owner for node_map in moments[first].maps.values() for pod in node_map.pods}
    harmed = harm.workload if harm and harm.workload in comparison.real_names.view(list(owners)) else ""
    data = {
        "moments": packed,
        "firstMoment": first,
        "texts": packer.texts(),
        "marks": list(packer.marks),
        "findings": [highlight._asdict() for highlight in findings.values()],
        "namespaces": list(colours.items()),
        "colours": {
            "others": palette.OTHERS,
            "used": palette.USED,
            "idle": palette.IDLE,
            "unmeasured": palette.UNMEASURED,
        },
        "currency": comparison.currency,
        "groupedAbove": GROUPED_ABOVE,
    }
    maps = [node_map for moment in moments for node_map in moment.maps.values()]
    has_gpus = any(node.gpus for node_map in maps for node in node_map.nodes)
    resources = {name: title for name, title in _RESOURCES.items() if has_gpus or name != "gpus"}
    content = tag(
        "div",
        tag("h3", "The nodes at one moment"),
        _controls(titles, first, resources, list(findings), harmed),
        _introduction(has_prices=any(node.monthly is not None for node_map in maps for node in node_map.nodes)),
        _usage_legend(),
        _namespace_legend(colours, {pod.namespace for node_map in maps for pod in node_map.pods}),
        tag("div", class_="map-body"),
        legend(
            tag("span", key("none", "Not needed: its pods fit on other nodes", "could-go"), class_="map-could-go"),
            tag("span", key("var(--bad)", "Pod of a workload that is broken", "broken"), class_="map-broken"),
            tag("span", class_="map-marks"),
        ),
        _note(comparison.currency),
        tag("details", tag("summary", "The map as a table"), tag("div", class_="map-rows"), class_="map-table"),
        # The panel sticks to the bottom of the window only above its own place, so it comes last.
        tag("div", class_="map-details", role="region", aria_label="Details", tabindex="-1", hidden=True),
        json_script("node-map-data", msgspec.json.encode(data).decode()),
        id="nodes",
        role="group",
        aria_label="Node map",
    )
    return Picture(content, list(findings))


class _Packer:
    """Turns maps into the script's data. The maps of a page share their texts and marks."""

    def __init__(self, comparison: ComparisonReport) -> None:
        self._comparison = comparison
        self._texts: dict[str, int] = {}
        self._has_autoscaler = any(node.state in {"spare", "needed"} for node in comparison.nodes)
        self.marks: dict[_Mark, int] = {}
        self._kept_by: dict[str, list[_Mark]] = {node.name: [] for node in comparison.nodes}
        for sign, (text, nodes) in zip(ascii_uppercase, _reasons_to_stay(comparison), strict=False):
            mark = _Mark(sign, text)
            self.marks[mark] = len(self.marks)
            for name in nodes:
                self._kept_by[name].append(mark)

    def texts(self) -> list[str]:
        names = self._comparison.real_names
        return [names.view(text) for text in self._texts]

    def moment(self, moment: Moment) -> dict[str, object]:
        return {"when": moment.when, "sides": [self._side(name, moment) for name in moment.maps]}

    def _side(self, name: str, moment: Moment) -> dict[str, object]:
        node_map, surveyed, is_real = moment.maps[name], moment.surveys[name], moment.title == SNAPSHOT
        in_use = {pod.node for pod in node_map.pods if not pod.belongs_to_node}
        places = {node.name: place for place, node in enumerate(node_map.nodes)}
        # Each pod is its name and its node, which is -1 while it is Pending.
        pods: dict[_Shape, list[tuple[int, int]]] = defaultdict(list)
        for pod in node_map.pods:
            shape = _Shape(
                owner=self._text(pod.owner),
                cpu=pod.cpu,
                memory=_mib(pod.memory),
                gpus=pod.gpus,
                cpu_used=None if pod.cpu_used is None else round(pod.cpu_used, 3),
                memory_used=None if pod.memory_used is None else round(pod.memory_used / _MIB),
                why=self._text(pod.why),
            )
            pods[shape].append((self._text(pod.name), places.get(pod.node, -1)))
        nodes = [
            self._node(node, surveyed.get(node.name), is_real=is_real, is_empty=node.name not in in_use)
            for node in node_map.nodes
        ]
        return {"name": name, "nodes": nodes, "pods": list(pods.items()), "broken": _broken(self._comparison, name)}

    def _node(self, node: MapNode, checked: SurveyedNode | None, *, is_real: bool, is_empty: bool) -> _Node:
        # Some simulated moments have no check, so only the snapshot gets marks.
        surveyed = checked if is_real else None
        why = "" if is_real else _UNCHECKED
        if checked:
            why = stay_sentence(checked, self._comparison.node_groups)
        marks = list(self._kept_by[node.name]) if surveyed else []
        if node.state in _STATE_MARKS:
            marks.append(_STATE_MARKS[node.state])
        if surveyed and surveyed.state == "spare" and not surveyed.blockers:
            marks.append(_WAITING)
        if surveyed and surveyed.state == "unmanaged" and self._has_autoscaler:
            marks.append(_UNMANAGED)
        if is_empty and not marks:
            marks.append(_EMPTY)
        return _Node(
            name=node.name,
            pool=node.pool,
            zone=node.zone,
            type=node.instance_type,
            is_spot=node.capacity_type == "spot",
            cpu=node.cpu,
            memory=_mib(node.memory),
            slots=node.pods,
            gpus=node.gpus,
            monthly=None if node.monthly is None else round(node.monthly, 2),
            marks=[self.marks.setdefault(mark, len(self.marks)) for mark in marks],
            could_go=surveyed is not None and surveyed.state == "spare",
            why=why,
            causes=checked.causes if checked else (),
        )

    def _text(self, text: str) -> int:
        return self._texts.setdefault(text, len(self._texts))


def _broken(comparison: ComparisonReport, candidate: str) -> list[str]:
    """Return the workloads and pods that do not work with a candidate, or that it harms."""
    findings = next(one.findings for one in comparison.candidates if one.name == candidate)
    names = {ruling.workload for ruling in comparison.rulings_of(candidate, "harm") if ruling.workload}
    for finding in findings:
        if is_broken(finding) and not has_trait(finding, Trait.COMMON | Trait.ENDED):
            names.update(finding.objects)
    return sorted(names)


def _reasons_to_stay(comparison: ComparisonReport) -> Iterator[tuple[str, Sequence[str]]]:
    """Yield the text of each cause with the nodes that it keeps. One that only keeps their type stands apart."""
    replaceable = [node for node in comparison.nodes if node.state == "replaceable"]
    others = [node for node in comparison.nodes if node.state != "replaceable"]
    for nodes, lead in ((others, "is still there"), (replaceable, "could be a cheaper type, but is still there")):
        for keeper in keepers_of(nodes, comparison.node_groups, most_objects=2):
            yield f"{lead} because {keeper.clause}", keeper.nodes


def _mib(amount: int) -> float:
    """Return bytes as MiB. A whole number is written without its point."""
    return amount // _MIB if amount % _MIB == 0 else round(amount / _MIB, 3)


def _findings(comparison: ComparisonReport, moments: Sequence[Moment]) -> dict[str, _Highlight]:
    """Return what each finding lights up, by its text, if the map has any of it."""
    on_maps = [
        {side: _objects_on(node_map, comparison.real_names) for side, node_map in moment.maps.items()}
        for moment in moments
    ]
    found: dict[str, _Highlight] = {}
    for candidate in comparison.candidates:
        side = candidate.name
        for finding in chains(candidate.findings) if side in moments[0].maps else ():
            objects = _objects(finding, comparison.nodes)
            cause = finding.cause if finding.code == "node-kept" else ""
            if cause:
                # Such a finding has objects only if it counts the nodes of the snapshot, which comes first.
                surveys = [moment.surveys[side] for moment in (moments[:1] if objects else moments)]
                counts = [sum(cause in node.causes for node in survey.values()) for survey in surveys]
            else:
                counts = [len(on_map[side].intersection(objects)) for on_map in on_maps]
            if any(counts):
                highlight = _Highlight(objects, "" if objects else cause, [], counts)
                found.setdefault(finding.text, highlight).sides.append(side)
    return dict(list(found.items())[:_MOST_FINDINGS])


def _objects_on(node_map: NodeMap, names: RealNames) -> set[str]:
    found = {name for node in node_map.nodes for name in (f"Node {node.name}", f"NodePool {node.pool}")}
    found.update(f"Pod {pod.name}" for pod in node_map.pods)
    return found.union(names.view(list({pod.owner for pod in node_map.pods})))


def _objects(finding: Finding, surveyed: Sequence[SurveyedNode]) -> Sequence[str]:
    """Return what a finding is about. For kept nodes, that is the nodes of the snapshot which it counts."""
    if finding.code != "node-kept":
        return finding.objects
    kept = [node for node in surveyed if finding.cause in node.causes]
    if "further" in finding.evidence:
        # Such a finding leaves out the nodes that another cause keeps too.
        kept = [node for node in kept if len(node.causes) == 1]
    return [f"Node {node.name}" for node in kept]


def _controls(
    moments: Sequence[str], first: int, resources: Mapping[str, str], findings: Sequence[str], wanted: str
) -> Markup:
    times = [
        tag("button", title, type="button", data_moment=str(number), aria_pressed=_flag(number == first))
        for number, title in enumerate(moments)
    ]
    amounts = [
        tag("button", title, type="button", data_resource=name, aria_pressed=_flag(name == "cpu"))
        for name, title in resources.items()
    ]
    colourings = [
        tag("button", title, type="button", data_colouring=name, aria_pressed="false")
        for name, title in _COLOURINGS.items()
    ]
    options = [tag("option", shortened(text, _OPTION), value=str(number)) for number, text in enumerate(findings)]
    finding = tag(
        "select", tag("option", "Highlight a finding", value=""), options, class_="map-finding", aria_label="Finding"
    )
    search = "Find a workload or node"
    return tag(
        "div",
        tag("span", times, class_="buttons", role="group", aria_label="Moment") if len(times) > 1 else None,
        tag("span", amounts, class_="buttons", role="group", aria_label="Resource"),
        tag("span", colourings, class_="buttons", role="group", aria_label="Colours"),
        tag("input", type="search", class_="map-search", value=wanted, placeholder=search, aria_label=search),
        finding if findings else None,
        tag("select", class_="map-list", aria_label="Node"),
        class_="controls",
    )


def _flag(is_true: bool) -> str:
    return "true" if is_true else "false"


def _usage_legend() -> Markup:
    """Return the parts of a node, as the answer splits the bill. The script hides those that the map lacks."""
    entries = legend(
        tag("span", key(palette.USED, "Used by pods"), key(palette.IDLE, "Requested, but idle"), class_="map-measured"),
        tag("span", key(palette.UNMEASURED, "Requested by pods"), class_="map-unmeasured"),
        key("var(--mark)", "Not requested by any pod", "free"),
        tag("span", key("var(--text)", "Usage above the requests", "used"), class_="map-above"),
    )
    return tag("div", entries, class_="map-by-usage")


def _namespace_legend(colours: Mapping[str, str], present: set[str]) -> Markup:
    """Return the namespaces as buttons that highlight their pods, and the sign for usage."""
    entries = {name: key(colour, name) for name, colour in colours.items() if name in present}
    if others := present.difference(colours):
        entries[""] = key(palette.OTHERS, f"{len(others):,} more" if entries else "pods")
    buttons = [
        tag("button", entry, type="button", data_namespace=name, aria_pressed="false")
        for name, entry in entries.items()
    ]
    usage = tag("span", key("var(--text)", "usage", "used"), class_="map-used")
    title = tag("span", "Requests by namespace:", class_="unit")
    return tag("div", legend(title, buttons, usage), class_="map-by-namespace")


def _introduction(*, has_prices: bool) -> Markup:
    """Return the line above the map. The script says which moment it is, and hides what does not apply."""
    grouped = f" Above {GROUPED_ABOVE} nodes, alike ones share a tile, with their number below it."
    return tag(
        "p",
        tag("span", class_="map-when"),
        " The costs on the map are those of this one moment, and not an average." if has_prices else None,
        tag("span", grouped, class_="map-grouped"),
        " ",
        tag("span", class_="map-filter print-only"),
        tag("b", class_="map-status", role="status"),
        class_="note",
    )


def _note(currency: str) -> Markup:
    price = f"Under each tile is its price in {currency} a month. " if currency else None
    return tag("p", price, "Select a node or a pod for its details.", class_="note")
