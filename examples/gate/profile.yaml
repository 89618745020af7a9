# Packs pods. Each generation becomes Active only after it has passed the Simulation in scenario.yaml.
apiVersion: stowplan.io/v1alpha1
kind: SchedulerProfile
metadata:
  name: packer
spec:
  schedulerName: packer
  scoringStrategy:
    type: MostAllocated
  plugins:
    score:
      disabled:
      - name: PodTopologySpread
      - name: NodeResourcesBalancedAllocation
  rollout:
    gate:
      simulation: packing
