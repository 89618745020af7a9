# All workers as Deployments of their own: the operator then cannot bind or delete pods.
#   kubectl apply -k deploy/kustomize/separate-workers
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../default
patches:
- patch: |-
    apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata:
      name: stowplan-child-workers
    $patch: delete
- patch: |-
    apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata:
      name: stowplan-child-workers
      namespace: stowplan-system
    $patch: delete
- target:
    kind: Deployment
    name: stowplan-operator
  patch: |-
    - op: test
      path: /spec/template/spec/containers/0/args/2
      value: --runtime=child
    - op: replace
      path: /spec/template/spec/containers/0/args/2
      value: --runtime=deployment
    - op: replace
      path: /spec/template/spec/containers/0/resources
      value:
        requests: {cpu: 50m, memory: 128Mi}
        limits: {memory: 2Gi} # a Simulation in a child process may take 1Gi
