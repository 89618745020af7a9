"""The section "How this was made": enough to make it again, and what the numbers mean."""

from __future__ import annotations

from importlib.metadata import version
from typing import Final

from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.questions.answer.parts import period
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from .amounts import listed
from .markup import Child, Markup, chip, table, tag
from .sections import section

_INDICATIVE: Final = "Outcomes are weighed against the noise between seeds. Other metrics need six seeds."
_QUANTILES: Final = (
    "by linear interpolation (type 7); times until something happened by Kaplan–Meier, where pods to which it did "
    "not happen are censored"
)


def build(comparison: ComparisonReport) -> Markup:
    """The section."""
    origin = comparison.origin
    same_draws = "the same for all candidates, so that they get the same random draws"
    how = f"{origin.resamples:,} samples, seed {origin.bootstrap_seed}"
    duration = format_duration(round(comparison.duration * 1e9))
    options = f"--seed {comparison.seeds[0]} --seeds {len(comparison.seeds)} --duration {duration}"
    facts: list[tuple[str, Child]] = [
        ("Simulation", comparison.name),
        ("Simulated time", period(comparison)),
        ("Seeds", f"{listed([str(seed) for seed in comparison.seeds], 40)}: {same_draws}"),
        ("Stowplan", origin.version),
        ("Behaves as", f"Kubernetes {origin.kubernetes}"),
        ("Drawn with", f"Bokeh {version('bokeh')}"),
        ("Reproduce with", tag("code", f"stowplan compare -f simulation.yaml {options} --results DIR")),
        ("Ranges", _bands(comparison)),
        (
            "Differences",
            f"candidate minus baseline, paired by seed; 95% CI of the median by bootstrap ({how}). {_INDICATIVE}",
        ),
        ("Quantiles", _QUANTILES),
        ("Not modelled", "network, disks, kernels, and API latency beyond the stated delays"),
    ]
    pairs = [(tag("dt", title), tag("dd", fact)) for title, fact in facts]
    rows: list[list[Child]] = []
    for one in comparison.candidates:
        for run in one.runs:
            state: Child = chip("complete", "good") if run.is_complete else chip(run.stopped or "missing", "bad")
            rows.append([one.name, str(run.seed), tag("code", run.folder), tag("code", run.digest[:16]), state])
    head = ["candidate", "seed", "directory", "digest of the inputs", "run"]
    return section(
        "origin",
        "How this was made",
        "The same simulation, seeds and versions give byte-identical results.",
        tag("dl", pairs),
        tag("details", tag("summary", f"All {len(rows):,} runs"), table(head, rows, label="Runs", numbers=False)),
    )


def _bands(comparison: ComparisonReport) -> str:
    if len(comparison.seeds) >= 20:
        return "the median over seeds, with p5 and p95"
    return "the median over seeds, with min and max (fewer than 20 seeds)"
