# Helm values that install the nightly review. Set the address, the namespace and the port of your Prometheus.
simulations:
  live:
    enabled: true
    prometheusURLs: [http://prometheus-operated.monitoring.svc:9090]
  review: {enabled: true}
networkPolicy:
  extraEgress:
  - to:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
    ports: [{port: 9090, protocol: TCP}]
