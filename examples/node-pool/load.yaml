# Six pods that only run on the pool's fake nodes, two on each.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rehearsal
  namespace: default
spec:
  replicas: 6
  selector:
    matchLabels: {app: rehearsal}
  template:
    metadata:
      labels: {app: rehearsal}
    spec:
      nodeSelector: {stowplan.io/node-pool: rehearsal}
      tolerations:
      - {key: kwok.x-k8s.io/node, value: fake, effect: NoSchedule}
      containers:
      - name: app
        image: registry.k8s.io/pause:3.10
        resources:
          requests: {cpu: 1500m, memory: 1Gi}
