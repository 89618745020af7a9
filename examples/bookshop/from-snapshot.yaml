# After `stowplan snapshot cluster.json.gz`: the cluster as it is, and with a default profile that packs pods.
apiVersion: stowplan.io/v1alpha1
kind: Simulation
metadata: {name: from-snapshot}
spec:
  duration: 30m
  seeds: 1
  cluster: {snapshot: cluster.json.gz}
  candidates:
  - name: current
  - name: packed
    spec:
      schedulerProfiles:
        configuration:
          apiVersion: kubescheduler.config.k8s.io/v1
          kind: KubeSchedulerConfiguration
          profiles:
          - pluginConfig:
            - name: NodeResourcesFit
              args:
                scoringStrategy: {type: MostAllocated}
