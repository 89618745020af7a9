"""Lay out the answer of `plan` and `compare`: the verdict, the change, harm, the figures, doubts, the next step."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import filterfalse
from typing import Final

from msgspec import structs

from stowplan_autoscaling.base.text.blocks import Answer, Block, FindingCard, FindingList, Listing, Paragraph
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.kubectl import UNKNOWN_CONTEXT
from stowplan_autoscaling.cosim.results.findings import chains, identity, is_harmful, rank
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.findings.wording import as_predicted, has_trait, is_held_up, kept_because
from stowplan_autoscaling.cosim.results.notes import AnswerKind, Note, place_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Finding

from . import cost_tables, parts
from .changes import change_blocks
from .checked import all_do_harm, doubt_blocks, effect_blocks, unstated_gaps
from .cluster_answer import cluster_answer, is_about_cluster
from .effect import untested_setting
from .explanations import change_explanations, replicas_for_requests
from .failed_gate import failed_gate_listing, gate_step
from .finding_cards import Patches, finding_card
from .growth import first_limits, growth_verdict, limit_blocks
from .harm_cards import CommandOf, gap_card, harm_cards, of_candidates
from .jobs import job_table
from .joined_edits import with_joined_step
from .labels import labels_of, with_group_names, with_labels
from .landing import landing_tables
from .manifests_answer import is_about_manifests, manifests_answer, of_new_installations
from .narrowing import narrowed
from .next_step import Correction, next_step
from .outcome_rows import alternative_outcomes
from .payback import payback_blocks
from .peaks import most_replicas_sentence, week_sentence
from .predictions import failed_checks
from .repairs import FIXED
from .repeating import Asked, command_with_change
from .resource_edits import meaning_sentences
from .rests_on import rests_on
from .side_effects import open_rulings
from .sizes import alternative_blocks, comparison_blocks
from .transitions import transition_blocks
from .verdict import Verdict, VerdictWord, is_open, outcome_of, verdict_of
from .waits import wait_listing, wait_table

_LINES: Final = 30
_LINES_OF_CHANGE: Final = 40
_PAYBACK_LINES: Final = 15
_CARDS: Final = 2
_ENOUGH_SEEDS: Final = 8
_IN_THE_RUNNING: Final = ("recommended", "inconclusive", "no difference")


def answer_of(
    report: ComparisonReport,
    *,
    with_costs: bool = True,
    options: Sequence[str] = (),
    details: bool = False,
    patches: Patches | None = None,
    asked: Asked | None = None,
) -> Answer:
    """Return the answer. Without `with_costs`, it has no tables of who costs what.

    `options` and `asked` are what a suggested command must repeat. With `details`, all blocks will be shown beside a
    table of all metrics, so those that only sum up others are left out. `patches` stand in for long fixes in commands.
    """
    report = report.real_names.view(report)
    if is_about_cluster(report):
        tune_options = asked.tune_options if asked else None
        return with_group_names(
            cluster_answer(
                narrowed(report),
                options,
                with_costs=with_costs,
                patches=patches,
                details=details,
                tune_options=tune_options,
            ),
            report.node_groups,
        )
    if parts.has_manifests_alone(report) and tuple(options) in {(), UNKNOWN_CONTEXT}:
        options = "--snapshot", "MANIFESTS"
        asked = asked and replace(asked, options=options)
    if is_about_manifests(report):
        return manifests_answer(narrowed(report), options, patches or {}, with_costs=with_costs, details=details)
    labels = labels_of(report)
    report = with_labels(report, labels)
    if asked is not None:
        asked = replace(asked, patches={labels.get(name, name): written for name, written in asked.patches.items()})
    verdict = growth_verdict(report) or verdict_of(report)
    if parts.has_manifests_alone(report):
        verdict = of_new_installations(verdict)
    blocks: list[Block] = [parts.incomplete(report), *verdict.paragraphs]
    told: list[Finding] = []
    lines = _LINES
    if report.review is None:
        blocks += _ranking(report)
    else:
        of_change, told = _change_blocks(report, verdict, asked or Asked(options), patches, details=details)
        blocks += of_change
        lines = _LINES_OF_CHANGE
    if report.seeds:
        blocks += _background(narrowed(report), told, with_costs=with_costs, details=details)
    blocks.append(Listing("Warnings", parts.warnings(report), is_folded=True))
    if report.review is None and report.failed_gate is not None:
        blocks += [
            failed_gate_listing(report),
            Paragraph(sentence(f"Next: {gate_step(report, report.failed_gate)}"), is_apart=True),
        ]
    elif report.review is None and asked is not None:
        blocks.append(_step_for_recommended(report, asked))
    if report.review and report.review.undo and len(report.candidates) == 2:
        blocks = payback_blocks(report, report.review.undo, blocks)
        lines += _PAYBACK_LINES
    return with_group_names(Answer(report.name, blocks, lines=lines), report.node_groups)


def notes_for_stderr(report: ComparisonReport, notes: Iterable[Note]) -> list[Note]:
    """Return those notes of the loaded Simulation that the answer neither states nor leaves to its details."""
    kind: AnswerKind = "ranking"
    gaps = report.coverage.gaps
    if is_about_cluster(report):
        kind = "cluster"
    elif is_about_manifests(report):
        kind = "manifests"
    elif report.review is not None:
        kind = "change"
    settled = {gap.note for gap in gaps} - {gap.note for gap in unstated_gaps(report)}
    return [note for note in notes if note not in settled and place_of(note, kind) == "stderr"]


def headline_of(report: ComparisonReport) -> tuple[str, ...]:
    """Return the headline that `stowplan plan` prints, and the rest of a verdict that is too long for one."""
    blocks = answer_of(report, with_costs=False).blocks
    paragraphs = [block for block in blocks if isinstance(block, Paragraph)]
    place = next(place for place, paragraph in enumerate(paragraphs) if paragraph.role == "headline")
    count = 1 if is_about_cluster(report) else 2
    return tuple(paragraph.text for paragraph in paragraphs[place : place + count] if paragraph.text)


def _behind_gaps(report: ComparisonReport) -> list[Finding]:
    """Return the findings that the cards of the gaps show already."""
    gaps = report.coverage.gaps
    shown = {(gap.finding.code, gap.finding.cause, gap.finding.objects) for gap in gaps if gap.finding is not None}
    findings = (found for candidate in report.candidates for found in candidate.findings)
    return [found for found in findings if (found.code, found.cause, found.objects) in shown]


def _change_blocks(
    report: ComparisonReport, verdict: Verdict, asked: Asked, patches: Patches | None, *, details: bool
) -> tuple[list[Block], list[Finding]]:
    """Return the blocks below the headline about a change of a real cluster, and the findings that they tell."""
    subjects = [Subject(report, candidate) for candidate in report.candidates if not candidate.is_baseline]
    command_of = partial(command_with_change, options=asked.options, change=asked.change, patches=patches)
    causes = {subject.candidate.name: causes_of(report, subject.candidate) for subject in subjects}
    told = [found for own in causes.values() for found in own]
    told += _behind_gaps(report)
    remaining = {subject.candidate.name: _remaining(subject, told) for subject in subjects}
    told += [found for own in remaining.values() for found in own]
    elsewhere = _remaining_harm(narrowed(report)) if report.seeds else {}
    elsewhere = {name: [found for found in own if found not in told] for name, own in elsewhere.items()}
    told += [found for own in elsewhere.values() for found in own]
    fixed = {subject.candidate.name: list(map(_fixed_line, subject.fixed())) for subject in subjects}
    harm, correction = _harm(report, causes, command_of, verdict), None
    if len(subjects) == 1 and outcome_of(subjects[0]) is VerdictWord.HARM:
        harm, correction = with_joined_step(harm, subjects[0], causes, command_of) or _without_first_step(harm)
    if correction is not None:
        edits_by_command = {command_of(found): found.edits for found in subjects[0].candidate.findings}
        correction = correction._replace(edits=edits_by_command.get(correction.command, ()))
    objections = [*harm, *_open_questions(report, verdict, subjects)]
    change: list[Block] = [
        *change_blocks(report, details=details),
        Paragraph(meaning_sentences(report), is_apart=True),
        Paragraph(most_replicas_sentence(report)),
    ]
    figures = _figures(report, subjects, details=details)
    figures += landing_tables([subject.candidate for subject in subjects], details=details)
    figures.append(Paragraph(f"{rests_on(report, verdict.told)} {week_sentence(report)}".strip(), is_apart=True))
    # Of several alternatives, the table is the answer.
    blocks: list[Block] = [*change, *objections, *figures] if len(subjects) == 1 else [*figures, *change, *objections]
    if (
        len(subjects) == 1
        and outcome_of(subjects[0]) is VerdictWord.CAUTION
        and (test := untested_setting(subjects[0]))
    ):
        blocks.append(Paragraph(test.why, is_apart=True))
    blocks += [
        *effect_blocks(report, subjects, verdict),
        Listing("Fixed", parts.by_candidate(fixed), most=2, is_folded=all_do_harm(subjects)),
        FindingList(_cards(remaining, command_of), title="Still a problem", most=_CARDS, least=1),
        FindingList(_cards(elsewhere, command_of), title="Already a problem", most=1),
    ]
    if len(subjects) == 1 and not causes[subjects[0].candidate.name] and not untested_setting(subjects[0]):
        blocks += change_explanations(subjects[0].candidate, subjects[0].objects)
    blocks += [*doubt_blocks(report, subjects), failed_gate_listing(report)]
    return [*blocks, next_step(report, verdict, asked, correction)], told


def _without_first_step(blocks: list[Block]) -> tuple[list[Block], Correction | None]:
    """Return the blocks without the step of their first finding, and that step, which ends the answer."""
    for place, block in enumerate(blocks):
        if isinstance(block, FindingList) and block.findings:
            first, *rest = block.findings
            step = next((line for line in first.lines if line.label in {"Fix", "Try", "Next"}), None)
            if step is None:
                break
            is_edit = step.label != "Next"
            # The label of an edit says what its trial showed, so that line stays.
            lines = [line for line in first.lines if is_edit or line is not step]
            shortened = replace(block, findings=[replace(first, lines=lines, command=""), *rest])
            return [*blocks[:place], shortened, *blocks[place + 1 :]], Correction(step.text, first.command, is_edit)
    return blocks, None


def _cards(findings: Mapping[str, Sequence[Finding]], command_of: CommandOf) -> list[FindingCard]:
    return of_candidates(
        {
            name: [finding_card(as_predicted(found), command_of(found)) for found in own]
            for name, own in findings.items()
        }
    )


def _ranking(report: ComparisonReport) -> list[Block]:
    """Return the candidates of a Simulation that describes no real cluster, with their outcomes."""
    if not report.seeds:
        return []
    basis = parts.backtest_sentence(report.backtest)
    return [
        parts.ranking_table(report),
        Paragraph(parts.table_note(report), "note"),
        wait_listing(report),
        wait_table(report),
        *transition_blocks(report),
        Paragraph(basis, "note", link=("See the curves", "backtest") if report.backtest else None),
    ]


def _step_for_recommended(report: ComparisonReport, asked: Asked) -> Paragraph:
    """Return the next step of `compare`."""
    name = report.verdict.recommended
    if not name or len(report.candidates) == 1 or not report.is_complete:
        return Paragraph("")
    if len(report.seeds) == 1:
        text = f"Next: one run may favor {name} by chance. Confirm it with --seeds 4."
        return Paragraph(text, is_apart=True, command=asked.command_with_seeds(4))
    # More seeds are no help for a candidate that is ruled out for another reason.
    in_the_running = {row.candidate for row in report.verdict.ranking if row.status in _IN_THE_RUNNING}
    is_undecided = any(report.rulings_of(candidate, "undecided") for candidate in in_the_running)
    if report.needs_more_seeds or is_undecided:
        seeds = max(2 * len(report.seeds), _ENOUGH_SEEDS)
        text = f"Next: compare again with --seeds {seeds}, since more runs may settle this."
        return Paragraph(text, is_apart=True, command=asked.command_with_seeds(seeds))
    if name == report.baseline:
        text = f"Next: keep the settings of {name}, or compare other candidates."
    else:
        text = f"Next: apply the settings of {name} to your cluster. --details lists them."
    return Paragraph(text, is_apart=True)


def _figures(report: ComparisonReport, subjects: Sequence[Subject], *, details: bool) -> list[Block]:
    if not report.seeds:
        return []
    if report.has_own_goals or not subjects:
        ranking = parts.ranking_table(report), Paragraph(parts.table_note(report), "note")
        return [*ranking, wait_listing(report), wait_table(report)]
    if len(subjects) == 1 and not details and _has_moot_figures(subjects[0]):
        return [replace(parts.ranking_table(report), title="Before and after", is_folded=True)]
    if len(subjects) == 1:
        blocks = [*comparison_blocks(subjects[0]), replicas_for_requests(subjects[0].candidate)]
    else:
        # The cards of an alternative that does harm have its figures.
        passing = [subject for subject in subjects if not is_open(report, subject.candidate.name)]
        blocks = [*alternative_blocks(report), *alternative_outcomes(passing), wait_listing(report)]
    blocks.append(wait_table(report))
    candidates = sorted(report.candidates, key=lambda candidate: not candidate.is_baseline)
    blocks.append(job_table(candidates, is_relevant=any(subject.concerns_jobs for subject in subjects)))
    if not details:
        blocks.append(replace(parts.ranking_table(report), title="Before and after", is_folded=True))
    return blocks


def _has_moot_figures(subject: Subject) -> bool:
    """Return whether a change fails a check at the same cost. Its sizes may count pods that cannot run."""
    return bool(failed_checks(subject.report, subject.candidate.name)) and not subject.has_moved(parts.MONTHLY)


def _harm(
    report: ComparisonReport, causes: dict[str, list[Finding]], command_of: CommandOf, verdict: Verdict
) -> list[Block]:
    """Return the harm to any workload of the cluster, with its cause and its fix."""
    limits = first_limits(report, causes)
    cards, limit_cards = {}, {}
    for name, own in causes.items():
        limit = limits.get(name)
        cards[name] = harm_cards(report, name, sorted(own, key=lambda found: found != limit), command_of, verdict.told)
        if limit in own and cards[name]:
            # A limit that does harm has one card with that harm.
            limit_cards[name] = [cards[name].pop(0)]
        else:
            limit_cards[name] = [finding_card(as_predicted(limit), command_of(limit))] if limit else []
    title = "Other harm" if any(limit_cards.values()) else ""
    return [*limit_blocks(report, limits, limit_cards), FindingList(of_candidates(cards), title=title, most=_CARDS)]


def _open_questions(report: ComparisonReport, verdict: Verdict, subjects: Sequence[Subject]) -> list[Block]:
    """Return what the seeds leave open, and what could not be evaluated."""
    undecided, by_chance, gaps = {}, {}, {}
    for subject in subjects:
        name = subject.candidate.name
        rulings = open_rulings(subject)
        undecided[name] = [sentence(f"it {ruling.text}") for ruling in filterfalse(subject.is_chance, rulings)]
        by_chance[name] = [sentence(f"it {ruling.text}") for ruling in filter(subject.is_chance, rulings)]
        own = report.coverage.gaps_of(name)
        if own and len(subjects) == 1 and not any(ruling.blocks for ruling in report.rulings):
            # Its remedy is the answer's next step.
            own[0] = structs.replace(own[0], remedy="")
        gaps[name] = [gap_card(gap) for gap in own if gap.finding or gap.reason not in verdict.told]
    has_verdict = len(subjects) > 1 or any(ruling.blocks for ruling in report.rulings)
    return [
        Listing("Undecided", parts.by_candidate(undecided), most=2, is_folded=all_do_harm(subjects)),
        Listing("Perhaps by chance", parts.by_candidate(by_chance), is_folded=True),
        FindingList(of_candidates(gaps), title="Not evaluated" if has_verdict else "", most=_CARDS + 1),
    ]


def _fixed_line(found: Finding) -> str:
    """Return a problem that a change ends. Its nodes and their cost are left out, as they are not the saving."""
    if found.code in FIXED:
        # The finding of an HPA also names its workload.
        objects = found.objects[:1] if found.code.startswith("hpa-") else found.objects
        return FIXED["replicas-not-ready" if is_held_up(found) else found.code].format(named(objects))
    if found.code != "node-kept":
        return f"The change would end this problem: {sentence(finding_card(found).title)}"
    detail = str(found.evidence.get("detail", ""))
    if found.cause == "when-empty":
        return f"{named(found.objects)} would also remove underused nodes."
    if found.cause in {"consolidate-after", "unneeded-time"} and detail:
        return f"{named(found.objects)} would no longer keep an unneeded node for {detail}."
    cause = kept_because(found.cause, found.objects, detail)
    return sentence(f"unneeded nodes would no longer stay because {cause}")


def _remaining(subject: Subject, told: Sequence[Finding]) -> list[Finding]:
    """Return the problems that a change leaves, unless the harm that it does is the news."""
    if subject.report.rulings_of(subject.candidate.name, "harm"):
        return []
    selected = (found for found in subject.remaining() if any(map(subject.report.selects, found.objects)))
    return [found for found in selected if found not in told]


def _remaining_harm(report: ComparisonReport) -> dict[str, list[Finding]]:
    """Return the real cluster's harm that each harmless change leaves, so that "no harm" does not read as healthy."""
    return {
        candidate.name: [
            *_symptoms(Subject(report, candidate)),
            *(finding for finding in candidate.findings if has_trait(finding, Trait.RECORDED)),
        ]
        for candidate in report.candidates
        if not candidate.is_baseline and not any(ruling.blocks for ruling in report.rulings_of(candidate.name))
    }


