"""spec.change: the question of `stowplan plan`, with text in the place of files."""

from __future__ import annotations

from typing import Annotated, Final

from pydantic import AfterValidator, Field, model_validator

from stowplan_autoscaling.inputs.errors import shown

from .base import FromList, Part, option, parts
from .candidates import AmountText
from .gate_conditions import OF_COMPARISONS, CostLimit
from .values import problem

_LONGEST_TEXT: Final = 200_000
_CONDITIONS: Final = (*OF_COMPARISONS, "failed", "degraded")
"""The last two are statuses of drills."""


def _bounded(text: str) -> str:
    # The usual message would quote the text, which may hold a secret.
    if len(text) > _LONGEST_TEXT:
        raise problem(f"has {len(text):,} characters: at most {_LONGEST_TEXT:,} are allowed")
    return text


def _condition(text: str) -> str:
    if text not in _CONDITIONS:
        raise problem(f"{shown(text)}: must be one of {', '.join(_CONDITIONS)}")
    return text


def _cost_limit(text: str) -> str:
    try:
        CostLimit.parse(text)
    except ValueError as error:
        raise problem(str(error)) from None
    return text


_Text = Annotated[str, AfterValidator(_bounded), Field(json_schema_extra={"maxLength": _LONGEST_TEXT})]
_Condition = Annotated[str, AfterValidator(_condition), Field(json_schema_extra={"enum": list(_CONDITIONS)})]


class ChangeSpec(Part):
    """A change to judge, as `stowplan plan` does. It is never applied. Whoever may read the Simulation can read it."""

    set: Annotated[tuple[Annotated[str, Field(max_length=4096)], ...], FromList] = parts(
        "Settings as for --set, such as hpa/shop/web:target=80.", max_length=256
    )
    manifests: _Text = option("", "The YAML that you would apply, as for -f. It may hold a SchedulerProfile.")
    base: _Text = option("", "The manifests before the change, as for --base.")
    patches: _Text = option(
        "", "Strategic merge patches as for --patch, a Kustomization whose patches are inline, or an undo's edits.json."
    )
    namespace: str = option("", "Namespace of the changed objects that name none, as for --namespace.", max_length=63)
    fail_on: Annotated[tuple[_Condition, ...], FromList] = option(
        ["harm", "not-evaluated"],
        "The results that make the condition Harmless False, as for --fail-on.",
        max_length=len(_CONDITIONS),
    )
    max_cost_increase: Annotated[AmountText, AfterValidator(_cost_limit)] | None = option(
        None, "The largest rise in cost that passes: an amount a month (200), or a percentage (5%)."
    )
    whole_cluster: bool = option(False, "Always run the whole cluster, as `stowplan plan` does without --quick.")

    @model_validator(mode="after")
    def _check(self) -> ChangeSpec:
        if not (self.set or self.manifests or self.patches):
            raise problem("at least one of set, manifests, patches must be set")
        return self
