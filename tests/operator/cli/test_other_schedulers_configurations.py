"""Configurations as HAMi's chart and scheduler-plugins' users write them."""

from __future__ import annotations

import pytest
import yaml
from click.testing import CliRunner

from stowplan_operator.cli import cli
from stowplan_operator.worker.configuration import parse_configuration

HEAD = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
SHARED = ("nvidia.com/gpu", "nvidia.com/gpumem", "nvidia.com/gpucores", "huawei.com/Ascend910B-memory")


def hami(**transport):
    extender = {"filterVerb": "filter", "bindVerb": "bind", "nodeCacheCapable": True, "weight": 1, "httpTimeout": "30s"}
    managed = [{"name": name, "ignoredByScheduler": True} for name in SHARED]
    return {
        **HEAD,
        "leaderElection": {"leaderElect": False},
        "profiles": [{"schedulerName": "hami-scheduler"}],
        "extenders": [{**transport, **extender, "managedResources": managed}],
    }


def run(*arguments, document):
    return CliRunner().invoke(cli, ["profile", *arguments, "-"], input=yaml.safe_dump(document))


@pytest.mark.parametrize(
    "transport",
    [
        {"urlPrefix": "https://127.0.0.1:443", "enableHTTPS": True, "tlsConfig": {"insecure": True}},
        {"urlPrefix": "http://127.0.0.1:80", "enableHTTPS": False},
    ],
)
def test_a_hami_configuration_passes_lint_and_converts(transport):
    text = yaml.safe_dump(hami(**transport))
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "hami"}, "data": {"config.yaml": text}}
    assert run("lint", document=config_map).exit_code == 0
    assert parse_configuration(text.encode(), "hami.yaml").scheduler.extenders[0].http_timeout == 30 * 10**9
    converted = yaml.safe_load(run("convert", "-q", document=config_map).stdout)
    assert run("lint", document=converted).exit_code == 1, "loopback must be allowed by name"
    assert run("lint", "--allow-url-network=127.0.0.1", "--allow-url-http", document=converted).exit_code == 0


def as_profile(spec):
    return {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"name": "a"}, "spec": spec}


@pytest.mark.parametrize("wrap", [as_profile, lambda spec: {**HEAD, "profiles": [spec]}])
@pytest.mark.parametrize("name", ["CapacityScheduling", "NodeResourcesAllocatable"])
def test_a_plugin_that_is_not_included_gets_one_message(wrap, name):
    enabled = {"enabled": [{"name": name}]}
    spec = {
        "schedulerName": "other",
        "plugins": {"multiPoint": enabled, "score": enabled, "queueSort": {**enabled, "disabled": [{"name": "*"}]}},
        "pluginConfig": [{"name": name, "args": {"mode": "Least"}}],
    }
    (line,) = run("lint", document=wrap(spec)).stdout.splitlines()
    assert line.endswith(
        f"; Stowplan does not include {name}: remove it, or install a Python package that registers it in the "
        "entry-point group stowplan.plugins"
    )


def test_all_missing_plugins_of_a_configuration_are_named_at_once():
    plugins = {"multiPoint": {"enabled": [{"name": "TargetLoadPacking"}, {"name": "NetworkOverhead"}]}}
    (line,) = run("lint", document={**HEAD, "profiles": [{"plugins": plugins}]}).stdout.splitlines()
    assert "does not include TargetLoadPacking, NetworkOverhead: remove them" in line


def test_what_upstream_refuses_in_an_extender_has_its_field():
    extenders = [{"urlPrefix": "https://a.b.svc", "prioritizeVerb": "score"}]
    spec = {"schedulerName": "gpu", "extenders": extenders, "callExtenders": True}
    assert "spec.extenders[0].weight: Invalid value: 0" in run("lint", document=as_profile(spec)).stdout


COSCHEDULING = {
    "schedulerName": "gangs",
    "plugins": {
        "multiPoint": {"enabled": [{"name": "Coscheduling"}]},
        "queueSort": {"enabled": [{"name": "Coscheduling"}], "disabled": [{"name": "*"}]},
    },
    "pluginConfig": [{"name": "Coscheduling", "args": {"permitWaitingTimeSeconds": 10}}],
}


def test_a_coscheduling_configuration_passes_lint_and_converts():
    configuration = {**HEAD, "profiles": [COSCHEDULING]}
    assert run("lint", document=configuration).exit_code == 0
    converted = yaml.safe_load(run("convert", "-q", document=configuration).stdout)
    assert run("lint", document=converted).exit_code == 0


def test_a_stored_profile_that_names_coscheduling_stays_refused_until_it_opts_in():
    assert "set spec.scheduleGangs: true" in run("lint", document=as_profile(COSCHEDULING)).stdout


@pytest.mark.parametrize(
    "wrap", [lambda spec: as_profile({**spec, "scheduleGangs": True}), lambda spec: {**HEAD, "profiles": [spec]}]
)
def test_bad_args_of_coscheduling_are_found_by_lint(wrap):
    spec = {**COSCHEDULING, "pluginConfig": [{"name": "Coscheduling", "args": {"permitWaitingTimeSeconds": -1}}]}
    (line,) = run("lint", document=wrap(spec)).stdout.splitlines()
    assert "pluginConfig[0].args: plugin Coscheduling: " in line


def test_profiles_of_one_worker_group_must_sort_the_queue_alike():
    gangs = {**as_profile({**COSCHEDULING, "scheduleGangs": True}), "metadata": {"name": "b"}}
    listed = {"apiVersion": "v1", "kind": "List", "items": [as_profile({"schedulerName": "plain"}), gangs]}
    assert "which a sorts with PrioritySort: use that plugin" in run("lint", document=listed).stdout
    gangs["spec"]["workers"] = {"group": "gangs"}
    assert run("lint", document=listed).exit_code == 0
