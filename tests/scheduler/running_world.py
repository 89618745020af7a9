"""A scheduler at work, and other configurations for it."""

from __future__ import annotations

from typing import Any

from scheduler.stepped_world import CONFIG, World
from stowplan_scheduler.config import load_configuration
from stowplan_scheduler.effects import Effect

Document = dict[str, Any]


def profile(name: str = "default-scheduler", **rest: Any) -> Document:
    return {"schedulerName": name, **rest}


def packing(name: str = "default-scheduler") -> Document:
    """Prefers the fullest node."""
    strategy = {"type": "MostAllocated", "resources": [{"name": "cpu", "weight": 1}]}
    fit = {"name": "NodeResourcesFit", "args": {"scoringStrategy": strategy}}
    balanced = {"disabled": [{"name": "NodeResourcesBalancedAllocation"}]}
    return profile(name, plugins={"score": balanced}, pluginConfig=[fit])


class Running(World):
    """A world whose scheduler may be told to decide by other profiles."""

    def by(self, *profiles: Document, **rest: Any) -> list[Effect]:
        config = load_configuration(CONFIG | {"profiles": list(profiles)} | rest)
        return self.scheduler.reconfigure(config, self.now)
