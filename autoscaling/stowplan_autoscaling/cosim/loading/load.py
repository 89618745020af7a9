"""Reads a simulation and everything that it names. Whatever is wrong becomes an InputError of one line."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from hashlib import sha256
from io import BytesIO
from typing import TYPE_CHECKING, Any

from pydantic import ValidationError

from stowplan_autoscaling.cluster.extenders import ExtenderFunction
from stowplan_autoscaling.cosim.loading.checks.settling import hidden_kills
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.formats.amounts import DECIMAL_MARKS
from stowplan_autoscaling.inputs.formats.encoding import text_of
from stowplan_autoscaling.inputs.formats.sources import Format
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.frozen import Frozen
from stowplan_autoscaling.inputs.needs import Need
from stowplan_autoscaling.inputs.prices.book import DEFAULT_CURRENCY, NO_PRICES, PriceBook
from stowplan_autoscaling.inputs.prices.reader import read_price_book
from stowplan_autoscaling.inputs.scheduler_files import configuration_text, in_v1
from stowplan_autoscaling.inputs.spec.base import duplicate
from stowplan_autoscaling.inputs.spec.candidates import (
    BY_CANDIDATES,
    Candidate,
    own_changes,
    with_candidates_as_given,
)
from stowplan_autoscaling.inputs.spec.errors import field_error, near
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spec.merging import check_removals, merged
from stowplan_autoscaling.inputs.spec.notes import Note
from stowplan_autoscaling.inputs.spec.option_terms import terms_of
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.run import OF_OPERATOR
from stowplan_autoscaling.inputs.spec.simulation import API_VERSION, KIND, Simulation, SimulationSpec
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.supply.pools import Offer, Pool
from stowplan_scheduler.config import (
    ConfigurationError,
    KubeSchedulerConfiguration,
    load_configuration,
    load_configuration_text,
)
from stowplan_scheduler.config.profiles import EffectiveProfile, effective_profiles
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.profiles import plugin_traits

from .admission.pod_rules import Rules
from .checks import references, totals
from .checks.annotations import ignored_annotations
from .components import pod_webhooks
from .demand.loads import Clock, Load, job_of
from .demand.recording import Recorded, recorded_of
from .demand.timeline import Timeline, TimelineReader
from .extenders import with_extenders
from .kubernetes_version import check_version
from .manifests import Files, Manifest, Manifests
from .node_groups import nodes_of
from .pools.autoscaler_groups import not_simulated, with_node_groups
from .pools.estimation import Estimation
from .pools.failing_pools import failing_pool_gaps, faults_among
from .pools.instance_types import Estimate
from .pools.sample_nodes import without_samples
from .pools.supply import node_supply
from .pools.supply_faults import SupplyFault
from .preparing.devices import device_warnings, given_devices
from .preparing.steps import Setting, prepared
from .preparing.storage import storage_of
from .providers import gke
from .schedulers.assigning import profile_names
from .schedulers.credentials import with_credentials
from .schedulers.dropped import DroppedFilters
from .schedulers.masked_profiles import masked_names, runnable, without_masked
from .schedulers.plugin_code import code_digests
from .schedulers.routing import Routing, namespace_routes, without_ended_routes
from .schedulers.running import running_schedulers
from .schedulers.running_profiles import with_running_profiles, with_worker_versions
from .typed import typed_object
from .validation.node_labels import check_group
from .workloads.pool_use import groups_over_zones, unusable_pools

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.admission.webhooks import Webhook
    from stowplan_autoscaling.inputs.spec.demand import Demand
    from stowplan_autoscaling.inputs.storage.objects import StorageObject
    from stowplan_scheduler.framework.handle import PluginFactory


@dataclass(slots=True)
class _Index:
    """What has been looked up in one LoadedSimulation. `replace` gives a copy an empty one."""

    by_kinds: dict[tuple[str, ...], tuple[Manifest, ...]] = field(default_factory=dict)
    by_name: dict[str, Manifest] = field(default_factory=dict)
    demand: dict[str, list[Demand]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadedSimulation:
    """A simulation that can be run: the kind, the objects it begins with, and what is asked of them.

    `objects`: those of spec.cluster first (inline, files, snapshot, node groups), then those of spec.workloads; the
    names are unique per kind. `pools`: those of spec.nodePools, with their machines. `node_offers`: what the
    other nodes are bought as, where they have a price. `loads`: by the name of the entry in spec.demand.
    `digest`: of everything that was read, but for what only says how candidates are compared. `files`: of the
    contents of all files, the simulation's own among them. `candidate`: of spec.candidates, "" for none. `prices`: the
    price book of spec.prices. `estimated_prices`: the offerings whose price is an estimate.
    """

    source: str
    simulation: Simulation
    objects: tuple[Manifest, ...]
    scheduler: KubeSchedulerConfiguration
    loads: Mapping[str, Load]
    warnings: tuple[str, ...] = ()
    notes: tuple[Note, ...] = ()
    """The records of which `warnings` has the texts."""
    digest: str = ""
    files: str = ""
    pools: tuple[Pool, ...] = ()
    pool_objects: tuple[Manifest, ...] = ()
    """NodePools, NodeClaims and node classes; `spec` and `pools` hold what was made of them."""
    written_pools: frozenset[str] = frozenset()
    """The names in spec.nodePools as it was written. Each replaces a NodePool object of that name."""
    storage: tuple[StorageObject, ...] = ()
    """The storage objects that a run begins with, given and assumed; none if no pod has a claim."""
    node_offers: Mapping[str, Offer] = field(default_factory=dict)
    prices: PriceBook = NO_PRICES
    estimated_prices: frozenset[Estimate] = frozenset()
    estimation: Estimation = field(default_factory=Estimation)
    recording: Recorded | None = None
    timeline: Timeline = field(default_factory=Timeline)
    frozen: Frozen | None = None
    """The part of a dump that cannot be modelled."""
    needs: Mapping[str, Need] = field(default_factory=dict)
    """What each long-running workload needs, by its name in the results."""
    written: tuple[Manifest, ...] = ()
    """The objects of all kinds with the candidate's changes, before they are adapted to the run."""
    gaps: tuple[Gap, ...] = ()
    """What the simulation leaves out: spec.recording.gaps, and those that loading found."""
    missing_kinds: Mapping[str, Gap] = field(default_factory=dict)
    """The resources that could not be listed, each with the reason."""
    diff: bytes = b""
    """The contents of the candidate's `diff`."""
    unscheduled: Mapping[str, str] = field(default_factory=dict)
    """Workloads whose pods no profile takes, with their schedulerName."""
    routes: Mapping[str, str] = field(default_factory=dict)
    """The schedulerName that the label stowplan.io/profile gives to new pods, by namespace."""
    has_routing_policy: bool = False
    """Whether the snapshot shows the admission policy that reads that label."""
    knows_scheduler: bool = False
    """Whether the snapshot says how default-scheduler is configured."""
    paused_schedulers: tuple[str, ...] = ()
    """The scheduler names of the snapshot's SchedulerProfiles that bind no pods."""
    kube_scheduler_names: frozenset[str] = frozenset()
    """The scheduler names that kube-scheduler serves, and no SchedulerProfile."""
    worker_names: frozenset[str] = frozenset()
    """The scheduler names that are known to belong to a SchedulerProfile."""
    second_schedulers: Mapping[str, str] = field(default_factory=dict)
    """By schedulerName, the worker group or other process that is known to run a profile beside kube-scheduler."""
    uncalled_extenders: Mapping[str, list[list[str]]] = field(default_factory=dict)
    """By schedulerName, the managed resources of each extender that the real cluster has and a run lacks."""
    webhooks: tuple[Webhook, ...] = ()
    """The admission webhooks that refuse new pods when they cannot be called."""
    file_digests: tuple[str, ...] = ()
    """Of the contents of each file, the simulation's own first."""
    is_reseedable: bool = False
    """Whether `with_seed` may replace a load: no series is random, and no outside code has to be checked for edits."""
    is_diagnosed: bool = True
    """Whether a run looks for the causes of its findings. That takes time, and changes no decision."""
    prices_transition: bool = True
    """Whether the measures of a run tell its lasting cost from what is paid once. That can take further runs."""
    candidate: str = ""
    third_party: Mapping[str, PluginFactory] = field(default_factory=dict)
    extenders: Mapping[str, ExtenderFunction] = field(default_factory=dict)
    failing_pools: frozenset[str] = frozenset()
    """The pools that launch nothing in the real cluster."""
    supply_faults: tuple[SupplyFault, ...] = ()
    """Why they do not."""
    resized_sidecars: frozenset[str] = frozenset()
    """The workloads whose new pods get the sidecars of a peer, because the change gives them that peer's settings."""
    added_rules: Mapping[str, Rules] = field(default_factory=dict)
    """By workload, the rules that admission sets in its new pods. The templates of `objects` have them."""
    released: Mapping[str, str] = field(default_factory=dict)
    """If this has workloads, a run rehearses their releases, in which they get these scheduler names."""
    affinity_labels: tuple[str, ...] = ()
    """The node labels by which that rehearsal counts pods, because a profile's addedAffinity names them."""
    dropped_filters: DroppedFilters | None = None
    """The filters that this candidate drops against its baseline. Runs note the bindings that those refuse."""
    _index: _Index = field(default_factory=_Index, init=False, repr=False, compare=False)

    @property
    def name(self) -> str:
        """metadata.name."""
        return self.simulation.metadata.name

    @property
    def spec(self) -> SimulationSpec:
        """What is simulated."""
        return self.simulation.spec

    @property
    def profiles(self) -> dict[str, EffectiveProfile]:
        """Return the scheduler's profiles by their names, resolved with the installed plugins."""
        resolved = effective_profiles(self.scheduler, plugin_traits(self.third_party))
        return {profile.scheduler_name: profile for profile in resolved}

    @property
    def scheduler_gaps(self) -> list[Gap]:
        """Return a gap for each workload whose pods the real cluster may place where a run finds no node."""
        if self.frozen is None:
            return []
        with terms_of(self.simulation):
            return [
                new_gap("workload-frozen", frozen.cause, remedy=frozen.remedy, workloads=[name])
                for name, frozen in self.frozen.of_other_schedulers.items()
            ]

    def with_seed(self, seed: int) -> LoadedSimulation:
        """Return what loading it with another seed would, provided that it `is_reseedable`."""
        simulation = self.simulation.model_copy(update={"spec": self.spec.model_copy(update={"seed": seed})})
        digest = _digest(simulation, self.file_digests, _candidate(self.spec, self.candidate), [])
        return replace(self, simulation=simulation, digest=digest).with_dropped_filters(self.dropped_filters)

    def with_dropped_filters(self, dropped: DroppedFilters | None) -> LoadedSimulation:
        """Return it with the filters to check. Its results then depend on the baseline, and so does its digest."""
        if dropped is None:
            return self
        digest = sha256(f"{self.digest} {dropped.digest}".encode()).hexdigest()
        return replace(self, dropped_filters=dropped, digest=digest)

    def is_machine(self, manifest: Manifest) -> bool:
        """Whether one of its objects is a node of a pool."""
        return manifest.kind == "Node" and any(manifest.name in pool.given for pool in self.pools)

    @property
    def has_prices(self) -> bool:
        """Whether a run of it has a cost."""
        return bool(self.pools or self.node_offers or self.prices.commitments)

    def of(self, *kinds: str) -> tuple[Manifest, ...]:
        """The objects of some kinds, in order."""
        if kinds not in self._index.by_kinds:
            self._index.by_kinds[kinds] = tuple(manifest for manifest in self.objects if manifest.kind in kinds)
        return self._index.by_kinds[kinds]

    def find(self, described: str) -> Manifest | None:
        """Return the object with a name such as "Deployment shop/web"."""
        if not self._index.by_name:
            self._index.by_name = {manifest.described: manifest for manifest in reversed(self.objects)}
        return self._index.by_name.get(described)

    def demand_of(self, workload: str) -> list[Demand]:
        """Return the entries of spec.demand whose target is a workload."""
        if not self._index.demand:
            for entry in self.spec.demand:
                self._index.demand.setdefault(str(entry.target), []).append(entry)
        return list(self._index.demand.get(workload, ()))


