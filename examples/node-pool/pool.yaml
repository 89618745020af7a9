# A pool of fake nodes, for a rehearsal. It needs kwok in the cluster and the operator flag --allow-kwok-pools.
apiVersion: stowplan.io/v1alpha1
kind: NodePool
metadata:
  name: rehearsal
spec:
  mode: Kwok
  machines:
  - name: general-4
    capacity: {cpu: "4", memory: 16Gi}
    price: "0.19"
  max: 5
  # Seconds instead of the default ten minutes, so that there is something to watch.
  autoscaling: {scaleDownUnneededTime: 2s, scaleDownDelayAfterAdd: 2s}
  disruption:
    budgets:
    - nodes: "3"
