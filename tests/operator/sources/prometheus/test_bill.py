"""Each team pays for what it held, from a real store up to the answer. A core with 4 GiB costs 73 USD a month."""

import csv
import io
import json
import re
import zipfile
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.inputs.gpus import cards_of
from support.commands import invoke
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container, without_honor_labels

LENGTH = 3600
HALF = 1790
CORE = 73
BILL = 8 * CORE + 2 * 4 * CORE / 2
"""One node ran throughout, and one of half its size, whose cores cost twice as much, for half of the time."""


def sized(cores):
    return container() | {"resources": {"requests": {"cpu": f"{cores}", "memory": f"{4 * cores}Gi"} if cores else {}}}


def record_pod(cluster, name, life, cores, labels):
    """`cores` is the request, as a number or a function of the times."""
    span = {"since": life.created, "until": life.deleted, "namespace": NAMESPACE, "pod": name}
    cluster.series("kube_pod_info", 1, node=life.node, **span)
    if labels:
        cluster.series("kube_pod_labels", 1, **span, **{f"label_{key}": text for key, text in labels.items()})
    amounts = cores(cluster.times) if callable(cores) else cores
    for resource, unit in (("cpu", 1), ("memory", 2**32)) if cores else ():
        cluster.series(
            "kube_pod_container_resource_requests", amounts * unit, container="app", resource=resource, **span
        )


def add(cluster, name, life, cores, *, past=None, used=0.1, team=None, recorded=None):
    first = len(cluster.objects)
    cluster.workload(name, [life], used, memory=used * 2**32, containers=[sized(cores)])
    if team:
        cluster.objects[first]["metadata"]["labels"] = {"team": team}
    if life.deleted < LENGTH:
        del cluster.objects[first:]
    record_pod(cluster, f"{name}-abc-0", life, past or cores, recorded)


def shop():
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0")
    cluster.node("node-1", cpu=4, gone=HALF)
    cluster.series("kube_node_labels", 1, until=HALF, node="node-1", label_node_kubernetes_io_instance_type="size-4")
    add(cluster, "resized", Life(), 1, past=lambda times: 1 + 2 * (times < HALF), team="resized")
    add(cluster, "unsized", Life(), 0, used=1.5, team="unsized")
    cluster.series("kube_namespace_labels", 1, until=HALF, namespace=NAMESPACE, label_privateunit="retail")
    add(cluster, "deleted", Life(deleted=HALF, node="node-1"), 2, recorded={"team": "=deleted()", "privatekey": "x"})
    for number, team in enumerate(("redteam", "blueteam", None)):
        name, life = f"run-x{number}k2q", Life(600 * number + 15, 0, 600 * number + 615)
        owner = {"kind": "Job", "metadata": {"name": name}}
        cluster.pod(f"{name}-a", owner, None, life, (cluster.times - life.created) / 10, 2**20, {"app": 1})
        record_pod(cluster, f"{name}-a", life, 1 + number / 2, team and {"team": team})
    return cluster


TEAMS = {
    "resized": 2 * CORE,
    "unsized": 1.5 * CORE,
    "=deleted()": 2 * CORE,
    "redteam": CORE / 6,
    "blueteam": 1.5 * CORE / 6,
    "(no label)": 2 * CORE / 6,
}


@pytest.fixture(scope="module")
def recordings(tmp_path_factory):
    """Return a function that gives the folder with the recordings of the shop from one store."""
    folders = {}

    def recorded(store, is_exported=False):
        if (store, is_exported) not in folders:
            cluster, folder = shop(), tmp_path_factory.mktemp("bill")
            if is_exported:
                cluster.lines = list(map(without_honor_labels, cluster.lines))
            dump, history = cluster.write(folder)
            (folder / "prices.csv").write_text("type,price\nsize-8,0.8\nsize-4,0.8\n")
            with serving(history, folder / "store", store) as url:
                words = ["snapshot", "--snapshot", dump, "--prometheus-url", url, *cluster.window]
                invoke(*words, folder / "shop.stowplan")
                invoke(*words, "--anonymize", folder / "anonymous.stowplan")
            folders[store, is_exported] = folder
        return folders[store, is_exported]

    return recorded


@pytest.fixture
def folder(recordings):
    return recordings(PROMETHEUS)


def plan(folder, results, *words, snapshot="shop.stowplan"):
    options = ["--snapshot", folder / snapshot, "--prices", folder / "prices.csv", "--results", results]
    text = invoke("plan", *options, "-j1", "-q", "--no-report", *words).stdout
    candidates = json.loads((results / "comparison.json").read_text())["candidates"]
    tables = [{row["name"]: row for row in candidate["allocation"]["byLabel"]} for candidate in candidates]
    return SimpleNamespace(text=text, tables=tables, candidates=candidates)


