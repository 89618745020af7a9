"""Turns the cluster and its history into a Simulation directory, with the steps of `stowplan plan`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import yaml

from stowplan_autoscaling.fitting import Change, History, Settings, fit, read_objects
from stowplan_autoscaling.fitting.directory import SIMULATION_FILE
from stowplan_autoscaling.spec.merging import merged
from stowplan_autoscaling.spec.simulation import SimulationSpec
from stowplan_autoscaling.spec.values import parse_duration
from stowplan_operator.api.connection import ConnectionSettingsError, load_connection
from stowplan_operator.prometheus import Client, Credentials, PrometheusError, direct_endpoint, latest_end, read_history
from stowplan_operator.snapshot import SnapshotError, write_snapshot
from stowplan_scheduler.framework.handle import PluginFactory

from .messages import CLUSTER_UNAVAILABLE, INVALID, PROMETHEUS_UNAVAILABLE, Live, Request, RunError

_SHORTEST: Final = 300
_LONGEST: Final = 31 * 86_400
_FROM_HISTORY: Final = ("start", "recording")
_CLI_ADVICE: Final = re.compile(r": [^:]*(--[a-z]|stowplan plan)[^:]*$")
"""Advice about flags of `stowplan plan`, which a Simulation does not have."""
_NO_HISTORY: Final = (
    "no history (the operator has no --simulation-prometheus): the run holds the present load, and there is no backtest"
)


def fitted(
    request: Request, live: Live, spec: Mapping[str, Any], folder: Path, third_party: Mapping[str, PluginFactory]
) -> tuple[dict[str, Any], dict[str, bytes]]:
    """The fitted spec with `spec` merged over it, and its data files. Raises RunError, InputError."""
    seconds = parse_duration(spec["duration"]) // 10**9
    if not _SHORTEST <= seconds <= _LONGEST:
        raise RunError(INVALID, "spec.duration: must be between 5m and 744h with spec.run.live")
    for name in _FROM_HISTORY:
        if name in spec:
            raise RunError(INVALID, f"spec.{name}: must not be set with spec.run.live: it comes from the history")
    history = _history(live, seconds, folder) if live.prometheus_url else None
    path = folder / "snapshot.json"
    try:
        connection = load_connection(Path(live.kubeconfig) if live.kubeconfig else None, live.context)
        snapshot = write_snapshot(connection, path)
    except (ConnectionSettingsError, SnapshotError) as error:
        raise RunError(CLUSTER_UNAVAILABLE, str(error)) from None
    if snapshot.forbidden:
        # A verdict on part of the cluster would look like one on all of it.
        raise RunError(CLUSTER_UNAVAILABLE, f"RBAC forbids listing {', '.join(snapshot.forbidden)}")
    objects = read_objects(str(path))
    path.unlink()
    # The notes are about the snapshot's profiles, which `Scenario` replaces with those that are Active.
    notes = [] if live.profiles and not spec.get("schedulerProfiles") else snapshot.notes
    warnings = [*notes, *([_NO_HISTORY] if history is None else [])]
    settings = Settings(name=request.name, source="the cluster", warnings=warnings, third_party=third_party)
    files = fit(objects, history, Change() if request.trial else None, settings)
    base = yaml.safe_load(files.pop(SIMULATION_FILE))["spec"]
    own = {name: value for name, value in spec.items() if name != "duration" or history is None}
    return merged(base, own, SimulationSpec), files


def _history(live: Live, seconds: int, folder: Path) -> History:
    ca = folder / "prometheus-ca.pem"
    ca.write_text(live.ca, encoding="utf-8")
    end = latest_end()
    try:
        endpoint = direct_endpoint(live.prometheus_url, Credentials(token=live.token, ca=str(ca) if live.ca else ""))
        with Client(endpoint) as client:
            return read_history(client, end - seconds, end, live.labels)
    except PrometheusError as error:
        raise RunError(PROMETHEUS_UNAVAILABLE, _CLI_ADVICE.sub("", str(error))) from None
