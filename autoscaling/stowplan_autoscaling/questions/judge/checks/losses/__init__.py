"""Find what a sync takes away and no run shows.

Nothing gets past harm, so it is only what an edit can mend. What a team may want is a gap, which a reviewer can accept.
"""

from __future__ import annotations

from stowplan_autoscaling.questions.diff.sync import Sync
from stowplan_autoscaling.questions.judge.checks.checked import Checked

from .data import lost_data
from .definitions import lost_custom_objects
from .handovers import absent_keda, dropped_replicas, pruned_in_passing, recreated_services, refused_scaled_objects
from .needed_objects import lost_objects, lost_webhook_servers
from .probe_ports import lost_probe_ports


def losses_of(sync: Sync, candidate: str) -> Checked:
    """Return the harms and the gaps of a sync. Without a cluster, they are those that the manifests show."""
    data, objects = lost_data(sync, candidate), lost_objects(sync, candidate)
    gaps = [*data.gaps, *objects.gaps, *lost_custom_objects(sync), *pruned_in_passing(sync)]
    if sync.cluster:
        gaps += [*lost_webhook_servers(sync), *dropped_replicas(sync), *absent_keda(sync), *recreated_services(sync)]
        gaps += refused_scaled_objects(sync)
    return Checked(harms=[*data.harms, *objects.harms, *lost_probe_ports(sync, candidate)], gaps=gaps)
