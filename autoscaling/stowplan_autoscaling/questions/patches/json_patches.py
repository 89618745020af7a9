"""Write the operations of the JSON patch for an edit or its undo."""

from __future__ import annotations

from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.leaves import by_name
from stowplan_autoscaling.inputs.list_items import earlier_places, label_of

from .fields import UNDONE_BY_KEY
from .merge_keys import is_custom, merge_keys
from .patch_tests import PatchTests, Place

_NEVER_OMITTED: Final = ("metadata", "resources")
"""The API server serves these mappings of a built-in kind even if they are empty."""
_SHARED_WITH_OTHERS: Final = ("metadata", "annotations", "labels")
"""The object may have more keys in these than the snapshot shows."""


class JsonPatch:
    """The operations that turn one version of an object into another.

    An undo runs once, perhaps much later, so it tests the values that it replaces. A change may stay in an overlay
    whose base lacks the API server's defaults, so it tests only that an item is the right one.
    """

    def __init__(self, old: Object, new: Object, *, is_undo: bool) -> None:
        self._old, self._is_undo = old, is_undo
        self._tests = PatchTests(old)
        self.emptied = UNDONE_BY_KEY if is_undo else _SHARED_WITH_OTHERS
        """The mappings that are removed key by key."""
        self.operations: list[Object] = []
        self.protects_later_edits = False
        """Whether an undo's merge patch could destroy or miss something, as when a test is needed."""
        self._edit(Place(), old, new)

    def _edit(self, place: Place, old: Any, new: Any) -> None:
        """Add the operations that give a field its new value. None means that it is not set."""
        if old == new:
            return
        if not self._is_served(place, old):
            self._add(place, new)
        elif new is None or (new == [] and not is_custom(self._old)):
            self._remove(place, old)
        elif isinstance(new, dict) and isinstance(old, dict | None):
            self._edit_keys(place, at(old), new)
        elif _is_item_list(new) and _is_item_list(old):
            self._edit_items(place, old, new)
        else:
            if isinstance(old, list):
                self._protect(self._tests.of_value(place, old))
            self.operations.append(place.operation("add", new))

    def _is_served(self, place: Place, old: Any) -> bool:
        """Return whether a field with this value is there to be edited, in the cluster and in the manifest."""
        if not old and place.keys[-1] == "resources" and not self._is_undo:
            # The API server adds this empty mapping, so a manifest in Git may have nothing to add to.
            return False
        if is_custom(self._old):
            return old is not None
        return old not in (None, []) or place.keys[-1] in _NEVER_OMITTED

    def _edit_keys(self, place: Place, old: Object, new: Object) -> None:
        for key in old | new:
            self._edit(place.at_key(key), old.get(key), new.get(key))

    def _add(self, place: Place, new: Any) -> None:
        if new in (None, []):
            return
        if self._is_undo and isinstance(new, dict) and place.keys[-1] in self.emptied:
            if new:
                # Unlike a merge patch, a JSON patch has to create the mapping.
                self.operations += [place.operation("test", None), place.operation("add", {})]
                self._edit_keys(place, {}, new)
            return
        if isinstance(new, dict | list):
            self._protect([place.operation("test", None)])
        self.operations.append(place.operation("add", new))

    def _remove(self, place: Place, old: Any) -> None:
        if isinstance(old, dict | None) and place.keys[-1] in self.emptied:
            self._edit_keys(place, at(old), {})
            return
        # An empty list means no list only to a built-in kind, and the policies of an HPA must not be empty.
        if self._is_undo and _is_item_list(old) and not is_custom(self._old) and place.keys[-1] != "policies":
            self._edit_items(place, old, [])
            return
        if isinstance(old, dict | list):
            self._protect(self._tests.of_value(place, old))
        elif not old or place.keys[0] == "metadata":
            # Removing an absent field fails. The API server may omit a zero, and a label may have been removed by hand.
            self.operations.append(place.operation("add", old))
        self.operations.append({"op": "remove", "path": place.pointer})

    def _edit_items(self, place: Place, old: list[Object], new: list[Object]) -> None:
        """Edit and remove items from the end, so that indexes stay valid. Then add those that are missing."""
        if list(map(label_of, old)) == list(map(label_of, new)):
            # Two items may differ only in what a snapshot withholds, as two triggers do in their queries.
            new_index = {index: index for index in range(len(old))}
        else:
            new_index = earlier_places(new, old)
        is_merged = merge_keys(self._old).get(place.keys[-1]) == "name"
        # Unless an item goes, nothing else would keep a second run from adding the missing ones again.
        only_grows = len(new_index) == len(old) < len(new)
        kept = {index for index, place_in_new in new_index.items() if old[index] == new[place_in_new]}
        touched = [(index, item) for index, item in enumerate(old) if index not in kept]
        if only_grows or any(self._tests.hides_identity(place, item) for _, item in touched):
            self._protect(self._tests.of_length(place, len(old)))
        for index, item in reversed(touched):
            item_place = place.at_index(index)
            if self._is_undo and (index not in new_index or by_name(old) is None):
                self._protect(self._tests.of_value(item_place, item))
            else:
                # The test stops the patch where the list has another order.
                self.operations += [item_place.at_key(key).operation("test", to) for key, to in label_of(item).items()]
                self.protects_later_edits |= self._is_undo and not is_merged
            if index in new_index:
                self._edit(item_place, item, new[new_index[index]])
            else:
                self.operations.append({"op": "remove", "path": item_place.pointer})
        for index, item in enumerate(new):
            if index not in new_index.values():
                self.protects_later_edits |= self._is_undo
                self.operations.append(place.at_index(index).operation("add", item))

    def _protect(self, tests: list[Object]) -> None:
        if self._is_undo:
            self.protects_later_edits = True
            self.operations += tests


def _is_item_list(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, dict) for item in value)
