# Optional, for Kubernetes 1.36 or newer: kubectl apply -k deploy/kustomize/namespace-profiles
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- policy.yaml
labels:
- pairs:
    app.kubernetes.io/part-of: stowplan
