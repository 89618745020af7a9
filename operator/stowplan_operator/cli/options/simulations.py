"""The operator's --simulation-* flags: what a Simulation resource may use. docs/ask-the-operator.md explains them."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from .types import duration, labels, size

if TYPE_CHECKING:
    from stowplan_operator.handlers.simulations.settings import SimulationSettings

_FILE: Final = click.Path(exists=True, dir_okay=False)
_OPTIONS: Final = (
    click.option(
        "--simulation-max-time", default="2h", show_default=True, callback=duration, metavar="TIME",
        help="Longest wall-clock time of one run of a Simulation.",
    ),
    click.option(
        "--simulation-max-memory", default="1Gi", show_default=True, callback=size, metavar="SIZE",
        help="Most memory of one run in a child process.",
    ),
    click.option(
        "--simulation-max-disk", default="512Mi", show_default=True, callback=size, metavar="SIZE",
        help="Largest size of the files of one run in a child process. Keep it below the sizeLimit of /tmp.",
    ),
    click.option(
        "--simulation-concurrency", type=click.IntRange(1, 64), default=1, show_default=True, metavar="NUMBER",
        help="Runs at the same time.",
    ),
    click.option(
        "--simulation-retry-period", default="2m", show_default=True, callback=duration, metavar="TIME",
        help="Time until a run is tried again that failed because Prometheus, Dask or a Job was unavailable. "
        "It doubles with each failure, up to eight times this value.",
    ),
    click.option(
        "--simulation-live", is_flag=True,
        help="Let Simulations read this cluster. Their status then shows workload names, images, sizes and costs.",
    ),
    click.option(
        "--simulation-prometheus", multiple=True, metavar="URL",
        help="A Prometheus that live Simulations may query; may be repeated. The first is the default.",
    ),
    click.option(
        "--simulation-cluster-label", multiple=True, callback=labels, metavar="LABEL=VALUE",
        help="Limits every live Simulation to this cluster's series in a shared store; may be repeated.",
    ),
    click.option(
        "--simulation-allow-new-queries", is_flag=True,
        help="Run the PromQL of a change's new triggers and queue annotations. The author of a Simulation can then "
        "learn the sum of any query.",
    ),
    click.option("--simulation-prometheus-token-file", type=_FILE, help="A bearer token for the first Prometheus."),
    click.option("--simulation-prometheus-ca", type=_FILE, help="CA certificates (PEM) for the first Prometheus."),
    click.option(
        "--simulation-prometheus-secret", type=click.Path(exists=True, file_okay=False),
        help="A mounted Secret with headers, credentials and certificates for the first Prometheus.",
    ),
    click.option("--simulation-prices", metavar="FILE", help="A price book, as for --prices. Each run reads it anew."),
    click.option("--simulation-catalog", metavar="FILE", help="A catalog, as for --catalog. Each run reads it anew."),
    click.option(
        "--simulation-dask", multiple=True, metavar="ADDRESS",
        help="A Dask cluster that Simulations may run on; may be repeated. Trust it as you trust the operator.",
    ),
    click.option("--simulation-jobs", is_flag=True, help="Let Simulations run as Jobs, with the --worker-image."),
    click.option(
        "--simulation-job-max-memory", default="8Gi", show_default=True, callback=size, metavar="SIZE",
        help="Most memory of one run as a Job.",
    ),
    click.option(
        "--pod-ip", default="", metavar="IP", envvar="STOWPLAN_POD_IP", show_envvar=True,
        help="The operator's own address, to which Jobs send their results.",
    ),
)  # fmt: skip


def simulation_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """The command gets `simulations`, a SimulationSettings."""

    @wraps(command)
    def run(*args: Any, **kwargs: Any) -> Any:
        own = [name for name in kwargs if name.startswith("simulation_") or name == "pod_ip"]
        flags = {name.removeprefix("simulation_"): kwargs.pop(name) for name in own}
        _check(flags, kwargs["worker_image"])
        return command(*args, simulations=_settings(flags, kwargs["kubeconfig"], kwargs["context"]), **kwargs)

    for option in reversed(_OPTIONS):
        run = option(run)
    return run


def _settings(flags: dict[str, Any], kubeconfig: str | None, context: str | None) -> SimulationSettings:
    from stowplan_operator.handlers.simulations.settings import MIN_MEMORY, SimulationSettings

    for name in ("max_memory", "job_max_memory"):
        if flags[name] < MIN_MEMORY:
            raise _bad(name, f"must be at least {MIN_MEMORY >> 20}Mi")
    return SimulationSettings(
        max_seconds=flags.pop("max_time") / 1e9,
        retry_seconds=flags.pop("retry_period") / 1e9,
        prometheus_ca_file=flags.pop("prometheus_ca"),
        prices_file=flags.pop("prices"),
        catalog_file=flags.pop("catalog"),
        cluster_labels=flags.pop("cluster_label"),
        kubeconfig=None if kubeconfig is None else str(Path(kubeconfig).absolute()),
        context=context,
        **flags,
    )


def _check(flags: dict[str, Any], image: str) -> None:
    if flags["jobs"]:
        if not image:
            raise _bad("jobs", "needs --worker-image")
        try:
            ipaddress.ip_address(flags["pod_ip"])
        except ValueError:
            raise _bad("jobs", "needs --pod-ip, the IP address of the operator's pod") from None
    if flags["prometheus"] and not flags["live"]:
        raise _bad("prometheus", "needs --simulation-live")
    for url in flags["prometheus"]:
        from stowplan_operator.sources.prometheus import Credentials, SettingsError, direct_endpoint

        try:
            direct_endpoint(url, Credentials())
        except SettingsError as error:
            raise _bad("prometheus", str(error)) from None
    for address in flags["dask"]:
        from stowplan_autoscaling.questions.runs.executors.dask import DaskExecutor

        try:
            DaskExecutor(address)
        except ValueError as error:
            raise _bad("dask", str(error)) from None


def _bad(name: str, message: str) -> click.BadParameter:
    return click.BadParameter(message, param_hint=f"--simulation-{name.replace('_', '-')}")
