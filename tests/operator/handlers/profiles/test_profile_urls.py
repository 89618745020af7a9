"""What a profile says about URLs that lead where nobody may be sent."""

from __future__ import annotations

import json
from typing import Any

from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.profiles.choosing import choose
from stowplan_operator.handlers.profiles.url_verdicts import UrlVerdict
from support.situations import COMPILER, PACK, Cluster, profile

URL, OTHER = "https://extender.mon.svc/", "https://other.mon.svc/"
REFUSED = UrlVerdict("AddressRefused", "the host name resolves to an address that is not allowed: a loopback address")
UNKNOWN = UrlVerdict("NameUnknown", "the host name cannot be resolved")
EXTENDED: dict[str, Any] = {"extenders": [{"urlPrefix": OTHER}, {"urlPrefix": URL, "filterVerb": "filter"}]}
NEEDS_OPT_IN = "spec.extenders: set spec.callExtenders: true to let the workers call them"


def test_a_name_that_leads_to_a_special_address_is_refused_with_its_field_beside_all_else() -> None:
    cluster = Cluster(profile(spec=EXTENDED))
    cluster.urls = {OTHER: UrlVerdict(), URL: REFUSED}
    cluster.settle()
    accepted = cluster.condition("dense", "Accepted")
    assert (accepted["status"], accepted["reason"]) == ("False", "AddressRefused")
    assert accepted["message"] == f"spec.extenders[1].urlPrefix: {REFUSED.message}; {NEEDS_OPT_IN}"
    assert cluster.files == {}


def test_a_name_that_cannot_be_resolved_has_a_reason_of_its_own() -> None:
    cluster = Cluster(profile(spec=EXTENDED))
    cluster.urls = {OTHER: UNKNOWN, URL: REFUSED}
    cluster.settle()
    accepted = cluster.condition("dense", "Accepted")
    assert accepted["reason"] == "NameUnknown"
    first, second = (
        f"spec.extenders[{index}].urlPrefix: {verdict.message}" for index, verdict in enumerate((UNKNOWN, REFUSED))
    )
    assert accepted["message"] == f"{first}; {second}; {NEEDS_OPT_IN}"
    # It is found later.
    cluster.urls = {OTHER: UrlVerdict(), URL: UrlVerdict()}
    cluster.settle()
    assert cluster.condition("dense", "Accepted")["message"] == NEEDS_OPT_IN


def test_a_status_waits_for_a_look_up_and_what_runs_does_not() -> None:
    """So that the first event about a profile says all that is wrong with it."""
    cluster = Cluster(profile(spec=PACK), profile("wide", spec=EXTENDED))
    cluster.settle()
    before = len(cluster.writes)
    cluster.edit("dense", **EXTENDED)
    cluster.urls = {OTHER: UrlVerdict(), URL: None}
    cluster.settle()
    assert cluster.writes[before:] == []
    assert set(cluster.files) == {"default"}
    cluster.urls = {OTHER: UrlVerdict(), URL: REFUSED}
    cluster.settle()
    assert "Degraded=True/OlderConfigurationRuns@2" in cluster.shown("dense")
    assert "Accepted=False/AddressRefused@2" in cluster.shown("dense")
    assert "Accepted=False/AddressRefused@1" in cluster.shown("wide")


def test_a_url_alone_is_reason_enough_to_refuse_a_profile() -> None:
    found = [observed(profile(spec={**EXTENDED, "callExtenders": True}))]
    (verdict,) = choose(found, {}, COMPILER, {URL: REFUSED})
    assert verdict.running is None
    assert str(verdict.refusal) == f"spec.extenders[1].urlPrefix: {REFUSED.message}"
    (verdict,) = choose(found, {}, COMPILER, {URL: UrlVerdict()})
    assert verdict.refusal is None
    assert verdict.running is not None


def extenders_in(cluster: Cluster, group: str = "default") -> list[dict[str, Any]] | None:
    return json.loads(cluster.files[group].text)["configuration"].get("extenders")


def test_a_stored_profile_with_extenders_starts_only_when_its_owner_opts_in() -> None:
    """Earlier releases refused it, so an upgrade must not put it to work."""
    cluster = Cluster(profile(spec=EXTENDED))
    cluster.urls = {OTHER: UrlVerdict(), URL: UrlVerdict()}
    cluster.settle()
    assert "Accepted=False/Invalid@1" in cluster.shown("dense")
    assert cluster.files == {}
    cluster.edit("dense", callExtenders=True)
    cluster.settle()
    assert cluster.condition("dense", "Accepted")["status"] == "True"
    assert extenders_in(cluster) == EXTENDED["extenders"]


def test_a_refused_edit_that_added_extenders_stays_refused() -> None:
    cluster = Cluster(profile(spec=PACK))
    cluster.urls = {OTHER: UrlVerdict(), URL: UrlVerdict()}
    cluster.settle()
    cluster.edit("dense", **EXTENDED)
    cluster.settle()
    assert "Degraded=True/OlderConfigurationRuns@2" in cluster.shown("dense")
    assert extenders_in(cluster) is None


def test_a_profile_does_not_bring_its_extenders_to_the_others_of_its_group() -> None:
    opted_in = {**EXTENDED, "callExtenders": True}
    apart = {**opted_in, "workers": {"group": "gpu"}}
    cluster = Cluster(profile(spec=PACK), profile("wide", spec=opted_in), profile("apart", spec=apart))
    cluster.urls = {OTHER: UrlVerdict(), URL: UrlVerdict()}
    cluster.settle()
    refusal = cluster.condition("wide", "Accepted")
    assert refusal["reason"] == "GroupConflict"
    assert refusal["message"].startswith("spec.extenders: must be those of dense")
    assert (extenders_in(cluster), extenders_in(cluster, "gpu")) == (None, EXTENDED["extenders"])
