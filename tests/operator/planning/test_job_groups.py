"""--set reaches a group of one-off pods under the name that the answer gives it."""

import pytest

from stowplan_autoscaling.cosim.loading.demand.timeline import template_object
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.timeline import PodTemplate
from stowplan_operator.planning.proposal.change import Proposal, ProposedChange
from support.job_pods import RUNNERS, template
from support.simulations import DEPLOYMENT

TEMPLATES = {
    "linux": template(cpu=2),
    "linux.2": template(cpu=8, limits={"cpu": "8"}),
    "build": template("Job ci/build"),
    "build.2": template("Job docs/build"),
}


def recorded():
    return [template_object(name, PodTemplate(**fields)) for name, fields in TEMPLATES.items()]


def change_of(argument, history=recorded):
    return ProposedChange(Proposal(sets=[argument]), {}).against([DEPLOYMENT], history)


@pytest.mark.parametrize(
    ("argument", "expected"),
    [
        ("ephemeralrunner/ci/linux:cpu=1", {"linux": "1", "linux.2": "1"}),
        ("EphemeralRunners/linux:cpu=-50%", {"linux": "1", "linux.2": "4"}),
        ("job/*/build:cpu=1", {"build": "1", "build.2": "1"}),
    ],
)
def test_every_size_of_a_group_is_changed(argument, expected):
    pods = {patch["target"]["name"]: patch["patch"]["spec"]["template"] for patch in change_of(argument).patches}
    assert {
        name: pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] for name, pod in pods.items()
    } == expected


def test_the_load_of_everything_includes_the_groups():
    assert set(change_of("*/*/*:load=2x").load_factors) == {
        RUNNERS,
        "Job ci/build",
        "Job docs/build",
        "Deployment shop/web",
    }


def test_the_history_is_not_read_for_a_deployment():
    assert not change_of("deploy/shop/web:cpu=1", lambda: pytest.fail("the history was read")).patches


@pytest.mark.parametrize(
    ("argument", "said"),
    [
        ("ephemeralrunner/ci/linx:cpu=1", "the history has the one-off pods ephemeralrunner/ci/linux"),
        (
            "autoscalingrunnerset/ci/linux:minRunners=5",
            "not simulated. To ask about warm spare capacity, plan a manifest",
        ),
        ("deploy/shop/web:expander=least-waste", "use --set autoscaler/default:expander=VALUE"),
        ("deploy/shop/web:maxReplicas=5", "use --set hpa/NAMESPACE/NAME:max=VALUE"),
        ("deploy/shop/web:nodeSelector={a: b}", "spec.template.spec.nodeSelector=VALUE"),
        ("job/build:cpu=1", "ambiguous: name one of job/ci/build"),
        ("ephemeralrunner/linux:cpu=9", "above its limit"),
        ("job/ci/build:spec.backoffLimit=0", "only the fields under spec.template"),
        ("job/ci/build:spec.template.spec.nodeSelektor.pool=ci", "nodeSelektor"),
    ],
)
def test_a_mistake_is_named(argument, said):
    with pytest.raises(InputError, match=said):
        change_of(argument)
