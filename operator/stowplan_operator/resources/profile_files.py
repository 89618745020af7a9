"""Profiles in files: SchedulerProfiles and KubeSchedulerConfigurations, side by side and in any number.

documents = read_documents(text, "profiles.yaml")       # InputError
for document in documents:
    document.kind, document.value

A List, as `kubectl get -o yaml` prints one, counts as the objects in it. Of the manifests of a second scheduler only
the configuration in its ConfigMap counts.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.json_reader import plain_documents
from stowplan_autoscaling.inputs.managed_schedulers import provider_of
from stowplan_autoscaling.inputs.scheduler_files import find_configurations, in_v1, without_talos
from stowplan_scheduler.config.schema import API_VERSION as CONFIGURATION_VERSION
from stowplan_scheduler.config.schema import CONFIGURATION_KIND

from .envelope import API_VERSION
from .scheduler_profile import KIND

_VERSIONS: Final[Mapping[str, str]] = {KIND: API_VERSION, CONFIGURATION_KIND: CONFIGURATION_VERSION}
_EXPECTED: Final = f"a {KIND} ({API_VERSION}) or a {CONFIGURATION_KIND} ({CONFIGURATION_VERSION}) is expected"


@dataclass(frozen=True, slots=True)
class ProfileDocument:
    """One object of a file. `place` names the file, and the document in it if there are several."""

    place: str
    kind: str
    value: dict[str, Any]
    notes: tuple[str, ...] = ()
    """What was changed on reading."""
    is_provider_setting: bool = False
    """Whether `value` was converted from a provider's setting, whose fields are other ones."""

    @property
    def is_configuration(self) -> bool:
        """Whether it is kube-scheduler's, else ours."""
        return self.kind == CONFIGURATION_KIND


def read_documents(text: str, source: str) -> list[ProfileDocument]:
    """All documents of a YAML or JSON text, in order. Raises InputError, also if there is none."""
    written = without_talos(plain_documents(text.encode(), source), source)
    objects = [each for place, value in written for each in _objects(value, place)]
    others = [(place, value) for place, value in objects if not _is_profile(value)]
    if embedded := [each for place, value in others for each in find_configurations(value, place)]:
        objects = [*((place, value) for place, value in objects if _is_profile(value)), *embedded]
    documents = [_document(value, place) for place, value in objects]
    if not documents:
        raise InputError(source, "", "", f"is empty: {_EXPECTED}")
    return documents


def scheduler_profiles_in(text: str, source: str) -> list[dict[str, Any]]:
    """Return the SchedulerProfiles among any objects, or none if there is a configuration too. Raises InputError."""
    objects = [found for place, value in plain_documents(text.encode(), source) for found in _objects(value, place)]
    if any(list(find_configurations(value, place)) for place, value in objects):
        return []
    return [value for _, value in objects if _is_profile(value)]


def _objects(value: Any, place: str) -> Iterator[tuple[str, Any]]:
    if (
        isinstance(value, dict)
        and value.get("kind") in ("List", f"{KIND}List")
        and isinstance(value.get("items"), list)
    ):
        for index, item in enumerate(value["items"]):
            yield from _objects(item, f"{place}: items[{index}]")
    else:
        yield place, value


def _is_profile(value: Any) -> bool:
    return isinstance(value, dict) and value.get("kind") in (KIND, CONFIGURATION_KIND)


def _document(value: Any, place: str) -> ProfileDocument:
    if not isinstance(value, dict):
        raise InputError(place, "", "", f"{shown(value)}: {_EXPECTED}")
    is_provider_setting = provider_of(value) is not None
    kind = CONFIGURATION_KIND if is_provider_setting else value.get("kind")
    if not isinstance(kind, str) or kind not in _VERSIONS:
        raise InputError(place, "", "kind", f"{shown(kind)}: {_EXPECTED}" if kind else f"must be set: {_EXPECTED}")
    value, notes = in_v1(value, place) if kind == CONFIGURATION_KIND else (value, [])
    if (version := value.get("apiVersion")) != _VERSIONS[kind]:
        raise InputError(place, "", "apiVersion", f"{shown(version)}: must be {_VERSIONS[kind]}")
    return ProfileDocument(place, kind, value, tuple(notes), is_provider_setting)
