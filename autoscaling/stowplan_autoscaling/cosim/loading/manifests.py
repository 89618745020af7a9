"""The Kubernetes objects of a simulation: from the file itself, from files beside it, from a dump, from node groups.

They are checked one by one as `stowplan simulate MANIFESTS` checks them, and stay plain values: the virtual cluster
decodes each into its own type.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from copy import copy, deepcopy
from dataclasses import dataclass, field, replace
from hashlib import file_digest, sha256
from io import BytesIO
from pathlib import Path
from typing import Any, BinaryIO, Final

from stowplan_autoscaling.inputs.cluster_input import Place
from stowplan_autoscaling.inputs.collect import Collector
from stowplan_autoscaling.inputs.decode import KINDS
from stowplan_autoscaling.inputs.documents import plain_object, read_documents, with_few_skips
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WorkloadKind, traits_of
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.sources import Format, Progress, find_files, open_source
from stowplan_autoscaling.inputs.hooks import hooks_warning, is_idle_hook
from stowplan_autoscaling.inputs.keys import Key
from stowplan_scheduler.objects import DEFAULT_NAMESPACE

from .owners import TEMPLATE_PATHS, at, controller_in
from .pool_objects import PoolObjects, is_pool_kind
from .schema import kinds
from .schema.cluster_settings import ClusterSettings

MORE_KINDS: Final[Mapping[str, tuple[str, ...]]] = {
    row.kind: tuple(map(row.api_version, row.versions)) for row in kinds.KINDS if row.role is kinds.Role.CLUSTER
}
"""Kinds of a simulation beside those of a scheduler, with their versions. All have a namespace."""

RECORDED_SPEC: Final = "stowplan.io/recorded-spec"
"""An annotation with the JSON of the spec that the snapshot has, on a policy that --base has changed."""
FROM_BASE: Final = "stowplan.io/from-base"
"""This annotation marks an object that `plan` took from --base, because the snapshot lacks it."""

_SAME_FIELDS: Final = {"autoscaling/v2beta2": "autoscaling/v2", "batch/v1beta1": "batch/v1"}
"""Versions that older clusters dump, and those that they are read as."""

_ELSEWHERE: Final[Mapping[str, str]] = {
    "KubeSchedulerConfiguration": "a scheduler configuration belongs in spec.schedulerProfiles",
    "Simulation": "a Simulation must be in a file of its own",
}
_LARGEST: Final = 10**9
_LAST_SNAPSHOT: Final[dict[tuple[str, str], Manifests]] = {}
"""What was read from the latest snapshot, by its path and digest."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Manifest:
    """One object. `value` is what YAML or JSON said, `dumped` whether it was read from a cluster.

    It is also the record of a workload. Code that only reads takes its `ref`, `traits`, `replicas`, `template`,
    `selector` and `controller`. Code that writes makes a new manifest from `value`.
    """

    kind: str
    api_version: str
    namespace: str
    name: str
    value: dict[str, Any]
    place: str
    dumped: bool = False
    live_replicas: int = 0
    """The replicas of a running workload before a candidate changed them; 0 if none did."""
    is_rollout: bool = False
    """Whether this Deployment was converted from another kind, such as an Argo Rollout."""
    described: str = field(init=False, repr=False, compare=False)
    """Kind and name for messages."""
    controller: dict[str, Any] = field(init=False, repr=False, compare=False)
    """The owner reference to the controller of a dumped object; empty for none."""
    owner: str = field(init=False, repr=False, compare=False)
    """That controller, as `described` says it; "" for none, or a node."""
    replicas: int = field(init=False, repr=False, compare=False)
    """This is spec.replicas, with its default."""
    template: dict[str, Any] = field(init=False, repr=False, compare=False)
    """The pod template of a workload, or the pod itself. It is empty for other kinds."""
    selector: dict[str, Any] = field(init=False, repr=False, compare=False)
    """This is spec.selector, or empty if there is none."""

    def __post_init__(self) -> None:
        # One load asks each object for these dozens of times.
        controller = controller_in(self.value) if self.dumped else {}
        kind = controller.get("kind")
        owner = f"{kind} {self.namespace}/{controller.get('name')}" if controller and kind != "Node" else ""
        object.__setattr__(self, "described", f"{self.kind} {self.key}")
        object.__setattr__(self, "controller", controller)
        object.__setattr__(self, "owner", owner)
        spec, path = at(self.value, "spec"), TEMPLATE_PATHS.get(self.kind)
        replicas = spec.get("replicas")
        object.__setattr__(self, "replicas", replicas if isinstance(replicas, int) else 1)
        object.__setattr__(self, "template", {} if path is None else at(self.value, *path))
        object.__setattr__(self, "selector", at(spec, "selector"))

    @property
    def traits(self) -> WorkloadKind:
        """Return the traits of its kind. An object that is no workload has none."""
        return traits_of(self.kind)

    @property
    def pod_spec(self) -> dict[str, Any]:
        """Return the spec of its pods."""
        return at(self.template, "spec")

    @property
    def pod_labels(self) -> dict[str, Any]:
        """Return the labels of its pod template."""
        return at(self.template, "metadata", "labels")

    @property
    def key(self) -> str:
        """namespace/name, or the name of an object without namespace."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def ref(self) -> Key:
        """Return the reference whose text is `described`."""
        return Key(self.kind, self.namespace, self.name)

    @property
    def is_from_base(self) -> bool:
        """Whether it is newer than the recording, so that no recorded pod was subject to it."""
        return FROM_BASE in (self.value["metadata"].get("annotations") or ())

    def is_copy_of(self, other: Manifest) -> bool:
        """Returns whether an object of the same name is this one again, as support bundles have it in several files."""
        uid = self.value["metadata"].get("uid")
        is_elsewhere = self.place.partition(": ")[0] != other.place.partition(": ")[0]
        return self.value == other.value or (is_elsewhere and bool(uid) and uid == other.value["metadata"].get("uid"))

    def error(self, field: str, message: str) -> InputError:
        """A finding about this object."""
        return InputError(self.place, self.described, field, message)


class Files:
    """Reads the files that a simulation names, relative to its folder, and remembers their contents for the digest."""

    def __init__(self, source: str, stdin: BinaryIO | None = None) -> None:
        self._folder = Path(source).parent
        self._stdin = stdin
        self.digests: list[str] = []

    def unnoted(self) -> Files:
        """The same reader, for files that do not count for the digest."""
        other = copy(self)
        other.digests = []
        return other

    def path(self, name: str) -> str:
        """The path of a file by the name that the simulation gives it."""
        return str(self._folder / name)

    def read(self, path: str) -> tuple[bytes, Format]:
        """The contents, decompressed. Raises InputError."""
        with open_source(path, max_bytes=_LARGEST, stdin=self._stdin, progress=Progress(None, 0)) as opened:
            data = opened.stream.read()
            self.digests.append(sha256(data).hexdigest())
            return data, opened.format

    def note(self, path: str) -> None:
        """Add a file that another reader parses to the digest. Raises InputError."""
        try:
            with Path(path).open("rb") as file:
                self.digests.append(file_digest(file, sha256).hexdigest())
        except (OSError, ValueError) as error:
            missing = isinstance(error, FileNotFoundError)
            message = "no such file" if missing else f"cannot be read: {getattr(error, 'strerror', error)}"
            raise InputError(path, "", "", message) from None

    def expand(self, names: Iterable[str], field: str, source: str) -> Iterator[str]:
        """The paths behind names, folders and patterns, in order. Raises InputError."""
        for index, name in enumerate(names):
            try:
                yield from find_files(list(self._matching(name)))
            except InputError as error:
                raise InputError(source, "", f"{field}[{index}]", str(error)) from None

    def _matching(self, name: str) -> Iterator[str]:
        path = self._folder / name
        if not any(char in name for char in "*?[") or path.exists():
            yield str(path)
            return
        pattern = Path(name)
        root = Path(pattern.anchor) if pattern.is_absolute() else self._folder
        relative = str(pattern.relative_to(pattern.anchor)) if pattern.is_absolute() else name
        found = sorted(str(match) for match in root.glob(relative))
        if not found:
            raise InputError("", "", "", f"{shown(name)}: no file matches")
        yield from found


class Manifests:
    """Takes objects, checks each, and keeps them in order."""

    def __init__(self, files: Files, source: str) -> None:
        self._files = files
        self._source = source
        self._checker = Collector()
        self._seen: dict[tuple[str, str], Manifest] = {}
        self._ignored: Counter[str] = Counter()
        self.unknown: list[Manifest] = []
        """The objects that are not simulated, although `settings` reads something from a few of them."""
        self._skipped: list[str] = []
        self._hooks: list[str] = []
        self.objects: list[Manifest] = []
        self.settings = ClusterSettings()
        self.pool_objects = PoolObjects()

    def apart(self) -> Manifests:
        """One for the objects of a candidate, which may have the names of these. Its warnings are given here."""
        other = copy(self)
        other._checker, other._seen, other.objects = Collector(), {}, []  # noqa: SLF001 - a copy of itself
        other.pool_objects, other.unknown = PoolObjects(), []
        return other

    def add_inline(self, values: Iterable[dict[str, Any]], field: str) -> None:
        """Objects that stand in the simulation. Raises InputError."""
        for index, value in enumerate(values):
            self._add(value, f"{self._source}: {field}[{index}]", Place(f"{self._source}: {field}[{index}]"))

    def add_group(self, values: Iterable[dict[str, Any]], where: str) -> None:
        """Nodes of a group at a path. Raises InputError, FieldError."""
        for value in values:
            self._add(value, f"{self._source}: {where}", Place(f"{self._source}: {where}"))

    def check(self, value: dict[str, Any], where: str) -> Manifest:
        """Checks an object that is to be made later, of a kind that schedulers know. Raises InputError."""
        place = f"{self._source}: {where}"
        Collector().add(value, Place(place))
        return _known(value, value["kind"], value["apiVersion"], place)

    def add_files(self, names: Iterable[str], field: str) -> None:
        """Objects of files. Raises InputError."""
        names = list(names)
        named = {self._files.path(name) for name in names}
        for path in self._files.expand(names, field, self._source):
            data, form = self._files.read(path)
            self._add_file(path, data, form, is_named=path in named)

    def add_only_snapshot(self, name: str, field: str) -> None:
        """Add a snapshot that is the only source of objects. Raises InputError.

        Its objects are parsed and checked once, and shared by all candidates, drills and trials that begin with it.
        """
        path = self._files.path(name)
        if list(self._files.expand([name], field, self._source)) != [path]:
            self.add_files([name], field)
            return
        data, form = self._files.read(path)
        key = path, self._files.digests[-1]
        read = _LAST_SNAPSHOT.get(key)
        if read is None:
            _LAST_SNAPSHOT.clear()
            self._add_file(path, data, form, is_named=True)
            kept = Manifests(Files(""), "")
            kept._copy_from(self)
            _LAST_SNAPSHOT[key] = kept
        else:
            self._copy_from(read)

    def _copy_from(self, other: Manifests) -> None:
        """Take what another has read. The objects are shared, since loading never changes one in place."""
        self.objects, self.unknown = list(other.objects), list(other.unknown)
        self.settings, self.pool_objects = deepcopy(other.settings), deepcopy(other.pool_objects)
        self._ignored, self._hooks = other._ignored.copy(), list(other._hooks)
        self._checker.unusable = dict(other._checker.unusable)

    def _add_file(self, path: str, data: bytes, form: Format, *, is_named: bool) -> None:
        skip = None if is_named else self._skipped.append
        for value, place, kind, version in read_documents(BytesIO(data), path, form, skip=skip):
            self._add(plain_object(value, place), str(place), place, kind, version)

    def _add(self, value: Any, where: str, place: Place, kind: str = "", version: str = "") -> None:
        if not isinstance(value, dict):
            raise InputError(where, "", "", f"must be a Kubernetes object, got {shown(value)}")
        kind = value.get("kind") or kind
        version = value.get("apiVersion") or version
        if not isinstance(kind, str) or not kind:
            raise InputError(where, "", "kind", "must be set: not a Kubernetes object")
        if not isinstance(version, str):
            raise InputError(where, "", "apiVersion", f"must be a string, got {shown(version)}")
        if kind.endswith("List") and isinstance(value.get("items"), list):
            inner = kind.removesuffix("List")
            for number, item in enumerate(value["items"], start=1):
                self._add(item, f"{where}, item {number}", place._replace(item=number), inner, version if inner else "")
            return
        if kind in _ELSEWHERE:
            raise InputError(where, "", "kind", f"{shown(kind)}: {_ELSEWHERE[kind]}")
        if not value.get("kind"):
            # The items of a list from the API server name none, and the readers of pod templates go by it.
            value = value | {"kind": kind}
        if _is_hook(value):
            self._hooks.append(where)
        elif kind in MORE_KINDS and kinds.kind_of(kind, version):
            self._keep(_further(value, kind, version, where))
        elif kind in KINDS and KINDS[kind].has_group(version or KINDS[kind].group + "/v1"):
            self._checker.add(value, Place(where), kind, version)
            self._keep(_known(value, kind, version, where))
        elif is_pool_kind(kind, version):
            namespace = DEFAULT_NAMESPACE if kind in {"CapacityBuffer", "PodTemplate"} else ""
            self.pool_objects.add(_manifest(value, kind, version, where, namespace))
        else:
            kinds.check_spelling(kind, version, where)
            if not self.settings.take(value, kind, version):
                self._ignored[kind] += 1
            self.unknown.append(_unknown(value, kind, version, where))

    def _keep(self, manifest: Manifest) -> None:
        if self._checker.unusable and manifest.described in self._checker.unusable:
            return
        known = self._seen.setdefault((manifest.kind, manifest.key), manifest)
        if known is manifest:
            self.objects.append(manifest)
        elif not known.is_copy_of(manifest):
            raise manifest.error("metadata.name", f"occurs twice, first in {known.place}: names must be unique")

    def warnings(self) -> Iterator[str]:
        """What was left out."""
        yield from self._checker.left_out()
        if self._hooks:
            yield hooks_warning(len(self._hooks))
        yield from with_few_skips(self._skipped)
        if self._ignored:
            listed = ", ".join(f"{kind} ({count})" for kind, count in sorted(self._ignored.items()))
            yield f"{sum(self._ignored.values())} objects of other kinds ignored: {listed}"


def is_dumped(value: Mapping[str, Any]) -> bool:
    """Return whether an object was read from a cluster."""
    meta = value.get("metadata")
    return isinstance(meta, dict) and bool(meta.get("uid") or (meta.get("resourceVersion") and value.get("status")))


def _is_hook(value: dict[str, Any]) -> bool:
    meta = value.get("metadata")
    return isinstance(meta, dict) and not meta.get("uid") and is_idle_hook(meta.get("annotations"))


def _unknown(value: dict[str, Any], kind: str, version: str, where: str) -> Manifest:
    """Returns an object that is not validated. It may even lack a name."""
    meta = found if isinstance(found := value.get("metadata"), dict) else {}
    namespace, name = (str(meta.get(part) or "") for part in ("namespace", "name"))
    return Manifest(kind=kind, api_version=version, namespace=namespace, name=name, value=value, place=where)


def _known(value: dict[str, Any], kind: str, version: str, where: str) -> Manifest:
    """A kind that the checker has accepted."""
    namespace = DEFAULT_NAMESPACE if KINDS[kind].namespaced else ""
    return _manifest(value, kind, version, where, namespace)


def _further(value: dict[str, Any], kind: str, version: str, where: str) -> Manifest:
    manifest = _manifest(value, kind, version, where, DEFAULT_NAMESPACE)
    versions = MORE_KINDS[kind]
    if manifest.dumped:
        # What a run cannot read of it is frozen later.
        return replace(manifest, api_version=_SAME_FIELDS.get(version, version))
    if version not in versions:
        raise manifest.error("apiVersion", f"{shown(version)}: must be {' or '.join(versions)}")
    if not isinstance(value.get("spec"), dict):
        raise manifest.error("spec", "must be set")
    return manifest


def _manifest(value: dict[str, Any], kind: str, version: str, where: str, namespace: str) -> Manifest:
    meta = value.get("metadata")
    if not isinstance(meta, dict) or not isinstance(meta.get("name"), str) or not meta["name"]:
        raise InputError(where, kind, "metadata.name", "must be set")
    if namespace:
        namespace = meta.get("namespace") or namespace
    dumped = is_dumped(value)
    name = meta["name"]
    return Manifest(
        kind=kind, api_version=version, namespace=namespace, name=name, value=value, place=where, dumped=dumped
    )
