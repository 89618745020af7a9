"""Name the shipped ClusterRole that may list all that a snapshot holds."""

from typing import Final

READER_ROLE: Final = "stowplan-ci-reader"
BIND_READER_ROLE: Final = (
    f"have your account bound to the ClusterRole {READER_ROLE}, and read the cluster again. "
    "`stowplan init --examples` writes that role to examples/ci/role.yaml"
)
