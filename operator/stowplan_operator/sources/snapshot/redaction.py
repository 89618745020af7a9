"""This module reduces an object to the fields that the table of kinds allows, before it is written anywhere.

The object gets one 16-bit checksum per withheld path. A checksum shows that a field changed, and is too short to reveal
its value.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from stowplan_autoscaling.cosim.loading.class_defaults import with_completed_fields
from stowplan_autoscaling.cosim.loading.manager_flags import manager_arguments
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import autoscaler_arguments, is_autoscaler
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import failing_groups, group_limits, status_with
from stowplan_autoscaling.cosim.loading.pools.autoscaler_health import health_of
from stowplan_autoscaling.cosim.loading.pools.flag_checksums import flag_checksums
from stowplan_autoscaling.cosim.loading.pools.karpenter_flags import karpenter_arguments
from stowplan_autoscaling.cosim.loading.pools.new_nodes import address_settings
from stowplan_autoscaling.cosim.loading.pools.own import NO_KWOK_TAINT
from stowplan_autoscaling.cosim.loading.schedulers.running import with_snapshot_data
from stowplan_autoscaling.cosim.loading.schema import kept_fields
from stowplan_autoscaling.cosim.loading.schema.kept_fields import SECRET_NAME
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS, Role, is_event, kind_of
from stowplan_autoscaling.cosim.loading.schema.plugin_args import masked_profile
from stowplan_autoscaling.cosim.loading.workloads.downward import READS, reads_of
from stowplan_autoscaling.cosim.loading.workloads.heaps import HEAPS, heaps_of
from stowplan_autoscaling.cosim.loading.workloads.managers import KEEPS_REPLICAS, keeps_replicas
from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS, HELD_PROFILES, NAMES
from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.inputs.converters.converter import NEEDS
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.scaler_metrics import ARRIVAL_METRICS, scaler_metrics
from stowplan_autoscaling.inputs.shapes import OTHERS, WITHHELD, Keep, Shape, checksum, fields
from stowplan_autoscaling.questions.fitting.events.keeping import keeper_of
from stowplan_operator.resources.running_spec import as_running, hides_running_spec

Object = dict[str, Any]

_NAME_ONLY = {OTHERS: Keep.NOTHING, **fields("apiVersion kind", metadata=fields("name namespace uid"))}


def redact(value: Object, *, is_baseline: bool = False) -> Object:
    """Redact an object in place, and return it. An object of a kind that is not simulated keeps only its name.

    What a run needs of the withheld values goes into the status, if the object is from a cluster or `is_baseline`.
    """
    meta = found if isinstance(found := value.get("metadata"), dict) else {}
    row = kind_of(value["kind"], str(value.get("apiVersion") or ""))
    if row is not None and row.name:
        row = (
            next((each for each in KINDS if each.name == meta.get("name")), row) if meta.get("name") in NAMES else None
        )
    if row is not None and row.name and meta.get("name") == AUTOSCALER_STATUS:
        status = str(at(value, "data").get("status") or "")
        value["data"] = {"status": status_with(group_limits(status), failing_groups(status), health_of(status))}
    if row is not None and row.role is Role.PROFILE and isinstance(value.get("spec"), dict):
        value["spec"] = masked_profile(value["spec"])
    derived: Object = {}
    if row is not None and (is_baseline or meta.get("uid")):
        derived = {HEAPS: heaps_of(value), READS: reads_of(value)}
        is_applied = "replicas" in at(value, "spec") and not meta.get("ownerReferences")
        derived[KEEPS_REPLICAS] = is_applied and keeps_replicas(value)
        derived[ARRIVAL_METRICS] = [metric.index for metric in scaler_metrics(value) if metric.is_arrival_rate]
    needs = _needs_of(value) if row is not None else None
    earlier = value.pop(WITHHELD, None)
    # A stored object no longer shows the flags that were withheld.
    of_flags = {} if earlier and meta.get("uid") else flag_checksums(value)
    walk = _Walk(is_manifest=row is not None and not meta.get("uid"))
    kept = walk.kept(with_completed_fields(value), row.kept if row else _NAME_ONLY, "")
    value.clear()
    value.update(kept)
    for name, facts in derived.items():
        if facts:
            value["status"] = {**at(value, "status"), name: msgspec.to_builtins(facts)}
    if needs is not None:
        value["status"] = {**at(value, "status"), NEEDS: needs}
    # Users do not apply changes to objects that a controller owns, so these need no checksums.
    if row is not None and not meta.get("ownerReferences"):
        checksums = {path: checksum(values) for path, values in walk.withheld.items() if not path.startswith("status")}
        if isinstance(earlier, dict) and meta.get("uid"):
            # The arguments of a stored object are derived flags, which its manifest may have elsewhere.
            checksums = {path: text for path, text in checksums.items() if path not in walk.derived}
        if checksums := checksums | of_flags | (earlier if isinstance(earlier, dict) else {}):
            value[WITHHELD] = checksums
    return value


def redact_dump(objects: Sequence[Object]) -> list[Object]:
    """Redact a cluster's objects in place, and return them with the few messages that a snapshot keeps, as Events."""
    events = list(keeper_of(objects).objects())
    held = []
    for profile in (value for value in objects if value["kind"] == "SchedulerProfile"):
        # Only its status tells which spec runs, and that is about to be dropped.
        if hides_running_spec(profile):
            held.append(str(at(profile, "metadata").get("name")))
        profile.update(as_running(profile))
    redacted = [*(redact(value) for value in objects if not is_event(value)), *events]
    return with_snapshot_data(redacted, {HELD_PROFILES: held} if held else {})


