"""Ask random edits of all that is not a workload, and of placement rules, and check the verdicts against churn.

    PYTHONPATH=tests python -m support.rebuilt_trial [--count 150] [--first 0] [--keep FOLDER]

Edits are of simulated fields of loading/schema/fields.py, and of the instance type of a pool or group. The truth is a
whole run before which every autoscaled node is lost and every workload is restarted, with the edit and without it. It
calls an edit harm if only with it a workload lacks pods for six minutes, or its rollout hangs. An edit that outdates
nodes also gets a run in which they are drained, and is harm if only with it a workload of several replicas has no ready
pod. While the seeds contradict the answer, more run, up to eight, and an edit is counted apart if they harm no workload
in common. The truth sees only missing pods, so two more answers are counted apart: a broken reference, as of a Service,
and harm that the replay measures under load for an edit of the size or number of pods, such as a lower maxReplicas.
Five edits in a row share a cluster. With --keep, the next call reuses the truths; empty the folder after a change of
the engine.
"""

import argparse
import json
import re
import sys
import tempfile
from collections import Counter, defaultdict
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

import msgspec
import numpy as np

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.engine.assembly import Assembly
from stowplan_autoscaling.cosim.engine.observers.loop_reports import loop_reports
from stowplan_autoscaling.cosim.engine.observers.pods import READY, STARTING
from stowplan_autoscaling.cosim.loading.schema.fields import RULES, Use, use_of
from stowplan_autoscaling.cosim.results.sink import NullSink
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.questions.diff.restarts import outdated_nodes
from stowplan_autoscaling.questions.fitting import Change, Settings, write_directory
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.questions.judge.checks.updates import refused_updates
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.results import Recorder, RunHeader
from stowplan_autoscaling.supply.loops.node_taints import set_unschedulable
from stowplan_operator.garbage import relax_collector
from stowplan_operator.planning.fitting import analyze_and_fit
from stowplan_operator.planning.gate import statuses_of
from support.furnished_clusters import OTHER_VALUES, furnished, placement_values

COUNT, PER_CLUSTER = 150, 5
MOST_BLOCKED = 0.02
_PLACEMENT_SHARE = 0.15
_POOL_SHARE = 0.25
_TYPE_SHARE = 0.15
_OTHER_TYPES = ("c6a.2xlarge", "r6a.2xlarge", "m6a.xlarge", "r6a.xlarge", "m6a.4xlarge", "c6a.4xlarge")
"""The nodes are m6a.2xlarge."""
_INSTANCE_TYPE = "node.kubernetes.io/instance-type"
_FACTORS = (0.1, 0.3, 0.6, 0.9, 1.2, 2, 5)
_POD_SPEC = "spec.template.spec"
_LEAD_IN = 8 * 60 * MINUTE
_WINDOW = 32 * MINUTE
"""The peak of every load is over by then."""
_PATIENCE = 15 * MINUTE
_SHORT_MINUTES = 6
_BATCHES = 5
_MOST_SEEDS = 8
_SIZING = ("HorizontalPodAutoscaler", "ScaledObject", "VerticalPodAutoscaler", "LimitRange")


# ---- edits -----------------------------------------------------------------------------------------------------------


def _leaves(value, keys=()):
    """Yield the plain values of an object by path. A list of objects stands for its first."""
    if isinstance(value, list) and value and isinstance(value[0], dict):
        yield from _leaves(value[0], keys)
    elif isinstance(value, dict):
        for key, member in value.items():
            yield from _leaves(member, (*keys, key))
    else:
        yield keys, value


def _others(value):
    """Return other values of the same type."""
    if isinstance(value, bool):
        return [not value]
    if isinstance(value, int):
        return sorted({round(max(value, 1) * factor) for factor in _FACTORS} - {value})
    if isinstance(value, str) and (amount := re.fullmatch(r"(\d+)(|m|Mi|Gi|%)", value)):
        return [f"{number}{amount[2]}" for number in _others(int(amount[1]))]
    return ["other"] if isinstance(value, str) else []


def _set(value, keys, new):
    if isinstance(value, list) and keys:
        return [_set(value[0], keys, new), *value[1:]]
    return {**value, keys[0]: _set(value.get(keys[0], {}), keys[1:], new)} if keys else new


