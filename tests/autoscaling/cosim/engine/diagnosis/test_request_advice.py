"""Which container is told to request the memory that its pod lacks."""

import pytest

from autoscaling.cosim.engine.diagnosis.test_binding_rules import play, using, web, with_reason

SIZED = {"resources": {"requests": {"memory": "100Mi"}}}


@pytest.mark.parametrize(
    ("containers", "named"),
    [
        ({"main": {}, "reloader": SIZED}, ""),
        ({"main": SIZED, "reloader": {}}, ""),
        ({"reloader": {}, "main": SIZED}, "main"),
        ({"reloader": SIZED, "main": {}}, "main"),
    ],
)
def test_a_sidecar_does_not_get_the_request_of_the_main_container(tmp_path, containers, named):
    workload = web(3)
    pod = workload["spec"]["template"]["spec"]
    pod["containers"] = [{"name": name, "image": "app:1", **fields} for name, fields in containers.items()]
    simulation = using("3Gi", workload)
    simulation["spec"]["demand"][0]["web"]["container"] = named
    (edit,) = with_reason(play(tmp_path, simulation))[0].edits
    assert edit.key == "memory@main"
