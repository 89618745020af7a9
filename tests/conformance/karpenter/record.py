"""Asks another release of Karpenter than the default one, and writes its recorded answers.

    python tests/conformance/karpenter/record.py 1.16 "$(tests/conformance/build.sh karpenter-1.16)"

The release is asked once about every scenario of the default release. It keeps those that it answers otherwise, a
sample of the rest, and those of gen_releases.py, unless chance decides their outcome.
"""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))  # as a program it has only its own folder on the path

from conformance import compare_supply as judge
from conformance.karpenter import gen_releases
from conformance.karpenter.gen_volumes import Json, without_marks
from conformance.record import write
from conformance.run import GOLDEN
from conformance.upstream import pinned

FILES = ("karpenter/provisioning", "karpenter/disruption", "karpenter", "karpenter-volumes")
RUNS = 12
SAMPLED_EVERY = 25


def asked(program: str, scenarios: list[Json], runs: int) -> list[Json]:
    """Return the oracle's record of each scenario."""
    command = [program, "-runs", str(runs)]
    output = subprocess.run(command, input=json.dumps(scenarios), stdout=subprocess.PIPE, text=True, check=True).stdout
    records = [json.loads(line) for line in output.splitlines()]
    return [{**record, "variants": without_marks(record["variants"])} for record in records]


def of_default_release() -> list[Json]:
    """Return the records of the default release, all in the format with variants."""
    records = [record for name in FILES for record in judge.load(str(GOLDEN / f"{name}.jsonl.gz"))]
    return [{"deterministic": True, "variants": [record], **record} for record in records]


def aged(scenario: Json) -> Json:
    """Return the scenario with nodes of different ages. Among equally disruptive nodes, upstream chooses by chance."""
    nodes = [{"ageSeconds": 3660 + 60 * index, **node} for index, node in enumerate(scenario.get("nodes") or ())]
    return {**scenario, "nodes": nodes}


def main(release: str, program: str) -> None:
    """Record the answers."""
    before = of_default_release()
    alike, changed = [], []
    for old, new in zip(before, asked(program, [record["scenario"] for record in before], 1), strict=True):
        verdict, _ = judge.karpenter(old, new["variants"][0])
        (changed if verdict == "different" else alike).append(aged(old["scenario"]))
    print(f"{len(changed)} of {len(before)} answers are not among those of the default release")
    records = asked(program, [*changed, *alike[::SAMPLED_EVERY], *gen_releases.scenarios()], RUNS)
    kept = [record for record in records if record["sameSummary"]]
    print(f"{len(records) - len(kept)} of {len(records)} scenarios are left to chance")
    core = [int(number) for number in pinned("karpenter")[release].removeprefix("v").split(".")]
    type_sets: dict[tuple[str, ...], str] = {}
    for record in kept:
        record["scenario"]["release"] = core
        record["variants"] = [{"result": record["variants"][0]["result"]}]
        for claim in judge.claims(record["variants"][0]["result"]):
            claim["instanceTypes"] = type_sets.setdefault(tuple(claim["instanceTypes"] or ()), f"t{len(type_sets)}")
    header = {"typeSets": {name: types for types, name in type_sets.items()}}
    write(GOLDEN / f"karpenter/release-{release}.jsonl.gz", [header, *kept])


if __name__ == "__main__":
    main(*sys.argv[1:])
