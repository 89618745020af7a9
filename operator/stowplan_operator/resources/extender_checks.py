"""spec.extenders of a SchedulerProfile: the opt-in, their URLs, and what the scheduler's loader says about them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from stowplan_operator.net import UrlRules
from stowplan_scheduler.config import ConfigurationError, load_configuration

from .args_checks import problem_of
from .documents import configuration_of, extenders_of
from .problems import ProfileProblem
from .scheduler_profile import SchedulerProfile, SchedulerProfileSpec
from .url_checks import url_problems

NEEDS_OPT_IN: Final = "set spec.callExtenders: true to let the workers call them"
"""Earlier releases refused every profile with extenders. Such a stored profile must not start to bind pods merely
because the operator is upgraded."""


def different_extenders(profiles: Sequence[SchedulerProfile]) -> Iterator[ProfileProblem]:
    """Profiles that are to share one configuration, and have other extenders than the first."""
    for profile in profiles:
        if profile.spec.extenders != profiles[0].spec.extenders:
            message = f"must be those of {profiles[0].name}: a configuration has one list for all profiles"
            yield ProfileProblem(f"{profile.name}: spec.extenders", message)


def extender_problems(spec: SchedulerProfileSpec, urls: UrlRules | None) -> Iterator[ProfileProblem]:
    """All that is wrong with the extenders. `urls` None: any URL will do."""
    if not spec.extenders:
        return
    if urls is not None:
        yield from url_problems(spec.extenders, urls)
    try:
        load_configuration(configuration_of([{"schedulerName": "any"}], extenders_of(spec)))
    except ConfigurationError as error:
        for text in error.errors:
            found = problem_of(text) if text.startswith("extenders") else ProfileProblem("extenders", text)
            yield ProfileProblem(f"spec.{found.field}", found.message)
    if not spec.call_extenders:
        yield ProfileProblem("spec.extenders", NEEDS_OPT_IN)
