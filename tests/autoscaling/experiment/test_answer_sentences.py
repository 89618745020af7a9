"""Clauses become whole sentences, and a fix is planned together with the change that it corrects."""

import pytest

from stowplan_autoscaling.answers.sentences import as_sentences, headline_and_rest
from stowplan_autoscaling.experiment.wording.repeating import GivenChange, command_with_change
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.loading.showing import shown_value
from stowplan_autoscaling.results.report import Finding, FixEdit


@pytest.mark.parametrize(
    ("clauses", "sentences"),
    [
        ("", ""),
        ("no load is known; pass --history", "No load is known. Pass --history."),
        ("maxReplicas is 8; shop/web waits.", "maxReplicas is 8. shop/web waits."),
        ("kube-scheduler runs; if not, say so", "kube-scheduler runs. If not, say so."),
        ('it said "a; b" (c; d)', 'It said "a; b" (c; d).'),
    ],
)
def test_each_clause_is_a_sentence_and_names_and_quotes_stay(clauses, sentences):
    assert as_sentences(clauses) == sentences


def test_a_headline_has_at_most_two_sentences_on_two_lines():
    assert headline_and_rest("No harm found. Saves 1.5 USD. More.") == ("No harm found. Saves 1.5 USD.", "More.")
    long = f"It is {'very ' * 30}long."
    assert headline_and_rest(f"Keep today. {long}") == ("Keep today.", long)


@pytest.mark.parametrize(
    ("change", "repeated"),
    [
        (GivenChange(sets=["hpa/web:max=8"]), ""),
        (GivenChange(["-f", "a.yaml"], ["deploy/api:cpu=1"]), "-f a.yaml --set deploy/api:cpu=1 "),
        (GivenChange(sets=["hpa/*:max=8"]), None),
        (GivenChange(sets=["hpa/web:spec.maxReplicas=8"]), None),
        (None, None),
    ],
)
def test_a_command_repeats_the_change_and_sets_no_field_twice(change, repeated):
    found = Finding(edits=(FixEdit(object="HorizontalPodAutoscaler shop/web", key="max", value="28"),))
    command = "" if repeated is None else f"stowplan plan --example {repeated}--set hpa/shop/web:max=28"
    assert command_with_change(found, ["--example"], change) == command


@pytest.mark.parametrize(("value", "shown"), [("Local", "Local"), ("hunter2", "(hidden)")])
def test_a_traffic_policy_is_shown_only_if_kubernetes_allows_it(value, shown):
    (leaf,) = changed_leaves({"spec": {"externalTrafficPolicy": "Cluster"}}, {"spec": {"externalTrafficPolicy": value}})
    assert shown_value(value, leaf, None) == shown
