"""A NodePool in mode Recommend with the name of Karpenter's is another object, and does not stand in its way."""

import json

import pytest
from click.testing import CliRunner

from autoscaling.cosim.loading.pools.objects import dumped, node_pool
from stowplan_operator.cli import cli
from support.eks_dump import Dump

ADVISING = {"apiVersion": "stowplan.io/v1alpha1", "kind": "NodePool", "metadata": {"name": "apps"}, "spec": {}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_applied", "options", "change"),
    [
        (True, "--set nodepool/apps:spec.limits.cpu=900", "NodePool apps limits.cpu"),
        (False, "-f both.json", "NodePool apps added"),
        (True, "--base both.json -f karpenter.json", "NodePool apps deleted"),
    ],
)
def test_each_of_the_two_is_changed_alone(tmp_path, monkeypatch, is_applied, options, change):
    cluster = [*Dump(1).items, dumped(node_pool())]
    if is_applied:
        cluster.append(dumped(ADVISING | {"spec": {"mode": "Recommend"}}))
    monkeypatch.chdir(tmp_path)
    for name, items in {"cluster": cluster, "both": [node_pool(), ADVISING], "karpenter": [node_pool()]}.items():
        (tmp_path / f"{name}.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    words = f"plan --snapshot cluster.json --no-prometheus --seeds 1 --no-report --fail-on harm,not-evaluated {options}"
    result = CliRunner().invoke(cli, words.split())
    assert (result.exit_code, change in " ".join(result.stdout.split())) == (0, True), result.output
