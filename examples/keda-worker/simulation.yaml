# A worker that KEDA scales on a RabbitMQ queue. Which target keeps the wait of a rush under a minute?
#   stowplan compare -f examples/keda-worker/simulation.yaml
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata:
  name: keda-worker
spec:
  duration: 30m
  settle: 5m   # the first pods and nodes start before the clock does
  seeds: 3

  workloads: {files: [workloads.yaml]}

  supply: {karpenter: {}}
  instanceTypes:
  - {name: general-4, capacity: {cpu: "4", memory: 16Gi}, price: "0.192"}
  nodePools:
  - {name: general, instanceTypes: [general-4], max: 10}

  # Messages per second, and what each one costs. The worker's only trigger reads this queue.
  demand:
  - name: invoices
    target: {namespace: billing, name: invoicer}
    series:
      steps: {points: [{at: 0s, value: 1}, {at: 5m, value: 6}, {at: 20m, value: 1}]}
    worker: {cpuPerMessage: 800m, waitPerMessage: 200ms, memory: 300Mi}

  goals:
  - {metric: messageWait, limit: 60s}
  - {metric: cost}

  candidates:
  - name: today
  - name: lower-target
    patches:
    - target: {kind: ScaledObject, namespace: billing, name: invoicer}
      patch:
        spec:
          triggers:   # a patch replaces the whole list
          - type: rabbitmq
            metadata: {queueName: invoices, mode: QueueLength, value: "20", hostFromEnv: RABBITMQ_URL}
