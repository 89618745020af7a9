"""Read a real cluster: its objects, its Prometheus, or a recording of both."""
