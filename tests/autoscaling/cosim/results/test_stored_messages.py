"""The messages in the results of an earlier release are cut when they are read."""

import msgspec
import pytest

from stowplan_autoscaling.cosim.results.quotes import MESSAGES_FILE, ClusterMessage, Topic, read_messages
from stowplan_autoscaling.cosim.results.report import ClusterQuote

CUT = "Liveness probe failed: command timed out: timed out after 1s"


@pytest.mark.parametrize(
    ("reason", "stored", "read"),
    [
        ("Unhealthy", 'Liveness probe failed: command timed out: "redis-cli -a made-up" timed out after 1s', CUT),
        ("Unhealthy", CUT, CUT),
        ("Unhealthy", "", ""),
        ("FailedMount", "mount failed: -o pass=made-up", "mount failed"),
        ("FailedMount", 'secret "db" not found', 'secret "db" not found'),
    ],
)
def test_only_the_listed_phrases_of_a_probe_are_read(tmp_path, reason, stored, read):
    quote = ClusterQuote(reason=reason, text=stored)
    message = ClusterMessage(about=("Pod shop/web-0",), topic=Topic.CONTAINERS, quote=quote)
    (tmp_path / "data").mkdir()
    (tmp_path / MESSAGES_FILE).write_bytes(msgspec.json.encode([message]))
    assert [found.quote.text for found in read_messages(str(tmp_path / "simulation.yaml"))] == [read]
