# The default profile spreads pods over all nodes. This one prefers the fullest node, so that others become empty.
# `stowplan plan --example` gives it the Jobs, with --scheduler-for images. The services stay with kube-scheduler.
apiVersion: stowplan.io/v1alpha1
kind: SchedulerProfile
metadata: {name: pack}
spec:
  schedulerName: pack
  scoringStrategy: {type: MostAllocated}
  plugins:
    multiPoint:
      enabled:
      - {name: NodeResourcesFit, weight: 10}
      - {name: PodTopologySpread, weight: 40} # keeps replicas on different nodes, should a service opt in too