def load_simulation(
    source: str,
    *,
    seed: int | None = None,
    duration: int | None = None,
    candidate: str = "",
    third_party: Mapping[str, PluginFactory] | None = None,
    document: Mapping[str, Any] | None = None,
    extenders: Mapping[str, ExtenderFunction] | None = None,
) -> LoadedSimulation:
    """Reads a file with one Simulation. `seed` and `duration` (nanoseconds) replace those of the file.

    `candidate`: the one of spec.candidates that is to be run; "" is the simulation without any. `document`: plain
    values that are loaded in the place of the file's contents. `extenders`: functions that answer for the scheduler's
    extenders, by urlPrefix (see `stowplan_autoscaling.cluster.extenders`). Raises InputError.
    """
    files = Files(source)
    if document is None:
        document = read_document(source, files)
    else:
        # The digests begin with the simulation's own.
        files.note(source)
    return with_extenders(_load(document, source, files, seed, duration, candidate, third_party or {}), extenders or {})


class SimulationFile:
    """A Simulation's file, parsed once for all of its candidates. Arguments are those of `load_simulation`."""

    def __init__(self, source: str, *, seed: int | None = None, duration: int | None = None) -> None:
        """Read the file, but nothing that it names. Raises InputError."""
        self._source, self._seed, self._duration = source, seed, duration
        self._files = Files(source)
        self._document = read_document(source, self._files)
        try:
            self.spec = parse_simulation(_overridden(self._document, seed, duration)).spec
            _refuse_change(self.spec)
        except FieldError as error:
            raise InputError.of(source, "", error) from None

    def load(
        self, candidate: str, third_party: Mapping[str, PluginFactory], extenders: Mapping[str, ExtenderFunction]
    ) -> LoadedSimulation:
        """Load one candidate. Raises InputError, which names the candidate only if the flaw is its own."""
        files = self._files.unnoted()
        files.digests += self._files.digests
        try:
            loaded = _load(self._document, self._source, files, self._seed, self._duration, candidate, third_party)
            return with_extenders(loaded, extenders)
        except InputError:
            if candidate:
                self.load("", third_party, extenders)
            raise


