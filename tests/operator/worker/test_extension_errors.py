"""When a worker reports that an extender or a third-party plugin keeps failing, and when it stops."""

import json

import pytest
from msgspec.structs import replace

from stowplan_operator.worker.requests import UNKNOWN, BindPod, CallExtender, ReadPod
from stowplan_operator.worker.settings import MachineSettings, Mode
from stowplan_scheduler.config import load_configuration
from stowplan_scheduler.framework.interface import PerNodeScore
from stowplan_scheduler.profiles import plugin_traits
from support.builders import node, pod
from support.machines import CONFIG, SECOND, Desk, profile, settings, small, waiting

URL, SHARE = "https://gpu.kube-system.svc", "example.com/share"


def extended(*profiles, url=URL, **fields):
    managed = [{"name": SHARE, "ignoredByScheduler": True}]
    extender = {"urlPrefix": url, "filterVerb": "filter", "nodeCacheCapable": True, "managedResources": managed}
    return settings(*profiles, extenders=[extender | fields])


def gpu_pod(name="gpu"):
    return pod(name).req(**{SHARE: "1"}).scheduler("stowplan").build()


class Bench(Desk):
    """Plays the API server and an extender. `extender` returns the reply to a call, or None for no reply."""

    extender = staticmethod(lambda call: None)
    bind_status = 201

    def run(self, seconds):
        """Return the worker's report of its profile after that time."""
        for _ in range(seconds):
            requests = self.tick(SECOND)
            while requests:
                requests += self.serve(requests.pop(0))
        return self.machine.failing_extensions().get("stowplan", "")

    def serve(self, request):
        if isinstance(request, CallExtender):
            reply = self.extender(request.call)
            if reply is None:
                return self.answer(request, UNKNOWN, outcome=request.call.no_reply("the request timed out"))
            return self.answer(request, 200, outcome=request.call.outcome(200, json.dumps(reply).encode()))
        if isinstance(request, ReadPod):
            return self.answer(request, 200, pod=self.objects["Pod", request.key])
        if isinstance(request, BindPod):
            answered = self.answer(request, self.bind_status)
            return answered + (self.show_bound(request) if self.bind_status == 201 else [])
        return self.answer(request, 200)

    def bound(self):
        return [made.metadata.name for (kind, _), made in self.objects.items() if kind == "Pod" and made.spec.node_name]


def failing_bench():
    bench = Bench(small(), gpu_pod(), given=extended())
    assert bench.run(60) == ""
    assert bench.run(15)
    return bench


def test_a_silent_extender_is_reported_after_a_minute_with_its_error():
    bench = failing_bench()
    assert bench.run(0).startswith(f"extender {URL} has returned errors for over a minute")
    assert "default/gpu" in bench.run(0)
    assert "timed out" in bench.run(0)
    bench.extender = lambda call: {"Error": "it does not lead"}
    assert bench.run(75).endswith("it does not lead")


def test_a_bound_pod_that_does_not_need_the_extender_ends_nothing():
    bench = failing_bench()
    bench.see(waiting("web"))
    assert bench.run(1)
    assert bench.bound() == ["web"]


def test_it_ends_when_one_pod_that_needs_the_extender_is_bound():
    bench = failing_bench()
    bench.extender = lambda call: {"NodeNames": ["n1"]} if call.pod.key == "default/other" else None
    bench.see(gpu_pod("other"))
    assert (bench.run(50), bench.bound()) == ("", ["other"])
    assert bench.run(30)


def test_it_ends_when_the_extender_answers_that_no_card_has_room():
    bench = failing_bench()
    bench.extender = lambda call: {"FailedNodes": {"n1": "no card has room"}}
    assert (bench.run(11), bench.bound()) == ("", [])


@pytest.mark.parametrize("has_finalizer", [False, True])
def test_it_ends_when_the_last_pod_is_deleted(has_finalizer):
    bench, made = failing_bench(), gpu_pod()
    if has_finalizer:
        bench.see(replace(made, metadata=replace(made.metadata, deletion_timestamp="2027-01-01T00:00:00Z")))
    else:
        bench.lose(made)
    assert bench.run(0) == ""


