"""Say what the length of an upgrade or a drain assumes, and what it leaves out."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.admission.applying import CONTAINERS
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.node_pools import BootTime

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import NodeShare, Recovery


def with_unread_hooks(loaded: LoadedSimulation, nodes: Sequence[NodeShare]) -> set[str]:
    """Return the workloads on these nodes that have a preStop hook other than a sleep."""
    drained = {name for node in nodes for name in (*node.pods, *node.unready)}
    found = set()
    for manifest in loaded.objects:
        spec = manifest.pod_spec
        hooks = [at(container, "lifecycle", "preStop") for part in CONTAINERS for container in entries(spec, part)]
        if any(hook and not hook.get("sleep") for hook in hooks):
            found |= drained & {manifest.described, manifest.owner}
    return found


def assumes_boot_time(loaded: LoadedSimulation, recovery: Recovery) -> bool:
    """Return whether a run replaced nodes in a time that neither the cluster nor the user has given."""
    return bool(recovery.sequences) and loaded.spec.provider.boot == BootTime()


def time_notes(loaded: LoadedSimulation, upgrades: Sequence[Recovery], hooked: Sequence[str]) -> Iterator[Note]:
    """Yield the notes on the length of upgrades. `hooked` are the drained workloads whose preStop hook is not read."""
    if hooked:
        text = f"the time of the preStop hook of {some_of(hooked, 2)} is not counted"
        yield note("pre-stop-unread", text, "a drain can take up to the pods' grace period longer", is_decisive=True)
    for recovery in upgrades:
        if recovery.sequences:
            boot = "real nodes can take minutes longer to start" if assumes_boot_time(loaded, recovery) else ""
            yield note("upgrade-sequence", f"the upgrade assumes that {', and that '.join(recovery.sequences)}", boot)