def check_simulation(value: Any, files: Files, *, third_party: Mapping[str, PluginFactory] | None = None) -> None:
    """Whether a simulation that is no file could be run, with each of its candidates. Raises InputError."""
    for candidate in ("", *_candidate_names(value)):
        with_extenders(_load(value, "", files, None, None, candidate, third_party or {}), {})


def load_document(value: Any, source: str, files: Files, third_party: Mapping[str, PluginFactory]) -> LoadedSimulation:
    """Load plain values without a candidate. Errors name `source`, which need not exist. Raises InputError."""
    return _load(value, source, files, None, None, "", third_party)


def _refuse_change(spec: SimulationSpec) -> None:
    if spec.change is not None:
        raise FieldError("spec.change", "only `stowplan compare -f` and the operator can judge a change")


def _candidate_names(value: Any) -> list[str]:
    try:
        return [candidate.name for candidate in parse_simulation(value).spec.candidates]
    except FieldError:
        # It is refused without any candidate, with this error.
        return []


def _load(
    value: Any,
    source: str,
    files: Files,
    seed: int | None,
    duration: int | None,
    candidate: str,
    third_party: Mapping[str, PluginFactory],
) -> LoadedSimulation:
    value = with_credentials(value)
    try:
        simulation = parse_simulation(_overridden(value, seed, duration))
        chosen = _candidate(simulation.spec, candidate)
    except FieldError as error:
        raise InputError.of(source, "", error) from None
    about = f"candidate {candidate}" if candidate else ""
    base = simulation.spec
    try:
        if chosen is not None and chosen.spec:
            value = _changed(value, chosen)
            simulation = parse_simulation(_overridden(value, seed, duration))
        # A run that is cut short on the command line may leave out what the file plans for later.
        planned = simulation if duration is None else parse_simulation(value)
        length = max(simulation.spec.duration, planned.spec.duration)
        with terms_of(simulation):
            return _loaded(source, simulation, length, files, third_party, chosen, base)
    except FieldError as error:
        raise InputError(source, about, error.field, error.message) from None
    except InputError as error:
        objects = ", ".join(text for text in (about, error.object) if text)
        raise InputError(error.source, objects, error.field, error.message) from None