def _symptoms(subject: Subject) -> list[Finding]:
    """Return what the snapshot shows as broken in the objects that a change reaches."""
    symptoms = (found for found in subject.baseline.findings if found.code == SYMPTOM)
    return [found for found in symptoms if subject.is_cluster_wide or not subject.objects.isdisjoint(found.objects)]


def _background(report: ComparisonReport, told: Sequence[Finding], *, with_costs: bool, details: bool) -> list[Block]:
    """Return what is not about the change. It is folded, except for a Simulation that describes no real cluster."""
    is_folded = report.review is not None
    costs = cost_tables.blocks_of(report, is_whole=details) if with_costs else []
    notes = [note for note in report.notes if not (is_folded and note.is_decisive)]
    evidence = list(report.verdict.lines)
    blocks: list[Block] = []
    if is_folded:
        blocks += [replace(table, digest="") for table in costs]
        guess = cost_tables.guess_sentence(report)
        if costs and any(one.allocation and one.allocation.label for one in report.candidates):
            # The user has asked for this table with --by.
            blocks[:1] = replace(costs[0], is_folded=False), Paragraph(guess, "note")
        elif guess:
            evidence.append(guess)
        evidence.append(cost_tables.fullness(report))
    else:
        blocks += [Paragraph(cost_tables.fullness(report), link=("Who costs what", "costs")), *costs]
        evidence.insert(0, parts.heading(report))
    coverage = parts.coverage_lines(report.coverage, with_blocking=not is_folded)
    has_gaps = bool(report.coverage.gaps)
    return [
        *blocks,
        Listing("Coverage", coverage, is_folded=is_folded or not has_gaps),
        FindingList(_other_findings(report, told), title="Findings", most=_CARDS + 1, least=0, is_folded=is_folded),
        Listing("Assumptions", [note.sentences for note in notes], most=5, least=0, is_folded=is_folded),
        Listing("Evidence", list(filter(None, evidence)), is_folded=True),
    ]


