# The nightly review. Apply it after an installation with the component live-simulations and a Prometheus.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- simulation.yaml
