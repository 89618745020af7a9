apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata:
  name: gpu-sharing
spec:
  duration: 5m
  cluster:
    files: [cluster.yaml]
  schedulerProfiles:
    file: scheduler.yaml
  controllers:
    scheduler:
      extenderCall: 20ms
