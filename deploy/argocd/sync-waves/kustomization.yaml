# For Kustomize users: the sync waves that the chart sets with argocd.syncWaves. Add it under `components` of a
# kustomization that holds only Stowplan's manifests and resources. The resources stay in wave 0.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {labelSelector: app.kubernetes.io/part-of=stowplan}
  patch: |-
    kind: Any
    metadata:
      name: any
      annotations: {argocd.argoproj.io/sync-wave: "-2"}
- target: {kind: Deployment|PodDisruptionBudget, name: stowplan-operator}
  patch: |-
    kind: Any
    metadata:
      name: any
      annotations: {argocd.argoproj.io/sync-wave: "-1"}
# Not a wave of their own: Argo CD does not notice a CRD becoming healthy, and would wait minutes for its next refresh.
- target: {kind: CustomResourceDefinition, labelSelector: app.kubernetes.io/part-of=stowplan}
  patch: |-
    kind: Any
    metadata:
      name: any
      annotations:
        argocd.argoproj.io/sync-wave: "-1"
        argocd.argoproj.io/sync-options: Delete=false,Prune=false
        helm.sh/resource-policy: keep
