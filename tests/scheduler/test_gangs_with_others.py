"""Gangs together with devices, and with pods that another scheduler binds."""

from __future__ import annotations

import msgspec
import pytest

from scheduler.gang_world import Cluster, gang, group, node, pod
from stowplan_scheduler.devices.claims import reserved
from stowplan_scheduler.effects import PreBind
from stowplan_scheduler.events import EffectDone, ObjectUpdated
from stowplan_scheduler.objects.devices import DeviceClass, ResourceClaim, ResourceSlice
from support import devices


class WithDevices(Cluster):
    """Each node has one device. Claims are written at once, and the watch shows them after all other effects."""

    def __init__(self, nodes, cpu=1):
        self.claims = {}
        super().__init__(0)
        self.add(msgspec.convert(devices.device_class(selectors=[]), DeviceClass))
        for number in range(nodes):
            self.add_node(f"n{number}", cpu)

    def add_node(self, name, cpu=1):
        return self.add(node(name, cpu), msgspec.convert(devices.gpus(name, 1), ResourceSlice))

    def add_pod(self, name, of, claim=None):
        claim = claim or name
        if claim not in self.claims:
            self.claims[claim] = msgspec.convert(devices.resource_claim(claim, namespace="ml"), ResourceClaim)
            self.add(self.claims[claim])
        return self.add(pod(name, of, resourceClaims=devices.named(claim)))

    def add_gang(self, name, size, claim=None):
        self.add(group(name, size))
        for number in range(size):
            self.add_pod(f"{name}-{number}", name, claim)
        return self

    def _carry_out(self, effects):
        written = []
        for effect in effects:
            if isinstance(effect, PreBind):
                for write in effect.resource_claims:
                    name = write.claim.metadata.name
                    self.claims[name] = reserved(self.claims[name], write, effect.pod)
                    written.append(self.claims[name])
                effects += self.scheduler.receive(EffectDone(effect.id), self.now)
        super()._carry_out(effects)
        for claim in written:
            self.tell(ObjectUpdated(claim))

    @property
    def taken(self):
        return sum(self.scheduler.stores.devices.taken.values())


def test_a_gang_with_too_few_devices_is_idle_until_one_comes():
    cluster = WithDevices(2, cpu=4).add_gang("a", 3).run(20)
    before = cluster.attempts
    assert cluster.run(250).attempts == before
    assert (cluster.sizes, cluster.taken) == ({}, 0)
    assert any("cannot allocate all claims" in text for text in cluster.said.values())
    assert cluster.add_node("x").run(1).sizes == {"a": 3}


def test_a_pod_gets_the_device_that_a_failed_gang_gives_back():
    cluster = WithDevices(9, cpu=4).add_gang("a", 10).run(1)
    assert cluster.add_pod("single", None).run(58).sizes == {}
    assert cluster.run(2).sizes == {"single": 1}


@pytest.mark.parametrize("size", [2, 4])
def test_the_members_of_a_gang_share_a_claim(size):
    cluster = WithDevices(2, cpu=4).add_gang("a", size, "shared").run()
    assert (cluster.sizes, cluster.taken, cluster.scheduler.stores.devices.holds) == ({"a": size}, 1, {})
    status = cluster.claims["shared"].status
    assert {each.spec.node_name for each in cluster.bound.values()} == {status.allocation.devices.results[0].pool}
    assert len(status.reserved_for) == size


def test_a_shared_claim_is_held_once_and_given_back_with_the_last_member():
    cluster = WithDevices(1, cpu=9).add_gang("a", 10, "shared").run(1)
    assert (len(cluster.waiting), cluster.taken) == (9, 1)
    assert (cluster.run(59).waiting, cluster.taken) == ([], 0)


def test_a_pod_outside_the_gang_does_not_use_its_unwritten_allocation():
    cluster = WithDevices(1, cpu=9).add_gang("a", 10, "shared").run(1).add_pod("single", None, "shared").run(1)
    assert "is in the process of being allocated" in cluster.said["single"]


def test_a_member_whose_room_another_scheduler_took_does_not_count():
    cluster = Cluster(9).add(*gang("a", 10)).run(1)
    cluster.add(pod("foreign", schedulerName="other", nodeName="n0"))
    assert cluster.add(node("x")).run(30).sizes == {}
    assert cluster.add(node("y")).run(30).sizes == {"a": 10}
    assert "n0" not in {each.spec.node_name for each in cluster.bound.values()}


def test_a_pod_of_another_scheduler_that_fits_beside_a_member_changes_nothing():
    cluster = Cluster(9).add(*gang("a", 10)).run(1)
    assert len(cluster.add(pod("foreign", cpu=0, schedulerName="other", nodeName="n0")).waiting) == 9
