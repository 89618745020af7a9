"""What a Shadow's summary says of profiles that do harm, and of those that change nothing."""

import random

import msgspec
import pytest
from msgspec.structs import replace

from stowplan_operator.handlers.profiles.shadow_status import shadow_figures, shadow_summary
from stowplan_operator.resources.compile import compile_profile
from stowplan_operator.resources.profile_files import scheduler_profiles_in
from stowplan_operator.resources.reading import read_profile
from stowplan_operator.worker.requests import BindPod
from stowplan_operator.worker.settings import MachineSettings, Mode
from stowplan_scheduler.config import load_configuration
from stowplan_scheduler.objects import PodCondition
from stowplan_scheduler.versions import KubernetesVersion
from support.builders import node, pod, selector
from support.machines import CONFIG, Desk, profile, settings, the

REAL = "default-scheduler"
HOSTNAME = "kubernetes.io/hostname"
PACK = {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}]}


def without(plugin, point="multiPoint"):
    return {"plugins": {point: {"disabled": [{"name": plugin}]}}}


def only_on(tier):
    terms = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "tier", "operator": "In", "values": [tier]}]}]}
    affinity = {"requiredDuringSchedulingIgnoredDuringExecution": terms}
    return {"pluginConfig": [{"name": "NodeAffinity", "args": {"addedAffinity": affinity}}]}


def sized(name, cores):
    return node(name).capacity(cpu=str(cores), memory=f"{4 * cores}Gi")


def web(name="p1", kind="ReplicaSet"):
    made = pod(name, "shop").req(cpu="500m", memory="2Gi").scheduler(REAL)
    return made.labels(**{"pod-template-hash": "5d9"}).owner(kind, "web-5d9").build()


def unschedulable(made, message="no room"):
    condition = PodCondition(type="PodScheduled", status="False", reason="Unschedulable", message=message)
    return replace(made, status=replace(made.status, conditions=(condition,)))


def nominated(made, node_name):
    return replace(made, status=replace(made.status, nominated_node_name=node_name))


class Watching(Desk):
    def __init__(self, spec, *nodes, **more):
        configuration = load_configuration({**CONFIG, "profiles": [{"schedulerName": "trial", **spec}]}, **more)
        given = MachineSettings(configuration=configuration, profiles=(profile("trial", Mode.SHADOW),))
        super().__init__(*(builder.build() for builder in nodes), given=given)

    def bind(self, made, node_name):
        self.see(made)
        self.see(replace(made, spec=replace(made.spec, node_name=node_name)))

    @property
    def figures(self):
        return shadow_figures(msgspec.to_builtins(self.machine.shadow_reports()["trial"]))

    @property
    def summary(self):
        return shadow_summary(self.figures, self.machine.shadow_notes()["trial"])


def test_the_manual_shows_the_summary_of_the_example_profile(repository):
    (pack,) = scheduler_profiles_in((repository / "examples/profiles/pack.yaml").read_text(), "pack.yaml")
    compiled = compile_profile(read_profile(pack)) | {"schedulerName": "trial"}
    desk = Watching(compiled, *(sized(f"n{number}", 4) for number in range(3)))
    for number in range(12):
        made = pod(f"p{number}", "shop").req(cpu="500m", memory="2Gi").scheduler(REAL)
        desk.bind(made.build(), f"n{number % 3}")
    shown = desk.summary.partition(" Counted since")[0]
    assert f"> {shown}" in (repository / "docs/adopt.md").read_text(), shown


@pytest.mark.parametrize("point", ["multiPoint", "score"])
def test_a_dropped_filter_comes_first_in_the_summary_and_a_dropped_score_is_no_problem(point):
    desk = Watching(without("TaintToleration", point), sized("n1", 4), sized("control-plane", 16).taint("reserved"))
    for number in range(4):
        desk.bind(web(f"p{number}"), "n1")
    shown = desk.summary.partition(" Counted since")[0]
    if point == "score":
        assert shown == "Same or equally good node for 4 of 4 pods (100%)."
    else:
        assert shown.startswith(
            "4 pods would go to a node that the default filters refuse (shop/web on control-plane: node(s) had "
            "untolerated taint(s) [TaintToleration]). Same or equally good node for 0 of 4 pods (0%)."
        )


