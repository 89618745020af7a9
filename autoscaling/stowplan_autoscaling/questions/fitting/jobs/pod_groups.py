"""Group one-off pods into workloads, and name each as its owner would: by what the names of its runs share."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.snapshot import Owners

_RANDOM: Final = re.compile(r"[bcdfghjklmnpqrstvwxz24-9]{5}|(?=.*[0-9])[0-9a-f]{7,}|[0-9]{5,}")
_UUID: Final = re.compile(r"-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_SIZE: Final = re.compile(r"[0-9]+(v?cpus?|cores?|gpus?|gb|xlarge)|arm64|amd64|x64")
_FEWEST_ALIKE: Final = 3
_MOST_GROUPS: Final = 20
"""Each workload has a row in every sample of a run, so more groups than this in one namespace are merged."""


class Member(NamedTuple):
    """What decides the group of a pod. `owner` has an empty kind if the pod has none."""

    pod: Key
    owner: Key
    containers: tuple[str, ...]

    @property
    def kin(self) -> tuple[str, ...]:
        """Return what `PodRun.kin` is for a recorded pod."""
        return self.pod.namespace, self.owner.kind, *self.containers


def groups_of(members: Iterable[Member], owners: Owners) -> dict[Member, Key]:
    """Return the group of each pod. The pods of a group are runs of the same work."""
    groups = {member: _named_group(member, owners) for member in members}
    runs: dict[Key, set[Key]] = defaultdict(set)
    for member, group in groups.items():
        runs[group].add(_name_giver(member))
    # A user's name or a random suffix of letters looks like any word, and leaves each run in a group of its own.
    shorter = {
        member: group._replace(name=_without_suffix(group.name.rpartition("-")[0]))
        for member, group in groups.items()
        if len(runs[group]) == 1 and "-" in group.name and group.name == _name_giver(member).name
    }
    alike: dict[tuple[Key, tuple[str, ...]], set[Key]] = defaultdict(set)
    for member, group in shorter.items():
        alike[group, member.containers].add(groups[member])
    known = {(group, member.containers) for member, group in groups.items()}
    known |= {key for key, merged in alike.items() if len(merged) >= _FEWEST_ALIKE}
    return groups | {member: group for member, group in shorter.items() if (group, member.containers) in known}


def workloads_of_groups(pods: Mapping[Key, int]) -> dict[Key, Key]:
    """Return the workload that each group counts for, given the number of its pods.

    Where there are too many, the largest keep their names, and the others lose words until few enough are left.
    """
    scopes: dict[tuple[str, str], Counter[Key]] = defaultdict(Counter)
    for group, count in pods.items():
        scopes[group.kind, group.namespace][group] = count
    found: dict[Key, Key] = {}
    for sizes in scopes.values():
        largest = {group for group, count in sizes.most_common(_MOST_GROUPS // 2) if count >= _FEWEST_ALIKE}
        names = {group: group.name for group in sizes}
        for words in (3, 2, 1, 0):
            if len(set(names.values())) > _MOST_GROUPS:
                small = (group for group in sizes if group not in largest)
                names |= {group: "-".join(group.name.split("-")[:words]) or "pods" for group in small}
        found |= {group: group._replace(name=name) for group, name in names.items()}
    return found


def is_generated(word: str) -> bool:
    """Return whether a word of a name looks like a suffix of generateName, a hash or a date."""
    return bool(_RANDOM.fullmatch(word))


def _name_giver(member: Member) -> Key:
    """Return the object whose name says what a pod does. A Spark executor is not named after its driver."""
    return member.pod if member.owner.kind in {"", "Pod"} else member.owner


def _named_group(member: Member, owners: Owners) -> Key:
    giver = _name_giver(member)
    top = owners.top(giver)
    name = re.sub(r"[^a-z0-9.-]", "-", top.name.lower())
    if giver.kind == "Pod" and name.startswith("jupyter-"):
        name = "jupyter"  # JupyterHub appends the user's name, which may have any number of words.
    elif giver.kind == "EphemeralRunner":
        name = _without_suffix(name)  # The random word in the middle belongs to the name of the runner set.
    elif top.kind not in {"CronJob", "ScaledJob"}:
        first, *rest = _without_suffix(_UUID.sub("", name)).split("-")
        name = "-".join([first, *(word for word in rest if not is_generated(word))])
    return Key(re.sub(r"[^A-Za-z0-9]", "", giver.kind) or "Pod", member.pod.namespace, name or "pods")


def _without_suffix(name: str) -> str:
    """Return a name without the last words that tell runs apart."""
    words = name.split("-")
    while len(words) > 1 and _tells_runs_apart(words[-1]):
        words.pop()
    return "-".join(words)


def _tells_runs_apart(word: str) -> bool:
    return bool(is_generated(word) or re.search("[0-9]", word)) and not _SIZE.fullmatch(word)
