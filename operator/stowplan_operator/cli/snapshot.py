"""`stowplan snapshot` writes what a simulation needs from a cluster to a file."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from stowplan_autoscaling.one_line import one_line

from .application import BadInput, Failure
from .options.live import cluster_options, connection_of
from .output.progress import progress


@click.command(short_help="save the cluster's objects to a file, read-only")
@click.argument("file", metavar="FILE")
@cluster_options
@click.option("--anonymize", is_flag=True, help="Replace names, labels and images consistently, to share the file.")
@click.option("-q", "--quiet", is_flag=True, help="No progress bar and no summary. Warnings are still printed.")
def snapshot(file: str, kubeconfig: str | None, context: str | None, anonymize: bool, quiet: bool) -> None:
    """Write every object that a simulation needs from the current kubeconfig context to FILE.

    FILE is JSON, gzip-compressed if its name ends in .gz; - is standard output. The command only lists objects. It
    reads no Secrets, and leaves out environment values, container commands and managedFields. A kind that RBAC
    forbids or that is not installed is a warning.

    \b
    Examples:
      stowplan snapshot cluster.json.gz
      stowplan plan --snapshot cluster.json.gz

    \b
    Exit codes:
      0  the snapshot was written
      1  the cluster cannot be read, or FILE cannot be written
      2  the kubeconfig or the arguments cannot be used
    """  # noqa: D301 - click looks for the character \b
    from stowplan_operator.snapshot import SnapshotError, stream_snapshot, write_snapshot

    if not file or Path(file).is_dir():
        raise BadInput(f"FILE: {file!r} must name a file, such as cluster.json.gz")
    connection = connection_of(kubeconfig, context)
    try:
        with progress(quiet=quiet) as report:
            if file == "-":
                result = stream_snapshot(connection, sys.stdout.buffer, anonymize=anonymize, report=report)
            else:
                result = write_snapshot(connection, Path(file), anonymize=anonymize, report=report)
    except SnapshotError as error:
        raise Failure(str(error)) from None
    except OSError as error:
        if file == "-":
            raise
        raise Failure(f"{file}: cannot be written: {error.strerror}") from None
    for warning in result.warnings:
        click.echo(f"stowplan: warning: {one_line(warning)}", err=True)
    if not quiet:
        counts = result.counts
        summary = f"{counts.total():,} objects (nodes: {counts['Node']:,}, pods: {counts['Pod']:,})"
        click.echo(f"stowplan: wrote {summary} to {one_line(file)}", err=True)
