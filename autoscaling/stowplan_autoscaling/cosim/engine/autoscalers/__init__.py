"""This package connects the HPA, KEDA and the node autoscalers to a run."""
