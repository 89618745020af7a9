# Written by `make crds` from the models in operator/stowplan_operator/resources: do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: simulations.stowplan.io
  labels:
    app.kubernetes.io/name: stowplan
    app.kubernetes.io/part-of: stowplan
spec:
  group: stowplan.io
  scope: Cluster
  names:
    kind: Simulation
    listKind: SimulationList
    plural: simulations
    singular: simulation
    shortNames:
    - sim
    categories:
    - stowplan
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: DURATION
      type: string
      jsonPath: .spec.duration
    - name: READY
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: REASON
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
    - name: VERDICT
      type: string
      jsonPath: .status.result.verdict
    - name: AGE
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: RECOMMENDED
      type: string
      jsonPath: .status.result.recommended
      priority: 1
    - name: BACKTEST-ERROR%
      type: integer
      jsonPath: .status.result.backtestErrorPercent
      priority: 1
    - name: BASELINE
      type: string
      jsonPath: .spec.baseline
      priority: 1
    - name: SEEDS
      type: integer
      jsonPath: .spec.seeds
      priority: 1
    schema:
      openAPIV3Schema:
        type: object
        description: 'One cluster in virtual time: what happens to these workloads on these nodes under this demand.'
        required:
        - spec
        properties:
          apiVersion:
            type: string
            description: Version of this kind.
          kind:
            type: string
            description: This kind.
          metadata:
            type: object
          spec:
            description: What is simulated.
            type: object
            required:
            - duration
            properties:
              duration:
                description: How much virtual time passes.
                type: string
                maxLength: 64
                pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
              seed:
                description: 'For everything that is drawn by chance. The same seed gives the same results, byte by byte.
                  Default: 0.'
                type: integer
                minimum: 0
                format: int64
              start:
                description: 'The virtual clock at the start, for CronJobs and times of day. The default is a Monday. Default:
                  2026-01-05T00:00:00Z.'
                type: string
                format: date-time
              settle:
                description: 'Time before the start in which the workloads come up, without demand and without being recorded.
                  Pods get nodes, but no autoscaler rescales a workload or removes a node. 0s: the run begins with their creation.
                  Default: 0s.'
                type: string
                maxLength: 64
                pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
              cluster:
                description: Nodes, and objects that are there. Not needed where all nodes come from pools.
                type: object
                properties:
                  objects:
                    description: 'Kubernetes objects: nodes, namespaces, priority classes and whatever else is there.'
                    type: array
                    items:
                      type: object
                      required:
                      - apiVersion
                      - kind
                      - metadata
                      x-kubernetes-embedded-resource: true
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        apiVersion:
                          type: string
                        kind:
                          type: string
                        metadata:
                          type: object
                    maxItems: 10000
                    x-kubernetes-list-type: atomic
                  files:
                    description: Files, folders and patterns (nodes/*.yaml), relative to this file. Only `stowplan simulate`
                      can read files.
                    type: array
                    items:
                      type: string
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
                  snapshot:
                    description: A dump of a cluster, of `kubectl get nodes,pods,... -A -o json`, relative to this file. Its
                      objects are taken as they are; pods stay on their nodes.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
                  nodeGroups:
                    description: Nodes, by the number.
                    type: array
                    items:
                      description: Nodes that are alike. They are there from the start and stay.
                      type: object
                      required:
                      - name
                      - count
                      - capacity
                      properties:
                        name:
                          description: Name of the group; every node has it as label stowplan.io/node-group.
                          type: string
                          maxLength: 50
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        count:
                          description: Number of nodes.
                          type: integer
                          maximum: 100000
                          minimum: 0
                          format: int32
                        namePrefix:
                          description: 'Nodes are called PREFIX1, PREFIX2, ... Empty: the group''s name and a dash.'
                          type: string
                          maxLength: 200
                        capacity:
                          description: Capacity by resource (status.capacity of each node). Without pods it is 110, kubelet's
                            --max-pods.
                          type: object
                          additionalProperties:
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          maxProperties: 32
                          minProperties: 1
                        reserved:
                          description: What pods cannot have of the capacity.
                          type: object
                          properties:
                            kube:
                              description: 'kubelet''s --kube-reserved, by resource. Default from kubelet v1.37.2: nothing.'
                              type: object
                              additionalProperties:
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              maxProperties: 16
                            system:
                              description: 'kubelet''s --system-reserved, by resource. Default from kubelet v1.37.2: nothing.'
                              type: object
                              additionalProperties:
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              maxProperties: 16
                            evictionHard:
                              description: 'kubelet''s --eviction-hard: amounts or shares by signal. Default from kubelet
                                v1.37.2.'
                              type: object
                              additionalProperties:
                                type: string
                              maxProperties: 16
                        labels:
                          description: Labels of every node, beside those that kubelet sets.
                          type: object
                          additionalProperties:
                            type: string
                          maxProperties: 64
                        taints:
                          description: Taints of every node.
                          type: array
                          items:
                            description: A taint of the nodes of a group.
                            type: object
                            required:
                            - key
                            - effect
                            properties:
                              key:
                                description: Key of the taint.
                                type: string
                                maxLength: 316
                                minLength: 1
                              value:
                                description: Value of the taint.
                                type: string
                                maxLength: 63
                              effect:
                                description: What happens to pods without toleration.
                                type: string
                                enum:
                                - NoSchedule
                                - PreferNoSchedule
                                - NoExecute
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        zones:
                          description: 'Zones (label topology.kubernetes.io/zone) that the nodes are dealt to in turn; none:
                            no such label.'
                          type: array
                          items:
                            type: string
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                        instanceType:
                          description: 'Label node.kubernetes.io/instance-type; empty: no such label.'
                          type: string
                          maxLength: 63
                        price:
                          description: 'Price of each node per hour. Absent: that of its instance type, if there is one; else
                            it costs nothing.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    maxItems: 256
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                  podIPs:
                    description: 'IP addresses there are for pods in all; a pod beyond that waits on its node for one. Absent:
                      no limit.'
                    type: integer
                    minimum: 0
                    format: int64
              instanceTypes:
                description: Kinds of machines that node pools are made of.
                type: array
                items:
                  description: A kind of machine.
                  type: object
                  required:
                  - name
                  properties:
                    name:
                      description: Name; every such node has it as label node.kubernetes.io/instance-type.
                      type: string
                      maxLength: 63
                      minLength: 1
                    capacity:
                      description: Capacity by resource. What is left out comes from dumped nodes of the type, or else from
                        the catalog. Without either, cpu and memory are required and pods is 110, kubelet's --max-pods.
                      type: object
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      maxProperties: 32
                    reserved:
                      description: 'What pods cannot have of the capacity. For resources that it omits: as on dumped nodes
                        or by the catalog.'
                      type: object
                      properties:
                        kube:
                          description: 'kubelet''s --kube-reserved, by resource. Default from kubelet v1.37.2: nothing.'
                          type: object
                          additionalProperties:
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          maxProperties: 16
                        system:
                          description: 'kubelet''s --system-reserved, by resource. Default from kubelet v1.37.2: nothing.'
                          type: object
                          additionalProperties:
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          maxProperties: 16
                        evictionHard:
                          description: 'kubelet''s --eviction-hard: amounts or shares by signal. Default from kubelet v1.37.2.'
                          type: object
                          additionalProperties:
                            type: string
                          maxProperties: 16
                    price:
                      description: 'Price per hour on demand, in the currency of spec.prices. Absent: from the catalog, or
                        else an estimate.'
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                    spotPrice:
                      description: 'Price per hour as a spot instance. Absent: from the price book or catalog; else see provider.spot.discount.'
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                    labels:
                      description: Labels of every such node.
                      type: object
                      additionalProperties:
                        type: string
                      maxProperties: 64
                    architecture:
                      description: 'Label kubernetes.io/arch. Default: amd64.'
                      type: string
                      maxLength: 63
                      minLength: 1
                    os:
                      description: 'Label kubernetes.io/os. Default: linux.'
                      type: string
                      maxLength: 63
                      minLength: 1
                maxItems: 2000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              instanceTypesFile:
                description: 'A catalog of instance types, relative to this file, or a pattern that matches several: CSV,
                  or the JSON of aws, gcloud, az, ec2instances.info or Karpenter''s kwok provider (docs/instance-types.md).'
                type: string
                maxLength: 4096
                x-kubernetes-validations:
                - rule: size(self) == 0
                  message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
              nodePools:
                description: Nodes that come and go, as spec.supply decides.
                type: array
                items:
                  description: Nodes that come and go.
                  type: object
                  required:
                  - name
                  - instanceTypes
                  properties:
                    name:
                      description: Name of the pool; its nodes have it as label stowplan.io/node-pool.
                      type: string
                      maxLength: 50
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    instanceTypes:
                      description: 'Instance types: of spec.instanceTypes, the catalog or dumped nodes, or generic-* for the
                        built-in ones. Patterns (m5.*) are allowed. The Cluster Autoscaler takes one per pool.'
                      type: array
                      items:
                        type: string
                      maxItems: 1000
                      minItems: 1
                      x-kubernetes-list-type: atomic
                    capacityTypes:
                      description: How machines may be bought.
                      type: array
                      items:
                        type: string
                        enum:
                        - on-demand
                        - spot
                      maxItems: 2
                      minItems: 1
                      x-kubernetes-list-type: atomic
                    zones:
                      description: 'Zones that machines are taken from; none: no label of a zone, with Karpenter zone-a.'
                      type: array
                      items:
                        type: string
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                    min:
                      description: 'Fewest nodes. Karpenter knows no minimum: it must be 0 there. Default: 0.'
                      type: integer
                      maximum: 100000
                      minimum: 0
                      format: int32
                    max:
                      description: 'Most nodes. Absent: as many as the limits allow (Cluster Autoscaler: 1000). Karpenter,
                        as upstream, counts nodes between its rounds only, so that one round can go beyond.'
                      type: integer
                      maximum: 100000
                      minimum: 0
                      format: int32
                    initial:
                      description: 'Nodes at the start. Absent: min.'
                      type: integer
                      maximum: 100000
                      minimum: 0
                      format: int32
                    labels:
                      description: Labels of every node.
                      type: object
                      additionalProperties:
                        type: string
                      maxProperties: 64
                    taints:
                      description: Taints of every node.
                      type: array
                      items:
                        description: A taint of the nodes of a group.
                        type: object
                        required:
                        - key
                        - effect
                        properties:
                          key:
                            description: Key of the taint.
                            type: string
                            maxLength: 316
                            minLength: 1
                          value:
                            description: Value of the taint.
                            type: string
                            maxLength: 63
                          effect:
                            description: What happens to pods without toleration.
                            type: string
                            enum:
                            - NoSchedule
                            - PreferNoSchedule
                            - NoExecute
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                    startupTaints:
                      description: Taints that a new node has until it is initialised.
                      type: array
                      items:
                        description: A taint of the nodes of a group.
                        type: object
                        required:
                        - key
                        - effect
                        properties:
                          key:
                            description: Key of the taint.
                            type: string
                            maxLength: 316
                            minLength: 1
                          value:
                            description: Value of the taint.
                            type: string
                            maxLength: 63
                          effect:
                            description: What happens to pods without toleration.
                            type: string
                            enum:
                            - NoSchedule
                            - PreferNoSchedule
                            - NoExecute
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                    weight:
                      description: 'Karpenter tries pools of higher weight first. Default: 0.'
                      type: integer
                      maximum: 100
                      minimum: 0
                      format: int32
                    limits:
                      description: Most that the nodes of the pool may have together (Karpenter's limits).
                      type: object
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      maxProperties: 8
                    disruption:
                      description: When nodes may go.
                      type: object
                      properties:
                        consolidationPolicy:
                          description: Which nodes are consolidated. Default from Karpenter v1.15.0.
                          type: string
                          enum:
                          - WhenEmpty
                          - WhenEmptyOrUnderutilized
                          - Balanced
                        consolidateAfter:
                          description: Time without change of a node's pods before it is looked at, or Never. Default from
                            Karpenter v1.15.0.
                          type: string
                          maxLength: 64
                        budgets:
                          description: How many nodes at once. Default from Karpenter v1.15.0.
                          type: array
                          items:
                            description: How many nodes of a pool may be disrupted at once (Karpenter's spec.disruption.budgets).
                            type: object
                            properties:
                              nodes:
                                description: 'A number or a share of the pool''s nodes. Default: 10%.'
                                type: string
                                maxLength: 10
                                pattern: ^((100|[0-9]{1,2})%|[0-9]+)$
                              reasons:
                                description: 'Reasons that it is about; none: all.'
                                type: array
                                items:
                                  type: string
                                  enum:
                                  - Underutilized
                                  - Empty
                                  - Drifted
                                  - Unhealthy
                                maxItems: 4
                                x-kubernetes-list-type: atomic
                              schedule:
                                description: 'Cron schedule (UTC) of its beginnings; empty: always.'
                                type: string
                                maxLength: 128
                              duration:
                                description: How long after each beginning it holds.
                                type: string
                                maxLength: 64
                                pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            x-kubernetes-validations:
                            - rule: (has(self.schedule) && self.schedule != '') == has(self.duration)
                              message: schedule and duration must be set together
                          maxItems: 50
                          x-kubernetes-list-type: atomic
                        expireAfter:
                          description: Age at which a node is replaced, or Never. Default from Karpenter v1.15.0.
                          type: string
                          maxLength: 64
                        terminationGracePeriod:
                          description: 'How long a node may take to be emptied before its pods are deleted. Absent: for ever.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    priority:
                      description: 'For the priority expander of the Cluster Autoscaler: pools of the highest value first.
                        Default: 0.'
                      type: integer
                      maximum: 1000000
                      minimum: 0
                      format: int32
                    changes:
                      description: Changes of the pool during the run, in the order of their times. Nodes that are no longer
                        what the pool asks for have drifted, and Karpenter replaces them; it must be the one who decides.
                      type: array
                      items:
                        description: What a pool asks for from a moment on; what is left out stays as it was by then.
                        type: object
                        required:
                        - at
                        properties:
                          at:
                            description: When, from the start of the run.
                            type: string
                            maxLength: 64
                            pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                          instanceTypes:
                            description: Other types of machines.
                            type: array
                            items:
                              type: string
                            maxItems: 1000
                            minItems: 1
                            x-kubernetes-list-type: atomic
                          capacityTypes:
                            description: Other terms.
                            type: array
                            items:
                              type: string
                              enum:
                              - on-demand
                              - spot
                            maxItems: 2
                            minItems: 1
                            x-kubernetes-list-type: atomic
                          zones:
                            description: Other zones.
                            type: array
                            items:
                              type: string
                            maxItems: 16
                            minItems: 1
                            x-kubernetes-list-type: atomic
                          labels:
                            description: Labels of every new node, in the place of those before.
                            type: object
                            additionalProperties:
                              type: string
                            maxProperties: 64
                          taints:
                            description: Taints of every new node, in the place of those before.
                            type: array
                            items:
                              description: A taint of the nodes of a group.
                              type: object
                              required:
                              - key
                              - effect
                              properties:
                                key:
                                  description: Key of the taint.
                                  type: string
                                  maxLength: 316
                                  minLength: 1
                                value:
                                  description: Value of the taint.
                                  type: string
                                  maxLength: 63
                                effect:
                                  description: What happens to pods without toleration.
                                  type: string
                                  enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                            maxItems: 32
                            x-kubernetes-list-type: atomic
                          startupTaints:
                            description: Startup taints of every new node, in the place of those before.
                            type: array
                            items:
                              description: A taint of the nodes of a group.
                              type: object
                              required:
                              - key
                              - effect
                              properties:
                                key:
                                  description: Key of the taint.
                                  type: string
                                  maxLength: 316
                                  minLength: 1
                                value:
                                  description: Value of the taint.
                                  type: string
                                  maxLength: 63
                                effect:
                                  description: What happens to pods without toleration.
                                  type: string
                                  enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                            maxItems: 32
                            x-kubernetes-list-type: atomic
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                  x-kubernetes-validations:
                  - rule: '!has(self.max) || self.max >= (has(self.min) ? self.min : 0)'
                    message: max must be at least min
                    fieldPath: .max
                  - rule: '!has(self.initial) || self.initial >= (has(self.min) ? self.min : 0)'
                    message: initial must be at least min
                    fieldPath: .initial
                  - rule: '!has(self.max) || (has(self.initial) ? self.initial : (has(self.min) ? self.min : 0)) <= self.max'
                    message: initial must be at most max
                    fieldPath: .initial
                maxItems: 256
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              supply:
                description: 'The node autoscaler. Absent: Karpenter if there is a NodePool of it among the objects.'
                type: object
                oneOf:
                - required:
                  - clusterAutoscaler
                - required:
                  - karpenter
                - required:
                  - none
                properties:
                  clusterAutoscaler:
                    description: The Cluster Autoscaler.
                    type: object
                    properties:
                      scanInterval:
                        description: Time between two loops (--scan-interval). Default from cluster-autoscaler, main, August
                          2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      expander:
                        description: How one of several pools is chosen (--expander). Default from cluster-autoscaler, main,
                          August 2026.
                        type: array
                        items:
                          type: string
                          enum:
                          - least-waste
                          - random
                          - most-pods
                          - least-nodes
                          - price
                          - priority
                        maxItems: 6
                        minItems: 1
                        x-kubernetes-list-type: atomic
                      balanceSimilarNodeGroups:
                        description: Spread new nodes over pools that are alike (--balance-similar-node-groups). Default from
                          cluster-autoscaler, main, August 2026.
                        type: boolean
                      maxNodesTotal:
                        description: 'Most nodes in all; 0: any (--max-nodes-total). Default from cluster-autoscaler, main,
                          August 2026.'
                        type: integer
                        minimum: 0
                        format: int64
                      newPodScaleUpDelay:
                        description: Pods younger than this are left alone (--new-pod-scale-up-delay). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      maxNodeProvisionTime:
                        description: A node that has not come by then is given up (--max-node-provision-time). Default from
                          cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      initialNodeGroupBackoffDuration:
                        description: First pause of a pool that failed (--initial-node-group-backoff-duration). Default from
                          cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      maxNodeGroupBackoffDuration:
                        description: Longest pause (--max-node-group-backoff-duration). Default from cluster-autoscaler, main,
                          August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      scaleDownEnabled:
                        description: Whether nodes are removed (--scale-down-enabled). Default from cluster-autoscaler, main,
                          August 2026.
                        type: boolean
                      scaleDownDelayAfterAdd:
                        description: No node is removed for so long after one was added (--scale-down-delay-after-add). Default
                          from cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      scaleDownDelayAfterDelete:
                        description: The same after one was removed (--scale-down-delay-after-delete). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      scaleDownDelayTypeLocal:
                        description: Apply these two delays to each pool separately, not to the whole cluster (--scale-down-delay-type-local).
                          Default from cluster-autoscaler, main, August 2026.
                        type: boolean
                      scaleDownUnneededTime:
                        description: How long a node must be unneeded (--scale-down-unneeded-time). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      scaleDownUnreadyTime:
                        description: The same for a node that is not ready (--scale-down-unready-time). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      scaleDownUtilizationThreshold:
                        description: Share of requests up to which a node can be unneeded (--scale-down-utilization-threshold).
                          Default from cluster-autoscaler, main, August 2026.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      maxScaleDownParallelism:
                        description: Nodes that are removed at once (--max-scale-down-parallelism). Default from cluster-autoscaler,
                          main, August 2026.
                        type: integer
                        minimum: 1
                        format: int64
                      maxDrainParallelism:
                        description: Of those, nodes with pods (--max-drain-parallelism). Default from cluster-autoscaler,
                          main, August 2026.
                        type: integer
                        minimum: 1
                        format: int64
                      maxGracefulTermination:
                        description: Longest grace period of an evicted pod (--max-graceful-termination-sec). Default from
                          cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      nodeDeleteDelayAfterTaint:
                        description: From the taint to the removal (--node-delete-delay-after-taint). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      skipNodesWithLocalStorage:
                        description: Keep nodes whose pods have local storage (--skip-nodes-with-local-storage). Default from
                          cluster-autoscaler, main, August 2026.
                        type: boolean
                      skipNodesWithSystemPods:
                        description: Keep nodes with pods of kube-system (--skip-nodes-with-system-pods). Default from cluster-autoscaler,
                          main, August 2026.
                        type: boolean
                      flags:
                        description: 'Other flags by name, without the dashes, such as ignore-daemonsets-utilization: ''true''.'
                        type: object
                        additionalProperties:
                          type: string
                        maxProperties: 100
                      terminationHandler:
                        description: Whether something beside it, such as AWS Node Termination Handler, cordons and drains
                          spot machines at the notice. The Cluster Autoscaler itself does not hear of notices. Default from
                          EKS managed node groups, which do that.
                        type: boolean
                  karpenter:
                    description: Karpenter.
                    type: object
                    properties:
                      batchIdleDuration:
                        description: A batch closes after so long without a new pod (--batch-idle-duration). Default from
                          Karpenter v1.15.0.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      batchMaxDuration:
                        description: Longest time that a batch stays open (--batch-max-duration). Default from Karpenter v1.15.0.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      preferencePolicy:
                        description: Whether preferences of pods count (--preference-policy). Default from Karpenter v1.15.0.
                        type: string
                        enum:
                        - Respect
                        - Ignore
                      spotToSpotConsolidation:
                        description: Feature gate SpotToSpotConsolidation. Default from Karpenter v1.15.0.
                        type: boolean
                  none:
                    description: 'Nobody: pools keep their initial nodes.'
                    type: object
              provider:
                description: Whoever rents out the machines of the pools.
                type: object
                properties:
                  request:
                    description: 'From a request for a machine until it is launched and paid for. Default from EC2 CreateFleet,
                      2022: 2 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  boot:
                    description: From the launch to the Node object.
                    type: object
                    properties:
                      median:
                        description: 'Half of the machines take longer. Default from a Karpenter node on EC2, 2022: registered
                          after 22 s.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      sigma:
                        description: 'Standard deviation of its logarithm: nine of ten below 1.57 times the median. Default:
                          0.35.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      minimum:
                        description: 'Shortest time. Default: 0s.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      maximum:
                        description: Longest time.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  initialization:
                    description: 'From the Node object until the node is Ready and its not-ready taint is gone. Default from
                      the same node: 4 s from registration to Ready.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  shutdown:
                    description: 'From the request to delete a machine until it is gone and no longer paid for. Default: 30s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  failures:
                    description: 'Share of machines that never register. Default: 0.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  minimumBill:
                    description: 'Shortest time that is paid for. Default from Amazon EC2: a minute.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  stockOuts:
                    description: Machines that cannot be had.
                    type: array
                    items:
                      description: Machines that cannot be had for a time. Fields that are left out mean any.
                      type: object
                      required:
                      - at
                      properties:
                        at:
                          description: When, from the start of the run.
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        duration:
                          description: 'How long. Absent: to the end.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        pool:
                          description: Name of a pool.
                          type: string
                          maxLength: 50
                        instanceType:
                          description: A type.
                          type: string
                          maxLength: 63
                        zone:
                          description: A zone.
                          type: string
                          maxLength: 63
                        capacityType:
                          description: on-demand or spot.
                          type: string
                          enum:
                          - on-demand
                          - spot
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                  spot:
                    description: Spot machines.
                    type: object
                    properties:
                      interruptionsPerHour:
                        description: 'Mean number of times per hour that a spot machine is taken back; each has its own draw.
                          Default: 0.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      notice:
                        description: Time between the notice and the end. Default from Amazon EC2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      discount:
                        description: 'Share taken off the on-demand price where no spot price is known. Absent: 0.6, but a
                          pool of spec.nodePools that can buy a type of spec.instanceTypes on demand does not buy it as spot
                          without a spot price.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                  region:
                    description: 'Whose prices to take from a catalog with several regions. Empty: the region of the nodes.'
                    type: string
                    maxLength: 63
              schedulerProfiles:
                description: 'Scheduler profiles. Without any: kube-scheduler''s default profile.'
                type: object
                properties:
                  configuration:
                    description: A KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1).
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  file:
                    description: A file that holds one, relative to this file.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
              workloads:
                description: What runs, autoscalers included.
                type: object
                properties:
                  objects:
                    description: Kubernetes objects.
                    type: array
                    items:
                      type: object
                      required:
                      - apiVersion
                      - kind
                      - metadata
                      x-kubernetes-embedded-resource: true
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        apiVersion:
                          type: string
                        kind:
                          type: string
                        metadata:
                          type: object
                    maxItems: 10000
                    x-kubernetes-list-type: atomic
                  files:
                    description: Files, folders and patterns, relative to this file.
                    type: array
                    items:
                      type: string
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
                  tasks:
                    description: What pods of Jobs and CronJobs among them do. Of others they run for a minute.
                    type: array
                    items:
                      description: What the pods of a Job or CronJob do that no entry of spec.demand makes.
                      type: object
                      required:
                      - target
                      - runTime
                      properties:
                        target:
                          description: The Job or CronJob.
                          type: object
                          required:
                          - name
                          properties:
                            kind:
                              description: 'Kind of the workload. An Argo Rollout runs as the Deployment of its name. Default:
                                Deployment.'
                              type: string
                              enum:
                              - Deployment
                              - StatefulSet
                              - ReplicaSet
                              - ReplicationController
                              - DaemonSet
                              - Job
                              - CronJob
                              - Rollout
                              - ScaledJob
                            namespace:
                              description: 'Namespace of the workload. Default: default.'
                              type: string
                              maxLength: 63
                              minLength: 1
                            name:
                              description: Name of the workload.
                              type: string
                              maxLength: 253
                              minLength: 1
                        runTime:
                          description: How long each pod runs with the cpu it wants, once its containers have started.
                          type: object
                          required:
                          - median
                          properties:
                            median:
                              description: Half of the pods take longer.
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            sigma:
                              description: 'Standard deviation of the logarithm; 0: all take the same time. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            minimum:
                              description: 'None is shorter. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            maximum:
                              description: 'None is longer. Absent: no limit.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        cpu:
                          description: 'Cores that a running pod wants. Absent: what it requests.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        wait:
                          description: 'Share of the run time that uses no cpu; it comes first. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of a running pod. Absent: what it requests.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
              demand:
                description: What is asked of the workloads.
                type: array
                items:
                  description: One source of work. Several may have the same target; they add up.
                  type: object
                  oneOf:
                  - required:
                    - web
                  - required:
                    - worker
                  - required:
                    - jobs
                  - required:
                    - trace
                  - required:
                    - usage
                  required:
                  - name
                  properties:
                    name:
                      description: Name for results and metrics.
                      type: string
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    target:
                      description: The workload whose pods do the work; for web, worker and usage.
                      type: object
                      required:
                      - name
                      properties:
                        kind:
                          description: 'Kind of the workload. An Argo Rollout runs as the Deployment of its name. Default:
                            Deployment.'
                          type: string
                          enum:
                          - Deployment
                          - StatefulSet
                          - ReplicaSet
                          - ReplicationController
                          - DaemonSet
                          - Job
                          - CronJob
                          - Rollout
                          - ScaledJob
                        namespace:
                          description: 'Namespace of the workload. Default: default.'
                          type: string
                          maxLength: 63
                          minLength: 1
                        name:
                          description: Name of the workload.
                          type: string
                          maxLength: 253
                          minLength: 1
                    series:
                      description: 'How much comes: requests, items, Jobs or cores; for all but trace.'
                      type: object
                      oneOf:
                      - required:
                        - constant
                      - required:
                        - steps
                      - required:
                        - ramp
                      - required:
                        - diurnal
                      - required:
                        - csv
                      properties:
                        constant:
                          description: The same all the time.
                          type: object
                          required:
                          - value
                          properties:
                            value:
                              description: The rate.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        steps:
                          description: A value from each moment on.
                          type: object
                          required:
                          - points
                          properties:
                            points:
                              description: Ascending in time.
                              type: array
                              items:
                                description: A value from a moment on.
                                type: object
                                required:
                                - at
                                - value
                                properties:
                                  at:
                                    description: When. Times count from the start of the run.
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                  value:
                                    description: The rate from then on.
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                              maxItems: 100000
                              minItems: 1
                              x-kubernetes-list-type: atomic
                            interpolate:
                              description: 'Go from one value to the next in a straight line instead of at once. Default:
                                false.'
                              type: boolean
                        ramp:
                          description: From one value to another.
                          type: object
                          required:
                          - start
                          - end
                          - over
                          properties:
                            start:
                              description: The rate before.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            end:
                              description: The rate after.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            at:
                              description: 'When it begins to change. Times count from the start of the run. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            over:
                              description: How long it takes.
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        diurnal:
                          description: A day that repeats.
                          type: object
                          required:
                          - low
                          - high
                          properties:
                            low:
                              description: The lowest rate of the day, without noise.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            high:
                              description: The highest rate of the day, without noise.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            peak:
                              description: 'Time of day of the highest rate, by the virtual clock in UTC. Default: 14h.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            period:
                              description: 'How long a day is. Default: 24h.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            noise:
                              description: 'Standard deviation of the noise as a share of the value: each noiseStep has its
                                own factor, never below 0. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            noiseStep:
                              description: 'How long a factor of the noise holds. Default: 1m.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        csv:
                          description: A recorded series from a file.
                          type: object
                          required:
                          - file
                          properties:
                            file:
                              description: The file, relative to this file; plain or gzip.
                              type: string
                              maxLength: 4096
                              minLength: 1
                            valueColumn:
                              description: 'The column of the value; in Prometheus JSON, a label of the series. Empty: value,
                                or the only numeric one.'
                              type: string
                              maxLength: 253
                            decimalMark:
                              description: 'The decimal mark in the file. Needed only if no number shows it, as with 1,234.
                                Default: Auto.'
                              type: string
                              enum:
                              - Auto
                              - Point
                              - Comma
                            percentOf:
                              description: 'Values are percent of this. Absent: they are the rate.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            interpolate:
                              description: 'Go from one value to the next in a straight line instead of holding it. Default:
                                false.'
                              type: boolean
                            begin:
                              description: 'Leave out so much of the beginning. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            length:
                              description: 'Use so much of it. Absent: all.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            stretch:
                              description: 'Play it so many times as slowly. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            repeat:
                              description: 'Start over at the end. Otherwise the last value holds. Default: false.'
                              type: boolean
                            equal:
                              description: 'Of values with the same time the last counts, or their sum. Add also sums series,
                                such as one per pod. Default: Last.'
                              type: string
                              enum:
                              - Last
                              - Add
                            gaps:
                              description: 'What becomes of a hole of more than three usual steps: an error, or the value
                                before it. Default: Refuse.'
                              type: string
                              enum:
                              - Refuse
                              - Hold
                            bin:
                              description: 'Rows that are requests are counted in bins of this length. Default: 1s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            contextCost:
                              description: 'What a context token counts for; with both costs 0, requests are counted. Default:
                                0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            generatedCost:
                              description: 'What a generated token counts for. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        per:
                          description: 'Time that the values are counts of: 1s for requests per second. Default: 1s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        scale:
                          description: 'Multiplies all values. Default: 1.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        spikes:
                          description: Times with more than that.
                          type: array
                          items:
                            description: For a while, more than the series says.
                            type: object
                            required:
                            - at
                            - duration
                            - height
                            properties:
                              at:
                                description: When it begins. Times count from the start of the run.
                                type: string
                                maxLength: 64
                                pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                              duration:
                                description: How long it lasts, rise and fall included.
                                type: string
                                maxLength: 64
                                pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                              rise:
                                description: 'How long it takes to rise, and to fall again. Default: 0s.'
                                type: string
                                maxLength: 64
                                pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                              height:
                                description: How much it adds, in the unit of the series.
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 256
                          x-kubernetes-list-type: atomic
                      x-kubernetes-validations:
                      - rule: '!has(self.csv)'
                        message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
                        fieldPath: .csv
                    web:
                      description: Requests that somebody waits for.
                      type: object
                      required:
                      - cpuPerRequest
                      properties:
                        idleCPU:
                          description: 'Cores that a pod uses without work. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of a pod without work. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryGrowthPerHour:
                          description: 'By how much it grows: a leak, a cache. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        startup:
                          description: What it uses while it starts.
                          type: object
                          properties:
                            cpu:
                              description: 'Cores. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            memory:
                              description: 'Bytes beyond `memory`. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        warmup:
                          description: What its work costs more at first.
                          type: object
                          properties:
                            duration:
                              description: 'For how long after readiness; the factor falls to 1 in a straight line. Default:
                                0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            factor:
                              description: 'So many times as much at first, at least 1. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        downstreams:
                          description: Names of spec.downstreams that the work needs.
                          type: array
                          items:
                            type: string
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                        container:
                          description: 'The main container: it uses all that `sidecars` do not, within its own limits. Empty:
                            the one in the annotation kubectl.kubernetes.io/default-container, or the first that is not a
                            service mesh proxy.'
                          type: string
                          maxLength: 63
                        sidecars:
                          description: What other containers use.
                          type: array
                          items:
                            description: What another container of the pod uses. These figures are parts of the pod's, not
                              additions to them.
                            type: object
                            required:
                            - name
                            properties:
                              name:
                                description: The container.
                                type: string
                                maxLength: 63
                                minLength: 1
                              share:
                                description: 'Its share of the CPU that the load costs. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              idleCPU:
                                description: 'Its part of the pod''s idleCPU, in cores. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              memory:
                                description: 'Its part of the pod''s memory. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        cpuPerRequest:
                          description: 'Core seconds of a request: "12m" is 12 ms of one core.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        waitPerRequest:
                          description: 'Time of a request that is no cpu: it waits for others. Default: 0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        memoryPerRequest:
                          description: 'Bytes of each request under way. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        threads:
                          description: 'Requests that a pod has in hand at once. Absent: any number.'
                          type: integer
                          minimum: 1
                          format: int64
                        waiting:
                          description: 'Requests that may wait for a pod; more are dropped. Absent: as many as the timeout
                            lets.'
                          type: integer
                          minimum: 0
                          format: int64
                        timeout:
                          description: A request that would wait longer is dropped. Default from proxy_read_timeout of nginx
                            and ingress-nginx.
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    worker:
                      description: Items from a queue.
                      type: object
                      properties:
                        idleCPU:
                          description: 'Cores that a pod uses without work. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of a pod without work. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryGrowthPerHour:
                          description: 'By how much it grows: a leak, a cache. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        startup:
                          description: What it uses while it starts.
                          type: object
                          properties:
                            cpu:
                              description: 'Cores. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            memory:
                              description: 'Bytes beyond `memory`. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        warmup:
                          description: What its work costs more at first.
                          type: object
                          properties:
                            duration:
                              description: 'For how long after readiness; the factor falls to 1 in a straight line. Default:
                                0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            factor:
                              description: 'So many times as much at first, at least 1. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        downstreams:
                          description: Names of spec.downstreams that the work needs.
                          type: array
                          items:
                            type: string
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                        container:
                          description: 'The main container: it uses all that `sidecars` do not, within its own limits. Empty:
                            the one in the annotation kubectl.kubernetes.io/default-container, or the first that is not a
                            service mesh proxy.'
                          type: string
                          maxLength: 63
                        sidecars:
                          description: What other containers use.
                          type: array
                          items:
                            description: What another container of the pod uses. These figures are parts of the pod's, not
                              additions to them.
                            type: object
                            required:
                            - name
                            properties:
                              name:
                                description: The container.
                                type: string
                                maxLength: 63
                                minLength: 1
                              share:
                                description: 'Its share of the CPU that the load costs. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              idleCPU:
                                description: 'Its part of the pod''s idleCPU, in cores. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              memory:
                                description: 'Its part of the pod''s memory. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        cpuPerMessage:
                          description: 'Core seconds of a message: "1500m" is one and a half seconds of one core. Default:
                            0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        waitPerMessage:
                          description: 'Time of a message that is no cpu. It must take some time in all. Default: 0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        memoryPerMessage:
                          description: 'Bytes of each message in hand. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        concurrency:
                          description: 'Messages that a pod works on at once. Default: 1.'
                          type: integer
                          minimum: 1
                          format: int64
                        initialBacklog:
                          description: 'Messages that wait at the start. Default: 0.'
                          type: integer
                          minimum: 0
                          format: int64
                    jobs:
                      description: Jobs that are made.
                      type: object
                      required:
                      - template
                      - runTime
                      properties:
                        template:
                          description: 'The Job: metadata and spec as in jobTemplate of a CronJob (batch/v1).'
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        namespace:
                          description: 'Namespace of the Jobs. Default: default.'
                          type: string
                          maxLength: 63
                          minLength: 1
                        arrivals:
                          description: 'Poisson: independent of each other. Even: at equal distances where the rate is constant.
                            Default: Poisson.'
                          type: string
                          enum:
                          - Poisson
                          - Even
                        runTime:
                          description: How long each pod runs with the cpu it wants, once its containers have started.
                          type: object
                          required:
                          - median
                          properties:
                            median:
                              description: Half of the pods take longer.
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            sigma:
                              description: 'Standard deviation of the logarithm; 0: all take the same time. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            minimum:
                              description: 'None is shorter. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            maximum:
                              description: 'None is longer. Absent: no limit.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        cpu:
                          description: 'Cores that a running pod wants. Absent: what it requests.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        wait:
                          description: 'Share of the run time that uses no cpu; it comes first. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of a running pod. Absent: what it requests.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    trace:
                      description: Objects of a recording.
                      type: object
                      required:
                      - file
                      properties:
                        file:
                          description: The trace, relative to this file.
                          type: string
                          maxLength: 4096
                          minLength: 1
                        begin:
                          description: 'When the first event happens. Times count from the start of the run. Default: 0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        stretch:
                          description: 'Make the distances of the events so many times as long. Default: 1.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    usage:
                      description: CPU and memory as they were recorded.
                      type: object
                      properties:
                        idleCPU:
                          description: 'Cores that a pod uses without work. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of a pod without work. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryGrowthPerHour:
                          description: 'By how much it grows: a leak, a cache. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        startup:
                          description: What it uses while it starts.
                          type: object
                          properties:
                            cpu:
                              description: 'Cores. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            memory:
                              description: 'Bytes beyond `memory`. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        warmup:
                          description: What its work costs more at first.
                          type: object
                          properties:
                            duration:
                              description: 'For how long after readiness; the factor falls to 1 in a straight line. Default:
                                0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            factor:
                              description: 'So many times as much at first, at least 1. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        downstreams:
                          description: Names of spec.downstreams that the work needs.
                          type: array
                          items:
                            type: string
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                        container:
                          description: 'The main container: it uses all that `sidecars` do not, within its own limits. Empty:
                            the one in the annotation kubectl.kubernetes.io/default-container, or the first that is not a
                            service mesh proxy.'
                          type: string
                          maxLength: 63
                        sidecars:
                          description: What other containers use.
                          type: array
                          items:
                            description: What another container of the pod uses. These figures are parts of the pod's, not
                              additions to them.
                            type: object
                            required:
                            - name
                            properties:
                              name:
                                description: The container.
                                type: string
                                maxLength: 63
                                minLength: 1
                              share:
                                description: 'Its share of the CPU that the load costs. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              idleCPU:
                                description: 'Its part of the pod''s idleCPU, in cores. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              memory:
                                description: 'Its part of the pod''s memory. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        memorySeries:
                          description: Working set of one pod over time, in bytes, in the place of `memory`. Sidecars keep
                            theirs.
                          type: object
                          oneOf:
                          - required:
                            - constant
                          - required:
                            - steps
                          - required:
                            - ramp
                          - required:
                            - diurnal
                          - required:
                            - csv
                          properties:
                            constant:
                              description: The same all the time.
                              type: object
                              required:
                              - value
                              properties:
                                value:
                                  description: The rate.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                            steps:
                              description: A value from each moment on.
                              type: object
                              required:
                              - points
                              properties:
                                points:
                                  description: Ascending in time.
                                  type: array
                                  items:
                                    description: A value from a moment on.
                                    type: object
                                    required:
                                    - at
                                    - value
                                    properties:
                                      at:
                                        description: When. Times count from the start of the run.
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                      value:
                                        description: The rate from then on.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                  maxItems: 100000
                                  minItems: 1
                                  x-kubernetes-list-type: atomic
                                interpolate:
                                  description: 'Go from one value to the next in a straight line instead of at once. Default:
                                    false.'
                                  type: boolean
                            ramp:
                              description: From one value to another.
                              type: object
                              required:
                              - start
                              - end
                              - over
                              properties:
                                start:
                                  description: The rate before.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                end:
                                  description: The rate after.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                at:
                                  description: 'When it begins to change. Times count from the start of the run. Default:
                                    0s.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                over:
                                  description: How long it takes.
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            diurnal:
                              description: A day that repeats.
                              type: object
                              required:
                              - low
                              - high
                              properties:
                                low:
                                  description: The lowest rate of the day, without noise.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                high:
                                  description: The highest rate of the day, without noise.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                peak:
                                  description: 'Time of day of the highest rate, by the virtual clock in UTC. Default: 14h.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                period:
                                  description: 'How long a day is. Default: 24h.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                noise:
                                  description: 'Standard deviation of the noise as a share of the value: each noiseStep has
                                    its own factor, never below 0. Default: 0.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                noiseStep:
                                  description: 'How long a factor of the noise holds. Default: 1m.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            csv:
                              description: A recorded series from a file.
                              type: object
                              required:
                              - file
                              properties:
                                file:
                                  description: The file, relative to this file; plain or gzip.
                                  type: string
                                  maxLength: 4096
                                  minLength: 1
                                valueColumn:
                                  description: 'The column of the value; in Prometheus JSON, a label of the series. Empty:
                                    value, or the only numeric one.'
                                  type: string
                                  maxLength: 253
                                decimalMark:
                                  description: 'The decimal mark in the file. Needed only if no number shows it, as with 1,234.
                                    Default: Auto.'
                                  type: string
                                  enum:
                                  - Auto
                                  - Point
                                  - Comma
                                percentOf:
                                  description: 'Values are percent of this. Absent: they are the rate.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                interpolate:
                                  description: 'Go from one value to the next in a straight line instead of holding it. Default:
                                    false.'
                                  type: boolean
                                begin:
                                  description: 'Leave out so much of the beginning. Default: 0s.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                length:
                                  description: 'Use so much of it. Absent: all.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                stretch:
                                  description: 'Play it so many times as slowly. Default: 1.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                repeat:
                                  description: 'Start over at the end. Otherwise the last value holds. Default: false.'
                                  type: boolean
                                equal:
                                  description: 'Of values with the same time the last counts, or their sum. Add also sums
                                    series, such as one per pod. Default: Last.'
                                  type: string
                                  enum:
                                  - Last
                                  - Add
                                gaps:
                                  description: 'What becomes of a hole of more than three usual steps: an error, or the value
                                    before it. Default: Refuse.'
                                  type: string
                                  enum:
                                  - Refuse
                                  - Hold
                                bin:
                                  description: 'Rows that are requests are counted in bins of this length. Default: 1s.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                contextCost:
                                  description: 'What a context token counts for; with both costs 0, requests are counted.
                                    Default: 0.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                generatedCost:
                                  description: 'What a generated token counts for. Default: 0.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                            per:
                              description: 'Time that the values are counts of: 1s for requests per second. Default: 1s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                            scale:
                              description: 'Multiplies all values. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            spikes:
                              description: Times with more than that.
                              type: array
                              items:
                                description: For a while, more than the series says.
                                type: object
                                required:
                                - at
                                - duration
                                - height
                                properties:
                                  at:
                                    description: When it begins. Times count from the start of the run.
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                  duration:
                                    description: How long it lasts, rise and fall included.
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                  rise:
                                    description: 'How long it takes to rise, and to fall again. Default: 0s.'
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                  height:
                                    description: How much it adds, in the unit of the series.
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                              maxItems: 256
                              x-kubernetes-list-type: atomic
                        peakMemory:
                          description: 'Largest working set of the main container in any one pod. Only `stowplan tune` reads
                            it, as a floor. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        throttled:
                          description: 'Its pods were throttled, so true demand was higher. `stowplan tune` leaves such a
                            workload alone. Default: false.'
                          type: boolean
                        metrics:
                          description: What the target's autoscaler reads, in the place of spec.metrics.sources.
                          type: array
                          items:
                            description: A custom or external metric as it was recorded. It does not react to the replicas.
                            type: object
                            required:
                            - name
                            - series
                            properties:
                              name:
                                description: Name of the metric as the target's HPA gives it; for a trigger of KEDA, as in
                                  s0-kafka-orders.
                                type: string
                                maxLength: 253
                                minLength: 1
                              series:
                                description: Its total for the workload; a Pods metric is divided among the ready pods.
                                type: object
                                oneOf:
                                - required:
                                  - constant
                                - required:
                                  - steps
                                - required:
                                  - ramp
                                - required:
                                  - diurnal
                                - required:
                                  - csv
                                properties:
                                  constant:
                                    description: The same all the time.
                                    type: object
                                    required:
                                    - value
                                    properties:
                                      value:
                                        description: The rate.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                  steps:
                                    description: A value from each moment on.
                                    type: object
                                    required:
                                    - points
                                    properties:
                                      points:
                                        description: Ascending in time.
                                        type: array
                                        items:
                                          description: A value from a moment on.
                                          type: object
                                          required:
                                          - at
                                          - value
                                          properties:
                                            at:
                                              description: When. Times count from the start of the run.
                                              type: string
                                              maxLength: 64
                                              pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                            value:
                                              description: The rate from then on.
                                              anyOf:
                                              - type: integer
                                              - type: string
                                              pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                              x-kubernetes-int-or-string: true
                                              maxLength: 64
                                        maxItems: 100000
                                        minItems: 1
                                        x-kubernetes-list-type: atomic
                                      interpolate:
                                        description: 'Go from one value to the next in a straight line instead of at once.
                                          Default: false.'
                                        type: boolean
                                  ramp:
                                    description: From one value to another.
                                    type: object
                                    required:
                                    - start
                                    - end
                                    - over
                                    properties:
                                      start:
                                        description: The rate before.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      end:
                                        description: The rate after.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      at:
                                        description: 'When it begins to change. Times count from the start of the run. Default:
                                          0s.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                      over:
                                        description: How long it takes.
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                  diurnal:
                                    description: A day that repeats.
                                    type: object
                                    required:
                                    - low
                                    - high
                                    properties:
                                      low:
                                        description: The lowest rate of the day, without noise.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      high:
                                        description: The highest rate of the day, without noise.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      peak:
                                        description: 'Time of day of the highest rate, by the virtual clock in UTC. Default:
                                          14h.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                      period:
                                        description: 'How long a day is. Default: 24h.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                      noise:
                                        description: 'Standard deviation of the noise as a share of the value: each noiseStep
                                          has its own factor, never below 0. Default: 0.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      noiseStep:
                                        description: 'How long a factor of the noise holds. Default: 1m.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                  csv:
                                    description: A recorded series from a file.
                                    type: object
                                    required:
                                    - file
                                    properties:
                                      file:
                                        description: The file, relative to this file; plain or gzip.
                                        type: string
                                        maxLength: 4096
                                        minLength: 1
                                      valueColumn:
                                        description: 'The column of the value; in Prometheus JSON, a label of the series.
                                          Empty: value, or the only numeric one.'
                                        type: string
                                        maxLength: 253
                                      decimalMark:
                                        description: 'The decimal mark in the file. Needed only if no number shows it, as
                                          with 1,234. Default: Auto.'
                                        type: string
                                        enum:
                                        - Auto
                                        - Point
                                        - Comma
                                      percentOf:
                                        description: 'Values are percent of this. Absent: they are the rate.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      interpolate:
                                        description: 'Go from one value to the next in a straight line instead of holding
                                          it. Default: false.'
                                        type: boolean
                                      begin:
                                        description: 'Leave out so much of the beginning. Default: 0s.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                      length:
                                        description: 'Use so much of it. Absent: all.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                      stretch:
                                        description: 'Play it so many times as slowly. Default: 1.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      repeat:
                                        description: 'Start over at the end. Otherwise the last value holds. Default: false.'
                                        type: boolean
                                      equal:
                                        description: 'Of values with the same time the last counts, or their sum. Add also
                                          sums series, such as one per pod. Default: Last.'
                                        type: string
                                        enum:
                                        - Last
                                        - Add
                                      gaps:
                                        description: 'What becomes of a hole of more than three usual steps: an error, or
                                          the value before it. Default: Refuse.'
                                        type: string
                                        enum:
                                        - Refuse
                                        - Hold
                                      bin:
                                        description: 'Rows that are requests are counted in bins of this length. Default:
                                          1s.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                      contextCost:
                                        description: 'What a context token counts for; with both costs 0, requests are counted.
                                          Default: 0.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      generatedCost:
                                        description: 'What a generated token counts for. Default: 0.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                  per:
                                    description: 'Time that the values are counts of: 1s for requests per second. Default:
                                      1s.'
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                  scale:
                                    description: 'Multiplies all values. Default: 1.'
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                                  spikes:
                                    description: Times with more than that.
                                    type: array
                                    items:
                                      description: For a while, more than the series says.
                                      type: object
                                      required:
                                      - at
                                      - duration
                                      - height
                                      properties:
                                        at:
                                          description: When it begins. Times count from the start of the run.
                                          type: string
                                          maxLength: 64
                                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                        duration:
                                          description: How long it lasts, rise and fall included.
                                          type: string
                                          maxLength: 64
                                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                        rise:
                                          description: 'How long it takes to rise, and to fall again. Default: 0s.'
                                          type: string
                                          maxLength: 64
                                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                                        height:
                                          description: How much it adds, in the unit of the series.
                                          anyOf:
                                          - type: integer
                                          - type: string
                                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                                          x-kubernetes-int-or-string: true
                                          maxLength: 64
                                    maxItems: 256
                                    x-kubernetes-list-type: atomic
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                  x-kubernetes-validations:
                  - rule: '!has(self.trace)'
                    message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
                    fieldPath: .trace
                maxItems: 10000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              downstreams:
                description: What caps the workloads from behind.
                type: array
                items:
                  description: Something behind the pods that caps what they can do, however many there are.
                  type: object
                  oneOf:
                  - required:
                    - connections
                  - required:
                    - quota
                  - required:
                    - partitions
                  required:
                  - name
                  properties:
                    name:
                      description: Name that demand refers to.
                      type: string
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    connections:
                      description: Connections of a database.
                      type: object
                      required:
                      - pool
                      - perPod
                      - held
                      properties:
                        pool:
                          description: Connections that are granted.
                          type: integer
                          minimum: 1
                          format: int64
                        perPod:
                          description: Connections that a pod opens and keeps.
                          type: integer
                          minimum: 1
                          format: int64
                        held:
                          description: Time for which a request holds a connection.
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    quota:
                      description: Calls per time.
                      type: object
                      required:
                      - limit
                      properties:
                        limit:
                          description: Calls.
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        per:
                          description: 'In this time. Default: 1s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        calls:
                          description: 'Calls that one request needs. Default: 1.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    partitions:
                      description: Partitions of a topic.
                      type: object
                      required:
                      - count
                      properties:
                        count:
                          description: Number of partitions.
                          type: integer
                          minimum: 1
                          format: int64
                maxItems: 256
                x-kubernetes-list-type: atomic
              metrics:
                description: The way of the metrics.
                type: object
                properties:
                  housekeeping:
                    description: Measuring on the node.
                    type: object
                    properties:
                      interval:
                        description: Time between two measurements of a container. Default from kubelet v1.37.2, defaultHousekeepingInterval.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      jitter:
                        description: 'A wait is between interval and (1 + jitter) times interval; 0: a fixed rhythm. Default
                          from cAdvisor.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                  server:
                    description: metrics-server.
                    type: object
                    properties:
                      resolution:
                        description: Time between two scrapes (--metric-resolution), at least 10s. Default from the manifests
                          of metrics-server v0.9.0 (the flag's own is 60s).
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      requestTimeout:
                        description: Time a kubelet has to answer (--kubelet-request-timeout). Default from metrics-server
                          v0.9.0.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      phase:
                        description: 'When the first scrape begins. Absent: drawn from the seed, since it hangs on when metrics-server
                          started.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      chance:
                        description: Scrapes of single nodes that fail, rounds that are published late.
                        type: object
                        properties:
                          missing:
                            description: 'Share of scrapes that fail. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          late:
                            description: 'Share of the others whose samples arrive late. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          lateBy:
                            description: 'How late. Default: 0s.'
                            type: string
                            maxLength: 64
                            pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  prometheus:
                    description: Prometheus.
                    type: object
                    properties:
                      scrapeInterval:
                        description: Time between two scrapes of a target. Default from Prometheus' global.scrape_interval.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      lookback:
                        description: A sample that is older counts as missing. Default from Prometheus' --query.lookback-delta.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      chance:
                        description: Scrapes of single targets that fail or are late.
                        type: object
                        properties:
                          missing:
                            description: 'Share of scrapes that fail. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          late:
                            description: 'Share of the others whose samples arrive late. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          lateBy:
                            description: 'How late. Default: 0s.'
                            type: string
                            maxLength: 64
                            pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  adapter:
                    description: prometheus-adapter.
                    type: object
                    properties:
                      relistInterval:
                        description: 'Time between two looks for new series: a new one stays unseen until then. Default from
                          prometheus-adapter''s --metrics-relist-interval.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      maxAge:
                        description: 'How old a series'' newest sample may be for a relist to find it. Absent: the relist
                          interval, as with --metrics-max-age.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  sources:
                    description: Custom and external metrics.
                    type: array
                    items:
                      description: A metric that HPAs and KEDA can ask for, and what it measures.
                      type: object
                      required:
                      - name
                      - type
                      - demand
                      - value
                      properties:
                        type:
                          description: Which kind of metric it is offered as.
                          type: string
                          enum:
                          - Pods
                          - Object
                          - External
                        name:
                          description: 'Name of the metric, as HPAs give it. For a trigger of KEDA: its name, or that of its
                            external metric (s0-kafka-orders; s0-TYPE for scalers that are not modelled one by one).'
                          type: string
                          maxLength: 253
                          minLength: 1
                        demand:
                          description: Name of the entry in spec.demand that is measured.
                          type: string
                          maxLength: 63
                          minLength: 1
                        value:
                          description: 'What is measured: requests or messages per second, mean latency in seconds, requests
                            under way, messages waiting, age of the oldest message in seconds. Pods metrics are per pod.'
                          type: string
                          enum:
                          - Rate
                          - Latency
                          - InFlight
                          - QueueLength
                          - QueueAge
                        window:
                          description: 'Window of rates. Absent: a minute, or two scrape intervals if that is longer: a rate
                            needs two samples.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        labels:
                          description: Labels of the series, for metric selectors.
                          type: object
                          additionalProperties:
                            type: string
                          maxProperties: 16
                        object:
                          description: 'Object metrics: Kind/name that the metric describes, as in Ingress/shop.'
                          type: string
                          maxLength: 317
                        whenStale:
                          description: 'What becomes of a value that gets old. Lookback: it is gone after Prometheus'' lookback.
                            Error: gone after freshFor. Keep: it stays, as what was pushed to a Pushgateway does. Default:
                            Lookback.'
                          type: string
                          enum:
                          - Lookback
                          - Error
                          - Keep
                        freshFor:
                          description: 'For whenStale Error: the greatest age of a sample. Default: 5m.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  outages:
                    description: Times in which an API fails.
                    type: array
                    items:
                      description: A time in which a metrics API fails.
                      type: object
                      required:
                      - at
                      - duration
                      - api
                      - effect
                      properties:
                        at:
                          description: When it begins, from the start of the run.
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        duration:
                          description: How long it lasts.
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        api:
                          description: 'Resource: that of metrics-server. Custom: custom and external metrics of the adapter.'
                          type: string
                          enum:
                          - Resource
                          - Custom
                        effect:
                          description: 'Error: it answers with an error. Empty: with nothing. Pods: without the pods below.'
                          type: string
                          enum:
                          - Error
                          - Empty
                          - Pods
                        pods:
                          description: namespace/name of pods, for effect Pods.
                          type: array
                          items:
                            type: string
                          maxItems: 1000
                          x-kubernetes-list-type: atomic
                    maxItems: 256
                    x-kubernetes-list-type: atomic
              kubelet:
                description: How pods start.
                type: object
                properties:
                  images:
                    description: Sizes of images. A node keeps what it has pulled.
                    type: array
                    items:
                      description: The size of an image.
                      type: object
                      required:
                      - name
                      - size
                      properties:
                        name:
                          description: Name as in containers[].image.
                          type: string
                          maxLength: 512
                          minLength: 1
                        size:
                          description: Bytes that are pulled.
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        missing:
                          description: 'It cannot be pulled: it does not exist, or nobody may read it. Default: false.'
                          type: boolean
                    maxItems: 10000
                    x-kubernetes-list-type: atomic
                  defaultImageSize:
                    description: 'Size of images that are not listed; 0: they are on every node already. Default: 0.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  pullRate:
                    description: 'Bytes per second of one pull, unpacking included. Default from measured pulls: 736 MB in
                      97 to 185 s, 1.13 GB in 29 to 41 s.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  pullSigma:
                    description: Standard deviation of the logarithm of a pull's time. Default from the spread of the same
                      pulls.
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  serializeImagePulls:
                    description: A node pulls one image at a time (serializeImagePulls). Default from kubelet v1.37.2.
                    type: boolean
                  maxParallelImagePulls:
                    description: 'Images that a node pulls at once where they are not serialized (maxParallelImagePulls);
                      0: any number. Default from kubelet v1.37.2.'
                    type: integer
                    minimum: 0
                    format: int64
                  registryPullQPS:
                    description: 'Pulls per second that a node begins (registryPullQPS); 0: any number. Default from kubelet
                      v1.37.2.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  registryBurst:
                    description: Pulls that it may begin at once (registryBurst). Default from kubelet v1.37.2.
                    type: integer
                    minimum: 1
                    format: int64
                  sandboxMin:
                    description: 'Shortest time for a pod''s sandbox and network. Default from reported start-ups: 0.5 to
                      2 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  sandboxMax:
                    description: Longest time; in between all are equally likely. Default from the same.
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  containerStart:
                    description: 'From the image being there until the container runs. Default: 0s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  plegRelist:
                    description: Time between two looks at the containers. Default from kubelet v1.37.2.
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  startups:
                    description: Applications that take time to start. All others answer at once.
                    type: array
                    items:
                      description: How long the application in a workload's pods takes to start and to stop.
                      type: object
                      required:
                      - target
                      - median
                      properties:
                        target:
                          description: The workload.
                          type: object
                          required:
                          - name
                          properties:
                            kind:
                              description: 'Kind of the workload. An Argo Rollout runs as the Deployment of its name. Default:
                                Deployment.'
                              type: string
                              enum:
                              - Deployment
                              - StatefulSet
                              - ReplicaSet
                              - ReplicationController
                              - DaemonSet
                              - Job
                              - CronJob
                              - Rollout
                              - ScaledJob
                            namespace:
                              description: 'Namespace of the workload. Default: default.'
                              type: string
                              maxLength: 63
                              minLength: 1
                            name:
                              description: Name of the workload.
                              type: string
                              maxLength: 253
                              minLength: 1
                        median:
                          description: From the start of the container until it answers; half of the pods take longer.
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                        sigma:
                          description: 'Standard deviation of its logarithm; 0: always the same. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        stop:
                          description: 'From SIGTERM until it has ended; cut off by the grace period. Default: 0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
              volumes:
                description: 'Persistent volumes: how long they take, and how many a node can attach.'
                type: object
                properties:
                  provision:
                    description: 'Time to create a volume. Default from the EBS CSI driver''s measurements: median 1.5 s,
                      p99 4 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  attach:
                    description: 'Time to attach a volume to a node. Default from the EBS CSI driver''s measurements: mostly
                      1 to 4 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  detach:
                    description: Time to detach it. Default from the same.
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  sigma:
                    description: 'Standard deviation of the logarithm of these times; 0: always the same. Default from the
                      same.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  attachLimit:
                    description: 'Volumes of one driver that a node can attach, where no CSINode of its instance type or pool
                      is given. Unset: 25 for EBS and for an assumed class, 127 for GCE Persistent Disk, 16 for Azure Disk,
                      no limit for others. Default from kubernetes.io, Node-specific Volume Limits.'
                    type: integer
                    maximum: 100000
                    minimum: 1
                    format: int32
              controllers:
                description: Settings of the controllers.
                type: object
                properties:
                  clientQPS:
                    description: Requests per second of each controller's client (--kube-api-qps). Default from kube-controller-manager
                      v1.37.2.
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  clientBurst:
                    description: Requests at once (--kube-api-burst). Default from kube-controller-manager v1.37.2.
                    type: integer
                    minimum: 1
                    format: int64
                  watchLatency:
                    description: 'Time from a write until those who watch see it. Default: 0s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  hpa:
                    description: The HPA controller.
                    type: object
                    properties:
                      syncPeriod:
                        description: Time between two looks at an HPA (--horizontal-pod-autoscaler-sync-period). Default from
                          kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      tolerance:
                        description: Share of the target within which nothing is done (--horizontal-pod-autoscaler-tolerance).
                          Default from kube-controller-manager v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      initialReadinessDelay:
                        description: Time in which a change of readiness is the first (--horizontal-pod-autoscaler-initial-readiness-delay).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      cpuInitializationPeriod:
                        description: Time after its start in which a pod's cpu may be left out (--horizontal-pod-autoscaler-cpu-initialization-period).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      downscaleStabilization:
                        description: How far back a higher recommendation prevents scaling down (--horizontal-pod-autoscaler-downscale-stabilization).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      concurrentSyncs:
                        description: Workers (--concurrent-horizontal-pod-autoscaler-syncs). Default from kube-controller-manager
                          v1.37.2.
                        type: integer
                        minimum: 1
                        format: int64
                  nodeLifecycle:
                    description: Lost nodes.
                    type: object
                    properties:
                      monitorPeriod:
                        description: Time between two looks at the nodes (--node-monitor-period). Default from kube-controller-manager
                          v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      monitorGracePeriod:
                        description: Silence after which a node is unreachable (--node-monitor-grace-period). Default from
                          kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      startupGracePeriod:
                        description: The same for a node that has never reported (--node-startup-grace-period). Default from
                          kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      evictionRate:
                        description: Nodes per second whose pods are evicted (--node-eviction-rate). Default from kube-controller-manager
                          v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      secondaryEvictionRate:
                        description: The same in an unhealthy zone (--secondary-node-eviction-rate). Default from kube-controller-manager
                          v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      unhealthyZoneThreshold:
                        description: Share of nodes that are not ready which makes a zone unhealthy (--unhealthy-zone-threshold).
                          Default from kube-controller-manager v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      largeClusterThreshold:
                        description: Nodes up to which an unhealthy zone evicts nothing (--large-cluster-size-threshold).
                          Default from kube-controller-manager v1.37.2.
                        type: integer
                        minimum: 0
                        format: int64
                  podGarbage:
                    description: Pods of nodes that are gone, and finished pods.
                    type: object
                    properties:
                      quarantine:
                        description: Time that a node must be gone before its pods are removed. Default from kube-controller-manager
                          v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      terminatedPodThreshold:
                        description: Finished pods that are kept (--terminated-pod-gc-threshold). Default from kube-controller-manager
                          v1.37.2.
                        type: integer
                        minimum: 0
                        format: int64
                  scheduler:
                    description: The scheduler's pace.
                    type: object
                    properties:
                      attempt:
                        description: Virtual time of one attempt. Default from kube-scheduler v1.37.2, which places about
                          900 pods a second of one core.
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                      extenderCall:
                        description: 'Virtual time of one call to an extender. A call that is longer than its httpTimeout
                          fails. Default: 5ms.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
              faults:
                description: What goes wrong.
                type: array
                items:
                  description: Something that happens to nodes. With `duration` it is undone at the end.
                  type: object
                  oneOf:
                  - required:
                    - nodeLost
                  - required:
                    - zoneLost
                  - required:
                    - cordon
                  required:
                  - at
                  properties:
                    at:
                      description: When, from the start of the run.
                      type: string
                      maxLength: 64
                      pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    duration:
                      description: 'How long. Absent: to the end of the run.'
                      type: string
                      maxLength: 64
                      pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    nodeLost:
                      description: 'Nodes fall silent: their kubelets report no more, their pods answer no more.'
                      type: object
                      properties:
                        names:
                          description: Names of nodes.
                          type: array
                          items:
                            type: string
                          maxItems: 1000
                          x-kubernetes-list-type: atomic
                        nodeGroup:
                          description: A node group.
                          type: string
                          maxLength: 50
                        nodePool:
                          description: 'A node pool: those of its nodes that are alive at that moment.'
                          type: string
                          maxLength: 50
                        count:
                          description: 'How many of the group or pool, the first by number. Default: 1.'
                          type: integer
                          minimum: 1
                          format: int64
                    zoneLost:
                      description: All nodes of a zone fall silent, and no machine of a pool comes up there.
                      type: object
                      required:
                      - zone
                      properties:
                        zone:
                          description: The zone.
                          type: string
                          maxLength: 63
                          minLength: 1
                    cordon:
                      description: Nodes become unschedulable; with `duration` they are uncordoned at the end.
                      type: object
                      properties:
                        names:
                          description: Names of nodes.
                          type: array
                          items:
                            type: string
                          maxItems: 1000
                          x-kubernetes-list-type: atomic
                        nodeGroup:
                          description: A node group.
                          type: string
                          maxLength: 50
                        nodePool:
                          description: 'A node pool: those of its nodes that are alive at that moment.'
                          type: string
                          maxLength: 50
                        count:
                          description: 'How many of the group or pool, the first by number. Default: 1.'
                          type: integer
                          minimum: 1
                          format: int64
                maxItems: 1000
                x-kubernetes-list-type: atomic
              slo:
                description: What must hold.
                type: array
                items:
                  description: A service level objective. The result says how often, and for how long, it was missed.
                  type: object
                  required:
                  - name
                  properties:
                    name:
                      description: Name for results.
                      type: string
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    demand:
                      description: Entry of spec.demand that latency and queueAge are about.
                      type: string
                      maxLength: 63
                    target:
                      description: 'Workload that pending is about. Absent: all pods.'
                      type: object
                      required:
                      - name
                      properties:
                        kind:
                          description: 'Kind of the workload. An Argo Rollout runs as the Deployment of its name. Default:
                            Deployment.'
                          type: string
                          enum:
                          - Deployment
                          - StatefulSet
                          - ReplicaSet
                          - ReplicationController
                          - DaemonSet
                          - Job
                          - CronJob
                          - Rollout
                          - ScaledJob
                        namespace:
                          description: 'Namespace of the workload. Default: default.'
                          type: string
                          maxLength: 63
                          minLength: 1
                        name:
                          description: Name of the workload.
                          type: string
                          maxLength: 253
                          minLength: 1
                    latency:
                      description: Requests must be answered within this.
                      type: string
                      maxLength: 64
                      pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    queueAge:
                      description: No item may wait longer.
                      type: string
                      maxLength: 64
                      pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    pending:
                      description: Pods must be ready within this from their creation.
                      type: string
                      maxLength: 64
                      pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                    share:
                      description: 'Share of requests, of time or of pods for which it must hold. Default: 0.99.'
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                maxItems: 1000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              prices:
                description: Prices of nodes.
                type: object
                properties:
                  file:
                    description: 'A price book (CSV), relative to this file; its prices replace those of instance types: docs/compare.md.'
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource has no files beside it: give the content, or use stowplan simulate -f'
                  currency:
                    description: 'Currency of all prices. Empty: that of the price book, or else USD.'
                    type: string
                    maxLength: 8
                  decimalMark:
                    description: 'The decimal mark in the price book. Needed only if no number shows it, as with 1,234. Default:
                      Auto.'
                    type: string
                    enum:
                    - Auto
                    - Point
                    - Comma
              candidates:
                description: What `stowplan compare` compares; nothing else looks at them.
                type: array
                items:
                  description: One of the things that are compared; without any change it is the simulation as it stands.
                  type: object
                  required:
                  - name
                  properties:
                    description:
                      description: One line for readers.
                      type: string
                      maxLength: 1024
                    name:
                      description: Name for results and folders.
                      type: string
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    spec:
                      description: 'What is different in spec: a JSON merge patch, in which null removes. Lists of things
                        with names (nodePools, demand, slo, ...) merge by name, also written as a mapping from names.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    patches:
                      description: Changes of Kubernetes objects, such as HorizontalPodAutoscalers.
                      type: array
                      items:
                        description: A change of one Kubernetes object.
                        type: object
                        required:
                        - target
                        - patch
                        properties:
                          target:
                            description: The object.
                            type: object
                            required:
                            - kind
                            - name
                            properties:
                              kind:
                                description: Kind of the object.
                                type: string
                                maxLength: 63
                                minLength: 1
                              namespace:
                                description: 'Namespace; empty: default, or none for kinds without namespace.'
                                type: string
                                maxLength: 63
                              name:
                                description: Name of the object.
                                type: string
                                maxLength: 253
                                minLength: 1
                          patch:
                            description: 'A merge patch as in `spec` of a candidate: containers and ports merge by name.'
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                      maxItems: 1000
                      x-kubernetes-list-type: atomic
                    requests:
                      description: Other requests of workloads.
                      type: array
                      items:
                        description: Other requests of a workload's containers.
                        type: object
                        required:
                        - target
                        properties:
                          target:
                            description: The workload.
                            type: object
                            required:
                            - name
                            properties:
                              kind:
                                description: 'Kind of the workload. An Argo Rollout runs as the Deployment of its name. Default:
                                  Deployment.'
                                type: string
                                enum:
                                - Deployment
                                - StatefulSet
                                - ReplicaSet
                                - ReplicationController
                                - DaemonSet
                                - Job
                                - CronJob
                                - Rollout
                                - ScaledJob
                              namespace:
                                description: 'Namespace of the workload. Default: default.'
                                type: string
                                maxLength: 63
                                minLength: 1
                              name:
                                description: Name of the workload.
                                type: string
                                maxLength: 253
                                minLength: 1
                          container:
                            description: 'Name of the container. Empty: all of them, init containers left out.'
                            type: string
                            maxLength: 63
                          cpu:
                            description: 'Request of cpu. Absent: as it is.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          memory:
                            description: 'Request of memory. Absent: as it is.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                      maxItems: 1000
                      x-kubernetes-list-type: atomic
                    objects:
                      description: 'Objects as for kubectl apply: each replaces the one of its kind and name, or is added.'
                      type: array
                      items:
                        type: object
                        required:
                        - apiVersion
                        - kind
                        - metadata
                        x-kubernetes-embedded-resource: true
                        x-kubernetes-preserve-unknown-fields: true
                        properties:
                          apiVersion:
                            type: string
                          kind:
                            type: string
                          metadata:
                            type: object
                      maxItems: 10000
                      x-kubernetes-list-type: atomic
                    files:
                      description: Files, directories and patterns with such objects, relative to this file.
                      type: array
                      items:
                        type: string
                      maxItems: 256
                      x-kubernetes-list-type: atomic
                    schedulerName:
                      description: Points the workloads at this scheduler profile, except DaemonSets and kube-system.
                      type: string
                      maxLength: 253
                    schedulerFor:
                      description: Limits schedulerName to these namespaces, or workloads as namespace/name.
                      type: array
                      items:
                        type: string
                      maxItems: 1000
                      x-kubernetes-list-type: atomic
                maxItems: 100
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              baseline:
                description: 'Candidate that the others are compared with. Empty: the first one.'
                type: string
                maxLength: 63
              seeds:
                description: 'Runs of each candidate, with spec.seed, spec.seed + 1 and so on. Default: 5.'
                type: integer
                maximum: 1000
                minimum: 1
                format: int32
              goals:
                description: 'What candidates are judged by, the most important first. None: cost, waiting, and what guards
                  against harm (docs/compare.md).'
                type: array
                items:
                  description: What counts. The first goal is the most important one.
                  type: object
                  required:
                  - metric
                  properties:
                    metric:
                      description: 'The metric, as in cost, downtime, slo.NAME, waiting.p95, or waiting.p95.NAMESPACE/NAME
                        for one workload: docs/compare.md.'
                      type: string
                      maxLength: 400
                    limit:
                      description: 'The budget: a duration (60s) for times, a share (0.99 or 99%) for shares, else a number.'
                      anyOf:
                      - type: integer
                      - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                    tolerance:
                      description: 'Up to this, a difference is none: a share of the baseline (1%; for slo.NAME, of what it
                        missed), or an amount as for limit. Default: 1%.'
                      anyOf:
                      - type: integer
                      - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                maxItems: 50
                x-kubernetes-list-type: atomic
              recording:
                description: What the real cluster did in this time, for the backtest.
                type: object
                properties:
                  file:
                    description: 'A CSV file, relative to this file: seconds since the start, then any of nodes, cost (per
                      hour) and one column of replicas per workload, named as in Deployment shop/web. A row holds until the
                      next; the last ends it. Empty: there is no backtest.'
                    type: string
                    maxLength: 4096
                  warnings:
                    description: Where the history cannot be trusted. Every result repeats them.
                    type: array
                    items:
                      type: string
                    maxItems: 256
                    x-kubernetes-list-type: atomic
              sampling:
                description: Rows of the results.
                type: object
                properties:
                  period:
                    description: 'Time between two rows. Default: 15s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
              bounds:
                description: Where a run that never settles is stopped.
                type: object
                properties:
                  eventsPerInstant:
                    description: 'Things that may happen within one millisecond of virtual time. Default: 20000000.'
                    type: integer
                    maximum: 1000000000000
                    minimum: 1
                    format: int64
                  pods:
                    description: 'Pods that may exist at once. Default: 1000000.'
                    type: integer
                    maximum: 10000000
                    minimum: 1
                    format: int32
              run:
                description: 'Has the operator run it, once for each generation; {} takes the defaults. Absent: the operator
                  only checks it. The command line ignores it (docs/gate.md).'
                type: object
                properties:
                  executor:
                    description: 'Child: a process in the operator''s pod. Job: a pod of its own. Dask: the cluster at daskAddress.
                      Default: Child.'
                    type: string
                    enum:
                    - Child
                    - Job
                    - Dask
                  daskAddress:
                    description: 'For Dask: one of the addresses that the operator was given with --simulation-dask.'
                    type: string
                    maxLength: 512
                  timeout:
                    description: 'Wall-clock limit. Absent: the operator''s --simulation-max-time, which is also the maximum.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(h|ms|us|µs|μs|ns|m|s))+)$
                  memory:
                    description: 'Memory limit, at least 256Mi. Absent: 1Gi, or the operator''s maximum if that is less.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)(([KMGTPE]i)|[numkMGTPE]|([eE][+-]?[0-9]+))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  live:
                    description: 'Run on this cluster and its history. Absent: on the objects in spec.'
                    type: object
                    properties:
                      prometheusURL:
                        description: 'One of the URLs that the operator was given with --simulation-prometheus. Empty: the
                          first of them.'
                        type: string
                        maxLength: 2048
                      clusterLabels:
                        description: Selects this cluster's series in a store that several clusters share.
                        type: object
                        additionalProperties:
                          type: string
                        maxProperties: 16
              ttlSecondsAfterFinished:
                description: 'The operator deletes it so long after its run, unless a gate names it. Absent: never.'
                type: integer
                maximum: 2147483647
                minimum: 0
                format: int32
            x-kubernetes-validations:
            - rule: '!has(self.baseline) || self.baseline == '''' || (has(self.candidates) && self.candidates.exists(c, c.name
                == self.baseline))'
              message: baseline must be the name of a candidate
              fieldPath: .baseline
            - rule: (has(self.cluster.objects) && size(self.cluster.objects) > 0) || (has(self.cluster.nodeGroups) && size(self.cluster.nodeGroups)
                > 0) || (has(self.nodePools) && size(self.nodePools) > 0) || (has(self.run) && has(self.run.live))
              message: 'has no nodes: give nodeGroups, or Nodes as objects; or spec.nodePools'
              fieldPath: .cluster
          status:
            description: Whether it is valid, and how its run went.
            type: object
            properties:
              observedGeneration:
                description: The metadata.generation that this status is about.
                type: integer
                minimum: 0
                format: int64
              conditions:
                description: 'Accepted; Ready: it runs, or ran; Succeeded, with spec.run.'
                type: array
                items:
                  description: One thing that is so, is not so, or is not known (metav1.Condition).
                  type: object
                  required:
                  - type
                  - status
                  - reason
                  - lastTransitionTime
                  properties:
                    type:
                      description: What it is about.
                      type: string
                      maxLength: 316
                      minLength: 1
                    status:
                      description: Whether it is so.
                      type: string
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    reason:
                      description: Why, as a word for programs.
                      type: string
                      maxLength: 1024
                      minLength: 1
                    message:
                      description: Why, for readers.
                      type: string
                      maxLength: 32768
                    observedGeneration:
                      description: The metadata.generation that it is about.
                      type: integer
                      minimum: 0
                      format: int64
                    lastTransitionTime:
                      description: When `status` changed last.
                      type: string
                      format: date-time
                maxItems: 16
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
              result:
                description: The run of this generation. Absent without spec.run.
                type: object
                required:
                - reason
                properties:
                  reason:
                    description: Queued, Running, Completed, or why it could not run.
                    type: string
                    maxLength: 64
                  message:
                    description: The verdict in words, or what went wrong.
                    type: string
                    maxLength: 4096
                  verdict:
                    description: Passed, Failed, or NoLimits for a Simulation whose goals have none.
                    type: string
                    maxLength: 64
                  recommended:
                    description: The candidate that the comparison recommends.
                    type: string
                    maxLength: 63
                  backtestErrorPercent:
                    description: 'Largest error of the backtest''s totals (replica-hours, node-hours, cost). Absent: no backtest.'
                    type: integer
                    minimum: 0
                    format: int64
                  report:
                    description: Path of the HTML report on the operator's HTTP port.
                    type: string
                    maxLength: 256
                  warnings:
                    description: The first warnings; the report has all of them.
                    type: array
                    items:
                      type: string
                      maxLength: 4096
                    maxItems: 10
                    x-kubernetes-list-type: atomic
                  startTime:
                    description: When the run started.
                    type: string
                    format: date-time
                  completionTime:
                    description: When it ended.
                    type: string
                    format: date-time
