"""Which refusals of a dry run are certain. tests/integration/test_check.py asks a real API server."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from stowplan_operator.api.call import Reply
from stowplan_operator.cli.scaling_tests.cluster import ChangeError
from stowplan_operator.cli.scaling_tests.dry_run import _DryRun


@pytest.mark.parametrize(
    ("status", "message", "is_certain"),
    [
        (422, 'ScaledObject "web" is invalid: spec.triggers: Required value', True),
        (400, 'admission webhook "vscaledobject.kb.io" denied the request: Deployment "web" not found', False),
        (403, "scaledobjects.keda.sh is forbidden", False),
    ],
)
def test_only_a_refusal_of_the_object_itself_is_certain(status, message, is_certain):
    refusal = ChangeError(message, Reply(status=status, message=message))
    cluster = SimpleNamespace(path=AsyncMock(return_value="/web"), write=AsyncMock(side_effect=refusal))
    changes = SimpleNamespace(apply=[{"kind": "ScaledObject", "metadata": {"name": "web"}}], patch=[], delete=[])
    dry_run = _DryRun(cluster, None)
    asyncio.run(dry_run.check("step scale", changes))
    assert [objection.is_certain for objection in dry_run.objections] == [is_certain]