def _choices(target):
    """Return the values that each simulated field of an object may get."""
    rules = RULES[target["apiVersion"].rpartition("/")[0], target["kind"]]
    if target["kind"] in WORKLOAD_KINDS:
        given = {f"{_POD_SPEC}.{path}": values for path, values in placement_values(target["metadata"]["name"]).items()}
        return {tuple(path.split(".")): given[path] for path in rules if rules[path] is Use.PLACEMENT and path in given}
    choices = {keys: _others(value) for keys, value in _leaves(target)}
    choices |= {tuple(path.split(".")): values for path, values in OTHER_VALUES.get(target["kind"], {}).items()}
    simulated = (keys for keys in choices if use_of(rules, ".".join(keys)).is_simulated)
    return {keys: choices[keys] for keys in simulated if choices[keys]}


def _type_edit(cluster, name, group):
    """Return the description of a move of the NodePool, or of a node group, to one instance type, and the change."""
    if cluster.shape.autoscaler == "groups":
        return f"node group: instance type = {name}", Change(group_edits={"groups": {group: {"instanceType": name}}})
    pool = deepcopy(next(value for value in cluster.objects if value["kind"] == "NodePool"))
    pool["metadata"] = {"name": pool["metadata"]["name"]}
    template = pool["spec"]["template"]["spec"]
    kept = [requirement for requirement in template["requirements"] if "instance-" not in requirement["key"]]
    template["requirements"] = [*kept, {"key": _INSTANCE_TYPE, "operator": "In", "values": [name]}]
    return f"NodePool: instance type = {name}", Change(files={"edit.yaml": [pool]})


def random_edit(cluster, rng):
    """Return the description of an edit of one field, and the change."""

    def one_of(options):
        return options[rng.integers(len(options))]

    by_kind = defaultdict(list)
    for value in cluster.objects:
        by_kind[value["kind"]].append(value)
    kinds = [kind for _, kind in RULES if kind in by_kind and kind not in {*WORKLOAD_KINDS, "Pod"}]
    draw = rng.random()
    if draw < _PLACEMENT_SHARE:
        kinds = ["Deployment"]
    elif draw < _PLACEMENT_SHARE + _TYPE_SHARE and cluster.shape.autoscaler != "none":
        return _type_edit(cluster, one_of(_OTHER_TYPES), one_of(cluster.nodes).group)
    elif draw > 1 - _POOL_SHARE and cluster.shape.autoscaler == "groups":
        group, nodes = one_of(list(Counter(node.group for node in cluster.nodes).items()))
        bound, size = one_of(("min", "max", "max")), max(nodes + one_of((-4, -1, 0, 1, 3)), 1)
        return f"node group: {bound} = {size}", Change(group_edits={"groups": {group: {bound: size}}})
    elif draw > 1 - _POOL_SHARE:
        kinds = [kind for kind in kinds if kind in {"Node", "NodePool", "EC2NodeClass"}]
    target = deepcopy(one_of(by_kind[one_of(kinds)]))
    target["metadata"] = {
        key: target["metadata"][key] for key in ("name", "namespace", "labels") if key in target["metadata"]
    }
    keys, values = one_of(list(_choices(target).items()))
    new = one_of(values)
    description = f"{target['kind']} {target['metadata']['name']}: {'.'.join(keys)} = {json.dumps(new)[:110]}"
    return description, Change(files={"edit.yaml": [_set(target, keys, new)]})


def _lean(loaded):
    """Return a simulation that looks for no causes, and accepts any backtest: the history's nodes never change."""
    recording = loaded.spec.recording.model_copy(update={"max_error_percent": 1000})
    return replace(_with(loaded, recording=recording), is_diagnosed=False)


def _with(loaded, **fields):
    spec = loaded.spec.model_copy(update=fields)
    return replace(loaded, simulation=loaded.simulation.model_copy(update={"spec": spec}))