def _candidate(spec: SimulationSpec, name: str) -> Candidate | None:
    names = [candidate.name for candidate in spec.candidates]
    twice = duplicate(names)
    if twice is not None:
        raise FieldError(f"spec.candidates[{twice}].name", f"{shown(names[twice])}: occurs twice")
    if spec.baseline and spec.baseline not in names:
        raise FieldError("spec.baseline", f"no candidate {shown(spec.baseline)}{near(spec.baseline, names)}")
    if not name:
        return None
    if name not in names:
        raise FieldError("spec.candidates", f"no candidate {shown(name)}{near(name, names)}")
    return spec.candidates[names.index(name)]


def _changed(value: Any, candidate: Candidate) -> Any:
    """The document with what is different in spec."""
    check_removals(value["spec"], candidate.spec, SimulationSpec, "spec")
    return {**value, "spec": merged(value["spec"], candidate.spec, SimulationSpec)}


def parse_simulation(value: Any) -> Simulation:
    """The kind from plain values, without anything that it names. Raises FieldError."""
    if not isinstance(value, dict):
        raise FieldError("", f"must be a {KIND}, got {shown(value)}")
    kind, version = value.get("kind"), value.get("apiVersion")
    if kind != KIND:
        message = (
            f"{shown(kind)}: must be {KIND}; manifests are for stowplan simulate, as arguments without -f"
            if kind
            else "must be set"
        )
        raise FieldError("kind", message)
    if version != API_VERSION:
        raise FieldError("apiVersion", f"{shown(version)}: must be {API_VERSION}" if version else "must be set")
    try:
        return Simulation.model_validate(with_candidates_as_given(without_nulls(value), value))
    except ValidationError as error:
        raise field_error(error, Simulation) from None


