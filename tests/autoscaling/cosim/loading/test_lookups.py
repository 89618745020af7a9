"""A loaded Simulation remembers its look-ups, and a changed copy of it does not inherit them."""

from dataclasses import replace

from autoscaling.cosim.engine.scenes import deployment, scene
from stowplan_autoscaling.cosim.loading.load import load_simulation
from support.simulations import write

WEB = "Deployment shop/web"


def test_a_changed_copy_finds_its_own_objects_and_demand(tmp_path):
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    demand = {"name": "web", "target": target, "series": {"constant": {"value": 1}}, "web": {"cpuPerRequest": "10m"}}
    loaded = load_simulation(write(tmp_path, scene(deployment(), demand=[demand])))
    assert loaded.of("Deployment") == (loaded.find(WEB),)
    assert [entry.name for entry in loaded.demand_of(WEB)] == ["web"]

    idle = loaded.simulation.model_copy(update={"spec": loaded.spec.model_copy(update={"demand": ()})})
    copy = replace(loaded, objects=loaded.of("Node"), simulation=idle)
    assert (copy.of("Deployment"), copy.find(WEB), copy.demand_of(WEB)) == ((), None, [])
