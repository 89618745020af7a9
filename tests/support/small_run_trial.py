"""Ask random edits of varied clusters, and check the answers against the nodes and the harm of whole runs.

    PYTHONPATH=tests python -m support.small_run_trial [--cases 200] [--first 0] [--keep FOLDER]

The truth for a cost is what the nodes of whole runs cost, never a price by requests. It has two seeds, and eight where
those disagree. The answer of the small run and that of two whole runs must pass no gate that the truth fails beyond its
noise, and claim no saving that it rules out. Ten cases in a row share a cluster and its baseline. With --keep, the next
call reuses the runs, so a threshold can be tried in minutes; empty the folder after a change of the engine.
"""

import argparse
import sys
import tempfile
from copy import deepcopy
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.inputs.spec.gate_conditions import CostLimit
from stowplan_autoscaling.questions.fitting import Change, Settings, write_directory
from stowplan_autoscaling.questions.plan.small_run.running import NeedsWholeClusterError
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.runs.measuring import read_measures
from stowplan_operator.garbage import relax_collector
from stowplan_operator.planning.fitting import analyze_and_fit
from stowplan_operator.planning.gate import statuses_of, tripped
from stowplan_operator.planning.question import Question
from stowplan_operator.planning.quick import Gate, small_answer
from support.varied_clusters import cluster_of

CASES, PER_CLUSTER = 200, 10
LEAST_DECIDED = 0.3
COST_LIMITS = (10, 25, 50, 100, 200, 400, 1000)
_SEEDS = 8
_STANDARD_ERRORS = 3
_LEAST_SAVED = 0.6
"""A saving is ruled out if the truth's range does not reach this share of it."""
_SAME_COST = 3.0
"""USD a month, or a hundredth of a node."""


@dataclass
class Result:
    """`reason` says why the small run declined under --fail-on harm. Each fault and block names its scope and gate."""

    description: str
    reason: str = ""
    figures: list[str] = field(default_factory=list)
    faults: list[str] = field(default_factory=list)
    needless_blocks: list[str] = field(default_factory=list)


def random_edit(cluster, rng):
    """Return the description of an edit of one workload, and the change."""
    services = [workload for workload in cluster.workloads if workload.kind != "DaemonSet"]
    unusual = [workload for workload in services if not workload.name.startswith("app")]
    choices = unusual if unusual and rng.random() < 0.4 else services
    workload = choices[rng.integers(len(choices))]
    keys = ("target", "min", "max") if workload.target else ("replicas", "replicas", "replicas")
    key = str(rng.choice((*keys, "cpu", "memory", "limits", "load")))
    factor = float(rng.choice((0.5, 0.7, 0.9, 1.1, 1.2, 1.4, 1.7, 2.0)))
    if key in {"limits", "max"}:
        # Only a lower one can do harm.
        factor = float(rng.choice((0.3, 0.5, 0.7, 0.85, 1.2)))
    description = f"{workload.name} {key} x{factor}"
    if key == "load":
        return description, Change(load_factors={f"Deployment {workload.namespace}/{workload.name}": factor})
    wanted = ("HorizontalPodAutoscaler" if key in {"target", "min", "max"} else "Deployment", workload.name)
    edited = deepcopy(next(value for value in cluster.objects if (value["kind"], value["metadata"]["name"]) == wanted))
    edited["metadata"] = {"namespace": workload.namespace, "name": workload.name}
    spec, replicas = edited["spec"], workload.replicas.max()
    if key == "target":
        spec["metrics"][0]["resource"]["target"]["averageUtilization"] = round(workload.target * min(factor, 1.5))
    elif key == "min":
        spec["minReplicas"] = min(max(round(factor * replicas / 1.5), 1), spec["maxReplicas"])
    elif key == "max":
        spec["maxReplicas"] = max(round(factor * replicas), spec["minReplicas"])
    elif key == "replicas":
        spec["replicas"] = max(spec["replicas"] + round(5 * (factor - 1) + np.sign(factor - 1) / 2), 1)
    else:
        resources = spec["template"]["spec"]["containers"][0]["resources"]
        amounts = {"cpu": f"{round(workload.cpu * factor)}m", "memory": f"{round(workload.memory * factor)}Mi"}
        requests = amounts if key == "limits" else {key: amounts[key]}
        resources["requests"] |= requests
        if key == "limits" or (key == "memory" and factor > 1 and "memory" in resources["limits"]):
            resources["limits"] |= requests
    return description, Change(files={"edit.yaml": [edited]})


class Truth:
    """What whole runs show. The nodes add between `low` and `high` to the cost of a month."""

    def __init__(self, report, root):
        self.report = report
        before, after = (
            np.array([read_measures(str(Path(root, run.folder))).values["costPerMonth"] for run in candidate.runs])
            for candidate in report.candidates
        )
        control = report.candidates[1].control
        if control is not None and "costPerMonth" in control.metrics:
            # What the restart alone costs or saves is no effect of the change, unless the bill overrules that.
            restarted = np.array(control.metrics["costPerMonth"].values)
            before = {"control": restarted, "baseline": before, "neither": after}[control.cost_against]
        rises = after - before
        noise = _STANDARD_ERRORS * rises.std(ddof=1) / np.sqrt(len(rises))
        self.low, self.high = rises.mean() - noise, rises.mean() + noise
        self.is_harm = bool(report.rulings_of("proposed", "harm"))
        is_undecided = "harm" in statuses_of(report) and not self.is_harm
        self.is_agreed = max(np.ptp(before), np.ptp(after)) <= _SAME_COST and not is_undecided
        self._is_dearer = self.low > 0.01 * before.mean()

    def failed_gates(self):
        """Return the gates that it fails beyond its noise, by name. Its cost limit is the widest such."""
        conditions = ["pods-missing", "not-evaluated"]
        if self.is_harm:
            conditions += ["harm", "worse", "trade-off"]
        elif self._is_dearer:
            conditions.append("worse")
        gates = {name: Gate([name]) for name in tripped(statuses_of(self.report), conditions)}
        return gates | _cost_gates([int(self.low - _SAME_COST)] if self.low > _SAME_COST else [])

    def passed_gates(self):
        """Return the gates that it passes beyond its noise, by name. Of the cost limits, that is the tightest."""
        gates = {} if "harm" in statuses_of(self.report) else {"harm": Gate(["harm"])}
        return gates | _cost_gates([limit for limit in COST_LIMITS if limit > self.high][:1])


