# Apply this after ../profile.yaml. It is valid, but spreads pods and so costs more: the gate refuses it.
apiVersion: stowplan.io/v1alpha1
kind: SchedulerProfile
metadata:
  name: packer
spec:
  schedulerName: packer
  scoringStrategy:
    type: LeastAllocated
  plugins:
    score:
      disabled:
      - name: PodTopologySpread
      - name: NodeResourcesBalancedAllocation
  rollout:
    gate:
      simulation: packing
