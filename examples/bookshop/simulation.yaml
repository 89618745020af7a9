# A day of a bookshop on nodes that come and go: a storefront behind an HPA, a catalogue with so many connections and no
# more, and image-resize Jobs on spot machines. Two candidates: the default scheduler profile for all, against one that
# packs the Jobs onto few nodes. README.md says what to look at.
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata:
  name: bookshop
spec:
  duration: 24h
  seed: 1
  start: "2026-03-02T00:00:00Z"
  settle: 5m

  cluster: {}

  instanceTypes:
  - name: general-8
    capacity: {cpu: "8", memory: 32Gi, pods: "110"}
    reserved: &reserved
      kube: {cpu: 80m, memory: 1Gi}
      system: {cpu: 100m, memory: 200Mi}
    price: "0.384"
  - name: compute-8
    capacity: {cpu: "8", memory: 16Gi, pods: "110"}
    reserved: *reserved
    price: "0.34"
    spotPrice: "0.136"

  nodePools:
  # The storefront and its catalogue, on machines that stay as long as they are needed.
  - name: general
    instanceTypes: [general-8]
    zones: [zone-a, zone-b, zone-c]
    initial: 2
    max: 8
    disruption: {consolidateAfter: 10m}
  # The Jobs, on spot machines of which one is taken back every day or so.
  - name: batch
    instanceTypes: [compute-8]
    capacityTypes: [spot]
    zones: [zone-a, zone-b, zone-c]
    max: 8
    taints:
    - {key: dedicated, value: batch, effect: NoSchedule}
    disruption: {consolidationPolicy: WhenEmpty, consolidateAfter: 5m}

  supply:
    karpenter: {}

  provider:
    spot: {interruptionsPerHour: "0.04"}

  schedulerProfiles:
    file: profiles.yaml

  workloads:
    files: [workloads.yaml]

  demand:
  # Visitors: few at night, most at two in the afternoon; at eight in the evening a newspaper names the book of the year.
  - name: visits
    target: {namespace: bookshop, name: storefront}
    series:
      diurnal: {low: 60, high: 500, peak: 14h, noise: "0.05"}
      spikes:
      - {at: 20h, duration: 40m, rise: 2m, height: 600}
    web:
      cpuPerRequest: 12m
      waitPerRequest: 20ms
      idleCPU: 10m
      memory: 180Mi
      memoryPerRequest: 2Mi
      threads: 32
      timeout: 10s
      downstreams: [catalogue]
      startup: {cpu: 400m}
      warmup: {duration: 30s, factor: 2}

  # Pictures of new books: about two Jobs a minute.
  - name: image-resize
    series:
      constant: {value: 120}
      per: 1h
    jobs:
      namespace: bookshop
      arrivals: Poisson
      runTime: {median: 3m, sigma: "0.5", maximum: 20m}
      template:
        metadata:
          labels: {app: image-resize}
        spec:
          ttlSecondsAfterFinished: 60
          template:
            metadata:
              labels: {app: image-resize}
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
                  requests: {cpu: "1", memory: 1Gi}
                  limits: {memory: 2Gi}

  # The catalogue's database accepts 100 connections. Every storefront pod keeps four, so from the 26th pod on there are
  # none; and a request holds one for 120 ms, so that no more than 833 requests a second get through.
  downstreams:
  - name: catalogue
    connections: {pool: 100, perPod: 4, held: 120ms}

  kubelet:
    images:
    - {name: "bookshop/storefront:3.1", size: 210Mi}
    - {name: "bookshop/catalogue:2.0", size: 480Mi}
    - {name: "bookshop/image-resize:1.4", size: 350Mi}
    startups:
    - {target: {namespace: bookshop, name: storefront}, median: 12s, sigma: "0.3"}

  # At ten in the morning a node of the storefront is taken out of service for two hours.
  faults:
  - {at: 10h, duration: 2h, cordon: {nodePool: general}}

  slo:
  - {name: fast-pages, demand: visits, latency: 300ms, share: "0.99"}
  - {name: storefront-starts, target: {namespace: bookshop, name: storefront}, pending: 60s, share: "0.95"}

  sampling: {period: 30s}

  # ---- what is compared -----------------------------------------------------------------------------------------------

  candidates:
  - name: default
    description: the default profile for all
    spec:
      demand:
      - name: image-resize
        jobs: {template: {spec: {template: {spec: {schedulerName: default-scheduler}}}}}
  - name: packing
    description: Jobs are packed (MostAllocated), the storefront is spread
  seeds: 3
  goals:
  - {metric: cost}
  - {metric: slo.fast-pages}
  # Most pods are batch Jobs, which may wait for a new node.
  - {metric: waiting.p95, limit: 60s, tolerance: 30s}
