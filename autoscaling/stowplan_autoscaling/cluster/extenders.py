"""Extenders in a simulation: Python functions that stand where the configuration has URLs.

A simulation does no HTTP of its own. The caller passes a function for each `urlPrefix`, or one under `ANY_URL` for all
the rest; the command line's `--call-extenders` passes one that posts to the real extender.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from stowplan_scheduler.effects import Outcome

if TYPE_CHECKING:
    from stowplan_scheduler.config import Extender
    from stowplan_scheduler.extender import ExtenderCall
    from stowplan_scheduler.objects import Node, Pod

ANY_URL: Final = "*"


@dataclass(frozen=True)
class ExtenderRequest:
    """One call, and what a real extender would know from its own watches.

    `pods()`: the pods that have not ended, with or without a node. `memory`: this extender's own state; it is empty at
    the start of each run.
    """

    call: ExtenderCall
    pods: Callable[[], Iterable[Pod]]
    nodes: Callable[[], Iterable[Node]]
    memory: dict[Any, Any]

    @property
    def verb(self) -> str:
        """filter, prioritize, preempt or bind."""
        return self.call.verb.value

    @cached_property
    def args(self) -> dict[str, Any]:
        """The JSON that kube-scheduler would post."""
        args: dict[str, Any] = json.loads(self.call.body())
        return args


ExtenderFunction = Callable[[ExtenderRequest], Any]
"""Returns the reply as JSON values. What it raises is a failed call. After a successful bind the simulation binds."""


def function_for(extender: Extender, functions: Mapping[str, ExtenderFunction]) -> ExtenderFunction | None:
    """The one for its URL, with or without a closing slash; else the one for any URL."""
    url = extender.url_prefix.rstrip("/")
    return next((each for key, each in functions.items() if key.rstrip("/") == url), functions.get(ANY_URL))


def why_unanswered(extenders: Sequence[Extender], functions: Mapping[str, ExtenderFunction]) -> str:
    """The error for the first extender that has no function; "" if all have one."""
    for index, extender in enumerate(extenders):
        if function_for(extender, functions) is None:
            # A user or a query may be a credential.
            url = "its URL" if "@" in extender.url_prefix or "?" in extender.url_prefix else extender.url_prefix
            return (
                f"extenders[{index}]: {url} is not called unless you allow it: stowplan simulate and "
                "stowplan compare take --extender for a Python function, or --call-extenders for the real one"
            )
    return ""


class SimulatedExtenders:
    """The extenders of one run."""

    def __init__(
        self,
        functions: Mapping[str, ExtenderFunction],
        pods: Callable[[], Iterable[Pod]],
        nodes: Callable[[], Iterable[Node]],
    ) -> None:
        self._functions = functions
        self._pods = pods
        self._nodes = nodes
        self._memories: dict[str, dict[Any, Any]] = {}

    def answer(self, call: ExtenderCall) -> Outcome:
        """The outcome of the effect that holds `call`."""
        function = function_for(call.extender, self._functions)
        if function is None:
            return call.no_reply("the simulation has no function for this extender")
        memory = self._memories.setdefault(call.extender.url_prefix, {})
        try:
            reply = function(ExtenderRequest(call, self._running, self._nodes, memory))
            return reply if isinstance(reply, Outcome) else call.outcome(200, json.dumps(reply).encode())
        except Exception as error:  # noqa: BLE001 - a broken extender fails its call, as over HTTP
            return call.no_reply(f"{type(error).__name__}: {error}")

    def _running(self) -> list[Pod]:
        return [pod for pod in self._pods() if not pod.is_terminal]
