"""This package has one record for each workload kind and each cloud.

Their traits belong here, so that other packages ask a record for a trait, and never for its name.
"""