def _needs_of(value: Object) -> Mapping[str, Any] | None:
    """Return the needs of a converted workload. The loader reports a malformed one later."""
    try:
        return CONVERTERS[value["kind"]].needs(value) if value["kind"] in CONVERTERS else None
    except FieldError:
        return None


def redacted_configuration(configuration: Object) -> Object:
    """Return a KubeSchedulerConfiguration without the credentials of its extenders."""
    kept: Object = _Walk(is_manifest=False).kept(configuration, kept_fields.SCHEDULER, "")
    return kept


class _Walk:
    """This class copies an object's allowed fields. A manifest keeps withheld ones as null, so typos are reported."""

    def __init__(self, *, is_manifest: bool) -> None:
        self._is_manifest = is_manifest
        self.withheld: dict[str, list[Any]] = defaultdict(list)
        self.derived: set[str] = set()

    def kept(self, value: Any, shape: Shape, path: str) -> Any:
        if isinstance(value, list):
            return [self.kept(each, shape, path) for each in value]
        if not isinstance(value, dict):
            # The loader reports the wrong type later. A misplaced text, as in `env: [A=b]`, may be a secret.
            return "some text" if value and isinstance(value, str) else value
        result: Object = {}
        others = shape.get(OTHERS, Keep.CHECKSUM)
        for name, inner in value.items():
            rule = shape.get(name, others)
            # The environment of the VPC CNI needs no checksum if it has only values that a snapshot keeps.
            is_kept_env = name == "env" and shape is kept_fields.CONTAINER and address_settings(value) == {name: inner}
            if rule is Keep.WHOLE or is_kept_env:
                result[name] = inner
            elif isinstance(rule, dict):
                result[name] = self.kept(inner, rule, f"{path}{name}.")
            elif rule is not Keep.NOTHING:
                stored = rule(str(name), inner) if callable(rule) and inner is not None else None
                if stored is not None or (self._is_manifest and not callable(rule)):
                    result[name] = stored
                about = value.get("name") if name == "value" else name
                if stored != inner and inner not in ("", [], {}) and not SECRET_NAME.search(str(about)):
                    self.withheld[f"{path}{name}"].append(inner)
        if shape is kept_fields.CONTAINER:
            result |= _settings(value)
            if value.get("args") and result.get("args") == value["args"]:
                self.derived.add(f"{path}args")
        elif shape is kept_fields.METADATA and not result.get("annotations"):
            result.pop("annotations", None)
        return result


def _settings(container: Object) -> Object:
    """Return what a simulation reads from the settings of a node autoscaler, the controller manager or the VPC CNI."""
    try:
        arguments = autoscaler_arguments(container) if is_autoscaler(container) else karpenter_arguments(container)
        arguments += manager_arguments(container)
        arguments += [each for each in container.get("args") or () if each == NO_KWOK_TAINT]
    except TypeError:
        arguments = []
    return {"args": arguments} if arguments else address_settings(container)
