"""Which changes depend on the busiest days of a workload."""

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.judge.capacity.cuts import cuts_of
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of
from stowplan_operator.planning import Inputs, Proposal, driver, plan, prepared, stages
from support.pull_requests import workload
from support.weeks import TwoWeeks

WEB, API = "Deployment shop/web", "Deployment shop/api"


class LoadedError(Exception):
    pass


@pytest.mark.parametrize(
    ("edit", "affected"),
    [
        ("deploy/api:cpu=400m,600m", [{API}, set()]),
        ("deploy/api:memoryLimit=512Mi,2Gi", [{API}, set()]),
        ("deploy/api:cpuLimit=4", [{API}]),
        ("deploy/api:replicas=0,1,3,12,20", [set(), {API}, set(), {API}, {API}]),
        ("hpa/web:min=1,3", [{WEB}, set()]),
        ("hpa/web:max=9,11", [{WEB}, set()]),
        ("hpa/web:target=60,40", [{WEB}, set()]),
        ("resourcequota/cpu:spec.hard.cpu=9,11", [{WEB, API}, set()]),
    ],
)
def test_only_less_capacity_or_growth_without_room_is_a_cut(tmp_path, monkeypatch, edit, affected):
    def end(inquiry):
        raise LoadedError(inquiry.whole_plan)

    weeks = TwoWeeks().app("web", 0.4, scaler={"minReplicas": 2, "maxReplicas": 10})
    weeks.app("api", 0.2, limits={"memory": "1Gi"})
    meta = {"name": "cpu", "namespace": "shop"}
    weeks.cluster.add({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": meta, "spec": {"hard": {"cpu": "10"}}})
    scoped = {"hard": {"cpu": "1", "pods": "0"}, "scopes": ["NotBestEffort", "Terminating"]}
    weeks.cluster.add(
        {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": meta | {"name": "jobs"}, "spec": scoped}
    )
    monkeypatch.setattr(driver, "STAGES", (stages.review, end))
    with pytest.raises(LoadedError) as ended:
        plan(Inputs(snapshot=weeks.write(tmp_path / "day.stowplan")), str(tmp_path / "out"), Proposal(sets=[edit]))
    loaded = ended.value.args[0]
    cuts = [cuts_of(loaded.first, loaded.loaded[name], changes) for name, changes in changes_of(loaded).items()]
    assert [cut.affected for cut in cuts] == affected
    assert list(map(bool, cuts)) == list(map(bool, affected))


def scheduled(*replicas):
    hours = {"timezone": "UTC", "start": "0 8 * * *", "end": "0 18 * * *"}
    triggers = [{"type": "cron", "metadata": hours | {"desiredReplicas": str(count)}} for count in replicas]
    spec = {"scaleTargetRef": {"name": "web"}, "minReplicaCount": 2, "triggers": triggers}
    metadata = {"name": "web", "namespace": "default"}
    return [
        workload(replicas=2),
        {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": metadata, "spec": spec},
    ]


@pytest.mark.parametrize(("replicas", "is_cut"), [((3, 5), False), ((5, 3), False), ((3, 4), True)])
def test_a_trigger_that_only_moves_in_its_list_is_no_cut(write, replicas, is_cut):
    with prepared(*write(scheduled(5), scheduled(5), scheduled(*replicas))) as written:
        loaded = plan_of(written.source)
    [(name, changes)] = changes_of(loaded).items()
    assert cuts_of(loaded.first, loaded.loaded[name], changes).takes_away == is_cut
