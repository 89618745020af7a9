"""Lint and the status warn of a default filter that is off, and of nothing else about filters."""

import re

import pytest
import yaml

from stowplan_operator.handlers.simulations.runner.profiles import manifest_of
from stowplan_operator.resources.documents import configuration_of
from stowplan_operator.resources.problems import summary
from stowplan_operator.resources.profile_warnings import configuration_warnings, profile_warnings
from stowplan_operator.resources.reading import read_profile
from stowplan_scheduler.config import effective_profiles, load_configuration
from stowplan_scheduler.config.filters import DEFAULT_FILTERS, NEWER_FILTERS
from stowplan_scheduler.config.merge import DEFAULT_PLUGINS


def entries(*names):
    return [{"name": name} for name in names]


def of_profile(plugins, **spec):
    return profile_warnings(read_profile(manifest_of({"schedulerName": "own", "plugins": plugins, **spec})).spec, {})


def of_configuration(plugins):
    return configuration_warnings(configuration_of([{"plugins": plugins}]), {})


def points(plugins):
    return effective_profiles(load_configuration(configuration_of([{"plugins": plugins}])))[0].points


def advised(warning):
    found = re.search("`(.*)`", warning.message)
    return yaml.safe_load(found[1])["plugins"] if found else {}


@pytest.mark.parametrize("warnings", [of_profile, of_configuration])
@pytest.mark.parametrize("point", ["multiPoint", "filter"])
def test_each_default_filter_gets_a_warning_whose_yaml_turns_off_only_the_score(warnings, point):
    default = points({})
    for plugin in DEFAULT_FILTERS:
        (warning,) = warnings({point: {"disabled": entries(plugin)}})
        assert warning.field.endswith(f".plugins.{point}.disabled[0]")
        assert f"the filter of {plugin}," in warning.message
        cured = advised(warning)
        assert not warnings(cured)
        assert points(cured) == {**default, "score": tuple(name for name in default["score"] if name != plugin)}


def test_a_wildcard_gets_one_warning_that_fits_into_the_status():
    enabled = entries("PrioritySort", "NodeResourcesFit", "DefaultBinder")
    (warning,) = of_profile({"multiPoint": {"disabled": entries("*"), "enabled": enabled}})
    assert "TaintToleration" in warning.message
    assert summary([warning]) == str(warning)
    cured = {"multiPoint": {"enabled": enabled}, **advised(warning)}
    assert not of_profile(cured)
    assert points(cured)["score"] == ("NodeResourcesFit", "DynamicResources")


def test_a_filter_that_needs_its_pre_filter_is_off_without_it():
    (warning,) = of_configuration({"preFilter": {"disabled": entries("NodeAffinity", "InterPodAffinity")}})
    assert "the preFilter of InterPodAffinity" in warning.message


OF_OLD_RELEASE = entries(*(plugin.name for plugin in DEFAULT_PLUGINS if plugin.name not in NEWER_FILTERS))


@pytest.mark.parametrize("warnings", [of_profile, of_configuration])
@pytest.mark.parametrize(
    "plugins",
    [
        {"multiPoint": {"disabled": entries("NodeAffinity"), "enabled": [{"name": "NodeAffinity", "weight": 9}]}},
        {"multiPoint": {"disabled": entries("TaintToleration")}, "filter": {"enabled": entries("TaintToleration")}},
        {"multiPoint": {"disabled": entries("*"), "enabled": OF_OLD_RELEASE}},
        {"multiPoint": {"disabled": entries("ImageLocality", "DeferredPodScheduling")}},
        {"preScore": {"disabled": entries("*")}, "score": {"disabled": entries("*")}},
    ],
)
def test_a_profile_that_keeps_its_filters_gets_no_warning(warnings, plugins):
    assert not warnings(plugins)


def test_a_filter_that_the_release_lacks_gets_no_warning():
    assert not of_profile({"multiPoint": {"disabled": entries("NodeDeclaredFeatures")}}, kubernetesVersion="1.35")


def test_no_shipped_profile_turns_off_a_filter(repository):
    texts = (path.read_text() for path in (repository / "examples").rglob("*.yaml"))
    documents = [document for text in texts if "disabled:" in text for document in yaml.safe_load_all(text)]
    profiles = [document["spec"] for document in documents if document["kind"] == "SchedulerProfile"]
    profiles += [profile for document in documents for profile in document.get("profiles", ())]
    assert len(profiles) > 5
    for profile in profiles:
        assert not [warning for warning in of_configuration(profile.get("plugins")) if "ilter" in warning.message]