@pytest.mark.parametrize(
    ("tier", "exception"),
    [("batch", " to a node that this profile refuses"), ("bacth", ", but would stay pending with this profile")],
)
def test_a_stricter_profile_names_the_workload_and_its_rule_first(tier, exception):
    desk = Watching(only_on(tier), sized("n1", 4).labels(tier="batch"), sized("n2", 4))
    desk.bind(web(), "n2")
    assert desk.summary.startswith(f"1 pod bound{exception} (shop/web on n2: node(s) didn't match scheduler-enforced")
    assert "% full" not in desk.summary


def test_the_pod_of_a_rollout_is_named_without_its_revision():
    desk = Watching(only_on("batch"), sized("n1", 4))
    made = pod("p1", "shop").scheduler(REAL).labels(**{"rollouts-pod-template-hash": "5d9"})
    desk.bind(made.owner("ReplicaSet", "web-5d9").build(), "n1")
    assert "(shop/web on n1:" in desk.summary


def test_pods_of_daemon_sets_are_left_out():
    desk = Watching(only_on("batch"), sized("n1", 4))
    desk.bind(web(kind="DaemonSet"), "n1")
    assert not any(desk.figures.values())


def test_a_pending_pod_that_the_default_profile_would_place_too_is_no_exception():
    desk = Watching(PACK, sized("n1", 4))
    desk.see(web())
    desk.see(unschedulable(web()))
    assert not any(desk.figures.values())


@pytest.mark.parametrize(("spec", "pending"), [(without("DefaultPreemption"), 1), ({}, 0)])
def test_a_pod_that_has_preempted_stays_pending_only_without_preemption(spec, pending):
    desk = Watching(spec, sized("n1", 4))
    desk.see(unschedulable(web()))
    desk.bind(nominated(unschedulable(web(), "preempting"), "n1"), "n1")
    assert (desk.figures["wouldNotFit"], desk.figures["agreed"]) == (pending, 1 - pending)


@pytest.mark.parametrize("made", [web(), unschedulable(web())], ids=["at once", "after waiting for a node"])
def test_the_nomination_of_a_pod_that_waits_for_its_volume_is_ignored(made):
    desk = Watching(PACK | without("DefaultPreemption"), sized("small", 1), sized("large", 16))
    desk.see(made)
    desk.bind(nominated(made, "large"), "large")
    assert (desk.figures["different"], desk.figures["wouldNotFit"]) == (1, 0)


@pytest.mark.parametrize(("spec", "tied"), [({}, 6), (without("PodTopologySpread", "score"), 1)])
def test_a_tie_agrees_only_if_the_default_profile_has_it_too(spec, tied):
    """Without the spread, tiny replicas leave all nodes tied, so the profile could put them all on one."""
    nodes = (sized(f"n{number}", 16).labels(**{HOSTNAME: f"n{number}"}) for number in range(7))
    desk = Watching(spec, *nodes, kubernetes=KubernetesVersion(34))
    for number in range(6):
        replica = pod(f"p{number}").req(cpu="10m").scheduler(REAL).labels(app="web")
        desk.bind(replica.spread(HOSTNAME, selector(app="web"), soft=True).build(), f"n{number + 1}")
    assert (desk.figures["tied"], desk.figures["placed"]) == (tied, 6)
    assert ("run stowplan plan" in desk.summary) == (tied < 6)


def beside(strategy, spec, count):
    """Return a Shadow that has watched a scheduler with this strategy on so many uneven nodes."""
    draw = random.Random(count)
    nodes = [sized(f"n{number}", draw.randint(2, 16)) for number in range(count)]
    real = Desk(*(builder.build() for builder in nodes), given=settings(profile(REAL), strategy=strategy))
    desk = Watching(spec, *nodes)
    for number in range(20):
        real.see(web(f"p{number}"))
        desk.bind(web(f"p{number}"), the(BindPod, real.tick()).node)
    return desk


@pytest.mark.parametrize("count", [6, 300])
def test_the_default_profile_agrees_with_itself_and_packing_does_not(count):
    figures = beside("LeastAllocated", {}, count).figures
    assert figures["agreementPercent"] == 100
    assert figures["placed"] > figures["unexplained"]
    assert beside("LeastAllocated", PACK, count).figures["agreementPercent"] < 20


@pytest.mark.parametrize("count", [6, 300])
def test_a_shadow_of_a_scheduler_that_packs_does_not_read_as_agreement(count):
    desk = beside("MostAllocated", {}, count)
    assert desk.figures["agreementPercent"] < 20
    assert "does not run the default profile" in desk.summary
