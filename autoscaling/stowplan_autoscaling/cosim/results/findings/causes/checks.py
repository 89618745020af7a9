"""Causes that a static check finds in the objects themselves."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.inputs.needs import MIN_READY

from .cause import Cause

_IF_MEANT: Final = f'annotate it with {MIN_READY}: "0"'
_RECREATE: Final = "recreate the object to change this"
_MAKE_ROOM: Final = "make room{within: in %} for"
_STEP_FIRST: Final = "since Argo Rollouts removes old pods only after a step's new ones are available"

REASONS: Final = {
    "pod-security": Cause("its namespace enforces the Pod Security level {by}", "{said}"),
    "absent-object": Cause("{by} does not exist", "add the {kind} that {said} names"),
    "daemon-too-large": Cause("its pod requests more {resource} than the node has"),
    "beside-per-node-pods": Cause(
        "a new node has too little {resource} for it beside the pods that an operator runs on each node",
        "allow a larger instance type",
    ),
    "daemon-unmatched": Cause(
        "none matches its node selector, affinity and tolerations",
        f"make them match a node again. If this is meant, {_IF_MEANT}",
    ),
    "daemon-label": Cause(
        "it selects nodes by the label {said}, which the change alters in pool {by}",
        f"change its selector too. If this is meant, {_IF_MEANT}",
    ),
    "daemon-untolerated": Cause(
        "it does not tolerate the new taint {said} of pool {by}",
        f"let it tolerate that taint. If this is meant, {_IF_MEANT}",
    ),
    "daemon-leaves": Cause("it no longer matches {said}"),
    # These quote a controller or the scheduler, where a rehearsal has found no rule that binds.
    "unplaced": Cause("{said}"),
    "not-admitted": Cause("{said}"),
    "surge-pod": Cause("{said}", f"{_MAKE_ROOM} one more pod"),
    # The strategy of an Argo Rollout decides the fix, whichever rule keeps its new pods out.
    "canary-step": Cause("{said}", f"{_MAKE_ROOM} {{pods:more pod}}, {_STEP_FIRST}"),
    "canary-step-unknown": Cause("{said}", f"{_MAKE_ROOM} at least one more pod, {_STEP_FIRST}"),
    "keeps-old-pods": Cause(
        "{said}",
        f"{_MAKE_ROOM} {{pods:more pod}}, since Argo Rollouts keeps all old pods until all new ones are available",
    ),
    # The clauses from here on are whole messages.
    "selects-nothing": Cause(
        "{object} loses {by}, which now selects no pod", "make the selector match the pods' labels"
    ),
    "scales-nothing": Cause("{object} loses {by}, which now scales the absent {said}", "point it at {object}"),
    "port-name": Cause(
        "{object} leaves {by} without an endpoint: it has no port named {said}", "make targetPort match a port's name"
    ),
    "stopped-backend": Cause(
        "{object} leaves {by} without an endpoint", f"keep a replica. If this is meant, {_IF_MEANT}"
    ),
    "deleted-backend": Cause(
        "{object} is deleted and leaves {by} without an endpoint",
        f"delete the Service too. If it is meant to stay, {_IF_MEANT}",
    ),
    "absent-node-class": Cause("{object} can launch no node: {by} does not exist", "add {by}"),
    "immutable": Cause("{object} cannot be applied: {said}", _RECREATE),
    "immutable-claim": Cause(
        "{object} cannot be applied: {said}",
        "copy its data to a new claim, since recreating this one can delete that data",
    ),
    "immutable-stateful-set": Cause(
        "{object} cannot be applied: {said}", f"{_RECREATE}. With --cascade=orphan, kubectl delete keeps its pods"
    ),
    "stops-all-pods": Cause(
        "leaves {object} without a ready pod during each rollout",
        "use a RollingUpdate that takes down fewer pods than there are replicas",
    ),
}
