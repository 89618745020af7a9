"""Real Prometheus and VictoriaMetrics on loopback, backfilled from an OpenMetrics file."""

import shutil
import socket
import subprocess
import time
from contextlib import contextmanager

import requests

from .programs import missing
from .skips import Need

PROMETHEUS = "prometheus"
VICTORIA = "victoria-metrics"


def program(name):
    """Skips the test without it, except in CI."""
    found = shutil.which(name) or shutil.which(name, path="/usr/sbin")
    if found is None:
        command = "apt-get install prometheus victoria-metrics openssl nginx"
        missing(f"needs {name}: {command}", Need(name, command))
    return found


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


@contextmanager
def serving(history, folder, flavour=PROMETHEUS, *flags, config="global: {}\n"):
    """Yields the URL. `history`: the path of the OpenMetrics text, or None."""
    folder.mkdir(parents=True, exist_ok=True)
    data = folder / "data"
    if flavour == PROMETHEUS:
        if history is not None:
            backfill = ["tsdb", "create-blocks-from", "openmetrics", "-q", "--max-block-duration=744h"]
            subprocess.run([program("promtool"), *backfill, history, data], check=True)
        (folder / "config.yml").write_text(config)
        command = [program(PROMETHEUS), f"--config.file={folder}/config.yml", f"--storage.tsdb.path={data}"]
        command += ["--storage.tsdb.retention.time=100y", *flags, "--web.listen-address"]
    else:
        command = [program(VICTORIA), f"-storageDataPath={data}", "-retentionPeriod=100y", *flags, "-httpListenAddr"]
    with _running(
        lambda address: [*command, address], folder, "/-/ready" if flavour == PROMETHEUS else "/health"
    ) as url:
        if flavour == VICTORIA:
            samples = (line.rpartition(" ") for line in history.read_text().splitlines() if not line.startswith("#"))
            lines = (f"{sample} {round(float(second) * 1000)}\n" for sample, _, second in samples)
            requests.post(f"{url}/api/v1/import/prometheus", "".join(lines).encode(), timeout=120).raise_for_status()
            requests.get(f"{url}/internal/force_flush", timeout=120).raise_for_status()
        yield url


@contextmanager
def behind_nginx(url, folder, other_server=""):
    """Yield the URL of an nginx with its default limits before a server. Its requests are in `folder`/access.log."""
    folder.mkdir(parents=True, exist_ok=True)
    paths = "".join(f"{name}_temp_path {folder}/{name};" for name in "client_body proxy fastcgi uwsgi scgi".split())

    def command(address):
        (folder / "nginx.conf").write_text(
            f"daemon off; master_process off; pid {folder}/pid; events {{}} http {{ {paths} "
            f"access_log {folder}/access.log; server {{ listen {address}; location / {{ proxy_pass {url}; }} }} "
            f"{other_server} }}"
        )
        return [program("nginx"), "-e", "stderr", "-c", folder / "nginx.conf"]

    with _running(command, folder, "/api/v1/query?query=1") as front:
        yield front


@contextmanager
def _running(command_at, folder, ready):
    """Another process may take the free port first; then it is tried again."""
    for _ in range(3):
        address = f"127.0.0.1:{free_port()}"
        with (
            (folder / "log").open("w") as log,
            subprocess.Popen(command_at(address), stdout=log, stderr=log) as process,
        ):
            try:
                while process.poll() is None:
                    if _answers(f"http://{address}{ready}"):
                        yield f"http://{address}"
                        return
                    time.sleep(0.05)
            finally:
                process.kill()
    raise AssertionError((folder / "log").read_text())


def _answers(url):
    """With TLS or basic auth switched on, a refusal is the sign of life."""
    try:
        return requests.get(url, timeout=10).status_code in {200, 400, 401}
    except requests.RequestException:
        return False
