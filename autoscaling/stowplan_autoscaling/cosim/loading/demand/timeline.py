"""This module reads the file of spec.timeline, and fits its changes to the objects and the period of one run."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from hashlib import sha256
from typing import TYPE_CHECKING, Any, Final

import msgspec

from stowplan_autoscaling.cluster.objects.batch import PodFailurePolicy
from stowplan_autoscaling.cosim.loading.manifests import RECORDED_SPEC, Files, Manifest
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, at, put, target_of
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of
from stowplan_autoscaling.demand.keda.objects import PAUSE, PAUSE_REPLICAS, is_set
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.keys import ROLLING, SERVICES, Key
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.timeline import (
    MOST_CHANGES,
    Change,
    Edit,
    LoseNode,
    PodTemplate,
    Rollout,
    RunPod,
    Scale,
    TimelineFile,
)
from stowplan_scheduler.objects import ObjectMeta
from stowplan_scheduler.timestamps import TimestampError, parse_time

from .job_arrivals import multiplied_runs, rush_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

HPA: Final = "HorizontalPodAutoscaler"
_FIELD: Final = "spec.timeline.file"
_KINDS: Final[Mapping[type, tuple[str, ...]]] = {
    Scale: (*SERVICES, "ReplicaSet", "CronJob"),
    Rollout: ROLLING,
    Edit: (*ROLLING, HPA),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Timeline:
    """A Timeline has the changes of one run in order, with times in seconds since its start.

    `pods` has the workload and the Pod of each template. `edits` are played only by `as_recorded`, with the objects
    that they result in.
    """

    changes: tuple[Change, ...] = ()
    pods: Mapping[str, tuple[str, Manifest]] = field(default_factory=dict)
    edits: tuple[tuple[float, Manifest], ...] = ()
    retries: Mapping[str, int | None] = field(default_factory=dict)
    """The backoffLimit by template, or None where it is not known."""
    failure_policies: Mapping[str, PodFailurePolicy] = field(default_factory=dict)
    rush: tuple[RunPod, ...] = ()
    """In a drill, the arrivals that more traffic multiplies."""
    plays_edits: bool = False
    spot_nodes: int = 0


class TimelineReader:
    """This class reads the file. A candidate changes its templates as objects, and `resolved` takes them back."""

    def __init__(self, spec: SimulationSpec, files: Files, objects: Sequence[Manifest]) -> None:
        """Read the file. `objects` are those before the candidate's changes. Raises FieldError."""
        self._spec, self._path, self._offset = spec, "", 0.0
        self._file = TimelineFile(start="")
        self._given = {str(each.ref.simulated): each for each in objects}
        if spec.timeline is None:
            return
        self._path = files.path(spec.timeline.file)
        try:
            self._file = msgspec.json.decode(files.read(self._path)[0], type=TimelineFile)
            self._offset = (parse_time(self._file.start) - spec.start) / 1e9
        except InputError as error:
            raise FieldError(_FIELD, str(error)) from None
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise self._error(str(error)) from None
        except TimestampError:
            raise self._error(f"start: {shown(self._file.start)}: must be as in 2026-01-05T00:00:00Z") from None
        for index, change in enumerate(self._file.changes):
            self._check(change, f"changes[{index}]")

    def _error(self, message: str) -> FieldError:
        return FieldError(_FIELD, f"{self._path}: {message}")

    def _check(self, change: Change, where: str) -> None:
        if isinstance(change, RunPod):
            if change.template not in self._file.templates:
                known = near(change.template, list(self._file.templates))
                raise self._error(f"{where}.template: no {shown(change.template)} in templates{known}")
        elif not isinstance(change, LoseNode):
            name, kinds = _subject(change), _KINDS[type(change)]
            if Key.parse(name).kind not in kinds:
                raise self._error(f"{where}: {shown(name)}: the kind must be one of {', '.join(kinds)}")

    def templates(self) -> Iterator[Manifest]:
        """Yield the pod templates as objects."""
        for name, each in self._file.templates.items():
            namespace = Key.parse(each.workload).namespace
            value = template_object(name, each)
            template = Manifest(
                kind=RECORDED_POD, api_version="v1", namespace=namespace, name=name, value=value, place=self._path
            )
            typed_object(_pod_of(template))
            yield replace(template, dumped=True)

    def resolved(self, objects: Sequence[Manifest]) -> tuple[list[Manifest], Timeline]:
        """Return the objects without the templates, and the timeline for them. Raises InputError.

        Changes of an object that the run does not have are dropped: a candidate may remove or freeze it. So is
        the recorded scaling of a workload whose ScaledObject a candidate pauses.
        """
        known = {each.described: each for each in objects if each.kind != RECORDED_POD}
        pods = {
            each.name: (self._file.templates[each.name].workload, _pod_of(each))
            for each in objects
            if each.kind == RECORDED_POD
        }
        paused = {
            target_of(each)
            for each in known.values()
            if _is_paused(each) and not _is_paused(self._given.get(each.described))
        }
        changes: list[Change] = []
        edits = []
        for change in self._in_run():
            if isinstance(change, RunPod | LoseNode):
                changes.append(change)
            elif (found := known.get(_subject(change))) is None or (
                isinstance(change, Scale) and change.workload in paused
            ):
                continue
            elif isinstance(change, Edit):
                edits.append((change.at, self._edited(found, change)))
            else:
                changes.append(self._scaled(change, found) if isinstance(change, Scale) else change)
        timeline = Timeline(
            changes=tuple(changes),
            pods=pods,
            rush=() if self._spec.drill is None else rush_of(self._runs, pods),
            retries={name: template.retries for name, template in self._file.templates.items()},
            failure_policies=dict(self._failure_policies()),
            edits=tuple(edits),
            spot_nodes=self._file.spot_nodes,
        )
        return list(known.values()), timeline

    def _failure_policies(self) -> Iterator[tuple[str, PodFailurePolicy]]:
        for name, template in self._file.templates.items():
            if template.policy:
                try:
                    yield name, msgspec.convert(without_nulls(template.policy), PodFailurePolicy)
                except msgspec.ValidationError as failure:
                    raise FieldError(_FIELD, f"templates.{name}.policy is no podFailurePolicy: {failure}") from None

    @cached_property
    def _runs(self) -> list[RunPod]:
        """Return the arrivals of one-off pods, under the load factors of their workloads."""
        factors = self._spec.load_factors
        runs: list[RunPod] = []
        scaled: dict[str, list[RunPod]] = {workload: [] for workload in factors}
        for change in self._file.changes:
            if isinstance(change, RunPod):
                scaled.get(self._file.templates[change.template].workload, runs).append(change)
        for workload, own in scaled.items():
            if len(runs) + len(own) * factors[workload] > MOST_CHANGES:
                raise FieldError("spec.loadFactors", f"{workload}: at most {MOST_CHANGES:,} pods may arrive")
            runs += multiplied_runs(own, factors[workload])
        return runs

    def _in_run(self) -> Iterator[Change]:
        """Yield the changes on the run's clock. Of earlier changes, only states and running pods are kept."""
        begin, end = -self._spec.settle / 1e9, self._spec.duration / 1e9
        if self._spec.drill is not None:
            # A drill holds the state of its start: later changes would count as harm of its fault.
            end = 0.0
        states: dict[tuple[type, str], Change] = {}
        later: list[Change] = []
        others = [change for change in self._file.changes if not isinstance(change, RunPod)]
        for change in sorted([*others, *self._runs], key=lambda each: each.at):
            time = change.at + self._offset
            if isinstance(change, Scale | Edit) and time <= 0:
                states[type(change), _subject(change)] = msgspec.structs.replace(change, at=begin)
            elif isinstance(change, RunPod) and time < begin:
                if (left := change.seconds - (begin - time)) > 0:
                    later.append(msgspec.structs.replace(change, at=begin, seconds=left, elapsed=begin - time))
            elif time < end and (time >= 0 or isinstance(change, RunPod)):
                later.append(msgspec.structs.replace(change, at=time))
        yield from (*states.values(), *later)

    def _scaled(self, change: Scale, workload: Manifest) -> Scale:
        """Return the change with the candidate's replicas as a floor if above today's, or as a cap if below."""
        wanted = workload.replicas
        today = self._given.get(change.workload, workload).replicas
        if wanted == today or not change.replicas:
            return change
        return msgspec.structs.replace(change, replicas=(max if wanted > today else min)(change.replicas, wanted))

    def _edited(self, today: Manifest, edit: Edit) -> Manifest:
        value = {**today.value, "spec": merged(at(today.value, "spec"), at(edit.patch, "spec"))}
        result = replace(today, value=value, place=self._path)
        autoscaler_of(result) if result.kind == HPA else typed_object(result)
        return result


