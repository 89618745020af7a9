"""This module hashes the code of third-party plugins, so that a stored run is not reused after that code changes."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path

from stowplan_scheduler.config import KubeSchedulerConfiguration
from stowplan_scheduler.framework.handle import PluginFactory


def code_digests(config: KubeSchedulerConfiguration, third_party: Mapping[str, PluginFactory]) -> list[str]:
    """Return a digest of each source file of the third-party plugins that a profile enables."""
    enabled = {each.name for profile in config.profiles for _, point in profile.plugins for each in point.enabled}
    files = dict.fromkeys(path for name in sorted(enabled & set(third_party)) for path in _sources(third_party[name]))
    return [sha256(path.read_bytes()).hexdigest() for path in files if path.is_file()]


def _sources(plugin: PluginFactory) -> list[Path]:
    """Return the module that defines a plugin, and the Python files of the outermost package around it."""
    module = getattr(sys.modules.get(plugin.__module__), "__file__", None)
    if module is None:
        return []
    package = path = Path(module)
    while package.parent != package and (package.parent / "__init__.py").is_file():
        package = package.parent
    return [path, *sorted(package.rglob("*.py"))]