def written_case(case, folder):
    """Return the description and the plan of a case. An edit that is refused as invalid is drawn again."""
    cluster, history = furnished(case // PER_CLUSTER)
    rng, baseline = np.random.default_rng([3, case]), Path(folder, f"baseline-{case // PER_CLUSTER}")
    for attempt in range(20):
        edit, change = random_edit(cluster, rng)
        root = Path(folder, f"case-{case}-{attempt}")
        try:
            files = analyze_and_fit(cluster.objects, history, change, Settings(catalog=cluster.catalog, seeds=1))
            plan = plan_of(write_directory(str(root), files), most_seeds=4)
        except InputError as error:
            refusal = error
            continue
        if any(refused_updates(*plan.loaded.values())):
            continue
        baseline.mkdir(exist_ok=True)
        (root / "runs").mkdir()
        (root / "runs/current").symlink_to(baseline)
        return f"{cluster.shape.name}; {edit}", replace(
            plan, loaded={name: _lean(side) for name, side in plan.loaded.items()}
        )
    raise refusal


# ---- the truth -------------------------------------------------------------------------------------------------------


class Churn:
    """A whole run, in whose lead-in the nodes are lost a fifth at a time, and then each workload is restarted."""

    def __init__(self, loaded, seed):
        sampling = loaded.spec.sampling.model_copy(update={"period": _WINDOW})
        loaded = _with(loaded, settle=_LEAD_IN, seed=seed, sampling=sampling)
        self.run = Assembly(loaded, Recorder(RunHeader.of(loaded, loop_reports(loaded)), NullSink()), lambda _: None)
        self.server, self.rng = self.run.server, np.random.default_rng(seed)

    def shortages(self):
        """Return by workload how many pods it lacked for some minutes, and 1 for each rollout that hung."""
        self.run.start()
        self._wait(lambda: True)
        self._replace_nodes()
        names = list(self.server.all("Deployment"))
        found = {f"rollout of {name}": 1 for name in self.rng.permutation(names) if not self._restart(str(name))}
        missing, start = defaultdict(list), self.run.world.start
        assert self.run.kernel.now <= start
        for time in range(start, start + _WINDOW, MINUTE):
            self.run.kernel.run(time)
            for name, workload in self.run.book.workloads.items():
                missing[name].append((workload.replicas or 0) - workload.states[READY] - workload.states[STARTING])
        for name, counts in missing.items():
            lasting = max(min(counts[first:][:_SHORT_MINUTES]) for first in range(len(counts) - _SHORT_MINUTES))
            found |= {name: lasting} if lasting > 0 else {}
        return found

    def _wait(self, is_done):
        for _ in range(_PATIENCE // (20 * SECOND)):
            self.run.kernel.run(self.run.kernel.now + 20 * SECOND)
            if is_done():
                return True
        return False

    def _replace_nodes(self):
        provider = self.run.provider
        names = self.rng.permutation(list(provider.machines)) if self.run.supply else []
        for batch in np.array_split(names, _BATCHES):
            for name in filter(provider.machines.__contains__, map(str, batch)) if len(batch) else ():
                set_unschedulable(self.server, name, unschedulable=True)
                for key in list(provider.pods_on(name)):
                    self.server.delete("Pod", key, grace=0)
                provider.terminate(name, "Expired")
            self._keep_minimums()
            self._wait(lambda: not self.run.book.pending)

    def _keep_minimums(self):
        """Let each node group return to its minimum, as the cloud does whatever the autoscaler's limits are."""
        simulation = self.run.world.simulation
        if self.run.supply and simulation.spec.supply.cluster_autoscaler is not None:
            for pool in simulation.pools:
                self.run.supply._keep_minimum(pool)

    def _restart(self, name):
        """Restart a Deployment, and return whether no old pod is left."""
        found = self.server.get("Deployment", name)
        template = found.spec.template
        metadata = msgspec.structs.replace(template.metadata, annotations={"restarted": "true"})
        spec = msgspec.structs.replace(found.spec, template=msgspec.structs.replace(template, metadata=metadata))
        self.server.update("Deployment", msgspec.structs.replace(found, spec=spec))

        def is_done():
            status = self.server.get("Deployment", name).status
            return status.updated_replicas == status.replicas

        return self._wait(is_done)


def outages(loaded, seed):
    """Return the workloads of several replicas that have no ready pod at some time while outdated nodes are drained."""
    loaded = _with(loaded, seed=seed)
    run = Assembly(loaded, Recorder(RunHeader.of(loaded, loop_reports(loaded)), NullSink()), lambda _: None)
    run.start()
    were_up, down = set(), set()
    for time in range(run.world.start, run.world.start + _WINDOW, SECOND):
        run.kernel.run(time)
        for name, workload in run.book.workloads.items():
            if workload.states[READY]:
                were_up.add(name)
            elif name in were_up and (workload.replicas or 0) > 1:
                down.add(name)
    return down


def truth_of(plan, seed, folder):
    """Return the workloads that the edit harms in one seed, whether they lack pods, go down or cannot roll out."""

    def shortages(loaded):
        file = Path(folder, f"{loaded.digest}-{seed}.json")
        if not file.exists():
            file.write_text(json.dumps(Churn(loaded, seed).shortages()))
        return json.loads(file.read_text())

    before, after = map(shortages, plan.loaded.values())
    harmed = [name for name, pods in after.items() if pods > before.get(name, 0)]
    old, new = plan.loaded.values()
    if not harmed and outdated_nodes(new) and (down := outages(new, seed)):
        harmed = sorted(down - outages(old, seed))
    return [name.split()[-1] for name in harmed]


# ---- the trial -------------------------------------------------------------------------------------------------------


def answer_of(plan):
    """Return the answer under --fail-on harm,not-evaluated, and its first reason."""
    if findings := static_findings(*plan.loaded.values()):
        return "broken reference" if findings[0].check == "reference" else "harm", findings[0].message
    report = compare(plan, str(Path(plan.source).parent), InProcess())
    if any(ruling.blocks and ruling.metric for ruling in report.rulings) and len(report.seeds) == 1:
        # `plan` begins with two seeds. One is enough to show that nothing changes.
        report = compare(plan.with_another_seed(), str(Path(plan.source).parent), InProcess())
    if blocking := [ruling for ruling in report.rulings if ruling.blocks]:
        checked = [ruling for ruling in blocking if not ruling.metric]
        kinds = {change.kind for change in report.review.diff_of("proposed")}
        return "harm" if checked or kinds.isdisjoint(_SIZING) else "harm under load", (checked or blocking)[0].text
    if "not-evaluated" in statuses_of(report):
        return "not evaluated", report.coverage.gaps_of("proposed")[0].reason
    return "pass", ""


def _outcome(answer, harms):
    """Return the outcome of an answer, given the workloads that each seed harms."""
    if any(harms) and not set.intersection(*map(set, harms)):
        return "seeds disagree"
    if harms[0]:
        return "PASSED HARM" if answer == "pass" else "stopped harm"
    return {"pass": "passed harmless", "harm": "BLOCKED HARMLESS"}.get(answer, answer)


def ask(case, folder, truths):
    """Return the outcome of a case, and a line about it."""
    description, plan = written_case(case, folder)
    answer, reason = answer_of(plan)
    harms = [truth_of(plan, 0, truths)]
    while (outcome := _outcome(answer, harms)) in {"PASSED HARM", "BLOCKED HARMLESS"} and len(harms) < _MOST_SEEDS:
        harms.append(truth_of(plan, len(harms), truths))
    harmed = next((names[0] for names in harms if names), "")
    return outcome, "; ".join(filter(None, (description, outcome, reason[:200], harmed and f"truth: {harmed}")))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--count", type=int, default=COUNT)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--keep", metavar="FOLDER")
    options = parser.parse_args()
    relax_collector()
    outcomes = Counter()
    with tempfile.TemporaryDirectory() as folder:
        Path(truths := options.keep or folder).mkdir(parents=True, exist_ok=True)
        for case in range(options.first, options.first + options.count):
            outcome, line = ask(case, folder, truths)
            outcomes[outcome] += 1
            print(case, line, sep="; ", flush=True)
    print(f"Of {options.count} edits:", ", ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common()))
    blocked = outcomes["BLOCKED HARMLESS"]
    return int(outcomes["PASSED HARM"] > 0 or blocked > MOST_BLOCKED * (blocked + outcomes["passed harmless"]))


if __name__ == "__main__":
    sys.exit(main())
