"""The bundled example, for `stowplan init`, `stowplan demo` and --example."""

from __future__ import annotations

import sys
from collections.abc import Collection, Mapping
from pathlib import Path
from textwrap import fill
from typing import Final

import click

from .application import BadInput, Failure
from .options.types import given_options

FILES: Final = ("simulation.yaml", "workloads.yaml", "profiles.yaml")
RECORDING: Final = "generated.stowplan"
JOBS_NAMESPACE: Final = "images"
"""The bundled change gives its scheduler profile to the pods of this namespace."""

_ABOUT_CLUSTER: Final = """\
The example is a generated recording of a bookshop: 90 minutes with a rush and
a release. The Deployments storefront, search, checkout and mailer run in the
pool default, and the Jobs images/image-resize in the pool batch. Karpenter
removes a node once it is empty.
"""
_ABOUT_CHANGE: Final = """\
The proposed change has three parts (--set or -f plans your own instead):
  HPA                storefront's CPU target 50% -> 65%, so it needs fewer pods
  scheduler profile  MostAllocated for the Jobs, so that nodes become empty
  node pool          batch's consolidateAfter 30m -> 5m, so those go sooner
"""


def example_directory() -> Path:
    """Inside the package when installed from a wheel, in examples/ in a checkout."""
    package = Path(__file__).parents[1]
    bundled = package / "examples/bookshop"
    return bundled if bundled.is_dir() else package.parents[1] / "examples/bookshop"


def example_recording(ctx: click.Context, excluded: Collection[str]) -> str:
    """Introduce the bundled recording and return its path. Raises BadInput if an `excluded` parameter is given."""
    for name, flag in given_options(ctx).items():
        if name in excluded:
            raise BadInput(f"{flag}: cannot be used with --example")
    if not ctx.params["quiet"]:
        _introduce(_ABOUT_CLUSTER)
    return str(example_directory() / RECORDING)


def example_change(*, quiet: bool) -> str:
    """Introduce the bundled change and return the path of its manifests."""
    if not quiet:
        _introduce(_ABOUT_CHANGE)
    return str(example_directory() / "change")


def _introduce(text: str) -> None:
    """Print a text on standard error, and wrap it anew if the terminal is too narrow. Indented rows stay apart."""
    from .output.console import console_of

    width = console_of(sys.stderr).width
    if any(len(line) > width for line in text.splitlines()):
        paragraph, *rows = text.split("\n  ")
        wrapped = [fill(row, width, initial_indent="  ", subsequent_indent="    ") for row in rows]
        text = "\n".join([fill(paragraph, width), *wrapped, ""])
    click.echo(text, err=True)


def write_example(directory: Path) -> None:
    """Copies the example. A file that is there with other content is never overwritten. Raises BadInput, Failure."""
    sources = {name: example_directory() / name for name in FILES}
    # The bookshop's own Simulation is a whole day, which takes minutes to compare.
    sources["simulation.yaml"] = example_directory() / "starter.yaml"
    _copy(sources, directory)


def write_all_examples(directory: Path) -> None:
    """Copy all files that the manual's commands read, and overwrite none. Raises BadInput, Failure."""
    source = example_directory().parent
    paths = [path for path in sorted(source.rglob("*")) if path.is_file() and path.suffix != ".pyc"]
    _copy({str(path.relative_to(source)): path for path in paths}, directory)


def _copy(sources: Mapping[str, Path], directory: Path) -> None:
    from stowplan_autoscaling.inputs.formats.atomic import replace_file

    contents = {directory / name: source.read_bytes() for name, source in sources.items()}
    try:
        for path, data in contents.items():
            if path.exists() and (not path.is_file() or path.read_bytes() != data):
                raise BadInput(f"{path}: already exists; name another directory")
        for path, data in contents.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            replace_file(path, data)
    except (FileExistsError, NotADirectoryError):
        raise BadInput(f"{directory}: is not a directory") from None
    except OSError as error:
        raise Failure(f"{directory}: cannot be written: {error.strerror}") from None
