"""Read the operator's own cluster for a question, and lay the Simulation's spec over its fit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import yaml

from stowplan_autoscaling.cosim.loading.load import check_simulation
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.schedulers.running import (
    managed_resources,
    running_schedulers,
    with_extenders_of,
    with_snapshot_data,
)
from stowplan_autoscaling.cosim.loading.schedulers.running_profiles import in_one_scheduler
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS
from stowplan_autoscaling.cosim.loading.schema.plugin_args import masked_configuration
from stowplan_autoscaling.inputs import config_maps
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.inputs.scheduler_files import in_v1
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.questions.fitting import Change, History, Settings
from stowplan_autoscaling.questions.fitting.directory import SIMULATION_FILE
from stowplan_autoscaling.questions.fitting.kept import KeptFit
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_operator.api.connection import load_connection
from stowplan_operator.planning.simulation_sources import GatedProfile, SimulationSources, document_of
from stowplan_operator.planning.sources import LONGEST_HISTORY, SHORTEST_HISTORY, Cluster, Report, silent
from stowplan_operator.resources.documents import configuration_of
from stowplan_operator.sources.prometheus import latest_end
from stowplan_operator.sources.prometheus.client import TIMEOUT
from stowplan_scheduler.framework.handle import PluginFactory

from .files import OwnFiles
from .messages import CLUSTER_UNAVAILABLE, INVALID, Live, RunError
from .prices import OperatorPrices
from .profiles import compiled
from .prometheus_secret import endpoint_of, timeout_of

_FROM_HISTORY: Final = ("start", "recording")
_WITHOUT_FILES: Final = frozenset({"duration", "seed", "seeds", "goals"})
"""A spec with only these fields need not be checked for the names of files."""


@dataclass(frozen=True, kw_only=True, repr=False)
class LiveSources(SimulationSources):
    """The cluster in which the operator runs. `profiles` has the specs of its Active SchedulerProfiles."""

    profiles: Sequence[Object] = ()
    prices: OperatorPrices

    def read_cluster(self, report: Report = silent) -> Cluster:
        """List the cluster, with the profiles that really run. Raises RunError, SnapshotError."""
        cluster = super().read_cluster(report)
        optional = {kind.resource for kind in KINDS if kind.is_optional}
        if not optional.issuperset(cluster.listing.forbidden):
            # A verdict on part of the cluster would look like one on all of it.
            raise RunError(CLUSTER_UNAVAILABLE, f"RBAC forbids listing {', '.join(cluster.listing.forbidden)}")
        own = at(self.spec, "schedulerProfiles").get("configuration")
        objects = cluster.objects if own else self._with_active_profiles(cluster)
        return replace(cluster, objects=self.with_schedulers(objects, in_v1(own, "")[0] if own else None))

    def _with_active_profiles(self, cluster: Cluster) -> list[Object]:
        """Replace each profile's newest spec, which the snapshot has, by its last good one."""
        if not self.profiles:
            return cluster.objects
        # The snapshot's notes are about the specs that are replaced.
        cluster.listing.notes.clear()
        active = configuration_of(compiled(profile, self.third_party) for profile in self.profiles)
        extenders = {spec["schedulerName"]: managed_resources(spec.get("extenders") or ()) for spec in self.profiles}
        objects = with_snapshot_data(
            cluster.objects, {config_maps.SCHEDULER_CONFIGURATION: masked_configuration(active)}
        )
        return with_extenders_of(objects, extenders)

    def fit(
        self, objects: Sequence[Object], history: History | None, change: Change | None, settings: Settings,
        report: Report = silent, *, kept: KeptFit | None = None,
    ) -> dict[str, bytes]:  # fmt: skip
        """Return the fit with the Simulation's own fields merged over it. Raises InputError."""
        own = {name: value for name, value in self.spec.items() if name != "duration" or history is None}
        # Candidates are patches themselves, whose nulls must stay.
        candidates = own.pop("candidates", None)
        settings = replace(settings, name=self.name, surveys_nodes=settings.surveys_nodes and not candidates)
        files = super().fit(objects, history, change, self.prices.for_fit(settings, own), report, kept=kept)
        fitted = yaml.safe_load(files.pop(SIMULATION_FILE))["spec"]
        spec = merged(fitted, own, SimulationSpec)
        running = running_schedulers(objects, self.third_party)
        if candidates and running.profiles and not own.get("schedulerProfiles"):
            # A candidate may patch a part of a running profile.
            spec["schedulerProfiles"] = {"configuration": in_one_scheduler(running, self.third_party)}
        if candidates or not _WITHOUT_FILES.issuperset(own):
            self._check({**spec, "candidates": candidates or []}, files)
        if change is not None:
            spec = self.without_configuration(spec)
        return self.files_of({**spec, "candidates": candidates or spec["candidates"]}, files)

    def _check(self, spec: Object, files: Mapping[str, bytes]) -> None:
        """Raise InputError if the spec is invalid, or names a file that is not of the fit."""
        with TemporaryDirectory(prefix="stowplan-") as folder:
            write_files(Path(folder), files)
            own_files = OwnFiles(str(Path(folder, SIMULATION_FILE)), list(files))
            try:
                check_simulation(document_of(self.name, spec), own_files, third_party=self.third_party)
            except InputError as error:
                raise error.naming({f"{folder}/": ""}) from None


def live_sources(
    name: str, spec: Object, live: Live, folder: Path, third_party: Mapping[str, PluginFactory],
    gated: GatedProfile | None = None, prices: OperatorPrices | None = None,
) -> LiveSources:  # fmt: skip
    """Return the sources of a live Simulation. Raises RunError, ConnectionSettingsError."""
    seconds = parse_duration(spec["duration"]) // 10**9
    if not SHORTEST_HISTORY <= seconds <= LONGEST_HISTORY:
        raise RunError(INVALID, "spec.duration: must be between 5m and 744h with spec.run.live")
    for field in _FROM_HISTORY:
        if field in spec:
            raise RunError(INVALID, f"spec.{field}: must not be set with spec.run.live: it comes from the history")
    secret, end = {"token": live.token, "ca.crt": live.ca, **live.secret}, latest_end()
    return LiveSources(
        name=name,
        spec=spec,
        third_party=third_party,
        gated=gated,
        prices=prices or OperatorPrices(),
        profiles=live.profiles,
        endpoint=endpoint_of(live.prometheus_url, secret, folder) if live.prometheus_url else None,
        timeout=timeout_of(secret) or TIMEOUT,
        connection=load_connection(Path(live.kubeconfig) if live.kubeconfig else None, live.context),
        absence="the operator has no --simulation-prometheus, which the chart's simulations.live.prometheusURLs sets",
        wants_prometheus=True,
        start=end - seconds,
        end=end,
        labels=live.labels,
        confines_annotations=True,
        allows_new_queries=live.allows_new_queries,
    )
