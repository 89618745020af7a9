"""Give pod templates the overhead and the scheduling rules of their RuntimeClass, as admission does to their pods.

Follows plugin/pkg/admission/runtimeclass/admission.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries, with_template
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap


def class_name(workload: Manifest | None) -> str:
    """Return the runtimeClassName of a workload's pods, or an empty text."""
    return "" if workload is None else str(workload.pod_spec.get("runtimeClassName") or "")


class RuntimeClasses:
    """The RuntimeClasses among some objects. `live` has the workloads before a candidate changed them."""

    def __init__(self, objects: Sequence[Manifest], live: Owners) -> None:
        self._classes = {manifest.name: manifest.value for manifest in objects if manifest.kind == "RuntimeClass"}
        self._live = live
        for manifest in (manifest for manifest in objects if manifest.kind == "RuntimeClass"):
            for key, value in at(manifest.value, "scheduling", "nodeSelector").items():
                if not isinstance(value, str):
                    field = f"scheduling.nodeSelector.{key}"
                    raise InputError(manifest.place, manifest.described, field, "must be text; put it in quotes")

    def admitted(self, workload: Manifest) -> Manifest:
        """Return the workload with what its class adds to a pod. A dumped pod has that already."""
        name = class_name(workload)
        has_left_class = not name and class_name(self._live.objects.get(workload.described))
        if (name not in self._classes and not has_left_class) or (workload.kind == "Pod" and workload.dumped):
            return workload
        runtime, template = self._classes.get(name, {}), workload.template
        spec, scheduling = dict(template["spec"]), at(runtime, "scheduling")
        spec["overhead"] = at(runtime, "overhead", "podFixed")
        spec["nodeSelector"] = at(spec, "nodeSelector") | at(scheduling, "nodeSelector")
        spec["tolerations"] = entries(spec, "tolerations") + entries(scheduling, "tolerations")
        return with_template(workload, {**template, "spec": spec})

    def gaps(self, changed: Sequence[Manifest]) -> Iterator[Gap]:
        """Yield a gap for each workload that gets a class which the snapshot does not have."""
        for workload in changed:
            name = class_name(workload)
            if name and name not in self._classes and name != class_name(self._live.objects.get(workload.described)):
                yield new_gap(
                    "field-not-simulated",
                    f"{workload.described}: runtimeClassName names {name}, which is not in the snapshot",
                    remedy="add the RuntimeClass, or take a new snapshot",
                )