def read_document(source: str, files: Files) -> Any:
    """The one document of a file, as plain values. Raises InputError."""
    data, form = files.read(source)
    if form is Format.CSV:
        raise InputError(source, "", "", f"is a CSV file: a {KIND} in YAML or JSON is expected")
    documents = list(read_yaml(data, source))
    if not documents:
        raise InputError(source, "", "", f"is empty: a {KIND} is expected")
    if len(documents) > 1:
        message = f"holds {len(documents)} documents: one {KIND} is expected; other objects go into spec.workloads"
        raise InputError(source, "", "", message)
    return documents[0].value


def _overridden(value: Any, seed: int | None, duration: int | None) -> Any:
    if not isinstance(value, dict) or not isinstance(value.get("spec"), dict):
        return value
    changes: dict[str, Any] = {}
    if seed is not None:
        changes["seed"] = seed
    if duration is not None:
        changes["duration"] = format_duration(duration)
    return {**value, "spec": {**value["spec"], **changes}}


def _loaded(
    source: str,
    simulation: Simulation,
    length: int,
    files: Files,
    third_party: Mapping[str, PluginFactory],
    candidate: Candidate | None,
    base: SimulationSpec,
) -> LoadedSimulation:
    """`length`: before when everything must happen that is planned. `base`: spec without the candidate's changes."""
    spec = simulation.spec
    if spec.run is not None and spec.run.live is not None:
        raise FieldError(
            "spec.run.live", "only the operator reads the live cluster for a Simulation: use stowplan plan"
        )
    _refuse_change(spec)
    manifests = Manifests(files, source)
    totals.check_nodes(spec)
    add_objects(manifests, spec)
    notices = Notices()
    warnings = notices.warnings
    scheduler = _scheduler(spec, files, third_party, warnings)
    settings = [{**found.value, "kind": found.kind, "apiVersion": found.api_version} for found in manifests.unknown]
    running = running_schedulers(settings, third_party)
    warnings += running.warnings
    scheduler, more = with_running_profiles(scheduler, spec, running, third_party)
    first = scheduler
    if base.scheduler_profiles != spec.scheduler_profiles:
        first = _scheduler(base, files.unnoted(), third_party, [])
        first, _ = with_running_profiles(first, base, running, third_party)
    reader = TimelineReader(spec, files, manifests.objects)
    manifests.objects += reader.templates()
    base_objects = manifests.objects
    # The extenders of the Simulation's own configuration are called.
    uncalled = {} if scheduler.extenders else running.extenders
    scheduler, gaps = runnable(scheduler, first, candidate)
    notices.gap(*gaps)
    wanted = Setting(spec=spec, scheduler=scheduler)
    unchanged = Setting(spec=base, scheduler=without_masked(first), masked=masked_names(first))
    diff = files.unnoted().read(files.path(candidate.diff))[0] if candidate and candidate.diff else b""
    ready = prepared(manifests, wanted, unchanged, candidate, uncalled, third_party, diff)
    spec, scheduler = ready.spec, with_worker_versions(ready.scheduler, ready.spec, running)
    place_of_frozen = len(warnings)
    warnings += ready.warnings
    version = base.kubernetes if base.kubernetes_version else None
    routing = Routing.of(base_objects, running, version, base.scheduler_profiles.routes)
    routes = namespace_routes(
        ready.objects, running.routes | spec.scheduler_profiles.routes, profile_names(scheduler), routing, warnings
    )
    manifests.objects, timeline = reader.resolved(without_ended_routes(ready.objects, routing, routes))
    spec, manifests.objects, notes = with_node_groups(
        spec,
        base,
        manifests.objects,
        manifests.settings,
        may_select=not manifests.pool_objects.has_karpenter,
        base_objects=base_objects,
        keeps_timers=first == wanted.scheduler or not gke.switches_profile(base_objects, scheduler),
    )
    warnings += [*notes, *more]
    supply = node_supply(
        spec, base, manifests.objects, manifests.pool_objects, files, _prices(spec, files), manifests.settings
    )
    spec = supply.spec
    manifests.objects, pools = without_samples(supply.objects, supply.pools)
    simulation = simulation.model_copy(update={"spec": spec})
    clock = Clock.of(spec, files)
    warnings += [
        *manifests.warnings(),
        *references.check(spec.model_copy(update={"duration": length}), manifests.objects),
    ]
    for index, entry in enumerate(spec.demand):
        if entry.jobs is not None:
            typed_object(manifests.check(job_of(entry), f"spec.demand[{index}].jobs.template"))
    warnings.extend(supply.warnings)
    faults = faults_among(manifests, base_objects, pools)
    notices.gap(*ready.gaps, *supply.gaps, *failing_pool_gaps(faults, pools, manifests.objects))
    manifests.settings.report(notices)
    check_version(spec.kubernetes, manifests.objects, notices)
    if not manifests.pool_objects.has_karpenter:
        warnings.extend(not_simulated(spec, manifests.objects, manifests.settings))
    warnings.extend(hidden_kills(spec, manifests.objects))
    warnings.extend(ignored_annotations(spec, manifests.objects))
    with_one_offs = [*manifests.objects, *(pod for _, pod in timeline.pods.values())]
    warnings.extend(unusable_pools(pools, with_one_offs, spec.demand, given_devices(manifests.objects).served))
    if spec.supply.cluster_autoscaler is not None:
        warnings.extend(groups_over_zones(pools, manifests.objects, spec.demand))
    totals.check_workloads(spec, manifests.objects, timeline.changes)
    loads = totals.loads_of(spec, clock)
    warnings.extend(note for load in loads.values() for note in load.notes)
    storage = storage_of(with_one_offs, spec.demand, loads.values(), pools)
    warnings.extend(storage.warnings)
    warnings.extend(device_warnings(manifests.objects, spec, pools))
    warnings.extend(ready.scheduler_warnings)
    recording = recorded_of(spec.recording, files)
    caveats = [Note(code="warning", clauses=(text,)) for text in warnings]
    if ready.frozen is not None:
        caveats.insert(place_of_frozen, Note(code="frozen", clauses=(ready.frozen.summary,)))
    if spec.recording is not None:
        caveats += spec.recording.as_notes()
        notices.gap(*spec.recording.gaps)
    caveats += [gap.note for gap in notices.gaps]
    code = code_digests(scheduler, third_party)
    worker_names = frozenset({*running.worker_profiles, *spec.scheduler_profiles.kubernetes_versions})
    return LoadedSimulation(
        source=source,
        simulation=simulation,
        objects=tuple(manifests.objects),
        scheduler=scheduler,
        loads=loads,
        written=tuple(ready.written),
        frozen=ready.frozen,
        diff=diff,
        webhooks=pod_webhooks(ready.written),
        needs=ready.needs,
        unscheduled=ready.unscheduled,
        routes=routes,
        has_routing_policy=routing.has_policy,
        paused_schedulers=tuple(running.paused),
        kube_scheduler_names=frozenset({DEFAULT_SCHEDULER_NAME, *running.kube_profiles}) - worker_names,
        worker_names=worker_names,
        second_schedulers=running.second_schedulers | spec.scheduler_profiles.second_schedulers,
        uncalled_extenders=uncalled,
        knows_scheduler=DEFAULT_SCHEDULER_NAME in running.profiles,
        recording=recording,
        timeline=timeline,
        pools=pools,
        failing_pools=frozenset(name for fault in faults for name in fault.pools),
        supply_faults=faults,
        resized_sidecars=ready.resized_sidecars,
        added_rules=ready.added_rules,
        pool_objects=manifests.pool_objects.all,
        written_pools=frozenset(pool.name for pool in ready.spec.node_pools),
        storage=storage.objects,
        node_offers=supply.node_offers,
        estimated_prices=supply.estimates,
        estimation=supply.estimation,
        warnings=tuple(caveat.warning for caveat in caveats),
        notes=tuple(caveats),
        gaps=tuple(notices.gaps),
        missing_kinds=manifests.settings.missing_kinds(),
        digest=_digest(simulation, files.digests, candidate, code),
        file_digests=tuple(files.digests),
        is_reseedable=not (clock.streams.is_used or code or scheduler.extenders),
        files=sha256("\n".join([*files.digests, *code]).encode()).hexdigest(),
        candidate="" if candidate is None else candidate.name,
        prices=supply.prices,
        third_party=third_party,
    )


