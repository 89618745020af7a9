"""Merge advice into the targets of a repository: overlays, plain manifests, components and Helm values files."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.patches.adoption import check_folder
from stowplan_autoscaling.questions.patches.component import Components
from stowplan_autoscaling.questions.patches.folders import write_together
from stowplan_autoscaling.questions.patches.helm_releases import HelmReleases, releases_in
from stowplan_autoscaling.questions.patches.undo import RECORD_FILE, ObjectRecord, UndoRecord

from .charts import CHART_FILE
from .checked_component import Effects, component_drafts, without_patches
from .kustomizations import MANIFEST_SUFFIXES, Includes, documents_in, kustomization_in, search_root
from .own_files import OwnFiles
from .rendering import Drafts, Overlay, PlainManifests, Renderer, RenderError, shown_path
from .values import Merge, values_of
from .values_file import Target, ValuesFile, chart_of


def check_destination(*targets: Path | Target) -> None:
    """Raise InputError, or OSError, unless advice can be merged into each target."""
    repository = _Repository(targets)
    for target in repository.values_files:
        try:
            chart_of(target).render({})
        except RenderError as error:
            # The cluster's version is not known yet.
            if "kubeVersion" not in error.message:
                raise
    for folder in repository.components:
        check_folder(folder)
    for folder in repository.folders:
        _renderer_of(folder, repository.includes(folder)).render({})


def merge_into(advice: Components, *targets: Path | Target) -> Merge:
    """Merge advice into all targets, or change nothing. Raises InputError, OSError."""
    repository, record, helm = _Repository(targets), _record_of(advice), releases_in(advice.undo)
    merge = Merge(targets=repository.paths, prediction=record.prediction)
    editors: list[OwnFiles | ValuesFile] = [repository.own_files(folder, helm, merge) for folder in repository.folders]
    if record.objects:
        editors += [ValuesFile(target, helm, merge) for target in repository.values_files]
    holders = {
        own.target: [editor for editor in editors if not own.is_added and editor.holds(own)] for own in record.objects
    }
    drafts: dict[Path, bytes] = {}
    for editor in editors:
        own = [advised for advised in record.objects if holders[advised.target] == [editor]]
        others = [advised for advised in record.objects if holders[advised.target] != [editor]]
        new = editor.drafts(own, others)
        if isinstance(editor, OwnFiles):
            merge.warnings += repository.overrides(editor, new, own)
        repository.add(drafts, new, editor.path, merge)
    for advised in record.objects:
        if len(holders[advised.target]) > 1:
            names = some_of([shown_path(editor.path) for editor in holders[advised.target]])
            merge.left += [f"{value.text}. {names} all hold it, so name only one" for value in values_of(advised)]
    unheld = [advised for advised in record.objects if not holders[advised.target]]
    held = {key for key, found in holders.items() if found}
    merge.releases = [release for release in helm.releases if any(own.target in held for own in release.workloads)]
    patches = without_patches(advice.patches, held)
    for folder in repository.components:
        new = component_drafts(patches, unheld, folder, repository.includes(folder).of(folder), merge)
        repository.add(drafts, new, folder, merge)
    if not repository.components:
        _note_unheld(merge, unheld, record.by_hand, editors)
    merge.changed = sorted(shown_path(file) for file in drafts if not file.name.startswith("."))
    if drafts:
        write_together(drafts)
    return merge


def _note_unheld(
    merge: Merge, unheld: Sequence[ObjectRecord], by_hand: Sequence[str], editors: Sequence[OwnFiles | ValuesFile]
) -> None:
    """Note the advice that no target can take, and the files that were skipped and might have held it."""
    for record in unheld:
        if record.is_added:
            merge.left.append(f"{record.target} is a new object. Add it by hand, from patches/ of the results")
        else:
            merge.absent.append(record.target)
    merge.left += [f"No patch makes this part of the advice: {text}" for text in by_hand]
    for editor in editors if merge.absent or merge.left else ():
        if isinstance(editor, OwnFiles) and isinstance(editor.renderer, PlainManifests):
            merge.warnings += [f"a file was skipped: {error}" for error in editor.renderer.unreadable[:3]]
            merge.warnings += [f"a folder was skipped: {text}" for text in editor.renderer.skipped[:3]]


class _Repository:
    """The targets of one merge by their form, and the kustomizations around them."""

    def __init__(self, targets: Sequence[Path | Target]) -> None:
        self.values_files: list[Target] = []
        self.components: list[Path] = []
        self.folders: list[Path] = []
        self._includes: dict[Path, Includes] = {}
        distinct = list(dict.fromkeys(map(_resolved, targets)))
        self.paths = [target.path for target in distinct]
        for target in distinct:
            if is_values_file(target.path):
                self.values_files.append(target)
            elif (target.path / CHART_FILE).is_file() and not kustomization_in(target.path):
                message = "is a Helm chart: name the values file of this cluster, such as values-prod.yaml"
                raise InputError(shown_path(target.path), "", "", message)
            elif _is_component(target.path):
                self.components.append(target.path)
            else:
                self.folders.append(target.path)
        for target in self.values_files:
            for layer in set(target.earlier_values).intersection(self.paths):
                message = f"also has values for {shown_path(target.path)}, so an edit would change that release too"
                raise InputError(shown_path(layer), "", "", f"{message}: name only the file that comes last")

    def includes(self, path: Path) -> Includes:
        """Return the kustomizations of the repository around a path. Each repository is read once."""
        root = search_root(path)
        if root not in self._includes:
            self._includes[root] = Includes(root)
        return self._includes[root]

    def own_files(self, folder: Path, helm: HelmReleases, merge: Merge) -> OwnFiles:
        """Begin the merge into an overlay or a folder of plain manifests. Raises InputError, OSError."""
        includes = self.includes(folder)
        renderer = _renderer_of(folder, includes)
        editable = [file for file in renderer.files if file.is_relative_to(folder)]
        if isinstance(renderer, Overlay):
            editable = [file for file in editable if not includes.outside(folder, file)]
        return OwnFiles(renderer, editable, helm, merge)

    def overrides(self, files: OwnFiles, drafts: Drafts, records: Sequence[ObjectRecord]) -> Iterator[str]:
        """Name the merged values that a kustomization above the folder overrides."""
        for includer in self.includes(files.path).of(files.path) if drafts else ():
            with suppress(RenderError):
                above = Overlay(includer)
                if parts := files.merged_parts(records):
                    yield from Effects(above, above.render({}), drafts, parts).left

    def add(self, drafts: dict[Path, bytes], new: Drafts, target: Path, merge: Merge) -> None:
        """Add a target's drafts to those of the others, and note who else includes them. Raises InputError."""
        for file in new:
            if not target.is_file() and not file.resolve().is_relative_to(target):
                message = f"is a link to {shown_path(file.resolve())}, and no file outside the folder is changed"
                raise InputError(shown_path(file), "", "", f"{message}: replace the link with a copy")
            if file in drafts:
                raise InputError(shown_path(file), "", "", "is part of two targets: name only one of them")
            if not file.name.startswith("."):
                for overlay in self._other_overlays(target, file):
                    merge.shared.setdefault(overlay, []).append(file)
        drafts.update(new)

    def _other_overlays(self, target: Path, file: Path) -> list[Path]:
        """Return the kustomizations that an edit of a target's file changes too, and that are not meant with it."""
        includes = self.includes(target)
        if target in self.folders:
            found = [overlay for overlay in includes.outside(target, file) if overlay not in target.parents]
            found += includes.above(target)
        elif len(found := includes.of(target)) == 1:
            # A component or a values file is there for the one kustomization that lists it.
            found = includes.above(found[0])
        return sorted(set(found))


