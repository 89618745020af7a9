apiVersion: apps/v1
kind: Deployment
metadata: {name: invoicer, namespace: billing}
spec:
  selector: {matchLabels: {app: invoicer}}
  template:
    metadata: {labels: {app: invoicer}}
    spec:
      containers:
      - name: app
        image: registry.example.com/invoicer:1.0
        env:
        - {name: RABBITMQ_URL, value: "amqp://rabbitmq.billing:5672"}
        resources:
          requests: {cpu: "1", memory: 512Mi}
          limits: {memory: 512Mi}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: invoicer, namespace: billing}
spec:
  scaleTargetRef: {name: invoicer}
  minReplicaCount: 2
  maxReplicaCount: 20
  triggers:
  - type: rabbitmq
    metadata: {queueName: invoices, mode: QueueLength, value: "100", hostFromEnv: RABBITMQ_URL}
