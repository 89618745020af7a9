"""A large change is written as JSON patches, which mean the same as its merge patches."""

import pytest

from stowplan_autoscaling.questions.patches import component
from stowplan_operator.planning.proposal.change import Proposal, ProposedChange
from support.tuning import deployment, kustomized

CLUSTER = [deployment("web"), deployment("api")]


def written(folder, setting):
    proposed = ProposedChange(Proposal(sets=[f"deploy/shop/*:{setting}"]), {})
    objects = proposed.against(CLUSTER).objects
    proposed.write_patches(str(folder))
    return objects, folder / "patches/proposed"


@pytest.mark.parametrize(
    ("setting", "form"),
    [("cpu=-30%", "json"), (r"spec.template.metadata.annotations.karpenter\.sh/do-not-disrupt=true", "strategic")],
)
def test_both_forms_give_the_same_objects(tmp_path, monkeypatch, setting, form):
    objects, few = written(tmp_path / "few", setting)
    monkeypatch.setattr(component, "_MOST_MERGED", 1)
    _, many = written(tmp_path / "many", setting)
    assert f"--type {form}" in (many / "deployment_shop_web.yaml").read_text()
    assert ProposedChange(Proposal(patches=[str(many)]), {}).against(CLUSTER).objects == objects
    built = [
        kustomized(tmp_path / name, CLUSTER, ".." / folder.relative_to(tmp_path))
        for name, folder in (("a", few), ("b", many))
    ]
    assert built[0] == built[1]
    assert built[0]["Deployment", "web"]["spec"] != CLUSTER[0]["spec"]
