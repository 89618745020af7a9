"""The node map, the cost over time and the table of advice in a browser, checked against the stored results."""

import csv
import json
import re
import shutil

import msgspec
import pytest

from stowplan_autoscaling.cosim.results.node_map import NODE_MAP_FILE, MapNode, MapPod, NodeMap
from stowplan_autoscaling.cosim.results.review import RebuiltComparison, RebuiltState
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_autoscaling.report import write_report
from support.commands import invoke
from support.drill_clusters import Cluster
from support.priced_clusters import plan

from .conftest import HOSTILE, Written
from .opened_pages import NARROW, WIDE, opened

pytestmark = pytest.mark.slow

SIDES = {"current": "Without", "proposed": "With the change"}
FILLS = """side => Array.from(document.querySelectorAll(`[data-side="${side}"] .tile`), tile => [
  tile.dataset.name, Number(tile.dataset.nodes), Number(tile.dataset.allocatable),
  Array.from(tile.querySelectorAll('.tank i')).reduce((sum, block) => sum + parseFloat(block.style.height), 0)])"""


def drawn(page, side="current"):
    """Return the amount that the blocks of each tile stand for."""
    return {name: whole * percent / 100 for name, _, whole, percent in page.evaluate(FILLS, side)}


def written(folder):
    comparison = read_comparison((folder / "comparison.json").read_bytes())
    write_report(comparison, str(folder), str(folder / "report.html"))
    return Written(comparison, folder, folder / "report.html")


def with_map(example, folder, nodes, pods):
    shutil.copytree(example.folder, folder / "out")
    (folder / "out" / NODE_MAP_FILE).write_bytes(msgspec.json.encode(NodeMap(nodes=tuple(nodes), pods=tuple(pods))))
    return written(folder / "out")


@pytest.fixture(scope="module")
def example(tmp_path_factory):
    folder = tmp_path_factory.mktemp("example")
    invoke("plan", "--example", "--no-replay", "--no-report", "--results", folder)
    return written(folder)


@pytest.fixture(scope="module")
def changed(tmp_path_factory):
    """Four replicas of 2.5 cores on three nodes of four cores: the fourth stays Pending."""
    folder = tmp_path_factory.mktemp("changed")
    plan(folder, Cluster().deployment("web", 3, "2500m").deployment("api", 2), "--set=deploy/web:replicas=4")
    return written(folder / "out")


@pytest.mark.parametrize(("width", "scheme"), [(WIDE, "light"), (NARROW, "dark")])
def test_the_map_of_the_snapshot_has_the_sums_of_the_json(browser, example, width, scheme):
    stored = json.loads((example.folder / NODE_MAP_FILE).read_text())
    with opened(browser, example, width=width, scheme=scheme) as watched:
        page = watched.page
        # The survey counts the requests on its own.
        shares = {name: percent / 100 for name, _, _, percent in page.evaluate(FILLS, "current")}
        assert shares == pytest.approx({node.name: node.cpu for node in example.comparison.nodes}, abs=1e-4)
        total = sum(node.monthly for node in example.comparison.nodes)
        assert f"14 nodes {total:,.0f} USD a month" in page.locator(".total").text_content()
        assert "On average, pods request 51%" in page.locator("#verdict").text_content()
        assert page.locator(".tile.could-go").count() == sum(node.state == "spare" for node in example.comparison.nodes)
        page.get_by_role("button", name="Memory", exact=True).click()
        memory = sum(pod["memory"] for pod in stored["pods"]) / 2**20
        assert sum(drawn(page).values()) == pytest.approx(memory, rel=1e-4)
        page.get_by_role("button", name="Pod slots").click()
        assert sum(drawn(page).values()) == pytest.approx(len(stored["pods"]), rel=1e-4)
        page.get_by_text("The map as a table").click()
        page.locator(".map-rows tbody tr").nth(13).wait_for()
        assert page.locator(".map-rows tbody tr").count() == 14
        assert page.evaluate("document.documentElement.scrollWidth") == width


def test_a_search_a_namespace_and_a_finding_highlight_their_objects(browser, example):
    with opened(browser, example) as watched:
        page, status = watched.page, watched.page.locator(".map-status")
        page.locator(".map-search").fill("STOREFRONT")
        assert page.locator(".tank i:not(.dim)").count() == 9
        assert status.inner_text().startswith("Highlighted: 9 pods on ")
        page.get_by_role("button", name="By namespace").click()
        page.locator("[data-namespace=images]").click()
        assert (status.inner_text(), page.locator(".map-search").input_value()) == (
            "Highlighted: 4 pods on 4 nodes.",
            "",
        )
        # A small finding is whole, and has its link, among the details.
        page.locator("#verdict details").evaluate_all("folds => folds.forEach(fold => fold.open = true)")
        page.locator("#verdict li", has_text="do-not-disrupt").get_by_text("Show on the map").first.click()
        nodes = example.comparison.nodes
        kept = {node.name for node in nodes if any(blocker.cause == "do-not-disrupt" for blocker in node.blockers)}
        assert {tile.get_attribute("data-name") for tile in page.locator(".tile.lit").all()} == kept != set()
        # Two more nodes have this cause beside another, and the finding does not count them.
        page.locator("#verdict li", has_text="Five nodes are not needed").get_by_text("Show on the map").first.click()
        assert page.locator(".tile.lit").count() == 5
        page.locator(".map-finding").select_option("")
        assert (page.locator(".dim").count(), status.inner_text()) == (0, "")


