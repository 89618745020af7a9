"""`stowplan operator` runs SchedulerProfiles on a cluster."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from stowplan_operator.handlers.node_pools.engine.settings import PoolSettings
from stowplan_operator.net import UrlRules

from .application import BadInput, Failure
from .options.live import (
    bind_option,
    cluster_options,
    connection_of,
    labels_of_environment,
    log_options,
    pod_metrics_option,
)
from .options.pools import pool_options
from .options.simulations import simulation_options
from .options.types import duration, host_and_port
from .options.urls import url_options

if TYPE_CHECKING:
    from stowplan_operator.handlers.simulations.settings import SimulationSettings


class ClusterFailure(Failure):
    """The cluster is not as it has to be."""

    exit_code = 3


@click.command(short_help="have SchedulerProfiles run on a cluster")
@cluster_options
@click.option(
    "--namespace", default="stowplan-system", show_default=True, metavar="NS",
    help="Namespace for the operator's Lease, the last-known-good profiles and the worker Deployments.",
)  # fmt: skip
@click.option(
    "--runtime", type=click.Choice(["child", "deployment", "none"]), default="child", show_default=True,
    help="Default runtime for workers: child processes of the operator, or Deployments. A profile can override it. "
    "With none, no profile runs, and the operator needs no permission to bind pods.",
)  # fmt: skip
@click.option(
    "--worker-image", metavar="IMAGE", default="", envvar="STOWPLAN_WORKER_IMAGE", show_envvar=True,
    help="Image for worker Deployments, such as stowplan:VERSION.",
)  # fmt: skip
@click.option(
    "--worker-scheduler-name", metavar="NAME", default="default-scheduler", show_default=True,
    envvar="STOWPLAN_WORKER_SCHEDULER_NAME", show_envvar=True,
    help="Scheduler for the pods of worker Deployments. It must not depend on those workers.",
)  # fmt: skip
@click.option(
    "--worker-pod", metavar="YAML", default="", envvar="STOWPLAN_WORKER_POD", show_envvar=True,
    help="Pod settings for worker Deployments: a mapping with nodeSelector, tolerations, affinity, imagePullSecrets, "
    "priorityClassName, imagePullPolicy, env, envFrom, resources, labels or annotations.",
)  # fmt: skip
@click.option(
    "--pod-name", metavar="NAME", default="", envvar="STOWPLAN_POD_NAME", show_envvar=True,
    help="The operator's own pod. Worker pods inherit from it what --worker-pod does not set.",
)  # fmt: skip
@click.option(
    "--work-dir", metavar="DIR",
    help="Directory for the files of child workers; operators must not share it. Default: a temporary directory, "
    "removed on exit.",
)  # fmt: skip
@url_options
@pool_options
@simulation_options
@bind_option("127.0.0.1:10271")
@pod_metrics_option
@click.option(
    "--no-leader-election",
    is_flag=True,
    help="Disable leader election. Only safe if no other operator runs in the cluster.",
)
@click.option(
    "--leader-elect-lease-duration", "lease", callback=duration, default="15s", show_default=True, metavar="TIME",
    help="How long standby replicas wait after the last Lease renewal before they take over. Also applies to workers.",
)  # fmt: skip
@click.option(
    "--leader-elect-renew-deadline", "deadline", callback=duration, default="10s", show_default=True, metavar="TIME",
    help="How long the leader keeps leading without a successful Lease renewal.",
)  # fmt: skip
@click.option(
    "--leader-elect-retry-period", "period", callback=duration, default="2s", show_default=True, metavar="TIME",
    help="Time between attempts to acquire or renew the Lease.",
)  # fmt: skip
@log_options("Log format of the operator and its child workers.")
def operator(
    kubeconfig: str | None,
    context: str | None,
    namespace: str,
    runtime: str,
    worker_image: str,
    worker_scheduler_name: str,
    work_dir: str | None,
    address: str,
    no_leader_election: bool,
    lease: int,
    deadline: int,
    period: int,
    log_format: str,
    log_level: str,
    urls: UrlRules,
    worker_pod: str = "",
    pod_name: str = "",
    simulations: SimulationSettings | None = None,
    pools: PoolSettings | None = None,
    expose_pod_metrics: bool = False,
) -> None:
    """Watch SchedulerProfiles, NodePools and Simulations, and keep a worker running for each group of profiles.

    Workers reload a valid profile without restarting. An invalid profile gets Accepted=False, and the last valid
    version keeps running. Operator replicas use Lease-based leader election.

    The CRDs must be installed (see stowplan crds), and the namespace must exist.

    On SIGTERM or Ctrl-C, child workers finish their requests in flight and exit with the operator. A second signal
    stops it immediately.

    \b
    Examples:
      stowplan operator --kubeconfig ~/.kube/config --log-format text
      stowplan operator --namespace stowplan-system --runtime deployment --worker-image stowplan:VERSION

    \b
    Exit codes:
      0  clean shutdown
      1  internal error, or the address is in use
      2  the kubeconfig or the arguments cannot be used
      3  the cluster is not ready: a CRD, the namespace or an RBAC permission is missing
    """  # noqa: D301 - click looks for the character \b
    import asyncio
    import re
    import signal

    from stowplan_operator.handlers.operator_process import Operator, OperatorOptions, run_operator
    from stowplan_operator.handlers.self_check import NotReadyError
    from stowplan_operator.handlers.simulations.settings import SimulationSettings
    from stowplan_operator.handlers.term import KopfEndedError
    from stowplan_operator.handlers.workers.groups import CHILD, DEPLOYMENT, NO_RUNTIME, LeaseTimes
    from stowplan_operator.handlers.workers.worker_pod import read_worker_pod
    from stowplan_operator.resources.names import DNS_LABEL, DNS_SUBDOMAIN
    from stowplan_operator.worker.logs import set_up_logging

    from .configurations import third_party_plugins

    host, port = host_and_port(address)
    if len(namespace) > 63 or not re.fullmatch(DNS_LABEL, namespace):
        raise click.BadParameter(
            f"\"{namespace}\" is not a valid namespace name: lower case letters, digits and '-', at most 63",
            param_hint="--namespace",
        )
    if runtime == "deployment" and not worker_image:
        raise click.BadParameter("is needed with --runtime deployment", param_hint="--worker-image")
    if len(worker_scheduler_name) > 63 or not re.fullmatch(DNS_SUBDOMAIN, worker_scheduler_name):
        raise click.BadParameter(
            f"\"{worker_scheduler_name}\" is not a valid scheduler name: lower case letters, digits, '-' and '.', at "
            "most 63",
            param_hint="--worker-scheduler-name",
        )
    try:
        times = LeaseTimes.of(lease, deadline, period)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--leader-elect-lease-duration") from None
    try:
        pod_settings = read_worker_pod(worker_pod)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--worker-pod") from None
    labels = labels_of_environment()
    third_party = third_party_plugins()
    connection = connection_of(kubeconfig, context)
    set_up_logging(log_format, log_level)
    arguments = ["--log-format", log_format, "--log-level", log_level]
    arguments += ["--kubeconfig", str(Path(kubeconfig).absolute())] if kubeconfig is not None else []
    arguments += ["--context", context] if context is not None else []

    async def main(folder: Path) -> None:
        options = OperatorOptions(
            namespace=namespace,
            runtime={"child": CHILD, "deployment": DEPLOYMENT, "none": NO_RUNTIME}[runtime],
            work_dir=folder,
            host=host,
            port=port,
            elects=not no_leader_election,
            lease=times,
            worker_image=worker_image,
            worker_scheduler_name=worker_scheduler_name,
            worker_pod=pod_settings,
            pod_name=pod_name,
            labels=labels,
            exposes_pod_metrics=expose_pod_metrics,
            worker_arguments=tuple(arguments),
            urls=urls,
            pools=pools or PoolSettings(),
            simulations=simulations or SimulationSettings(),
        )
        await run_operator(Operator(connection, options, third_party), (signal.SIGTERM, signal.SIGINT))

    with _folder(work_dir) as folder:
        try:
            asyncio.run(main(folder))
        except NotReadyError as error:
            raise ClusterFailure(str(error)) from None
        except KopfEndedError as error:
            raise Failure(str(error)) from None
        except OSError as error:
            raise Failure(f"{address}: {error.strerror or error}") from None
        except asyncio.CancelledError:
            raise Failure("stopped before all workers had exited") from None


@contextmanager
def _folder(named: str | None) -> Iterator[Path]:
    """The folder for files of workers, for one operator at a time."""
    if named is None:
        made = Path(tempfile.mkdtemp(prefix="stowplan-operator-"))
        try:
            yield made
        finally:
            shutil.rmtree(made, ignore_errors=True)
        return
    import fcntl  # Windows has none, and shell completion loads every command.

    folder = Path(named)
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        lock = (folder / "lock").open("w", encoding="utf-8")
    except OSError as error:
        raise BadInput(f"--work-dir {named}: cannot be used: {error.strerror}") from None
    with lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            raise BadInput(f"--work-dir {named}: is in use by another operator: give each its own") from None
        yield folder
