"""Build a small dump in the present folder, and plan a change of it."""

import json
from copy import deepcopy
from pathlib import Path

from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.eks_dump import Dump, stored


def cluster(labels=(), nodes=2):
    """Return a dump with fixed nodes of four cores."""
    dump = Dump(nodes)
    for node in dump.items:
        del node["metadata"]["labels"]["karpenter.sh/nodepool"]
        node["metadata"]["labels"].update(labels)
    return dump


def custom(api_version, kind, name, **spec):
    return {**stored(kind, name, spec), "apiVersion": api_version}


def file_of(name, *objects):
    """Write objects as a user's manifests."""
    items = deepcopy(objects)
    for item in items:
        del item["metadata"]["uid"], item["metadata"]["creationTimestamp"]
    Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return name


def plan(dump, *options):
    """Return the gates that fail, or "pass", and the answer on one line."""
    Path("cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": dump.items}))
    command = "plan --snapshot cluster.json --no-prometheus --seeds 1 -j1 --no-report --results out".split()
    gates = ["--fail-on", "harm,not-evaluated"] if {"-f", "--set"}.intersection(options) else []
    result = CliRunner().invoke(cli, [*command, *gates, *options], catch_exceptions=False)
    assert result.exit_code in {0, 3}, result.output
    failed = result.stderr.partition("gate failed: ")[2].partition(" (")[0]
    return failed or "pass", " ".join(result.stdout.split())
