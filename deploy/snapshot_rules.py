"""Writes the RBAC rules for snapshots from the table of kinds. The Helm chart reads the same file."""

from __future__ import annotations

import re
import textwrap
from collections import defaultdict
from pathlib import Path

from stowplan_autoscaling.base.text.reader_role import READER_ROLE
from stowplan_autoscaling.cosim.loading.schema.kinds import LISTED_KINDS

FILE = Path(__file__).parent / "kustomize/components/live-simulations/rbac.yaml"
EXAMPLE = Path(__file__).parents[1] / "examples/ci/role.yaml"


def rendered() -> str:
    """Returns the file with the rules of its first ClusterRole replaced."""
    groups: dict[tuple[bool, str], dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    for row in LISTED_KINDS:
        rule = groups[bool(row.name), row.group]
        rule["resources"].add(row.plural)
        if row.name:
            rule["resourceNames"].add(row.name)
    lines = []
    for (_, group), rule in sorted(groups.items()):
        lines.append(f"- apiGroups: [{group}]" if group else '- apiGroups: [""]')
        for field, names in rule.items():
            text = f"  {field}: [{', '.join(sorted(names))}]"
            lines += textwrap.wrap(text, 120, subsequent_indent="    ", break_on_hyphens=False)
        lines.append("  verbs: [list]")
    return re.sub(r"(?<=\nrules:\n).*?(?=\n---)", "\n".join(lines), FILE.read_text(), count=1, flags=re.DOTALL)


def role() -> str:
    """Return the ClusterRole for CI. With the name of the chart's role, Helm would refuse it or delete it."""
    rules = rendered().partition("\n---")[0].partition("\nrules:\n")[2]
    return (
        "# What a snapshot lists; `make crds` writes this file.\n"
        "apiVersion: rbac.authorization.k8s.io/v1\n"
        "kind: ClusterRole\n"
        f"metadata:\n  name: {READER_ROLE}\n"
        f"rules:\n{rules}\n"
    )


if __name__ == "__main__":
    FILE.write_text(rendered())
    EXAMPLE.write_text(role())
