"""The demand loop: load reaches pods, metrics report it, and the HPA or KEDA changes the replicas."""