def add_objects(manifests: Manifests, spec: SimulationSpec) -> None:
    """Reads the objects of spec.cluster and spec.workloads as they are written. Raises FieldError, InputError."""
    cluster, workloads = spec.cluster, spec.workloads
    others = cluster.objects, cluster.files, cluster.node_groups, workloads.objects, workloads.files
    if cluster.snapshot and not any(others):
        manifests.add_only_snapshot(cluster.snapshot, "spec.cluster.snapshot")
        return
    manifests.add_inline(spec.cluster.objects, "spec.cluster.objects")
    manifests.add_files(spec.cluster.files, "spec.cluster.files")
    if spec.cluster.snapshot:
        manifests.add_files([spec.cluster.snapshot], "spec.cluster.snapshot")
    names = [group.name for group in spec.cluster.node_groups]
    for index, group in enumerate(spec.cluster.node_groups):
        path = f"spec.cluster.nodeGroups[{index}]"
        if group.name in names[:index]:
            raise FieldError(f"{path}.name", f"{shown(group.name)}: occurs twice")
        check_group(group, path)
        manifests.add_group(nodes_of(group, path), path)
    manifests.add_inline(spec.workloads.objects, "spec.workloads.objects")
    manifests.add_files(spec.workloads.files, "spec.workloads.files")


