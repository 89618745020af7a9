"""Give new pods the rules that a workload's current pods have, and that its template lacks.

A pod is compared with the template that made it, rule by rule. No webhook is known by name.
docs/reference/rules/admission.md states the rules.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import (
    RECORDED_POD,
    Owners,
    all_containers,
    at,
    with_template,
)

from .current_pods import CurrentPods, workload_behind
from .pod_rules import (
    AMONG_PODS,
    REQUIRED_NODES,
    Rule,
    RuleKind,
    Rules,
    nodes_of_both,
    rules_of,
    selected_labels,
    selectors_in,
    with_rules,
)


class Edit(NamedTuple):
    """The value of a rule in a template, and in a pod that was made from it."""

    written: Any
    admitted: Any


class _Wish(NamedTuple):
    """A resource that a template requests, or a node label that it selects. Admission may tolerate a taint for it."""

    key: str
    namespace: str = ""
    value: str = ""


class _Compared(NamedTuple):
    """What a workload's current pods show. `uneven` has the value in each pod of the rules in which they differ."""

    template: Rules
    edits: Mapping[Rule, Edit]
    uneven: Mapping[Rule, Sequence[Any]]


class AddedRules:
    """What admission has done to the current pods of a dump."""

    def __init__(self, live: Owners, current: Mapping[str, CurrentPods], others: Sequence[Manifest]) -> None:
        """`others` has the RuntimeClasses, and a candidate's objects, which may select further labels."""
        self._live = live
        self._have_pods = current.keys()
        objects = [*live.objects.values(), *others]
        self._classes = {found.name: at(found.value, "scheduling") for found in objects if found.kind == "RuntimeClass"}
        classes = (found for found in live.objects.values() if found.kind == "PriorityClass")
        self._default_classes = {found.name for found in classes if found.value.get("globalDefault")}
        self._labels = {key for selector in _selectors(objects, current) for key in selected_labels(selector)}
        self._tolerations: dict[_Wish, dict[Rule, Any]] = defaultdict(dict)
        self._compared = {name: self._compare(*found) for name, found in current.items() if found.pods}
        self._neighbours: dict[str, list[_Compared]] = defaultdict(list)
        for name, compared in self._compared.items():
            if current[name].maker.kind != "DaemonSet":
                self._neighbours[current[name].maker.namespace].append(compared)
        self._shared = {namespace: _shared(neighbours) for namespace, neighbours in self._neighbours.items()}

    def rules_in(self, workload: Manifest) -> Rules:
        """Return the rules that a workload's template has."""
        return rules_of(workload.template, self._labels, self._classes)

    def edits_of(self, workload: Manifest) -> Mapping[Rule, Edit]:
        """Return what admission did to a workload's pods, or else to those of all its neighbours."""
        name = workload_behind(workload, self._live)
        if name in self._compared:
            return self._compared[name].edits
        # A recorded pod has the rules of the real pods that it stands for.
        if name in self._have_pods or workload.kind in {"DaemonSet", RECORDED_POD}:
            return {}
        return self._shared.get(workload.namespace, {})

    def of(self, workload: Manifest) -> Rules:
        """Return the rules that admission sets in a workload's new pods. A rule that a candidate has edited stays."""
        if (workload.kind == "Pod" and workload.dumped) or not workload.template:
            return {}
        edits = dict(self.edits_of(workload))
        if self._tolerations and workload.kind != "DaemonSet":
            for wish in _wishes(workload):
                for rule, toleration in self._tolerations.get(wish, {}).items():
                    edits.setdefault(rule, Edit(None, toleration))
        own = self.rules_in(workload) if edits else {}
        rules = {rule: edit.admitted for rule, edit in edits.items() if own.get(rule) == edit.written}
        if self.has_two_affinities(workload):
            # Admission may keep, replace or extend it. A node that both allow is open to the pod in each case.
            rules[REQUIRED_NODES] = nodes_of_both(at(own[REQUIRED_NODES]), at(edits[REQUIRED_NODES].admitted))
        return rules

    def has_two_affinities(self, workload: Manifest) -> bool:
        """Return whether a new workload requires other nodes than admission does for its neighbours."""
        is_new = workload_behind(workload, self._live) not in self._live.objects
        edit = self.edits_of(workload).get(REQUIRED_NODES) if is_new else None
        return edit is not None and self.rules_in(workload).get(REQUIRED_NODES) not in (None, edit.admitted)

    def admitted(self, workload: Manifest) -> Manifest:
        """Return a workload whose template has the rules that its new pods get."""
        rules = self.of(workload)
        return with_template(workload, with_rules(workload.template, rules)) if rules else workload

    def workloads_among(self, objects: Sequence[Manifest]) -> list[Manifest]:
        """Return the workloads whose new pods get a rule that their template lacks."""
        return [found for found in objects if self.of(found) and workload_behind(found, self._live) == found.described]

    def follows_resource(self, toleration: Rule) -> bool:
        """Return whether pods get a toleration for requesting a resource, as the API server itself arranges."""
        return _Wish(toleration.toleration[0]) in self._tolerations

    def rests_on_one_neighbour(self, workload: Manifest, rule: Rule) -> bool:
        """Return whether a workload without pods gets a rule that only one other workload has gained."""
        neighbours = self._neighbours.get(workload.namespace, ())
        return workload.described not in self._have_pods and sum(rule in other.edits for other in neighbours) == 1

    def uneven(self) -> Iterator[tuple[str, Rule, Sequence[Any]]]:
        """Yield each workload and rule in which the current pods differ, with the value in each pod."""
        for name, compared in self._compared.items():
            for rule, values in compared.uneven.items():
                yield name, rule, values

    def _compare(self, maker: Manifest, pods: Sequence[Manifest]) -> _Compared:
        template = self.rules_in(maker)
        of_pods = [self.rules_in(pod) for pod in pods]
        edits, uneven = {}, {}
        for rule in sorted(set(template).union(*of_pods)):
            written = template.get(rule)
            values = [self._as_admitted(maker, rule, written, rules.get(rule)) for rules in of_pods]
            others = [value for value in values if value != written]
            if not others:
                continue
            is_even = values.count(values[0]) == len(values)
            if rule.kind is RuleKind.TOLERATION:
                if wishes := [wish for wish in _wishes(maker) if wish.key == rule.toleration[0]]:
                    self._tolerations[wishes[0]][rule] = others[0]
                    continue
                edits[rule] = Edit(written, others[0])
            # The label of a single pod may be its role, which its program has set.
            elif is_even and (rule.kind is not RuleKind.LABEL or len(pods) > 1):
                edits[rule] = Edit(written, others[0])
            # Labels and annotations are also edited on running pods, by hand or by their programs.
            if not is_even and rule.kind not in {RuleKind.LABEL, RuleKind.PROTECTION}:
                uneven[rule] = values
        return _Compared(template, edits, uneven)

    def _as_admitted(self, maker: Manifest, rule: Rule, written: Any, value: Any) -> Any:
        """Return a pod's value of a rule, or the template's if the difference says nothing about a webhook."""
        is_placement = rule.path[1] in {"nodeSelector", "affinity", "tolerations"}
        if maker.kind == "DaemonSet" and is_placement:
            # Its controller chooses the nodes by the template, and ties each pod to one.
            return written
        if rule.kind is RuleKind.PRIORITY_CLASS and written is None and value in self._default_classes:
            return written
        # Admission merges tolerations that overlap, and a label can be removed from a running pod.
        return written if value is None and rule.kind not in AMONG_PODS else value


