# Lets Simulations read this cluster. Name a Prometheus with the flag --simulation-prometheus=URL.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- rbac.yaml
patches:
- target: {kind: Deployment, name: stowplan-operator}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --simulation-live
