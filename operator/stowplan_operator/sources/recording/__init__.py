"""This package stores a cluster's objects and everything that was read from its Prometheus in one file.

The layout of that file, its reader and its writer belong here.
"""

from __future__ import annotations

from .anonymizing import anonymized
from .contents import Contents, Days, Usage
from .reader import Recording, is_recording
from .writer import write_recording

__all__ = ["Contents", "Days", "Recording", "Usage", "anonymized", "is_recording", "write_recording"]
