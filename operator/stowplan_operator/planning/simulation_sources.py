"""Let a Simulation's own spec describe the cluster of a question, or be laid over the fit of a real one."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, load_document
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifests
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.schedulers.assigning import users_of
from stowplan_autoscaling.cosim.loading.schedulers.credentials import withheld
from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers, snapshot_data, with_snapshot_data
from stowplan_autoscaling.inputs import config_maps
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.scheduler_files import in_v1
from stowplan_autoscaling.inputs.spec.run import OF_OPERATOR
from stowplan_autoscaling.inputs.spec.simulation import API_VERSION, KIND
from stowplan_autoscaling.questions.fitting import Change, History, Settings
from stowplan_autoscaling.questions.fitting.directory import CURRENT, HEADER, SIMULATION_FILE
from stowplan_autoscaling.questions.fitting.kept import KeptFit
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.simulation import candidate_of
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_autoscaling.questions.tune.document import relocated
from stowplan_operator.resources.documents import configuration_of
from stowplan_operator.sources.snapshot.redaction import redact
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.framework.handle import PluginFactory

from .proposal.scheduler_baseline import read_scheduler_config
from .sources import Cluster, Report, Sources, silent

_OBJECT_FIELDS: Final = ("objects", "files", "snapshot")


class GatedProfile(NamedTuple):
    """The profile that a gate judges. `current` is its last good version, compiled, or None before the first one."""

    scheduler_name: str
    current: Object | None
    max_backtest_error_percent: int


def document_of(name: str, spec: Mapping[str, object]) -> Object:
    """Return the Simulation with a name and a spec."""
    return {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": name}, "spec": dict(spec)}


@dataclass(frozen=True, kw_only=True, repr=False)
class SimulationSources(Sources):
    """The sources of a question that a Simulation asks. `spec` is its own, without the change."""

    name: str
    spec: Object
    third_party: Mapping[str, PluginFactory]
    gated: GatedProfile | None = None

    def with_schedulers(self, objects: Sequence[Object], kube_scheduler: Object | None) -> list[Object]:
        """Return the objects with the baseline's schedulers, so that a changed profile replaces its old version."""
        data: Object = {} if kube_scheduler is None else {config_maps.KUBE_SCHEDULER: kube_scheduler}
        if self.gated is not None:
            running = running_schedulers(with_snapshot_data(objects, data), self.third_party)
            name = self.gated.scheduler_name
            # Until a first version runs, its pods are placed as default-scheduler places them.
            current = self.gated.current or {**running.profiles.get(DEFAULT_SCHEDULER_NAME, {}), "schedulerName": name}
            profiles = running.worker_profiles | {name: current}
            data[config_maps.SCHEDULER_CONFIGURATION] = configuration_of(profiles.values())
        return with_snapshot_data(objects, data)

    def files_of(self, spec: Object, files: Mapping[str, bytes]) -> dict[str, bytes]:
        """Return the files of a Simulation directory."""
        spec = {name: value for name, value in spec.items() if name not in OF_OPERATOR}
        if self.gated is not None and spec.get("recording"):
            spec["recording"] = {**spec["recording"], "maxErrorPercent": self.gated.max_backtest_error_percent}
        if self.gated is not None and "schedulerName" in spec["candidates"][-1]:
            # The workloads were given to the profile, which had none. Its old version must get them too.
            name = self.gated.scheduler_name
            spec["candidates"] = [{**candidate, "schedulerName": name} for candidate in spec["candidates"]]
        return {**files, SIMULATION_FILE: HEADER + dumped(document_of(self.name, spec))}

    def without_configuration(self, spec: Object) -> Object:
        """Return a spec without the scheduler configuration that `with_schedulers` has put among the objects."""
        routes = at(spec, "schedulerProfiles", "routes")
        return {**spec, "schedulerProfiles": {"routes": routes} if routes else {}}


