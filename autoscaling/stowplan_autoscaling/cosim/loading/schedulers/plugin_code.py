"""This module hashes the code of third-party plugins, so that a stored run is not reused after that code changes."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from pathlib import Path

from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_scheduler.config import KubeSchedulerConfiguration
from stowplan_scheduler.framework.handle import PluginFactory


def code_digests(config: KubeSchedulerConfiguration, third_party: Mapping[str, PluginFactory]) -> list[str]:
    """Return a digest of each source file of the third-party plugins that a profile enables."""
    enabled = {each.name for profile in config.profiles for _, point in profile.plugins for each in point.enabled}
    paths = (path for name in sorted(enabled & set(third_party)) for path in _sources(third_party[name]))
    files = Files("")
    for path in dict.fromkeys(paths):
        files.note(str(path))
    return files.digests


def _sources(plugin: PluginFactory) -> list[Path]:
    """Return the module that defines a plugin, and the Python files of its top-level package."""
    module = getattr(sys.modules.get(plugin.__module__), "__file__", None) or ""
    folders = getattr(sys.modules.get(plugin.__module__.partition(".")[0]), "__path__", ())
    paths = [Path(module), *(path for folder in folders for path in sorted(Path(folder).rglob("*.py")))]
    return [path for path in paths if path.is_file()]
