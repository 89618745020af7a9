# An hour of a bookshop: a storefront behind an HPA, and Jobs that resize images, on nodes that Karpenter manages.
# Does it save money to pack the Jobs onto few nodes? Edit the load, the pools or the candidates, and compare again.
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata:
  name: bookshop
spec:
  duration: 1h
  settle: 5m   # the first pods and nodes start before the clock does

  workloads: {files: [workloads.yaml]}
  schedulerProfiles: {file: profiles.yaml}

  supply: {karpenter: {}}
  instanceTypes:
  - {name: general-8, capacity: {cpu: "8", memory: 32Gi}, price: "0.384"}
  - {name: compute-8, capacity: {cpu: "8", memory: 16Gi}, price: "0.34"}
  nodePools:
  - name: general
    instanceTypes: [general-8]
    max: 8
  # No Job is evicted: a node of this pool goes only once it is empty.
  - name: batch
    instanceTypes: [compute-8]
    max: 8
    taints:
    - {key: dedicated, value: batch, effect: NoSchedule}
    disruption: {consolidationPolicy: WhenEmpty, consolidateAfter: 10m}

  demand:
  # Requests per second, and what each one costs.
  - name: visits
    target: {namespace: bookshop, name: storefront}
    series:
      steps: {points: [{at: 0s, value: 100}, {at: 30m, value: 180}]}
    web: {cpuPerRequest: 12m, waitPerRequest: 20ms, memory: 180Mi}

  # Jobs per hour. A burst adds nodes, and the later Jobs keep those nodes from becoming empty if they are spread.
  - name: image-resize
    series:
      steps: {points: [{at: 0s, value: 480}, {at: 5m, value: 60}, {at: 50m, value: 0}]}
      per: 1h
    jobs:
      namespace: bookshop
      arrivals: Poisson
      runTime: {median: 3m, sigma: "0.3"}
      template:
        spec:
          ttlSecondsAfterFinished: 60
          template:
            spec:
              schedulerName: batch-packer
              restartPolicy: Never
              nodeSelector: {stowplan.io/node-pool: batch}
              tolerations:
              - {key: dedicated, value: batch, effect: NoSchedule}
              containers:
              - name: resize
                image: bookshop/image-resize:1.4
                resources:
                  requests: {cpu: 1500m, memory: 1Gi}

  slo:
  - {name: fast-pages, demand: visits, latency: 300ms, share: "0.99"}

  # The first candidate is the baseline. Each one is this Simulation with its own changes.
  candidates:
  - name: default
    description: the default profile for all pods
    spec:
      demand:
      - name: image-resize
        jobs: {template: {spec: {template: {spec: {schedulerName: default-scheduler}}}}}
  - name: packing
    description: Jobs are packed (MostAllocated), and the storefront is spread
  seeds: 3
  goals:
  - {metric: cost}
  - {metric: slo.fast-pages}
  # Most pods are Jobs, which may wait for a new node.
  - {metric: waiting.p95, limit: 90s, tolerance: 30s}
