"""kube-state-metrics spells cost-center and cost_center alike, and the bill keeps them apart."""

import msgspec
import pytest

from stowplan_autoscaling.cosim.results.allocation import Share
from stowplan_autoscaling.cosim.results.ledger import Entry

BOTH = {"cost-center": "retail", "cost_center": "4711"}
CONFLICTS = {"cost_center_conflict1": "then", "cost_center_conflict2": "42"}


@pytest.mark.parametrize(
    ("recorded", "exact", "values"),
    [
        pytest.param({}, BOTH, ("retail", "4711"), id="nothing is exported"),
        pytest.param({}, {"cost_center": "4711"}, ("", "4711"), id="the pod has only one"),
        pytest.param({"cost_center": "4711"}, {"cost_center": "4711"}, ("", "4711"), id="its only one is exported"),
        pytest.param({"cost_center": "4711"}, BOTH, ("retail", "4711"), id="the second is exported"),
        pytest.param({"cost_center": "retail"}, BOTH, ("retail", "4711"), id="the first is exported"),
        pytest.param(CONFLICTS, BOTH, ("then", "42"), id="both had other values"),
        pytest.param(CONFLICTS, {}, ("then", "42"), id="the pod is deleted"),
        pytest.param({"cost_center": "then"}, {}, ("then", "then"), id="nothing shows the spelling"),
        pytest.param(
            CONFLICTS, {"Cost-center": "then", "costCenter": "42"}, ("", ""), id="both belong to further twins"
        ),
    ],
)
def test_a_label_is_not_read_from_its_twin(recorded, exact, values):
    entry = Entry(share=Share(name="Pod shop/*"), pods=1, labels=recorded, exact_labels=exact)
    assert (entry.value_of("cost-center"), entry.value_of("cost_center")) == values


def test_a_recorded_value_outranks_the_present_one_of_the_same_key():
    entry = Entry(share=Share(name=""), pods=1, labels={"cost_center": "then"}, exact_labels={"cost-center": "now"})
    assert entry.value_of("cost-center") == "then"


def test_a_stored_ledger_without_exact_keys_keeps_its_labels():
    stored = {"share": {"name": "Pod shop/*"}, "pods": 1, "labels": {"example_com_team": "retail"}}
    assert msgspec.convert(stored, Entry).value_of("example.com/team") == "retail"
