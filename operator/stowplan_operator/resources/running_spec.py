"""Tell which spec of a cluster's SchedulerProfile runs. After a refused or gated edit, that is not the newest one."""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.cosim.loading.schema.plugin_args import masked_configuration, masked_profile
from stowplan_autoscaling.inputs.leaves import Object

from .profile_status import LONGEST_SPEC

HELD_BACK: Final = (
    "SchedulerProfile {}: the snapshot has its newest spec, which has not passed its gate and does not run"
)
"""Recordings of 0.18.0 and earlier have only this note to say so, so its words must stay."""


def published_spec(spec: Mapping[str, Any]) -> str:
    """Return status.lastGood.spec, which has no credentials, or "" if the spec is too long for it."""
    text = json.dumps(masked_configuration(masked_profile(dict(spec))), sort_keys=True)
    return text if len(text) <= LONGEST_SPEC else ""


def as_running(profile: Object) -> Object:
    """Return the profile with the spec that runs. If its status does not tell, it keeps the newest one."""
    if at(profile, "spec", "rollout").get("mode") == "Paused":
        # A pause takes effect even if the rest of its edit is refused.
        return profile
    last_good = at(profile, "status", "lastGood")
    if not last_good and _has_not_passed(profile):
        # Its first generation is held back, so it binds no pods.
        return {**profile, "spec": put(profile.get("spec"), ("rollout", "mode"), "Paused")}
    with suppress(ValueError, RecursionError):
        if isinstance(spec := json.loads(str(last_good.get("spec", ""))), dict):
            return {**profile, "spec": spec}
    return profile


def hides_running_spec(profile: Object) -> bool:
    """Return whether a gate holds back the newest spec, and the status lacks the one that runs."""
    rollout = at(profile, "spec", "rollout")
    if not rollout.get("gate") or rollout.get("mode", "Active") != "Active" or as_running(profile) is not profile:
        return False
    # The operator may not have seen the edit yet. The gate's verdict is then about an older generation.
    newest = at(profile, "metadata").get("generation")
    return at(profile, "status", "lastGood").get("generation", newest) != newest


def _has_not_passed(profile: Object) -> bool:
    gate = at(profile, "status", "gate")
    return bool(gate) and gate.get("verdict") != "Passed"
