"""A change that is refused writes no patch, and leaves the patches and the undo of the earlier one."""

import pytest

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator.planning import Inputs, Proposal, plan, prepared
from support.drill_clusters import Cluster


def write_simulation(inputs, results, proposal):
    with prepared(inputs, results, proposal):
        pass


def patches_in(results):
    paths = (path for folder in ("patches", "undo") for path in (results / folder).rglob("*"))
    return {path: path.read_bytes() for path in paths if path.is_file()}


@pytest.mark.parametrize("ask", [plan, write_simulation])
@pytest.mark.parametrize("refused", ["deploy/web:spec.strategy.type=Rolling", "nodepool/default:spec.weight=500"])
def test_the_earlier_patches_stay(tmp_path, ask, refused):
    Cluster(2, karpenter=["on-demand"]).deployment("web", 2).write(tmp_path)
    inputs, results = Inputs(snapshot=str(tmp_path / "cluster.json"), no_prometheus=True), tmp_path / "out"
    write_simulation(inputs, str(results), Proposal(sets=["deploy/web:replicas=3"]))
    earlier = patches_in(results)
    assert earlier
    with pytest.raises(InputError):
        ask(inputs, str(results), Proposal(sets=[refused]))
    assert patches_in(results) == earlier
