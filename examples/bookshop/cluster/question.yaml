# The last step of `make demo-cluster`. It starts from the cluster in which the operator runs, adds an hour of image-resize
# Jobs on a pool that removes empty nodes, and asks what the profile would save. No workload names the profile by then,
# so it is tried on all of them. The answer is a Caution, because it would also pack the storefront onto one node.
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata: {name: packing-jobs}
spec:
  run: {live: {}}
  change:
    manifests: |
      apiVersion: stowplan.io/v1alpha1
      kind: SchedulerProfile
      metadata: {name: batch-packer}
      spec:
        schedulerName: batch-packer
        scoringStrategy: {type: MostAllocated}
        plugins:
          multiPoint: {enabled: [{name: NodeResourcesFit, weight: 10}]}
          score: {disabled: [{name: NodeResourcesBalancedAllocation}, {name: PodTopologySpread}]}
  duration: 1h
  seeds: 3
  settle: 0s
  instanceTypes:
  - {name: general-8, capacity: {cpu: "8", memory: 32Gi}, price: "0.384"}
  - {name: compute-8, capacity: {cpu: "8", memory: 16Gi}, price: "0.34"}
  nodePools:
  - name: batch
    instanceTypes: [compute-8]
    max: 8
    taints:
    - {key: dedicated, value: batch, effect: NoSchedule}
    disruption: {consolidationPolicy: WhenEmpty, consolidateAfter: 5m}
  supply:
    karpenter: {}
  demand:
  - name: visits
    target: {namespace: bookshop, name: storefront}
    series: {constant: {value: 80}}
    web: {cpuPerRequest: 12m}
  - name: image-resize
    series: {constant: {value: 80}, per: 1h}
    jobs:
      namespace: bookshop
      runTime: {median: 3m, sigma: "0.3", maximum: 10m}
      template:
        spec:
          template:
            spec:
              restartPolicy: Never
              nodeSelector: {stowplan.io/node-pool: batch}
              tolerations:
              - {key: dedicated, value: batch, effect: NoSchedule}
              containers:
              - {name: resize, image: "bookshop/image-resize:1.4", resources: {requests: {cpu: "1", memory: 1Gi}}}
