"""Predict the kept live trials with today's code, and write the figures of docs/accuracy.md and the README.

    make accuracy

It needs no cluster. `make live-savings ARGS="--keep ..."` adds a recording.
"""

from dataclasses import dataclass

from conftest import REPOSITORY
from live.page import markdown, with_table
from live.savings import KEPT, TRIALS, Figure, figure_of, noise_of, predict, read_truth
from live.waits import KEPT_WAITS, Waits, predicted_waits, table_of_waits

USED_FOR_THE_MODEL = {"loops-1", "node-groups-1", "consolidation-1", "jobs-5"}
"""A recording is held out until the model is corrected with it. Add it here then."""

TITLES = {
    "loops": "A profile, HPAs and Karpenter",
    "node-groups": "The Cluster Autoscaler",
    "consolidation": "Karpenter's consolidation",
    "jobs": "Jobs under Karpenter",
    "releases": "Releases under WhenEmpty",
}

CHANGES = {
    ("loops", "pack"): "A packing profile",
    ("loops", "all"): "That profile, higher HPA targets and a shorter consolidateAfter",
    ("node-groups", "pack"): "A packing profile",
    ("node-groups", "threshold"): "A higher scale-down threshold",
    ("node-groups", "all"): "That profile and threshold, and higher HPA targets",
    ("consolidation", "pack"): "A packing profile",
    ("consolidation", "requests"): "30% lower requests",
    ("consolidation", "when-empty"): "The policy WhenEmpty",
    ("jobs", "pack"): "A packing profile",
    ("jobs", "keep-nodes"): "A longer consolidateAfter",
    ("releases", "pack"): "A packing profile",
    ("releases", "placebo"): "A profile that scores as the default does",
}

PACKED = {"jobs": "Jobs that may not be evicted", "releases": "a quiet cluster after releases"}


@dataclass(frozen=True)
class Prediction:
    trial: str
    recording: str
    change: str
    noise: float
    cost: Figure
    replica_hours: Figure | None = None

    @property
    def error(self):
        return abs(self.cost.predicted - self.cost.real)

    @property
    def is_held_out(self):
        return self.recording not in USED_FOR_THE_MODEL


def predictions_for(name, folder, results):
    trial = TRIALS[name](int(folder.name.removeprefix(f"{name}-")))
    truth = read_truth(trial, folder)
    for arm in trial.changes:
        print(f"{folder.name}: {arm}", flush=True)
        answer = predict(trial, folder, arm, results / folder.name)
        figures = [figure_of(trial, truth, arm, answer, metric) for metric in trial.metrics if metric in truth[arm]]
        yield Prediction(name, folder.name, arm, noise_of(trial, truth), *figures)


def span(values, unit="", sign=""):
    least, most = (f"{value:{sign}z.1f}{unit}" for value in (min(values), max(values)))
    return least if least == most else f"{least} to {most}"


def headline(predictions):
    """Return the sentences on the errors of the answers."""
    error = max(row.error for row in predictions)
    held_out = sum(row.is_held_out for row in predictions)
    return (
        f"**The change of cost that `plan` stated was at most {error:.1f} percentage points off**. "
        f"This was measured with known prices, on {len(predictions)} real changes, "
        f"{held_out or 'none'} of them held out. "
        f"Two unchanged clusters differ by {span([row.noise for row in predictions], '%')}.\n"
    )


def packing_sentence(predictions):
    """Return what packing alone really changed."""
    packed = {}
    for row in predictions:
        if row.change == "pack":
            packed.setdefault(PACKED.get(row.trial, "Deployments"), []).append(row.cost.real)
    sentences = []
    for workloads, changes in packed.items():
        effect = "it changed the cost" if sentences else "bin-packing alone changed the real cost"
        sentences.append(f"For {workloads}, {effect} by {span(changes, '%', '+')}.")
    return " ".join(sentences) + "\n"


def trial_cell(rows):
    """Return the title of a recording, with its noise and its backtest."""
    first = rows[0]
    backtest = span([row.cost.backtest for row in rows], "%", "+")
    held_out = ", held out" if first.is_held_out else ""
    return f"{TITLES[first.trial]}{held_out} (noise {first.noise:.1f}%, backtest {backtest})"


def table_of_changes(predictions):
    """Return a row for each change. Only the first row of a recording names its trial."""

    def cells(figure):
        return (f"{figure.predicted:+.1f}%", f"{figure.real:+.1f}%") if figure else ("", "")

    lines = [("Trial", "Change", "Cost, stated", "Real", "Replica-hours, predicted", "Real")]
    for recording in dict.fromkeys(row.recording for row in predictions):
        rows = [row for row in predictions if row.recording == recording]
        for row in rows:
            trial = trial_cell(rows) if row is rows[0] else ""
            lines.append((trial, CHANGES[row.trial, row.change], *cells(row.cost), *cells(row.replica_hours)))
    return markdown(lines)


def rewrite(path, **parts):
    page = path.read_text(encoding="utf-8")
    for name, text in parts.items():
        page = with_table(page, name, text)
    path.write_text(page, encoding="utf-8")


def main():
    predictions = []
    for name in TITLES:
        for folder in sorted(KEPT.glob(f"{name}-*")):
            predictions.extend(predictions_for(name, folder, REPOSITORY / "build/accuracy"))
    rewrite(REPOSITORY / "README.md", accuracy=headline(predictions))
    summary = f"{headline(predictions)}\n{packing_sentence(predictions)}"
    rewrite(REPOSITORY / "docs/accuracy.md", accuracy=summary, changes=table_of_changes(predictions))
    waits = predicted_waits(Waits(1), KEPT_WAITS, REPOSITORY / "build/accuracy/waits")
    rewrite(REPOSITORY / "docs/accuracy.md", waits=table_of_waits(Waits(1), KEPT_WAITS, waits))


if __name__ == "__main__":
    main()
