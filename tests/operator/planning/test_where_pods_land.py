"""The answer about a profile shows where the pods land, and ends with a step that the cluster can take."""

import json
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.experiment.comparison import read_comparison
from stowplan_autoscaling.experiment.wording.answer import answer_of
from stowplan_autoscaling.report.write import write_report
from stowplan_autoscaling.text.markdown import markdown
from stowplan_operator.simulations.summary import summary_of
from support.landing_clusters import configuration, default_spread, no_image_locality, packed_gpus
from support.priced_clusters import candidates, plan

pytestmark = pytest.mark.slow


def saved(path, *objects):
    path.write_text("\n---\n".join(map(json.dumps, objects)))
    return path


def ask(folder, cluster, change, *options):
    return plan(folder, cluster, "-q", "--quick", "-f", saved(folder / "new.yaml", change), *options)


def test_a_spread_is_shown_in_every_form_of_the_answer(tmp_path):
    text = ask(tmp_path, *default_spread(), "--fail-on=harm,not-evaluated")
    sentence = "After rollouts, the most replicas of shop/gateway in one zone would go from 4 to 2."
    title = "Most replicas of shop/gateway in one zone"
    assert text.startswith(f"No harm found. {sentence} There is no clear saving.")
    assert f"{title} 4 2" in text
    assert "Next: if you want the pods to land as shown above, apply" in text
    row = {"figure": "replicas-in-zone", "subject": "Deployment shop/gateway", "before": 4, "after": 2}
    assert candidates(tmp_path)[1]["afterReleases"]["landings"][0] == row
    report = read_comparison((tmp_path / "out/comparison.json").read_bytes())
    assert title in markdown(answer_of(report))
    assert summary_of(SimpleNamespace(report=report), has_change=False)["candidates"][0]["placement"] == sentence
    write_report(report, str(tmp_path / "out"), str(tmp_path / "out/report.html"))
    assert title in (tmp_path / "out/report.html").read_text()


@pytest.mark.parametrize(
    ("purpose", "figure", "sign"),
    [
        (packed_gpus, "free-gpu-nodes", -1),
        (default_spread, "replicas-in-zone", 1),
        (no_image_locality, "fullest-node", 1),
    ],
)
def test_the_reverse_change_shows_its_loss(tmp_path, purpose, figure, sign):
    cluster, today = purpose()
    ask(tmp_path, cluster, configuration(), "--scheduler-config", saved(tmp_path / "today.yaml", today))
    row = candidates(tmp_path)[1]["afterReleases"]["landings"][0]
    assert row["figure"] == figure
    assert sign * (row["after"] - row["before"]) > 0
