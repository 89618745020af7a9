"""A name or a label that the API server refuses never passes, whatever else the change does."""

import re

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator.planning.proposal.change import Proposal, ProposedChange
from stowplan_operator.planning.proposal.mistakes import refuse_mistakes
from support.drill_clusters import Cluster

VERSIONS = {
    "Deployment": "apps/v1",
    "StatefulSet": "apps/v1",
    "CronJob": "batch/v1",
    "PodDisruptionBudget": "policy/v1",
    "NodePool": "karpenter.sh/v1",
    "ClusterRole": "rbac.authorization.k8s.io/v1",
    "Component": "backstage.io/v1alpha1",
}


def manifest(kind, name="web", spec=None, **metadata):
    head = {"apiVersion": VERSIONS.get(kind, "v1"), "kind": kind, "metadata": {"name": name, **metadata}}
    return head | ({"spec": spec} if spec else {})


@pytest.mark.parametrize(
    ("new", "field"),
    [
        (manifest("Deployment", "Web_API"), "metadata.name"),
        (manifest("NodePool", "GPU"), "metadata.name"),
        (manifest("Secret", "db_password"), "metadata.name"),
        (manifest("StatefulSet", "db.v2"), "metadata.name"),
        (manifest("Service", "web.v2"), "metadata.name"),
        (manifest("CronJob", "a" * 53), "metadata.name"),
        (manifest("Deployment", namespace="Shop"), "metadata.namespace"),
        (manifest("Deployment", labels={"owner": "Team A"}), "metadata.labels.owner"),
        (manifest("Namespace", labels={"a/b/c": "d"}), "metadata.labels[a/b/c]"),
        (manifest("ConfigMap", annotations={"my key": "d"}), "metadata.annotations[my key]"),
        (manifest("Service", spec={"selector": {"commit": "a" * 64}}), "spec.selector.commit"),
    ],
)
def test_a_new_name_is_refused_with_its_field(new, field):
    with pytest.raises(InputError, match=re.escape(field)):
        refuse_mistakes(ObjectEdit("new.yaml", None, new))
    refuse_mistakes(ObjectEdit("new.yaml", new, new))


@pytest.mark.parametrize(
    "new",
    [
        manifest("Deployment", "web.v2", labels={"example.com/Team_A": "", "version": "V1.2_3"}),
        manifest("Deployment", "${APP}", labels={"a": "$(VERSION)", "b": "{{ commit }}"}),
        manifest("CronJob", "a" * 52, annotations={"Example.com/Key": "any text"}),
        manifest("PodDisruptionBudget", "Web_API"),
        manifest("ClusterRole", "system:Reader"),
        manifest("Component", "Web_API"),
    ],
)
def test_what_the_server_accepts_or_never_sees_passes(new):
    assert refuse_mistakes(ObjectEdit("new.yaml", None, new)) is None


def test_set_refuses_a_label():
    proposed = ProposedChange(Proposal(sets=["deploy/shop/web:metadata.labels.owner=a+b"]), {})
    with pytest.raises(InputError, match=r"metadata\.labels\.owner"):
        proposed.against(Cluster().deployment("web", 1).items)
