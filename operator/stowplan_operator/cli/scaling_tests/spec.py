"""The file that `stowplan check` runs."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Annotated, Any, BinaryIO, Final, Literal, Self

from pydantic import AfterValidator, ValidationError, model_validator

from stowplan_autoscaling.cosim.loading.load import read_document
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.base import NAME_PATTERN, FreeForm, FromList, Names, Part, needed, option, parts
from stowplan_autoscaling.inputs.spec.errors import field_error
from stowplan_autoscaling.inputs.spec.values import Duration, PositiveDuration, problem
from stowplan_autoscaling.questions.fitting.snapshot import read_objects
from stowplan_autoscaling.questions.patches.repository.kustomizations import KUSTOMIZATIONS

Object = dict[str, Any]

_API_VERSION: Final = re.compile(r"([a-z0-9][-a-z0-9.]*/)?v[a-z0-9]+")
_STRINGS: Final = re.compile(r""""(\\.|[^"\\])*"|'(\\.|[^'\\])*'|`[^`]*`""")
_BOOL: Final = re.compile(r"[=<>]\s*bool\b", re.IGNORECASE)


def _why_unnamed(value: Object) -> str:
    """Why an object cannot be addressed; "" if it can."""
    metadata, version = value.get("metadata"), value.get("apiVersion")
    if not isinstance(version, str) or not _API_VERSION.fullmatch(version):
        return "needs an apiVersion, such as apps/v1"
    if not isinstance(value.get("kind"), str):
        return "needs a kind"
    name = metadata.get("name") if isinstance(metadata, dict) else None
    if not isinstance(metadata, dict) or not isinstance(name, str) or name in {"", ".", ".."}:
        return "needs metadata.name"
    namespace = metadata.get("namespace") or "default"
    return "" if isinstance(namespace, str) and re.fullmatch(NAME_PATTERN, namespace) else "has an invalid namespace"


def _named(value: Object) -> Object:
    if why := _why_unnamed(value):
        raise problem(why)
    return value


Objects = Annotated[tuple[Annotated[FreeForm, AfterValidator(_named)], ...], FromList]


class Expectation(Part):
    """A PromQL expression that must hold by a deadline."""

    name: str = option("", "Name in the output. Default: the query.", max_length=200)
    query: str = needed(
        "PromQL. It holds if it returns at least one series, and every value is within the bounds.",
        min_length=1,
        max_length=10_000,
    )
    equals: float | None = option(None, "The value of every series.", allow_inf_nan=False)
    at_least: float | None = option(None, "The lowest value allowed.", allow_inf_nan=False)
    at_most: float | None = option(None, "The highest value allowed.", allow_inf_nan=False)
    within: Duration = option("5m", "It must begin to hold this long after the step's changes, at the latest.")
    hold: Duration = option("0s", "It must then hold for this long without a break.", alias="for")
    throughout: Literal["step", "test"] | None = option(
        None,
        "It must go on holding until its step ends, or from its step until the test ends. The first break fails it. "
        "With this field, `within` defaults to 0s.",
    )
    once: bool = option(False, "It passes once it has held, even if it is false again at the end of its step.")
    may_be_absent: bool = option(False, "It may pass although a selector of its query never had a series.")

    @model_validator(mode="before")
    @classmethod
    def _begin_at_once(cls, given: Any) -> Any:
        if isinstance(given, dict) and given.get("throughout") and given.get("within") is None:
            return {**given, "within": "0s"}
        return given

    @model_validator(mode="after")
    def _check_bounds(self) -> Self:
        low, high = self.at_least, self.at_most
        if self.once and self.throughout:
            raise problem("once excludes throughout")
        if self.equals is not None and (low, high) != (None, None):
            raise problem("equals excludes atLeast and atMost")
        if low is not None and high is not None and low > high:
            raise problem(f"atLeast ({low:g}) is above atMost ({high:g})")
        if not self.bounds and _BOOL.search(_STRINGS.sub("", self.query)):
            raise problem("a comparison with bool returns a series even when it is false: add equals: 1")
        return self

    @property
    def bounds(self) -> str:
        """In words; "" if any value will do."""
        given = {"exactly": self.equals, "at least": self.at_least, "at most": self.at_most}
        return " and ".join(f"{word} {value:.12g}" for word, value in given.items() if value is not None)

    def allows(self, value: float) -> bool:
        """Whether a value is within the bounds. NaN never is."""
        low, high = (self.at_least, self.at_most) if self.equals is None else (self.equals, self.equals)
        return (float("-inf") if low is None else low) <= value <= (float("inf") if high is None else high)


