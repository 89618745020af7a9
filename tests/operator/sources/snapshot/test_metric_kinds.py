"""Rates of arrival are told from backlogs and latencies, also once a snapshot has dropped queries and names."""

import pytest

from stowplan_autoscaling.inputs.scaler_metrics import METRIC_KIND, scaler_metrics
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.queues import scaled_object
from support.recorded_cluster import hpa


def is_arrival_rate(scaler):
    scaler["metadata"]["uid"] = "1"
    (metric,) = scaler_metrics(redact(Anonymizer().object(redact(scaler))))
    return metric.is_arrival_rate


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ('sum(rate(http_requests_total{path="/pending"}[2m])) / 60', True),
        ("sum by (queue) (irate(http_server_requests_seconds_count[1m]))", True),
        ("rate(rabbitmq_queue_messages_published_total[1m])", True),
        ("histogram_quantile(0.9, rate(http_request_duration_seconds_bucket[1m]))", False),
        ('rate(http_requests_total{code="500"}[1m]) / rate(http_requests_total[1m])', False),
        ('sum(rate(http_requests_total{code=~"5.."}[1m]))', False),
        ("avg(rate(http_requests_total[1m]))", False),
        ("avg without (pod) (rate(http_requests_total[1m]))", False),
        ("AVG\n  (rate(http_requests_total[1m]))", False),
        ("topk(1, sum by (pod) (rate(http_requests_total[1m])))", False),
        ("sum without (pod) (rate(http_requests_total[1m]))", True),
        ("sum(vllm:num_requests_waiting)", False),
        ("sum(rate(apiserver_flowcontrol_rejected_requests_total[1m]))", False),
        ("sum(rate(requests_total[1m])) + sum(queue_size)", False),
        ("sum(http_requests_in_progress_total)", False),
        ("sum(aws_applicationelb_request_count_per_target_sum)", False),
        ("rate(jobs_processed_total[1m])", False),
    ],
)
def test_a_query_is_a_rate_of_arrival_only_if_it_plainly_says_so(query, expected):
    assert is_arrival_rate(scaled_object("web", {"type": "prometheus", "metadata": {"query": query}})) == expected


@pytest.mark.parametrize(
    ("name", "stated", "expected"),
    [
        ("packets-per-second", "", True),
        ("loadbalancing.googleapis.com|https|request_count", "", True),
        ("request_queue_count", "", False),
        ("RequestCount", "", True),
        ("RequestCountPerTarget", "", False),
        ("orders", "", False),
        ("orders", "arrivals", True),
        ("orders", "latency, orders=arrivals", True),
        ("requests_per_second", "0=backlog", False),
    ],
)
def test_an_annotation_overrides_what_the_name_of_a_metric_says(name, stated, expected):
    scaler = hpa("web", metrics=[{"type": "External", "external": {"metric": {"name": name}}}])
    scaler["metadata"]["annotations"] = {METRIC_KIND: stated}
    assert is_arrival_rate(scaler) == expected
