"""A message names a setting as its reader gives it."""

import pytest

from stowplan_autoscaling.base.text.terms import Term, resource_terms, simulation_terms
from stowplan_autoscaling.inputs.spec.gap_codes import GAP_CODES


def test_each_reader_gets_its_own_name_of_a_setting():
    with simulation_terms(knows_fields=False):
        assert f"{Term.PRICES}" == "--prices"
        with resource_terms():
            assert f"{Term.PRICES}" == "the chart's simulations.prices.book"
    assert f"{Term.PRICES}" == "spec.prices.file"


def test_an_error_ends_the_terms_of_its_block():
    with pytest.raises(KeyError), resource_terms(), simulation_terms(knows_fields=False):
        raise KeyError
    assert f"{Term.PRICES}" == "spec.prices.file"


def test_only_the_author_of_a_simulation_is_advised_to_set_its_fields():
    gap = GAP_CODES["memory-assumed-flat"]
    assert gap.advice == "use a longer --history, or set usage.memoryPerCore"
    with simulation_terms(knows_fields=False):
        assert gap.advice == "use a longer --history"


def test_no_gap_tells_the_author_of_a_resource_to_give_an_option():
    options = {str(term) for term in Term if str(term).startswith("-")}
    with resource_terms():
        for gap in GAP_CODES.values():
            assert options.isdisjoint(word.strip("(),") for word in gap.advice.split()), gap.advice
