"""A stored run is not reused after the code of a plugin that it used has changed."""

import shutil
import sys
from importlib import import_module

import pytest

from stowplan_autoscaling.resources import load_simulation
from support.simulations import small, write

PACKAGE = "stowplan_example_plugins"


@pytest.fixture
def digest(repository, tmp_path_factory):
    """Return a function that installs the example plugins in a new folder, edits a file and loads a simulation."""

    def of(*, edited="", enabled=True):
        folder = tmp_path_factory.mktemp("site")
        shutil.copytree(repository / "examples/plugins/src" / PACKAGE, folder / PACKAGE)
        if edited:
            with (folder / PACKAGE / edited).open("a") as file:
                file.write("\nPRICE = 1\n")
        plugins = {"multiPoint": {"enabled": [{"name": "CheapestNode"}] * enabled}}
        simulation = small()
        simulation["spec"]["schedulerProfiles"] = {
            "configuration": {
                "apiVersion": "kubescheduler.config.k8s.io/v1",
                "kind": "KubeSchedulerConfiguration",
                "profiles": [{"schedulerName": "default-scheduler", "plugins": plugins}],
            }
        }
        with pytest.MonkeyPatch.context() as patch:
            patch.syspath_prepend(folder)
            try:
                installed = {"CheapestNode": import_module(f"{PACKAGE}.cheapest_node").CheapestNode}
                path = write(folder, simulation)
                found = load_simulation(path, third_party=installed).digest
                return found if enabled else (found, load_simulation(path).digest)
            finally:
                for module in [name for name in sys.modules if name.startswith(PACKAGE)]:
                    del sys.modules[module]

    return of


def test_the_same_code_in_another_folder_has_the_same_digest(digest):
    assert digest() == digest()


@pytest.mark.parametrize("file", ["cheapest_node.py", "helper.py"])
def test_an_edit_in_the_package_of_an_enabled_plugin_changes_the_digest(digest, file):
    assert digest(edited=file) != digest()


def test_a_plugin_that_is_installed_and_not_enabled_does_not_count(digest):
    installed, absent = digest(enabled=False)
    assert installed == absent
