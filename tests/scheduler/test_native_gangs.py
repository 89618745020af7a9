"""The pods of Kubernetes' own gangs are left to kube-scheduler."""

import msgspec
import pytest

from scheduler.gang_world import Cluster, node, pod
from stowplan_scheduler.objects.pod_group import NativePodGroup

BASIC = {"schedulingPolicy": {"basic": {}}}
GANG = {"schedulingPolicy": {"gang": {"minCount": 2}}}


def native(spec, name="train"):
    return msgspec.convert({"metadata": {"name": name, "namespace": "ml"}, "spec": spec}, NativePodGroup)


def with_member(*, is_watched=True):
    cluster = Cluster(2, plugins={})
    cluster.scheduler.stores.has_native_groups = is_watched
    return cluster.add(pod("train-0", schedulingGroup={"podGroupName": "train"}))


@pytest.mark.parametrize("spec", [GANG, BASIC | {"schedulingConstraints": {"topology": [{"key": "rack"}]}}])
def test_a_member_of_a_gang_stays_pending_and_is_not_tried_for_a_new_node(spec):
    cluster = with_member().add(native(spec)).run(20).add(node("x"), native(BASIC, "other")).run(20)
    assert (cluster.sizes, cluster.attempts) == ({}, 1)
    assert "Use kube-scheduler" in cluster.said["train-0"]


@pytest.mark.parametrize("spec", [BASIC, BASIC | {"schedulingConstraints": {}}])
def test_a_member_of_a_basic_group_is_bound_once_the_group_is_there(spec):
    cluster = with_member().run(20)
    assert "ml/train of scheduling.k8s.io is not found" in cluster.said["train-0"]
    assert cluster.add(native(spec)).run().sizes == {"train": 1}


def test_a_member_is_bound_if_the_groups_cannot_be_read():
    assert with_member(is_watched=False).run().sizes == {"train": 1}