def _other_findings(report: ComparisonReport, told: Sequence[Finding]) -> list[FindingCard]:
    """Return a card for each finding that is not `told`. Those of the recommended candidate come first."""
    best = report.verdict.recommended
    shared: dict[tuple[str, ...], FindingCard] = {}
    cards: dict[str, list[FindingCard]] = {}
    for candidate in sorted(report.candidates, key=lambda one: (one.name != best, not one.is_baseline)):
        own = cards[candidate.name] = []
        for found in sorted(candidate.findings, key=rank):
            if found not in told:
                card = finding_card(found, seeds=len(report.seeds))
                own.append(shared.setdefault(identity(found) if found.code else (found.text,), card))
    return of_candidates(cards)


def _new_findings(current: CandidateReport, proposed: CandidateReport) -> list[Finding]:
    """Return the findings that the baseline lacks, or has for fewer objects. The costliest come first."""
    known = {identity(each): set(each.objects) for each in current.findings if each.code}
    found = [
        each
        for each in proposed.findings
        if each.code and (identity(each) not in known or set(each.objects) - known[identity(each)])
    ]
    return sorted(found, key=rank)


def causes_of(report: ComparisonReport, proposed: CandidateReport) -> list[Finding]:
    """Return the findings that explain harm: the new ones about harmed workloads, or else the others about them."""
    current = next(candidate for candidate in report.candidates if candidate.is_baseline)
    new = _new_findings(current, proposed)
    harms = [ruling for ruling in report.rulings_of(proposed.name) if ruling.blocks and ruling.metric]
    # An HPA's finding names the HPA, which usually has the name of its workload.
    harmed = {Key.parse(each.workload).path for each in harms}
    is_total = any(not each.workload for each in harms)
    harmful = [
        each for each in sorted(proposed.findings, key=rank) if is_harmful(each) or has_trait(each, Trait.EXPLAINS_HARM)
    ]
    own = [each for each in harmful if harmed & {Key.parse(name).path for name in each.objects}]
    new_elsewhere = [each for each in harmful if each in new] if is_total else []
    return chains([each for each in own if each in new] or own or new_elsewhere)
