"""Render a chart on disk with the real Helm, which gets no cluster, no plugin and no post-renderer."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import tarfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import at, entries, put
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml

from .kustomizations import readable_documents
from .rendering import Drafts, RenderError, objects_among, shown_path

CHART_FILE: Final = "Chart.yaml"
DEFAULTS_FILE: Final = "values.yaml"

_SECONDS: Final = 60
_LONGEST_QUOTE: Final = 300
_SKIP_SCHEMA: Final = "--skip-schema-validation"
_API: Final = re.compile(rb'"((?:[a-z0-9-]+\.)+[a-z]+/v[0-9][a-z0-9]*(?:/[A-Za-z0-9]+)?)"')
_VALUES_TEMPLATE: Final = "templates/stowplan-values.yaml"
_PRINT_VALUES: Final = 'values: {{ toJson .Values | default "{}" | quote }}\n'
"""toJson gives no text if a template has put the values into themselves."""


@dataclass(frozen=True, slots=True)
class Chart:
    """A chart with its values files, the last of which wins, as one release would install it."""

    folder: Path
    values_files: Sequence[Path]
    release: str = "release-name"
    namespace: str = "default"
    kubernetes_version: str = ""

    @property
    def name(self) -> str:
        """The name in Chart.yaml."""
        return next((str(at(metadata).get("name")) for metadata in readable_documents(self.folder / CHART_FILE)), "")

    @property
    def names(self) -> set[str]:
        """The names that the chart and its subcharts give in their labels."""
        names: set[str] = set()
        for file in (self.folder / CHART_FILE, *self.folder.glob(f"charts/*/{CHART_FILE}")):
            for metadata in map(at, readable_documents(file)):
                for part in (metadata, *entries(metadata, "dependencies")):
                    names.update(str(part[key]) for key in ("name", "alias") if key in part)
        return names

    def render(self, drafts: Drafts) -> list[Object]:
        """Return the objects that the release would have with these drafts. Raises RenderError, OSError."""
        return self._objects(self._template(self.folder, drafts))

    def render_markers(self, drafts: Drafts) -> list[Object]:
        """Render without the chart's schema, where Helm can: a probe tries keys that a schema may not know."""
        options = [_SKIP_SCHEMA] if _can_skip_schema(self._program()) else []
        return self._objects(self._template(self.folder, drafts, *options))

    def values(self) -> Object:
        """Return all values, with the defaults of the chart and its subcharts. Raises RenderError, OSError."""
        with TemporaryDirectory(prefix="stowplan-") as temporary:
            copy = Path(temporary, "chart")
            shutil.copytree(
                self.folder, copy, ignore=shutil.ignore_patterns(".git"), copy_function=shutil.copyfile,
                ignore_dangling_symlinks=True,
            )  # fmt: skip
            (copy / _VALUES_TEMPLATE).parent.mkdir(exist_ok=True)
            (copy / _VALUES_TEMPLATE).write_text(_PRINT_VALUES)
            printed = self._template(copy, {}, f"--show-only={_VALUES_TEMPLATE}")
        return at(json.loads(_documents(printed)[0]["values"]))

    def _objects(self, printed: bytes) -> list[Object]:
        """Return the objects in Helm's output, each with the namespace that it would be installed in."""
        return [
            value if at(value, "metadata").get("namespace") else put(value, ("metadata", "namespace"), self.namespace)
            for value in objects_among(_documents(printed))
        ]

    def _template(self, folder: Path, drafts: Drafts, *options: str) -> bytes:
        try:
            return self._run_template(folder, drafts, *options)
        except RenderError as error:
            # The release is installed, so its cluster serves the APIs without which the chart stops. But charts ask
            # for those of OpenShift to tell the platform, and then render other objects.
            needs_openshift = "openshift" in error.message.lower()
            apis = [api for api in _asked_apis(self.folder) if needs_openshift or "openshift" not in api]
            if not apis:
                raise
            return self._run_template(folder, drafts, *options, *(f"--api-versions={api}" for api in apis))

    def _run_template(self, folder: Path, drafts: Drafts, *options: str) -> bytes:
        command = [self._program(), "template", f"--namespace={self.namespace}", "--skip-tests", *options]
        if self.kubernetes_version:
            command.append(f"--kube-version={self.kubernetes_version}")
        with TemporaryDirectory(prefix="stowplan-") as temporary:
            # Helm splits the name of a values file at commas, so each gets a plain one.
            for number, file in enumerate(self.values_files):
                Path(temporary, f"{number}.yaml").write_bytes(drafts[file] if file in drafts else file.read_bytes())
                command.append(f"--values={number}.yaml")
            try:
                done = _run([*command, "--", self.release, str(folder)], temporary)
            except subprocess.TimeoutExpired:
                raise self._error(f"Helm did not finish within {_SECONDS} s") from None
        if not done.returncode:
            return done.stdout
        lines = [line for line in done.stderr.decode(errors="replace").splitlines() if line.startswith("Error: ")]
        said = lines[0].removeprefix("Error: ") if lines else f"Helm ended with exit code {done.returncode}"
        if "missing in charts/ directory" in said:
            missing = said.rpartition(": ")[2]
            said = f"its dependencies are missing ({missing}): run `helm dependency build {shown_path(self.folder)}`"
        for number, file in enumerate(self.values_files):
            said = said.replace(f"parse {number}.yaml", f"parse {shown_path(file)}")
        raise self._error(said[:_LONGEST_QUOTE])

    def _program(self) -> str:
        program = shutil.which("helm")
        if program is None:
            raise self._error("helm is not on PATH: install it from https://helm.sh")
        return str(Path(program).absolute())

    def _error(self, cause: str) -> RenderError:
        return RenderError(shown_path(self.folder), "", "", f"cannot be rendered: {cause}")


