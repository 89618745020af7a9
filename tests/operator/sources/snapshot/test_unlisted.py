"""A kind that the API server fails to list."""

import json
from io import BytesIO

import pytest

from stowplan_autoscaling.cosim.loading.schema.cluster_settings import ClusterSettings
from stowplan_autoscaling.inputs.spec.gaps import NODES, Notices, applies
from stowplan_operator.api.call import reply_of
from stowplan_operator.sources.snapshot.listing import Lister, SnapshotError
from stowplan_operator.sources.snapshot.writing import stream_snapshot

MESSAGE = 'conversion webhook failed: service "acme-webhook" not found'


@pytest.fixture
def snapshot(monkeypatch):
    """Return a function that takes a snapshot of an empty cluster in which the paths with some part fail."""
    monkeypatch.setattr("time.sleep", lambda _: None)
    monkeypatch.setattr(Lister, "__init__", lambda self, _: setattr(self, "_deadline", None))
    monkeypatch.setattr(Lister, "close", lambda _: None)

    def take(failing, status=500, message=MESSAGE, **options):
        failure = reply_of(status, json.dumps({"kind": "Status", "message": message}).encode())
        monkeypatch.setattr(
            Lister, "_request", lambda _, path: failure if failing in path else reply_of(200, b'{"kind":"List"}')
        )
        out, settings, notices = BytesIO(), ClusterSettings(), Notices()
        result = stream_snapshot(None, out, **options)
        settings.take(json.loads(out.getvalue())["items"][-1], "ConfigMap", "v1")
        settings.report(notices)
        return result.warnings, notices.gaps

    return take


@pytest.mark.parametrize(
    ("resource", "status", "blocks"),
    [("machinepools", 500, False), ("csinodes", 405, False), ("scaledobjects", 429, True), ("limitranges", 503, True)],
)
def test_it_is_a_gap_that_quotes_the_server_and_blocks_if_it_could_hide_harm(snapshot, resource, status, blocks):
    (warning,), (gap,) = snapshot(f"/{resource}?", status)
    assert all(resource in text and f"HTTP {status}: {MESSAGE}" in text for text in (warning, gap.reason))
    assert applies(gap, NODES) == blocks


def test_the_url_of_a_webhook_is_masked(snapshot):
    _, (gap,) = snapshot("/machinepools?", message='Post "https://hook.example/hunter2": EOF')
    assert 'Post "https://***": EOF' in gap.reason


def test_another_version_of_the_kind_is_read_if_that_needs_no_conversion(snapshot):
    assert snapshot("/v1beta2/machinepools?") == ([], [])


@pytest.mark.parametrize("resource", ["pods", "nodes"])
def test_without_pods_or_nodes_there_is_no_snapshot(snapshot, resource):
    with pytest.raises(SnapshotError, match=f"listing {resource}: HTTP 500: {MESSAGE}"):
        snapshot(f"/{resource}?")


def test_an_anonymized_snapshot_has_the_gap_without_the_names_in_the_message(snapshot):
    _, (gap,) = snapshot("/machinepools?", anonymize=True)
    assert "machinepools" in gap.reason
    assert "acme" not in gap.reason
