"""The CSV reader: a file as people and tools save it gives the same table as the clean file."""

from __future__ import annotations

from io import BytesIO

import pytest

from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.formats.amounts import Amount, in_bytes, parse_amount
from stowplan_autoscaling.inputs.formats.sources import Progress, open_source
from stowplan_autoscaling.inputs.formats.table import read_table

CLEAN = "name,size\na,1200.5\nb,20\n"


def table(data, **options):
    data = data.encode() if isinstance(data, str) else data
    return read_table(BytesIO(data), "in.csv", ("name", "size"), example="name,size", **options)


def content(data, **options):
    found = table(data, **options)
    name, size = found.column("name"), found.column("size")
    return {found.text(row, name): found.amount(row, size).value for row in found.rows}


SAME = {
    "clean": CLEAN,
    "crlf": CLEAN.replace("\n", "\r\n"),
    "cr": CLEAN.replace("\n", "\r"),
    "bom": CLEAN.encode("utf-8-sig"),
    "utf-16": CLEAN.replace(",", "\t").encode("utf-16"),
    "utf-32": CLEAN.encode("utf-32"),
    "windows-1252": "Größen;\nname;size\na;1\xa0200,5 €\nb;20 €\n".encode("cp1252"),
    "semicolons": CLEAN.replace(",", ";"),
    "pipes": CLEAN.replace(",", "|"),
    "sep line": "sep=^\n" + CLEAN.replace(",", "^"),
    "decimal comma": "name;size\na;1200,5\nb;20,0\n",
    "quoted decimal comma": 'name,size\na,"1.200,5"\nb,20\n',
    "thousands": 'name, size\na, "1,200.5"\nb, 20\n',
    "title": "Sizes, by name\n\nExported,2026-01-01\n" + CLEAN,
    "title with semicolons": "Sizes, by name\nname;size\na;1200,5\nb;20,0\n",
    "comments": "# name,size\n" + CLEAN + "# the end\n",
    "commented header": "# " + CLEAN,
    "code fence": f"```csv\n{CLEAN}```\n",
    "blank rows": "\nname,size\n,\na,1200.5\n  \nb,20\n,\n\n",
    "trailing separators": "name,size\na,1200.5,\nb,20,,\n",
    "trailing separator in the header": "name,size,\na,1200.5\nb,20\n",
    "units row": "name,size\n,GiB\na,1200.5\nb,20\n",
    "totals row": CLEAN + "Total,1220.5\n",
    "appended exports": "name,size\na,1200.5\nname,size\nb,20\n",
    "other spelling": " SIZE (GiB) ,Name\n1.2005e3,a\n\uff12\uff10,b\n",
}


@pytest.mark.parametrize("form", SAME)
def test_every_form_gives_the_same_table(form):
    assert content(SAME[form]) == {"a": 1200.5, "b": 20}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "cp1252", "utf-16", "utf-16-be", "utf-32-le"])
def test_a_file_has_the_same_names_in_each_encoding(encoding):
    given = BytesIO("name,size\ncafé,1 €\n".encode(encoding))
    with open_source("-", max_bytes=None, stdin=given, progress=Progress(None, 0)) as opened:
        assert content(opened.stream.read()) == {"café": 1}


def test_skipped_rows_are_reported_and_lines_count_from_the_top():
    found = table("sep=,\r\nReport\r\n" + CLEAN + "Total,1220.5\n")
    assert [row.line for row in found.rows] == [4, 5]
    assert found.notes == [
        "in.csv: the header is in line 3; 1 rows above it were skipped",
        "in.csv: line 6 is a totals row and was skipped",
    ]


def test_a_header_without_known_names_is_the_row_above_the_numbers():
    assert table("Report,\nGroup,Values\nwhen,web\n0,1\n").header.cells == ["when", "web"]


@pytest.mark.parametrize(("text", "mark", "value"), [("1.234", ",", 1234), ("1.234", ".", 1.234), ("1,234", ".", 1234)])
def test_an_ambiguous_number_needs_the_setting(text, mark, value):
    data = f"name;size\na;{text}\n"
    with pytest.raises(InputError, match=r"line 2: size: .* could be 1.234 or 1234, .*: set decimalMark to Point or"):
        content(data, setting="decimalMark")
    assert content(data, decimal=mark) == {"a": value}


def test_other_numbers_show_the_decimal_mark():
    assert content("name;size\na;1.234\nb;0,5\n") == {"a": 1234, "b": 0.5}
    assert content("name;size;share\na;1.234;0.5\n") == {"a": 1.234}
    assert content("name,size\na,1.234\n") == {"a": 1.234}


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ("name;size\na;0,5\nb;0.5\n", 'line 3: size: "0.5": must be a number with a decimal comma, like the others'),
        ("name,size\na,1,5\n", "line 2: has 3 columns, the header has 2: put numbers and text that contain a comma"),
        ("name,size\na,about 5\n", 'line 2: size: "about 5": must be a number'),
        ("name,size\na,1-2\n", 'line 2: size: "1-2": must be a number'),
        ("name,size,Size\n", 'line 1: two columns are called "size"'),
        (b"PK\x03\x04...", "is a spreadsheet or a zip archive: export the sheet as CSV"),
        (" \n,\n", "the file is empty: a header such as name,size"),
    ],
)
def test_what_cannot_be_read_names_the_cause(data, message):
    with pytest.raises(InputError) as caught:
        content(data)
    assert f"in.csv: {message}" in str(caught.value)


@pytest.mark.parametrize("cell", ["", "NaN", "n/a", "#DIV/0!", "-", "unavailable"])
def test_a_missing_value_is_none(cell):
    found = table(f"size,name\n{cell},a\n")
    assert found.amount(found.rows[0], 0) is None


@pytest.mark.parametrize(
    ("text", "amount"),
    [
        ("$0.0960 hourly", Amount(0.096, "hourly", "$")),
        ("-$5", Amount(-5, "", "$")),
        ("12 EUR/h", Amount(12, "/h", "EUR")),
        ("1'234.5 CHF", Amount(1234.5, "", "CHF")),
        ("2 vCPUs", Amount(2, "vCPUs")),
        ("15%", Amount(15, "%")),
    ],
)
def test_units_and_currencies_are_kept(text, amount):
    assert parse_amount(text) == amount


def test_a_size_takes_its_unit_from_the_cell_then_the_header_then_the_caller():
    found = table("name,size (GiB),other\na,1 MiB,1\nb,2,1\n")
    sizes = [in_bytes(found.amount(row, column), "kB") for row in found.rows for column in (1, 2)]
    assert sizes == [2**20, 1000, 2**31, 1000]


@pytest.mark.parametrize(("header", "currency"), [("size €", "EUR"), ("£ size", "GBP"), ("size", "")])
def test_a_currency_sign_in_a_header_needs_no_brackets(header, currency):
    found = table(f"name,{header}\na,2\n")
    assert found.amount(found.rows[0], found.column("size")).currency == currency
