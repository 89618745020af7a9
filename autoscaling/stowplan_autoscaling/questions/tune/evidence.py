"""Decide what a container's history is evidence for, and hold back the advice that it cannot support.

docs/reference/rules/sizing.md has the rules, under "A cut needs evidence" and "A raise needs evidence".
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.results.usual_peak import day_and_time
from stowplan_autoscaling.questions.fitting.lookback.records import (
    DAY,
    WHOLE_DAY,
    ContainerUse,
    LastChange,
    Lookback,
    ResourceUse,
    WorkloadUse,
)
from stowplan_scheduler.quantity import parse_quantity, value
from stowplan_scheduler.timestamps import TimestampError, parse_time

from .cluster import has_autoscaler, unknown_autoscaler
from .floors import container_specs, start_of
from .holds import NOT_USUAL, Hold, Holds
from .rules import CPU, MEMORY, Rules
from .settings import Amount, Size, quantity
from .sizing import OFTEN, ago, least_for_cut, needed, rounded
from .workloads import Workload

_SETTLING: Final = 7 * DAY
"""A setting is not tightened again for this long."""
_FOR_A_RAISE: Final = WHOLE_DAY / 4
_SLOW_START: Final = 0.25
"""A start is slow if it takes more than this share of the time until a probe kills the container."""
_LONG_DELAY: Final = 60
"""Where no pod shows how long a start takes, a probe that waits this long declares it slow."""
_LATER: Final = 900
"""A history that begins this many seconds after another one belongs to something newer."""
_UNIT: Final = {CPU: 1000, MEMORY: 1}
_MORE_TIME: Final = "A probe that allows four times its start would lift this"
_PROBE_SLACK: Final = 2
"""A probe takes a moment to answer, and timestamps have whole seconds."""
_PROGRAM_FILES: Final = 256 * 2**20
"""So many mapped bytes may be only a program and its libraries."""
_SHARED: Final = "most of its page cache is mapped, so that may be shared memory, which the kernel cannot reclaim"
_PERSISTENT: Final = ("persistentVolumeClaim", "ephemeral", "nfs")


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """What is known about one workload. `pods` are its dumped pods, and `start_cores` is 0 if no start was recorded."""

    workload: Workload
    use: WorkloadUse
    pods: Sequence[Manifest]
    loaded: LoadedSimulation
    lookback: Lookback | None
    rules: Rules
    start_cores: float = 0.0

    def holds(self) -> Holds:
        """Return what the evidence does not support."""
        cuts: dict[tuple[str, str], Hold] = {}
        raises: dict[str, Hold] = {}
        before_harm: dict[tuple[str, str], Amount] = {}
        unproven: dict[tuple[str, str], Hold] = {}
        for size in self.workload.today.sizes:
            own = self.use.containers.get(size.container)
            if own is None:
                continue
            for resource in (CPU, MEMORY):
                request = size.of_resource(resource).request
                found = [
                    hold._replace(amount=min(hold.amount, request)) for hold in self._against_cut(size, own, resource)
                ]
                if found:
                    cuts[size.container, resource] = max(found, key=lambda hold: hold.amount)
                if earlier := self._before_harm(size, own, resource):
                    before_harm[size.container, resource] = earlier
                if against_raise := _against_raise(own, resource):
                    unproven[size.container, resource] = against_raise
            if self._is_too_short_to_raise(size.container, own):
                raises[size.container] = self._short_history(size.container)
        return Holds(cuts, raises, next(self._against_hpa(), None), before_harm, unproven)

    def _against_cut(self, size: Size, own: ContainerUse, resource: str) -> Iterator[Hold]:
        """Yield the reasons against a lower request. Of those that hold it equally high, the first is named."""
        yield from self._against_any_cut(size.container)
        if reason := _unsettled(own.change_of(resource), "a request or limit"):
            yield Hold("recent-change", reason)
        if resource == CPU:
            if self.workload.hpa is not None and (reason := _unsettled(self.use.hpa_change, "its HPA")):
                yield Hold("recent-change", reason)
            yield from self._for_busier_days()
            yield from self._for_start(size)
        else:
            yield from self._for_unseen_memory(size, own)
            yield from self._for_page_cache(size, own)
        yield from self._for_margin(size.container, own.of_resource(resource), resource)

    def _against_any_cut(self, container: str) -> Iterator[Hold]:
        if self.lookback is not None and self.lookback.is_partial:
            reason = "Prometheus warned that the history may be partial, so it may lack a peak"
            yield Hold("partial-history", f"{reason}. Ask again when it no longer warns")
        if self.use.seconds_of(container) < WHOLE_DAY and (not self._is_window_chosen or self._is_new(container)):
            yield self._short_history(container)
        if self.pods and not self.workload.is_batch and all(map(_is_failing, self.pods)):
            yield Hold(
                "failing", "none of its pods is ready, so its usage does not show what it needs. Ask again when one is"
            )

    def _for_busier_days(self) -> Iterator[Hold]:
        if self.use.busier_at is not None:
            reason = f"it is usually busier than in the lookback, as on {day_and_time(self.use.busier_at)}"
            yield Hold("busier-days", f"{reason}. Record with {Term.LOOKBACK} 14d, and ask again")

    def _against_hpa(self) -> Iterator[Hold]:
        """Yield the reasons against other settings of its autoscaler. The CPU request and the target act together."""
        workload, main = self.workload, self.workload.today.sizes[0].container
        if workload.hpa is None and not workload.scales_on_queue:
            return
        yield from self._against_any_cut(main)
        yield from self._for_busier_days()
        if reason := _unsettled(self.use.hpa_change, "its HPA"):
            yield Hold("recent-change", reason)
        if workload.hpa is None:
            return
        if reason := _unsettled(self.use.containers.get(main, ContainerUse()).cpu_change, "a request or limit"):
            yield Hold("recent-change", reason)
        has_fixed_nodes = not has_autoscaler(self.loaded) and not unknown_autoscaler(self.loaded)
        if has_fixed_nodes and self.lookback is not None and self.rules.max_target is None:
            reason = "fewer replicas save nothing without a node autoscaler. --max-target tunes it all the same"
            yield Hold("no-saving", reason)

    @property
    def _is_window_chosen(self) -> bool:
        return self.lookback is None or self.lookback.is_chosen

    def _short_history(self, container: str) -> Hold:
        length = self.use.seconds_of(container)
        has_gaps = self.use.seconds >= WHOLE_DAY > max(map(self.use.seconds_of, self.use.containers), default=0.0)
        when = "once it has run for a day" if has_gaps else "tomorrow"
        return Hold("short-history", f"only {seconds(length)} of history. Ask again {when}")

    def _is_new(self, container: str) -> bool:
        """Return whether the container was added, or its workload created, within a day and during the history."""
        spec, created = self.loaded.spec, _created(self.workload.manifest)
        if self.lookback is None:
            begin, end = spec.start / 1e9, (spec.start + spec.duration) / 1e9
            return spec.recording is not None and max(begin, end - DAY) < created <= end
        length = self.use.seconds_of(container)
        longest = max(map(self.use.seconds_of, self.use.containers), default=length)
        is_young = created > self.lookback.end - min(self.lookback.seconds, DAY)
        return length < (self.lookback.seconds if is_young else longest) - _LATER

    def _is_too_short_to_raise(self, container: str, own: ContainerUse) -> bool:
        shows_harm = own.memory.strain > 0 or own.cpu.strain > OFTEN or self.use.evicted_ago is not None
        return not self._is_window_chosen and not shows_harm and self.use.seconds_of(container) < _FOR_A_RAISE

    def _for_margin(self, container: str, use: ResourceUse, resource: str) -> Iterator[Hold]:
        """Yield the margin of a cut. Under an HPA, more load adds replicas and leaves a pod's CPU use as it is."""
        workload = self.workload
        if self._is_window_chosen or self.rules.margin is not None or (resource == CPU and workload.hpa is not None):
            return
        length = self.use.seconds_of(container)
        is_ceiling = workload.is_tied(container, resource) or workload.is_batch
        level = use.peak if is_ceiling else max(use.level, use.latest)
        reason = f"with {_days(length)} of history, a lower request would leave too little headroom"
        yield Hold(
            "margin", f"{reason}. More days, or --margin, would allow one", least_for_cut(resource, level, length)
        )

    def _for_start(self, size: Size) -> Iterator[Hold]:
        container = container_specs(self.workload).get(size.container, {})
        took, deadline = start_of(container, self.pods)
        delay = at(container, "livenessProbe").get("initialDelaySeconds") or 0
        is_real = bool(self.pods) or self.lookback is not None
        if took is not None and _without_waiting(took, container) > _SLOW_START * deadline:
            reason = f"a start takes {seconds(took)}, and a probe kills it after {seconds(deadline)}"
        elif took is None and delay >= _LONG_DELAY:
            reason = f"its liveness probe expects a start of up to {seconds(delay)}"
        elif took is None and is_real and container.get("startupProbe") and deadline >= _LONG_DELAY:
            reason = f"its startup probe expects a start of up to {seconds(deadline)}"
        else:
            return
        if self.start_cores:
            amount = rounded(CPU, 1000 * self.start_cores)
            reason += f". It uses {quantity(CPU, amount)} CPU while it starts"
            yield Hold("slow-start", f"{reason}. {_MORE_TIME}", amount)
        else:
            reason += ", but no start in the history shows how much CPU it needs"
            yield Hold(
                "slow-start", f"{reason}. Restart a pod, and ask again with {Term.HISTORY} 1h {Term.LOOKBACK} 14d"
            )

    def _for_unseen_memory(self, size: Size, own: ContainerUse) -> Iterator[Hold]:
        """Yield holds for memory that the samples lack: a peak that ended a pod, or room that is not full yet."""
        if own.memory.strain or self.use.evicted_ago is not None:
            ending = "it was OOM-killed" if own.memory.strain else "a pod was evicted"
            yield Hold(
                "failing", f"{ending}, so the samples may lack its peak. Ask again when that has left the lookback"
            )
        if own.mapped_cache > max(_PROGRAM_FILES, own.memory.peak / 4):
            yield Hold("shared-memory", f"{_SHARED}. Size it by the program's own settings, such as shared_buffers")
        if own.unknown_cache > max(_PROGRAM_FILES, own.memory.peak / 2):
            reason = "most of its working set is page cache, which may be shared memory"
            yield Hold("shared-memory", f"{reason}. Record container_memory_mapped_file, and ask again")
        if room := _memory_volumes(self.workload, size.container):
            reason = f"its emptyDir in memory may grow to {quantity(MEMORY, room)}. Lower that sizeLimit first"
            yield Hold("memory-volume", reason, rounded(MEMORY, own.memory.peak + room))

    def _for_page_cache(self, size: Size, own: ContainerUse) -> Iterator[Hold]:
        """Yield a hold if the container may serve its data from a page cache that a lower request would not cover."""
        has_volume = _has_persistent_volume(self.workload, size.container)
        if not own.memory.level or not (has_volume or self.workload.manifest.traits.holds_data):
            return
        if not own.memory_with_cache:
            if has_volume:
                reason = "it has a persistent volume, and its page cache (container_memory_cache) is not recorded"
                yield Hold("page-cache", f"{reason}. Record that series, and ask again")
            return
        margins = self._for_margin(size.container, own.memory, MEMORY)
        is_tied = self.workload.is_tied(size.container, MEMORY)
        wanted = needed(MEMORY, own.memory, self.use.seconds, self.rules, is_ceiling=is_tied)
        if own.memory_with_cache > max([wanted, *(hold.amount for hold in margins)]):
            used = quantity(MEMORY, rounded(MEMORY, own.memory_with_cache))
            yield Hold("page-cache", f"it uses {used} with its page cache, and would read more from disk without it")

    def _before_harm(self, size: Size, own: ContainerUse, resource: str) -> Amount | None:
        """Return what a container had before a cut, if it has been killed, evicted or throttled since."""
        change, today = own.change_of(resource), size.of_resource(resource)
        if change is None:
            return None
        earlier = Amount(round(change.request * _UNIT[resource]), round(change.limit * _UNIT[resource]))
        was_cut = earlier.request > today.request or 0 < today.limit < earlier.limit
        if resource == CPU:
            is_harmed = own.cpu.strain > OFTEN
        else:
            evicted_ago = self.use.evicted_ago
            is_harmed = own.memory.strain > 0 or (evicted_ago is not None and evicted_ago <= change.seconds_ago)
        return earlier if was_cut and is_harmed else None


