# Lets NodePools in Kwok mode create and delete fake nodes. Add ../drains as well.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- rbac.yaml
patches:
- target: {kind: Deployment, name: stowplan-operator}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --allow-kwok-pools