def _asked_apis(folder: Path) -> list[str]:
    """Return the APIs that are named in templates which read .Capabilities.APIVersions."""
    asking = (text for text in _templates_in(folder) if b"apiversions" in text.lower())
    return sorted({api.decode() for text in asking for api in _API.findall(text)})


def _templates_in(folder: Path) -> Iterator[bytes]:
    """Yield the templates of a chart and of its subcharts, which may be packed."""
    yield from (file.read_bytes() for file in folder.glob("**/templates/**/*") if file.is_file())
    for packed in folder.glob("**/charts/*.tgz"):
        with suppress(tarfile.TarError, EOFError), tarfile.open(packed) as archive:
            for member in archive:
                if member.isfile() and "/templates/" in member.name and (content := archive.extractfile(member)):
                    yield content.read()


def _documents(printed: bytes) -> list[Any]:
    """Return the documents of Helm's output. One that only Helm can read stands as its digest, so a change shows."""
    documents: list[Any] = []
    for number, part in enumerate(printed.split(b"\n---\n"), 1):
        try:
            documents += [document.value for document in read_yaml(part + b"\n", "", is_lenient=True)]
        except InputError:
            names = {"apiVersion": "v1", "kind": "Document", "metadata": {"name": str(number)}}
            documents.append(names | {"text": sha256(part).hexdigest()})
    return documents


@cache
def _can_skip_schema(program: str) -> bool:
    """Return whether Helm has the option, which came with 3.16."""
    with TemporaryDirectory(prefix="stowplan-") as temporary:
        try:
            return _SKIP_SCHEMA.encode() in _run([program, "template", "--help"], temporary).stdout
        except subprocess.TimeoutExpired:
            return False


def _run(command: Sequence[str], home: str) -> subprocess.CompletedProcess[bytes]:
    """Run Helm in a folder that also stands for its configuration, so that it finds no cluster and no plugin."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HELM_")}
    for name in ("KUBECONFIG", "HELM_PLUGINS", "HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME"):
        environment[name] = str(Path(home, name.lower()))
    return subprocess.run(  # noqa: S603 - the program is the user's own, and no shell is involved
        command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_SECONDS, check=False, cwd=home, env=environment
    )
