"""Simulated applications do only what real ones can: use per container, and no answers before start-up ends."""

from __future__ import annotations

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, play, scene, steps, visits
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import WorkloadSample
from support.simulations import write

WEB = {"namespace": "shop", "name": "web"}


def with_proxy(name="proxy", *, first=False, main_limits=None, proxy_limits=None, replicas=1):
    """The main container requests 200m, the proxy 600m."""
    found = deployment(replicas=replicas, resources={"requests": {"cpu": "200m"}, "limits": main_limits or {}})
    proxy = {"name": name, "image": "proxy:1", "resources": {"requests": {"cpu": "600m"}, "limits": proxy_limits or {}}}
    found["spec"]["template"]["spec"]["containers"].insert(0 if first else 1, proxy)
    return found


def container_hpa(container, resource="cpu", **target):
    target = target or {"type": "Utilization", "averageUtilization": 50}
    source = {"name": resource, "container": container, "target": target}
    return hpa(most=30, metrics=[{"type": "ContainerResource", "containerResource": source}])


def run(folder, *objects, rate=100, duration="4m", **web):
    return play(folder, scene(*objects, demand=[visits(steps(("0s", rate)), **web)], duration=duration, cpu="64"))


@pytest.mark.parametrize(
    ("workload", "web"),
    [
        (with_proxy(), {}),
        (with_proxy("istio-proxy", first=True), {}),
        (with_proxy(first=True), {"container": "main"}),
        (with_proxy(first=True), {"sidecars": [{"name": "proxy"}]}),
    ],
)
def test_the_main_container_does_the_work(tmp_path, workload, web):
    """0.58 cores at 50% of 200m: six pods. Split by requests it would be two."""
    assert run(tmp_path, workload, container_hpa("main"), rate=58, **web).report.workloads[0].replicas.final == 6


def test_a_sidecar_uses_its_idle_cpu_and_its_share_of_the_load(tmp_path):
    """Half of 2.5 cores and 100m idle, against a target of 300m: 350m with five pods, 308m with six."""
    web = {"idleCPU": "100m", "sidecars": [{"name": "proxy", "share": "0.5", "idleCPU": "100m"}]}
    played = run(tmp_path, with_proxy(), container_hpa("proxy"), rate=250, **web)
    assert played.report.workloads[0].replicas.final == 6


def test_a_sidecar_has_its_own_memory(tmp_path):
    """100Mi of the pod's 1Gi, against a target of 100Mi: nothing to scale."""
    scaler = container_hpa("proxy", "memory", type="AverageValue", averageValue="100Mi")
    played = run(
        tmp_path, with_proxy(replicas=2), scaler, memory="1Gi", sidecars=[{"name": "proxy", "memory": "100Mi"}]
    )
    assert played.report.workloads[0].replicas.maximum == 2


@pytest.mark.parametrize(
    ("limits", "web", "cores"),
    [
        ({"main_limits": {"cpu": "300m"}, "proxy_limits": {"cpu": "2"}}, {}, 0.3),
        ({"main_limits": {"cpu": "300m"}}, {}, 0.3),
        ({"proxy_limits": {"cpu": "600m"}}, {"sidecars": [{"name": "proxy", "share": "0.25"}]}, 2.4),
    ],
)
def test_each_container_is_held_by_its_own_cpu_limit(tmp_path, limits, web, cores):
    played = run(tmp_path, with_proxy(**limits), rate=1000, duration="2m", **web)
    assert played.rows(WorkloadSample)[-1].cpu_used == pytest.approx(cores)


@pytest.mark.parametrize(("sidecars", "is_killed"), [([], True), ([{"name": "proxy", "memory": "200Mi"}], False)])
def test_the_main_container_is_killed_at_its_own_memory_limit(tmp_path, sidecars, is_killed):
    workload = with_proxy(main_limits={"memory": "256Mi"}, proxy_limits={"memory": "1Gi"})
    played = run(tmp_path, workload, duration="1m", memory="400Mi", sidecars=sidecars)
    assert bool(played.times("OOMKilling")) == is_killed


def test_containers_are_checked_on_loading(tmp_path):
    def load(*objects, **web):
        return load_simulation(write(tmp_path, scene(with_proxy(), *objects, demand=[visits(steps(("0s", 1)), **web)])))

    with pytest.raises(InputError, match=r'web\.container: Deployment shop/web has no container "mian"'):
        load(container="mian")
    with pytest.raises(InputError, match=r"web\.sidecars: their memory adds up to 1024: must be at most memory"):
        load(sidecars=[{"name": "proxy", "memory": "1Ki"}])
    assert "Its use is counted for the main container" in load(sidecars=[{"name": "envoy"}]).warnings[0]
    assert 'scales on container "proxy", which uses nothing' in load(container_hpa("proxy")).warnings[0]
    assert "timeout: shorter than a request takes" in load(waitPerRequest="2m").warnings[0]


# ---- start-up ------------------------------------------------------------------------------------------------------


def scale_up(folder, costs, **container):
    """One pod runs; a second is added and needs 60 s to answer."""
    demand = {"name": "work", "target": WEB, "series": steps(("0s", 10)), **costs}
    simulation = scene(deployment(**container), hpa(percent=1, most=2), demand=[demand], duration="5m", settle="3m")
    simulation["spec"]["kubelet"]["startups"] = [{"target": WEB, "median": "60s"}]
    return play(folder, simulation).report.services[0]


def test_a_pod_that_is_ready_before_it_answers_fails_its_share(tmp_path):
    """Half of 10 requests a second for 60 s; none with a readiness probe."""
    web = {"web": {"cpuPerRequest": "10m"}}
    assert scale_up(tmp_path / "a", web).failed == pytest.approx(300, abs=10)
    assert scale_up(tmp_path / "b", web, readinessProbe={"tcpSocket": {"port": 80}}).failed == 0


def test_it_fails_for_longer_if_its_start_is_throttled(tmp_path):
    """The start wants two cores and gets one: 120 s."""
    web = {"web": {"cpuPerRequest": "10m", "startup": {"cpu": "2"}}}
    assert scale_up(tmp_path, web, resources={"limits": {"cpu": "1"}}).failed == pytest.approx(600, abs=10)


def test_a_worker_fetches_nothing_until_it_has_started(tmp_path):
    demand = {"name": "work", "target": WEB, "series": steps(("0s", 10)), "worker": {"waitPerMessage": "1s"}}
    simulation = scene(deployment(), demand=[demand], duration="100s")
    simulation["spec"]["kubelet"]["startups"] = [{"target": WEB, "median": "60s"}]
    assert play(tmp_path, simulation).report.services[0].served == pytest.approx(39, abs=1)