def costs(table, field="monthly"):
    return {name: row[field] for name, row in table.items() if name != "(unallocated)"}


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(("store", "is_exported"), [(PROMETHEUS, False), (VICTORIA, False), (PROMETHEUS, True)])
def test_a_team_pays_for_what_it_held_on_the_node_where_it_ran(recordings, store, is_exported, tmp_path):
    answer = plan(recordings(store, is_exported), tmp_path, "--quick", "--by", "team")
    (table,) = answer.tables
    assert costs(table) == pytest.approx(TEAMS, rel=0.1)
    assert sum(row["monthly"] for row in table.values()) == pytest.approx(BILL, rel=0.01)
    assert "guessed" not in answer.text


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(("store", "is_exported"), [(PROMETHEUS, False), (VICTORIA, False), (PROMETHEUS, True)])
def test_a_namespace_that_the_snapshot_lacks_has_its_recorded_labels(recordings, store, is_exported, tmp_path):
    (table,) = plan(recordings(store, is_exported), tmp_path, "--quick", "--by", "privateunit").tables
    assert costs(table) == pytest.approx({"retail": sum(TEAMS.values())}, rel=0.1)


def from_store(cluster, folder, *words, store=PROMETHEUS):
    _, history = cluster.write(folder)
    (folder / "prices.csv").write_text("type,capacityType,price\nsize-8,on-demand,0.8\nsize-8,spot,0.2\n")
    with serving(history, folder / "store", store) as url:
        return plan(
            folder, folder / "results", "--prometheus-url", url, *cluster.window, *words, snapshot="cluster.json"
        )


@pytest.mark.slow
@pytest.mark.parametrize("store", [PROMETHEUS, VICTORIA])
def test_a_removed_node_is_priced_as_its_labels_or_opencost_say_it_was_bought(store, tmp_path):
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0")
    add(cluster, "web", Life(), 1)
    labels = {
        "eks": {"label_eks_amazonaws_com_capacity_type": "SPOT"},
        "gke": {"label_cloud_google_com_gke_spot": "true"},
        "regular": {"label_eks_amazonaws_com_capacity_type": "ON_DEMAND"},
        "opencost": {},
    }
    for name, own in labels.items():
        cluster.node(name, gone=HALF)
        cluster.series(
            "kube_node_labels", 1, until=HALF, node=name, label_node_kubernetes_io_instance_type="size-8", **own
        )
        add(cluster, name, Life(deleted=HALF, node=name), 2, recorded={"team": name})
    cluster.series("kubecost_node_is_spot", 1, until=HALF, node="opencost")
    (table,) = from_store(cluster, tmp_path, "--quick", "--by", "team", store=store).tables
    assert costs(table) == pytest.approx(
        dict.fromkeys(labels, CORE / 4) | {"regular": CORE, "(no label)": CORE}, rel=0.1
    )
    assert sum(row["monthly"] for row in table.values()) == pytest.approx((8 + 4 + 3) * CORE, rel=0.01)


@pytest.mark.slow
def test_a_label_that_is_not_exported_comes_from_the_pod_although_others_are(tmp_path):
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0")
    add(cluster, "web", Life(), 1, recorded={"tier": "front"})
    (pod,) = (each for each in cluster.objects if each["kind"] == "Pod")
    pod["metadata"]["labels"] = {**pod["metadata"]["labels"], "team": "injected", "tier": "changed"}
    (table,) = from_store(cluster, tmp_path, "--quick", "--by", "team").tables
    assert costs(table) == pytest.approx({"injected": CORE}, rel=0.01)
    (entry,) = json.loads((tmp_path / "results/data/ledger.json").read_text())["entries"]
    assert entry["labels"]["tier"] == "front"


