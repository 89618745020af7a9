"""Demand files as Grafana, Prometheus and spreadsheets save them."""

from __future__ import annotations

import json

import pytest

from stowplan_autoscaling.demand.load.recorded import ReadOptions, read_recording
from stowplan_autoscaling.inputs import InputError

T = 1_772_445_600


def read(folder, content, **options):
    path = folder / "load"
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return read_recording(str(path), ReadOptions(**options))


def levels(recording):
    return [recording.series.at(t) for t in (0, 60, 120)], recording.duration


def table(header, *times, values=(10, 20, 1500), separator=","):
    return header + "\n" + "".join(f"{time}{separator}{value}\n" for time, value in zip(times, values, strict=True))


def series(values=(10, 20, 1500), start=T, **labels):
    return {"metric": labels, "values": [[start + 60 * index, str(value)] for index, value in enumerate(values)]}


def answer(*result, **more):
    return json.dumps({"status": "success", "data": {"resultType": "matrix", "result": result}, **more})


SAME = {
    "semicolons": "time;value\r\n0;10,0\r\n60;20\r\n120;1.500\r\n",
    "grafana": table(
        '\ufeff"Time","sum(rate(http_requests_total[5m]))"', T * 1000, T * 1000 + 60_000, T * 1000 + 120_000
    ),
    "grafana for excel": table('sep=,\r\n"Time","web"', 0, 60, 120).encode("utf-16"),
    "grafana formatted": table("Time,web", 0, 60, 120, values=("10 req/s", "20.0 req/s", "1.50K req/s")),
    "per minute": table("Time,web", 0, 60, 120, values=("600 req/min", "1.2K req/min", "90K req/min")),
    "millicores": table("Time,cpu", 0, 60, 120, values=("10000m", "20", "1500")),
    "millicores in the header": table("Time,cpu (millicores)", 0, 60, 120, values=("10000", "20000", "1500000")),
    "nanocores": table("Time,cpu", 0, 60, 120, values=("1e10n", "2e10 nanocores", "1500 cores")),
    "any names": table("Report,\n\nZeit,Anfragen", "02.03.2026 10:00", "02.03.2026 10:01", "02.03.2026 10:02"),
    "us dates": table("when,n", "3/2/2026 11:59 AM", "3/2/2026 12:00 PM", "3/2/2026 12:01 PM"),
    "day first": table("when,n", "02/03/2026 23:59", "03/03/2026 00:00", "03/03/2026 00:01"),
    "month names": table("when,n", "2 Mar 2026 10:00:00", "2 Mar 2026 10:01:00", "2 Mar 2026 10:02:00"),
    "zones": table("t,n", "2026-03-02 10:00:00 UTC", "2026-03-02T11:01:00+01", "2026-03-02 10:02:00 +0000 UTC"),
    "date and time": table("Date,Time,n", "2026-03-02,23:59:00", "2026-03-03,00:00:00", "2026-03-03,00:01:00"),
    "serial dates": table("time,n", "46024", "46024.0006944444", "46024.0013888889"),
    "nanoseconds": table("_time,_value", T * 10**9, (T + 60) * 10**9, (T + 120) * 10**9),
    "minutes": table("minute,requests", 0, 1, 2),
    "pandas index": table(",time,requests", "0,0", "1,60", "2,120"),
    "newest first": table("time,value", 120, 60, 0, values=(1500, 20, 10)),
    "one pod after another": table("time,pod,value", "0,a", "60,a", "120,b"),
    "prometheus": answer(series(service="web")),
    "prometheus in utf-16": answer(series()).encode("utf-16"),
    "promtool": json.dumps([series()], indent=2),
    "a range in two answers": answer(series((10, 20))) + "\n" + answer(series((20, 1500), start=T + 60)),
}


@pytest.mark.parametrize("form", SAME)
def test_every_form_gives_the_same_series(tmp_path, form):
    assert levels(read(tmp_path, SAME[form])) == ([10, 20, 1500], 180)


SEVERAL = {
    "a row per pod": "t,pod,value\n0,a,4\n0,b,6\n60,a,20\n120,a,500\n120,c,1000\n",
    "grouped by pod": "Series;Time;Value\na;0;4\na;60;20\na;120;500\nb;0;6\nc;120;1000\n",
    "any label": "t,shard,value\n0,1,4\n0,2,6\n60,1,20\n120,1,500\n120,3,1000\n",
    "a column per pod": "Time,a,b,c\n0,4,6,\n60,20,,\n120,500,NaN,1000\n",
    "prometheus": answer(series((4, 20, 500), pod="a"), series((6,), pod="b"), series((1000,), T + 120, pod="c")),
}


