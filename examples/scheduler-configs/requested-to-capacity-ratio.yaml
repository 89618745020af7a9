# Fills nodes up to a point: the score follows a curve over the utilization that the pod would bring about.
# Here it climbs to 80 % and falls from there, so that some room is left on every node in use.
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
- schedulerName: default-scheduler
  plugins:
    multiPoint:
      enabled:
      - name: NodeResourcesFit
        weight: 5
  pluginConfig:
  - name: NodeResourcesFit
    args:
      apiVersion: kubescheduler.config.k8s.io/v1
      kind: NodeResourcesFitArgs
      scoringStrategy:
        type: RequestedToCapacityRatio
        resources:
        - {name: cpu, weight: 1}
        - {name: memory, weight: 1}
        # GPUs are dear: a node's GPUs should be used up before the next node's are touched.
        - {name: nvidia.com/gpu, weight: 3}
        requestedToCapacityRatio:
          shape: # utilization in percent, score from 0 to 10; straight lines between the points
          - {utilization: 0, score: 0}
          - {utilization: 80, score: 10}
          - {utilization: 100, score: 5}
