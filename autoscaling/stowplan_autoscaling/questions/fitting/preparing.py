"""Write a snapshot with its prices as a Simulation without a history, and load that."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.base.text.reader_role import BIND_READER_ROLE
from stowplan_autoscaling.cosim.loading.dumps.workers import with_workers_apart
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, load_simulation
from stowplan_autoscaling.cosim.loading.manager_flags import manager_settings
from stowplan_autoscaling.cosim.loading.manifests import is_dumped
from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.cosim.loading.pool_objects import is_pool_kind
from stowplan_autoscaling.cosim.loading.pools.assumed import POOL_FILE, editable_pool
from stowplan_autoscaling.cosim.loading.schedulers.running import snapshot_data
from stowplan_autoscaling.cosim.loading.schema.kinds import is_event
from stowplan_autoscaling.inputs.config_maps import FORBIDDEN, HPA_SYNC_PERIOD
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.simulation import API_VERSION, KIND
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL

from .assumed_load import are_manifests_alone
from .change import Change
from .cluster_version import cluster_version
from .descriptions import with_descriptions
from .directory import HEADER, SIMULATION_FILE
from .events.messages import messages_of
from .history import History
from .nodes.prices import price_specs
from .output import DATA, Output, duration
from .pod_names import with_owners
from .settings import Settings
from .snapshot import Object, dig, files_with
from .timeline.clock import PRESENT_LOAD_SECONDS

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.quotes import ClusterMessage


SNAPSHOT_FILE: Final = "cluster.json"
_PRICES: Final = "prices.csv"
_CATALOG: Final = "catalog"


@dataclass(frozen=True, slots=True, kw_only=True)
class PreparedSnapshot:
    """A PreparedSnapshot is what both the fit and the analysis of today's cluster begin with."""

    objects: Sequence[Object]
    """The objects have the change's descriptions, and no Events. What the Events say is in `messages`."""
    history: History | None
    change: Change | None
    settings: Settings
    messages: Sequence[ClusterMessage]
    spec: dict[str, Any]
    """This is the spec of the snapshot alone. Its files and warnings are in `out`."""
    out: Output
    load: Callable[[], LoadedSimulation]
    """The first call loads that spec. A fit that is reused may never need it."""


def prepare_snapshot(
    objects: Sequence[Object],
    history: History | None,
    change: Change | None,
    settings: Settings,
    snapshots: LastSnapshot | None = None,
) -> PreparedSnapshot:
    """Return a snapshot as the fit reads it. With `snapshots`, an earlier fit's snapshot is reused. Raises InputError.

    The objects are copied as they are, secrets included. `stowplan_operator.planning.prepared` redacts them first.
    """
    out = Output()
    out.inherit(settings.warnings, settings.gaps)
    if change is not None:
        objects = with_descriptions(objects, change.descriptions)
    objects = with_workers_apart(objects)
    if history:
        history = with_owners(objects, history)
        out.inherit(history.warnings, history.gaps)
    messages = messages_of(objects, history)
    # Events change by the minute, and no run reads them.
    objects = [value for value in objects if not is_event(value)]
    spec = snapshot_spec(objects, history, settings, out)
    return PreparedSnapshot(
        objects=objects,
        history=history,
        change=change,
        settings=settings,
        messages=messages,
        spec=spec,
        out=out,
        load=cache(partial((snapshots or LastSnapshot()).load, spec, dict(out.files), settings)),
    )


def snapshot_spec(
    objects: Sequence[Object], history: History | None, settings: Settings, out: Output
) -> dict[str, Any]:
    """Return the spec of the snapshot with its prices, and add its files to `out`. Raises InputError."""
    _check_nodes(objects, settings.source)
    running = {dig(each, "metadata", "labels", INSTANCE_TYPE_LABEL) for each in objects if each["kind"] == "Node"}
    spec: dict[str, Any] = {
        "duration": duration(PRESENT_LOAD_SECONDS),
        "sampling": {} if settings.all_rows else {"fullPeriod": "5m"},
        "cluster": {"snapshot": out.add(SNAPSHOT_FILE, encode_objects(objects))},
        **_controllers_spec(objects, out),
        **(price_specs(history, running, out) if history and settings.prices is None else {}),
    }
    if history is None and are_manifests_alone(objects):
        spec["recording"] = {"manifestsAlone": True}
    if pool := editable_pool(objects):
        out.add(POOL_FILE, pool)
    if version := cluster_version(objects):
        spec["kubernetesVersion"] = str(version)
    if settings.prices is not None:
        spec["prices"] = {"file": out.add(_PRICES, settings.prices)}
    if settings.catalog is not None:
        spec["instanceTypesFile"] = out.add(_CATALOG, settings.catalog)
    priced: dict[str, Any] = merged(spec, dict(settings.price_fields))
    return priced


