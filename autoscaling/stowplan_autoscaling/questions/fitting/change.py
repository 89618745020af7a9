"""Describe the change that a user would apply, as the fit takes it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.recording import Gap

from .descriptions import Descriptions
from .directory import PROPOSED
from .output import DATA, Output
from .snapshot import Object, dig

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.review import ObjectChange

    from .new_metrics import NewMetric

_PROPOSED: Final = f"{DATA}/proposed"
MOST_FILES: Final = 256
"""A candidate may list this many files. More are named by their folder."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """A Change holds what the user would apply.

    `files` has the objects by the name of their file. `scheduler` is a KubeSchedulerConfiguration. `scheduler_name` is
    the profile that workloads are pointed at, in `scheduler_for` or everywhere.
    """

    files: Mapping[str, Sequence[Object]] = field(default_factory=dict)
    scheduler: Object | None = None
    scheduler_name: str = ""
    scheduler_for: Sequence[str] = ()
    routes: Mapping[str, str] = field(default_factory=dict)
    """See spec.schedulerProfiles.routes."""
    kubernetes_versions: Mapping[str, str] = field(default_factory=dict)
    """See spec.schedulerProfiles.kubernetesVersions."""
    second_schedulers: Mapping[str, str] = field(default_factory=dict)
    """See spec.schedulerProfiles.secondSchedulers."""
    hpa_sync_period: str | None = None
    patches: Sequence[Object] = ()
    """The candidate's patches of the templates of recorded one-off pods."""
    load_factors: Mapping[str, float] = field(default_factory=dict)
    """See spec.loadFactors."""
    group_edits: Mapping[str, object] = field(default_factory=dict)
    """See spec.groupEdits."""
    descriptions: Descriptions = field(default_factory=dict)
    """The annotations that come with the change, and describe the cluster as it is."""
    new_metrics: Sequence[NewMetric] = ()
    """The metrics that only the autoscalers of its alternatives read."""
    delete: Sequence[Mapping[str, str]] = ()
    """Each entry has the kind, namespace and name of an object to delete."""
    migrates: bool = False
    """This is true if Karpenter replaces the node groups."""
    diff: Sequence[ObjectChange] | None = None
    """This is the difference from --base. `gaps` are about the parts of it that are not in `files` or `delete`."""
    gaps: Sequence[Gap] = ()
    name: str = PROPOSED
    description: str = ""
    others: Sequence[Change] = ()
    """Alternatives to this change. Each becomes a candidate with its own name and description."""

    @property
    def alternatives(self) -> tuple[Change, ...]:
        """Return this change and the others."""
        return (self, *self.others)

    @property
    def objects(self) -> list[Object]:
        """Return the objects that any alternative applies."""
        return [value for change in self.alternatives for objects in change.files.values() for value in objects]

    @property
    def namespaces(self) -> tuple[str, ...]:
        """Return the namespaces that any alternative edits, or none if it edits more than their objects and loads."""
        named = {dig(value, "metadata", "namespace") for value in self.objects}
        for change in self.alternatives:
            if change.scheduler or change.scheduler_name or change.migrates or change.group_edits or change.patches:
                return ()
            named.update(target.get("namespace") for target in change.delete)
            named.update(Key.parse(workload).namespace for workload in change.load_factors)
        return tuple(sorted(filter(None, named)))

    @property
    def folder(self) -> str:
        """Return the folder in the directory that holds the files."""
        return _PROPOSED if self.name == PROPOSED else f"{DATA}/alternatives/{self.name}"

    @property
    def paths(self) -> dict[str, str]:
        """Return the path in the directory at which the objects of each file are stored."""
        sources = [source for source, each in self.files.items() if each]
        # A repository has thousands of files, and many of one name. Numbers keep their order in the folder.
        names, is_many = Output(), len(sources) > MOST_FILES
        return {
            source: f"{self.folder}/{names.name(f'{index:06}-' * is_many + Path(source).stem)}.json"
            for index, source in enumerate(sources)
        }

    def originals(self, root: str) -> dict[str, str]:
        """Return the user's file or option for each copy in the directory `root`."""
        return {str(Path(root, copy)): source for change in self.alternatives for source, copy in change.paths.items()}
