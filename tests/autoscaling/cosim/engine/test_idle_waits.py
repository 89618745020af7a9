"""A wait for a pod that gets no node skips the autoscaler's known rounds, and ends as it does without skipping."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, scene
from stowplan_autoscaling.cosim.engine.rehearsals.rollout_course import MeasuredRehearsal
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.resources import load_simulation
from support.simulations import write

WEB = Key("Deployment", "shop", "web")


class Rehearsal(MeasuredRehearsal):
    """The rollout of a workload that fills the first node of its pool."""

    def __init__(self, folder, engine, *, skips, most_nodes=1, annotations=(), **spec):
        web = deployment(resources={"requests": {"cpu": "3"}})
        web["spec"]["template"]["metadata"]["annotations"] = dict(annotations)
        simulation = scene(
            web,
            cluster={},
            instanceTypes=[{"name": "m4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2"}],
            nodePools=[{"name": "general", "instanceTypes": ["m4"], "initial": 1, "max": most_nodes}],
            supply={engine: {}},
            **spec,
        )
        self.events = []
        super().__init__(load_simulation(write(folder, simulation)), {})
        self._kernel.skips = skips
        self.supply = self._assembly.supply

    def event(self, event):
        self.events.append(event)
        super().event(event)


def compared(folder, engine, **options):
    """Return the autoscaler and the course of a rollout, which must have the same events without skipping."""
    on = Rehearsal(folder, engine, skips=True, **options)
    off = Rehearsal(folder, engine, skips=False, **options)
    course = on.course(WEB)
    assert course == off.course(WEB)
    assert on.events == off.events
    return on.supply, course


@pytest.mark.parametrize(("engine", "rest"), [("clusterAutoscaler", "rest"), ("karpenter", "provisioning_rest")])
def test_an_autoscaler_skips_most_of_its_120_rounds_while_a_rollout_hangs_in_a_full_pool(tmp_path, engine, rest):
    supply, course = compared(tmp_path, engine)
    assert course.hangs
    assert course.seconds >= 1200
    assert getattr(supply, rest).rounds > 90


def test_a_deployment_that_is_synced_again_and_again_after_its_deadline_keeps_no_loop_awake(tmp_path):
    """The controller does that ten times a second if a complete Deployment is scaled up and a pod stays Pending."""
    on = Rehearsal(tmp_path, "clusterAutoscaler", skips=True)
    off = Rehearsal(tmp_path, "clusterAutoscaler", skips=False)
    on.settle(WEB)
    off.settle(WEB)
    assert on.restart(WEB, 2) == off.restart(WEB, 2)
    assert on.events == off.events
    assert on.supply.rest.rounds > 170, "of the 240 in two waits"


def test_a_pod_that_is_too_new_for_the_cluster_autoscaler_gets_its_node_later(tmp_path):
    delay = {"cluster-autoscaler.kubernetes.io/pod-scale-up-delay": "7m"}
    _, course = compared(tmp_path, "clusterAutoscaler", most_nodes=2, annotations=delay)
    assert (course.hangs, course.new_nodes) == (False, 1)
    assert course.seconds > 420


@pytest.mark.parametrize("engine", ["karpenter", "clusterAutoscaler"])
def test_a_rollout_gets_its_node_once_a_stock_out_has_ended(tmp_path, engine):
    provider = {"stockOuts": [{"at": "0s", "duration": "4m"}]}
    _, course = compared(tmp_path, engine, most_nodes=2, provider=provider)
    assert not course.hangs
    assert course.seconds > 240
