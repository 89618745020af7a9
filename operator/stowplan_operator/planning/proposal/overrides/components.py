"""Write the patches and the undo of each alternative of --set."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from stowplan_autoscaling.cosim.edits.edit import Object, ObjectEdit, written_key
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.questions.patches.component import Components, components_of
from stowplan_autoscaling.questions.patches.folders import named_components, replace_components

from .editing import EditedObject


def component_of(edits: Iterable[EditedObject], cluster: Sequence[Object]) -> Components:
    """Return the files for what --set changes in one alternative."""
    assigned = [edit for edit in edits if edit.assigned]
    options = dict.fromkeys(option for edit in assigned for option in edit.options)
    owners = {written_key(value): at(value, "metadata").get("ownerReferences") for value in cluster}

    def with_owners(manifest: Object) -> Object:
        references = owners.get(written_key(manifest))
        return put(manifest, ("metadata", "ownerReferences"), references) if references else manifest

    pairs = [ObjectEdit("", with_owners(edit.patched), with_owners(edit.new)) for edit in assigned]
    return components_of(pairs, list(map(written_key, cluster)), list(options), objects=cluster)


def write_components(results: str, components: Mapping[str, Components], inputs: Sequence[str]) -> None:
    """Replace the components of an earlier run, except for those among the `inputs`. Raises InputError, OSError."""
    replace_components(results, {**dict.fromkeys(sorted(named_components(results))), **components}, inputs)
