"""A unit test of a plugin in the real scheduler. It needs no cluster."""

import msgspec
import numpy as np
from stowplan_example_plugins.team_nodes import TEAM, TeamNodes

from stowplan_scheduler.config import load_configuration_text
from stowplan_scheduler.defaulting import default_object
from stowplan_scheduler.effects import AttemptFailed, Bind
from stowplan_scheduler.events import ObjectAdded
from stowplan_scheduler.objects import Node, Pod
from stowplan_scheduler.profiles import plugin_traits
from stowplan_scheduler.scheduler import Scheduler

PLUGINS = {"TeamNodes": TeamNodes}
CONFIGURATION = """
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
- plugins: {multiPoint: {enabled: [{name: TeamNodes}]}}
"""


def add(scheduler, kind, name, team, **fields):
    manifest = {"metadata": {"name": name, "uid": name, "labels": {TEAM: team}}, **fields}
    # Without the API server's defaults a pod has no schedulerName, and is never tried.
    scheduler.receive(ObjectAdded(default_object(msgspec.convert(manifest, kind))), now=0)


def test_a_node_takes_only_the_pods_of_its_team():
    configuration = load_configuration_text(CONFIGURATION, extra_plugins=plugin_traits(PLUGINS))
    scheduler = Scheduler(configuration, np.random.default_rng(0), third_party=PLUGINS)
    add(scheduler, Node, "gpu-1", "research", status={"allocatable": {"cpu": "4", "pods": "10"}})
    spec = {"containers": [{"name": "app", "image": "app"}]}

    add(scheduler, Pod, "train", "research", spec=spec)
    (bind,) = [effect for effect in scheduler.run_cycle(now=0) if isinstance(effect, Bind)]
    assert bind.node_name == "gpu-1"

    add(scheduler, Pod, "web", "shop", spec=spec)
    (failed,) = [effect for effect in scheduler.run_cycle(now=0) if isinstance(effect, AttemptFailed)]
    assert "1 node(s) belonged to another team" in failed.message
