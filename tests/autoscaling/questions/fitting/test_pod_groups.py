"""Which one-off pods form a workload, and what it is called."""

import pytest

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.jobs.pod_groups import Member, groups_of, workloads_of_groups
from stowplan_autoscaling.questions.fitting.snapshot import Owners

CRON_JOB = {"kind": "CronJob", "metadata": {"namespace": "ns", "name": "backup-s3"}}
OWNERS = Owners([CRON_JOB], History(start=0, end=1, step=1, coarse_step=1, rate_window=1))


@pytest.mark.parametrize(
    ("kind", "names", "expected"),
    [
        ("Job", "train-x7k2p train-bcdfg eval-2026-01-05", "train eval"),
        ("Job", "train-8gpu-x7k2p train-1gpu-b4zqw", "train-8gpu train-1gpu"),
        ("Job", "backup-s3-29460030", "backup-s3"),
        ("Job", "buildkite-0190a1b2-abcd-7def-beef-0123456789ab", "buildkite"),
        ("Job", "db-migrate db-seed", "db-migrate db-seed"),
        ("EphemeralRunner", "linux-x7k2p-runner-b4zqw", "linux-x7k2p-runner"),
        ("TaskRun", "ci-x7k2p-clone ci-x7k2p-test ci-b4zqw-clone", "ci-clone ci-test"),
        ("Pod", "etl-9f3c2a8d41b07e65-exec-1 etl-01b07e659f3c2a8d-exec-12", "etl-exec"),
        ("", "jupyter-ada jupyter-bela-40example-2eorg", "jupyter"),
        ("", "sales-load-k3j9x0ab sales-load-qwertyui", "sales-load"),
        ("", "runner-eebxo6ax-project-12739762-concurrent-3zzpmw", "runner-eebxo6ax-project-concurrent"),
        ("", "coder-ada coder-bela coder-cato", "coder"),
    ],
)
def test_runs_of_the_same_work_share_a_name(kind, names, expected):
    members = [Member(Key("Pod", "ns", name), Key(kind, "ns", name), ("main",)) for name in names.split()]
    assert set(groups_of(members, OWNERS).values()) == {Key(kind or "Pod", "ns", name) for name in expected.split()}


def test_many_small_groups_do_not_cost_a_large_one_its_name():
    pods = {Key("Job", "ns", f"adhoc-{number}"): 1 for number in range(50)} | {Key("Job", "ns", "image-resize"): 900}
    assert {workload.name for workload in workloads_of_groups(pods).values()} == {"adhoc", "image-resize"}
