"""The backtest compares a run with what a recording can see."""

from types import SimpleNamespace

import pytest

from stowplan_autoscaling.inputs.prices.book import Commitment, Offering, PriceBook
from stowplan_autoscaling.questions.judge.confidence.backtest import _run


@pytest.mark.parametrize(
    ("commitments", "billed", "seen"),
    [((), (1, 3, 3, 5), 2), ((Commitment(Offering("large", "", ""), 2, 1.5),), (4, 4, 4, 4), 4)],
)
def test_an_instance_counts_from_the_registration_of_its_node(tmp_path, commitments, billed, seen):
    """One node exists throughout, one for the last half, and a third is still booting at the end."""
    (tmp_path / "series").mkdir()
    (tmp_path / "series/cluster.csv").write_text(
        "seconds,nodes,cost\n0,1,{}\n240,1,{}\n300,2,{}\n570,2,{}\n".format(*billed)
    )
    (tmp_path / "nodes.csv").write_text(
        "instance_type,zone,capacity_type,price,launched,registered,ended\n"
        "small,a,on-demand,1,-300,-300,\nlarge,a,on-demand,2,240,300,\nlarge,a,on-demand,2,570,,\n"
    )
    baseline = SimpleNamespace(pools=(), of=lambda _: (), prices=PriceBook(rows={}, commitments=commitments))
    curves = _run(baseline, str(tmp_path), (), 600)
    assert curves["cost"].mean() == pytest.approx(seen)
    assert curves["booting"].mean() == pytest.approx(0 if commitments else 0.3)
