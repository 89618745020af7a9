"""What an answer about manifests without a cluster rests on."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_autoscaling.loading.owners import at, entries, template_of
from stowplan_autoscaling.loading.pools.assumed import ASSUMED_POOL, POOL_DESCRIPTION, POOL_FILE
from stowplan_autoscaling.results.notes import Note, note
from stowplan_autoscaling.spec.errors import some_of

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.loading.manifests import Manifest


def manifest_notes(loaded: LoadedSimulation) -> Iterator[Note]:
    """Yield a note for each thing that the manifests leave open, and that decides their nodes."""
    if any(pool.name == ASSUMED_POOL for pool in loaded.pools):
        text = f"the manifests have no node pool, so one is assumed: {POOL_DESCRIPTION}"
        remedy = f"to change it, copy data/{POOL_FILE} from the results into the manifests' folder, and edit it"
        yield note("assumed-pool", text, remedy=remedy, is_decisive=True)
    if any(manifest.kind == "Kustomization" for manifest in loaded.written):
        text = "the files are read as they are, without the changes of their Kustomization"
        yield note("not-rendered", text, remedy="pass the output of `kustomize build`", is_decisive=True)
    if names := [workload.described for workload in loaded.of(*LONG_RUNNING) if not _has_resources(workload)]:
        text = f"no requests are written for {some_of(names, 2)}, so the nodes may be too small for the real usage"
        yield note("no-requests", text, is_decisive=True)


def _has_resources(workload: Manifest) -> bool:
    pod = at(template_of(workload), "spec")
    return any(any(at(holder, "resources").values()) for holder in (pod, *entries(pod, "containers")))
