"""The largest supported cluster, and the list lengths that follow from it."""

from typing import Final

MOST_WORKLOADS: Final = 15_000
"""The most running workloads whose history is replayed. Their series stay below the limit on points."""

MOST_ENTRIES: Final = 20_000
"""The length of a list with one entry per workload. It leaves room for workloads that no longer run."""

MOST_EDITS: Final = 100_000
"""The length of a list with several entries per workload, such as a repair, a saving and a patch of the HPA."""
