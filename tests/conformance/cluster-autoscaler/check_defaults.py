"""Compares the Cluster Autoscaler's defaults in each release since 1.26 with the table of earlier defaults.

    python tests/conformance/cluster-autoscaler/check_defaults.py CLONE

CLONE is a clone of kubernetes/autoscaler with its tags. The exit code is 1 if a simulated flag's default changed in
another release than the table says, or if it was added in another. For a flag that was added, read whether the release
behaved as its default before.
"""

from __future__ import annotations

import re
import subprocess
import sys

from stowplan_autoscaling.supply.cluster_autoscaler.earlier_defaults import EARLIER_DEFAULTS, FIRST_RELEASES
from stowplan_autoscaling.supply.cluster_autoscaler.options import default_flags

OLDEST = 26
SOURCES = ("main.go", "config/flags/flags.go", "config/const.go")


def git(clone: str, *arguments: str) -> str:
    """Return what a command prints, which is nothing for a file that a tag does not have."""
    return subprocess.run(["git", "-C", clone, *arguments], capture_output=True, text=True, check=False).stdout


def source_at(clone: str, tag: str) -> str:
    """Return the Go files that define the flags."""
    return "".join(git(clone, "show", f"{tag}:cluster-autoscaler/{name}") for name in SOURCES)


def defaults_in(source: str) -> dict[str, str]:
    """Return the default of each simulated flag that the source has, as Go source."""
    found = {}
    for flag in default_flags():
        # A flag that may be repeated has its help text in this place, and no default.
        if value := re.search(rf'(?<!multiStringFlag\()"{flag}",\s*([^,]+),', source):
            constant = re.search(rf"\b{re.escape(value[1].removeprefix('config.'))} += +(.*)", source)
            found[flag] = (constant or value)[1].replace(" ", "")
    return found


def main(clone: str) -> int:
    """Print the changes of defaults, and return the exit code."""
    tags = re.findall(r"^cluster-autoscaler-1\.(\d+)\.(\d+)$", git(clone, "tag"), re.MULTILINE)
    releases = sorted((int(minor), int(patch)) for minor, patch in tags if int(minor) >= OLDEST)
    if not releases:
        sys.exit(f"{clone} has no tags of the Cluster Autoscaler")
    changed, added = set(), set()
    first: dict[str, tuple[int, int]] = {}
    before = None
    for minor, patch in releases:
        source = source_at(clone, f"cluster-autoscaler-1.{minor}.{patch}")
        first = {flag: (minor, patch) for flag in default_flags() if f'"{flag}",' in source} | first
        now = defaults_in(source)
        for flag, value in now.items():
            if before is not None and before.get(flag) != value:
                (changed if flag in before else added).add((flag, minor))
                print(f"1.{minor}.{patch}: --{flag}: {before.get(flag, '(no such flag)')} -> {value}")
        before = {**(before or {}), **now}
    listed = {(row.flag, row.until) for row in EARLIER_DEFAULTS}
    wrong = (changed - listed) | (listed - changed - added)
    wrong |= {
        (flag, first.get(flag, releases[-1])[0])
        for flag in default_flags()
        if first.get(flag) != FIRST_RELEASES.get(flag, releases[0])
    }
    print(f"{len(releases)} tags; the table disagrees about: {sorted(wrong) or 'nothing'}")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
