# A Kwok NodePool must grow for Pending pods and shrink when they are gone. Nothing is bought: the nodes are fake.
#
# Needs the operator with Kwok pools allowed, kwok (docs/node-pools.md), and a Prometheus that scrapes the operator.
#
#   stowplan check -f examples/scaling-test/kwok-pool.yaml --junit results.xml
apiVersion: stowplan.io/v1alpha1
kind: ScalingTest
metadata: {name: kwok-pool}
spec:
  interval: 2s
  steps:
  - name: six pods need three nodes
    apply:
    - apiVersion: stowplan.io/v1alpha1
      kind: NodePool
      metadata: {name: scaling-test}
      spec:
        mode: Kwok
        max: 5
        labels: {purpose: scaling-test}
        machines: [{name: medium, capacity: {cpu: "4", memory: 16Gi}, price: "0.20"}]
        autoscaling: {scaleDownUnneededTime: 5s, scaleDownDelayAfterAdd: 5s}
        disruption: {budgets: [{nodes: "100%"}]}
    - apiVersion: apps/v1
      kind: Deployment
      metadata: {name: scaling-test}
      spec:
        replicas: 6
        selector: {matchLabels: {app: scaling-test}}
        template:
          metadata: {labels: {app: scaling-test}}
          spec:
            nodeSelector: {purpose: scaling-test}
            tolerations: [{key: kwok.x-k8s.io/node, operator: Exists}]
            containers: [{name: load, image: pause, resources: {requests: {cpu: 1500m}}}]
    expect:
    - name: three nodes are ready
      query: max(stowplan_pool_nodes{pool="scaling-test", state="ready"})
      equals: 3
      within: 3m
    - name: no pod is left Pending
      query: max(stowplan_pool_pending_pods{pool="scaling-test"}) and max(stowplan_pool_nodes{pool="scaling-test"}) > 0
      equals: 0
      within: 3m
    - name: never more than three nodes
      query: sum(max by (state) (stowplan_pool_nodes{pool="scaling-test"})) or vector(0) # A new pool has no series.
      atMost: 3
      throughout: test
  - name: no pods need no nodes
    patch:
    - {apiVersion: apps/v1, kind: Deployment, metadata: {name: scaling-test}, spec: {replicas: 0}}
    expect:
    - name: all nodes are gone
      query: max(stowplan_pool_nodes{pool="scaling-test"})
      equals: 0
      within: 3m
