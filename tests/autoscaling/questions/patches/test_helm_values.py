"""A block of Helm values sizes a container only if no other block or container could be meant."""

import pytest

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.helm_releases import ContainerRecord
from stowplan_autoscaling.questions.patches.helm_values import ValuesMatcher, blocks_in, is_in_name

SMALL = {"requests": {"cpu": "500m"}}
LARGE = {"requests": {"cpu": "2"}}
LIMITED = SMALL | {"limits": {"cpu": "1"}}
NO_BLOCK = "No block of its values equals the resources in the cluster"
SEVERAL = "Several blocks of its values equal the container's resources"
RIVAL = "Another container of the release has the same resources"


def matcher_of(values, workloads):
    keyed = {Key("Deployment", "shop", name): containers for name, containers in workloads.items()}
    return ValuesMatcher(list(blocks_in(values)), keyed)


@pytest.mark.parametrize(
    ("values", "resources", "expected"),
    [
        ({"a": {"requests": {"cpu": 0.5}}, "b": LARGE}, {"web": SMALL}, {"web": "a"}),
        ({"a": LARGE}, {"web": SMALL}, {"web": NO_BLOCK}),
        ({"a": {"requests": {"cpu": "${CPU}"}}}, {"web": SMALL}, {"web": NO_BLOCK}),
        # The chart's defaults may add a limit, but cannot take one away.
        ({"a": SMALL}, {"web": LIMITED}, {"web": "a"}),
        ({"a": LIMITED}, {"web": SMALL}, {"web": NO_BLOCK}),
        ({"a": SMALL, "b": LIMITED}, {"web": LIMITED}, {"web": "b"}),
        ({"a": SMALL, "b": SMALL}, {"web": SMALL}, {"web": SEVERAL}),
        ({"a": {"enabled": False, "ui": SMALL}, "b": SMALL}, {"web": SMALL}, {"web": "b"}),
        (
            {"a": {"enabled": False, "ui": SMALL}},
            {"web": SMALL},
            {"web": "The only block that equals its resources is not enabled"},
        ),
        ({"a": SMALL}, {"web": SMALL, "api": SMALL}, {"web": RIVAL, "api": RIVAL}),
        (
            {"read": SMALL, "write": SMALL},
            {"loki-write": SMALL, "loki-read": SMALL},
            {"loki-write": "write", "loki-read": "read"},
        ),
        # The third workload has the chart's default, or follows either block.
        (
            {"read": SMALL, "write": SMALL},
            {"loki-write": SMALL, "loki-read": SMALL, "loki-backend": SMALL},
            {"loki-write": RIVAL, "loki-read": RIVAL, "loki-backend": SEVERAL},
        ),
        ({"resources": SMALL, "worker": {"resources": SMALL}}, {"mail-worker": SMALL}, {"mail-worker": SEVERAL}),
        (
            {"resources": SMALL, "worker": {"resources": SMALL}},
            {"mail-worker": SMALL, "mail": SMALL},
            {"mail-worker": "worker.resources", "mail": SEVERAL},
        ),
    ],
)
def test_a_block_is_matched_by_its_amounts_and_then_by_its_keys(values, resources, expected):
    matcher = matcher_of(values, {name: {"app": ContainerRecord("app:1", own)} for name, own in resources.items()})
    matches = {workload.name: ".".join(match.block.keys) for (workload, _), match in matcher.matches.items()}
    doubts = {workload.name: doubt for (workload, _), doubt in matcher.doubts.items()}
    assert matches | doubts == expected
    assert not matches.keys() & doubts.keys()


def test_an_init_container_of_the_same_size_follows_and_another_has_its_own_block():
    containers = {
        "setup": ContainerRecord("app:1", SMALL, is_init=True),
        "migrate": ContainerRecord("app:1", LARGE, is_init=True),
        "app": ContainerRecord("app:1", SMALL),
    }
    matcher = matcher_of({"resources": SMALL, "init": [{"resources": LARGE}]}, {"web": containers})
    assert {match.container: (match.block.path, match.followers) for match in matcher.matches.values()} == {
        "app": (("resources",), ("setup",)),
        "migrate": (("init", 0, "resources"), ()),
    }


@pytest.mark.parametrize(
    ("key", "name", "expected"),
    [
        ("repoServer", "argocd-repo-server", True),
        ("alertManager", "prometheus-alertmanager-0", True),
        ("read", "loki-reader", False),
    ],
)
def test_a_key_is_in_a_name_only_as_whole_words(key, name, expected):
    assert is_in_name(key, name) == expected
