"""Word a message for a user who gave options, and never saw the Simulation that a command wrote from them."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from .recording import Gap
    from .simulation import Simulation

WRITTEN_NAME: Final = "plan"
"""The name of the Simulations that `plan`, `tune` and `drill` write."""

_WRITTEN_SNAPSHOTS: Final = ("data/cluster.json", "data/migrated.json")
_PHRASES: Final = {
    "in spec.instanceTypes or spec.prices.file": "with --prices",
    "plan --prices or spec.prices.file": "--prices",
    "--prices or spec.prices.file": "--prices",
    "in spec.prices.file": "with --prices",
    "spec.prices.file": "--prices",
    "set spec.prices.currency": "add the column currency",
    "in spec.instanceTypesFile": "with --catalog",
    "spec.instanceTypesFile": "--catalog",
    "among spec.instanceTypes": "in --catalog",
    "to spec.schedulerProfiles": "with --scheduler-config",
    "a profile in spec.schedulerProfiles": "a known profile",
    "from spec.schedulerProfiles": "from the other profiles",
    "a run time in spec.workloads.tasks": "a recorded run time",
    "spec.workloads.tasks does not say": "no history shows",
    "set spec.provider.spot.interruptionsPerHour, or ": "",
    "during spec.settle": "before the run",
}
_FIELDS: Final = r"(?:spec\.(?:demand|workloads|provider|supply|nodePools|settle|prices)|usage\.memoryPerCore)\b"
_ADVICE: Final = re.compile(
    rf"(?:^|[;:] |, or )(?:otherwise |if [^,;]{{1,40}}, )?(?:set|add|give|model|describe) [^,;:]{{0,80}}{_FIELDS}"
    r"(?:[^;()]|\([^()]*\))*?(?=[;)]|\.?$)"
)
"""Advice to set a field for which there is no option."""
_PHRASE: Final = re.compile(rf"(?<![\w./=-])(?:{'|'.join(map(re.escape, _PHRASES))})(?:(?<= )|(?![\w/=-]|\.\w))")
"""A phrase that is not part of a longer name or path."""
_SECTION: Final = re.compile(r"^spec\.(?:cluster|supply): ")


def is_from_options(simulation: Simulation) -> bool:
    """Return whether a command wrote the Simulation."""
    return simulation.metadata.name == WRITTEN_NAME and simulation.spec.cluster.snapshot.endswith(_WRITTEN_SNAPSHOTS)


def worded_for(simulation: Simulation, message: str) -> str:
    """Return a message about a Simulation in the terms that its user knows."""
    return in_option_terms(message) if is_from_options(simulation) else message


def gap_worded_for(simulation: Simulation, gap: Gap) -> Gap:
    """Return a gap with its texts as `worded_for` gives them."""
    texts = {"reason": worded_for(simulation, gap.reason), "remedy": worded_for(simulation, gap.remedy)}
    return gap.model_copy(update=texts)


def in_option_terms(message: str) -> str:
    """Return a message with options in the place of a Simulation's fields, and without advice about other fields."""
    message = _SECTION.sub("", message)
    message = _PHRASE.sub(lambda found: found[0] if _is_quoted(found) else _PHRASES[found[0]], message)
    return _ADVICE.sub(lambda found: found[0] if _is_quoted(found) else "", message)


def _is_quoted(found: re.Match[str]) -> bool:
    """Return whether a match begins within quotes, where messages have the user's own values."""
    return found.string.count('"', 0, found.start()) % 2 == 1
