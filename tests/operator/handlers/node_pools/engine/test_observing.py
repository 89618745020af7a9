"""The observation from which pools plan their nodes follows the cluster."""

import msgspec

from stowplan_autoscaling.cluster.objects.daemon_set import DaemonSet
from stowplan_operator.handlers.node_pools.engine.observing import Observer


def daemon_set(name):
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": name}]}}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return msgspec.convert({"metadata": {"namespace": "system", "name": name, "uid": name}, "spec": spec}, DaemonSet)


def test_new_nodes_are_not_planned_with_the_pod_of_a_deleted_daemon_set():
    logs, network = daemon_set("logs"), daemon_set("network")
    observer = Observer()
    observer.take([("DaemonSet", logs, False), ("DaemonSet", network, False)])
    assert observer.observation.daemon_sets == (logs, network)
    observer.take([("DaemonSet", logs, True)])
    assert observer.observation.daemon_sets == (network,)
