"""A few services of the varied cluster "small pods", for tests that must replay a whole cluster of any size."""

from dataclasses import replace

from benchmarks.typical_history import history_of
from support.varied_clusters import SHAPES, VariedCluster


class _FewServices(VariedCluster):
    def __init__(self, names):
        self._names = names
        super().__init__(SHAPES[0], seed=0)

    def _services(self):
        services = [service for service in super()._services() if service.name in self._names]
        # The services have their size by now. Packing adds the nodes that they need.
        self.shape = replace(self.shape, nodes=2)
        return services


def few_services(*names):
    """Return a cluster and its history. Its services have the replicas, budgets and load that "small pods" gives."""
    cluster = _FewServices(names)
    return cluster, history_of(cluster)