def is_values_file(path: Path) -> bool:
    """Return whether a target is meant as a values file, and not as a folder."""
    return path.is_file() or (path.suffix in MANIFEST_SUFFIXES and not path.exists())


def _resolved(target: Path | Target) -> Target:
    path, chart, earlier_values, release = target if isinstance(target, Target) else Target(target)
    if path.is_symlink() and path.is_file():
        message = f"is a link to {shown_path(path.resolve())}, which others may use: name that file, or make a copy"
        raise InputError(str(path), "", "", message)
    return Target(path.resolve(), chart and chart.resolve(), tuple(file.resolve() for file in earlier_values), release)


def _record_of(advice: Components) -> UndoRecord:
    """Return the values before and after the advice, which its undo has."""
    if not advice.patches:
        return UndoRecord(digest="", objects=())
    try:
        return msgspec.json.decode(advice.undo.get(RECORD_FILE, b""), type=UndoRecord)
    except msgspec.DecodeError:
        raise InputError("", "", "", f"the advice has no readable undo/{RECORD_FILE}: ask for it again") from None


def _is_component(folder: Path) -> bool:
    """Return whether a folder is a component, or becomes one because it has no manifests."""
    file = kustomization_in(folder)
    if file is None:
        return not any(path.suffix in MANIFEST_SUFFIXES for path in folder.rglob("*"))
    return any(at(value).get("kind") == "Component" for value in documents_in(file.read_bytes(), shown_path(file)))


def _renderer_of(folder: Path, includes: Includes) -> Renderer:
    """Return the renderer of an overlay or of plain manifests. Raises InputError for a shared base."""
    renderer: Renderer
    if kustomization_in(folder):
        renderer, sharing = Overlay(folder), includes.sharing(folder)
    else:
        renderer = PlainManifests(folder)
        if not renderer.files:
            causes = [*renderer.unreadable, *renderer.skipped]
            cause = f" ({causes[0]})" if causes else ""
            message = f"has no kustomization and no plain manifests{cause}: name the folder that you deploy"
            raise InputError(shown_path(folder), "", "", message)
        sharing = sorted({user for file in renderer.files for user in includes.sharing(file)})
    if sharing:
        names = some_of([shown_path(path) for path in sharing])
        raise InputError(shown_path(folder), "", "", f"is a base that {names} share: name the overlay of this cluster")
    return renderer
