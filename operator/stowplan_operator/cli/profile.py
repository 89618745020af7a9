"""`stowplan profile` converts, checks and compares scheduler profiles in files, without a cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_operator.net import UrlRules

from .application import BadInput, reader_may_leave
from .options.urls import url_options

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from stowplan_operator.resources.convert import Converted, Naming
    from stowplan_operator.resources.profile_files import ProfileDocument
    from stowplan_scheduler.framework.handle import PluginFactory

PROFILE = "schedulerprofile"
CONFIGURATION = "kubeschedulerconfiguration"
_PROVIDERS = ("eks", "aks", "openshift")


@click.group(short_help="convert, check and compare scheduler profiles", no_args_is_help=True)
def profile() -> None:
    """Work with files of SchedulerProfiles (stowplan.io/v1alpha1) and KubeSchedulerConfigurations (v1).

    FILE is YAML or JSON with one or more objects of either kind, or a List as printed by kubectl get -o yaml; - is
    standard input. A KubeSchedulerConfiguration may be inside a ConfigMap, and may be v1beta2 or v1beta3. The
    scheduler settings of EKS, AKS and OpenShift are read as the configuration that they stand for.

    \b
    Examples:
      stowplan profile convert /etc/kubernetes/scheduler.yaml --name dense | kubectl apply -f -
      stowplan profile lint profiles/*.yaml
      kubectl get sprof dense -o yaml | stowplan profile diff - pack.yaml
    """  # noqa: D301 - click looks for the character \b


# ---- convert ---------------------------------------------------------------------------------------------------------


@profile.command(short_help="convert between SchedulerProfiles, kube-scheduler's and providers' settings")
@click.argument("file")
@click.option("-o", "--output", type=click.Choice(["yaml", "json"]), help="Default: yaml, and json for eks.")
@click.option(
    "--to", type=click.Choice([PROFILE, CONFIGURATION, *_PROVIDERS], case_sensitive=False),
    help="The kind or the provider to convert to. Default: the opposite of FILE's kind.",
)  # fmt: skip
@click.option(
    "--name",
    metavar="NAME",
    help="The new name and schedulerName of the only profile in FILE. For a provider, it may also pick one of several.",
)
@click.option(
    "--take-over", is_flag=True,
    help="When converting to SchedulerProfiles: keep the name default-scheduler and set takeOver. Use it only if "
    "kube-scheduler no longer runs.",
)  # fmt: skip
@click.option("-q", "--quiet", is_flag=True, help="Do not list the fields that are dropped.")
def convert(file: str, output: str | None, to: str | None, name: str | None, take_over: bool, quiet: bool) -> None:
    """Convert a KubeSchedulerConfiguration to SchedulerProfiles, or the reverse, or either to a provider's setting.

    Explicit values stay explicit, and defaults are not filled in. Fields that the target kind does not have, such as
    leader election or rollout, are dropped and listed on standard error. For a provider, the output is its closest
    setting, which `stowplan plan -f` takes, and what it cannot express is listed.

    \b
    Examples:
      stowplan profile convert scheduler.yaml --name dense
      stowplan profile convert scheduler.yaml --take-over -o json
      stowplan profile convert pack.yaml --to eks > eks.json
      kubectl get sprof -o yaml | stowplan profile convert - --to kubeschedulerconfiguration

    \b
    Exit codes:
      0  converted
      2  FILE cannot be read or converted, or the arguments cannot be used
    """  # noqa: D301 - click looks for the character \b
    from stowplan_operator.resources.convert import Naming
    from stowplan_operator.resources.scheduler_profile import DEFAULT_SCHEDULER

    from .configurations import third_party_plugins

    if take_over and name not in {None, DEFAULT_SCHEDULER}:
        raise click.BadParameter(
            f"is about {DEFAULT_SCHEDULER}, and --name calls the profile {name}", param_hint="--take-over"
        )
    documents = _documents(file, quiet=quiet)
    target = to.lower() if to else PROFILE if documents[0].is_configuration else CONFIGURATION
    if target in _PROVIDERS:
        if take_over:
            raise click.UsageError("--take-over is for conversions to SchedulerProfiles")
        converted = _for_provider(documents, target, name or "", third_party_plugins())
    else:
        _check_kinds(documents, target, bool(name) or take_over)
        converted = _converted(documents, target, Naming(name=name or "", take_over=take_over), third_party_plugins())
    _print_documents(converted.documents, output or ("json" if target == "eks" else "yaml"))
    if not quiet:
        for note in converted.notes:
            click.echo(one_line(f"stowplan: note: {documents[0].place}: {note}"), err=True)


def _check_kinds(documents: Sequence[ProfileDocument], target: str, is_named: bool) -> None:
    """Raises BadInput for files of several kinds, or of the kind that is wanted."""
    for document in documents:
        if document.is_configuration != (target == PROFILE):
            raise BadInput(f"{document.place}: is a {document.kind}: nothing to convert to {target}")
    if target == PROFILE and len(documents) > 1:
        raise BadInput(f"{documents[1].place}: one KubeSchedulerConfiguration at a time")
    if target == CONFIGURATION and is_named:
        raise click.UsageError("--name and --take-over are for conversions to SchedulerProfiles")


def _converted(
    documents: Sequence[ProfileDocument], target: str, naming: Naming, third_party: Mapping[str, PluginFactory]
) -> Converted:
    from stowplan_operator.resources.convert import to_configuration, to_profiles
    from stowplan_operator.resources.lint import lint
    from stowplan_operator.resources.problems import ProfileError
    from stowplan_operator.resources.reading import read_profile
    from stowplan_scheduler.config import ConfigurationError
    from stowplan_scheduler.profiles import plugin_traits

    _refuse_findings(documents, third_party)
    try:
        if target == CONFIGURATION:
            return to_configuration([read_profile(document.value) for document in documents])
        converted = to_profiles(documents[0].value, naming, plugin_traits(third_party))
    except (ConfigurationError, ProfileError) as error:
        hint = " (--name NAME, or --take-over)" if "taken over" in str(error) else ""
        raise BadInput(f"{documents[0].place}: {error}{hint}") from None
    made = [_made(documents[0].place, value) for value in converted.documents]
    findings = lint(made, third_party)
    if findings:
        raise BadInput(*map(str, findings))
    return converted


def _for_provider(
    documents: Sequence[ProfileDocument], target: str, name: str, third_party: Mapping[str, PluginFactory]
) -> Converted:
    from stowplan_autoscaling.inputs.errors import FieldError, InputError
    from stowplan_autoscaling.inputs.managed_schedulers import PROVIDERS
    from stowplan_operator.resources.convert import Converted, Naming
    from stowplan_operator.resources.to_provider import to_provider
    from stowplan_scheduler.config import ConfigurationError
    from stowplan_scheduler.profiles import plugin_traits

    if not any(document.is_configuration for document in documents):
        given = _converted(documents, CONFIGURATION, Naming(), third_party)
    elif len(documents) == 1:
        _refuse_findings(documents, third_party)
        given = Converted((documents[0].value,), ())
    else:
        raise BadInput(f"{documents[1].place}: give either SchedulerProfiles or one KubeSchedulerConfiguration")
    try:
        converted = to_provider(given.documents[0], PROVIDERS[target], name, plugin_traits(third_party))
    except (ConfigurationError, FieldError, InputError) as error:
        raise BadInput(f"{documents[0].place}: {error}") from None
    return Converted(converted.documents, (*given.notes, *converted.notes))


def _made(place: str, value: dict[str, Any]) -> ProfileDocument:
    from stowplan_operator.resources.profile_files import ProfileDocument

    return ProfileDocument(f"{place}: {value['metadata']['name']}", value["kind"], value)


def _refuse_findings(documents: Sequence[ProfileDocument], third_party: Mapping[str, PluginFactory]) -> None:
    """Raises BadInput with all that is wrong, but for a missing callExtenders: a configuration has no such field."""
    from stowplan_operator.resources.extender_checks import NEEDS_OPT_IN
    from stowplan_operator.resources.lint import lint

    findings = [finding for finding in lint(documents, third_party) if finding.problem.message != NEEDS_OPT_IN]
    if findings:
        raise BadInput(*map(str, findings))


# ---- lint ------------------------------------------------------------------------------------------------------------


@profile.command(short_help="validate profiles and list every error with its field")
@click.argument("files", nargs=-1, required=True, metavar="FILE...")
@click.option("-o", "--output", type=click.Choice(["table", "json", "yaml"]), default="table", show_default=True)
@url_options
@click.option(
    "--resolve-urls", is_flag=True,
    help="Also resolve URL hosts from here and check their addresses. By default only the URL text is checked.",
)  # fmt: skip
@click.pass_context
def lint(ctx: click.Context, files: tuple[str, ...], output: str, resolve_urls: bool, urls: UrlRules) -> None:
    """Validate profiles, and list every error with its field path.

    A SchedulerProfile gets the same checks as in the API server and the operator: types and ranges, the CRD's
    validation rules, plugins and their args. Profiles are also checked against each other, across files, for a
    duplicate schedulerName or conflicting worker settings in one group. URLs are checked against the --allow-url
    options, as in the operator. A directory stands for the YAML and JSON files in it.

    A valid setting that cannot do what it seems to gets a warning, which does not change the exit code.

    \b
    Examples:
      stowplan profile lint pack.yaml
      kubectl get sprof -o yaml | stowplan profile lint -
      stowplan profile lint profiles/ -o json

    \b
    Exit codes:
      0  all profiles are valid
      1  validation failed
      2  a file cannot be read, or is of another kind
    """  # noqa: D301 - click looks for the character \b
    from stowplan_autoscaling.inputs.errors import InputError
    from stowplan_autoscaling.inputs.formats.sources import find_files
    from stowplan_operator.resources.lint import lint as all_findings
    from stowplan_operator.resources.lint import lint_warnings

    from .configurations import third_party_plugins

    try:
        documents = [document for file in find_files(files) for document in _documents(file)]
    except InputError as error:
        raise BadInput(str(error)) from None
    findings = all_findings(documents, third_party_plugins(), urls)
    if resolve_urls:
        from .profile_urls import unreachable

        findings += unreachable(documents, urls)
    warnings = [warning for warning in lint_warnings(documents, third_party_plugins()) if warning not in findings]
    with reader_may_leave():
        if output == "table":
            for finding in findings:
                click.echo(str(finding))
            for warning in warnings:
                click.echo(f"warning: {warning}")
            if not findings and not warnings:
                click.echo(f"{len(documents)} object{'s' * (len(documents) > 1)}: nothing is wrong")
        else:
            value: dict[str, object] = {"objects": len(documents), "findings": [found.row() for found in findings]}
            if warnings:
                value["warnings"] = [warning.row() for warning in warnings]
            _print_value(value, output)
    ctx.exit(1 if findings else 0)


# ---- diff ------------------------------------------------------------------------------------------------------------


@profile.command(short_help="show how two profiles differ")
@click.argument("before", metavar="A")
@click.argument("after", metavar="B")
@click.option("-o", "--output", type=click.Choice(["table", "json", "yaml"]), default="table", show_default=True)
@click.pass_context
def diff(ctx: click.Context, before: str, after: str, output: str) -> None:
    """Show how the profiles in two files differ after defaulting: plugins per extension point, weights and args.

    Each file may be of either kind. Profiles are matched by schedulerName, unless each file has only one. rollout and
    workers are compared if both sides are SchedulerProfiles.

    \b
    Examples:
      stowplan profile diff spread.yaml pack.yaml
      kubectl get sprof dense -o yaml | stowplan profile diff - dense.yaml

    \b
    Exit codes, as for diff:
      0  the profiles are equivalent
      1  they differ
      2  a file cannot be read or used
    """  # noqa: D301 - click looks for the character \b
    from .configurations import STDIN
    from .output.profile_diff import compare, print_table

    if before == after == STDIN:
        raise click.UsageError("A and B cannot both be standard input")
    first, second = _documents(before), _documents(after)
    pairs = compare(first, second)
    with reader_may_leave():
        if output == "table":
            print_table(pairs, before, after)
        else:
            _print_value({"profiles": [pair.as_value() for pair in pairs]}, output)
    ctx.exit(1 if any(pair.is_different for pair in pairs) else 0)


# ---- files and documents ---------------------------------------------------------------------------------------------


def _documents(file: str, *, quiet: bool = False) -> list[ProfileDocument]:
    """The profiles of a file; says what was changed on reading them. Raises BadInput."""
    from stowplan_autoscaling.inputs.errors import InputError
    from stowplan_operator.resources.profile_files import read_documents

    from .configurations import STDIN, read_text

    try:
        documents = read_documents(read_text(file), "standard input" if file == STDIN else file)
    except InputError as error:
        raise BadInput(str(error)) from None
    for document in () if quiet else documents:
        for note in document.notes:
            click.echo(f"stowplan: note: {one_line(document.place)}: {note}", err=True)
    return documents


def _print_documents(documents: Sequence[Mapping[str, Any]], output: str) -> None:
    """Documents in a row; several in JSON are a List, as kubectl has them."""
    if output == "yaml":
        for index, document in enumerate(documents):
            if index:
                click.echo("---")
            _print_value(document, output)
        return
    several = {"apiVersion": "v1", "kind": "List", "items": list(documents)}
    _print_value(documents[0] if len(documents) == 1 else several, output)


def _print_value(value: Mapping[str, Any], output: str) -> None:
    """As bytes, since both are UTF-8 whatever the terminal's encoding."""
    if output == "json":
        import json

        text = json.dumps(value, indent=2, ensure_ascii=False) + "\n"
    else:
        from stowplan_autoscaling.inputs.formats.yaml_writer import dumped

        text = dumped(value, allow_unicode=True).decode()
    click.echo(text.encode(), nl=False)
