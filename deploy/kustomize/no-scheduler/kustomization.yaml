# Simulations, the review and pools that recommend. No account may change a pod or a node, or create a workload.
#   kubectl apply -k deploy/kustomize/no-scheduler
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../separate-workers
patches:
# The workers' account, roles, bindings and Service. The target selects them, whatever kind the patch names.
- target:
    labelSelector: app.kubernetes.io/name=stowplan-worker
  patch: |-
    apiVersion: v1
    kind: ServiceAccount
    metadata:
      name: stowplan-worker
    $patch: delete
- patch: |-
    apiVersion: v1
    kind: ResourceQuota
    metadata:
      name: stowplan-critical-pods
      namespace: stowplan-system
    $patch: delete
# The operator can still remove the Deployments of earlier workers.
- target:
    kind: Role
    name: stowplan-operator
  patch: |-
    - {op: test, path: /rules/4/resources, value: [deployments]}
    - {op: replace, path: /rules/4/verbs, value: [list, delete]}
    - {op: test, path: /rules/5/resources, value: [poddisruptionbudgets]}
    - {op: replace, path: /rules/5/verbs, value: [list, delete]}
# No pod waits for this operator, so one replica is enough, and it may be away while its node is drained.
- target:
    kind: Deployment
    name: stowplan-operator
  patch: |-
    - {op: test, path: /spec/template/spec/containers/0/args/2, value: --runtime=deployment}
    - {op: replace, path: /spec/template/spec/containers/0/args/2, value: --runtime=none}
    - {op: remove, path: /spec/template/spec/priorityClassName}
    - {op: replace, path: /spec/replicas, value: 1}
    - {op: add, path: /spec/template/metadata/annotations/stowplan.io~1min-ready, value: "0"}
