"""What changes when the tests run on another Kubernetes version, as in `make test-old-kubernetes`."""

import os

import pytest

IS_REFERENCE = not os.environ.get("STOWPLAN_CONTROL_PLANE")
"""Whether the control plane is the version whose behaviour Stowplan reproduces."""

NOT_REFERENCE = "compares with the behaviour of Kubernetes v1.37.2, and this control plane is another version"
reference_only = pytest.mark.skipif(not IS_REFERENCE, reason=NOT_REFERENCE)


def minor_version(api):
    """34 for Kubernetes 1.34."""
    return int(api.request("GET", "/version").body["gitVersion"].split(".")[1])
