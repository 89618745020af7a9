"""Warnings about annotations that do nothing."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, node
from stowplan_autoscaling.cosim.loading.load import load_simulation
from support.pooled_scenes import pooled
from support.simulations import write

KEEP = "karpenter.sh/do-not-disrupt"
SAFE = "cluster-autoscaler.kubernetes.io/safe-to-evict"


def warnings(folder, *objects, engine="karpenter"):
    return [
        each
        for each in load_simulation(write(folder, pooled(*objects, engine=engine))).warnings
        if "annotation" in each
    ]


def annotated(annotations, name="web"):
    found = deployment(name)
    found["spec"]["template"]["metadata"]["annotations"] = annotations
    return found


@pytest.mark.parametrize(
    ("key", "value", "said"),
    [
        ("karpenter.sh/do-not-evict", "true", f"is no longer honored; use {KEEP}"),
        ("karpenter.sh/do-not-consolidate", "true", f"is no longer honored; use {KEEP}"),
        ("scheduler.alpha.kubernetes.io/critical-pod", "", "use spec.priorityClassName"),
        ("karpenter.sh/do-not-disturb", "true", f"did you mean {KEEP}?"),
        ("karpenter.sh/do-not-disrput", "true", f"did you mean {KEEP}?"),
        ("karpenter.sh/do_not_disrupt", "true", f"did you mean {KEEP}?"),
        ("karpenter.io/do-not-disrupt", "true", f"did you mean {KEEP}?"),
        ("karpenter.k8s.aws/do-not-disrupt", "true", f"did you mean {KEEP}?"),
        ("cluster-autoscaler.k8s.io/safe-to-evict", "true", f"did you mean {SAFE}?"),
        ("cluster-autoscaler.kubernetes.io/save-to-evict", "true", f"did you mean {SAFE}?"),
        (KEEP, "True", 'use "true" or a duration such as 30m'),
        (SAFE, "no", '"on-completion"'),
        (SAFE, "false", f'its own is {KEEP}: "true"'),
    ],
)
def test_an_annotation_without_effect_is_named_with_the_right_one(tmp_path, key, value, said):
    (warning,) = warnings(tmp_path, annotated({key: value}), annotated({key: value}, "api"))
    assert warning.startswith("Deployment shop/web, Deployment shop/api: ")
    assert key in warning
    assert warning.endswith(said)


def test_the_wrong_place_is_named(tmp_path):
    outside, labelled, old = deployment(), deployment("api"), node("old")
    outside["metadata"]["annotations"] = {KEEP: "true"}
    labelled["spec"]["template"]["metadata"]["labels"][KEEP] = "true"
    old["metadata"]["annotations"] = {"karpenter.sh/do-not-consolidate": "true"}
    assert warnings(tmp_path, outside, labelled, old) == [
        f"Deployment shop/web: annotation {KEEP} has no effect on a Deployment; set {KEEP} in its pod template",
        f"Deployment shop/api: {KEEP} has no effect as a label; make it an annotation",
        f"Node old: annotation karpenter.sh/do-not-consolidate is no longer honored; use {KEEP}",
    ]


def test_the_cluster_autoscaler_ignores_karpenters_annotation(tmp_path):
    (warning,) = warnings(tmp_path, annotated({KEEP: "true"}), engine="clusterAutoscaler")
    assert warning.endswith(f'its own is {SAFE}: "false"')


def test_right_and_unrelated_annotations_are_no_warning(tmp_path):
    keys = [
        "karpenter.sh/disruption-cost",
        "karpenter.sh/nodepool-hash",
        "example.com/do-not-disturb",
        "prometheus.io/scrape",
    ]
    keys += [
        f"{SAFE}-local-volumes",
        "cluster-autoscaler.kubernetes.io/last-updated",
        "karpenter.sh/do-not-evict",
        "karpenter.sh/do-not-sync-taints",
    ]
    assert warnings(tmp_path, annotated({KEEP: "30m", SAFE: "false", **dict.fromkeys(keys, "1")})) == []


def test_the_cluster_autoscalers_own_pods_need_no_protection_from_karpenter(tmp_path):
    own = annotated({SAFE: "false"}, "cluster-autoscaler")
    pod = own["spec"]["template"]
    pod["spec"]["containers"][0]["name"] = "cluster-autoscaler"
    metadata = pod["metadata"] | {"name": "own", "namespace": "shop"}
    assert not warnings(tmp_path, own, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod["spec"]})
