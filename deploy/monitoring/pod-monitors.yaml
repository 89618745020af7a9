# For the Prometheus Operator. Alerts and dashboards rely on the label worker_group and on no job name.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: stowplan-operator
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan-operator
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: stowplan-operator
  podMetricsEndpoints:
  - port: http
    path: /metrics
  # All child workers. A separate job, or both endpoints would write the same `up` series.
  - port: http
    path: /workers/metrics
    relabelings:
    - {action: replace, targetLabel: job, replacement: stowplan-system/stowplan-workers}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: stowplan-workers
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan-worker
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: stowplan-worker
  podMetricsEndpoints:
  - port: http
    path: /metrics
    relabelings:
    - {action: replace, sourceLabels: [__meta_kubernetes_pod_label_stowplan_io_worker_group], targetLabel: worker_group}