def _controllers_spec(objects: Sequence[Object], out: Output) -> dict[str, Any]:
    """Return the settings of the controller manager: from --scheduler-config, or else from its pod."""
    controllers, warnings = manager_settings(objects)
    for warning in warnings:
        out.warn(warning)
    spec: dict[str, Any] = merged({"controllers": controllers}, hpa_spec(snapshot_data(objects).get(HPA_SYNC_PERIOD)))
    return spec


def _check_nodes(objects: Sequence[Object], source: str) -> None:
    """Raise InputError for a dump that lacks its nodes, such as that of `kubectl get all`."""
    if any(value["kind"] == "Node" for value in objects):
        return
    if "nodes" in snapshot_data(objects).get(FORBIDDEN, "").split(","):
        raise InputError(source, "", "", f"RBAC forbade listing its nodes: {BIND_READER_ROLE}")
    has_pool = any(is_pool_kind(value["kind"], value.get("apiVersion", "")) for value in objects)
    if not has_pool or _leaves_out_nodes(objects):
        message = (
            "has no nodes, which `kubectl get all` and `kubectl get pods` leave out. Take a whole snapshot with "
            "`stowplan snapshot cluster.json`; or put this file into a folder, add the output of "
            "`kubectl get nodes,namespaces,pdb,pvc,pv,storageclasses,quota,limits -A -o yaml`, and pass the folder. "
            "To price its workloads on other nodes, pass their manifests instead of a dump"
        )
        raise InputError(source, "", "", message)


def _leaves_out_nodes(objects: Sequence[Object]) -> bool:
    """Return whether dumped workloads should run. In a cluster that really has no node, their pods are Pending."""
    workloads = [value for value in objects if template_in(value) and is_dumped(value)]
    pods = [value for value in workloads if value["kind"] == "Pod"]
    if active := [pod for pod in pods if dig(pod, "status", "phase") not in {"Succeeded", "Failed"}]:
        return any(dig(pod, "spec", "nodeName") for pod in active)
    return any(dig(workload, "spec", "replicas") for workload in workloads)


def hpa_spec(sync_period: str | None) -> dict[str, Any]:
    """Return the part of a spec that sets the HPA's sync period, or nothing if none is given."""
    return {"controllers": {"hpa": {"syncPeriod": sync_period}}} if sync_period else {}


def encode_objects(objects: Sequence[Object]) -> bytes:
    """Return a List in JSON, with one object on each line."""
    items = ",\n".join(json.dumps(each, separators=(",", ":"), default=str) for each in objects)
    return f'{{"apiVersion":"v1","kind":"List","items":[\n{items}\n]}}\n'.encode()


def encode_simulation(spec: Mapping[str, Any], settings: Settings) -> bytes:
    """Return the contents of simulation.yaml, without the empty fields of the spec."""
    first = ("start", "duration", "settle", "seeds", "candidates", "recording")
    ordered = {name: spec[name] for name in dict.fromkeys((*first, *spec)) if spec.get(name)}
    document = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": settings.name}, "spec": ordered}
    return HEADER + dumped(document, compact=True)


class LastSnapshot:
    """The snapshot that was loaded last. The fits of a history and of its last minutes usually have the same."""

    def __init__(self) -> None:
        self._inputs: object = None
        self._loaded: LoadedSimulation | None = None

    def load(self, spec: Mapping[str, Any], files: Mapping[str, bytes], settings: Settings) -> LoadedSimulation:
        """Return what `load_snapshot` does."""
        inputs = dict(spec), dict(files), settings.name, dict(settings.third_party)
        if self._loaded is None or inputs != self._inputs:
            self._inputs, self._loaded = inputs, load_snapshot(spec, files, settings)
        return self._loaded


def load_snapshot(spec: Mapping[str, Any], files: Mapping[str, bytes], settings: Settings) -> LoadedSimulation:
    """Load the snapshot as a run would see it, with the simulated objects, the node pools and the prices."""
    with TemporaryDirectory(prefix="stowplan-") as folder:
        write_files(Path(folder), {**files, SIMULATION_FILE: encode_simulation(spec, settings)})
        source = str(Path(folder, SIMULATION_FILE))
        try:
            return load_simulation(source, third_party=settings.third_party)
        except InputError as error:
            culprits = files_with(error.object, settings.source)
            named = some_of(culprits, 2) if culprits else settings.source
            originals = {str(Path(folder, spec["cluster"]["snapshot"])): named, source: settings.source}
            for name, copy, original in (
                ("spec.prices.file", _PRICES, settings.prices_source),
                ("spec.instanceTypesFile", _CATALOG, settings.catalog_source),
            ):
                path = f"{folder}/{DATA}/{copy}"
                if original and error.field == name and error.message.startswith(path):
                    # The user gave this file as an option, and knows of no field that includes it.
                    raise InputError("", "", "", error.message).naming({path: original}) from None
            raise error.naming(originals | {f"{folder}/": ""}) from None
