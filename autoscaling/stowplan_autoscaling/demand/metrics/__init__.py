"""The path from what pods use to what an autoscaler sees: housekeeping, scrapes, windows, adapters, age.

    usage  -> housekeeping -> metrics-server -> resource metrics
    series -> Prometheus   -> adapter        -> custom and external metrics

Both together are `MetricsApis`, the client of the HPA controller.

docs/contributing/architecture/demand.md lists the defaults and their sources.
"""
