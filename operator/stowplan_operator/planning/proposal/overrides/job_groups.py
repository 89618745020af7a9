"""Match and check the templates of recorded one-off pods, which --set names by their group."""

from __future__ import annotations

import re
from collections.abc import Sequence

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.loading.owners import at, entries, template_in
from stowplan_autoscaling.cosim.loading.validation.api_fields import check_fields
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Leaf
from stowplan_autoscaling.questions.fitting.snapshot import Object


def group_of(template: Object) -> Key:
    """Return the group that a template belongs to, as answers name it."""
    return Key.parse(template["workload"])


def is_of_group(template: Object, kind: str, namespace: str, name: str) -> bool:
    """Return whether a template's group has this kind, and matches both expressions. An empty one matches any."""
    group = group_of(template)
    if kind.lower() not in {"", group.kind.lower(), f"{group.kind.lower()}s"}:
        return False
    # The pods of the group jupyter have names such as jupyter-anna, so jupyter-* means that group too.
    has_name = any(re.fullmatch(name or ".*", spelling) for spelling in (group.name, f"{group.name}-"))
    return has_name and bool(re.fullmatch(namespace or ".*", group.namespace))


def check_template(template: Object, changed: Sequence[Leaf]) -> None:
    """Raise FieldError for an edit outside the pod template, or one whose pods the API server would refuse."""
    for leaf in changed:
        if not leaf.path.startswith("spec.template."):
            raise FieldError(leaf.shown, "only the fields under spec.template can be set for one-off pods")
    check_fields("Job", {"apiVersion": "batch/v1", "kind": "Job", "spec": template["spec"]})
    for container in entries(at(template_in(template), "spec"), "containers"):
        for resource, request in at(container, "resources", "requests").items():
            limit = at(container, "resources", "limits").get(resource)
            if is_lower(limit, request):
                problem = f"the {resource} request of {container.get('name')} ({request}) is above its limit ({limit})"
                raise FieldError("", f"{problem}: change the other one in an earlier {Term.SET}")
