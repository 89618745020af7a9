"""A repository holds the sum of all advice, as the real Kustomize builds it."""

import random
import shutil
from copy import deepcopy
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import is_draft
from stowplan_autoscaling.inputs.formats.yaml_text import YamlText
from stowplan_autoscaling.questions.patches.adoption import MERGED_FILE
from stowplan_autoscaling.questions.patches.component import HEADER, Components, components_of
from stowplan_autoscaling.questions.patches.repository.merging import merge_into
from stowplan_autoscaling.questions.tune.component import _post_renderers
from support.tuning import deployment, kustomized

WEB = "deployment_shop_web.yaml"


def adopt(advice, folder):
    """Merge into a component that no overlay lists, and leave out the warning that says so."""
    merge = merge_into(advice, folder)
    unchecked = ["the merge was not checked by rendering: no kustomization lists it"] if merge.changed else []
    assert [warning for warning in merge.warnings if "not checked" in warning] in ([], unchecked)
    merge.warnings = [warning for warning in merge.warnings if warning not in unchecked]
    return merge


def requests_of(value, container=0):
    return value["spec"]["template"]["spec"]["containers"][container]["resources"]["requests"]


class Team:
    """A repository whose manifests never change, and a cluster that runs all advice so far."""

    def __init__(self, root):
        self.root, self.folder, self.builds = root, root / "advice", 0
        self.manifests = [deployment("web"), deployment("api", namespace="staff"), deployment("cart", kind="Rollout")]
        for value in self.manifests:
            containers = value["spec"]["template"]["spec"]["containers"]
            containers.append(deepcopy(containers[0]) | {"name": "proxy"})
        self.cluster = {value["metadata"]["name"]: deepcopy(value) for value in self.manifests}

    def edits(self, name, container=0, **requests):
        old, new = self.cluster[name], deepcopy(self.cluster[name])
        requests_of(new, container).update(requests)
        self.cluster[name] = new
        return [ObjectEdit(f"It needs {requests}.", old, new)]

    def advice(self, name, container=0, **requests):
        keys = list(map(written_key, self.manifests))
        return components_of(self.edits(name, container, **requests), keys, ["Saves a lot."])

    def copy(self, advice):
        self.folder.mkdir(exist_ok=True)
        for name, data in getattr(advice, "patches", advice).items():
            (self.folder / name).write_bytes(data)

    def edit(self, name, old, new):
        file = self.folder / name
        assert old.encode() in file.read_bytes()
        file.write_bytes(file.read_bytes().replace(old.encode(), new.encode()))

    def files(self):
        return {str(path): path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def built(self):
        self.builds += 1
        build = self.root / f"build-{self.builds}"
        objects = kustomized(build, self.manifests, "../advice")
        shutil.rmtree(build)
        return {name: value for (_, name), value in objects.items()}


@pytest.fixture
def team(tmp_path):
    return Team(tmp_path)


@pytest.mark.parametrize("seed", range(2))
def test_the_repository_builds_the_sum_of_all_advice_and_the_same_advice_changes_nothing(team, seed):
    chance = random.Random(seed)
    for night in range(1, 13):
        requests = chance.choice([{"cpu": f"{night}m"}, {"memory": f"{night}Mi"}, {"cpu": str(night)}])
        advice = team.advice(chance.choice(list(team.cluster)), chance.randrange(2), **requests)
        assert adopt(advice, team.folder).changed
        files = team.files()
        again = adopt(advice, team.folder)
        assert (again.changed, again.warnings, team.files()) == ([], [], files)
    assert team.built() == team.cluster
    assert len(team.files()) == len(team.cluster) + 2


@pytest.mark.parametrize(("line_end", "encoding"), [("\n", "utf-8"), ("\r\n", "utf-8-sig")])
def test_a_copied_folder_keeps_its_comments_its_layout_and_what_the_user_added(team, line_end, encoding):
    team.copy(team.advice("web", memory="2Gi"))
    (team.folder / "flags.yaml").write_text("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: flags}\n")
    team.edit("kustomization.yaml", "resources: []", "resources:\n    - flags.yaml  # Zoë's\n\n# Reviewed.")
    team.edit(WEB, "memory: 2Gi", 'memory: "3Gi"  # for the sale')
    team.edit(WEB, "spec:\n  template", "spec:\n  replicas: 7\n  template")
    for file in team.folder.iterdir():
        file.write_text(file.read_text(), encoding, newline=line_end)
    before = (team.folder / WEB).read_bytes().splitlines(keepends=True)

    adopt(team.advice("web", cpu="100m"), team.folder)
    adopt(team.advice("api", cpu="200m"), team.folder)

    built = team.built()
    assert (requests_of(built["web"]), built["web"]["spec"]["replicas"]) == ({"cpu": "100m", "memory": "3Gi"}, 7)
    assert (built["api"], built["flags"]["kind"]) == (team.cluster["api"], "ConfigMap")
    after = (team.folder / WEB).read_bytes().splitlines(keepends=True)
    added = [f"# It needs {{'cpu': '100m'}}.{line_end}", f"            cpu: 100m{line_end}"]
    assert ([line.decode() for line in after if line not in before], len(after)) == (added, len(before) + 2)
    kustomization = (team.folder / "kustomization.yaml").read_text(encoding)
    assert "    - flags.yaml  # Zoë's\n\n# Reviewed.\n" in kustomization
    assert HEADER.decode() not in kustomization


def test_the_same_advice_leaves_a_later_edit_and_a_higher_repair_replaces_it(team):
    advice = team.advice("web", memory="2Gi")
    adopt(advice, team.folder)
    team.edit(WEB, "memory: 2Gi", "memory: 3Gi")
    again = adopt(advice, team.folder)
    assert again.changed == []
    assert again.warnings == ["Deployment.apps shop/web: this advice was merged before, and your edit of it stays"]
    (warning,) = adopt(team.advice("web", memory="4Gi"), team.folder).warnings
    assert warning.endswith("containers[app].resources.requests.memory: a repair replaces your 3Gi with 4Gi")
    assert team.built() == team.cluster


@pytest.mark.parametrize("own", ["1Gi", "100Mi"])
def test_a_cut_never_replaces_an_edit(team, own):
    today = team.cluster["web"]
    adopt(team.advice("web", memory="300Mi"), team.folder)
    team.edit(WEB, "memory: 300Mi", f"memory: {own}")
    team.cluster["web"] = today
    (warning,) = adopt(team.advice("web", memory="320Mi"), team.folder).warnings
    assert requests_of(team.built()["web"])["memory"] == own
    assert f"your {own} stays" in warning


@pytest.mark.parametrize(("name", "file"), [("web", WEB), ("cart", "rollout_shop_cart.yaml")])
def test_an_edited_value_stays_while_only_the_advice_for_another_field_moves(team, name, file):
    today = team.cluster[name]
    adopt(team.advice(name, cpu="100m", memory="2Gi"), team.folder)
    team.edit(file, ": 2Gi", ": 3Gi")
    for cpu in ("105m", "110m"):
        team.cluster[name] = today
        (warning,) = adopt(team.advice(name, cpu=cpu, memory="2Gi"), team.folder).warnings
        assert warning.endswith("memory: your 3Gi stays, although the advice is 2Gi")
    assert requests_of(team.built()[name]) == {"cpu": "110m", "memory": "3Gi"}


def test_a_patch_that_dropped_out_of_a_folder_is_named_and_not_revived(team):
    team.copy(team.advice("web", memory="2Gi"))
    team.copy(team.advice("api", memory="2Gi"))
    (warning,) = adopt(team.advice("web", cpu="100m"), team.folder).warnings
    assert warning.startswith(f"kustomization.yaml does not list these patches, so they are not applied: {WEB}.")
    assert requests_of(team.built()["web"]) == {"cpu": "100m", "memory": "1Gi"}


def test_a_hand_written_component_gets_advice_and_a_later_patch_of_the_user_wins(team):
    mine = team.advice("web", memory="2Gi").patches[WEB].partition(b"\n")[2]
    component = "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\npatches:\n  - path: mine.yaml"
    team.copy({"mine.yaml": mine, "kustomization.yml": component.encode()})
    assert adopt(team.advice("web", memory="3Gi"), team.folder).warnings == []
    assert team.built() == team.cluster
    with (team.folder / "kustomization.yml").open("a") as file:
        file.write("  - path: mine.yaml\n")
    assert adopt(team.advice("web", cpu="1m"), team.folder).warnings == []
    warnings = adopt(team.advice("web", memory="4Gi"), team.folder).warnings
    assert warnings == ["Deployment web: mine.yaml is listed later, and overrides the advice"]


def test_a_patch_with_an_alias_stays_and_the_advice_follows_it(team):
    adopt(team.advice("web", memory="2Gi"), team.folder)
    team.edit(WEB, "memory: 2Gi", "memory: &size 2Gi\n          limits:\n            memory: *size")
    adopt(team.advice("web", memory="1500Mi"), team.folder)
    resources = team.built()["web"]["spec"]["template"]["spec"]["containers"][0]["resources"]
    assert (resources["requests"]["memory"], resources["limits"]["memory"]) == ("1500Mi", "2Gi")


def test_a_post_renderer_holds_the_sum_too(team):
    for value in team.cluster.values():
        value["metadata"]["labels"] = {"helm.toolkit.fluxcd.io/name": "all", "helm.toolkit.fluxcd.io/namespace": "flux"}
    for name, requests in (("web", {"cpu": "1m"}), ("api", {"cpu": "2m"}), ("web", {"memory": "3Mi"})):
        edits = team.edits(name, **requests)
        advice = components_of(edits, [], [])
        advice.patches.update(_post_renderers(edits))
        assert "postrenderer_flux_all.yaml" in [Path(name).name for name in adopt(advice, team.folder).changed]
        assert adopt(advice, team.folder).changed == []
    (renderer,) = yaml.safe_load((team.folder / "postrenderer_flux_all.yaml").read_text())
    patches = [requests_of(yaml.safe_load(entry["patch"])) for entry in renderer["kustomize"]["patches"]]
    assert patches == [{"cpu": "1m", "memory": "3Mi"}, {"cpu": "2m"}]


@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize("step", ["open", "replace"])
def test_a_failure_half_way_changes_nothing(team, monkeypatch, step, is_new):
    if not is_new:
        adopt(team.advice("web", memory="2Gi"), team.folder)
    advice = components_of(team.edits("web", cpu="1m") + team.edits("api", cpu="1m"), [], [])
    before, real = team.files(), getattr(Path, step)

    def failing(path, *arguments, **options):
        if MERGED_FILE in path.name and is_draft(path):
            raise OSError(28, "No space left on device")
        return real(path, *arguments, **options)

    monkeypatch.setattr(Path, step, failing)
    with pytest.raises(OSError, match="No space"):
        adopt(advice, team.folder)
    assert (team.files(), team.folder.exists()) == (before, not is_new)


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("web.yaml", "kind: Deployment", "has no kustomization and no plain manifests"),
        ("kustomization.yaml", "resources: [web.yaml]", "cannot be rendered: .*web.yaml"),
        ("kustomization.yaml", "kind: Component\npatches: [web.yaml]", r"patches\[0\]: must have a path or a patch"),
        ("kustomization.yaml", "kind: Component\n<<<<<<< HEAD\npatches: []\n", "not valid YAML"),
    ],
)
def test_a_folder_that_cannot_take_advice_is_refused(team, name, text, message):
    team.copy({name: text.encode()})
    before = team.files()
    with pytest.raises(InputError, match=message):
        adopt(team.advice("web", cpu="1m"), team.folder)
    assert team.files() == before


