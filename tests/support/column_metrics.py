"""Serves the samples of the batched HPA to the ordinary one, so that tests can compare the two."""

from collections.abc import Mapping, Sequence

from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.demand.hpa.metrics import MetricsError, PodMetric
from stowplan_autoscaling.demand.hpa.objects import CrossVersionObjectReference
from stowplan_autoscaling.demand.hpa.pod_columns import PodColumns, SampleColumns
from stowplan_scheduler.objects import LabelSelector
from stowplan_scheduler.selectors import LabelQuery


class ColumnMetrics:
    """A MetricsClient that reads the samples of one resource from columns, pod by pod.

    What `batch` leaves to the ordinary way of computing gets the same samples through it.
    """

    def __init__(self, columns: PodColumns, samples: SampleColumns, pods: Sequence[ClusterPod] | None = None) -> None:
        """`pods`: all pods, to find those of a selector."""
        self._columns = columns
        self._samples = samples
        self._pods = pods if pods is not None else ()

    def resource(
        self, resource: str, namespace: str, selector: LabelQuery, container: str | None, now: int
    ) -> tuple[Mapping[str, PodMetric], int]:
        """See MetricsClient."""
        if resource != self._columns.resource or container is not None:
            raise MetricsError.unavailable("resource", f"no samples of {resource}")
        samples, rows = self._samples, self._columns.rows
        found: dict[str, PodMetric] = {}
        for pod in self._pods:
            row = rows.get(pod.key)
            of_workload = pod.metadata.namespace == namespace and selector.matches(pod.metadata.labels)
            if row is not None and of_workload and samples.present[row]:
                found[pod.metadata.name] = PodMetric(
                    int(samples.timestamp[row]), int(samples.window[row]), int(samples.value[row])
                )
        if not found:
            raise MetricsError.nothing("resource")
        return found, next(iter(found.values())).timestamp

    def pods(
        self, metric: str, namespace: str, selector: LabelQuery, metric_selector: LabelSelector | None, now: int
    ) -> tuple[Mapping[str, PodMetric], int]:
        """See MetricsClient."""
        raise MetricsError.unavailable("custom", f"no samples of {metric}")

    def object(
        self,
        metric: str,
        namespace: str,
        object_ref: CrossVersionObjectReference,
        metric_selector: LabelSelector | None,
        now: int,
    ) -> tuple[int, int]:
        """See MetricsClient."""
        raise MetricsError.unavailable("custom", f"no samples of {metric}")

    def external(
        self, metric: str, namespace: str, selector: LabelSelector | None, now: int
    ) -> tuple[Sequence[int], int]:
        """See MetricsClient."""
        raise MetricsError.unavailable("external", f"no samples of {metric}")
