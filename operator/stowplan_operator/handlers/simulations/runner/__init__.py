"""This package is the process that runs one Simulation resource, as a child of the operator or as a Job.

What turns a request into a question for the driver of `stowplan plan`, and its answer into an outcome, belongs here.
"""
