"""These names read everything that a simulation needs from a cluster, without writing to it.

result = write_snapshot(load_connection(), Path("cluster.json.gz"))     # raises SnapshotError, OSError
result.counts, result.warnings
"""

from stowplan_operator.sources.snapshot.listing import SnapshotError
from stowplan_operator.sources.snapshot.writing import SnapshotResult, stream_snapshot, write_snapshot

__all__ = ["SnapshotError", "SnapshotResult", "stream_snapshot", "write_snapshot"]