class Changes(Part):
    """Writes to the cluster, made in the order of these fields."""

    files: Names = parts("Manifests to apply: files, directories or patterns, relative to this file.", max_length=100)
    apply: Objects = parts("Objects to apply, with server-side apply.", max_length=1000)
    patch: Objects = parts("JSON merge patches: apiVersion, kind, metadata.name and what changes.", max_length=1000)
    delete: Objects = parts("Objects to delete: apiVersion, kind and metadata.name.", max_length=1000)


class Step(Changes):
    """Changes, and what must follow from them."""

    name: str = needed("Name in the output.", min_length=1, max_length=200)
    expect: Annotated[tuple[Expectation, ...], FromList] = parts(
        "Checked side by side. The next step begins when all have held.", max_length=100
    )


class ScalingTestSpec(Part):
    """What to do and what to expect."""

    namespace: str = option("default", "For objects that name none.", pattern=NAME_PATTERN, max_length=63)
    interval: PositiveDuration = option("5s", "Between two evaluations of a query.")
    steps: Annotated[tuple[Step, ...], FromList] = needed("Run in order, until one fails.", max_length=1000)
    cleanup: Changes = option({}, "Made at the end, also after a failure. Then the test deletes what it created.")

    @model_validator(mode="after")
    def _check_expectations(self) -> Self:
        if not any(step.expect for step in self.steps):
            raise problem("no step has an expect list, so the test could not fail")
        waits = [any(wanted.hold or not wanted.throughout for wanted in step.expect) for step in self.steps]
        for number, step in enumerate(self.steps):
            scopes = {wanted.throughout for wanted in step.expect}
            if ("step" in scopes and not waits[number]) or ("test" in scopes and not any(waits[number:])):
                raise problem(
                    f"steps[{number}] would end at once, so throughout would check nothing: "
                    "add a duration such as for: 5m, or an expectation to wait for"
                )
        return self


class Metadata(Part):
    """Of the test."""

    name: str = needed("Name of the JUnit test suite.", pattern=NAME_PATTERN, max_length=253)


class ScalingTest(Part):
    """A file for `stowplan check`; not a custom resource."""

    api_version: Literal["stowplan.io/v1alpha1"]
    kind: Literal["ScalingTest"]
    metadata: Metadata
    spec: ScalingTestSpec


def read_test(path: str, stdin: BinaryIO | None = None) -> ScalingTest:
    """The test, with the objects of each `files` at the front of its `apply`. Raises InputError."""
    files = Files(path, stdin)
    try:
        test = ScalingTest.model_validate(read_document(path, files))
    except ValidationError as error:
        raise InputError.of(path, "", field_error(error, ScalingTest)) from None

    def inlined(changes: Changes, field: str) -> Changes:
        objects = []
        names = list(files.expand(changes.files, f"{field}.files", path))
        for name in names:
            if Path(name).name in KUSTOMIZATIONS:
                raise InputError(
                    name, "", "", "render this folder with `kubectl kustomize`, and name the output instead"
                )
        for name in names:
            for each in read_objects(name) if Path(name).resolve() != Path(path).resolve() else ():
                if why := _why_unnamed(each):
                    raise InputError(name, each["kind"], "", why)
                objects.append(each)
        return changes.model_copy(update={"files": (), "apply": (*objects, *changes.apply)})

    steps = tuple(inlined(step, f"spec.steps[{index}]") for index, step in enumerate(test.spec.steps))
    spec = test.spec.model_copy(update={"steps": steps, "cleanup": inlined(test.spec.cleanup, "spec.cleanup")})
    return test.model_copy(update={"spec": spec})
