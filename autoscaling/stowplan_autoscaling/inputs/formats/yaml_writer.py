"""Write YAML that people can read, and in which Kubernetes reads every string as that string."""

from __future__ import annotations

from typing import Any, Final

import yaml

from stowplan_scheduler.config.yaml_scalars import resolve_plain

_STRING: Final = "tag:yaml.org,2002:str"


# PyYAML may be built without libyaml, whose emitter is several times as fast.
class _Dumper(getattr(yaml, "CSafeDumper", yaml.SafeDumper)):  # type: ignore[misc]
    def ignore_aliases(self, data: object) -> bool:
        return True

    def represent_scalar(self, tag: str, value: Any, style: str | None = None) -> yaml.ScalarNode:
        if "\n" in value:
            style = "|"
        elif tag == _STRING and not isinstance(resolve_plain(value), str):
            # PyYAML would leave y, n, 1e3 and 0o7 bare, which go-yaml takes for booleans and numbers.
            style = "'"
        node: yaml.ScalarNode = super().represent_scalar(tag, value, style)
        return node


def dumped(value: Any, *, compact: bool = False, allow_unicode: bool = False) -> bytes:
    """Return the value as YAML without anchors. The keys keep their order."""
    style = None if compact else False
    text: str = yaml.dump(
        value, Dumper=_Dumper, sort_keys=False, default_flow_style=style, width=120, allow_unicode=allow_unicode
    )
    return text.encode()