def test_a_pod_is_coloured_by_what_it_uses_and_a_tile_has_its_whole_name_and_type(browser, example, tmp_path):
    node = MapNode(name="ip-10-0-1-2.eu-west-1.compute.internal", instance_type="n1-standard-16", cpu=4)
    pods = [
        MapPod(name="shop/quiet", node=node.name, cpu=2, cpu_used=0.5),
        MapPod(name="shop/unknown", node=node.name, cpu=1),
    ]
    with opened(browser, with_map(example, tmp_path, [node], pods)) as watched:
        page = watched.page
        quiet, unknown = page.locator(".tank i").evaluate_all("blocks => blocks.map(block => block.style.background)")
        assert re.findall(r"(\d+)%", quiet) == ["25", "25"]
        assert "gradient" not in unknown
        assert page.locator(".map-by-usage").inner_text().splitlines() == [
            "Used by pods",
            "Requested, but idle",
            "Requested by pods",
            "Not requested by any pod",
        ]
        assert page.locator(".tile").inner_text().split()[-2:] == ["ip-10-0-1-2", "n1-standard-16"]
        assert page.locator(".map-broken").is_hidden()


def test_a_node_and_its_pods_can_be_selected_with_the_keyboard(browser, example):
    node = next(node for node in example.comparison.nodes if node.pool == "default" and node.blockers)
    with opened(browser, example) as watched:
        page, details = watched.page, watched.page.locator(".map-details")
        page.locator(f".tile[data-name={node.name}]").press("Enter")
        assert f"Node {node.name} could go, but stays because consolidationPolicy is WhenEmpty" in details.inner_text()
        details.locator("tbody button").first.press("Enter")
        assert re.search(rf"Deployment bookshop/\w+, on {node.name}", details.inner_text())
        page.keyboard.press("Escape")
        assert details.is_hidden()
        assert page.evaluate("document.activeElement.dataset.name") == node.name


def test_the_cost_over_time_adds_up_and_the_unallocated_room_can_be_shared_out(browser, example):
    (current,) = example.comparison.candidates
    monthly = {share.name: share.monthly for share in current.allocation.by_namespace}
    means = {name: sum(curve) / len(curve) for name, curve in current.allocation.over_time.items()}
    assert means == pytest.approx(monthly, rel=0.01)
    with opened(browser, example) as watched:
        page = watched.page
        watched.read()
        page.locator("#costs .plot").hover()
        lines = page.locator("#costs .tip").inner_text().splitlines()
        assert [line.partition(": ")[0] for line in lines[1:]] == ["bookshop", "images", "(unallocated)"]
        assert page.locator("th", has_text=re.compile("^namespace$")).count() == 1
        page.locator(".share-out").check()
        costs = page.locator("[aria-label='By namespace'] tbody td:nth-child(2)").all_inner_texts()
        *shared, unallocated = (float(cost.replace(",", "")) for cost in costs)
        assert (sum(shared), unallocated) == (pytest.approx(sum(monthly.values()), abs=1), 0)


def test_two_runs_stand_side_by_side_and_harm_opens_the_worst_moment(browser, changed):
    with opened(browser, changed) as watched:
        page = watched.page
        assert page.locator("[data-moment][aria-pressed=true]").inner_text() == "Worst"
        left, right = (box.bounding_box() for box in page.locator(".total").all())
        assert (left["y"], left["x"] < right["x"]) == (right["y"], True)
        assert [page.locator(f"[data-side='{side}'] .waiting").count() for side in SIDES.values()] == [0, 1]
        assert page.locator("[data-side=Without] .broken").count() == 0
        assert page.locator("[data-side='With the change'] .tank .broken").count() == 3
        page.locator(".waiting").click()
        assert "Insufficient cpu" in page.locator(".map-details").inner_text()
        page.get_by_role("button", name="End", exact=True).click()
        for candidate in changed.comparison.candidates:
            with (changed.folder / candidate.runs[0].folder / "series/nodes.csv").open() as file:
                last = {row["node"]: float(row["cpu_requested"]) for row in csv.DictReader(file)}
            assert drawn(page, SIDES[candidate.name]) == pytest.approx(last, rel=1e-4)


