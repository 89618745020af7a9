"""A headline takes two lines, and a fix is planned together with the change that it corrects."""

import pytest

from stowplan_autoscaling.base.text.blocks import Cell
from stowplan_autoscaling.cosim.loading.schema.showing import shown_value
from stowplan_autoscaling.cosim.results.report import Finding, FixEdit
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.questions.answer.repeating import GivenChange, command_with_change
from stowplan_autoscaling.questions.answer.verdict import Verdict


def test_a_headline_has_at_most_two_sentences_on_two_lines():
    def paragraphs(*sentences):
        return [paragraph.text for paragraph in Verdict(sentences, Cell("")).paragraphs]

    assert paragraphs("No harm found.", "", "Saves 1.5 USD.", "More.") == ["No harm found. Saves 1.5 USD.", "More."]
    long = f"It is {'very ' * 30}long."
    assert paragraphs("Keep today.", long) == ["Keep today.", long]


@pytest.mark.parametrize(
    ("change", "repeated"),
    [
        (GivenChange(sets=["hpa/web:max=8"]), ""),
        (GivenChange(["-f", "a.yaml"], ["deploy/api:cpu=1"]), "-f a.yaml --set deploy/api:cpu=1 "),
        (GivenChange(sets=["hpa/web:target=30"]), "--set hpa/web:target=30 "),
        (GivenChange(sets=["deploy/shop/web:cpu=100m"]), "--set deploy/shop/web:cpu=100m "),
        (GivenChange(sets=["hpa/staging/web:max=8"]), "--set hpa/staging/web:max=8 "),
        (GivenChange(sets=["nodegroup/web:max=3"]), "--set nodegroup/web:max=3 "),
        (GivenChange(sets=["hpa/*:max=8"]), "--set 'hpa/*:max=8' "),
        (GivenChange(sets=["hpa/web:spec.maxReplicas=8"]), ""),
        (None, None),
    ],
)
def test_a_command_repeats_the_change_and_sets_no_key_twice(change, repeated):
    found = Finding(edits=(FixEdit(object="HorizontalPodAutoscaler shop/web", key="max", value="28"),))
    command = "" if repeated is None else f"stowplan plan --example {repeated}--set hpa/shop/web:max=28"
    assert command_with_change(found, ["--example"], change) == command


@pytest.mark.parametrize(("value", "shown"), [("Local", "Local"), ("hunter2", "(hidden)")])
def test_a_traffic_policy_is_shown_only_if_kubernetes_allows_it(value, shown):
    (leaf,) = changed_leaves({"spec": {"externalTrafficPolicy": "Cluster"}}, {"spec": {"externalTrafficPolicy": value}})
    assert shown_value(value, leaf, None) == shown


def test_a_fixed_group_gets_no_command_with_two_sizes():
    found = Finding(edits=(FixEdit(object="NodePool main", key="size", value="4"),))
    assert (
        command_with_change(found, [], GivenChange(sets=["nodegroup/main:max=2"]))
        == "stowplan plan --set nodepool/main:size=4"
    )
