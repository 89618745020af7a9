"""Say how to make the edits of node groups and of the autoscaler's flags in the real cluster."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

import msgspec

from stowplan_autoscaling.cosim.edits.edit import Object, ObjectEdit
from stowplan_autoscaling.cosim.edits.groups.offers import aks_setting, offer_for
from stowplan_autoscaling.cosim.edits.groups.settings import changed_values, hidden_flags, is_removal, is_restoration
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import is_repeatable
from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER, AutoscalerOrigin
from stowplan_autoscaling.inputs.ecosystem.clouds.azure import AKS
from stowplan_autoscaling.questions.patches.patches import Patch

from .providers import group_steps, removal_steps
from .steps import CLUSTER, RESOURCE_GROUP, Guard, Note, Step, command

APPENDS: Final = "The last value of a flag counts, so this appends. If a shell starts the autoscaler, edit its script."


@dataclass(slots=True)
class Instructions:
    """The steps for the provider, and each patch with the object that it is for."""

    steps: list[Step] = field(default_factory=list)
    patches: list[tuple[Object, Patch]] = field(default_factory=list)

    @property
    def limits(self) -> list[str]:
        """Return what the provider does not offer, and what is left to do by hand."""
        notes = [step.text for step in self.steps if isinstance(step, Note) and step.is_limit]
        stops = [step.reason for step in self.steps if isinstance(step, Guard) and step.is_known_to_stop]
        return list(dict.fromkeys([*notes, *stops]))


def instructions_for(edits: Sequence[ObjectEdit]) -> Instructions:
    """Return the instructions for edits that `check_group_edits` has accepted."""
    edits, refusals = offer_for(edits)
    result = Instructions([Note(f"{reason}.", is_limit=True) for reason in refusals])
    removals = []
    # An undo first gives back the groups that went, since it may then take room from the others.
    for edit in sorted(edits, key=is_restoration, reverse=True):
        if is_removal(edit):
            removals.append(edit)
            continue
        if edit.target.kind != AUTOSCALER:
            result.steps += group_steps(edit)
            continue
        origin, flags = msgspec.convert(edit.latest["origin"], AutoscalerOrigin), changed_values(edit)
        for flag in hidden_flags(edit):
            result.steps.append(Note(f"Write down the present --{flag} first, since the undo cannot restore it."))
        if not origin.deployment:
            result.steps += _managed_steps(origin.service, flags)
            continue
        for flag in list(filter(is_repeatable, flags)):
            result.steps.append(
                Note(
                    f"In the autoscaler's Deployment, give --{flag} once for each of: {flags.pop(flag) or 'none'}.",
                    is_limit=True,
                )
            )
        if flags:
            result.patches.append(_patch(origin, flags))
    # Removals come last, since their pods may need the room that the other edits make.
    adds_group = any(is_restoration(edit) for edit in edits)
    result.steps += removal_steps(removals, adds_group=adds_group)
    return result


def _patch(origin: AutoscalerOrigin, flags: Mapping[str, str]) -> tuple[Object, Patch]:
    """Return a patch that appends the flags, since a snapshot holds neither the other arguments nor their order."""
    container = f"/spec/template/spec/containers/{origin.index}"
    operations = [{"op": "test", "path": f"{container}/name", "value": origin.container}]
    for flag, text in flags.items():
        operations.append({"op": "add", "path": f"{container}/{origin.field}/-", "value": f"--{flag}={text}"})
    metadata = {"name": origin.deployment, "namespace": origin.namespace}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}, Patch("json", operations)


def _managed_steps(service: str, flags: Mapping[str, str]) -> Iterator[Step]:
    if service != AKS.name:
        for flag, text in flags.items():
            place = "where your provider or operator configures the Cluster Autoscaler"
            yield Note(f"Set --{flag}={text} {place}.", is_limit=True)
        return
    profile = ",".join(aks_setting(flag, text) for flag, text in flags.items())
    cluster = ("--resource-group", RESOURCE_GROUP, "--name", CLUSTER)
    yield command("az aks update", *cluster, "--cluster-autoscaler-profile", profile)
