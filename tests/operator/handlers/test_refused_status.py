"""A status that the API server refuses is replaced by one that says so, and nothing hangs."""

import asyncio
import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from stowplan_operator.api.call import Reply, encode
from stowplan_operator.api.errors import ApiError
from stowplan_operator.handlers.conditions import conditions_of
from stowplan_operator.handlers.objects import Objects
from stowplan_operator.handlers.reconcile import differs, status_write
from stowplan_operator.handlers.simulations.runs import Known, time_of
from stowplan_operator.handlers.simulations.status import run_status, simulation_progress
from stowplan_operator.handlers.writing import StatusWriter
from support.situations import PACK, Cluster, profile
from support.status_schema import check_status

NIGHTLY = {"metadata": {"name": "a", "uid": "u", "generation": 1}, "spec": {"run": {"schedule": "0 3 * * *"}}}


class Server:
    """One object. A status whose JSON has the word `refuses` is answered with `reply`."""

    def __init__(self, kind, value):
        self.kind, self.value, self.version, self.events = kind, value, 1, []
        self.refuses, self.reply = None, Reply(status=422, reason="Invalid", message="status.x: Invalid value")
        self.objects = Objects()
        self.objects.seen(kind, value)

    async def call(self, call):
        status = json.loads(call.body)["status"]
        check_status(self.kind, status)
        if self.refuses is not None and self.refuses in json.dumps(status):
            return self.reply
        self.version += 1
        metadata = {**self.value["metadata"], "resourceVersion": str(self.version)}
        return Reply(status=200, body=encode({**self.value, "metadata": metadata, "status": status}))

    @property
    def stored(self):
        return self.objects.of(self.kind)[0]

    def write(self, status):
        """Return the Warnings of a write."""
        self.events = []
        writer = StatusWriter(self, SimpleNamespace(emit=self.events.append), self.objects)
        asyncio.run(writer.apply(status_write(self.kind, self.stored, status)))
        return [event.reason for event in self.events if event.type == "Warning"]

    def finish(self, day, message, **more):
        result = {"reason": "Completed", "message": message, "findingCount": 0, **more}
        return self.write(run_status(self.stored, {**result, "completionTime": f"2026-01-0{day}T03:00:09Z"}, 0))


@pytest.mark.parametrize(("refuses", "kept"), [("Second", "First."), ("lastResult", None)])
def test_a_refused_answer_fails_its_run_and_the_next_run_starts(refuses, kept):
    server = Server("Simulation", NIGHTLY)
    server.finish(1, "First.")
    server.refuses = refuses
    assert server.finish(2, "Second.", requestedAt="now") == ["StatusRefused"]
    status = server.stored.status
    succeeded = conditions_of(status)["Succeeded"]
    assert (succeeded["status"], status["summary"]["state"]) == ("False", "StatusRefused")
    assert "status.x: Invalid value" in succeeded["message"]
    assert (status.get("lastResult", {}).get("message"), status["result"]["requestedAt"]) == (kept, "now")

    waiting = simulation_progress(server.stored, Known(), time_of(status["result"], "completionTime"))
    assert waiting.run is None
    assert not differs(run_status(server.stored, waiting.result, 0), status)
    assert simulation_progress(server.stored, Known(), waiting.due).run is not None
    server.refuses = None
    assert (server.finish(3, "Third."), server.stored.status["summary"]["state"]) == ([], "Completed")


def test_a_profile_says_so_once_and_is_still_routed_by_what_runs():
    cluster = Cluster(profile("dense", PACK))
    cluster.settle()
    wanted = cluster.status("dense")
    server = Server("SchedulerProfile", profile("dense", PACK))
    server.refuses = "lastGood"
    assert (server.write(wanted), server.write(wanted)) == (["StatusRefused"], [])
    status = server.stored.status
    assert (conditions_of(status)["StatusRefused"]["status"], status["running"]["mode"]) == ("True", "Active")
    assert differs(wanted, {**wanted, "conditions": status["conditions"]})
    server.refuses = None
    server.write(wanted)
    assert "StatusRefused" not in conditions_of(server.stored.status)


@pytest.mark.parametrize(
    ("code", "message", "is_replaced"),
    [
        (500, "etcdserver: request is too large", True),
        (403, 'admission webhook "a" denied the request: no', True),
        (403, 'User "a" cannot patch resource "simulations/status"', False),
        (500, "etcdserver: leader changed", False),
    ],
)
def test_no_answer_is_given_up_for_trouble_that_passes(code, message, is_replaced):
    server = Server("Simulation", NIGHTLY)
    server.refuses, server.reply = "First", Reply(status=code, message=message)
    if is_replaced:
        assert server.finish(1, "First.") == ["StatusRefused"]
    else:
        with pytest.raises(ApiError, match=str(code)):
            server.finish(1, "First.")
        assert (server.stored.status, server.events) == ({}, [])


def test_there_is_a_warning_even_if_every_status_is_refused():
    server = Server("Simulation", NIGHTLY)
    server.refuses = "conditions"
    with pytest.raises(ApiError, match="422"):
        server.finish(1, "First.")
    (event,) = server.events
    assert (event.type, event.reason, event.regarding.uid) == ("Warning", "StatusRefused", "u")
    assert "status.x: Invalid value" in event.note


def test_the_columns_show_no_earlier_answer_while_the_status_of_a_run_is_refused():
    server = Server("Simulation", NIGHTLY)
    server.finish(1, "First.", saving="9 USD")
    server.refuses = "progress"
    edited = replace(server.stored, generation=2)
    running = {"reason": "Running", "message": "it runs", "progress": "loading"}
    assert server.write(run_status(edited, running, 0)) == ["StatusRefused"]
    summary = server.stored.status["summary"]
    assert (summary["state"], summary.keys()) == ("StatusRefused", {"state", "message"})


def test_an_empty_part_is_left_out_and_a_zero_is_not():
    server = Server("Simulation", NIGHTLY)
    server.finish(1, "First.", payback={}, advice=None)
    assert server.stored.status["lastResult"].keys() & {"payback", "advice", "findingCount"} == {"findingCount"}
