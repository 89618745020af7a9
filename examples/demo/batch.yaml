# Work that can wait. It tolerates the spot machines and prefers them.
apiVersion: batch/v1
kind: Job
metadata:
  name: render
  namespace: batch
spec:
  completions: 400
  parallelism: 180
  template:
    metadata:
      labels: {app: render}
    spec:
      restartPolicy: Never
      priorityClassName: background
      tolerations: [{key: demo.stowplan.io/spot, operator: Exists}]
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 50
            preference:
              matchExpressions: [{key: demo.stowplan.io/pool, operator: In, values: [spot]}]
      containers:
      - name: render
        image: registry.example/batch/render:1.4
        resources:
          requests: {cpu: 500m, memory: 1Gi}
          limits: {memory: 2Gi}
---
# An index for each shard; the API server numbers them.
apiVersion: batch/v1
kind: Job
metadata:
  name: reindex
  namespace: batch
spec:
  completionMode: Indexed
  completions: 48
  parallelism: 48
  template:
    metadata:
      labels: {app: reindex}
    spec:
      restartPolicy: OnFailure
      priorityClassName: background
      tolerations: [{key: demo.stowplan.io/spot, operator: Exists}]
      containers:
      - name: shard
        image: registry.example/batch/reindex:1.4
        resources:
          requests: {cpu: 250m, memory: 1536Mi}
---
# Needs more than any node has.
apiVersion: batch/v1
kind: Job
metadata:
  name: yearly-report
  namespace: batch
spec:
  parallelism: 2
  completions: 2
  template:
    metadata:
      labels: {app: yearly-report}
    spec:
      restartPolicy: Never
      containers:
      - name: report
        image: registry.example/batch/report:1.0
        resources:
          requests: {cpu: "40", memory: 64Gi}
---
# A zone that this cluster does not have.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mirror
  namespace: batch
spec:
  replicas: 2
  selector: {matchLabels: {app: mirror}}
  template:
    metadata:
      labels: {app: mirror}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: zone-d}
      containers:
      - name: mirror
        image: registry.example/batch/mirror:1.0
        resources:
          requests: {cpu: 250m, memory: 512Mi}
---
# Held back by a gate until the gate is removed.
apiVersion: v1
kind: Pod
metadata:
  name: migration
  namespace: batch
spec:
  schedulingGates: [{name: demo.stowplan.io/approval}]
  containers:
  - name: migrate
    image: registry.example/batch/migrate:1.0
    resources:
      requests: {cpu: "1", memory: 1Gi}