def test_the_change_its_table_and_its_next_step_come_before_the_map(changed):
    page = changed.page.read_text()
    parts = ('<p class="headline bad">Harm: ', ">Change<", ">With the change<", ">Next: ", 'id="nodes"')
    places = [page.index(part) for part in parts]
    assert places == sorted(places)
    assert "those of this one moment" in page
    assert re.findall(r">(?:current|proposed)<", page) == []


def test_the_cost_over_time_of_a_run_has_the_means_of_its_table(changed):
    for candidate in changed.comparison.candidates:
        means = {name: sum(curve) / len(curve) for name, curve in candidate.allocation.over_time.items()}
        assert means == pytest.approx(
            {share.name: share.monthly for share in candidate.allocation.by_namespace}, rel=0.01
        )


def test_the_maps_say_that_they_lack_what_only_replaced_nodes_would_show(changed, tmp_path):
    state = RebuiltState(nodes=3, monthly_cost=None, missing_pods=0)
    rebuilt = RebuiltComparison(candidate="proposed", before=state, after=state, currency="")
    review = msgspec.structs.replace(changed.comparison.review, rebuilt=(rebuilt,))
    page = tmp_path / "report.html"
    write_report(msgspec.structs.replace(changed.comparison, review=review), str(changed.folder), str(page))
    assert ["The maps do not show" in path.read_text() for path in (changed.page, page)] == [False, True]


def test_a_large_cluster_groups_alike_nodes_and_keeps_the_sums(browser, example, tmp_path):
    nodes = [
        MapNode(name=f"ip-10-0-{number}.eu-west-1.compute.internal", pool="general", zone="abc"[number % 3], cpu=16)
        for number in range(622)
    ]
    pods = [
        MapPod(name=f"team-{n % 40}/web-{n % 2500}-7d9c5b6f4-{n}", node=nodes[n % 500].name, cpu=0.25 + n % 2 / 4)
        for n in range(15_000)
    ]
    large = with_map(example, tmp_path, nodes, pods)
    assert large.page.stat().st_size < 4_000_000
    with opened(browser, large) as watched:
        page = watched.page
        assert "Above 120 nodes" in page.locator(".map-grouped").inner_text()
        # Each zone has its empty, its half-empty and its full nodes.
        assert (page.locator(".tile").count(), sum(tile[1] for tile in page.evaluate(FILLS, "current"))) == (9, 622)
        assert sum(drawn(page).values()) == pytest.approx(sum(pod.cpu for pod in pods), rel=1e-4)
        page.locator(".map-search").fill(pods[77].name)
        assert page.locator(".tile.lit").count() == 1
        page.locator(".tile.lit").click()
        page.locator(".map-details").get_by_role("button", name=nodes[77].name).click()
        assert pods[77].name in page.locator(".map-details").inner_text()


def test_names_stay_text_and_gpus_get_their_button(browser, example, tmp_path):
    node = MapNode(name=HOSTILE, pool=HOSTILE, zone=HOSTILE, instance_type=HOSTILE, cpu=8, gpus=4)
    pods = [
        MapPod(name=f"{HOSTILE}/train", workload=HOSTILE, node=HOSTILE, gpus=3),
        MapPod(name=f"{HOSTILE}/next", workload=HOSTILE, gpus=2, why=HOSTILE),
    ]
    with opened(browser, with_map(example, tmp_path, [node], pods), width=NARROW) as watched:
        page = watched.page
        page.get_by_role("button", name="GPUs").click()
        assert drawn(page) == {HOSTILE: 3}
        for target in (".tile", ".waiting"):
            page.locator(target).dispatch_event("click")
            assert HOSTILE in page.locator(".map-details").inner_text()
        assert (page.evaluate("window.hit"), page.locator("img").count()) == (None, 0)
        assert page.evaluate("document.documentElement.scrollWidth") == NARROW


def test_results_without_the_data_of_a_picture_open_without_it(changed, tmp_path):
    """An earlier version stored neither the nodes of a run nor the cost over time."""
    folder = shutil.copytree(changed.folder, tmp_path / "out")
    for path in folder.glob("runs/*/*/measures.json"):
        path.write_text(
            json.dumps({key: value for key, value in json.loads(path.read_text()).items() if key != "nodes"})
        )
    comparison = json.loads((folder / "comparison.json").read_text())
    for candidate in comparison["candidates"]:
        del candidate["allocation"]["overTime"]
    (folder / "comparison.json").write_text(json.dumps(comparison))
    page = written(folder).page.read_text()
    assert 'id="nodes"' not in page
    assert "Cost over time" not in page
    assert "By namespace" in page