@pytest.mark.slow
def test_pods_without_a_controller_pay_by_their_own_size_in_a_run(tmp_path):
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0")
    add(cluster, "web", Life(), 1)
    for namespace, cores in (("small", 1), ("large", 3)):
        metadata = {"name": "tool", "namespace": namespace, "labels": {"team": namespace}}
        spec = {"nodeName": "node-0", "containers": [sized(cores)]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Running"}}
        cluster.objects.append(pod)
    from_store(cluster, tmp_path, "--by", "team", "--seeds", "1")
    footprints = json.loads((tmp_path / "results/runs/current/seed-0/measures.json").read_text())["footprints"]
    assert footprints["Pod large/*"]["cost"] == pytest.approx(3 * footprints["Pod small/*"]["cost"], rel=0.01)


@pytest.mark.slow
def test_the_csv_of_a_small_run_does_not_say_that_nothing_is_held(tmp_path):
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0")
    for name in ("web", "other"):
        add(cluster, name, Life(), 1)
    answer = from_store(cluster, tmp_path, "--quick", "--set", "deployment/web:cpu=900m", "-o", "csv")
    (row,) = csv.DictReader(io.StringIO(answer.text))
    assert (row["cpu_requested_cores"], row["cpu_held_cores"], row["memory_held_bytes"]) == ("0.9", "", "")


@pytest.mark.slow
def test_a_change_moves_the_bill_by_its_difference_and_use_is_not_paid_twice(folder, tmp_path):
    (today,) = plan(folder, tmp_path / "today", "--quick", "--by", "team").tables
    edits = [f"--set=deployment/{edit}" for edit in ("resized:replicas=2", "unsized:cpu=1500m", "unsized:memory=6Gi")]
    before, after = plan(folder, tmp_path / "change", "--by", "team", "--seeds", "1", *edits).tables
    assert before == today
    assert costs(after, "monthlyChange") == pytest.approx(dict.fromkeys(TEAMS, 0) | {"resized": CORE}, abs=5)
    assert after["resized"]["monthly"] == pytest.approx(today["resized"]["monthly"] + CORE, abs=5)


@pytest.mark.slow
def test_a_workload_without_replicas_costs_nothing_whatever_it_held_before(folder, tmp_path):
    _, after = plan(folder, tmp_path, "--by", "team", "--seeds", "1", "--set", "deployment/resized:replicas=0").tables
    assert after["resized"]["monthly"] == 0
    assert sum(row["monthly"] for row in after.values()) == pytest.approx(BILL, rel=0.01)


@pytest.mark.slow
def test_the_csv_has_every_row_and_no_formula(folder, tmp_path):
    answer = plan(folder, tmp_path, "--quick", "--by", "team", "-o", "csv")
    rows = {row["team"]: float(row["cost_per_month"]) for row in csv.DictReader(io.StringIO(answer.text))}
    expected = {name.replace("=", "'="): row["monthly"] for name, row in answer.tables[0].items()}
    assert rows == pytest.approx(expected, abs=0.001)
    assert "'=deleted()" in rows


@pytest.mark.slow
def test_a_label_that_only_deleted_pods_had_can_be_asked_for(folder, tmp_path):
    (table,) = plan(folder, tmp_path, "--quick", "--by", "privatekey").tables
    assert table["x"]["monthly"] == pytest.approx(TEAMS["=deleted()"], rel=0.1)


@pytest.mark.slow
def test_an_older_recording_says_that_nodes_are_guessed(folder, tmp_path):
    with zipfile.ZipFile(folder / "shop.stowplan") as new, zipfile.ZipFile(folder / "old.stowplan", "w") as old:
        for name in new.namelist():
            is_new = name.endswith(("/held.jsonl", "/pod_labels.jsonl"))
            old.writestr(name, b"" if is_new else new.read(name))
    answer = plan(folder, tmp_path, "--quick", "--by", "team", snapshot="old.stowplan")
    assert "the nodes of pods were not recorded" in " ".join(answer.text.split())
    assert answer.tables[0]["resized"]["monthly"] == pytest.approx(TEAMS["resized"], rel=0.1)
    assert sum(row["monthly"] for row in answer.tables[0].values()) == pytest.approx(BILL, rel=0.01)


@pytest.mark.slow
def test_an_anonymous_recording_has_the_same_costs_and_none_of_the_names(folder, tmp_path):
    with zipfile.ZipFile(folder / "anonymous.stowplan") as archive:
        # A real UID is random, but those of this cluster are made of its names.
        text = re.sub(r'"uid":"[^"]*"', "", b"".join(map(archive.read, archive.namelist())).decode())
        (member,) = (name for name in archive.namelist() if name.startswith("history") and "pod_labels" in name)
        recorded = [json.loads(line).get("labels", {}) for line in archive.read(member).splitlines()]
        first = next(labels for labels in recorded if "pod" in labels)
    assert [word for word in ("shop", "resized", "deleted", "team", "private", "retail") if word in text] == []
    (key,) = (name.removeprefix("label_") for name in first if name.startswith("label_"))
    (table,) = plan(folder, tmp_path, "--quick", "--by", key, snapshot="anonymous.stowplan").tables
    assert sorted(costs(table).values()) == pytest.approx(sorted(TEAMS.values()), rel=0.1)


@pytest.mark.slow
def test_the_details_have_every_team(tmp_path):
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0", cpu=16)
    for number in range(14):
        add(cluster, f"app-{number}", Life(), 1, team=f"team-{number:02}")
    cluster.write(tmp_path)
    (tmp_path / "prices.csv").write_text("type,price\nsize-16,1.6\n")
    words = ["--quick", "--no-prometheus", "--by", "team", "--details"]
    lines = plan(tmp_path, tmp_path / "results", *words, snapshot="cluster.json").text.splitlines()
    rows = [line.split()[:2] for line in lines if line.strip().startswith("team-")]
    assert rows == [[f"team-{number:02}", str(CORE)] for number in range(14)]


def test_a_slice_of_a_gpu_is_its_part_of_the_card():
    names = ("nvidia.com/gpu", "nvidia.com/mig-3g.20gb", "nvidia_com_mig_1g_5gb", "amd_com_gpu", "example.com/fpga")
    assert list(map(cards_of, names)) == [1, 3 / 7, 1 / 7, 1, 0]
