"""A patch whose replicas are no number is refused with the name of the field."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.errors import InputError
from support.drill_clusters import Cluster
from support.eks_dump import stored


def patch(kind, **spec):
    return {"target": {"kind": kind, "namespace": "shop", "name": "web"}, "patch": {"spec": spec}}


@pytest.mark.parametrize("replicas", ["many", [4], {"count": 4}])
@pytest.mark.parametrize("adds_vpa", [False, True])
def test_replicas_that_are_no_number_are_refused(tmp_path, replicas, adds_vpa):
    cluster = Cluster().deployment("web", 3)
    patches = [patch("Deployment", replicas=replicas)]
    if adds_vpa:
        target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
        vpa = stored("VerticalPodAutoscaler", "web", {"targetRef": target, "updatePolicy": {"updateMode": "Initial"}})
        recommended = [{"containerName": "web", "target": {"cpu": "1"}}]
        status = {"recommendation": {"containerRecommendations": recommended}}
        cluster.add(vpa | {"apiVersion": "autoscaling.k8s.io/v1", "status": status})
        patches.append(patch("VerticalPodAutoscaler", updatePolicy={"updateMode": "Recreate"}))
    candidates = [{"name": "current"}, {"name": "proposed", "patches": patches}]
    source = cluster.write(tmp_path, recording={"replayed": {"requestsPercent": 50}}, candidates=candidates)
    with pytest.raises(InputError, match=r"spec\.replicas"):
        load_simulation(source, candidate="proposed")
