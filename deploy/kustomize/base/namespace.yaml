apiVersion: v1
kind: Namespace
metadata:
  name: stowplan-system
  # It holds your Secrets and the stored reports, so Argo CD and Flux must not delete it.
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: stowplan
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
