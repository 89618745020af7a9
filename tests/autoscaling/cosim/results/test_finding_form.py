"""Every code, cause and reason renders as a card that is read at a glance."""

import re
from string import Formatter

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings import finding, sentence, with_action
from stowplan_autoscaling.cosim.results.findings.codes import CODES, REASONS
from stowplan_autoscaling.cosim.results.findings.templates import as_sentence, named
from stowplan_autoscaling.cosim.results.findings.wording import as_predicted, brief_of
from stowplan_autoscaling.cosim.results.kept_charges import KeptCharges, KeptNode
from stowplan_autoscaling.cosim.results.report import ClusterQuote, FindingCost, FixEdit
from stowplan_autoscaling.cosim.results.survey import NodeBlocker
from stowplan_autoscaling.questions.answer.finding_cards import finding_card

OBJECTS = ["Deployment shop/web", "Deployment shop/api", "Deployment shop/cart"]
MOST_WORDS = 25
EDIT = FixEdit(object=OBJECTS[0], key="replicas", value="2")


def evidence_for(code, *causes):
    """Return a value for each field of the templates: a number where one of them formats it as such."""
    templates = [code.title, code.where, code.brief, *code.why]
    for cause in causes:
        templates += [cause.title, *cause.why, *cause.if_known, cause.fix.advice, cause.fix.command]
    evidence = {}
    for template in templates:
        for _, name, form, _ in Formatter().parse(template):
            if name and form and "%" not in form:
                evidence[name] = 3
            elif name:
                evidence.setdefault(name, "Some-value")
    own = {"object", "objects", "many", "cause", "amount", "namespace"}
    return {name: value for name, value in evidence.items() if name not in own}


def every_finding():
    for name, code in CODES.items():
        for cause in code.causes or [""]:
            yield finding(name, OBJECTS, cause=cause, **evidence_for(code, code.cause_named(cause)))
    for name, reason in REASONS.items():
        yield finding("pods-pending", OBJECTS, reason=name, **evidence_for(CODES["pods-pending"], reason))


def faults_of(found):
    card = finding_card(found)
    if not card.title or card.title.endswith(".") or re.match(r"[a-z]+ ", card.title):
        yield f"no title: {card.title}"
    for text in (card.title, brief_of(found), *(line.text for line in card.lines)):
        for part in re.split(r"(?<=\.) ", text):
            if len(part.split()) > MOST_WORDS or ";" in part or "{" in part:
                yield part
    yield from (why for why in found.why if why.startswith("Of ") or not why.endswith("."))


def test_every_code_cause_and_reason_keeps_the_form():
    assert [(found.code, found.cause, fault) for found in every_finding() for fault in faults_of(found)] == []


def test_the_message_and_the_fix_are_made_from_the_parts():
    found = finding("broken-in-snapshot", OBJECTS[:1], cause="gated", pods=2, detail="quota")
    assert found.title == "Deployment shop/web has 2 pods stuck in Pending"
    assert found.why == ("The pods wait behind the scheduling gate quota.",)
    assert found.message == f"{found.title}: the pods wait behind the scheduling gate quota"
    assert (found.action.label, found.action.text) == ("Next", as_sentence(found.fix))


def test_a_workload_that_is_down_says_so_first_and_has_the_command_for_its_log():
    evidence = {"detail": "container app: Error", "pods": 1, "pod": "web-0", "container": "app", "restarts": 63}
    found = finding("broken-in-snapshot", OBJECTS[:1], cause="crash", down=OBJECTS[0], lasted=14400, **evidence)
    quote = ClusterQuote(text="Liveness probe failed", reason="Unhealthy", count=190, age_seconds=120)
    card = finding_card(replace(found, quote=quote))
    assert card.title == "Deployment shop/web has had no ready pod for 4 h"
    assert [line.label for line in card.lines] == ["Why", "Events", "", "Next"]
    assert "restarted 63 times" in card.lines[0].text
    assert [line.text for line in card.lines[1:3]] == [
        "Unhealthy (190 times, latest 2 min ago)",
        '"Liveness probe failed"',
    ]
    assert [line.label for line in card.public_lines] == ["Why", "Next"]
    assert card.command == "kubectl logs -n shop web-0 -c app --previous"


@pytest.mark.parametrize(("trial", "labels"), [("fixed", ["Fix"]), ("harmless", ["Try"]), ("failed", [""])])
def test_only_an_edit_that_ended_the_finding_is_a_fix(trial, labels):
    found = with_action(replace(finding("oom-killed", OBJECTS[:1], kills=2), edits=(EDIT,), fix="do it", trial=trial))
    card = finding_card(found, "stowplan plan")
    assert [line.label for line in card.lines] == labels
    assert bool(card.command) == bool(found.action) == (trial != "failed")
    assert card.lines[0].text == "Do it."


def test_an_edit_that_no_run_can_try_is_no_next_step():
    found = finding("slow-image-pull", OBJECTS[:1], delay=200)
    assert finding_card(found).lines == []
    assert sentence(found).endswith("Not tried: preload the image on the nodes")


def test_an_edit_that_adds_an_object_is_to_be_simulated_first():
    found = finding("oom-killed", OBJECTS[:1], kills=2, advice="add a node", adds_object=1)
    assert found.action.text == "Simulate this edit: add a node."


def test_a_finding_about_a_change_says_what_would_happen():
    found = finding("pods-pending", OBJECTS[:1], pods=3, longest=3600)
    assert as_predicted(found).title == "Pods of Deployment shop/web would stay Pending"


def test_the_amount_of_kept_nodes_is_the_price_of_those_that_the_title_counts():
    policy = NodeBlocker(cause="when-empty", object="NodePool default")
    annotation = NodeBlocker(cause="do-not-disrupt", object=OBJECTS[0])
    blockers = {"a": [policy], "b": [policy], "c": [policy, annotation]}
    charges = KeptCharges()
    charges.add(KeptNode(name, 100.0, own, set()) for name, own in blockers.items())
    cards = map(finding_card, charges.findings(FindingCost(), blockers))
    assert [(card.title, card.amount) for card in cards] == [
        ("Two nodes are not needed, but stay", "costs 200 a month"),
        ("One node is not needed, but stays", ""),
    ]


def test_a_finding_may_have_no_action():
    found = finding("broken-in-snapshot", OBJECTS[:1], cause="pending", pods=1)
    assert (found.action, found.fix, sentence(found)) == (None, "", found.message)


@pytest.mark.parametrize(
    ("objects", "text"),
    [
        (["NodePool a"], "NodePool a"),
        (["NodePool a", "NodePool b"], "NodePool a and NodePool b"),
        (OBJECTS, "shop/web, shop/api and 1 more"),
        (["Job a/b", "Node c"], "Job a/b and Node c"),
    ],
)
def test_two_objects_are_named_and_the_others_counted(objects, text):
    assert named(objects) == text


def test_a_name_keeps_its_case_at_the_start_of_a_sentence():
    assert as_sentence("maxReplicas is 4") == "maxReplicas is 4."
    assert as_sentence("shop/web waits") == "shop/web waits."
    assert as_sentence("the pod waits") == "The pod waits."
