"""Turn a Simulation's spec.change into the question that `stowplan plan` would ask."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Final

from stowplan_autoscaling.cosim.loading.load import parse_simulation, read_document
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.spec.gate_conditions import CostLimit
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

from .proposal.change import Proposal
from .proposal.overrides.patch_files import is_kustomization
from .question import Question

_MANIFESTS: Final = "spec.change.manifests"
_BASE: Final = "spec.change.base"
_PATCHES: Final = "spec.change.patches"


def with_change(question: Question, spec: SimulationSpec) -> Question:
    """Return the question with the change and the gates of a spec. Its own gates and seeds come first.

    Raises InputError.
    """
    change = spec.change
    if change is None:
        return question
    given = {_MANIFESTS: change.manifests, _BASE: change.base, _PATCHES: change.patches}
    texts = {name: text for name, text in given.items() if text}
    for name in (_MANIFESTS, _BASE):
        _refuse_kustomizations(given[name], name)
    proposal = Proposal(
        sets=change.set,
        files=[_MANIFESTS] if change.manifests else [],
        base=[_BASE] if change.base else [],
        patches=[_PATCHES] if change.patches else [],
        namespace=change.namespace or None,
    )
    limit = None if change.max_cost_increase is None else CostLimit.parse(change.max_cost_increase)
    return replace(
        question,
        proposal=proposal,
        texts=texts,
        fail_on=question.fail_on or change.fail_on,
        cost_limit=question.cost_limit or limit,
        seeds=question.seeds or (spec.seeds if "seeds" in spec.model_fields_set else None),
        quick=not change.whole_cluster,
        needs_figures=False,
    )


def _refuse_kustomizations(text: str, source: str) -> None:
    try:
        documents = list(read_yaml(text.encode(errors="replace"), source, is_lenient=True))
    except InputError:
        # The reader of manifests reports it, or accepts it as a flaw that the base has too.
        return
    if any(is_kustomization(document.value) for document in documents):
        message = "a Kustomization names files, and a text has none: give the output of `kustomize build`"
        raise InputError(source, "", "", message)


def asked_by_file(question: Question, source: str) -> Question:
    """Return the question that a Simulation file asks, which is the given one unless it has a change.

    Raises InputError.
    """
    # A pipe can be read only once, so the loader gets it, and refuses a change.
    document = read_document(source, Files(source)) if Path(source).is_file() else None
    if at(document, "spec").get("change") is None:
        return question
    from stowplan_autoscaling.questions.drill.settings import Settings as DrillSettings

    from .simulation_sources import WrittenSources

    try:
        simulation = parse_simulation(document)
    except FieldError as error:
        raise InputError.of(source, "", error) from None
    name, run = simulation.metadata.name, simulation.spec.run
    if run is not None and run.drills:
        question = replace(question, drills=DrillSettings(kinds=run.drills, tries_fixes=False))
    results = question.results or f"{name}-comparison"
    spec = {field: value for field, value in at(document, "spec").items() if field != "change"}
    sources = WrittenSources(
        name=name, spec=spec, third_party=question.third_party, source=source, files=Files(source), results=results
    )
    return with_change(replace(question, about=lambda: sources, results=results), simulation.spec)
