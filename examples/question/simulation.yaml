# Would the shop be harmed by a higher HPA target, and what would it save? The cluster is inline, so this runs anywhere:
#   kubectl apply -f examples/question/simulation.yaml    or    stowplan compare -f examples/question/simulation.yaml
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata: {name: cheaper}
spec:
  change:
    set:
    - hpa/shop/web:target=80
  duration: 30m
  settle: 2m
  cluster: {}
  instanceTypes:
  - name: general-2
    capacity: {cpu: "2", memory: 8Gi}
    price: "0.10"
  nodePools:
  - name: general
    instanceTypes: [general-2]
    max: 10
    disruption: {consolidationPolicy: WhenEmptyOrUnderutilized, consolidateAfter: 1m}
  supply:
    karpenter: {}
  workloads:
    objects:
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web, namespace: shop}
      spec:
        replicas: 6
        selector:
          matchLabels: {app: web}
        template:
          metadata:
            labels: {app: web}
          spec:
            containers:
            - name: web
              image: web
              resources:
                requests: {cpu: 900m, memory: 512Mi}
                limits: {memory: 512Mi}
    - apiVersion: autoscaling/v2
      kind: HorizontalPodAutoscaler
      metadata: {name: web, namespace: shop}
      spec:
        scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
        minReplicas: 2
        maxReplicas: 12
        metrics:
        - type: Resource
          resource:
            name: cpu
            target: {type: Utilization, averageUtilization: 50}
  demand:
  - name: shoppers
    target: {kind: Deployment, namespace: shop, name: web}
    series:
      constant: {value: "2.7"}
    usage: {memory: 300Mi}
