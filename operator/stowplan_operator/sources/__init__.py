"""This package reads a real cluster: its objects, its Prometheus, or a recording of both.

Whatever fetches or stores the input of a question belongs here, such as a PromQL query or the redaction of a snapshot.
"""
