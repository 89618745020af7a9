"""The text, the JSON and the node map of an answer have the same counts, pools and shares."""

import json
import re
from collections import Counter, defaultdict

import numpy as np
import pytest

from support.commands import invoke
from support.varied_clusters import SHAPES, VariedCluster

pytestmark = pytest.mark.slow

NUMBERS = np.random.default_rng(92).choice(len(SHAPES), 4, replace=False).tolist()
GROUP = "cloud.google.com/gke-nodepool"


def thinned(number):
    """Return a varied cluster's objects without half of its workloads, and with two nodes that no pool manages."""
    cluster, rng = VariedCluster(SHAPES[number], number), np.random.default_rng([3, number])
    gone = tuple(workload.name for workload in cluster.workloads if workload.kind != "DaemonSet" and rng.random() < 0.5)
    objects = [
        value for value in cluster.objects if not re.match(f"({'|'.join(gone)})(-|$)", value["metadata"]["name"])
    ]
    for pool in (value for value in objects if value["kind"] == "NodePool"):
        pool["spec"]["disruption"] = {"consolidationPolicy": "WhenEmpty", "consolidateAfter": "1m"}
    first, second, *_ = (value["metadata"]["labels"] for value in objects if value["kind"] == "Node")
    for labels in (first, second):
        for key in [key for key in labels if key.startswith(("karpenter.sh/", "eks.amazonaws.com/"))]:
            del labels[key]
    first[GROUP] = "by-hand"
    return objects, cluster.catalog


def answers(folder, number):
    objects, catalog = thinned(number)
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    (folder / "types.csv").write_bytes(catalog)
    inputs = ["--snapshot", folder / "cluster.json", "--catalog", folder / "types.csv", "--no-prometheus"]
    text = invoke("plan", *inputs, "--no-replay", "-j1", "--results", folder / "out").stdout
    page = (folder / "out/report.html").read_text()
    drawn = json.loads(re.search(r'id="node-map-data"[^>]*>(.*?)</script>', page, re.DOTALL)[1])
    return text, json.loads((folder / "out/comparison.json").read_text()), drawn


@pytest.mark.parametrize("number", NUMBERS)
def test_text_json_and_map_agree(tmp_path, number):
    text, report, drawn = answers(tmp_path, number)
    (side,) = drawn["moments"][0]["sides"]
    tiles, requested = side["nodes"], Counter()
    for (_, cpu, *_), pods in side["pods"]:
        for _, place in pods:
            requested[place] += cpu
    pools = defaultdict(list)
    for place, tile in enumerate(tiles):
        pools[tile["pool"]].append(place)
    assert {"", "by-hand"} <= pools.keys()

    rows = {node["name"]: node for node in report["nodes"]}
    assert sorted(rows) == sorted(tile["name"] for tile in tiles)
    for place, tile in enumerate(tiles):
        row = rows[tile["name"]]
        assert (row["pool"], row["state"] == "spare", row["monthly"]) == (
            tile["pool"],
            tile["couldGo"],
            tile["monthly"],
        )
        assert row["cpu"] == pytest.approx(requested[place] / tile["cpu"], abs=1e-4)

    for pool, places in pools.items():
        own = [tiles[place] for place in places]
        share = sum(requested[place] for place in places) / sum(tile["cpu"] for tile in own)
        cost, spare = sum(tile["monthly"] for tile in own), sum(tile["couldGo"] for tile in own)
        line = f"{pool or '(no pool)'} {len(own)} {spare} {cost:,.0f} {share:.0%}"
        assert line in [" ".join(printed.split()) for printed in text.splitlines()]

    (cluster,) = report["candidates"]
    share = sum(requested[place] for place in range(len(tiles))) / sum(tile["cpu"] for tile in tiles)
    assert cluster["metrics"]["requested.cpu"]["median"] == pytest.approx(share, abs=1e-4)
    assert cluster["metrics"]["nodes.mean"]["median"] == len(tiles)

    kept = {found["cause"]: found["evidence"]["nodes"] for found in cluster["findings"] if found["code"] == "node-kept"}
    movable = [row for row in rows.values() if row["state"] in {"spare", "replaceable"}]
    assert kept == Counter(cause for row in movable for cause in {blocker["cause"] for blocker in row["blockers"]})
    marked = {tile["name"] for tile in tiles if any(drawn["marks"][mark]["sign"].isalpha() for mark in tile["marks"])}
    assert marked == {name for name, row in rows.items() if row["blockers"]}
