"""Lines of CSV made in batches are what the csv module writes of each row."""

from __future__ import annotations

import csv
import io

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from stowplan_autoscaling.cosim.results.lines import event_lines_of, lines_of
from stowplan_autoscaling.cosim.results.records import shown
from stowplan_autoscaling.results import AttemptRecord, AutoscalerSample, EventRecord, PodRecord, Row, Waiting

HALVES = st.integers(-(10**10), 10**10).map(lambda number: (number + 0.5) / 1e6)
"""Where the next place decides, as near to it as a float comes."""
NUMBERS = (
    st.floats()
    | st.floats(-1e9, 1e9)
    | st.floats(-1e-3, 1e-3)
    | HALVES
    | st.integers(-100, 100).map(float)
    | st.sampled_from([0.1 + 0.2, 1e-9, 2.9999999999])
)
TEXTS = st.text('ab,"\n\r -', max_size=6)


def one_by_one(rows: list[Row]) -> str:
    """Each row by itself, written by the csv module; the parts of waiting have cells of their own."""
    found = io.StringIO()
    writer = csv.writer(found, lineterminator="\n")
    for row in rows:
        cells = [part for value in row for part in (value if isinstance(value, Waiting) else (value,))]
        cells = [f"'{cell}" if isinstance(cell, str) and cell.startswith(("-", "\r")) else cell for cell in cells]
        writer.writerow([shown([cell])[0] if isinstance(cell, float) else cell for cell in cells])
    return found.getvalue()


SYNCS = st.builds(
    AutoscalerSample,
    NUMBERS,
    st.just("HorizontalPodAutoscaler shop/web"),
    st.integers(0, 9),
    st.none() | st.integers(0, 9),
    st.integers(0, 9),
    TEXTS,
    st.none() | NUMBERS,
    st.none() | NUMBERS,
    NUMBERS,
    TEXTS,
)


def test_numbers_are_shown_to_the_sixth_place_and_whole_ones_without_a_point() -> None:
    cells = [0.1 + 0.2, 2.9999999999, -0.0, 1e16, 1e-6, 1e-9, 1234.5, 7.0]
    assert [str(cell) for cell in shown(cells)] == ["0.3", "3", "0", "10000000000000000", "1e-06", "0", "1234.5", "7"]


def test_a_text_is_never_a_formula_and_a_negative_number_stays_a_number():
    rows = [
        AutoscalerSample(-1.5, text, 0, 0, 0, "a=b", None, None, None, "") for text in ("=SUM(1)", "+1", "@a", "\tb")
    ]
    cells = list(csv.reader(io.StringIO(lines_of(rows).decode())))
    assert [row[1] for row in cells] == ["'=SUM(1)", "'+1", "'@a", "'\tb"]
    assert {(row[0], row[5]) for row in cells} == {("-1.5", "a=b")}


@given(st.lists(SYNCS, min_size=1, max_size=8))
def test_a_batch_is_what_the_csv_module_writes_row_by_row(rows: list[AutoscalerSample]) -> None:
    assert lines_of(rows).decode() == one_by_one(list(rows))


EVENTS = st.builds(EventRecord, NUMBERS, TEXTS, st.just("Normal"), TEXTS, st.text(max_size=6), TEXTS)


@given(st.lists(EVENTS, min_size=1, max_size=8))
def test_a_batch_of_events_is_one_object_in_each_line(events: list[EventRecord]) -> None:
    """Its keys in their order, the time to the microsecond."""
    lines = [msgspec.json.encode({**event._asdict(), "seconds": round(event.seconds, 6) + 0.0}) for event in events]
    assert event_lines_of(events) == b"".join(line + b"\n" for line in lines)


def test_the_parts_of_waiting_have_cells_of_their_own() -> None:
    """Twenty-four columns in all, of one row and of two."""
    pod = PodRecord("shop/web-1", "w", "n", 0.0, 1.25, None, 2.0, None, "Running", 1, 0, Waiting(metric=0.5))
    for rows in ([pod], [pod, pod._replace(scheduled=None)]):
        assert lines_of(rows).decode() == one_by_one(list(rows))
        assert len(next(csv.reader([lines_of(rows).decode().splitlines()[0]]))) == 24


def test_messages_with_commas_quotes_and_breaks_are_quoted() -> None:
    row = AttemptRecord(1.0, "shop/a", "p", "Error", "", 3, 0, "", '0/3 nodes: 1 "x", 2 more\nand so on')
    assert lines_of([row]).decode() == '1,shop/a,p,Error,,3,0,,"0/3 nodes: 1 ""x"", 2 more\nand so on"\n'
