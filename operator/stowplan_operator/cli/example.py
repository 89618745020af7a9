"""The bundled example, for `stowplan init` and `stowplan demo`."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from .application import BadInput, Failure

FILES: Final = ("simulation.yaml", "workloads.yaml", "profiles.yaml")


def example_directory() -> Path:
    """Inside the package when installed from a wheel, in examples/ in a checkout."""
    package = Path(__file__).parents[1]
    bundled = package / "examples/bookshop"
    return bundled if bundled.is_dir() else package.parents[1] / "examples/bookshop"


def write_example(directory: Path) -> None:
    """Copies the example. A file that is there with other content is never overwritten. Raises BadInput, Failure."""
    from stowplan_autoscaling.inputs.atomic import replacing

    contents = {directory / name: (example_directory() / name).read_bytes() for name in FILES}
    try:
        for path, data in contents.items():
            if path.exists() and (not path.is_file() or path.read_bytes() != data):
                raise BadInput(f"{path}: already exists; name another directory")
        directory.mkdir(parents=True, exist_ok=True)
        for path, data in contents.items():
            with replacing(path) as file:
                file.write(data)
    except (FileExistsError, NotADirectoryError):
        raise BadInput(f"{directory}: is not a directory") from None
    except OSError as error:
        raise Failure(f"{directory}: cannot be written: {error.strerror}") from None