def _selectors(objects: Sequence[Manifest], current: Mapping[str, CurrentPods]) -> Iterator[Mapping[str, Any]]:
    """Yield the selectors of all budgets, and those of the affinity and the spread of all workloads."""
    for found in objects:
        if found.kind == "PodDisruptionBudget":
            yield found.selector
        elif found.kind != "Pod" and (template := found.template):
            yield from selectors_in(template)
    for _, pods in current.values():
        if pods:
            yield from selectors_in(pods[0].value)


def _shared(neighbours: Sequence[_Compared]) -> dict[Rule, Edit]:
    """Return the rules that some workloads have gained, and that the pods of all the others have too."""

    def has(neighbour: _Compared, rule: Rule, value: Any) -> bool:
        own = neighbour.edits[rule].admitted if rule in neighbour.edits else neighbour.template.get(rule)
        return bool(own == value) and rule not in neighbour.uneven

    gained = {rule: edit for neighbour in neighbours for rule, edit in neighbour.edits.items() if edit.written is None}
    return {
        rule: edit
        for rule, edit in gained.items()
        if rule.kind not in {*AMONG_PODS, RuleKind.LABEL}
        and all(has(neighbour, rule, edit.admitted) for neighbour in neighbours)
    }


def _wishes(workload: Manifest) -> Iterator[_Wish]:
    spec = workload.pod_spec
    for container in all_containers(spec):
        yield from map(_Wish, at(container, "resources", "requests") | at(container, "resources", "limits"))
    for key, value in at(spec, "nodeSelector").items():
        yield _Wish(key, workload.namespace, str(value))
