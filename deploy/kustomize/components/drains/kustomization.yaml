# Lets NodePools cordon and drain nodes. Mode Kwok needs it, and so does Scale with Cluster API.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- rbac.yaml
