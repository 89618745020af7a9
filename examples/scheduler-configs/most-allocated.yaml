# Fills nodes up before it opens new ones ("bin packing"), so that whole nodes stay free and can be taken away.
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
- schedulerName: default-scheduler
  plugins:
    # Scores are added up, each times its weight. With the default weight of 1 the wish to fill nodes is outvoted by the
    # wishes to spread (InterPodAffinity and PodTopologySpread have 2 each): the type alone changes little.
    multiPoint:
      enabled:
      - name: NodeResourcesFit
        weight: 10
    score:
      disabled:
      # Prefers nodes whose cpu and memory are used in equal parts: mostly the empty ones.
      - name: NodeResourcesBalancedAllocation
  pluginConfig:
  - name: NodeResourcesFit
    args:
      apiVersion: kubescheduler.config.k8s.io/v1
      kind: NodeResourcesFitArgs
      scoringStrategy:
        # The fuller the node, the higher its score.
        type: MostAllocated
        resources:
        - {name: cpu, weight: 1}
        - {name: memory, weight: 1}
