"""What the manifests say of a workload: its autoscaler, schedule, heap, manager and usable pools."""
