"""Demand: load over time, and what it does to pods: CPU, memory, queues, latency.

`series` and `recorded` say how much arrives when, `arrivals` and `simkube` which single things happen; `service`,
`worker` and `batch` turn it into use. See docs/contributing/architecture/demand.md.
"""
