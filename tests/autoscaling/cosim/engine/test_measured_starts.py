"""A run uses the start-up times that were measured, and its answer names them."""

from types import SimpleNamespace

import pytest

from autoscaling.cosim.engine.scenes import deployment, play
from stowplan_autoscaling.inputs.spec.node_pools import ProviderSpec
from stowplan_autoscaling.inputs.spec.recording import RecordingSpec
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.questions.judge.confidence.measured import measured_notes
from stowplan_autoscaling.results import NodeRecord
from support.pooled_scenes import pooled


def test_new_nodes_take_the_time_of_their_own_pool(tmp_path):
    measured = [
        {"timing": "NodeReady", "value": "3m", "nodes": 2, "subject": "general"},
        {"timing": "NodeReady", "value": "8m", "nodes": 2, "subject": "other"},
    ]
    played = play(tmp_path, pooled(deployment(replicas=30), duration="10m", recording={"measured": measured}))
    nodes = played.rows(NodeRecord)
    assert nodes
    assert [node.ready - node.registered for node in nodes] == pytest.approx([180] * len(nodes), abs=6)


@pytest.mark.parametrize(
    ("value", "after", "is_decisive"), [("6m30s", 2.0, True), ("6m30s", 1.0, False), ("50s", 2.0, False)]
)
def test_a_measured_start_is_decisive_if_it_is_long_and_the_pool_changes(value, after, is_decisive):
    measured = [{"timing": "NodeReady", "value": value, "nodes": 3, "subject": "gpu"}]
    spec = SimulationSpec.model_construct(recording=RecordingSpec.model_validate({"measured": measured}))
    spec = spec.model_copy(update={"provider": ProviderSpec()})
    bands = {name: {"nodeHours.gpu": SimpleNamespace(median=hours)} for name, hours in (("a", 1.0), ("b", after))}
    (found,) = measured_notes(SimpleNamespace(first=SimpleNamespace(spec=spec)), bands)
    # The answer about a cluster as it is keeps only the usual notes off its first screen.
    assert (found.is_decisive, found.code) == (is_decisive, "measured" if is_decisive else "usual")
    assert found.sentences.startswith("A new node of gpu takes its first pod")
    assert found.sentences.endswith("after it registers, as measured on 3 nodes.")
