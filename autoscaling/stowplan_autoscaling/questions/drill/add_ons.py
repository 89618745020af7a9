"""Find the provider's add-ons whose downtime is the provider's choice, and so decides no drill."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.loading.components import ComponentFinder
from stowplan_autoscaling.cosim.loading.workloads.managers import ADD_ON_SETTINGS
from stowplan_autoscaling.inputs.keys import Key

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_VITAL: Final = ("kube-dns", "coredns", "konnectivity-agent")


def lone_add_ons(loaded: LoadedSimulation) -> set[str]:
    """Return the add-ons of one replica on which other pods do not depend."""
    origins = Origins(loaded)
    single = (name for name, need in loaded.needs.items() if need.replicas == 1 and Key.parse(name).name not in _VITAL)
    lone = {name for name in single if origins.place_to_edit(name) == ADD_ON_SETTINGS}
    for webhook, server in ComponentFinder(loaded).webhooks() if lone else ():
        if server is not None:
            lone.discard(server.workload)
        elif service := webhook.client_config.service:
            # Without the webhook's Service, any workload of its namespace may be the server.
            lone = {name for name in lone if Key.parse(name).namespace != service.namespace}
    return lone
