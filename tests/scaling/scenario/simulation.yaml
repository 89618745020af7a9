# Four phases of two minutes: calm, a CPU step, a backlog, and the end of the CPU step. The test plays the same in a cluster.
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata: {name: scaling}
spec:
  duration: 8m
  workloads: {files: [workloads.yaml]}
  schedulerProfiles:
    configuration:
      apiVersion: kubescheduler.config.k8s.io/v1
      kind: KubeSchedulerConfiguration
      profiles:
      - schedulerName: packer
        pluginConfig: [{name: NodeResourcesFit, args: {scoringStrategy: {type: MostAllocated}}}]
  demand:
  - name: visits
    target: {namespace: default, name: web}
    series: {steps: {points: [{at: 0s, value: "225"}, {at: 2m, value: "525"}, {at: 6m, value: "225"}]}}
    web: {cpuPerRequest: 10m}
  - name: orders
    target: {namespace: default, name: consumer}
    # 58 messages arrive at once and take an hour each, so the backlog stays.
    series: {steps: {points: [{at: 0s, value: "0"}, {at: 4m, value: "580"}, {at: 240100ms, value: "0"}]}}
    worker: {waitPerMessage: 1h}
  metrics:
    housekeeping: {interval: 500ms, jitter: "0"}
    server: {phase: 0s}
    sources: [{name: queue_length, type: External, demand: orders, value: QueueLength}]
  controllers: {hpa: {syncPeriod: 2s}}
  kubelet: {sandboxMin: 0s, sandboxMax: 100ms, plegRelist: 100ms}
  instanceTypes: [{name: m-4, capacity: {cpu: "4", memory: 16Gi}, price: "0.20"}]
  nodePools: [{name: general, instanceTypes: [m-4], max: 12}]
  supply: {clusterAutoscaler: {scanInterval: 1s, scaleDownUnneededTime: 5s, scaleDownDelayAfterAdd: 5s}}
  provider: {request: 0s, boot: {median: 1s, sigma: 0}, initialization: 0s, shutdown: 0s}
  sampling: {period: 5s}
