# Everything: kubectl apply -k deploy/kustomize/default
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../../crds
- ../base
patches:
# Deleting a CRD deletes all its resources, so Argo CD and Flux must not do that.
- target: {kind: CustomResourceDefinition}
  patch: |-
    kind: Any
    metadata:
      name: any
      annotations:
        argocd.argoproj.io/sync-options: Delete=false,Prune=false
        kustomize.toolkit.fluxcd.io/prune: disabled
