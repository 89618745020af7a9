"""Word a message for the author of a Simulation resource, who can give neither options nor files."""

from __future__ import annotations

import re
from typing import Final

_PRICES: Final = "the operator's --simulation-prices"
_CATALOG: Final = "the operator's --simulation-catalog"
_TERMS: Final = {
    "plan --prices or spec.prices.file": f"spec.instanceTypes or {_PRICES}",
    "--prices": _PRICES,
    "spec.prices.file": _PRICES,
    "--catalog": _CATALOG,
    "spec.instanceTypesFile": _CATALOG,
    "--set": "spec.change.set",
    "-f": "spec.change.manifests",
    "--base": "spec.change.base",
    "--patch": "spec.change.patches",
    "-n": "spec.change.namespace",
    "--namespace": "spec.change.namespace",
    "--fail-on": "spec.change.failOn",
    "kustomize build DIR | stowplan plan -f -": "put the output of `kustomize build` into spec.change.manifests",
    "--history": "spec.duration",
    "--history, spec.duration": "spec.duration",
    "--history, --end, spec.duration": "spec.duration",
    "--end, --history": "spec.duration",
    "--end and --history": "spec.duration",
    "--seeds": "spec.seeds",
    "--scheduler-config": "spec.schedulerProfiles.configuration",
    "--cluster-label": "spec.run.live.clusterLabels",
    "--lookback": "spec.run.tune.lookback",
    "--only": "spec.run.tune.only",
    "--skip": "spec.run.tune.skip",
    "--allow": "spec.run.tune.allow",
    "--include": "spec.run.tune.include",
    "--lower-limits": "spec.run.tune.lowerLimits",
    "--no-repairs": "spec.run.tune.repairs: false",
    "--budget": "spec.run.tune.budget",
    "--details": "the report",
    **{name: f"`stowplan plan {name}`" for name in ("--end", "--request-metric", "--scheduler-for", "--max-input")},
    "`stowplan drill -f` on the simulation.yaml of the results": "`stowplan drill --patch` on the patches",
    "--factor": "`stowplan drill --factor`",
}
_LITERAL: Final = r'"[^"]*"|`[^`]*`|\b(?:kubectl|helm|aws|gcloud|az|eksctl|stowplan) [^;]*?(?=[;)]|[.,] |$)'
"""Users' values and whole commands stay as they are."""
_TERM: Final = re.compile(
    rf"(?<![^\s(])(?:{'|'.join(map(re.escape, sorted(_TERMS, key=len, reverse=True)))})(?![\w/=-]|\.\w)|{_LITERAL}"
)


def in_resource_terms(message: str) -> str:
    """Return a message with the resource's fields and the operator's flags in the place of options and file names."""
    return _TERM.sub(lambda found: _TERMS.get(found[0], found[0]), message)