def _prices(spec: SimulationSpec, files: Files) -> PriceBook:
    """The price book of spec.prices; an empty one where there is none."""
    if not spec.prices.file:
        return PriceBook(currency=spec.prices.currency or DEFAULT_CURRENCY, rows={})
    try:
        path = files.path(spec.prices.file)
        return read_price_book(
            BytesIO(files.read(path)[0]), path, spec.prices.currency, decimal=DECIMAL_MARKS[spec.prices.decimal_mark]
        )
    except InputError as error:
        raise FieldError("spec.prices.file", str(error)) from None


def _scheduler(
    spec: SimulationSpec, files: Files, third_party: Mapping[str, PluginFactory], warnings: list[str]
) -> KubeSchedulerConfiguration:
    from stowplan_scheduler.profiles import plugin_traits

    profiles = spec.scheduler_profiles
    traits = plugin_traits(third_party)
    if profiles.configuration is not None and profiles.file:
        raise FieldError("spec.schedulerProfiles", "at most one of configuration, file must be set")
    where = "spec.schedulerProfiles.file" if profiles.file else "spec.schedulerProfiles.configuration"
    path = files.path(profiles.file) if profiles.file else ""
    try:
        if not path:
            value, notes = (None, []) if profiles.configuration is None else in_v1(profiles.configuration, "")
            config = load_configuration(value, extra_plugins=traits, kubernetes=spec.kubernetes)
        else:
            text, notes = configuration_text(text_of(files.read(path)[0], path), path)
            config = load_configuration_text(text, extra_plugins=traits, kubernetes=spec.kubernetes)
        warnings.extend(f"{where}: {note}" for note in notes)
    except InputError as error:
        raise FieldError(where, str(error)) from None
    except ConfigurationError as error:
        raise FieldError(where, f"{path}: {error.messages[0]}" if path else error.messages[0]) from None
    return config


def _digest(simulation: Simulation, files: Sequence[str], candidate: Candidate | None, code: list[str]) -> str:
    """Return the SHA-256 of the specification, of the contents of all files, and of the digests of plugins' code."""
    value = simulation.model_dump(mode="json", by_alias=True)
    (value["spec"].get("recording") or {}).pop("notes", None)
    spec = {name: entry for name, entry in value["spec"].items() if name not in (*BY_CANDIDATES, *OF_OPERATOR)}
    changes = {} if candidate is None else own_changes(candidate)
    # Objects are patched after they were read: the patches count beside the specification.
    whole = {**value, "spec": spec, **({"changes": changes} if changes else {})}
    text = json.dumps(whole, sort_keys=True, separators=(",", ":"))
    # The first file is the simulation itself, which `text` holds with what the command line replaced.
    return sha256("\n".join([text, *files[1:], *code]).encode()).hexdigest()
