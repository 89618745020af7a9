"""This package is the operator: kopf watches the custom resources, and `reconcile` says what should run.

All that the operator does for one resource belongs in that resource's folder, while `resources` has its model.
"""
