"""Find how much more memory, and how much CPU, this process may use, on its machine and inside its cgroups."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple


class _Controller(NamedTuple):
    """The names that one version of the memory controller uses. `cache` are the keys of memory.stat for files."""

    limit: str
    usage: str
    cache: tuple[str, ...]


_V1: Final = _Controller(
    "memory.limit_in_bytes",
    "memory.usage_in_bytes",
    ("total_inactive_file", "total_active_file"),
)
_V2: Final = _Controller("memory.max", "memory.current", ("inactive_file", "active_file"))
_ROOT: Final = Path("/")


def free_memory(root: Path = _ROOT) -> int | None:
    """Return the bytes that both the machine and the cgroups leave, or None if that is not known."""
    amounts = _free_on_machine(root), free_in_cgroups(root)
    return min((amount for amount in amounts if amount is not None), default=None)


def free_in_cgroups(root: Path = _ROOT) -> int | None:
    """Return the bytes left below the tightest cgroup limit, or None without one. The page cache counts as free."""
    amounts = []
    for folder, is_v1 in _cgroups(root, "memory"):
        names = _V1 if is_v1 else _V2
        # Without a limit, the file is missing or says "max".
        with suppress(OSError, ValueError):
            limit, usage = (int((folder / name).read_bytes()) for name in (names.limit, names.usage))
            stat = _numbers(folder / "memory.stat")
            amounts.append(max(limit - usage + sum(stat.get(key, 0) for key in names.cache), 0))
    return min(amounts, default=None)


def cpu_limit(root: Path = _ROOT) -> float | None:
    """Return the cores of the tightest cgroup limit, or None without one."""
    limits = []
    for folder, is_v1 in _cgroups(root, "cpu"):
        names = ("cpu.cfs_quota_us", "cpu.cfs_period_us") if is_v1 else ("cpu.max",)
        # Without a limit, the file is missing or the quota is "max" or -1.
        with suppress(OSError, ValueError):
            quota, period = (int(word) for name in names for word in (folder / name).read_bytes().split())
            if quota > 0:
                limits.append(quota / period)
    return min(limits, default=None)


def _cgroups(root: Path, controller: str) -> Iterator[tuple[Path, bool]]:
    """Yield this process's cgroup and those above it, and whether each is of v1. A container's own is at the top."""
    for line in _lines(root / "proc/self/cgroup"):
        controllers, _, path = line.partition(":")[2].partition(":")
        if not controllers or controller in controllers.split(","):
            mount = root / "sys/fs/cgroup" / (controller if controllers else "")
            own = Path(path.lstrip("/"))
            for group in (own, *own.parents):
                yield mount / group, bool(controllers)


def _free_on_machine(root: Path) -> int | None:
    kibibytes = _numbers(root / "proc/meminfo").get("MemAvailable:")
    if kibibytes is not None:
        return kibibytes * 1024
    try:
        # macOS tells only the total, of which other programs need a part.
        return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2
    except (AttributeError, OSError, ValueError):
        return None


def _numbers(path: Path) -> dict[str, int]:
    rows = (line.split() for line in _lines(path))
    return {row[0]: int(row[1]) for row in rows if len(row) > 1 and row[1].isdecimal()}


def _lines(path: Path) -> list[str]:
    try:
        return path.read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return []
