# Runs in the simulation and in the cluster. A node takes one web pod or two consumers, so node counts follow from replicas.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      schedulerName: packer
      terminationGracePeriodSeconds: 1
      containers:
      - {name: web, image: web, resources: {requests: {cpu: "3", memory: 1Gi}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: default}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 2
  maxReplicas: 10
  metrics:
  - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
  behavior: {scaleDown: {stabilizationWindowSeconds: 5}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: consumer, namespace: default}
spec:
  replicas: 1
  selector: {matchLabels: {app: consumer}}
  template:
    metadata: {labels: {app: consumer}}
    spec:
      schedulerName: packer
      terminationGracePeriodSeconds: 1
      containers:
      - {name: consumer, image: consumer, resources: {requests: {cpu: 1500m, memory: 1Gi}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: consumer, namespace: default}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: consumer}
  minReplicas: 1
  maxReplicas: 10
  metrics:
  - {type: External, external: {metric: {name: queue_length}, target: {type: AverageValue, averageValue: "10"}}}
  # Two steps: to 3, and 10 s later to 6.
  behavior: {scaleUp: {policies: [{type: Percent, value: 200, periodSeconds: 10}]}}
