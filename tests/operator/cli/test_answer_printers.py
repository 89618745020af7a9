"""One record of a finding is laid out for the terminal, for Markdown and for HTML."""

import io

import pytest

from stowplan_autoscaling.base.text.blocks import (
    Answer,
    Cell,
    Column,
    FindingCard,
    FindingList,
    LabelledLine,
    Paragraph,
    Table,
)
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.questions.report.answer import Picture, answer_section
from stowplan_operator.cli.output.answer import print_answer

CARD = FindingCard(
    "Deployment shop/api is down",
    "costs 949 a month",
    [
        LabelledLine("Why", "Container app has restarted 63 times, last with exit code 137. It has no memory limit."),
        LabelledLine("Cluster", '"Liveness probe <failed>"', is_private=True),
        LabelledLine("Next", "Read the log with `kubectl logs`."),
    ],
    "kubectl logs -n shop api-0",
    map_key="api is down",
)
ANSWER = Answer("plan", [Paragraph("It is down.", "headline", badge=Cell("harm", "bad")), FindingList([CARD])])


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture(autouse=True)
def _eighty_columns(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("TERM", "xterm")
    for name in ("NO_COLOR", "FORCE_COLOR"):
        monkeypatch.delenv(name, raising=False)


def printed(answer, file=None, **options):
    file = file or io.StringIO()
    print_answer(answer, file, {}, **options)
    return file.getvalue()


def test_a_pipe_gets_the_card_as_plain_text():
    assert printed(ANSWER).splitlines() == [
        "It is down.",
        "",
        "1. Deployment shop/api is down                                 costs 949 a month",
        "   Why      Container app has restarted 63 times, last with exit code 137. It",
        "            has no memory limit.",
        '   Cluster  "Liveness probe <failed>"',
        "   Next     Read the log with `kubectl logs`.",
        "            kubectl logs -n shop api-0 --context CONTEXT",
    ]


def test_a_terminal_gets_the_verdict_in_colour_unless_no_color_is_set(monkeypatch):
    assert "\x1b[1;31mIt is down." in printed(ANSWER, Terminal())
    monkeypatch.setenv("NO_COLOR", "1")
    assert "31m" not in printed(ANSWER, Terminal())


@pytest.mark.parametrize("options", [{}, {"is_folded": True}, {"most": 0}])
def test_markdown_never_has_the_quote(options):
    comment = markdown(Answer("plan", [FindingList([CARD], **options)]))
    assert "- **Why:** Container app" in comment
    assert "\n\n      kubectl logs -n shop api-0 --context CONTEXT" in comment
    assert "Liveness" not in comment


def test_the_report_has_code_as_code_and_links_the_card_to_the_map():
    page = str(answer_section("verdict", ANSWER, picture=Picture(None, ["other", "api is down"])))
    assert "<code>kubectl logs</code>" in page
    assert "Liveness probe &lt;failed&gt;" in page
    assert 'data-finding="1"' in page


@pytest.mark.parametrize(("command", "has_note"), [("stowplan plan --example", False), ("kubectl get pods", True)])
def test_the_report_explains_a_placeholder_only_if_a_command_has_one(command, has_note):
    page = answer_section("verdict", Answer("plan", [Paragraph("Next: run it.", command=command)]))
    assert ("Replace CONTEXT" in page) == has_note


def test_findings_beyond_the_first_keep_their_numbers():
    answer = Answer("plan", [FindingList([FindingCard("First"), FindingCard("Second")], most=1)])
    assert printed(answer).splitlines() == ["1. First", "and 1 more, which --details shows"]
    assert "2. Second" in printed(answer, details=True)
    assert "**2\\. Second**" in markdown(answer).partition("<details>")[2]


def test_a_plain_table_aligns_its_figures_under_one_line_of_headings():
    columns = [Column("Where the money goes", "name"), Column("USD a month", "figure"), Column("", "figure")]
    rows = [[Cell("Used by pods"), Cell("3,744"), Cell("37%")], [Cell("Idle"), Cell("90"), Cell("1%")]]
    assert printed(Answer("plan", [Table("", columns, rows, is_plain=True, is_indented=True)])).splitlines() == [
        "Where the money goes   USD a month",
        "  Used by pods               3,744   37%",
        "  Idle                          90    1%",
    ]
