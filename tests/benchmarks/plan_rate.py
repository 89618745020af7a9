"""CPU time and memory of reading and fitting a day of history, beside the time of simulating it.

PYTHONPATH=tests .venv/bin/python tests/benchmarks/plan_rate.py --workloads 300
"""

import argparse
import multiprocessing
import resource
import tempfile
import time
from pathlib import Path

import numpy as np

from stowplan_autoscaling.experiment.cell import run_cell
from stowplan_autoscaling.fitting import Settings, fit, read_objects, write_directory
from stowplan_autoscaling.loading.load import load_simulation
from stowplan_operator.prometheus import Client, Credentials, direct_endpoint, read_history
from support.prometheus import serving
from support.recorded_cluster import START, Life, RecordedCluster, container, hpa

DAY = 86_400


def record(workloads, folder):
    """Each has an HPA, a sidecar, a daily wave, and two to three pods."""
    cluster, rng = RecordedCluster(DAY), np.random.default_rng(1)
    nodes = [f"node-{number}" for number in range(workloads // 3 + 1)]
    for name in nodes:
        cluster.node(name)
    with (folder / "history.om").open("w") as file:
        for number in range(workloads):
            lives = [Life(node=nodes[number // 3])] * 2 + [Life(30_000, 30_010, 60_000)]
            noise = rng.normal(1, 0.03, DAY // 60 + 10)
            cluster.workload(
                f"app-{number}",
                lives,
                lambda at, noise=noise: (0.8 - 0.3 * np.cos(at * 2 * np.pi / DAY)) * noise[at // 60],
                memory=lambda at: 2**27 + 500 * at,
                containers=[container(), container("proxy", "50m")],
                shares={"app": 0.9, "proxy": 0.1},
            )
            cluster.add(hpa(f"app-{number}"))
            file.writelines(line for line in cluster.lines if not line.startswith("kube_pod_status"))
            cluster.lines.clear()
        file.write("# EOF\n")
    cluster.write(folder / "dump")


def measure(url, folder, hours):
    began, wall = time.process_time(), time.monotonic()
    with Client(direct_endpoint(url, Credentials()), timeout=600) as client:
        history = read_history(client, START, START + DAY)
    read = time.process_time()
    files = fit(read_objects(str(folder / "dump" / "cluster.json")), history, None, Settings())
    source = write_directory(str(folder / "out"), files)
    fitted, peak = time.process_time(), resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"reading: {read - began:.1f} CPU s, {client.queries} queries; fitting: {fitted - read:.1f} CPU s")
    print(f"both: {time.monotonic() - wall:.0f} s elapsed with the server's work, peak {peak:.0f} MiB")
    loaded = load_simulation(source, duration=round(hours * 3600) * 10**9)
    ready = time.process_time()
    assert run_cell(loaded, str(folder / "run")).state == "complete"
    print(f"loading: {ready - fitted:.1f} CPU s; simulating {hours:g} h: {time.process_time() - ready:.1f} CPU s")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--workloads", type=int, default=300)
    parser.add_argument("--hours", type=float, default=24, help="how much of the day is simulated")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        # In another process, so that its memory does not count.
        recording = multiprocessing.Process(target=record, args=(options.workloads, Path(temporary)))
        recording.start()
        recording.join()
        with serving(Path(temporary, "history.om"), Path(temporary, "prometheus")) as found:
            measure(found, Path(temporary), options.hours)
