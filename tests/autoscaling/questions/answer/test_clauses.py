"""Sentences and notes are made from clauses, and nothing splits them."""

import pytest

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.results.notes import note


@pytest.mark.parametrize(
    ("clause", "expected"),
    [
        ("the pool is full", "The pool is full."),
        ("It is full.", "It is full."),
        ("maxReplicas is 3", "maxReplicas is 3."),
        ("shop/web has no pod", "shop/web has no pod."),
        ("kube-scheduler runs its default profile", "kube-scheduler runs its default profile."),
        ('it said "no; not now"', 'It said "no; not now".'),
        ("", ""),
    ],
)
def test_a_clause_becomes_a_sentence_and_a_name_keeps_its_first_letter(clause, expected):
    assert sentence(clause) == expected


def test_a_note_is_shown_as_sentences_and_stored_as_one():
    prices = note("estimated-prices", "prices are estimates", "", remedy="use your own with --prices")
    assert prices.sentences == "Prices are estimates. Use your own with --prices."
    assert prices.text == "Prices are estimates; use your own with --prices."
