# Installs Stowplan and your profiles, pools and simulations. Set both repoURLs, COMMIT and the image. See docs/argo-cd.md.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: stowplan
  namespace: argocd
spec:
  project: default
  destination:
    server: https://kubernetes.default.svc
    namespace: stowplan-system
  sources:
  - repoURL: https://git.example.com/stowplan.git
    # The commit that you built the image from. On a branch, a version bump would ask for an image that nobody has built.
    targetRevision: COMMIT
    path: deploy/helm/stowplan
    helm:
      valuesObject:
        image:
          repository: registry.example.com/stowplan
        argocd:
          syncWaves: true
  # A directory of Stowplan resources. They need no annotation: the default wave 0 comes after the operator's.
  - repoURL: https://git.example.com/cluster-config.git
    targetRevision: main
    path: stowplan
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    # Each retry runs a Simulation hook again, and the commit with the fix waits for the last retry.
    retry:
      limit: 3
      backoff: {duration: 10s, factor: 1}
    syncOptions:
    - CreateNamespace=true
    - ServerSideApply=true
    # Or every commit would apply the large CRDs again. A wave then waits only for the resources that changed.
    - ApplyOutOfSyncOnly=true
    managedNamespaceMetadata:
      labels:
        pod-security.kubernetes.io/enforce: restricted