@pytest.mark.parametrize("form", SEVERAL)
def test_several_series_are_summed_only_on_request(tmp_path, form):
    with pytest.raises(InputError, match=r"3 (series|columns) .*sum them with `equal: Add`"):
        read(tmp_path, SEVERAL[form])
    assert levels(read(tmp_path, SEVERAL[form], equal="add")) == ([10, 20, 1500], 180)


def test_pods_that_are_scraped_at_different_moments_are_summed(tmp_path):
    text = "t,pod,value\n" + "".join(f"{60 * step + lag},p{lag},10\n" for step in range(5) for lag in range(3))
    with pytest.raises(InputError, match="3 series cover the same times"):
        read(tmp_path, text)
    assert read(tmp_path, text, equal="add").series.integral(2, 242) == 30 * 240


def test_a_missing_value_in_a_sum_gets_a_note(tmp_path):
    assert (
        "4 values are empty or NaN and count as 0" in read(tmp_path, SEVERAL["a column per pod"], equal="add").notes[0]
    )


def test_one_of_several_series_can_be_chosen(tmp_path):
    with pytest.raises(InputError, match=r"3 columns hold values \(a, b, c\): choose one with `valueColumn`"):
        read(tmp_path, SEVERAL["a column per pod"])
    for form, name in (("a column per pod", "a"), ("prometheus", "a"), ("prometheus", 'pod="a"')):
        assert levels(read(tmp_path, SEVERAL[form], value=name)) == ([4, 20, 500], 180)


def test_missing_values_are_filled_with_a_note_and_long_runs_are_gaps(tmp_path):
    recording = read(tmp_path, "t,value\n0,NaN\n60,20\n120,\n180,40\n240,#N/A\n")
    assert ([recording.series.at(t) for t in range(0, 300, 60)], recording.duration) == ([20, 20, 20, 40, 40], 300)
    assert "3 values are empty or NaN" in recording.notes[0]
    with pytest.raises(InputError, match="`gaps: Hold` bridges it"):
        read(tmp_path, "t,value\n0,1\n1,\n2,\n3,\n4,1\n")


def test_a_rate_unit_is_not_applied_twice(tmp_path):
    assert levels(read(tmp_path, SAME["per minute"], per=60))[0] == [10, 20, 1500]
    with pytest.raises(InputError, match="they count per 60 s: set `per: 60s`"):
        read(tmp_path, SAME["per minute"], scale=1 / 60)


@pytest.mark.parametrize(
    ("content", "note"),
    [
        ("t,value\n0,1\n0,2\n", "1 rows were replaced by a later one with the same time, the first in line 2"),
        ("t,value\n0,45%\n", "`percentOf` sets 100%"),
        (SAME["day first"], "read with the day first"),
        (answer(series(), warnings=["partial response"]), 'Prometheus warned: "partial response"'),
    ],
)
def test_what_may_be_misread_gets_a_note(tmp_path, content, note):
    assert any(note in each for each in read(tmp_path, content).notes)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("0,10\n60,20\n", "line 1: the header is missing"),
        ("t;value\n0;1.500\n", "could be 1.5 or 1500, and no other number shows the decimal mark: set `decimalMark`"),
        ("t,value\n0,1 req/s\n1,1 req/min\n", 'line 3: value: "1 req/min": has a different unit'),
        ("t,value\n1.77245E+12,1\n1.77245E+12,2\n", "a spreadsheet has rounded the timestamps"),
        (table("Time,http_requests_total", 0, 60, 120), "is a counter: export its rate()"),
        (answer(series(__name__="http_requests_total")), "is a counter: query its rate()"),
        (answer(), "the query returned no series"),
        (answer(series((1, -1))), 'sample 2: value: "-1": must be a number of at least 0'),
        ('{"status": "error", "error": "parse error"}', 'is a Prometheus error response: "parse error"'),
        ('{"data": {"resultType": "vector", "result": []}}', "instant query: use /api/v1/query_range"),
        ('{"kind": "Pod"}', "is JSON, but not a Prometheus query_range response"),
    ],
)
def test_what_cannot_be_read_names_the_cause(tmp_path, content, message):
    with pytest.raises(InputError) as caught:
        read(tmp_path, content)
    assert message in str(caught.value)
