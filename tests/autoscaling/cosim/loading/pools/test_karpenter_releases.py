"""The tag of Karpenter's image selects the rules of its core."""

import pytest

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import ON_DEMAND, TYPE, ZONE, dumped, needs, node_pool, run, running
from stowplan_autoscaling.supply.karpenter.releases import CoreRules, rules_of_image
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact

AWS = "public.ecr.aws/karpenter/controller"
DIGEST = "@sha256:" + "0123abcd" * 8
BY_SAVING = CoreRules()
BY_DISRUPTION = CoreRules(orders_by_saving=False)
NEWEST = CoreRules(orders_by_saving=False, spreads_within_affinity=True, pins_unavailable_spot=False)


@pytest.mark.parametrize(
    ("image", "rules"),
    [
        (f"{AWS}:v0.37.8", BY_DISRUPTION),
        (f"{AWS}:1.8.1{DIGEST}", BY_DISRUPTION),
        (f"{AWS}:1.13.1", BY_DISRUPTION),
        (f"{AWS}:1.14.0", BY_SAVING),
        (f"{AWS}:1.14.4", BY_SAVING),
        (f"{AWS}:1.14.5", BY_DISRUPTION),
        (f"{AWS}:1.15.2", BY_SAVING),
        (f"{AWS}:1.15.3{DIGEST}", BY_SAVING),
        (f"{AWS}:1.15.4", BY_DISRUPTION),
        (f"{AWS}:1.16.0-rc.1", NEWEST),
        (f"{AWS}:2.0.0", NEWEST),
        ("111122223333.dkr.ecr.eu-west-1.amazonaws.com/ecr-public/karpenter/controller:v1.16.0", NEWEST),
        ("registry.example.com:5000/mirror/karpenter-provider-aws:1.16", NEWEST),
        ("registry.example.com:1.16/karpenter/controller", BY_SAVING),
        (f"{AWS}{DIGEST}", BY_SAVING),
        (f"{AWS}:latest", BY_SAVING),
        (f"{AWS}:0-4f2a9c1", BY_SAVING),
        ("mcr.microsoft.com/aks/karpenter/controller:1.6.5", BY_SAVING),
        ("shop.azurecr.io/karpenter/controller:1.6.5", BY_SAVING),
        ("public.ecr.aws/cloudpilotai/gcp/karpenter:v0.5.0", BY_SAVING),
        ("", BY_SAVING),
    ],
)
def test_an_image_has_the_rules_of_its_core(image, rules):
    assert rules_of_image(image) == rules


@pytest.mark.parametrize("stored", [redact, lambda each: Anonymizer().object(redact(each))])
@pytest.mark.parametrize(("tag", "nodes"), [("1.15.3", 2), ("1.16.0", 4)])
def test_a_zone_of_another_pool_blocks_a_spread_until_1_16(tmp_path, stored, tag, nodes):
    """Each pod needs a node of its own. The third zone stays empty, so only one pod may go to each other zone."""
    zones = ["us-east-1a", "us-east-1b", "us-east-1c"]
    m5 = needs(TYPE, "In", "m5.large")
    own = node_pool(m5, ON_DEMAND, needs(ZONE, "In", *zones[:2]))
    other = node_pool(m5, ON_DEMAND, needs(ZONE, "In", *zones), name="other")
    web = deployment("web", replicas=4, resources={"requests": {"cpu": "1500m"}})
    spread = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}
    web["spec"]["template"]["spec"] |= {
        "nodeSelector": {"karpenter.sh/nodepool": "apps"},
        "topologySpreadConstraints": [spread | {"labelSelector": web["spec"]["selector"]}],
    }
    karpenter = deployment("karpenter", image=f"{AWS}:{tag}{DIGEST}", resources={})
    karpenter["spec"]["template"]["spec"]["nodeSelector"] = {"karpenter.sh/nodepool": "apps"}
    karpenter = dumped(karpenter)
    container = stored(karpenter)["spec"]["template"]["spec"]["containers"][0]
    karpenter["spec"]["template"]["spec"]["containers"][0]["image"] = container["image"]
    assert len(running(run(tmp_path, own, other, web, karpenter))) == nodes
