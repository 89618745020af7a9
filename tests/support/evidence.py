"""Load a small cluster without and with a change, and ask what a run would leave out. No simulation runs."""

import json
from copy import deepcopy

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import Change, Settings, write_directory
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of, coverage_of
from stowplan_operator.planning.fitting import analyze_and_fit
from stowplan_operator.sources.snapshot.redaction import redact


def manifest_of(cluster, kind, name, edits=()):
    """Return the manifest of an object of the cluster, with values at paths whose steps are separated by spaces."""
    found = next(value for value in cluster.of(kind) if value["metadata"]["name"] == name)
    value = {key: deepcopy(part) for key, part in found.items() if key != "status"}
    value["metadata"] = {key: part for key, part in value["metadata"].items() if key in {"name", "namespace", "labels"}}
    for path, new in dict(edits).items():
        *steps, last = path.split()
        inner = value
        for step in steps:
            inner = inner[int(step)] if step.isdigit() else inner.setdefault(step, {})
        if new is None:
            del inner[last]
        else:
            inner[last] = new
    return value


def loaded(folder, cluster, *manifests):
    """Return the plan of a change, whose candidates are "current" and "proposed"."""
    objects, changed = (
        [redact(value) for value in json.loads(json.dumps(some))] for some in (cluster.items, manifests)
    )
    change = Change(files={"change.yaml": changed}) if changed else None
    return plan_of(write_directory(str(folder), analyze_and_fit(objects, None, change, Settings(seeds=1))))


def blocking(plan):
    """Return the text of the gaps that leave the change not evaluated before any run."""
    gaps = coverage_of(plan, changes_of(plan), None, ()).gaps_of("proposed")
    return " ".join(f"{gap.reason}: {gap.remedy}" for gap in gaps if gap.part == "change" or gap.bears_on == "Always")
