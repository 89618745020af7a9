"""What a stowplan.io NodePool adds to the Cluster Autoscaler's engine, in the operator and in a simulation alike."""
