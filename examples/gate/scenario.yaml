# The scenario behind the gate of profile.yaml: six pods of one core on four nodes, which are removed when they stay
# empty. A profile that packs pods gets by with two nodes; one that spreads them keeps all four.
# Without spec.run it runs only for a gate.
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata:
  name: packing
spec:
  duration: 10m
  seeds: 1
  cluster: {}
  instanceTypes:
  - name: general-4
    capacity: {cpu: "4", memory: 16Gi}
    price: "0.20"
  nodePools:
  - name: general
    instanceTypes: [general-4]
    initial: 4
    max: 4
    disruption: {consolidationPolicy: WhenEmpty, consolidateAfter: 1m}
  supply:
    karpenter: {}
  workloads:
    objects:
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web, namespace: default}
      spec:
        replicas: 6
        selector:
          matchLabels: {app: web}
        template:
          metadata:
            labels: {app: web}
          spec:
            schedulerName: packer
            containers:
            - name: web
              image: web
              resources:
                requests: {cpu: "1", memory: 4000Mi}
  goals:
  - metric: cost
  - {metric: pending.p95, limit: 30s}
