"""Usage, metrics and samples between two changes of the cluster, computed for many moments at once."""