def test_no_advice_creates_nothing(team):
    assert adopt(Components({}, {}), team.folder).changed == []
    assert not team.folder.exists()


@pytest.mark.parametrize(
    ("text", "value", "expected"),
    [
        ("a: 1 # one\n\n# two\nb: 2", {"a": "y", "b": 2, "c": 3}, "a: 'y' # one\n\n# two\nb: 2\nc: 3\n"),
        ("---\na:\n    -   b: 1\n# end\n", {"a": [{"b": 1}, {"b": 2}]}, "---\na:\n    -   b: 1\n    - b: 2\n# end\n"),
        ("a:\n- 1\n- 3 # last\n", {"a": [1, 2, 3]}, "a:\n- 1\n- 2\n- 3 # last\n"),
        ("a:\n- 1\n- 2\nb: 1\n", {"a": [2], "b": 1}, "a:\n- 2\nb: 1\n"),
        ("a: {b: 1}\nc:\nd: 1\n", {"a": {"b": 2}, "c": [1], "d": 1}, "a: {b: 2}\nc:\n- 1\nd: 1\n"),
        ("a: [{b: 1}] # c\n", {"a": [{"b": 1, "c": "1"}, {"d": "x"}]}, 'a: [{b: 1, c: "1"}, {d: x}] # c\n'),
        ('{"a": {"b": 1}}\n', {"a": {"b": "2m", "c": "x"}}, '{"a": {"b": "2m", "c": "x"}}\n'),
        ("a: |\n  x\n\n# b\nb: 1\n", {"a": "y\nz\n", "b": 1}, "a: |\n  y\n  z\n\n# b\nb: 1\n"),
    ],
)
def test_an_edit_touches_only_its_own_lines(text, value, expected):
    assert YamlText(text.encode(), "file").with_value(value).decode() == expected
