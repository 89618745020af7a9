"""This module has each signal's PromQL. A query covers the whole cluster, unless it takes a pattern of names.

Series are reduced with `max by` before any sum: a container may be scraped by two jobs, and kube-state-metrics may run
twice. No job name and no recording rule is assumed.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final

from stowplan_autoscaling.inputs.ecosystem.clouds import notice_taints
from stowplan_autoscaling.inputs.gpus import SPELLED_GPUS
from stowplan_autoscaling.inputs.keys import CONVERTED
from stowplan_autoscaling.inputs.spelled import LABEL_PREFIX, spelled_label
from stowplan_autoscaling.questions.fitting.history import Signal
from stowplan_autoscaling.questions.fitting.jobs.pod_traits import EVICTION_ANNOTATIONS
from stowplan_autoscaling.questions.fitting.pod_names import STEMS, UNOWNED
from stowplan_autoscaling.questions.fitting.usage.startups import LONGEST
from stowplan_autoscaling.supply.pools import ON_DEMAND, SPOT, SPOT_LABELS

from .dialects import in_either_case
from .names import covering

CPU: Final = "container_cpu_usage_seconds_total"
HELD_PARTS: Final = ("amounts", "pods")
_MEMORY: Final = "container_memory_working_set_bytes"
_PERIODS: Final = "container_cpu_cfs_periods_total"
_THROTTLED: Final = "container_cpu_cfs_throttled_periods_total"
_ORDINARY: Final = "kube_pod_container"
_INIT: Final = "kube_pod_init_container"
"""kube-state-metrics reports native sidecars under this prefix, with the other init containers."""
_OVERHEAD: Final = {"cpu": "kube_pod_overhead_cpu_cores", "memory": "kube_pod_overhead_memory_bytes"}
_RESTARTS: Final = "status_restarts_total"
_REASON: Final = "status_last_terminated_reason"
_CONTAINER: Final = "namespace, pod, container"
_MEMORY_PEAKS: Final = {
    "rss": "container_memory_rss",
    "cache": "container_memory_cache",
    "mark": "container_memory_max_usage_bytes",
}
_REQUEST_COUNTERS: Final = (
    ("istio_requests_total", 'reporter="destination"'),
    ("request_total", 'direction="inbound"'),  # Linkerd
    ("http_server_request_duration_seconds_count",),  # OpenTelemetry
    ("http_server_duration_milliseconds_count",),  # OpenTelemetry, before its HTTP conventions were stable
    ("http_server_requests_seconds_count",),  # Micrometer
    ("grpc_server_handled_total",),
    ("http_requests_total",),
    ("http_request_duration_seconds_count",),
)
_JITTER_SAMPLES: Final = 60
_NAMESPACE_PATTERN: Final = 150
"""The pattern for namespaces has at most this many characters, since one query repeats it up to ten times."""
_CONTAINERS: Final = ('container!=""', 'container!="POD"')
_OWNER: Final = "namespace, owner_kind, owner_name"
_OWNED: Final = 'owner_kind!~"<none>|"'
_NOT_JOBS: Final = 'owner_kind!~"Job|<none>|"'
_LONG_RUNNING: Final = "(?i)replicaset|statefulset|daemonset|replicationcontroller|node"
_ONE_OFF: Final = f'owner_kind!~"{_LONG_RUNNING}"'
_TAINTS: Final = (
    "node.kubernetes.io/(unreachable|unschedulable)|karpenter.sh/disrupt(ed|ion)|ToBeDeletedByClusterAutoscaler|"
    + "|".join(notice_taints())
)
_POD_SPEC: Final = ("kube_pod_info", "kube_pod_tolerations", "kube_pod_scheduler", "kube_pod_nodeselectors")
"""Default values of these series are not read, so the history must say whether the series exist."""
_REPLICAS: Final = (
    ("deployment", "kube_deployment_spec_replicas", "kube_deployment_status_replicas_ready"),
    ("statefulset", "kube_statefulset_replicas", "kube_statefulset_status_replicas_ready"),
    ("replicaset", "kube_replicaset_spec_replicas", "kube_replicaset_status_ready_replicas"),
)
_STAND_INS: Final = {"kube_deployment_status_replicas_ready": "kube_deployment_status_replicas_available"}
"""Grafana Cloud's default allow-list has only the second series of each pair."""
_HPA: Final = "namespace, horizontalpodautoscaler"
_CLAIMS: Final = "operator_nodeclaim_status_condition_transition_seconds"
_TYPES: Final = "karpenter_cloudprovider_instance_type"


def _union(label: str, queries: Mapping[str, str]) -> str:
    """Return several queries as one. `label` tells their series apart."""
    return " or ".join(f'label_replace({query}, "{label}", "{name}", "", "")' for name, query in queries.items())


def _with_init_containers(query_of: Callable[[str], str]) -> str:
    """Return a query about all containers. `query_of` gets the prefix of their series."""
    return f"(({query_of(_ORDINARY)}) or ({query_of(_INIT)}))"


def _over_steps(query: str, step: int, span: int) -> str:
    """Return the sum of a query at the multiples of `step` in a span."""
    # A range that is a second shorter has the same steps, whether or not the store includes its start.
    return f"sum_over_time(({query})[{span - 1}s:{step}s])"


