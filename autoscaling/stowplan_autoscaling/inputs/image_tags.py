"""Read the release of a program from the tag of its container image."""

from __future__ import annotations

import re
from typing import Final

Release = tuple[int, int, int]
"""The major, minor and patch version."""

_TAG: Final = re.compile(r":v?([0-9]{1,3})\.([0-9]{1,3})(?![0-9])(?:\.([0-9]{1,3}))?[^/]*$")


def release_of_image(image: str) -> Release | None:
    """Return the release that an image's tag names, or None. A digest, a leading v and a suffix are ignored."""
    found = _TAG.search(image.partition("@")[0])
    return (int(found[1]), int(found[2]), int(found[3] or 0)) if found else None