def _against_raise(container: ContainerUse, resource: str) -> Hold | None:
    """Return why a part of the usage is no reason for a raise, or None if all of it is one."""
    use = container.of_resource(resource)
    if use.current is None:
        return None
    if use.current.strain < use.strain:
        return Hold("replaced-release", "only a replaced release hit its limit. It is raised if today's pods do")
    unproven = use.level if use.level > use.current.level else use.peak
    amount = quantity(resource, rounded(resource, unproven * _UNIT[resource]))
    if use.is_cache and container.mapped_cache:
        return Hold("shared-memory", f"it uses {amount}, and {_SHARED}. If it is, raise the request by hand")
    if use.is_cache:
        return Hold("only-cache", "only its page cache needs more. It is raised if its RSS grows, or after an OOM kill")
    when = "" if use.reached_ago is None else f" {ago(use.reached_ago)}"
    reason = f"it used {amount} of {'CPU' if resource == CPU else 'memory'}{when}, but that is not usual"
    return Hold(NOT_USUAL, f"{reason}. It is raised for a level that has come on three days, and still comes")


def _without_waiting(took: float, container: Mapping[str, Any]) -> float:
    """Return the seconds of a start without those in which the container may only have waited for its probe."""
    probe = at(container, "readinessProbe") or at(container, "startupProbe")
    delay, period = probe.get("initialDelaySeconds") or 0, probe.get("periodSeconds") or 10
    # A container that failed later tries was still starting during the delay.
    return 0.0 if took <= delay + period + _PROBE_SLACK else took - period


