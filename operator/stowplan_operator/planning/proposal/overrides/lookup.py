"""Find the object that a user means, by kubectl's names of kinds."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from difflib import get_close_matches
from fnmatch import translate
from functools import cached_property
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.reader_role import BIND_READER_ROLE
from stowplan_autoscaling.cosim.edits.edit import Identity, written_key
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, at, controller_in, target_in, template_in
from stowplan_autoscaling.cosim.loading.pool_objects import only_advises
from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER, GROUP, is_group_object
from stowplan_autoscaling.cosim.loading.schedulers.running import snapshot_data
from stowplan_autoscaling.cosim.loading.schema.fields import RULES
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS, Role
from stowplan_autoscaling.inputs.config_maps import FORBIDDEN
from stowplan_autoscaling.inputs.ecosystem import clouds
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.keys import BATCH, CONVERTED
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.selectors import LabelQuery

from .job_groups import group_of, is_of_group

_SHORT_NAMES: Final = {
    **{kind.short_name: name for name, kind in WORKLOAD_KINDS.items()},
    "autoscaler": AUTOSCALER,
    "ec2nc": "EC2NodeClass",
    "hpa": "HorizontalPodAutoscaler",
    "limits": "LimitRange",
    "no": "Node",
    "nodepool": GROUP,
    "nodegroup": GROUP,
    "nodegroups": GROUP,
    "ns": "Namespace",
    "pc": "PriorityClass",
    "pdb": "PodDisruptionBudget",
    "po": "Pod",
    "pv": "PersistentVolume",
    "pvc": "PersistentVolumeClaim",
    "quota": "ResourceQuota",
    "sc": "StorageClass",
    "scheduler": SCHEDULER,
    "so": "ScaledObject",
    "svc": "Service",
    "vpa": "VerticalPodAutoscaler",
}
_KINDS: Final = _SHORT_NAMES | {
    name: SCHEDULER if row.role is Role.PROFILE else row.kind
    for row in KINDS
    if row.key in RULES
    for name in (row.kind.lower(), row.plural)
}


_OF_GROUPS: Final = ("Pod", *BATCH)
"""These simulated kinds may also name a group of one-off pods."""
_NOT_SIMULATED: Final = (
    "the settings of this kind are not simulated. To ask about warm spare capacity, plan a manifest of placeholder "
    "pods (pause pods of a negative priority). To ask about requests, set them on the pods that it makes"
)
_TYPO: Final = 0.82


class Reference(NamedTuple):
    """An object as a user names it. Without `namespaces` or `group`, any matches."""

    kind: str
    name: str
    namespaces: tuple[str, ...] = ()
    group: str = ""


class Selection(NamedTuple):
    """Any number of objects. Each expression must match the whole of its part, and an empty one matches anything."""

    kind: str = ""
    name: str = ""
    namespace: str = ""
    group: str = ""
    labels: LabelQuery | None = None
    only_workloads: bool = False

    def matches(self, value: Object) -> bool:
        """Return whether an object is selected."""
        for expression, text in zip(
            (self.group, self.kind, self.namespace, self.name), Identity.of(value), strict=True
        ):
            if expression and not re.fullmatch(expression, text):
                return False
        if self.only_workloads and not is_workload(value):
            return False
        return self.labels is None or self.labels.matches(at(value, "metadata", "labels"))


def is_workload(value: Object) -> bool:
    """Return whether an object runs pods. A converted one may, without a template of its own."""
    return value["kind"] in CONVERTED or bool(template_in(value))


def parse_target(text: str) -> Reference | Selection:
    """Parse the object of a --set. In a name, * stands for any text; as the kind, for any workload."""
    if "*" not in text:
        return parse_reference(text)
    is_any_kind = text.startswith("*/")
    kind, name, namespaces, group = parse_reference(f"deploy{text[1:]}" if is_any_kind else text)
    return Selection(
        kind="" if is_any_kind else kind,
        name=translate(name),
        namespace="".join(map(translate, namespaces)),
        group=re.escape(group),
        only_workloads=is_any_kind,
    )


def parse_reference(text: str) -> Reference:
    """Parse KIND[.GROUP]/[NAMESPACE/]NAME. Raises FieldError."""
    resource, *names = text.split("/")
    word, _, group = resource.lower().partition(".")
    # Any other word may be the kind that owns a group of one-off pods, which only the history tells.
    kind = _KINDS.get(word, word)
    if word not in _KINDS and (not word.isalnum() or get_close_matches(word, _KINDS, cutoff=_TYPO)):
        raise _unknown_kind(word)
    if kind == SCHEDULER and names in ([], ["default"]):
        names = [DEFAULT_SCHEDULER_NAME]
    if len(names) not in {1, 2} or not all(names):
        raise FieldError("", f"the object must be {word}/NAME or {word}/NAMESPACE/NAME")
    return Reference(kind, names[-1], tuple(names[:-1]), group.removeprefix("v1.").removeprefix("v2."))


def _unknown_kind(word: str) -> FieldError:
    close = get_close_matches(word, _KINDS, n=1)
    hint = f"did you mean {close[0]}?" if close else "use one such as deploy, sts, hpa, pdb, nodepool or scheduler"
    return FieldError("", f"{shown(word)} is not a simulated kind; {hint}")


class Lookup:
    """The objects that may be edited. Of two with one identity, the later counts. `namespace` is --namespace."""

    def __init__(
        self, objects: Iterable[Object], namespace: str | None, recorded: Callable[[], Sequence[Object]] = tuple
    ) -> None:
        self.recorded = recorded
        self.objects = list({Identity.of(value): value for value in objects}.values())
        self._by_name: dict[tuple[str, str], list[Object]] = defaultdict(list)
        for value in self.objects:
            self._by_name[value["kind"], written_key(value).name].append(value)
        self._by_key = {written_key(value): value for value in self.objects}
        self._namespace = namespace
        self.used_namespace = False

    def find_with_groups(self, wanted: Reference | Selection) -> list[Object]:
        """Return the objects that match, and the templates of matching groups of one-off pods. Raises FieldError."""
        is_simulated = not wanted.kind or wanted.kind in _KINDS.values()
        if is_simulated and wanted.kind not in {"", *_OF_GROUPS}:
            return self.find_all(wanted)
        templates = self._templates(wanted)
        if templates and wanted.kind in {"Job", "Pod"}:
            # The snapshot's objects of these kinds are members of the groups.
            return templates
        try:
            return [*self.find_all(wanted), *templates]
        except FieldError as error:
            if templates:
                return templates
            if groups := sorted(set(map(spelled, self.recorded()))):
                groups.sort(key=lambda name: not name.startswith(wanted.kind.lower()))
                reason = str(error)
                if not is_simulated:
                    reason = "matches nothing" if groups[0].startswith(f"{wanted.kind.lower()}/") else _NOT_SIMULATED
                raise FieldError("", f"{reason}; the history has the one-off pods {some_of(groups, 5)}") from None
            if is_simulated:
                raise
            raise FieldError("", f"{_unknown_kind(wanted.kind)}, or a history that has such one-off pods") from None

    def _templates(self, wanted: Reference | Selection) -> list[Object]:
        if isinstance(wanted, Selection):
            namespace, name = wanted.namespace, wanted.name
        else:
            namespace, name = "|".join(map(re.escape, wanted.namespaces)), re.escape(wanted.name)
        if self._namespace and not namespace:
            namespace, self.used_namespace = re.escape(self._namespace), True
        found = [template for template in self.recorded() if is_of_group(template, wanted.kind, namespace, name)]
        if isinstance(wanted, Reference) and len(groups := sorted(set(map(spelled, found)))) > 1:
            raise FieldError("", f"{wanted.name} is ambiguous: name one of {some_of(groups, 5)}")
        return found

    def find_all(self, wanted: Reference | Selection) -> list[Object]:
        """Return the objects that match, without those that a simulated controller owns. Raises FieldError for none."""
        if isinstance(wanted, Reference):
            return [self.find(wanted)]
        found = [value for value in self._editable if wanted.matches(value)]
        if wanted.only_workloads:
            # The pods of these cannot be changed.
            found = [value for value in found if value["kind"] not in {"Job", "Pod"}]
        if self._namespace and not wanted.namespace:
            self.used_namespace = True
            found = [value for value in found if written_key(value).namespace in {"", self._namespace}]
        if not found:
            of_kind = Selection(kind=wanted.kind, only_workloads=wanted.only_workloads)
            names = sorted(spelled(value) for value in self._editable if of_kind.matches(value))
            raise FieldError("", f"matches nothing; the cluster has {some_of(names, 5) or 'no object of this kind'}")
        return found

    @cached_property
    def _editable(self) -> list[Object]:
        kinds = set(_KINDS.values())
        return [value for value in self.objects if value["kind"] in kinds and not self._owner(value)]

    def find(self, wanted: Reference) -> Object:
        """Return the one object that matches. Raises FieldError with the nearest matches."""
        found = self._by_name.get((wanted.kind, wanted.name), [])
        found = [value for value in found if wanted.group in {"", Identity.of(value).group}]
        if any(written_key(value).namespace for value in found):
            if self._namespace and not wanted.namespaces:
                wanted, self.used_namespace = wanted._replace(namespaces=(self._namespace,)), True
            if wanted.namespaces:
                found = [value for value in found if Identity.of(value).namespace in wanted.namespaces]
        if not found:
            # A written patch also matches `default`, where Kustomize has objects without a namespace.
            named = [namespace for namespace in wanted.namespaces if namespace != "default"] or wanted.namespaces
            path = "/".join((*named[-1:], wanted.name))
            if resource := self._forbidden(wanted.kind):
                raise FieldError("", f"RBAC forbade listing {resource}: {BIND_READER_ROLE}")
            if self._has_pods_of(wanted):
                problem = f"the snapshot has only the pods of {wanted.kind} {path}"
                raise FieldError("", f"{problem}: `stowplan snapshot` writes a whole one")
            problem = f"the cluster has no {wanted.kind} {path}{self._hint(wanted)}"
            if wanted.kind == GROUP and any(map(is_group_object, self.objects)):
                problem += " (to add a node group, set both its instanceTypes and its max or size)"
            raise FieldError("", problem)
        found = [value for value in found if not only_advises(value)] or found
        if len(found) > 1:
            with_group = len({Identity.of(value).group for value in found}) > 1
            names = sorted(spelled(value, with_group=with_group) for value in found)
            raise FieldError("", f"{wanted.name} is ambiguous: name one of {some_of(names, 5)}")
        if owner := self._owner(found[0]):
            raise FieldError("", f"its controller would undo the change: edit {spelled(owner)}")
        return found[0]

    def _owner(self, value: Object) -> Object | None:
        """Return the object's controller, if that is simulated too."""
        reference = controller_in(value)
        kind = str(reference.get("kind"))
        if kind not in _KINDS.values():
            return None
        return self._by_key.get(written_key(value)._replace(kind=kind, name=str(reference.get("name"))))

    def _forbidden(self, kind: str) -> str:
        """Return the resource of a kind if RBAC kept it out of the snapshot, and an empty text otherwise."""
        forbidden = snapshot_data(self.objects).get(FORBIDDEN, "").split(",")
        return next((row.resource for row in KINDS if row.kind == kind and row.resource in forbidden), "")

    def _has_pods_of(self, wanted: Reference) -> bool:
        """Return whether a pod or a ReplicaSet shows a workload that is not among the objects."""
        for value in self.objects:
            if wanted.namespaces and Identity.of(value).namespace not in wanted.namespaces:
                continue
            owner, digest = controller_in(value), at(value, "metadata", "labels").get("pod-template-hash")
            if (owner.get("kind"), owner.get("name")) == (wanted.kind, wanted.name):
                return not wanted.group
            if wanted.kind == "Deployment" and owner.get("name") == f"{wanted.name}-{digest}":
                return not wanted.group
        return False

    def _hint(self, wanted: Reference) -> str:
        editable = self._editable
        labels = (at(value, "metadata", "labels") for value in editable if value["kind"] == "Node")
        has_karpenter = any(Identity.of(value).group == "karpenter.sh" for value in editable)
        if wanted.kind == GROUP and has_karpenter and wanted.name in map(clouds.group_of, labels):
            return "; a node group beside Karpenter keeps its size in a run, and cannot be changed"
        of_kind = [value for value in editable if value["kind"] == wanted.kind]
        close = get_close_matches(wanted.name, {written_key(value).name for value in of_kind})
        meant = [value for name in close for value in of_kind if written_key(value).name == name]
        # An autoscaler is often asked for by the name of its workload.
        meant = meant or [value for value in of_kind if target_in(value)[1] == wanted.name]
        if meant:
            return f"; did you mean {' or '.join(map(spelled, meant[:3]))}?"
        namesakes = [value for value in editable if written_key(value).name == wanted.name]
        if others := [*map(spelled, namesakes), *sorted(map(spelled, of_kind))]:
            return f"; it has {some_of(others, 5)}"
        if wanted.kind == GROUP:
            return "; no node has the labels of a node group and an instance type"
        if wanted.kind == AUTOSCALER:
            return "; its flags can be changed only where the Cluster Autoscaler is simulated"
        return f", and no other {wanted.kind}"


def spelled(value: Object, *, with_group: bool = False) -> str:
    """Return an object as --set names it."""
    if value["kind"] == RECORDED_POD:
        group = group_of(value)
        return f"{group.kind.lower()}/{group.path}"
    kind = next((name for name, kind in _KINDS.items() if kind == value["kind"]), value["kind"].lower())
    if with_group:
        kind += f".{Identity.of(value).group}"
    return f"{kind}/{written_key(value).path}"
