"""The peak memory of Prometheus while two weeks with many ended Jobs are read.

    python tests/benchmarks/ended_jobs.py [--cron-jobs 10] [--day] [--against PYTHON]

Each CronJob runs every five minutes, which gives 4,032 Jobs. With --day, as many run in the last day, with their nodes,
requests and labels, and the history of that day is read. It needs Linux, prometheus and promtool.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # as a program it has only its own folder on the path

from support.prometheus import serving
from support.recorded_cluster import START

END = START + 14 * 86_400
CONNECT = f"""
import sys
from stowplan_autoscaling.questions.fitting import History
from stowplan_operator.planning import Inputs
sources = Inputs(snapshot="unused.json", prometheus_url=sys.argv[1], end={END}).connect()
window = History(start=sources.start, end=sources.end, step=60, coarse_step=300, rate_window=180, scrape_interval=60)
"""
READS = {
    "nothing": "",
    "the two weeks of plan": "assert sources.read_weeks(window).series",
    "the lookback of tune": f"sources.read_long_history(sources.read_days({END - START}, picks=True).first)",
}
READS_OF_DAY = {"the day of plan": "assert sources.read_history()"}


def service_lines():
    """Yield the samples of a node and of 100 pods that run throughout the last day."""
    series = ['kube_node_info{node="n"}']
    for number in range(100):
        pod = f'namespace="shop",pod="web-{number}-x"'
        series.append(f'kube_pod_owner{{{pod},owner_kind="ReplicaSet",owner_name="web-{number}"}}')
        series.append(f'container_cpu_usage_seconds_total{{{pod},container="work"}}')
        series += [f"{name}{{{labels}}}" for name, labels, *_ in billed_series(pod, f"web-{number}")]
    for name in series:
        yield from (f"{name} 1 {time}\n" for time in range(END - 86_400, END + 1, 60))


def billed_series(pod, owner):
    requests = "kube_pod_container_resource_requests"
    return [
        ("kube_pod_info", f'{pod},node="n"', 900, 1),
        ("kube_pod_labels", f'{pod},label_team="data",label_job_name="{owner}"', 900, 1),
        ("kube_pod_status_phase", f'{pod},phase="Succeeded"', 900, "0"),
        *((requests, f'{pod},container="work",resource="{name}"', 900, 1) for name in ("cpu", "memory")),
    ]


def job_lines(cron_job, created, is_billed):
    """Yield the samples of a Job that runs for two minutes, and is kept for fifteen."""
    job = f"{cron_job}-{created // 60}"
    pod = f'namespace="batch",pod="{job}-x"'
    for name, labels, seconds, value in (
        ("kube_job_owner", f'namespace="batch",job_name="{job}",owner_kind="CronJob",owner_name="{cron_job}"', 900, 1),
        ("kube_pod_owner", f'{pod},owner_kind="Job",owner_name="{job}"', 900, 1),
        ("container_cpu_usage_seconds_total", f'{pod},container="work"', 120, None),
        ("container_memory_working_set_bytes", f'{pod},container="work"', 120, 2**26),
        *(billed_series(pod, job) if is_billed else ()),
    ):
        for age in range(0, seconds + 1, 60):
            yield f"{name}{{{labels}}} {value or age / 2} {created + age}\n"


def peak_megabytes(folder, python, read):
    with serving(None, folder) as url:
        (server,) = Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()
        subprocess.run([python, "-c", CONNECT + read, url], check=True)
        return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{server}/status").read_text())[1]) / 1024


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--cron-jobs", type=int, default=10)
    parser.add_argument("--day", action="store_true")
    parser.add_argument("--against", metavar="PYTHON", help="the interpreter of another installation of Stowplan")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        with (folder / "history.om").open("w") as file:
            days = 1 if options.day else 14
            for created in range(END - days * 86_400, END, 300):
                for number in range(options.cron_jobs * 14 // days):
                    file.writelines(job_lines(f"cron-{number}", created, options.day))
            file.writelines(service_lines() if options.day else ())
            file.write("# EOF\n")
        with serving(folder / "history.om", folder):
            pass
        for title, read in (READS_OF_DAY if options.day else READS).items():
            own = peak_megabytes(folder, sys.executable, read)
            print(f"Reading {title}: {own:.0f} MB", flush=True)
            if options.against and read:
                other = peak_megabytes(folder, options.against, read)
                print(f"  That is {own / other:.2f} of the other installation's {other:.0f} MB", flush=True)


if __name__ == "__main__":
    main()
