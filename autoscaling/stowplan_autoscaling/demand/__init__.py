"""This package is the HPA loop: load reaches pods, metrics report it, and the HPA or KEDA changes the replicas.

Whatever decides how many pods a workload wants belongs here, and none of it imports `supply`.
"""
