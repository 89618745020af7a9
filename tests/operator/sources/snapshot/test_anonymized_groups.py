"""One-off pods form the same groups after --anonymize."""

import pytest

from stowplan_autoscaling.questions.fitting.jobs.pod_groups import is_generated
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer


@pytest.mark.parametrize(
    ("word", "generated"),
    [("train", False), ("nightly", False), ("x7k2p", True), ("9f3c2a8d41b07e65", True)],
)
def test_a_replacement_looks_generated_only_if_the_word_did(word, generated):
    replacements = {Anonymizer().name(word) for _ in range(50)}
    assert len(replacements) > 1
    assert {(is_generated(drawn), len(drawn)) for drawn in replacements} == {(generated, len(word))}


def test_notebooks_and_executors_are_still_recognized():
    names = Anonymizer()
    assert names.name("jupyter-adalovelace").startswith("jupyter-")
    assert "adalovelace" not in names.name("jupyter-adalovelace")
    assert names.name("spark-kubernetes-executor") == "spark-kubernetes-executor"
