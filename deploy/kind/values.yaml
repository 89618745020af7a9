# The chart's values for the kind cluster of up.sh.
pools:
  kwok:
    enabled: true
simulations:
  jobs:
    enabled: true
  live:
    enabled: true
    # The Prometheus of monitoring.yaml.
    prometheusURLs: [http://prometheus.stowplan-monitoring.svc:9090]
networkPolicy:
  extraEgress:
  - to:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: stowplan-monitoring}
    ports: [{port: 9090, protocol: TCP}]