def _cost_gates(limits):
    return {f"cost {limit}": Gate((), CostLimit(limit, is_percent=False)) for limit in limits}


def written_case(case, folder):
    """Write the Simulation of a case, whose baseline runs are those of its cluster. Return its description and path."""
    cluster, history = cluster_of(case // PER_CLUSTER)
    edit, change = random_edit(cluster, np.random.default_rng([2, case]))
    root, baseline = Path(folder, f"case-{case}"), Path(folder, f"baseline-{case // PER_CLUSTER}").absolute()
    source = write_directory(
        str(root), analyze_and_fit(cluster.objects, history, change, Settings(catalog=cluster.catalog, seeds=2))
    )
    if not (root / "runs").exists():
        (root / "runs").mkdir()
        baseline.mkdir(exist_ok=True)
        (root / "runs/current").symlink_to(baseline)
    return f"{cluster.shape.name}; {edit}", source


def ask(case, folder, *, only_shortcuts=False):
    description, source = written_case(case, folder)
    root, result = str(Path(source).parent), Result(description)
    plan = larger = plan_of(source)
    whole = compare(plan, root, InProcess())

    def small(gate):
        """Return what `plan --quick` answers under a gate, or None if it goes on to the whole cluster."""
        question = Question(
            about=source, results=root, third_party={}, quick=True, fail_on=gate.fail_on, cost_limit=gate.limit
        )
        try:
            return small_answer(question, plan, root, InProcess(), Silent())
        except NeedsWholeClusterError as error:
            if "harm" in gate.fail_on:
                result.reason = str(error)
            return None

    # No gate lets a small run decide more than this one does.
    answer = small(Gate(["harm"]))
    is_shortcut = whole.candidates[1].priced_by == "requests" or (answer and "cost" in answer.candidates[1].metrics)
    truth = Truth(whole, root)
    if not truth.is_agreed and (is_shortcut or not only_shortcuts):
        while len(larger.seeds) < _SEEDS:
            larger = larger.with_another_seed()
        truth = Truth(compare(larger, root, InProcess()), root)
    result.figures.append(f"{'harm' if truth.is_harm else 'no harm'}, nodes {truth.low:+.0f} to {truth.high:+.0f}")
    # Two whole runs are checked for their price. About harm, `plan` would add the seeds that it needs.
    _check(result, truth, "whole", whole, lambda gate: whole if gate.limit else None)
    if answer:
        _check(result, truth, "small", answer, lambda gate: answer if "harm" in gate.fail_on else small(gate))
    return result


def _check(result, truth, scope, report, answer_under):
    """Add the faults and the needless blocks of one scope to a result."""
    for cost in (found for found in report.differences if found.metric == "costPerMonth"):
        result.figures.append(f"{scope} {cost.median:+.0f} by {report.candidates[1].priced_by}")
        # The headline of such a candidate says "May save".
        is_claimed = cost.outcome == "better" and not report.candidates[1].may_free_no_node
        if is_claimed and cost.median < -_SAME_COST and truth.low > _LEAST_SAVED * cost.median:
            result.faults.append(f"{scope} claims a saving")
    for name, gate in truth.failed_gates().items():
        if (answer := answer_under(gate)) and not gate.fails(answer):
            result.faults.append(f"{scope} passes {name}")
    for name, gate in truth.passed_gates().items():
        if (answer := answer_under(gate)) and gate.fails(answer):
            result.needless_blocks.append(f"{scope} fails {name}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--cases", type=int, default=CASES)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--keep", metavar="FOLDER")
    parser.add_argument("--only-shortcuts", action="store_true", help="add no seeds where only nodes gave a price")
    options = parser.parse_args()
    relax_collector()
    results = []
    with tempfile.TemporaryDirectory() as folder:
        for case in range(options.first, options.first + options.cases):
            results.append(result := ask(case, options.keep or folder, only_shortcuts=options.only_shortcuts))
            flaws = [f"FAULT: {text}" for text in result.faults] + [f"BLOCK: {text}" for text in result.needless_blocks]
            print(case, result.description, *result.figures, result.reason or "decided", *flaws, sep="; ", flush=True)
    decided, faulty = sum(not result.reason for result in results), sum(bool(result.faults) for result in results)
    blocked = sum(bool(result.needless_blocks) for result in results)
    print(f"Of {len(results)} cases, the small run decided {decided}; {faulty} had a fault, {blocked} a needless block")
    return int(faulty > 0 or (len(results) >= CASES and decided < LEAST_DECIDED * len(results)))


if __name__ == "__main__":
    sys.exit(main())
