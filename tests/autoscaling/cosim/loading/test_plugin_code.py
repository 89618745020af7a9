"""A stored run is not reused after the code of a plugin that it used has changed."""

import shutil
import sys
from importlib import import_module
from pathlib import Path

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.resources import load_simulation
from support.simulations import small, write

PACKAGE = "stowplan_example_plugins"


@pytest.fixture
def digest(repository, tmp_path_factory):
    """Return a function that installs the example plugins in a new folder, edits a file and loads a simulation."""

    def of(*, edited="", enabled=True, has_init=True, load=load_simulation):
        folder = tmp_path_factory.mktemp("site")
        shutil.copytree(repository / "examples/plugins/src" / PACKAGE, folder / PACKAGE)
        if not has_init:
            (folder / PACKAGE / "__init__.py").unlink()
        if edited:
            with (folder / PACKAGE / edited).open("a") as file:
                file.write("\nPRICE = 1\n")
        plugins = {"multiPoint": {"enabled": [{"name": "CheapestNode"}] * enabled}}
        simulation = small()
        simulation["spec"]["candidates"] = [{"name": "today"}]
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
                found = load(path, third_party=installed).digest
                return found if enabled else (found, load_simulation(path).digest)
            finally:
                for module in [name for name in sys.modules if name.startswith(PACKAGE)]:
                    del sys.modules[module]

    return of


def test_the_same_code_in_another_folder_has_the_same_digest(digest):
    assert digest() == digest()


@pytest.mark.parametrize("has_init", [True, False])
@pytest.mark.parametrize("file", ["cheapest_node.py", "helper.py"])
def test_an_edit_in_the_package_of_an_enabled_plugin_changes_the_digest(digest, file, has_init):
    assert digest(edited=file, has_init=has_init) != digest(has_init=has_init)


def test_an_edit_during_a_comparison_stops_it_before_old_code_runs_under_the_new_digest(digest):
    def edit_between_seeds(path, third_party):
        plan = plan_of(path, seeds=2, third_party=third_party)
        Path(path).parent.joinpath(PACKAGE, "helper.py").write_text("PRICE = 1\n")
        return plan.load(plan.cells[-1])

    with pytest.raises(InputError, match="a file has changed while the comparison ran"):
        digest(load=edit_between_seeds)


def test_a_file_of_a_plugin_that_cannot_be_read_is_named(digest, monkeypatch):
    opened = Path.open

    def refusing(path, *arguments, **options):
        if path.name == "team_nodes.py":
            raise PermissionError(13, "Permission denied")
        return opened(path, *arguments, **options)

    monkeypatch.setattr(Path, "open", refusing)
    with pytest.raises(InputError, match=r"team_nodes\.py: cannot be read: Permission denied"):
        digest()


def test_a_plugin_that_is_installed_and_not_enabled_does_not_count(digest):
    installed, absent = digest(enabled=False)
    assert installed == absent
