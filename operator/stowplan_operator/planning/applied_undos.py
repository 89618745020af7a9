"""Keep the undo of a change that the cluster has. It may be the only record of the earlier values."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from stowplan_autoscaling.cosim.edits.edit import Identity, Object
from stowplan_autoscaling.cosim.loading.pools.group_objects import group_objects
from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.result_files import ResultFiles
from stowplan_autoscaling.questions.patches.component import manifest_of
from stowplan_autoscaling.questions.patches.folders import MANIFEST_UNDO_FOLDER, UNDO_FOLDER
from stowplan_autoscaling.questions.patches.undo import RECORD_FILE, is_applied, read_record
from stowplan_scheduler.framework.handle import PluginFactory

from .proposal.overrides.alternatives import scheduler_objects


def keep_applied_undos(results: Path, cluster: Sequence[Object], third_party: Mapping[str, PluginFactory]) -> None:
    """Hand each undo in the results over to the user if the cluster has any of its change. Raises OSError."""
    records = {}
    for file in (*results.glob(f"{UNDO_FOLDER}/**/{RECORD_FILE}"), results / MANIFEST_UNDO_FOLDER / RECORD_FILE):
        # A record that was edited is the user's already.
        with suppress(InputError, FileNotFoundError):
            records[file.parent] = read_record(file.parent)
    if not records:
        return
    groups = group_objects(list(map(manifest_of, cluster)))
    schedulers = scheduler_objects(running_schedulers(cluster, third_party).profiles)
    live = {Identity.of(value): value for value in (*cluster, *groups, *schedulers)}
    applied = [folder for folder, record in records.items() if is_applied(record, live)]
    ResultFiles(results).disown(file for folder in applied for file in folder.iterdir())