def template_object(name: str, template: PodTemplate) -> dict[str, Any]:
    """Return a template as an object that a candidate can patch like a workload."""
    return {
        "apiVersion": "v1",
        "kind": RECORDED_POD,
        "metadata": {"name": name, "namespace": Key.parse(template.workload).namespace},
        "workload": template.workload,
        "spec": {"template": template.pod},
    }


def _is_paused(scaler: Manifest | None) -> bool:
    notes = at(scaler.value, "metadata", "annotations") if scaler and scaler.kind == "ScaledObject" else {}
    return PAUSE_REPLICAS in notes or (PAUSE in notes and is_set(ObjectMeta(annotations=notes), PAUSE))


def _subject(change: Scale | Rollout | Edit) -> str:
    return change.object if isinstance(change, Edit) else change.workload


def _pod_of(template: Manifest) -> Manifest:
    pod = template.template
    value = {"kind": "Pod", "metadata": {**at(pod, "metadata"), "name": template.name}, "spec": at(pod, "spec")}
    return replace(template, kind="Pod", value=value, dumped=True)


def as_recorded(loaded: LoadedSimulation) -> LoadedSimulation:
    """Return the simulation with the settings that held at each time, in the place of today's."""
    edits = loaded.timeline.edits
    first = {each.described: each for time, each in edits if time <= 0}
    return replace(
        loaded,
        objects=tuple(first.get(each.described, each) for each in _without_base(loaded.objects)),
        timeline=replace(loaded.timeline, edits=tuple(each for each in edits if each[0] > 0), plays_edits=True),
        digest=sha256(f"{loaded.digest} as recorded".encode()).hexdigest(),
    )


def _without_base(objects: Iterable[Manifest]) -> Iterator[Manifest]:
    """Yield the objects as the snapshot has them, without what was taken from --base."""
    for manifest in objects:
        if not manifest.is_from_base:
            yield manifest
        elif spec := at(manifest.value, "metadata", "annotations").get(RECORDED_SPEC):
            unmarked = put(manifest.value, ("metadata", "annotations"), {})
            yield replace(manifest, value=unmarked | {"spec": json.loads(spec)})
