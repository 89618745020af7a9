"""No failed query, and no kind that RBAC forbids, lets a harmful change pass the gate."""

import json
import re
import threading
from io import BytesIO
from urllib.parse import parse_qs, urlsplit

import pytest
import requests
from click.testing import CliRunner

from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS
from stowplan_operator.api.call import reply_of
from stowplan_operator.cli import cli
from stowplan_operator.sources.prometheus.client import _Adapter
from stowplan_operator.sources.snapshot.listing import Lister
from support.kubeconfigs import write_kubeconfig
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container, hpa
from support.short_plans import coarsen_runs
from support.sweeps import EXHAUSTIVE
from support.weeks import DAY, MIB, MONDAY, on_days

pytestmark = pytest.mark.slow

CHANGES = ["deploy/cache:memoryLimit=512Mi", "hpa/web:max=2", "resourcequota/cpu:spec.hard.cpu=2500m"]
"""Each is harmless on the last day, and harmful on the two days before."""
REFUSED = 422, {"status": "error", "error": "too many samples"}


class Servers:
    """An API server that lists some objects, and a cache before a real Prometheus. Either can fail one request."""

    def __init__(self, objects, options):
        self._objects, self._options, self._answers, self._send = objects, options, {}, _Adapter.send

    def plan(self, change, results, *, forbidden=None, failing=None):
        """Run the gate. Afterwards, `queries` has what it asked, in the form that `failing` takes."""
        self.queries, clients = set(), {}

        def send(adapter, request, **options):
            parameters = request.body or urlsplit(request.url).query
            # The window and the two weeks have a client each. A query stays the same if its span is halved.
            query = clients.setdefault(adapter, len(clients)), re.sub(r"\d+", "", parse_qs(parameters)["query"][0])
            self.queries.add(query)
            if query != failing and parameters not in self._answers:
                answer = self._send(adapter, request, **options)
                self._answers[parameters] = answer.status_code, answer.json()
            response = requests.Response()
            response.status_code, body = REFUSED if query == failing else self._answers[parameters]
            response.request, response.raw = request, BytesIO(json.dumps(body).encode())
            return response

        with pytest.MonkeyPatch.context() as patch:
            coarsen_runs(patch)
            patch.setattr(_Adapter, "send", send)
            patch.setattr(Lister, "_request", lambda _, target: self._listed(urlsplit(target), forbidden))
            command = "plan --quick -q -j1 --seeds=1 --no-report --fail-on=harm,not-evaluated".split()
            options = [*self._options, f"--set={change}", f"--results={results}"]
            threads = set(threading.enumerate())
            result = CliRunner().invoke(cli, [*command, *options], catch_exceptions=False)
            # The queries beside a failed one go on, and must not count as those of the next plan.
            for thread in set(threading.enumerate()) - threads:
                if thread.is_alive():
                    thread.join(60)
        assert failing is None or failing in self.queries
        return result

    def _listed(self, target, forbidden):
        plural = target.path.rpartition("/")[2]
        if plural == forbidden or not target.query:
            return reply_of(403, b'{"kind": "Status"}')
        items = [value for value in self._objects if f"{value['kind'].lower()}s" == plural]
        return reply_of(200, json.dumps({"kind": "List", "items": items}).encode())


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder, cluster, box = tmp_path_factory.mktemp("reads"), RecordedCluster(3 * DAY, interval=300), container()
    box["resources"]["limits"] = {"cpu": "500m", "memory": "2Gi"}
    cluster.node("node-0")
    load, memory = on_days([0, 1], 2.0, 0.2), on_days([0, 1], 1500 * MIB, 100 * MIB)
    extra = [Life(day + 36_000, day + 36_010, day + 50_400) for day in (0, DAY)] * 4
    cluster.workload("web", [Life(), Life(), *extra], lambda seconds: load(MONDAY + seconds), containers=[box])
    cluster.workload("cache", [Life()], 0.1, memory=lambda seconds: memory(MONDAY + seconds), containers=[box])
    cluster.add(hpa("web", maxReplicas=8))
    meta = {"name": "cpu", "namespace": NAMESPACE}
    cluster.add({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": meta, "spec": {"hard": {"cpu": "10"}}})
    with serving(cluster.write(folder)[1], folder) as url:
        kubeconfig = write_kubeconfig(folder / "config", shop="shop")
        yield Servers(cluster.objects, ["--kubeconfig", kubeconfig, "--prometheus-url", url, *cluster.window[2:]])


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("change", CHANGES if EXHAUSTIVE else CHANGES[:1])
def test_no_failed_query_lets_harm_pass(servers, tmp_path, change):
    whole = servers.plan(change, tmp_path)
    assert (whole.exit_code, whole.stdout[:5]) == (3, "Harm:"), whole.output
    (coverage,) = json.loads((tmp_path / "comparison.json").read_text())["coverage"]["change"]
    assert len(coverage["simulated"]) == 1
    queries = sorted(servers.queries)
    if not EXHAUSTIVE:
        of_weeks = [query for query in queries if query[0] == 1 and re.search("working_set|kube_node_info", query[1])]
        queries = [queries[0], *of_weeks]
    # The plans share their results folder, so that equal runs are made once.
    assert not [query for query in queries if servers.plan(change, tmp_path, failing=query).exit_code == 0]


@pytest.mark.parametrize("change", CHANGES if EXHAUSTIVE else CHANGES[:1])
@pytest.mark.parametrize(
    "kind", sorted({kind.plural for kind in KINDS}) if EXHAUSTIVE else ["deployments", "nodes", "replicasets"]
)
def test_no_forbidden_kind_lets_harm_pass(servers, tmp_path, change, kind):
    result = servers.plan(change, tmp_path, forbidden=kind)
    assert result.exit_code == 3 or (result.exit_code != 0 and "RBAC" in result.stderr), result.output
