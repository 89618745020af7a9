"""The default number of jobs fits the memory of the machine and of the process's cgroups."""

import pytest

from stowplan_autoscaling.base.free_memory import cpu_limit, free_memory
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.questions.runs.executors import local
from support.simulations import write
from support.tuning import deployment, simulation

V2 = {
    "memory.max": b"1000\n",
    "memory.current": b"700\n",
    "memory.stat": b"anon 500\ninactive_file 150\nactive_file 50\n",
}
V1 = {"memory.limit_in_bytes": b"900\n", "memory.usage_in_bytes": b"700\n", "memory.stat": b"total_inactive_file 100\n"}
UNLIMITED = V2 | {"memory.max": b"max\n"}


@pytest.mark.parametrize(
    ("membership", "groups", "expected"),
    [
        (b"0::/\n", {"": V2}, 500),
        (b"0::/ci.slice/job\n", {"ci.slice": V2, "ci.slice/job": UNLIMITED}, 500),
        (b"5:cpu:/other\n4:memory:/docker/abc\n0::/\n", {"memory": V1}, 300),
        (b"0::/\n", {"": UNLIMITED}, 8192),
        (b"", {}, 8192),
    ],
)
def test_the_tightest_limit_counts_and_the_page_cache_is_free(tmp_path, membership, groups, expected):
    write_files(tmp_path / "proc", {"meminfo": b"MemTotal: 16 kB\nMemAvailable:   8 kB\n", "self/cgroup": membership})
    for name, files in groups.items():
        write_files(tmp_path / "sys/fs/cgroup" / name, files)
    assert free_memory(tmp_path) == expected


@pytest.mark.parametrize(
    ("jobs", "free", "expected"), [(None, 500 << 20, 3), (None, 0, 1), (None, 1 << 40, 16), (None, None, 16), (8, 0, 8)]
)
def test_only_the_default_is_lowered(tmp_path, monkeypatch, jobs, free, expected):
    monkeypatch.setattr(local, "usable_cores", lambda: 16)
    monkeypatch.setattr(local, "free_memory", lambda: free)
    loaded = load_simulation(write(tmp_path, simulation([deployment("web")], [])))
    assert local.LocalExecutor(jobs).jobs_for(loaded) == expected


@pytest.mark.parametrize(
    ("group", "files", "cores"),
    [
        (b"0::/", {"cpu.max": b"max 100000"}, 64),
        (b"0::/", {"cpu.max": b"20000 100000"}, 1),
        (b"0::/pod/job", {"pod/cpu.max": b"250000 100000", "pod/job/cpu.max": b"max 100000"}, 3),
        (b"4:cpu,cpuacct:/pod", {"cpu/cpu.cfs_quota_us": b"200000", "cpu/cpu.cfs_period_us": b"100000"}, 2),
        (b"4:cpu,cpuacct:/", {"cpu/cpu.cfs_quota_us": b"-1", "cpu/cpu.cfs_period_us": b"100000"}, 64),
    ],
)
def test_a_cpu_limit_bounds_the_default_number_of_jobs(tmp_path, monkeypatch, group, files, cores):
    write_files(tmp_path, {"proc/self/cgroup": group})
    write_files(tmp_path / "sys/fs/cgroup", files)
    monkeypatch.setattr("os.sched_getaffinity", lambda _: range(64), raising=False)
    monkeypatch.setattr(local, "cpu_limit", lambda: cpu_limit(tmp_path))
    assert local.LocalExecutor().jobs == cores
