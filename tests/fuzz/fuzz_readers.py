"""Fuzzes the readers and parsers of user input: each returns a result or its own error, within a time limit.

Run with `make fuzz`; EXAMPLES sets the number of inputs per target. The file name keeps it out of the test suite.
"""

from __future__ import annotations

import json
import os
from contextlib import suppress
from io import BytesIO
from itertools import product

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from stowplan_autoscaling.demand.hpa.selector_text import parse_selector
from stowplan_autoscaling.demand.load.recorded import ReadOptions, read_recording
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import parse_schedule
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.load import load_cluster
from stowplan_autoscaling.inputs.prices.catalog_csv import read_csv_catalog
from stowplan_autoscaling.inputs.prices.reader import read_price_book
from stowplan_autoscaling.inputs.scheduler_files import configuration_text
from stowplan_operator.resources.profile_files import read_documents
from stowplan_scheduler.config import ConfigurationError, load_configuration_text
from stowplan_scheduler.config.gotext import parse_duration
from stowplan_scheduler.quantity import QuantityError, parse_quantity, quantity_text
from stowplan_scheduler.selectors import SelectorError

pytestmark = pytest.mark.timeout(3600)
fuzz = settings(
    max_examples=int(os.environ.get("EXAMPLES", "2000")),
    deadline=5000,
    derandomize=False,
    suppress_health_check=list(HealthCheck),
)

SYNTAX = [*"{}[]:,;\"'#&*!|>-+.%$/\\=()@ \t\r\n\0", "---\n", "<<: ", "&a ", "*a", "!!int ", "\\u0000", "\\ud800", "{{ "]
NUMBERS = ["0", "-1", "1,5", "1.234", "1e400", "1e308", "1E+15", "0x", "NaN", "9" * 20, "9" * 5000, "\u0663", "\u00b2"]
WORDS = [
    "null",
    "true",
    "[]",
    "{}",
    "€",
    " K",
    "/min",
    "Gi",
    "Total",
    "sep=",
    "0001-01-01",
    "9999-12-31",
    "1/2/26",
    "+99",
]
PIECES = [each.encode() for each in (*SYNTAX, *NUMBERS, *WORDS)] + [b"\xff", b"\xff\xfe", b"\x1f\x8b"]


@st.composite
def damaged(draw, *samples):
    """A valid sample with a few stretches replaced: random bytes alone rarely get past the first line."""
    data = draw(st.sampled_from(samples)).encode()
    for _ in range(draw(st.integers(1, 4))):
        start = draw(st.integers(0, len(data)))
        end = start + draw(st.sampled_from([0, 0, 1, 1, 2, 4, 10, 40]))
        again = data[start:end] * 2
        data = data[:start] + draw(st.sampled_from([*PIECES, b"", again]) | st.binary(max_size=3)) + data[end:]
    return data


def damaged_text(*samples):
    return damaged(*samples).map(lambda data: data.decode(errors="ignore"))


NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}, "status": {"capacity": {"cpu": 2, "pods": "9"}}}
POD = "kind: Pod\nmetadata: &m {name: p}\nspec:\n  containers:\n  - {<<: *m, resources: {requests: {cpu: 0.5}}}\n"
CLUSTERS = (
    f"---\n{json.dumps(NODE)}\n---\n{POD}",
    json.dumps({"kind": "NodeList", "items": [NODE]}) + '\n==== START logs for container a\n{"kind": "List"}',
    json.dumps([NODE]) + json.dumps({"kind": "Namespace", "metadata": {"name": "a"}}),
    "sn,cpu_milli,memory_mib,gpu,model\nn,1000,1024,1,T4\n",
)
CONFIGURATION = (
    "apiVersion: kubescheduler.config.k8s.io/v1beta3\nkind: KubeSchedulerConfiguration\nprofiles:\n"
    "- plugins: {score: {enabled: [{name: SelectorSpread, weight: 1}]}}\n  pluginConfig: [{name: a, args: {}}]\n"
)
CONFIGURATIONS = (
    CONFIGURATION,
    CONFIGURATION.replace("v1beta3", "v1") + "leaderElection: {leaseDuration: 15s}\n",
    json.dumps({"kind": "ConfigMap", "data": {"config.yaml": CONFIGURATION}}),
    '{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "parallelism": 16}',
)
DEMAND = (
    "time,value\n0,1\n60,2\n120,3\n",
    "Report\nDate;Time;pod;n (req/s)\n1/2/2026;10:00 AM;a;1,5\n1/2/2026;10:00 AM;b;2 K\n",
    "Time,a,b\n2026-01-01T00:00:00+01:00,1,\n2026-01-01T00:01:00Z,2,3\n",
    "minute,n\n46024.1,1\n46024.2,2\n",
    "TIMESTAMP,ContextTokens,GeneratedTokens\n0.5,1,2\n1,3,4\n",
    '{"data": {"result": [{"metric": {"a": "b"}, "values": [[1, "1"], [2, "2"]]}, {"values": [[2, "3"]]}]}}',
)
PRICES = (
    "type,price,discount,currency,committed\nm,$0.5 hourly,10%,USD,2\n",
    "name;vcpus;memory_mib;gpus;On Demand\nm5.large;2;8 GiB;1;0,096\n",
)
OPTIONS = [ReadOptions(equal=equal, gaps=gaps) for equal, gaps in product(("last", "add"), ("refuse", "hold"))]


@fuzz
@given(damaged(POD, CONFIGURATION, "a: [1, 0x1F, .inf, !!float 1, {1.5: x}]\n? b\n: |\n  c\n") | st.binary())
def test_yaml(data):
    with suppress(InputError):
        list(read_yaml(data, "in"))


@fuzz
@given(damaged(*CLUSTERS))
def test_manifests_dumps_and_openb_lists(data):
    with suppress(InputError):
        load_cluster(["-"], stdin=BytesIO(data))


@fuzz
@given(damaged_text(*CONFIGURATIONS))
def test_scheduler_configurations(text):
    with suppress(InputError, ConfigurationError):
        load_configuration_text(configuration_text(text, "in")[0])
    with suppress(InputError):
        read_documents(text, "in")


@fuzz
@given(damaged(*DEMAND), st.sampled_from(OPTIONS))
def test_demand(data, options):
    with suppress(InputError):
        assert 0 <= read_recording("-", options, stdin=BytesIO(data)).series.at(0) < float("inf")


@fuzz
@given(damaged(*PRICES))
def test_price_books_and_catalogs(data):
    with suppress(InputError):
        assert all(0 <= row.net < float("inf") for row in read_price_book(BytesIO(data), "in").rows.values())
    with suppress(InputError):
        read_csv_catalog(data, "in")


@fuzz
@given(damaged_text("1.5Gi", "-100m", "1e3", ".5") | st.floats())
def test_quantities(text):
    with suppress(QuantityError):
        nanos = parse_quantity(text)
        assert abs(nanos) > 10**40 or parse_quantity(quantity_text(nanos)) == nanos


@fuzz
@given(damaged_text("1h30m", "-.5s", "1µs"))
def test_durations(text):
    try:
        assert abs(parse_duration(text)) <= 2**63
    except ValueError as error:
        assert str(error).startswith("time: ")  # noqa: PT017 - either outcome is right


@fuzz
@given(damaged_text("a=b,c!=d", "a in (b, c),!d", "x.io/a notin (b),c>1"))
def test_selectors(text):
    with suppress(SelectorError):
        parse_selector(text)


@fuzz
@given(damaged_text("*/5 1-3,7 * jan-mar mon", "TZ=Europe/Rome 0 2 31 2 ?", "@every 1h30m", "@daily"))
def test_cron_schedules(text):
    with suppress(ScheduleError):
        now = 1_772_445_600 * 10**9
        following = parse_schedule(text).next(now)
        assert following is None or following > now