@dataclass(frozen=True, kw_only=True, repr=False)
class WrittenSources(SimulationSources):
    """A cluster that a Simulation describes. `source` is its file, if any, and `results` the question's directory."""

    results: str
    files: Files
    """Reads the files that the Simulation names."""
    source: str = ""
    start: int = 0
    end: int = 0

    @property
    def cluster_name(self) -> str:
        return self.name

    def provisional_cost(self, objects: Sequence[Object], settings: Settings) -> str:
        return ""

    @cached_property
    def _loaded(self) -> LoadedSimulation:
        return load_document(document_of(self.name, self.spec), self.source, self.files, self.third_party)

    @cached_property
    def _workloads(self) -> list[Object]:
        workloads = self._loaded.spec.workloads
        return self._objects(workloads.objects, workloads.files)

    def _objects(self, inline: Sequence[Object], files: Sequence[str]) -> list[Object]:
        manifests = Manifests(self.files, self.source)
        manifests.add_inline(inline, "")
        manifests.add_files(files, "")
        objects = []
        for manifest in (*manifests.objects, *manifests.pool_objects.all, *manifests.unknown):
            value = {**deepcopy(manifest.value), "apiVersion": manifest.api_version, "kind": manifest.kind}
            if manifest.namespace:
                value["metadata"]["namespace"] = manifest.namespace
            objects.append(value)
        # A change's objects are redacted, so those that they are compared with must be too. A gate changes none.
        return objects if self.gated else [redact(value, is_baseline=True) for value in objects]

    def read_cluster(self, report: Report = silent) -> Cluster:
        """Check the Simulation, and return its objects. Raises InputError."""
        cluster, profiles = self._loaded.spec.cluster, self._loaded.spec.scheduler_profiles
        files = [*cluster.files, cluster.snapshot] if cluster.snapshot else cluster.files
        configuration = None
        if profiles.file:
            configuration = read_scheduler_config(self.files.path(profiles.file), self.third_party).configuration
        elif profiles.configuration is not None:
            configuration = in_v1(profiles.configuration, "")[0]
        return Cluster(self.with_schedulers([*self._objects(cluster.objects, files), *self._workloads], configuration))

    def fit(
        self, objects: Sequence[Object], history: History | None, change: Change | None, settings: Settings,
        report: Report = silent, *, kept: KeptFit | None = None,
    ) -> dict[str, bytes]:  # fmt: skip
        """Return the Simulation with the objects in files of their own, and the change as its candidates."""
        spec = relocated(document_of(self.name, self.spec), self.source, self.results)["spec"]
        out, workloads = Output(), set(map(Identity.of, self._workloads))
        # The operator has no file. It resumes its runs in another process, so its private folder keeps the credentials.
        if self.source and (today := snapshot_data(objects).get(config_maps.KUBE_SCHEDULER)):
            name = Path(self.source).name
            stored = {config_maps.KUBE_SCHEDULER: withheld(json.loads(today), name)}
            objects = with_snapshot_data(objects, {**stored, config_maps.KUBE_SCHEDULER_SOURCE: name})
        parts = {
            "cluster": [value for value in objects if Identity.of(value) not in workloads],
            "workloads": [value for value in objects if Identity.of(value) in workloads],
        }
        for part, items in parts.items():
            path = out.add(f"{part}.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": items}).encode())
            others = {name: value for name, value in at(spec, part).items() if name not in _OBJECT_FIELDS}
            spec[part] = {**others, "files": [path]}
        spec["candidates"] = [{"name": CURRENT, "description": "the cluster as it is"}]
        used = set(users_of(self._loaded.objects, self._loaded.spec).values())
        for alternative in change.alternatives if change else ():
            if alternative.scheduler_name in used:
                # The Jobs of spec.demand name the profile, and they are not among the objects.
                alternative = replace(alternative, scheduler_name="")
            spec["candidates"].append(candidate_of(alternative, lambda: self._loaded, out))
        if self.gated is None:
            # With a recording, the change is reviewed and judged as one of a real cluster is.
            recording = at(spec, "recording")
            spec["recording"] = {**recording, "notes": [*recording.get("notes", ()), *dict.fromkeys(settings.notes)]}
            spec["seeds"] = settings.seeds
        return self.files_of(self.without_configuration(spec), out.files)
