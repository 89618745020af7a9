"""Each kind has one kopf handler, which queues its objects for its own operator."""

import asyncio

import kopf
import pytest

from stowplan_operator.handlers.kopf_handlers import register_handlers
from stowplan_operator.handlers.names import KINDS, PLURALS
from stowplan_operator.handlers.work_queue import Sighting


@pytest.mark.parametrize("kind", KINDS)
def test_a_kind_is_queued_for_one_of_two_operators_in_a_process(kind):
    own, other = [], []
    registry = kopf.OperatorRegistry()
    register_handlers(registry, own.append)
    register_handlers(kopf.OperatorRegistry(), other.append)
    handlers = registry._watching.get_all_handlers()
    (handler,) = (handler for handler in handlers if handler.selector.any_name == PLURALS[kind])
    value = {"metadata": {"name": "a", "uid": "u"}}
    for event in (None, "MODIFIED", "DELETED"):
        asyncio.run(handler.fn(type=event, body=kopf.Body(value), logger=None))
    assert own == [Sighting(kind, value, is_gone) for is_gone in (False, False, True)]
    assert other == []
