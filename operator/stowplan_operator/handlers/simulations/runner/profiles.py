"""Turn the spec of a SchedulerProfile into a manifest, or into a profile of kube-scheduler."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from stowplan_autoscaling.inputs.spec.simulation import API_VERSION
from stowplan_operator.resources.compile import compile_profile
from stowplan_operator.resources.reading import read_profile
from stowplan_operator.resources.scheduler_profile import KIND
from stowplan_scheduler.framework.handle import PluginFactory

_NAME: Final = "stowplan-gated-profile"
"""A namespace whose label had this name would be routed to the new version alone, so it is an unlikely one."""


def manifest_of(spec: Mapping[str, Any]) -> dict[str, Any]:
    """Return a SchedulerProfile with this spec."""
    return {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": _NAME}, "spec": spec}


def compiled(spec: Mapping[str, Any], third_party: Mapping[str, PluginFactory]) -> dict[str, Any]:
    """Return the profile as a KubeSchedulerConfiguration lists it. Raises ProfileError."""
    return compile_profile(read_profile(manifest_of(spec)), third_party, None)
