"""Find the probes that a sync leaves without their named port. The kubelet never runs such a probe."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import dig, entries, long_running, pod_spec_in
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.review import LOSS, StaticFinding
from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_autoscaling.questions.diff.sync import Sync
from stowplan_autoscaling.questions.judge.checks.failures import stated_check

_PROBES: Final = ("startupProbe", "readinessProbe")
"""A pod gets ready only after these have passed. A liveness probe that cannot run kills nothing."""


class _UnknownPort(NamedTuple):
    container: str
    probe: str
    port: str


def lost_probe_ports(sync: Sync, candidate: str) -> Iterator[StaticFinding]:
    """Yield harm for each workload with a probe that newly names a port which its container lacks."""
    for edit in sync.edits:
        if edit.new is None or edit.target.kind not in LONG_RUNNING:
            continue
        if lost := _unknown_ports(edit.new) - _unknown_ports(edit.old or {}):
            container, probe, port = min(lost)
            symptom = f"{edit.target} would get pods that are never ready"
            reason = f"the {probe} of {container} names the port {port}, which that container lacks"
            fix = f"give the {probe} of {container} the name or the number of one of its ports"
            yield stated_check(candidate, LOSS, str(edit.target.simulated), (symptom, reason), Finding(fix=fix))


def _unknown_ports(workload: Object) -> set[_UnknownPort]:
    found = set()
    for container in long_running(pod_spec_in(workload)):
        names = [port.get("name") for port in entries(container, "ports")]
        for probe in _PROBES:
            port = dig(container, probe, "httpGet", "port") or dig(container, probe, "tcpSocket", "port")
            # Other text may be a variable that the sync replaces.
            if isinstance(port, str) and port not in names and port[:1].isalpha():
                found.add(_UnknownPort(str(container.get("name")), probe, port))
    return found
