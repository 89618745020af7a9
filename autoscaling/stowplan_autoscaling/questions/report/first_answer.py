"""The page of an answer for which the whole cluster did not run."""

from __future__ import annotations

from datetime import date
from pathlib import Path

from stowplan_autoscaling.cosim.results.survey import read_cluster_name
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_autoscaling.questions.tune.result import TuningReport

from . import costs, node_map
from .advice_table import advice_section
from .answer import answer_section
from .charts import Charts
from .page import page
from .steps import Steps


def first_answer_page(
    comparison: ComparisonReport, folder: Path, advice: TuningReport | None, made: date | None, steps: Steps
) -> str:
    """Return the page with the advice, if there is any, and the cluster's findings and costs, if they are known."""
    sections, charts = [], Charts()
    if advice is not None:
        sections.append(("advice", "Advice", advice_section(advice, folder, charts, answer=steps.advice)))
    if comparison.seeds:
        answer, named = steps.answer_of(comparison), comparison.real_names.view(comparison)
        sections.append(
            ("verdict", "Verdict", answer_section("verdict", answer, picture=node_map.build(named, folder)))
        )
        sections.append(("costs", "Who costs what", costs.build(named, charts)))
    question = "what does it cost, and why?" if advice is None else "what should its settings be?"
    cluster = read_cluster_name(folder) or comparison.name
    return page(f"{cluster}: {question}", "From what the cluster recorded", sections, charts, made)