@pytest.mark.parametrize("url", [URL, "https://other.kube-system.svc"])
def test_a_new_spec_starts_the_minute_again(url):
    bench = failing_bench()
    bench.machine.reconfigure(extended(profile(generation=2), url=url), bench.now)
    assert (bench.run(0), bench.run(60)) == ("", "")
    assert url in bench.run(25)


def test_the_spec_of_another_profile_ends_nothing():
    bench = failing_bench()
    bench.machine.reconfigure(extended(profile(), profile("other")), bench.now)
    assert bench.run(0)


@pytest.mark.parametrize("is_released", [True, False])
def test_a_burst_against_a_node_lock_is_reported_only_if_the_lock_stays(is_released):
    """Each bind locks the node for 15 seconds, so the last pods get errors for over two minutes."""
    roomy = node("n1").capacity(cpu="8", memory="32Gi", pods="20").build()
    bench = Bench(roomy, *(gpu_pod(f"p{number}") for number in range(10)), given=extended(bindVerb="bind"))
    locked_at = []

    def extender(call):
        if call.url.endswith("/filter"):
            return {"NodeNames": ["n1"]}
        if locked_at and not (is_released and bench.now > locked_at[-1] + 15 * SECOND):
            return {"Error": "node n1 is locked"}
        locked_at.append(bench.now)
        bench.show_bound(BindPod(id=0, key=call.pod.key, uid="", node="n1", epoch=0))
        return {}

    bench.extender = extender
    reports = {bench.run(1) for _ in range(240)}
    if is_released:
        assert (reports, len(bench.bound())) == ({""}, 10)
    else:
        assert bench.run(0).endswith("node n1 is locked")


def test_an_ignorable_extender_and_errors_of_the_api_server_are_not_reported():
    bench = Bench(small(), gpu_pod(), given=extended(ignorable=True))
    bench.bind_status = 403
    assert (bench.run(130), bench.bound()) == ("", [])


class PreferTier(PerNodeScore):
    name = "PreferTier"

    def __init__(self, args, handle):
        self.handle = handle

    def pre_score(self, pod, *more):
        assert self.handle.pod_lister(pod.key).key == pod.key
        return super().pre_score(pod, *more)

    def score_node(self, state, node):
        return len(node.node.metadata.labels["tier"])


def with_plugin(mode, *objects):
    plugins = {"PreferTier": PreferTier}
    listed = [{"schedulerName": "stowplan", "plugins": {"multiPoint": {"enabled": [{"name": "PreferTier"}]}}}]
    configuration = load_configuration({**CONFIG, "profiles": listed}, extra_plugins=plugin_traits(plugins))
    given = MachineSettings(configuration=configuration, profiles=(profile(mode=mode),))
    return Bench(*objects, given=given, third_party=plugins)


def test_a_plugin_that_raises_is_reported_until_a_pod_is_bound():
    bench = with_plugin(Mode.ACTIVE, small("n1", tier="gold"), small("n2"), waiting())
    assert bench.run(60) == ""
    assert bench.run(15).endswith("""plugin "PreferTier" failed with KeyError: 'tier'""")
    bench.see(small("n2", tier="silver"))
    assert (bench.run(11), bench.bound()) == ("", ["p1"])


def test_a_shadow_names_a_plugin_that_raises_and_is_not_reported():
    bench = with_plugin(Mode.SHADOW, small("n1", tier="gold"), small("n2"), waiting(scheduler="default-scheduler"))
    bench.show_bound(BindPod(id=0, key="default/p1", uid="", node="n1", epoch=0))
    cause = bench.machine.shadow_notes()["stowplan"].examples["failed"].cause
    assert (cause, bench.run(75)) == ("""plugin "PreferTier" failed with KeyError: 'tier'""", "")