def _unsettled(change: LastChange | None, what: str) -> str:
    """Return a clause about a change that is less than a week old, or an empty string."""
    if change is None or change.seconds_ago >= _SETTLING:
        return ""
    when = f"{_days(change.seconds_ago // DAY * DAY)} ago" if change.seconds_ago >= DAY else "within the last day"
    days_left = math.ceil((_SETTLING - change.seconds_ago) / DAY)
    return f"{what} changed {when}. Ask again {'tomorrow' if days_left == 1 else f'in {days_left} days'}"


def _days(length: float) -> str:
    days = round(length / DAY)
    return "1 day" if days <= 1 else f"{days} days"


def _created(manifest: Manifest) -> float:
    try:
        return parse_time(str(at(manifest.value, "metadata").get("creationTimestamp"))) / 1e9
    except TimestampError:
        return 0.0


def _is_failing(pod: Manifest) -> bool:
    conditions = entries(at(pod.value, "status"), "conditions")
    return any((condition.get("type"), condition.get("status")) == ("Ready", "False") for condition in conditions)


def _memory_volumes(workload: Workload, container: str) -> int:
    """Return the sum of the size limits of the emptyDir volumes in memory that a container mounts, in bytes."""
    mounted = {mount.get("name") for mount in entries(container_specs(workload).get(container, {}), "volumeMounts")}
    volumes = entries(workload.manifest.pod_spec, "volumes")
    folders = [at(volume, "emptyDir") for volume in volumes if volume.get("name") in mounted]
    limits = [folder.get("sizeLimit") or 0 for folder in folders if folder.get("medium") == "Memory"]
    return sum(value(parse_quantity(limit)) for limit in limits)


def _has_persistent_volume(workload: Workload, container: str) -> bool:
    """Return whether a container mounts a persistent volume. One that no container mounts counts for all."""
    claims = entries(at(workload.manifest.value, "spec"), "volumeClaimTemplates")
    volumes = entries(workload.manifest.pod_spec, "volumes")
    names = {at(claim, "metadata").get("name") for claim in claims}
    names |= {volume.get("name") for volume in volumes if any(kind in volume for kind in _PERSISTENT)}
    users = {
        name
        for name, spec in container_specs(workload).items()
        if any(mount.get("name") in names for mount in entries(spec, "volumeMounts"))
    }
    return container in users if users else bool(names)