def _owned_by_name(by_pod: str) -> str:
    """Add owner labels with the stem of each pod's name, which fitting looks up in the snapshot."""
    for pattern in STEMS:
        by_pod = f'label_replace({by_pod}, "owner_name", "$1", "pod", "{pattern}")'
    return f'label_replace({by_pod}, "owner_kind", "{UNOWNED}", "", "")'


class Queries:
    """This class builds the queries for one cluster, which `labels` select in a shared store. Durations are seconds."""

    def __init__(
        self,
        labels: Mapping[str, str],
        request_metric: str = "",
        *,
        has_owners: bool = True,
        namespaces: Sequence[str] = (),
        is_exported: bool = False,
        state_window: int = 0,
    ) -> None:
        """`state_window` is the shortest range that holds a scrape of kube-state-metrics."""
        self.has_owners, self._state_window = has_owners, state_window
        self._request_counters = ((request_metric,), *_REQUEST_COUNTERS) if request_metric else _REQUEST_COUNTERS
        # PromQL strings are Go's, and JSON's escapes are a subset of those.
        self._matchers = [f"{name}={json.dumps(value, ensure_ascii=False)}" for name, value in labels.items()]
        pattern = json.dumps(covering(namespaces, _NAMESPACE_PATTERN))
        self._narrowing, self._is_exported = [f"namespace=~{pattern}"] if namespaces else [], is_exported
        self._labels, self._request_metric = labels, request_metric

    def within(self, namespaces: Sequence[str], *, is_exported: bool) -> Queries:
        """Return the queries about at least some namespaces, or about all. For `is_exported`, see `dialects`."""
        return Queries(
            self._labels, self._request_metric, has_owners=self.has_owners, namespaces=namespaces,
            is_exported=is_exported, state_window=self._state_window,
        )  # fmt: skip

    def series(self, name: str, *matchers: str) -> str:
        """Return a series selector with these matchers and the cluster's."""
        every = [*map(in_either_case, matchers), *self._matchers]
        if not (self._is_exported and name.startswith("kube_")):
            every += self._narrowing
        return f"{name}{{{','.join(every)}}}" if every else name

    @property
    def labels(self) -> Mapping[str, str]:
        """Return the labels that select one of several clusters."""
        return self._labels

    def samples_per_series(self, window: int) -> str:
        """Return the query for the number of samples that a typical CPU counter has in a window.

        Containers that ran at both ends of the window are preferred, since a short job would look like rare scrapes.
        """
        series, edge = self.series(CPU, *_CONTAINERS), max(window // 10, 1)
        samples = f"count_over_time({series}[{window}s])"
        at_start = f"count_over_time({series}[{edge}s] offset {window - edge}s)"
        at_end = f"count_over_time({series}[{edge}s])"
        return f"quantile(0.75, {samples} and {at_start} and {at_end}) or quantile(0.75, {samples})"

    def state_samples(self, window: int) -> str:
        """Return the query for the number of scrapes of kube-state-metrics in a window."""
        return " or ".join(
            f"max(count_over_time({self.series(name)}[{window}s]))"
            for name in ("kube_node_info", "kube_deployment_spec_replicas")
        )

    def _recent(self, selector: str, window: int, how: str = "max") -> str:
        """Return the query for a gauge's extreme in a window, which is widened to hold a scrape of every exporter."""
        return f"{how}_over_time({selector}[{max(window, self._state_window)}s])"

    def has(self, name: str, window: int, *matchers: str) -> str:
        """Return a query whose result is empty unless the series exists."""
        return f"count({self._recent(self.series(name, *matchers), window)})"

    def has_exported_labels(self, window: int) -> str:
        """Return a query whose result is empty unless kube-state-metrics is scraped without honor_labels."""
        if self.has_owners:
            return self.has("kube_pod_owner", window, 'exported_pod!=""')
        return self.has("kube_deployment_spec_replicas", window, 'exported_namespace!=""')

    def _owned(self, by_pod: str, window: int, kinds: str = _NOT_JOBS) -> str:
        """Add the labels of each pod's controller. An adopted pod has two for a while, and one of them is taken."""
        if not self.has_owners:
            return _owned_by_name(by_pod)
        owners = self.series("kube_pod_owner", kinds, 'owner_is_controller!="false"')
        one = f"topk by (namespace, pod) (1, max by ({_OWNER}, pod) ({self._recent(owners, window)}))"
        return f"({by_pod}) * on (namespace, pod) group_left (owner_kind, owner_name) {one}"

    def _containers(self, function: str, name: str, window: int, by: str = "namespace, pod, container") -> str:
        return f"max by ({by}) ({function}({self.series(name, *_CONTAINERS)}[{window}s]))"

    def _current(self, name: str, window: int, *matchers: str) -> str:
        """Return the query for a gauge that ends with its last sample, even without staleness markers."""
        return f"({self.series(name, *matchers)} and {self._recent(self.series(name, *matchers), window)})"

    def _lowest_limits(self, by: str, resources: str, span: int) -> str:
        def limits(prefix: str) -> str:
            return f"min_over_time({self.series(f'{prefix}_resource_limits', resources)}[{span}s])"

        return f"min by ({by}) {_with_init_containers(limits)}"

    def _requests(self, window: int, resources: str = "cpu|memory") -> str:
        """Return the query for the requests of containers and of the init containers that keep running."""
        ordinary, init = (
            self._current(f"{prefix}_resource_requests", window, f'resource=~"{resources}"')
            for prefix in (_ORDINARY, _INIT)
        )
        return self._of_running_containers(ordinary, init)

    def _of_running_containers(self, ordinary: str, init: str) -> str:
        """Return the query for the amounts of ordinary containers, and of those init containers that are sidecars."""
        running, run_once = self.series(CPU, *_CONTAINERS), self.series(f"{_INIT}_info", 'restart_policy!="Always"')
        sidecars = f"({init} and on ({_CONTAINER}) {running}) unless on ({_CONTAINER}) {run_once}"
        return f"max by ({_CONTAINER}, resource) ({ordinary} or ({sidecars}))"

    def _seen(self, how: str, by: str, selector: str, span: int) -> str:
        """Return the Unix time of the first (`how` is min) or last (max) sample in a span."""
        return f"{how}_over_time(({how} by ({by}) (timestamp({selector})))[{span}s:30s])"

    def _pod_cores(self, window: int) -> str:
        return f"sum by (namespace, pod) ({self._containers('rate', CPU, window)})"

    def _cpu_of(self, label: str, pattern: str) -> str:
        return self.series(CPU, *_CONTAINERS, f'{label}=~"{pattern}"')

    def counters_of(self, pods: str, span: int) -> str:
        """Return the query for the raw CPU samples of the pods that a pattern matches."""
        return f"{self._cpu_of('pod', pods)}[{span}s]"

    def cores_of(self, pods: str, window: int) -> str:
        """Return the query for the CPU use of each pod that a pattern matches."""
        return f"sum by (namespace, pod) (max by (namespace, pod, container) (rate({self.counters_of(pods, window)})))"

    def one_off_names(self, span: int) -> str:
        """Return the query for the names of the one-off pods."""
        return f"max by (pod) (max_over_time({self.series('kube_pod_owner', _ONE_OFF)}[{span}s]))"

    def first(self, window: int) -> dict[Signal, str]:
        """Return the queries that are asked once, at the start of the history."""
        bound = self.series("kube_pod_info", 'node!=""')
        seen = f"max by (namespace, pod, node) (timestamp({bound}))"
        return {Signal.FIRST_PODS: self._owned(seen, window, 'owner_kind="ReplicaSet"')}

    def _worst_pods(self, window: int, step: int) -> dict[Signal, str]:
        """Return the queries about how pods differ. The server aggregates the pods, so replies have no pod label."""

        def by_container(how: str, each: str, kinds: str = _NOT_JOBS) -> str:
            return f"{how} by ({_OWNER}, container) ({self._owned(each, step + 300, kinds)})"

        def memory(how: str, function: str) -> str:
            return by_container(how, self._containers(function, _MEMORY, step))

        def kills_of(prefix: str) -> str:
            one, restarts = "(namespace, pod, uid, container)", self.series(f"{prefix}_{_RESTARTS}")
            last, least = (f"{how} by {one} ({how}_over_time({restarts}[{step}s]))" for how in ("max", "min"))
            reason = self.series(f"{prefix}_{_REASON}", 'reason="OOMKilled"')
            more = f"({last} - (max by {one} ({restarts} offset {step}s) or {least})) > 0"
            return f"({more}) and on {one} max_over_time({reason}[{step}s])"

        kills = _with_init_containers(kills_of)
        throttled, periods = (self._containers("rate", each, step) for each in (_THROTTLED, _PERIODS))
        return {
            Signal.MEAN_MEMORY: f"{memory('sum', 'sum_over_time')} / {memory('sum', 'count_over_time')}",
            Signal.LARGEST_MEMORY: memory("max", "max_over_time"),
            Signal.BUSIEST_CPU: f"max by ({_OWNER}) ({self._owned(self._pod_cores(window), window + 300)})",
            Signal.OOM_KILLS: by_container("sum", f"sum by (namespace, pod, container) ({kills})", _OWNED),
            Signal.THROTTLED: by_container("max", f"{throttled} / ({periods} > 0) > 0"),
        }

    def _bursts_and_peaks(self, span: int) -> dict[Signal, str]:
        """Return the queries about what happens between samples, which decides what a limit does."""
        one = "namespace, pod, container"

        def by_container(how: str, facts: Mapping[str, str]) -> str:
            return f"{how} by ({_OWNER}, container, fact) ({self._owned(_union('fact', facts), span)})"

        def increase(name: str) -> str:
            # Each restart of a container begins a series with a new id.
            starts = self._containers("increase", name, span, f"{one}, id")
            # The kubelet's /metrics/resource repeats cAdvisor's counter without an id.
            by_source = f'label_replace({starts}, "source", "cadvisor", "id", ".+")'
            return f"max by ({one}) (sum by ({one}, source) ({by_source}))"

        now, before = (f"sqrt(irate({self.series(CPU, *_CONTAINERS)}[180s]{shift}))" for shift in ("", " offset 60s"))
        # The extra second keeps the samples from being in step with work on a schedule.
        step = max(span // _JITTER_SAMPLES, 30) + 1
        changes = f"(abs({now} - {before}) > 1e-6)[{span}s:{step}s]"
        totals = {"used": increase(CPU), "periods": increase(_PERIODS), "throttled": increase(_THROTTLED)}
        bursts = (
            by_container("sum", totals),
            by_container("avg", {"jitter": f"avg by ({one}) (avg_over_time({changes}))"}),
            by_container("min", {"limit": self._lowest_limits(one, 'resource="cpu"', span)}),
        )
        # The first counter that a pod has is taken, since a proxy and its application count the same requests.
        served = " or ".join(
            f"(max by (namespace, pod) (sum by (namespace, pod, job) (increase({self.series(*each)}[{span}s]))) > 0)"
            for each in self._request_counters
        )
        peaks = {fact: self._containers("max_over_time", name, span) for fact, name in _MEMORY_PEAKS.items()}
        return {
            Signal.CPU_BURSTS: " or ".join(bursts),
            Signal.REQUESTS_SERVED: by_container("sum", {"requests": served}),
            Signal.MEMORY_PEAKS: by_container("max", peaks),
        }

    def last(self, window: int) -> dict[Signal, str]:
        """Return the queries that are asked once, at the end of the history."""
        return {Signal.LAST_NODES: self._current("kube_node_info", window)}

    def optional_series(self, window: int) -> dict[str, str]:
        """Return a query for each series that a store may lack. Its result is empty in that case."""
        of_kills = [f"{prefix}_{name}" for prefix in (_ORDINARY, _INIT) for name in (_RESTARTS, _REASON)]
        of_outages = [ready for *_, ready in _REPLICAS]
        present = {name: self.has(name, window) for name in (_PERIODS, _THROTTLED, *of_kills, *of_outages, *_POD_SPEC)}
        for name, stand_in in _STAND_INS.items():
            present[name] += f" or {self.has(stand_in, window)}"
        return present

    def present(self, window: int, names: Sequence[str] = ()) -> str:
        """Return the query that says which of these optional series exist, by default which of all."""
        queries = self.optional_series(window)
        return _union("series", {name: queries[name] for name in names or queries})

    def _revisions(self, window: int) -> str:
        def now_and_before(by: str, name: str) -> list[str]:
            return [f"max by (namespace, {by}) ({self.series(name)}{shift})" for shift in ("", f" offset {window}s")]

        revision, before = now_and_before("statefulset, revision", "kube_statefulset_status_update_revision")
        generation, earlier = now_and_before("daemonset", "kube_daemonset_metadata_generation")
        return f"(({revision} unless {before}) and on (namespace, statefulset) {before}) or ({generation} > {earlier})"

    def _hpa_settings(self, window: int) -> str:
        def setting(name: str, by: str = _HPA) -> str:
            return f"max by ({by}) ({self._current(f'kube_horizontalpodautoscaler_spec_{name}', window)})"

        bounds = _union("bound", {each: setting(f"{each}_replicas") for each in ("min", "max")})
        return f"{bounds} or {setting('target_metric', f'{_HPA}, metric_name, metric_target_type')}"

    def one_off_pods(self, span: int, pods: str, only: Sequence[str] = ()) -> str:
        """Return the query for all or `only` some facts. The reply grows with the one-off pods, not with the time."""
        pod, facts = "namespace, pod", self.one_off_facts(span, pods)

        def owned(by: str, kinds: str) -> str:
            return f"max by ({by}) (max_over_time({self.series('kube_pod_owner', kinds)}[{span}s]))"

        others = owned(pod, f'owner_kind=~"{_LONG_RUNNING}"')
        owners = f"topk by ({pod}) (1, {owned(f'{_OWNER}, pod', _ONE_OFF)}) unless on ({pod}) {others}"
        wanted = _union("fact", {name: facts[name] for name in only or facts})
        return f"({wanted}) * on ({pod}) group_left (owner_kind, owner_name) ({owners})"

    def one_off_facts(self, span: int, pods: str) -> dict[str, str]:
        """Return the parts of `one_off_pods`, by the name of their fact."""
        pod = "namespace, pod"

        def over(by: str, name: str, *matchers: str, how: str = "max") -> str:
            return f"{how} by ({by}) ({how}_over_time({self.series(name, *matchers)}[{span}s]))"

        def total(function: str, name: str) -> str:
            return f"sum by ({pod}) ({self._containers(function, name, span)})"

        sidecars = over(_CONTAINER, f"{_INIT}_info", 'restart_policy="Always"')

        def amounts(part: str) -> str:
            by = f"{pod}, uid, container, resource"
            ordinary, init = (over(by, f"{prefix}_resource_{part}") for prefix in (_ORDINARY, _INIT))
            return f"{ordinary} or ({init} and on ({_CONTAINER}) {sidecars})"

        def resized(prefix: str) -> str:
            # The range overlaps the span before, since a resize may fall between the two.
            samples = self.series(f"{prefix}_resource_requests", 'resource=~"cpu|memory"') + f"[{span + 300}s]"
            by = f"{_CONTAINER}, uid, resource"
            return f"max by ({by}) (max_over_time({samples})) > min by ({by}) (min_over_time({samples}))"

        def annotation(key: str) -> str:
            label = f"annotation_{spelled_label(key)}"
            found = over(f"{pod}, uid, {label}", "kube_pod_annotations", f'{label}!=""')
            return f'max by ({pod}, uid, value) (label_replace({found}, "value", "$1", "{label}", "(.*)"))'

        kinds, cpu = _ONE_OFF, self._cpu_of("pod", pods)
        return {
            "appeared": self._seen("min", f"{pod}, uid", self.series("kube_pod_owner", kinds), span),
            "vanished": self._seen("max", f"{pod}, uid", self.series("kube_pod_owner", kinds), span),
            "created": over(f"{pod}, uid", "kube_pod_created"),
            "scheduled": over(f"{pod}, uid", "kube_pod_status_scheduled_time"),
            "completed": over(f"{pod}, uid", "kube_pod_completion_time"),
            "requests": amounts("requests"),
            "limits": amounts("limits"),
            "resized": f"count by ({pod}, uid) {_with_init_containers(resized)}",
            **self._reserved(span),
            "container": f"{over(f'{pod}, uid, container', f'{_ORDINARY}_{_RESTARTS}')} or {sidecars}",
            "node": over(f"{pod}, uid, node", "kube_pod_info", 'node!=""'),
            "priority": over(f"{pod}, uid, priority_class", "kube_pod_info", 'priority_class!=""'),
            "scheduler": over(f"{pod}, uid, name", "kube_pod_scheduler", 'name!="default-scheduler"'),
            "restarts": over(f"{pod}, uid", "kube_pod_restart_policy", 'type="Always"'),
            # The API server adds these two tolerations to every pod.
            "toleration": over(
                f"{pod}, uid, key, operator, value, effect",
                "kube_pod_tolerations",
                'key!~"node.kubernetes.io/(not-ready|unreachable)"',
            ),
            "claim": over(f"{pod}, uid, persistentvolumeclaim", "kube_pod_spec_volumes_persistentvolumeclaims_info"),
            # The names of its labels are not known in advance, so the reader reduces this series.
            "selector": f"max_over_time({self.series('kube_pod_nodeselectors')}[{span}s])",
            "annotation": _union("key", {key: annotation(key) for key in EVICTION_ANNOTATIONS}),
            "first": self._seen("min", pod, cpu, span),
            "last": self._seen("max", f"{pod}, node", cpu, span),
            "cpu_first": total("min_over_time", CPU),
            "cpu_last": total("max_over_time", CPU),
            "memory": total("max_over_time", _MEMORY),
        }

    def _reserved(self, window: int) -> dict[str, str]:
        """Return the queries for each pod's largest init container that is no sidecar, and for its overhead."""
        pod = "namespace, pod, uid"
        init = self._recent(self.series(f"{_INIT}_resource_requests", f'resource=~"cpu|memory|{SPELLED_GPUS}"'), window)
        sidecars = self._recent(self.series(f"{_INIT}_info", 'restart_policy="Always"'), window)
        overhead = {resource: self._recent(self.series(name), window) for resource, name in _OVERHEAD.items()}
        return {
            "init": f"max by ({pod}, resource) ({init} unless on ({_CONTAINER}, uid) {sidecars})",
            "overhead": f"max by ({pod}, resource) ({_union('resource', overhead)})",
        }

    def reserved(self, window: int) -> str:
        """Return the query for the init containers and the overhead of long-running pods, by their controller."""
        owned = self._owned(_union("fact", self._reserved(window)), window, f'owner_kind=~"{_LONG_RUNNING}"')
        return f"max by ({_OWNER}, fact, resource) ({owned})"

    def requests_of(self, pods: str) -> str:
        """Return the query for what the containers and sidecars request, of each pod that a pattern matches."""
        named = f'{"exported_pod" if self._is_exported else "pod"}=~"{pods}"'
        ordinary = self.series(f"{_ORDINARY}_resource_requests", named, 'resource=~"cpu|memory"')
        init = self.series(f"{_INIT}_resource_requests", named, 'resource=~"cpu|memory"')
        sidecars = self.series(f"{_INIT}_info", named, 'restart_policy="Always"')
        containers = f"max by ({_CONTAINER}, uid, resource) ({ordinary} or ({init} and on ({_CONTAINER}) {sidecars}))"
        return f"sum by (namespace, pod, uid, resource) ({containers})"

    def of_one_offs(self, by_pod: str, window: int) -> str:
        """Return a query without the long-running pods, which a pattern of many names may match too."""
        return f"{by_pod} and on (namespace, pod) {self._recent(self.series('kube_pod_owner', _ONE_OFF), window)}"

    def one_off_memory(self, step: int, pods: str) -> str:
        """Return the query for the peak working set in each step of the one-off pods that a pattern matches."""
        series = self.series(_MEMORY, *_CONTAINERS, f'pod=~"{pods}"')
        memory = f"sum by (namespace, pod) (max by ({_CONTAINER}) (max_over_time({series}[{step}s])))"
        return self.of_one_offs(memory, step)

    def _evictions(self, span: int) -> str:
        """Return the query for the pods that were evicted in a span. Such a pod may be reported for days."""
        reason = self.series("kube_pod_status_reason", 'reason="Evicted"')
        evicted = f"max_over_time({reason}[{span}s]) == 1 unless on (namespace, pod, uid) {reason} offset {span}s == 1"
        return self._owned(f"max by (namespace, pod) ({evicted})", span, 'pod!=""')

    def node_last_seen(self, span: int, nodes: str) -> str:
        """Return the query for the last sample of each node, and of the pods on those that a pattern matches."""
        owners = self.series("kube_pod_owner", 'owner_kind!~"(?i)daemonset|node"')
        pods = self._seen("max", "namespace, pod, node", self._cpu_of("node", nodes), span)
        facts = {
            "node": self._seen("max", "node", self.series("kube_node_info"), span),
            "pods": f"max by (node) ({pods} and on (namespace, pod) max_over_time({owners}[{span}s]))",
        }
        return _union("fact", facts)

    def node_last_needed(self, span: int, window: int, nodes: str) -> str:
        """Return the query for when the nodes that a pattern matches were last in use. `window` holds a scrape."""

        def on_nodes(name: str, *matchers: str) -> str:
            return self._recent(self.series(name, f'node=~"{nodes}"', *matchers), window)

        # A pod that has finished is reported until it is deleted. One container's end gives it a completion time.
        pod = "on (namespace, pod, uid)"
        ended, active = (self.series("kube_pod_status_phase", f'phase{sign}~"Succeeded|Failed"') for sign in "=!")
        running = (
            f"unless {pod} ({ended} == 1 or ({self.series('kube_pod_completion_time')} unless {pod} {active} == 1))"
        )
        requests = on_nodes(f"{_ORDINARY}_resource_requests", f'resource=~"cpu|memory|{SPELLED_GPUS}"')
        requested = f"sum by (node, resource) (max by ({_CONTAINER}, node, resource) ({requests} {running}))"
        allocatable = f"max by (node, resource) ({self.series('kube_node_status_allocatable')})"
        daemons = self.series("kube_pod_owner", 'owner_kind=~"(?i)daemonset|node"')
        pods = self.series("kube_pod_info", f'node=~"{nodes}"')
        marks = on_nodes("kube_node_spec_taint", 'key="DeletionCandidateOfClusterAutoscaler"')
        times = {
            "busy": f"timestamp({requested} / {allocatable} >= 0.5)",
            "used": f"timestamp({pods}) {running} unless on (namespace, pod) {daemons}",
            "unmarked": f"timestamp({on_nodes('kube_node_info')} unless on (node) {marks})",
        }
        return _union("fact", {fact: f"max_over_time((max by (node) ({times[fact]}))[{span}s:30s])" for fact in times})

    def fine(self, window: int) -> dict[Signal, str]:
        """Return the queries that are evaluated at every step. Rates span `window` seconds."""
        cpu = self._owned(self._containers("rate", CPU, window), window + 300)
        hpa = "kube_horizontalpodautoscaler_status"

        def replicas(label: str, name: str) -> str:
            return f"max by (namespace, {label}) ({self._current(name, window)})"

        def metrics(target: str) -> str:
            each = self.series(f"{hpa}_target_metric", f'metric_target_type="{target}"', 'metric_name!~"cpu|memory"')
            return f"max by ({_HPA}, metric_name, metric_target_type) ({each})"

        taints = self._current("kube_node_spec_taint", window, f'key=~"{_TAINTS}"')
        interruptions = self.series("karpenter_nodeclaims_disrupted_total", 'reason="spot_interrupted"')
        return {
            Signal.CPU: f"sum by ({_OWNER}, container) ({cpu})",
            Signal.DEPLOYMENT_REPLICAS: replicas("deployment", "kube_deployment_spec_replicas"),
            Signal.STATEFULSET_REPLICAS: replicas("statefulset", "kube_statefulset_replicas"),
            Signal.ROLLOUT_REPLICAS: self._by_rollout(replicas("replicaset", "kube_replicaset_spec_replicas")),
            Signal.NODES: f"max by (node, cluster) ({self._current('kube_node_info', window)})",
            Signal.HPA_METRICS: (
                f"{metrics('average')} * on ({_HPA}) group_left () "
                f"{replicas('horizontalpodautoscaler', f'{hpa}_current_replicas')} or {metrics('value')}"
            ),
            Signal.REVISIONS: self._revisions(window),
            Signal.NODE_TAINTS: f"max by (node, key) ({taints})",
            Signal.SPOT_INTERRUPTIONS: f"max by (nodepool, instance) ({interruptions})",
            # Where the scrape config sets `namespace` to KEDA's own, the ScaledObject's is `exported_namespace`.
            Signal.KEDA_METRICS: (
                f"max by (namespace, scaledObject, metric) (label_replace({self.series('keda_scaler_metrics_value')}, "
                '"namespace", "$1", "exported_namespace", "(.+)"))'
            ),
        }

    def _by_rollout(self, by_replica_set: str) -> str:
        rollouts = self.series("kube_replicaset_owner", f'owner_kind=~"{"|".join(CONVERTED)}"')
        return (
            f"sum by (namespace, owner_name) (max by (namespace, replicaset, owner_name) ({rollouts}) "
            f"* on (namespace, replicaset) group_left () {by_replica_set})"
        )

    def _on_nodes(self, by_pod: str, step: int, *matchers: str) -> str:
        placed = f"max by (namespace, pod, node) (max_over_time({self.series('kube_pod_info', *matchers)}[{step}s]))"
        return f"({by_pod}) * on (namespace, pod) group_left (node) topk by (namespace, pod) (1, {placed})"

    def full_nodes(self, step: int) -> str:
        """Return the query for the nodes whose pods used 95% of the allocatable CPU. A healthy node has no series."""
        used = self._on_nodes(self._pod_cores(step), step, 'node!=""')
        allocatable = self.series("kube_node_status_allocatable", 'resource="cpu"')
        return f"sum by (node) ({used}) >= 0.95 * max by (node) ({allocatable})"

    def above_requests(self, step: int, nodes: str) -> str:
        """Return the query for the cores that pods use above their requests, on the nodes that a pattern matches."""
        used = self._pod_cores(step)
        requested = f"sum by (namespace, pod) ({self._requests(step, 'cpu')})"
        above = self._on_nodes(f"clamp_min(({used}) - {requested} or {used}, 0)", step, f'node=~"{nodes}"')
        kinds = f'owner_kind=~"{_LONG_RUNNING}"'
        return f"sum by ({_OWNER}, node) ({self._owned(above, step + 300, kinds)})"

    def held(self, window: int, step: int, span: int, only: Collection[str] = HELD_PARTS) -> str:
        """Return the query for what long-running pods held on each node, as the sum of the steps in a span."""
        pod = "namespace, pod"
        used = {"cpu": self._containers("rate", CPU, step), "memory": self._containers("avg_over_time", _MEMORY, step)}
        resources = f'resource=~"cpu|memory|{SPELLED_GPUS}"'
        ordinary, init = (self.series(f"{prefix}_resource_requests", resources) for prefix in (_ORDINARY, _INIT))
        # The label keeps a request apart from the use of the same resource.
        requested = _union("fact", {"requested": self._of_running_containers(ordinary, init)})
        larger = f"max by ({_CONTAINER}, resource) ({requested} or {_union('resource', used)})"
        count = _union("resource", {"pods": f"max by ({pod}) ({self.series('kube_pod_info')})"})
        ended = self.series("kube_pod_status_phase", 'phase=~"Succeeded|Failed"')
        evicted = self.series("kube_pod_status_reason", 'reason="Evicted"')
        bound = self._recent(self.series("kube_pod_info", 'node!=""'), window)
        running = f"max by ({pod}, node) ({bound} unless on ({pod}, uid) ({ended} == 1 or {evicted} == 1))"
        placed = self._owned(f"topk by ({pod}) (1, {running})", step + 300, f'owner_kind=~"{_LONG_RUNNING}"')
        parts = {"amounts": f"sum by ({pod}, resource) ({larger})", "pods": count}
        of_pods = " or ".join(parts[name] for name in only)
        on_nodes = f"({of_pods}) * on ({pod}) group_left (node, owner_kind, owner_name) ({placed})"
        return _over_steps(f"sum by ({_OWNER}, node, resource) ({on_nodes})", step, span)

    def scraped_steps(self, window: int, step: int, span: int) -> str:
        """Return the query for the number of steps in a span at which kube-state-metrics was scraped."""
        return _over_steps(f"{self.has('kube_node_info', window)} * 0 + 1", step, span)

    def pod_labels(self, span: int) -> str:
        """Return the query for the samples of pods and namespaces by their labels. Only one-off pods are apart."""
        samples = f"count_over_time({self.series('kube_pod_labels')}[{span}s])"
        long_running = self._owned(samples, span, f'owner_kind=~"{_LONG_RUNNING}"')
        one_off = self.of_one_offs(samples, span)
        namespaces = f"count_over_time({self.series('kube_namespace_labels')}[{span}s])"
        return f"sum without (pod, exported_pod, uid) (({long_running}) or {namespaces}) or ({one_off})"

    def none_ready(self) -> str:
        """Return the query for the workloads that want replicas and have none ready. A healthy one has no series."""

        def count(label: str, name: str) -> str:
            series = self.series(name)
            if name in _STAND_INS:
                series += f" or {self.series(_STAND_INS[name])}"
            query = f"max by (namespace, {label}) ({series})"
            return self._by_rollout(query) if label == "replicaset" else query

        return " or ".join(f"({count(by, wanted)} > 0 and {count(by, ready)} == 0)" for by, wanted, ready in _REPLICAS)

    def coarse(self, window: int, step: int) -> dict[Signal, str]:
        """Return the queries that are evaluated at every coarse step."""
        memory = self._owned(self._containers("max_over_time", _MEMORY, step), step + 300)
        pods = self._owned(f"{self._containers('rate', CPU, window, 'namespace, pod')} * 0 + 1", window + 300)
        requests = self._owned(self._requests(window), window)
        return {
            Signal.REQUESTS: f"max by ({_OWNER}, container, resource) ({requests})",
            Signal.HPA_SETTINGS: self._hpa_settings(window),
            Signal.MEMORY: f"avg by ({_OWNER}, container) ({memory})",
            Signal.PODS: f"count by ({_OWNER}) ({pods})",
            Signal.READY_PODS: f"count by ({_OWNER}) ({self._owned(self._ready_pods(window), window + 300)})",
            **self._worst_pods(window, step),
            Signal.DOUBLE_SCRAPES: (
                f"count(count by (namespace, pod, container, id, name) ({self.series(CPU, *_CONTAINERS)}) > 1)"
            ),
        }

    def _ready_pods(self, window: int) -> str:
        """Return the query for the pods that have been ready for long enough to have a rate of CPU usage."""
        ready = self.series("kube_pod_status_ready", 'condition="true"')
        by_condition = f"{self._recent(ready, window, 'min')} == 1 and {ready} and {ready} offset {window}s == 1"
        since = f"{self._current('kube_pod_status_ready_time', window)} < time() - {window}"
        return f"max by (namespace, pod) (({by_condition}) or ({since} unless on (namespace, pod) {ready}))"

    def _capacity_types(self, span: int) -> str:
        """Return the query for the capacity type of each node that has a label for it."""
        spots = {LABEL_PREFIX + spelled_label(key): value for key, value in SPOT_LABELS}
        names, values = ", ".join(map(json.dumps, spots)), "|".join(dict.fromkeys(spots.values()))
        nodes = f'label_join(max_over_time({self.series("kube_node_labels")}[{span}s]), "terms", ",", {names})'
        for bought, terms in ((ON_DEMAND, ".*[^,].*"), (SPOT, f"(.*,)?({values})(,.*)?")):
            nodes = f'label_replace({nodes}, "capacity_type", "{bought}", "terms", "{terms}")'
        return f"max by (node, capacity_type) ({nodes})"

    def summaries(self, span: int) -> dict[Signal, str]:
        """Return the queries that need only one value for each span of several hours."""

        def over(by: str, name: str, *matchers: str, how: str = "max") -> str:
            return f"{how} by ({by}) ({how}_over_time({self.series(name, *matchers)}[{span}s]))"

        def pod_time(name: str) -> str:
            return self._owned(over("namespace, pod, uid", name, how="min"), span, _OWNED)

        def claims(part: str) -> str:
            each = self.series(f"{_CLAIMS}_{part}", 'type=~"Launched|Registered|Initialized"', 'status="Unknown"')
            return f"sum by (type) (max_over_time({each}[{span}s]))"

        job = "namespace, job_name"
        limits = self._lowest_limits(_CONTAINER, 'resource="memory"', span)
        label = "label_node_kubernetes_io_instance_type"
        labelled = over(f"node, {label}", "kube_node_labels", f'{label}!=""')
        of_karpenter = over("node_name, instance_type", "karpenter_nodes_allocatable")
        pools = over("node_name, nodepool, capacity_type, zone", "karpenter_nodes_allocatable", 'nodepool!=""')
        node_traits = {
            "pool": f'label_replace({pools}, "node", "$1", "node_name", "(.*)")',
            "bought": self._capacity_types(span),
            "taint": over(
                "node, key, value, effect", "kube_node_spec_taint", f'key!~"{_TAINTS}|node.kubernetes.io/.*"'
            ),
        }
        # The UID tells a StatefulSet's pod from an earlier one of the same name.
        pod = "namespace, pod, uid"
        bound = over(f"{pod}, node", "kube_pod_info", 'node!=""', 'uid!=""')
        created = over(pod, "kube_pod_created")
        new_nodes = f"({over('node', 'kube_node_created')} > time() - {span + LONGEST})"
        return {
            Signal.PEAK_MEMORY: (
                f"max by ({_OWNER}, container) ({self._owned(self._containers('max_over_time', _MEMORY, span), span)})"
            ),
            Signal.MEMORY_LIMITS: f"min by ({_OWNER}, container) ({self._owned(limits, span)})",
            **self._bursts_and_peaks(span),
            Signal.REPLICASET_OWNERS: over(f"{_OWNER}, replicaset", "kube_replicaset_owner", _OWNED),
            Signal.JOB_OWNERS: over(f"{_OWNER}, job_name", "kube_job_owner", _OWNED),
            Signal.POD_SCHEDULED: pod_time("kube_pod_status_scheduled_time"),
            Signal.POD_READY: pod_time("kube_pod_status_ready_time"),
            Signal.JOB_COMPLETED: over(job, "kube_job_status_completion_time"),
            Signal.NODE_ALLOCATABLE: over(
                "node, resource", "kube_node_status_allocatable", 'resource=~"cpu|memory|.*_gpu"'
            ),
            Signal.RESETS: f"sum by ({_OWNER}) ({self._owned(self._containers('resets', CPU, span), span)}) > 0",
            Signal.EVICTIONS: self._evictions(span),
            Signal.NODE_TRAITS: _union("fact", node_traits),
            Signal.NODE_CREATED: over("node", "kube_node_created"),
            Signal.NODE_OLDEST_POD: f"min by (node) ({bound} * on ({pod}) group_left () {created})",
            Signal.NODE_FIRST_PODS: (
                f"({bound} * on ({pod}) group_left () {created}) < on (node) group_left () ({new_nodes} + {LONGEST})"
            ),
            Signal.NODE_TYPES: (
                f'label_replace({labelled}, "instance_type", "$1", "{label}", "(.*)") '
                f'or label_replace({of_karpenter}, "node", "$1", "node_name", "(.*)")'
            ),
            Signal.NODE_COST: over("node, instance_type", "node_total_hourly_cost", how="avg"),
            Signal.NODE_IS_SPOT: over("node", "kubecost_node_is_spot"),
            Signal.NODE_CLAIM_SECONDS: f"{claims('sum')} / ({claims('count')} > 0)",
            Signal.OFFERING_PRICES: over(
                "instance_type, capacity_type, zone", f"{_TYPES}_offering_price_estimate", how="avg"
            ),
            Signal.TYPE_CORES: over("instance_type", f"{_TYPES}_cpu_cores"),
            Signal.TYPE_MEMORY: over("instance_type", f"{_TYPES}_memory_bytes"),
        }
