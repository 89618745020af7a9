"""Advise the requests of recorded one-off pods from their largest runs. No object holds them, so there is no patch."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.edits.candidate import edit_of
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD
from stowplan_autoscaling.cosim.loading.queries.job_groups import are_measured, placeholder_groups, runs_by_group
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.gaps import applies
from stowplan_autoscaling.inputs.spec.selection import is_selected
from stowplan_autoscaling.questions.fitting.lookback.records import WHOLE_DAY, Lookback, ResourceUse

from .changes import Change
from .figures import GIB, room_price
from .result import Edit, PresentRequests
from .rules import CPU, MEMORY, Rules
from .settings import Size, quantity
from .sizing import least_for_cut, needed, rounded

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.timeline import RunPod

_LEAST_RUNS: Final = 5
_LEAST_CUT: Final = 0.1


class _Sized(NamedTuple):
    """The runs of a group whose largest container has one size, with its new requests by resource."""

    size: Size
    runs: Sequence[RunPod]
    requests: dict[str, int]

    @property
    def freed(self) -> float:
        cpu, memory = self.size.cpu.request, self.size.memory.request
        cores, gib = (cpu - self.requests.get(CPU, cpu)) / 1000, (memory - self.requests.get(MEMORY, memory)) / GIB
        return room_price(0.0, cores, gib) * sum(run.seconds for run in self.runs)


def _present(group: str, size: Size, runs: Sequence[RunPod]) -> PresentRequests:
    return PresentRequests(
        workload=group,
        container=size.container,
        cpu=size.cpu.request,
        memory=size.memory.request,
        cpu_limit=size.cpu.limit,
        memory_limit=size.memory.limit,
        cpu_usage=round(1000 * max(run.cpu for run in runs)),
        memory_usage=round(max(run.memory for run in runs)),
    )


class JobGroups:
    """The advice for the groups of one-off pods. `changes` lower requests, and the one that frees most is first.

    `shortages` names the groups that request too little memory, and `left_alone` those that cannot be sized.
    """

    def __init__(self, loaded: LoadedSimulation, rules: Rules, lookback: Lookback | None = None) -> None:
        self._loaded, self._rules, self._lookback = loaded, rules, lookback
        self._templates = {manifest.name: manifest for manifest in loaded.written if manifest.kind == RECORDED_POD}
        self.shortages: dict[str, str] = {}
        self.left_alone: dict[str, str] = {}
        self.requests: list[PresentRequests] = []
        placeholders = placeholder_groups(loaded)
        sized = {
            group: list(self._sized(group, runs))
            for group, runs in runs_by_group(loaded).items()
            if self._is_wanted(Key.parse(group)) and group not in placeholders
        }
        groups = sorted(sized, key=lambda group: -sum(part.freed for part in sized[group]))
        self.changes = [self._change(group, sized[group]) for group in groups if sized[group]]
        for change in self.changes:
            self.left_alone.pop(change.subject, None)

    def _is_wanted(self, group: Key) -> bool:
        rules = self._rules
        is_wanted = is_selected(group, rules.only) if rules.only else group.namespace != "kube-system"
        return is_wanted and not is_selected(group, rules.skip)

    def _sized(self, group: str, runs: Sequence[RunPod]) -> Iterator[_Sized]:
        sizes = {name: self._size_of(name) for name in dict.fromkeys(run.template for run in runs)}
        by_size: dict[Size, list[RunPod]] = defaultdict(list)
        for run in runs:
            by_size[sizes[run.template]].append(run)
        self.requests += [_present(group, size, own) for size, own in by_size.items()]
        for gap in self._loaded.gaps:
            if applies(gap, {group: ("Any", "CPU", "Memory")}):
                self.left_alone[group] = gap.reason
                return
        for size, own in by_size.items():
            if len(own) < _LEAST_RUNS or not are_measured(own):
                self.left_alone[group] = "too few of its pods ran for long enough to show what they need"
            elif requests := self._requests(group, size, own):
                yield _Sized(size, own, requests)

    def _size_of(self, template: str) -> Size:
        _, pod = self._loaded.timeline.pods[template]
        return Size.of(typed_object(pod).spec.containers[0])

    def _requests(self, group: str, size: Size, runs: Sequence[RunPod]) -> dict[str, int]:
        """Return the lower requests. Usage is recorded by pod, so the largest container has to cover all of it."""
        requests = {}
        history = self._loaded.spec.duration / 1e9
        for resource, today, peak in (
            (CPU, size.cpu, max(run.cpu for run in runs)),
            (MEMORY, size.memory, max(run.memory for run in runs)),
        ):
            if not peak or resource in self._rules.keep:
                continue
            wanted = needed(resource, ResourceUse(level=peak, peak=peak), history, self._rules, is_ceiling=True)
            if resource == MEMORY and peak > today.request:
                self.shortages[group] = (
                    f"a run peaks at {quantity(MEMORY, rounded(MEMORY, peak))} of memory, above the request of "
                    f"{size.container}: have its pods request {quantity(MEMORY, min(wanted, today.limit or wanted))}"
                )
                continue
            if self._lookback is not None and not self._lookback.is_chosen:
                if self._lookback.seconds < WHOLE_DAY:
                    self.left_alone[group] = "there is less than a day of history. Ask again tomorrow"
                    continue
                if self._rules.margin is None:
                    wanted = max(wanted, least_for_cut(resource, peak, history))
            if wanted <= (1 - _LEAST_CUT) * today.request and today.request == today.limit:
                self.left_alone[group] = f"its {resource} request equals its limit, which may size a heap or threads"
            elif wanted <= (1 - _LEAST_CUT) * today.request:
                requests[resource] = wanted
        return requests

    def _change(self, group: str, parts: Sequence[_Sized]) -> Change:
        edits, templates = [], []
        for size, runs, requests in parts:
            amounts = {resource: quantity(resource, amount) for resource, amount in requests.items()}
            today = size.resources["requests"]
            whose = size.container if len(parts) == 1 else f"{size.container} ({', '.join(today.values())})"
            for resource, amount in amounts.items():
                edits.append(Edit(field=f"{whose} {resource}", before=today[resource], after=amount))
            pod = {"spec": {"containers": [{"name": size.container, "resources": {"requests": amounts}}]}}
            for name in dict.fromkeys(run.template for run in runs):
                templates.append(edit_of(self._templates[name], {"spec": {"template": pod}}))
        count = sum(len(part.runs) for part in parts)
        return Change(
            subject=group,
            edits=tuple(edits),
            templates=tuple(templates),
            reason=f"The requests cover the largest of {counted(count, 'run')}: its mean CPU use and its peak memory.",
            manual="No patch reaches these pods: set the requests where they are defined, and watch their run times.",
        )
