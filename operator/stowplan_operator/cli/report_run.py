"""Find, read and save the report that `stowplan report` asks for."""

from __future__ import annotations

import asyncio
import gzip
import re
import sys
import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import click

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import replace_file
from stowplan_autoscaling.questions.patches.component import Components
from stowplan_autoscaling.questions.patches.folders import PATCHES_FOLDER, UNDO_FOLDER
from stowplan_autoscaling.questions.tune.merge_answer import merge_answer
from stowplan_operator.api.call import Call
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import Connection
from stowplan_operator.api.errors import ApiError, NotFoundError
from stowplan_operator.handlers.listing import OURS
from stowplan_operator.handlers.names import GROUP, PROFILE, SIMULATION
from stowplan_operator.handlers.observed import mapping, observed, text
from stowplan_operator.handlers.simulations.report_store import first_part, parts_of, read_sections
from stowplan_operator.handlers.simulations.runner.patches import unpack_patches, write_patches

from .application import BadInput, Failure, reader_may_leave
from .merge_into import checked_targets, log_merge, merge_advice, warn_of_results
from .options.live import connection_of
from .output.answer import print_answer
from .output_files import check_report_file

_KINDS: Final = {
    **dict.fromkeys(("", "sim", "simulation", "simulations"), SIMULATION),
    **dict.fromkeys(("sprof", "schedulerprofile", "schedulerprofiles"), PROFILE),
}
_NAME: Final = re.compile(r"[a-z0-9][-a-z0-9.]{0,252}")


def save_report(
    resource: str,
    output: str | None,
    namespace: str,
    kubeconfig: str | None,
    context: str | None,
    results: str | None = None,
    merge_options: Mapping[str, Any] | None = None,
) -> None:
    """Write the report and the patches, and say which run they are from. Raises BadInput, Failure."""
    prefix, _, name = resource.rpartition("/")
    kind = _KINDS.get(prefix.lower().removesuffix(f".{GROUP}"))
    if kind is None or not _NAME.fullmatch(name):
        raise BadInput(f"{resource}: must be NAME or sim/NAME for a Simulation, or sprof/NAME for a profile's gate")
    if not _NAME.fullmatch(namespace):
        raise BadInput(f"--namespace: {namespace}: must be the name of a namespace")
    output = output or f"{name}.html"
    is_piped = output == "-"
    if not is_piped:
        check_report_file(output)
    if results is None and not is_piped:
        results = str(Path(output).parent / f"stowplan-{name}")
    merge_options = merge_options or {}
    targets = checked_targets(merge_options, results)
    try:
        page, components, about, doubt = asyncio.run(_fetch(connection_of(kubeconfig, context), kind, name, namespace))
    except ApiError as error:
        raise Failure(f"the report of {kind} {name} cannot be read: {error}") from None
    if targets and len(components) > 1:
        raise BadInput(f"--merge-into: {kind} {name} has patches for alternatives: {', '.join(components)}")
    if page:
        _save_page(page, output)
        click.echo(one_line(about if is_piped else f"{output}: {about}"), err=is_piped)
    else:
        click.echo(one_line(f"{about}. Its HTML report was too large to keep"), err=True)
    if results is not None:
        try:
            write_patches(components, results)
        except InputError as error:
            raise BadInput(str(error)) from None
        except OSError as error:
            raise Failure(f"{results}: cannot be written: {error.strerror}") from None
        for component in components:
            folders = Path(results, PATCHES_FOLDER, component), Path(results, UNDO_FOLDER, component)
            click.echo(one_line(f"patches: {folders[0]}, undo: {folders[1]}"), err=is_piped)
    if targets:
        advice = next(iter(components.values()), Components({}, {}))
        merge = merge_advice(advice, targets, merge_options.get("save_edited"), doubt)
        warn_of_results(merge, [path for path in (output, results) if path and path != "-"])
        details = merge_options.get("details", False)
        if is_piped:
            log_merge(merge, details=details)
        else:
            with reader_may_leave():
                click.echo()
                print_answer(merge_answer(merge), sys.stdout, {}, details=details)


def _save_page(page: bytes, output: str) -> None:
    if output == "-":
        click.echo(page, nl=False)
        return
    try:
        replace_file(Path(output), page)
    except OSError as error:
        raise Failure(f"{output}: cannot be written: {error.strerror}") from None


async def _fetch(
    connection: Connection, kind: str, name: str, namespace: str
) -> tuple[bytes, dict[str, Components], str, str]:
    """Return the page, the patches, a line about its run, and the doubt about its advice.

    Raises ApiError, BadInput, Failure.
    """
    async with ApiClient(connection) as client:
        try:
            owner = observed((await client.call(Call("GET", OURS[kind].path(name)))).sure().json())
        except NotFoundError:
            raise BadInput(f"the cluster has no {kind} {name}") from None
        newest = mapping(owner.status.get("result" if kind == SIMULATION else "gate"))
        state = f"{newest.get('reason')}: {newest.get('progress') or newest.get('message')}"
        first = first_part(await parts_of(client, namespace, owner.uid))
        if first is None:
            if newest.get("report") or mapping(owner.status.get("lastResult")).get("report"):
                raise Failure(f"the report of {kind} {name} is not in {namespace}: give the operator's --namespace")
            if not newest:
                state = "it has not run; a gate's report is at sprof/NAME" if kind == SIMULATION else "no gate has run"
            raise Failure(f"{kind} {name} has no report ({state})")
        try:
            sections = await read_sections(client, namespace, first)
            page, components = gzip.decompress(sections.page), unpack_patches(sections.patches)
        except (KeyError, ValueError, EOFError, gzip.BadGzipFile, zlib.error):
            raise Failure(f"the ConfigMap {namespace}/{first['metadata']['name']} is damaged") from None
    data = first["data"]
    about = f"{kind} {name}, completed {data.get('time', first['metadata']['creationTimestamp'])}"
    if data.get("generation", str(owner.generation)) != str(owner.generation):
        about += f", for generation {data['generation']} (the newest is {owner.generation})"
    if newest and not newest.get("report"):
        about += f". Since then: {state}"
    advice = mapping(mapping(owner.status.get("lastResult")).get("advice"))
    return page, components, about, text(advice.get("doubt"))
