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
    - name: STATE
      type: string
      jsonPath: .status.summary.state
    - name: OUTCOME
      type: string
      jsonPath: .status.summary.headline
    - name: SAVES/MONTH
      type: string
      jsonPath: .status.summary.saving
    - name: FINDINGS
      type: integer
      jsonPath: .status.summary.findingCount
    - name: AGE
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: LAST-RESULT
      type: date
      jsonPath: .status.lastResult.completionTime
    - name: ANSWER
      type: string
      jsonPath: .status.summary.message
    - name: HARMLESS
      type: string
      jsonPath: .status.conditions[?(@.type=="Harmless")].status
      priority: 1
    - name: VERDICT
      type: string
      jsonPath: .status.summary.verdict
      priority: 1
    - name: DRILLS
      type: string
      jsonPath: .status.summary.drillSummary
      priority: 1
    - name: PROGRESS
      type: string
      jsonPath: .status.result.progress
      priority: 1
    - name: READY
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      priority: 1
    - name: DURATION
      type: string
      jsonPath: .spec.duration
      priority: 1
    - name: RECOMMENDED
      type: string
      jsonPath: .status.summary.recommended
      priority: 1
    - name: BACKTEST-ERROR%
      type: integer
      jsonPath: .status.summary.backtestErrorPercent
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
            properties:
              duration:
                description: Length of the run in simulated time. With run.live, the default is 24h.
                type: string
                maxLength: 64
                pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
              seed:
                description: 'Random seed. The same seed gives byte-identical results. Default: 0.'
                type: integer
                minimum: 0
                format: int64
              start:
                description: 'Simulated time at the start, for CronJobs and times of day. The default is a Monday. Default:
                  2026-01-05T00:00:00Z.'
                type: string
                format: date-time
              settle:
                description: 'Warm-up period before the start, in which workloads come up without demand and nothing is recorded.
                  Pods get nodes, but no autoscaler rescales a workload or removes a node. 0s: the run begins with their creation.
                  Default: 0s.'
                type: string
                maxLength: 64
                pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
              kubernetesVersion:
                description: 'The Kubernetes release whose scheduler, HPA and controllers are simulated, in quotes, such as
                  "1.38". `stowplan plan` and run.live take it from the cluster. Absent: 1.37.'
                type: string
                maxLength: 63
                pattern: ^v?1\.([1-9][0-9]{1,2})([.+-][-+.0-9A-Za-z]*)?$
              cluster:
                description: Nodes and other objects that exist at the start. Optional if all nodes come from pools.
                type: object
                properties:
                  objects:
                    description: Kubernetes objects that exist at the start, such as Nodes, Namespaces and PriorityClasses.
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
                    description: Files, directories and glob patterns (nodes/*.yaml), relative to this file. Only the command
                      line can read files.
                    type: array
                    items:
                      type: string
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate
                        -f'
                  snapshot:
                    description: The output of `stowplan snapshot` or `kubectl get -A -o json`, relative to this file. Its
                      objects are used unchanged; pods stay on their nodes.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate
                        -f'
                  nodeGroups:
                    description: Fixed-size groups of identical nodes.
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
                          description: 'Nodes are named PREFIX1, PREFIX2, ... Empty: the group''s name and a dash.'
                          type: string
                          maxLength: 200
                        capacity:
                          description: Capacity by resource (status.capacity of each node). pods defaults to 110, kubelet's
                            --max-pods.
                          type: object
                          additionalProperties:
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          maxProperties: 32
                          minProperties: 1
                        reserved:
                          description: Capacity that is not allocatable to pods.
                          type: object
                          properties:
                            kube:
                              description: 'kubelet''s --kube-reserved, by resource. Default from kubelet v1.37.2: nothing.'
                              type: object
                              additionalProperties:
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                          description: Labels of every node, in addition to those that kubelet sets.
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
                                description: Effect on pods that do not tolerate the taint.
                                type: string
                                enum:
                                - NoSchedule
                                - PreferNoSchedule
                                - NoExecute
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        zones:
                          description: 'Zones (label topology.kubernetes.io/zone), assigned to the nodes round-robin. Empty:
                            no zone label.'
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
                          description: 'Hourly price of each node. Absent: the price of its instance type, or 0 if it has
                            none.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    maxItems: 256
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                  podIPs:
                    description: 'Total number of pod IP addresses. When they run out, a new pod waits on its node for one.
                      Absent: no limit.'
                    type: integer
                    minimum: 0
                    format: int64
              instanceTypes:
                description: Instance types that node pools can use.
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
                      description: Capacity by resource. Omitted resources come from existing nodes of the type, or else from
                        the catalog. Without either, cpu and memory are required and pods is 110, kubelet's --max-pods.
                      type: object
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      maxProperties: 32
                    reserved:
                      description: Capacity that is not allocatable to pods. Omitted resources come from existing nodes or
                        the catalog.
                      type: object
                      properties:
                        kube:
                          description: 'kubelet''s --kube-reserved, by resource. Default from kubelet v1.37.2: nothing.'
                          type: object
                          additionalProperties:
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                      pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                    spotPrice:
                      description: 'Price per hour as a spot instance. Absent: from the price book or catalog; else see provider.spot.discount.'
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                  or the JSON of aws, gcloud, az, ec2instances.info or Karpenter''s kwok provider.'
                type: string
                maxLength: 4096
                x-kubernetes-validations:
                - rule: size(self) == 0
                  message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate -f'
              nodePools:
                description: Autoscaled node pools, managed by the node autoscaler in spec.supply.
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
                      description: 'Instance types: of spec.instanceTypes, the catalog or existing nodes, or generic-* for
                        the built-in ones. Patterns (m5.*) are allowed. The Cluster Autoscaler takes one per pool.'
                      type: array
                      items:
                        type: string
                      maxItems: 1000
                      minItems: 1
                      x-kubernetes-list-type: atomic
                    capacityTypes:
                      description: Allowed capacity types.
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
                      description: 'Zones to launch instances in. Empty: no zone label, or zone-a with Karpenter.'
                      type: array
                      items:
                        type: string
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                    min:
                      description: 'Minimum number of nodes. Must be 0 with Karpenter, which has no minimum. Default: 0.'
                      type: integer
                      maximum: 100000
                      minimum: 0
                      format: int32
                    max:
                      description: 'Maximum number of nodes. Absent: as many as the limits allow (Cluster Autoscaler: 1000).
                        As upstream, Karpenter checks it only between provisioning rounds, so one round can exceed it.'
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
                            description: Effect on pods that do not tolerate the taint.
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
                            description: Effect on pods that do not tolerate the taint.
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
                      description: Maximum total resources of the pool's nodes (Karpenter's limits).
                      type: object
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      maxProperties: 8
                    disruption:
                      description: When nodes may be consolidated or replaced.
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
                          description: How long a node's pods must be unchanged before it can be consolidated, or Never. Default
                            from Karpenter v1.15.0.
                          type: string
                          maxLength: 64
                        budgets:
                          description: Limits on how many nodes are disrupted at once. Default from Karpenter v1.15.0.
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
                                description: 'Disruption reasons that the budget applies to. Empty: all.'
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
                                description: 'Cron schedule (UTC) on which the budget becomes active. Empty: always active.'
                                type: string
                                maxLength: 128
                              duration:
                                description: How long the budget stays active each time.
                                type: string
                                maxLength: 64
                                pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                          description: 'How long a node may drain before its pods are deleted. Absent: no limit.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    priority:
                      description: 'For the priority expander of the Cluster Autoscaler: pools of the highest value first.
                        Default: 0.'
                      type: integer
                      maximum: 1000000
                      minimum: 0
                      format: int32
                    autoscaling:
                      description: 'Makes the Cluster Autoscaler run the pool as the operator runs a NodePool: with this timing,
                        and with the consolidation policy and budgets of `disruption`.'
                      type: object
                      properties:
                        scaleDownUnneededTime:
                          description: 'How long a node must be unneeded before it is removed. Default: 10m.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        scaleDownDelayAfterAdd:
                          description: 'No node is removed for this long after the pool grew. Default: 10m.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        scaleDownUtilizationThreshold:
                          description: 'A node can be unneeded while its pods request at most this share of it. Default: 0.5.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        maxNodeProvisionTime:
                          description: 'Start-up timeout: a node that has not come by then is given up, and the pool backs
                            off. Default: 15m.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        skipNodesWithLocalStorage:
                          description: 'Keep this pool''s nodes whose pods have a hostPath, or an emptyDir on disk. With false,
                            that data is lost. Default: true.'
                          type: boolean
                    changes:
                      description: Changes to the pool during the run, in time order. Nodes that no longer match the pool
                        have drifted and are replaced. Requires Karpenter.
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
                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                          instanceTypes:
                            description: Replaces the pool's instance types.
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
                            description: Replaces the labels of new nodes.
                            type: object
                            additionalProperties:
                              type: string
                            maxProperties: 64
                          taints:
                            description: Replaces the taints of new nodes.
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
                                  description: Effect on pods that do not tolerate the taint.
                                  type: string
                                  enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                            maxItems: 32
                            x-kubernetes-list-type: atomic
                          startupTaints:
                            description: Replaces the startup taints of new nodes.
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
                                  description: Effect on pods that do not tolerate the taint.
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
              groupEdits:
                description: Changes to the snapshot's node groups and Cluster Autoscaler, as `stowplan plan --set` writes
                  them.
                type: object
                properties:
                  groups:
                    description: By the name that results give the group.
                    type: object
                    additionalProperties:
                      description: New settings of one node group. Those that are left out stay as they are.
                      type: object
                      properties:
                        min:
                          description: Minimum number of nodes. Missing nodes are added at the start.
                          type: integer
                          maximum: 100000
                          minimum: 0
                          format: int32
                        max:
                          description: Maximum number of nodes. Surplus nodes are drained, so 0 removes the group.
                          type: integer
                          maximum: 100000
                          minimum: 0
                          format: int32
                        instanceType:
                          description: Instance type. Nodes of other types are replaced.
                          type: string
                          maxLength: 63
                        capacityType:
                          description: on-demand or spot. Other nodes are replaced.
                          type: string
                          enum:
                          - on-demand
                          - spot
                        kubelet:
                          description: The kubelet's reserves and pod limit. All nodes are replaced.
                          type: object
                          properties:
                            maxPods:
                              description: Most pods on a node.
                              type: integer
                              maximum: 100000
                              minimum: 1
                              format: int32
                            podsPerCore:
                              description: Most pods for each core, if that is less.
                              type: integer
                              maximum: 100000
                              minimum: 1
                              format: int32
                            kubeReserved:
                              description: Reserved for Kubernetes daemons, by resource.
                              type: object
                              additionalProperties:
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              maxProperties: 16
                            systemReserved:
                              description: Reserved for the operating system, by resource.
                              type: object
                              additionalProperties:
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              maxProperties: 16
                            evictionHard:
                              description: 'Eviction thresholds: amounts or shares by signal.'
                              type: object
                              additionalProperties:
                                type: string
                              maxProperties: 16
                        add:
                          description: 'Adds the group to the cluster. It then needs instanceType and max. Default: false.'
                          type: boolean
                        zones:
                          description: 'Zones of an added group. Empty: those of the other groups.'
                          type: array
                          items:
                            type: string
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                        labels:
                          description: Labels of an added group's nodes, beside the provider's.
                          type: object
                          additionalProperties:
                            type: string
                          maxProperties: 64
                        taints:
                          description: Taints of an added group's nodes.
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
                                description: Effect on pods that do not tolerate the taint.
                                type: string
                                enum:
                                - NoSchedule
                                - PreferNoSchedule
                                - NoExecute
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                    maxProperties: 1000
                  flags:
                    description: Flags of the Cluster Autoscaler, without their dashes.
                    type: object
                    additionalProperties:
                      type: string
                    maxProperties: 100
              supply:
                description: 'The node autoscaler. Absent: Karpenter if the objects include a Karpenter NodePool.'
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
                        description: Time between scans (--scan-interval). Default from cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                        description: Balance new nodes across similar pools (--balance-similar-node-groups). Default from
                          cluster-autoscaler, main, August 2026.
                        type: boolean
                      maxNodesTotal:
                        description: 'Maximum total number of nodes; 0: no limit (--max-nodes-total). Default from cluster-autoscaler,
                          main, August 2026.'
                        type: integer
                        minimum: 0
                        format: int64
                      newPodScaleUpDelay:
                        description: Pods younger than this do not trigger a scale-up (--new-pod-scale-up-delay). Default
                          from cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      maxNodeProvisionTime:
                        description: How long to wait for a node to be provisioned (--max-node-provision-time). Default from
                          cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      initialNodeGroupBackoffDuration:
                        description: Initial backoff of a pool after a failed scale-up (--initial-node-group-backoff-duration).
                          Default from cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      maxNodeGroupBackoffDuration:
                        description: Maximum backoff (--max-node-group-backoff-duration). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      scaleDownEnabled:
                        description: Whether nodes are removed (--scale-down-enabled). Default from cluster-autoscaler, main,
                          August 2026.
                        type: boolean
                      scaleDownDelayAfterAdd:
                        description: How long scale-down pauses after a scale-up (--scale-down-delay-after-add). Default from
                          cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      scaleDownDelayAfterDelete:
                        description: How long scale-down pauses after a node is deleted (--scale-down-delay-after-delete).
                          Default from cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      scaleDownDelayTypeLocal:
                        description: Apply these two delays to each pool separately, not to the whole cluster (--scale-down-delay-type-local).
                          Default from cluster-autoscaler, main, August 2026.
                        type: boolean
                      scaleDownUnneededTime:
                        description: How long a node must be unneeded (--scale-down-unneeded-time). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      scaleDownUnreadyTime:
                        description: How long a NotReady node must be unneeded (--scale-down-unready-time). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      scaleDownUtilizationThreshold:
                        description: Utilization (requests over allocatable) up to which a node can be scaled down (--scale-down-utilization-threshold).
                          Default from cluster-autoscaler, main, August 2026.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      maxScaleDownParallelism:
                        description: Maximum nodes removed in parallel (--max-scale-down-parallelism). Default from cluster-autoscaler,
                          main, August 2026.
                        type: integer
                        minimum: 1
                        format: int64
                      maxDrainParallelism:
                        description: Maximum nodes drained in parallel (--max-drain-parallelism). Default from cluster-autoscaler,
                          main, August 2026.
                        type: integer
                        minimum: 1
                        format: int64
                      maxGracefulTermination:
                        description: Longest grace period of an evicted pod (--max-graceful-termination-sec). Default from
                          cluster-autoscaler, main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      nodeDeleteDelayAfterTaint:
                        description: From the taint to the removal (--node-delete-delay-after-taint). Default from cluster-autoscaler,
                          main, August 2026.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                        description: Whether another component, such as AWS Node Termination Handler, cordons and drains spot
                          instances on an interruption notice. The Cluster Autoscaler itself does not handle notices. Default
                          from EKS managed node groups, which do that.
                        type: boolean
                  karpenter:
                    description: Karpenter.
                    type: object
                    properties:
                      batchIdleDuration:
                        description: A batch closes after this long without a new pod (--batch-idle-duration). Default from
                          Karpenter v1.15.0.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      batchMaxDuration:
                        description: Longest time that a batch stays open (--batch-max-duration). Default from Karpenter v1.15.0.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      preferencePolicy:
                        description: Whether pod scheduling preferences are respected (--preference-policy). Default from
                          Karpenter v1.15.0.
                        type: string
                        enum:
                        - Respect
                        - Ignore
                      minValuesPolicy:
                        description: Whether a node is launched if minValues cannot be met (--min-values-policy). Default
                          from Karpenter v1.15.0.
                        type: string
                        enum:
                        - Strict
                        - BestEffort
                      spotToSpotConsolidation:
                        description: Feature gate SpotToSpotConsolidation. Default from Karpenter v1.15.0.
                        type: boolean
                  none:
                    description: 'No node autoscaler: pools keep their initial nodes.'
                    type: object
              provider:
                description: 'The cloud provider: launch times, billing, spot interruptions and capacity shortages.'
                type: object
                properties:
                  request:
                    description: 'Time from requesting an instance until it is launched and billing starts. Default from EC2
                      CreateFleet, 2022: 2 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  boot:
                    description: From the launch to the Node object.
                    type: object
                    properties:
                      median:
                        description: 'Median time. Default from a Karpenter node on EC2, 2022: registered after 22 s.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      sigma:
                        description: 'Standard deviation of its logarithm. With the default, 90% are below 1.57 times the
                          median. Default: 0.35.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      minimum:
                        description: 'Shortest time. Default: 0s.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      maximum:
                        description: Longest time.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  initialization:
                    description: 'From the Node object until the node is Ready and its not-ready taint is gone. Default from
                      the same node: 4 s from registration to Ready.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  shutdown:
                    description: 'Time from the request to terminate an instance until it is gone and billing stops. Default:
                      30s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  failures:
                    description: 'Share of instances that never register as nodes. Default: 0.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  minimumBill:
                    description: 'Minimum billed time per instance. Default from Amazon EC2: a minute.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  stockOuts:
                    description: Periods in which the provider has insufficient capacity.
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
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        duration:
                          description: 'How long. Absent: to the end.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                    description: Spot instances.
                    type: object
                    properties:
                      interruptionsPerHour:
                        description: 'Mean interruptions per hour of a spot instance, drawn independently for each instance.
                          Default: 0.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      notice:
                        description: Time from the interruption notice to termination. Default from Amazon EC2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      discount:
                        description: 'Share taken off the on-demand price where no spot price is known. Absent: 0.6, but a
                          pool of spec.nodePools that can buy a type of spec.instanceTypes on demand does not buy it as spot
                          without a spot price.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                  region:
                    description: 'Region whose prices are used if the catalog has several. Empty: the region of the nodes.'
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
                    description: Path of a KubeSchedulerConfiguration, relative to this file.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate
                        -f'
                  routes:
                    description: The schedulerName of new pods in a namespace, by the value of its label stowplan.io/profile.
                      The snapshot's Active SchedulerProfiles need no entry; default-scheduler turns a route off.
                    type: object
                    additionalProperties:
                      type: string
                  kubernetesVersions:
                    description: The release by which a profile scores nodes, by schedulerName, as in a SchedulerProfile's
                      spec.kubernetesVersion. The snapshot's Active SchedulerProfiles need no entry.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      pattern: ^v?1\.([1-9][0-9]{1,2})([.+-][-+.0-9A-Za-z]*)?$
                    maxProperties: 256
                  secondSchedulers:
                    description: The process that runs a profile beside kube-scheduler, such as a worker group, by schedulerName.
                      Only the warning about two schedulers on the same nodes reads it. The snapshot's profiles need no entry.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                    maxProperties: 256
              workloads:
                description: Workloads and their autoscalers.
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
                    description: Files, directories and glob patterns, relative to this file.
                    type: array
                    items:
                      type: string
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate
                        -f'
                  tasks:
                    description: Run time and resource usage of the pods of Jobs and CronJobs. Pods of unlisted Jobs run for
                      one minute.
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
                          description: Run time of each pod after its containers start, if it gets all the CPU that it needs.
                          type: object
                          required:
                          - median
                          properties:
                            median:
                              description: Median run time.
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            sigma:
                              description: 'Standard deviation of the logarithm of the run time; 0: constant. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            minimum:
                              description: 'Minimum run time. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            maximum:
                              description: 'Maximum run time. Absent: no limit.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        cpu:
                          description: 'CPU demand of a running pod, in cores. Absent: its request.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        wait:
                          description: 'Fraction of the run time that uses no CPU; it comes first. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of a running pod. Absent: its request.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        peakMemory:
                          description: 'Largest recorded working set of any pod, if above `memory`. A limit must clear it.
                            Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    maxItems: 20000
                    x-kubernetes-list-type: atomic
              demand:
                description: Load on the workloads.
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
                      description: 'The load over time: requests, items, Jobs or cores. Not used with trace.'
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
                          description: A constant rate.
                          type: object
                          required:
                          - value
                          properties:
                            value:
                              description: The rate.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        steps:
                          description: A rate that changes at given times.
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
                                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                  value:
                                    description: The rate from then on.
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                              maxItems: 100000
                              minItems: 1
                              x-kubernetes-list-type: atomic
                            interpolate:
                              description: 'Interpolate linearly between values instead of stepping. Default: false.'
                              type: boolean
                        ramp:
                          description: A ramp from one rate to another.
                          type: object
                          required:
                          - start
                          - end
                          - over
                          properties:
                            start:
                              description: The rate before the ramp.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            end:
                              description: The rate after the ramp.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            at:
                              description: 'When it begins to change. Times count from the start of the run. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            over:
                              description: Duration of the ramp.
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        diurnal:
                          description: A repeating daily cycle.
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
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            high:
                              description: The highest rate of the day, without noise.
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            peak:
                              description: 'Time of day of the peak, in simulated UTC time. Default: 14h.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            period:
                              description: 'Length of one cycle. Default: 24h.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            noise:
                              description: 'Standard deviation of the noise as a share of the value: each noiseStep has its
                                own factor, never below 0. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            noiseStep:
                              description: 'How long each noise factor lasts. Default: 1m.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                              description: 'Treat values as percentages of this rate. Absent: the values are the rate.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            interpolate:
                              description: 'Interpolate linearly between values instead of holding each one. Default: false.'
                              type: boolean
                            begin:
                              description: 'Time to skip at the beginning of the series. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            length:
                              description: 'Length of the series to use. Absent: all of it.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            stretch:
                              description: 'Time stretch factor: 2 replays the series at half speed. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            repeat:
                              description: 'Start over at the end. Otherwise the last value holds. Default: false.'
                              type: boolean
                            equal:
                              description: 'For values with the same timestamp: keep the last, or add them up. Add also sums
                                multiple series, such as one per pod. Default: Last.'
                              type: string
                              enum:
                              - Last
                              - Add
                            gaps:
                              description: 'How to handle a gap longer than three typical steps: fail, or hold the previous
                                value. Default: Refuse.'
                              type: string
                              enum:
                              - Refuse
                              - Hold
                            bin:
                              description: 'Bin width for files with one row per request. Default: 1s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            contextCost:
                              description: 'Cost of one context token. If both token costs are 0, requests are counted. Default:
                                0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            generatedCost:
                              description: 'Cost of one generated token. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        per:
                          description: 'The time unit of the rate: 1s for requests per second. Default: 1s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        scale:
                          description: 'Multiplies all values. Default: 1.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        spikes:
                          description: Temporary bursts on top of the series.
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
                                pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                              duration:
                                description: How long it lasts, rise and fall included.
                                type: string
                                maxLength: 64
                                pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                              rise:
                                description: 'How long it takes to rise, and to fall again. Default: 0s.'
                                type: string
                                maxLength: 64
                                pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                              height:
                                description: How much it adds, in the unit of the series.
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 256
                          x-kubernetes-list-type: atomic
                      x-kubernetes-validations:
                      - rule: '!has(self.csv)'
                        message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate
                          -f'
                        fieldPath: .csv
                    web:
                      description: Synchronous requests, such as HTTP traffic.
                      type: object
                      required:
                      - cpuPerRequest
                      properties:
                        idleCPU:
                          description: 'CPU usage of an idle pod, in cores. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of an idle pod. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryGrowthPerHour:
                          description: 'Memory growth, such as from a leak or a cache. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        startup:
                          description: Resource usage during startup.
                          type: object
                          properties:
                            cpu:
                              description: 'Cores. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            memory:
                              description: 'Bytes in addition to `memory`. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        warmup:
                          description: Extra cost of work while a new pod warms up.
                          type: object
                          properties:
                            duration:
                              description: 'Duration after the pod becomes ready; the factor falls linearly to 1. Default:
                                0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            factor:
                              description: 'Initial cost multiplier, at least 1. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                          description: 'The main container, which gets all usage not assigned to `sidecars`, within its own
                            limits. Empty: the one in the annotation kubectl.kubernetes.io/default-container, or the first
                            that is not a service mesh proxy.'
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
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              idleCPU:
                                description: 'Its part of the pod''s idleCPU, in cores. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              memory:
                                description: 'Its part of the pod''s memory. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        cpuPerRequest:
                          description: 'CPU time per request, in core-seconds: "12m" is 12 ms of one core.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        waitPerRequest:
                          description: 'Time per request spent waiting, such as for I/O, without using CPU. Default: 0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        memoryPerRequest:
                          description: 'Memory per request in flight, in bytes. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        threads:
                          description: 'Maximum concurrent requests per pod. Absent: no limit.'
                          type: integer
                          minimum: 1
                          format: int64
                        waiting:
                          description: 'Maximum queued requests per pod; more are dropped. Absent: limited only by the timeout.'
                          type: integer
                          minimum: 0
                          format: int64
                        timeout:
                          description: A request that would wait longer is dropped. Default from proxy_read_timeout of nginx
                            and ingress-nginx.
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    worker:
                      description: Items from a queue.
                      type: object
                      properties:
                        idleCPU:
                          description: 'CPU usage of an idle pod, in cores. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of an idle pod. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryGrowthPerHour:
                          description: 'Memory growth, such as from a leak or a cache. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        startup:
                          description: Resource usage during startup.
                          type: object
                          properties:
                            cpu:
                              description: 'Cores. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            memory:
                              description: 'Bytes in addition to `memory`. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        warmup:
                          description: Extra cost of work while a new pod warms up.
                          type: object
                          properties:
                            duration:
                              description: 'Duration after the pod becomes ready; the factor falls linearly to 1. Default:
                                0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            factor:
                              description: 'Initial cost multiplier, at least 1. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                          description: 'The main container, which gets all usage not assigned to `sidecars`, within its own
                            limits. Empty: the one in the annotation kubectl.kubernetes.io/default-container, or the first
                            that is not a service mesh proxy.'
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
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              idleCPU:
                                description: 'Its part of the pod''s idleCPU, in cores. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              memory:
                                description: 'Its part of the pod''s memory. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        cpuPerMessage:
                          description: 'CPU time per message, in core-seconds: "1500m" is 1.5 s of one core. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        waitPerMessage:
                          description: 'Time per message spent waiting, without using CPU. The total time per message must
                            be above zero. Default: 0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        memoryPerMessage:
                          description: 'Memory per message in flight, in bytes. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        concurrency:
                          description: 'Messages that a pod works on at once. Default: 1.'
                          type: integer
                          minimum: 1
                          format: int64
                        prefetch:
                          description: 'Messages that a pod fetches ahead, with those that it works on. They wait, but count
                            as in flight. Default: 0.'
                          type: integer
                          minimum: 0
                          format: int64
                        initialBacklog:
                          description: 'Backlog at the start, in messages. Default: 0.'
                          type: integer
                          minimum: 0
                          format: int64
                        metrics:
                          description: Metrics of the backlog for the target's autoscaler; they override spec.metrics.sources.
                          type: array
                          items:
                            description: A metric under which the target's autoscaler reads the backlog. Other queues may
                              have one of the same name.
                            type: object
                            required:
                            - name
                            properties:
                              name:
                                description: Metric name as used in the target's HPA; for a KEDA trigger, a name such as s0-kafka-orders.
                                type: string
                                maxLength: 253
                                minLength: 1
                              labels:
                                description: The matchLabels of the HPA's metric selector.
                                type: object
                                additionalProperties:
                                  type: string
                                maxProperties: 64
                              countsInFlight:
                                description: 'Messages in flight count. RabbitMQ, Kafka, SQS and Azure queue triggers follow
                                  their own settings. Default: true.'
                                type: boolean
                              hasHttpHost:
                                description: 'A RabbitMQ trigger that states neither its protocol nor its host asks the management
                                  API, not AMQP. Default: false.'
                                type: boolean
                              delay:
                                description: 'Age of the value when it is read. Those four triggers ask the broker, and have
                                  none. Default: 0s.'
                                type: string
                                maxLength: 64
                                pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        mayBeFaster:
                          description: 'The times per message are only upper bounds, so a change that moves the wait is not
                            evaluated. Default: false.'
                          type: boolean
                    jobs:
                      description: Jobs created over time.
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
                          description: 'Poisson: independent random arrivals. Even: evenly spaced while the rate is constant.
                            Default: Poisson.'
                          type: string
                          enum:
                          - Poisson
                          - Even
                        runTime:
                          description: Run time of each pod after its containers start, if it gets all the CPU that it needs.
                          type: object
                          required:
                          - median
                          properties:
                            median:
                              description: Median run time.
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            sigma:
                              description: 'Standard deviation of the logarithm of the run time; 0: constant. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            minimum:
                              description: 'Minimum run time. Default: 0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            maximum:
                              description: 'Maximum run time. Absent: no limit.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        cpu:
                          description: 'CPU demand of a running pod, in cores. Absent: its request.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        wait:
                          description: 'Fraction of the run time that uses no CPU; it comes first. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of a running pod. Absent: its request.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    trace:
                      description: Objects replayed from a trace.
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
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        stretch:
                          description: 'Time stretch factor: 2 doubles the time between events. Default: 1.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    usage:
                      description: Recorded CPU and memory usage.
                      type: object
                      properties:
                        idleCPU:
                          description: 'CPU usage of an idle pod, in cores. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memory:
                          description: 'Working set of an idle pod. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryGrowthPerHour:
                          description: 'Memory growth, such as from a leak or a cache. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        startup:
                          description: Resource usage during startup.
                          type: object
                          properties:
                            cpu:
                              description: 'Cores. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            memory:
                              description: 'Bytes in addition to `memory`. Default: 0.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                        warmup:
                          description: Extra cost of work while a new pod warms up.
                          type: object
                          properties:
                            duration:
                              description: 'Duration after the pod becomes ready; the factor falls linearly to 1. Default:
                                0s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            factor:
                              description: 'Initial cost multiplier, at least 1. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                          description: 'The main container, which gets all usage not assigned to `sidecars`, within its own
                            limits. Empty: the one in the annotation kubectl.kubernetes.io/default-container, or the first
                            that is not a service mesh proxy.'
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
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              idleCPU:
                                description: 'Its part of the pod''s idleCPU, in cores. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              memory:
                                description: 'Its part of the pod''s memory. Default: 0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                        memorySeries:
                          description: Working set of the mean pod over time, in bytes; overrides `memory`. Sidecars keep
                            their own.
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
                              description: A constant rate.
                              type: object
                              required:
                              - value
                              properties:
                                value:
                                  description: The rate.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                            steps:
                              description: A rate that changes at given times.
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
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      value:
                                        description: The rate from then on.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                  maxItems: 100000
                                  minItems: 1
                                  x-kubernetes-list-type: atomic
                                interpolate:
                                  description: 'Interpolate linearly between values instead of stepping. Default: false.'
                                  type: boolean
                            ramp:
                              description: A ramp from one rate to another.
                              type: object
                              required:
                              - start
                              - end
                              - over
                              properties:
                                start:
                                  description: The rate before the ramp.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                end:
                                  description: The rate after the ramp.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                at:
                                  description: 'When it begins to change. Times count from the start of the run. Default:
                                    0s.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                over:
                                  description: Duration of the ramp.
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            diurnal:
                              description: A repeating daily cycle.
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
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                high:
                                  description: The highest rate of the day, without noise.
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                peak:
                                  description: 'Time of day of the peak, in simulated UTC time. Default: 14h.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                period:
                                  description: 'Length of one cycle. Default: 24h.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                noise:
                                  description: 'Standard deviation of the noise as a share of the value: each noiseStep has
                                    its own factor, never below 0. Default: 0.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                noiseStep:
                                  description: 'How long each noise factor lasts. Default: 1m.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                                  description: 'Treat values as percentages of this rate. Absent: the values are the rate.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                interpolate:
                                  description: 'Interpolate linearly between values instead of holding each one. Default:
                                    false.'
                                  type: boolean
                                begin:
                                  description: 'Time to skip at the beginning of the series. Default: 0s.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                length:
                                  description: 'Length of the series to use. Absent: all of it.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                stretch:
                                  description: 'Time stretch factor: 2 replays the series at half speed. Default: 1.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                repeat:
                                  description: 'Start over at the end. Otherwise the last value holds. Default: false.'
                                  type: boolean
                                equal:
                                  description: 'For values with the same timestamp: keep the last, or add them up. Add also
                                    sums multiple series, such as one per pod. Default: Last.'
                                  type: string
                                  enum:
                                  - Last
                                  - Add
                                gaps:
                                  description: 'How to handle a gap longer than three typical steps: fail, or hold the previous
                                    value. Default: Refuse.'
                                  type: string
                                  enum:
                                  - Refuse
                                  - Hold
                                bin:
                                  description: 'Bin width for files with one row per request. Default: 1s.'
                                  type: string
                                  maxLength: 64
                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                contextCost:
                                  description: 'Cost of one context token. If both token costs are 0, requests are counted.
                                    Default: 0.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                generatedCost:
                                  description: 'Cost of one generated token. Default: 0.'
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                            per:
                              description: 'The time unit of the rate: 1s for requests per second. Default: 1s.'
                              type: string
                              maxLength: 64
                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                            scale:
                              description: 'Multiplies all values. Default: 1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            spikes:
                              description: Temporary bursts on top of the series.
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
                                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                  duration:
                                    description: How long it lasts, rise and fall included.
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                  rise:
                                    description: 'How long it takes to rise, and to fall again. Default: 0s.'
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                  height:
                                    description: How much it adds, in the unit of the series.
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                              maxItems: 256
                              x-kubernetes-list-type: atomic
                        memoryPerCore:
                          description: 'Bytes that the main container holds for each core of its pod''s load, on top of `memory`
                            or `memorySeries`. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        worstPod:
                          description: The pod that uses most. By default all pods use the same.
                          type: object
                          properties:
                            cpuSkew:
                              description: 'CPU usage of the busiest pod, as a multiple of that of each other pod. Default:
                                1.'
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            containers:
                              description: Memory by container.
                              type: array
                              items:
                                description: The memory of one container in the pod in which it is largest.
                                type: object
                                required:
                                - name
                                - peakMemory
                                properties:
                                  name:
                                    description: The container.
                                    type: string
                                    maxLength: 63
                                    minLength: 1
                                  peakMemory:
                                    description: Its largest working set in any one pod.
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                                  memorySeries:
                                    description: 'Its largest working set over time, in bytes; for the main container, without
                                      what `memoryPerCore` adds. Absent: peakMemory at all times.'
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
                                        description: A constant rate.
                                        type: object
                                        required:
                                        - value
                                        properties:
                                          value:
                                            description: The rate.
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                      steps:
                                        description: A rate that changes at given times.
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
                                                  pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                                value:
                                                  description: The rate from then on.
                                                  anyOf:
                                                  - type: integer
                                                  - type: string
                                                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                                  x-kubernetes-int-or-string: true
                                                  maxLength: 64
                                            maxItems: 100000
                                            minItems: 1
                                            x-kubernetes-list-type: atomic
                                          interpolate:
                                            description: 'Interpolate linearly between values instead of stepping. Default:
                                              false.'
                                            type: boolean
                                      ramp:
                                        description: A ramp from one rate to another.
                                        type: object
                                        required:
                                        - start
                                        - end
                                        - over
                                        properties:
                                          start:
                                            description: The rate before the ramp.
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          end:
                                            description: The rate after the ramp.
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          at:
                                            description: 'When it begins to change. Times count from the start of the run.
                                              Default: 0s.'
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                          over:
                                            description: Duration of the ramp.
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      diurnal:
                                        description: A repeating daily cycle.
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
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          high:
                                            description: The highest rate of the day, without noise.
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          peak:
                                            description: 'Time of day of the peak, in simulated UTC time. Default: 14h.'
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                          period:
                                            description: 'Length of one cycle. Default: 24h.'
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                          noise:
                                            description: 'Standard deviation of the noise as a share of the value: each noiseStep
                                              has its own factor, never below 0. Default: 0.'
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          noiseStep:
                                            description: 'How long each noise factor lasts. Default: 1m.'
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                                            description: 'The decimal mark in the file. Needed only if no number shows it,
                                              as with 1,234. Default: Auto.'
                                            type: string
                                            enum:
                                            - Auto
                                            - Point
                                            - Comma
                                          percentOf:
                                            description: 'Treat values as percentages of this rate. Absent: the values are
                                              the rate.'
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          interpolate:
                                            description: 'Interpolate linearly between values instead of holding each one.
                                              Default: false.'
                                            type: boolean
                                          begin:
                                            description: 'Time to skip at the beginning of the series. Default: 0s.'
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                          length:
                                            description: 'Length of the series to use. Absent: all of it.'
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                          stretch:
                                            description: 'Time stretch factor: 2 replays the series at half speed. Default:
                                              1.'
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          repeat:
                                            description: 'Start over at the end. Otherwise the last value holds. Default:
                                              false.'
                                            type: boolean
                                          equal:
                                            description: 'For values with the same timestamp: keep the last, or add them up.
                                              Add also sums multiple series, such as one per pod. Default: Last.'
                                            type: string
                                            enum:
                                            - Last
                                            - Add
                                          gaps:
                                            description: 'How to handle a gap longer than three typical steps: fail, or hold
                                              the previous value. Default: Refuse.'
                                            type: string
                                            enum:
                                            - Refuse
                                            - Hold
                                          bin:
                                            description: 'Bin width for files with one row per request. Default: 1s.'
                                            type: string
                                            maxLength: 64
                                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                          contextCost:
                                            description: 'Cost of one context token. If both token costs are 0, requests are
                                              counted. Default: 0.'
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          generatedCost:
                                            description: 'Cost of one generated token. Default: 0.'
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                      per:
                                        description: 'The time unit of the rate: 1s for requests per second. Default: 1s.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      scale:
                                        description: 'Multiplies all values. Default: 1.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      spikes:
                                        description: Temporary bursts on top of the series.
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
                                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                            duration:
                                              description: How long it lasts, rise and fall included.
                                              type: string
                                              maxLength: 64
                                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                            rise:
                                              description: 'How long it takes to rise, and to fall again. Default: 0s.'
                                              type: string
                                              maxLength: 64
                                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                            height:
                                              description: How much it adds, in the unit of the series.
                                              anyOf:
                                              - type: integer
                                              - type: string
                                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                              x-kubernetes-int-or-string: true
                                              maxLength: 64
                                        maxItems: 256
                                        x-kubernetes-list-type: atomic
                                  pageCache:
                                    description: 'The part of the working set that the kernel reclaims before it kills. Default:
                                      0.'
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                                  highWaterMark:
                                    description: 'The kernel''s record of its highest usage, with all page cache. 0: not known.
                                      Default: 0.'
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                                  spikes:
                                    description: Peaks between samples.
                                    type: array
                                    items:
                                      description: Memory that a container needed for too short a time to be sampled.
                                      type: object
                                      required:
                                      - at
                                      - memory
                                      properties:
                                        at:
                                          description: When. Times count from the start of the run.
                                          type: string
                                          maxLength: 64
                                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                        memory:
                                          description: What the container needed at least. A lower limit kills it.
                                          anyOf:
                                          - type: integer
                                          - type: string
                                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                          x-kubernetes-int-or-string: true
                                          maxLength: 64
                                    maxItems: 300
                                    x-kubernetes-list-type: atomic
                                  stillGrows:
                                    description: 'It was growing when the history ended, so no lower limit is known to be
                                      safe. Default: false.'
                                    type: boolean
                              maxItems: 33
                              x-kubernetes-list-type: atomic
                        bursts:
                          description: CPU bursts by container. Without them, only a mean load above the limit is throttled.
                          type: array
                          items:
                            description: How unevenly one container uses CPU. A limit throttles a burst that needs more than
                              its quota for 100 ms.
                            type: object
                            required:
                            - container
                            properties:
                              container:
                                description: The container.
                                type: string
                                maxLength: 63
                                minLength: 1
                              size:
                                description: 'Mean CPU time of a burst, in core-seconds: "30m" is 30 ms. 0: not known. Default:
                                  0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              spread:
                                description: 'Standard deviation of the size, as a multiple of its mean. Default: 0.5.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              threads:
                                description: 'Cores that one burst uses at once. Default: 1.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              smallest:
                                description: 'The mean size that is certain, on which harm is judged. Absent: `size`.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              largest:
                                description: 'The largest mean size that the history does not rule out, if above `size`. Default:
                                  0.'
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                x-kubernetes-int-or-string: true
                                maxLength: 64
                              alwaysActive:
                                description: 'It also runs between its bursts, so every CFS period counts as active. Default:
                                  false.'
                                type: boolean
                          maxItems: 33
                          x-kubernetes-list-type: atomic
                        peakMemory:
                          description: 'Largest working set of the main container in any one pod. Only `stowplan tune` reads
                            it, as a floor. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        throttled:
                          description: 'Its pods were throttled, so true demand was higher. `stowplan tune` leaves such a
                            workload alone. Default: false.'
                          type: boolean
                        metrics:
                          description: Recorded metrics for the target's autoscaler; they override spec.metrics.sources.
                          type: array
                          items:
                            description: A custom or external metric as it was recorded. It does not react to the replicas.
                            type: object
                            required:
                            - name
                            - series
                            properties:
                              name:
                                description: Metric name as used in the target's HPA; for a KEDA trigger, a name such as s0-kafka-orders.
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
                                    description: A constant rate.
                                    type: object
                                    required:
                                    - value
                                    properties:
                                      value:
                                        description: The rate.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                  steps:
                                    description: A rate that changes at given times.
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
                                              pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                            value:
                                              description: The rate from then on.
                                              anyOf:
                                              - type: integer
                                              - type: string
                                              pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                              x-kubernetes-int-or-string: true
                                              maxLength: 64
                                        maxItems: 100000
                                        minItems: 1
                                        x-kubernetes-list-type: atomic
                                      interpolate:
                                        description: 'Interpolate linearly between values instead of stepping. Default: false.'
                                        type: boolean
                                  ramp:
                                    description: A ramp from one rate to another.
                                    type: object
                                    required:
                                    - start
                                    - end
                                    - over
                                    properties:
                                      start:
                                        description: The rate before the ramp.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      end:
                                        description: The rate after the ramp.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      at:
                                        description: 'When it begins to change. Times count from the start of the run. Default:
                                          0s.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      over:
                                        description: Duration of the ramp.
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                  diurnal:
                                    description: A repeating daily cycle.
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
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      high:
                                        description: The highest rate of the day, without noise.
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      peak:
                                        description: 'Time of day of the peak, in simulated UTC time. Default: 14h.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      period:
                                        description: 'Length of one cycle. Default: 24h.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      noise:
                                        description: 'Standard deviation of the noise as a share of the value: each noiseStep
                                          has its own factor, never below 0. Default: 0.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      noiseStep:
                                        description: 'How long each noise factor lasts. Default: 1m.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                                        description: 'Treat values as percentages of this rate. Absent: the values are the
                                          rate.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      interpolate:
                                        description: 'Interpolate linearly between values instead of holding each one. Default:
                                          false.'
                                        type: boolean
                                      begin:
                                        description: 'Time to skip at the beginning of the series. Default: 0s.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      length:
                                        description: 'Length of the series to use. Absent: all of it.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      stretch:
                                        description: 'Time stretch factor: 2 replays the series at half speed. Default: 1.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      repeat:
                                        description: 'Start over at the end. Otherwise the last value holds. Default: false.'
                                        type: boolean
                                      equal:
                                        description: 'For values with the same timestamp: keep the last, or add them up. Add
                                          also sums multiple series, such as one per pod. Default: Last.'
                                        type: string
                                        enum:
                                        - Last
                                        - Add
                                      gaps:
                                        description: 'How to handle a gap longer than three typical steps: fail, or hold the
                                          previous value. Default: Refuse.'
                                        type: string
                                        enum:
                                        - Refuse
                                        - Hold
                                      bin:
                                        description: 'Bin width for files with one row per request. Default: 1s.'
                                        type: string
                                        maxLength: 64
                                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                      contextCost:
                                        description: 'Cost of one context token. If both token costs are 0, requests are counted.
                                          Default: 0.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                      generatedCost:
                                        description: 'Cost of one generated token. Default: 0.'
                                        anyOf:
                                        - type: integer
                                        - type: string
                                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                        x-kubernetes-int-or-string: true
                                        maxLength: 64
                                  per:
                                    description: 'The time unit of the rate: 1s for requests per second. Default: 1s.'
                                    type: string
                                    maxLength: 64
                                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                  scale:
                                    description: 'Multiplies all values. Default: 1.'
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                                  spikes:
                                    description: Temporary bursts on top of the series.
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
                                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                        duration:
                                          description: How long it lasts, rise and fall included.
                                          type: string
                                          maxLength: 64
                                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                        rise:
                                          description: 'How long it takes to rise, and to fall again. Default: 0s.'
                                          type: string
                                          maxLength: 64
                                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                                        height:
                                          description: How much it adds, in the unit of the series.
                                          anyOf:
                                          - type: integer
                                          - type: string
                                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                                          x-kubernetes-int-or-string: true
                                          maxLength: 64
                                    maxItems: 256
                                    x-kubernetes-list-type: atomic
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                  x-kubernetes-validations:
                  - rule: '!has(self.trace)'
                    message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate -f'
                    fieldPath: .trace
                maxItems: 20000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              loadFactors:
                description: 'Multipliers of the load for the whole run, by workload, as in {"Deployment shop/web": 2}. They
                  multiply what a traffic fault does.'
                type: object
                additionalProperties:
                  anyOf:
                  - type: integer
                  - type: string
                  pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                  x-kubernetes-int-or-string: true
                  maxLength: 64
                maxProperties: 100000
              downstreams:
                description: 'Dependencies that limit throughput: databases, rate-limited APIs and partitioned topics.'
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
                          description: Maximum number of connections.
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
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    quota:
                      description: A rate limit on calls.
                      type: object
                      required:
                      - limit
                      properties:
                        limit:
                          description: Calls.
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        per:
                          description: 'The period of the rate limit. Default: 1s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        calls:
                          description: 'Calls that one request needs. Default: 1.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                description: The metrics pipeline, from kubelet to the HPA.
                type: object
                properties:
                  housekeeping:
                    description: Metrics collection on the node.
                    type: object
                    properties:
                      interval:
                        description: Time between two measurements of a container. Default from kubelet v1.37.2, defaultHousekeepingInterval.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      jitter:
                        description: 'Each wait is between interval and (1 + jitter) times interval; 0: a fixed interval.
                          Default from cAdvisor.'
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      requestTimeout:
                        description: Time a kubelet has to answer (--kubelet-request-timeout). Default from metrics-server
                          v0.9.0.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      phase:
                        description: 'Time of the first scrape. Absent: drawn from the seed, because it depends on when metrics-server
                          started.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      chance:
                        description: Failed node scrapes and delayed scrape rounds.
                        type: object
                        properties:
                          missing:
                            description: 'Share of scrapes that fail. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          late:
                            description: 'Share of the successful scrapes whose samples arrive late. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          lateBy:
                            description: 'How late. Default: 0s.'
                            type: string
                            maxLength: 64
                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  prometheus:
                    description: Prometheus.
                    type: object
                    properties:
                      scrapeInterval:
                        description: Time between two scrapes of a target. Default from Prometheus' global.scrape_interval.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      lookback:
                        description: Samples older than this count as missing. Default from Prometheus' --query.lookback-delta.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      chance:
                        description: Scrapes of single targets that fail or are late.
                        type: object
                        properties:
                          missing:
                            description: 'Share of scrapes that fail. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          late:
                            description: 'Share of the successful scrapes whose samples arrive late. Default: 0.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          lateBy:
                            description: 'How late. Default: 0s.'
                            type: string
                            maxLength: 64
                            pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  adapter:
                    description: prometheus-adapter.
                    type: object
                    properties:
                      relistInterval:
                        description: Time between relists. A new series is not visible until the next one. Default from prometheus-adapter's
                          --metrics-relist-interval.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      maxAge:
                        description: 'How old a series'' newest sample may be for a relist to find it. Absent: the relist
                          interval, as with --metrics-max-age.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                          description: The HPA metric type that it is served as.
                          type: string
                          enum:
                          - Pods
                          - Object
                          - External
                        name:
                          description: 'Metric name as used in HPAs. For a KEDA trigger: its name, or that of its external
                            metric (s0-kafka-orders; s0-TYPE for scalers without a dedicated model).'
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
                            in flight, queue length, or age of the oldest message in seconds. Pods metrics are per pod.'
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
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                          description: 'How stale values are handled. Lookback: dropped after Prometheus'' lookback period.
                            Error: dropped after freshFor. Keep: kept indefinitely, as in a Pushgateway. Default: Lookback.'
                          type: string
                          enum:
                          - Lookback
                          - Error
                          - Keep
                        freshFor:
                          description: 'Maximum sample age for whenStale: Error. Default: 5m.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  outages:
                    description: Outages of the metrics APIs.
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
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        duration:
                          description: How long it lasts.
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        api:
                          description: 'Resource: the metrics-server API. Custom: the adapter''s custom and external metrics
                            APIs.'
                          type: string
                          enum:
                          - Resource
                          - Custom
                        effect:
                          description: 'Error: the API returns an error. Empty: it returns no metrics. Pods: it omits the
                            listed pods.'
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
                description: Image pulls and pod startup.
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
                          description: Size to pull, in bytes.
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        missing:
                          description: 'Pulls fail, as if the image did not exist or access were denied. Default: false.'
                          type: boolean
                        cached:
                          description: 'The nodes with which the run begins already have it. Default: false.'
                          type: boolean
                    maxItems: 20000
                    x-kubernetes-list-type: atomic
                  defaultImageSize:
                    description: 'Size of unlisted images; 0: they are already on every node. Default: 0.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  pullRate:
                    description: 'Bytes per second of one pull, unpacking included. Default from measured pulls: 736 MB in
                      97 to 185 s, 1.13 GB in 29 to 41 s.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  pullSigma:
                    description: Standard deviation of the logarithm of a pull's time. Default from the spread of the same
                      pulls.
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  serializeImagePulls:
                    description: A node pulls one image at a time (serializeImagePulls). Default from kubelet v1.37.2.
                    type: boolean
                  maxParallelImagePulls:
                    description: 'Maximum parallel pulls per node if pulls are not serialized (maxParallelImagePulls); 0:
                      no limit. Default from kubelet v1.37.2.'
                    type: integer
                    minimum: 0
                    format: int64
                  registryPullQPS:
                    description: 'Maximum pulls per second per node (registryPullQPS); 0: no limit. Default from kubelet v1.37.2.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  registryBurst:
                    description: Maximum burst of pulls (registryBurst). Default from kubelet v1.37.2.
                    type: integer
                    minimum: 1
                    format: int64
                  sandboxMin:
                    description: 'Minimum time to set up a pod''s sandbox and network. Default from reported start-ups: 0.5
                      to 2 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  sandboxMax:
                    description: 'Maximum time for that setup; times are uniformly distributed. Default from reported start-ups:
                      0.5 to 2 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  containerStart:
                    description: 'Time from the image being available until the container runs. Default: 0s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  plegRelist:
                    description: Interval at which kubelet polls container states. Default from kubelet v1.37.2.
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  startups:
                    description: Applications that take time to start. All others respond immediately.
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
                          description: Median time from container start until the application responds.
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        sigma:
                          description: 'Standard deviation of its logarithm; 0: always the same. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        stop:
                          description: 'Time from SIGTERM to exit, capped by the grace period. Default: 0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    maxItems: 20000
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
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  attach:
                    description: 'Time to attach a volume to a node. Default from the EBS CSI driver''s measurements: mostly
                      1 to 4 s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  detach:
                    description: Time to detach it. Default from the EBS CSI driver's measurements.
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  sigma:
                    description: 'Standard deviation of the logarithm of these times; 0: always the same. Default from the
                      EBS CSI driver''s measurements.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  clientBurst:
                    description: Request burst of each controller's client (--kube-api-burst). Default from kube-controller-manager
                      v1.37.2.
                    type: integer
                    minimum: 1
                    format: int64
                  watchLatency:
                    description: 'Delay from a write until watchers see it. Default: 0s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  hpa:
                    description: The HPA controller.
                    type: object
                    properties:
                      syncPeriod:
                        description: Time between syncs of an HPA (--horizontal-pod-autoscaler-sync-period). Default from
                          kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      tolerance:
                        description: Relative deviation from the target within which the HPA does not scale (--horizontal-pod-autoscaler-tolerance).
                          Default from kube-controller-manager v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      initialReadinessDelay:
                        description: Period after pod start in which readiness changes count as initial readiness (--horizontal-pod-autoscaler-initial-readiness-delay).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      cpuInitializationPeriod:
                        description: Period after pod start in which CPU samples may be ignored (--horizontal-pod-autoscaler-cpu-initialization-period).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      downscaleStabilization:
                        description: Stabilization window for scaling down (--horizontal-pod-autoscaler-downscale-stabilization).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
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
                        description: Time between node health checks (--node-monitor-period). Default from kube-controller-manager
                          v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      monitorGracePeriod:
                        description: How long a node may be unresponsive before it is marked unreachable (--node-monitor-grace-period).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      startupGracePeriod:
                        description: The same grace period for a node that has never reported (--node-startup-grace-period).
                          Default from kube-controller-manager v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      evictionRate:
                        description: Nodes per second whose pods are evicted (--node-eviction-rate). Default from kube-controller-manager
                          v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      secondaryEvictionRate:
                        description: The eviction rate in an unhealthy zone (--secondary-node-eviction-rate). Default from
                          kube-controller-manager v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      unhealthyZoneThreshold:
                        description: Share of NotReady nodes at which a zone is unhealthy (--unhealthy-zone-threshold). Default
                          from kube-controller-manager v1.37.2.
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      largeClusterThreshold:
                        description: Evictions stop in an unhealthy zone with at most this many nodes (--large-cluster-size-threshold).
                          Default from kube-controller-manager v1.37.2.
                        type: integer
                        minimum: 0
                        format: int64
                  podGarbage:
                    description: Garbage collection of orphaned and finished pods.
                    type: object
                    properties:
                      quarantine:
                        description: Time that a node must be gone before its pods are removed. Default from kube-controller-manager
                          v1.37.2.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      terminatedPodThreshold:
                        description: Finished pods that are kept (--terminated-pod-gc-threshold). Default from kube-controller-manager
                          v1.37.2.
                        type: integer
                        minimum: 0
                        format: int64
                  scheduler:
                    description: Scheduler timing.
                    type: object
                    properties:
                      attempt:
                        description: Simulated time per scheduling attempt. Default from kube-scheduler v1.37.2, which places
                          about 900 pods a second of one core.
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                      extenderCall:
                        description: 'Simulated time per extender call. A call that exceeds its httpTimeout fails. Default:
                          5ms.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
              faults:
                description: Faults to inject.
                type: array
                items:
                  description: Something that happens to nodes or to the load. With `duration` it is undone at the end.
                  type: object
                  oneOf:
                  - required:
                    - nodeLost
                  - required:
                    - zoneLost
                  - required:
                    - cordon
                  - required:
                    - spotLost
                  - required:
                    - upgrade
                  - required:
                    - traffic
                  - required:
                    - drain
                  required:
                  - at
                  properties:
                    at:
                      description: When, from the start of the run.
                      type: string
                      maxLength: 64
                      pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    duration:
                      description: 'How long. Absent: to the end of the run.'
                      type: string
                      maxLength: 64
                      pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    nodeLost:
                      description: 'Nodes become NotReady: their kubelets stop reporting and their pods stop responding.'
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
                          description: A node pool; selects the nodes that it has at that time.
                          type: string
                          maxLength: 50
                        count:
                          description: 'Number of nodes to select from the group or pool, lowest-numbered first. Default:
                            1.'
                          type: integer
                          minimum: 1
                          format: int64
                    zoneLost:
                      description: All nodes of a zone become NotReady, and no instance can be launched there.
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
                          description: A node pool; selects the nodes that it has at that time.
                          type: string
                          maxLength: 50
                        count:
                          description: 'Number of nodes to select from the group or pool, lowest-numbered first. Default:
                            1.'
                          type: integer
                          minimum: 1
                          format: int64
                    spotLost:
                      description: All spot nodes are reclaimed after provider.spot.notice, and no spot instance can be launched.
                      type: object
                    upgrade:
                      description: Every node is replaced. It has no `duration`.
                      type: object
                      properties:
                        maxSurge:
                          description: 'Nodes that get a replacement before they are drained, at a time: a number or a percentage
                            of each pool. Unset: 1, but OpenShift restarts each node in place.'
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        maxUnavailable:
                          description: 'Nodes that are drained without a replacement, at a time: a number or a percentage
                            of each pool. A node outside the node pools then restarts in place. Default from GKE''s surge
                            upgrades.'
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                    traffic:
                      description: All load is multiplied.
                      type: object
                      required:
                      - factor
                      properties:
                        factor:
                          description: The multiplier, at most 1000.
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        ramp:
                          description: 'Time in which the multiplier rises linearly from 1. Default: 10m.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    drain:
                      description: Nodes are cordoned and their pods evicted, as by kubectl drain. No `duration`.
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
                          description: A node pool; selects the nodes that it has at that time.
                          type: string
                          maxLength: 50
                        count:
                          description: 'Number of nodes to select from the group or pool, lowest-numbered first. Default:
                            1.'
                          type: integer
                          minimum: 1
                          format: int64
                maxItems: 1000
                x-kubernetes-list-type: atomic
              drill:
                description: Observes how the cluster recovers from the faults.
                type: object
                properties:
                  until:
                    description: 'When the run ends, at the latest after spec.duration. Settled: when the cluster has recovered
                      or makes no more progress. Harmed: also at the first harm. Duration: not before spec.duration. Default:
                      Settled.'
                    type: string
                    enum:
                    - Settled
                    - Harmed
                    - Duration
                  scaleDownFor:
                    description: 'How long the node autoscaler may remove nodes at the start of the run, so that a change
                      settles. Default: 0s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
              slo:
                description: Service level objectives.
                type: array
                items:
                  description: The result says how often, and for how long, this service level objective was missed.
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
                      description: The entry of spec.demand that latency and queueAge apply to.
                      type: string
                      maxLength: 63
                    target:
                      description: 'The workload that pending applies to. Absent: all pods.'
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
                      description: Maximum request latency.
                      type: string
                      maxLength: 64
                      pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    queueAge:
                      description: Maximum time that an item waits in the queue.
                      type: string
                      maxLength: 64
                      pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    pending:
                      description: Maximum time from pod creation to ready.
                      type: string
                      maxLength: 64
                      pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                    share:
                      description: 'Fraction of requests, time or pods that must meet the SLO. Default: 0.99.'
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                    description: A price book (CSV), relative to this file; its prices replace those of instance types. It
                      needs the columns type and price (per hour), and may have capacityType, zone, currency, discount, committed
                      and committedPrice.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: size(self) == 0
                      message: 'a custom resource cannot refer to files: put the content inline, or use stowplan simulate
                        -f'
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
              change:
                description: 'A change to judge, as `stowplan plan` does. It excludes candidates, and implies run: {}.'
                type: object
                properties:
                  set:
                    description: Settings as for --set, such as hpa/shop/web:target=80.
                    type: array
                    items:
                      type: string
                      maxLength: 4096
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                  manifests:
                    description: The YAML that you would apply, as for -f. It may hold a SchedulerProfile.
                    type: string
                    maxLength: 200000
                  base:
                    description: The manifests before the change, as for --base.
                    type: string
                    maxLength: 200000
                  patches:
                    description: Strategic merge patches as for --patch, a Kustomization whose patches are inline, or an undo's
                      edits.json.
                    type: string
                    maxLength: 200000
                  namespace:
                    description: Namespace of the changed objects that name none, as for --namespace.
                    type: string
                    maxLength: 63
                  failOn:
                    description: The results that make the condition Harmless False, as for --fail-on.
                    type: array
                    items:
                      type: string
                      enum:
                      - harm
                      - caution
                      - worse
                      - trade-off
                      - not-evaluated
                      - inconclusive
                      - no-difference
                      - pods-missing
                      - misses-a-limit
                      - no-backtest
                      - failed
                      - degraded
                    maxItems: 12
                    x-kubernetes-list-type: atomic
                  maxCostIncrease:
                    description: 'The largest rise in cost that passes: an amount a month (200), or a percentage (5%).'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  wholeCluster:
                    description: 'Always run the whole cluster, as `stowplan plan` does without --quick. Default: false.'
                    type: boolean
              candidates:
                description: Variants that `stowplan compare` runs and compares.
                type: array
                items:
                  description: One of the things that are compared; without any change it is the simulation as it stands.
                  type: object
                  required:
                  - name
                  properties:
                    description:
                      description: One-line description.
                      type: string
                      maxLength: 1024
                    name:
                      description: Name used in results and directory names.
                      type: string
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    spec:
                      description: Changes to spec, as a JSON merge patch; null removes a field. Lists of named items (nodePools,
                        demand, slo, ...) merge by name, and may also be written as a mapping keyed by name.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    patches:
                      description: Patches for Kubernetes objects, such as HorizontalPodAutoscalers.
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
                      maxItems: 100000
                      x-kubernetes-list-type: atomic
                    requests:
                      description: Overrides for the resource requests of workloads.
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
                            description: 'Name of the container. Empty: all containers except init containers.'
                            type: string
                            maxLength: 63
                          cpu:
                            description: 'CPU request. Absent: unchanged.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                          memory:
                            description: 'Memory request. Absent: unchanged.'
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                            x-kubernetes-int-or-string: true
                            maxLength: 64
                      maxItems: 100000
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
                      maxItems: 100000
                      x-kubernetes-list-type: atomic
                    files:
                      description: Files, directories and patterns with such objects, relative to this file.
                      type: array
                      items:
                        type: string
                      maxItems: 256
                      x-kubernetes-list-type: atomic
                    delete:
                      description: Objects as for kubectl delete. Workloads, autoscalers, budgets, quotas and Services are
                        simulated.
                      type: array
                      items:
                        description: One object of spec.cluster or spec.workloads.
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
                      maxItems: 100000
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
                      maxItems: 100000
                      x-kubernetes-list-type: atomic
                    diff:
                      description: The file in which stowplan plan --base lists the changed fields.
                      type: string
                      maxLength: 4096
                    gaps:
                      description: The parts of the change that are left out.
                      type: array
                      items:
                        description: Something that the simulation leaves out. A change that it applies to is not evaluated,
                          unless it does harm.
                        type: object
                        required:
                        - code
                        - reason
                        properties:
                          code:
                            description: A stable name for this kind of gap, such as poor-backtest.
                            type: string
                            maxLength: 63
                            minLength: 1
                          reason:
                            description: What is left out, as a clause without a full stop.
                            type: string
                            minLength: 1
                          remedy:
                            description: What closes the gap, as an imperative clause.
                            type: string
                          part:
                            description: 'The part of the coverage that it belongs to. Default: load.'
                            type: string
                            enum:
                            - change
                            - load
                            - fit
                          bearsOn:
                            description: 'The changes that it applies to. Any: all that affect capacity; Nodes: those that
                              can change which nodes are needed; CPU, Memory: those of requests, limits and autoscalers of
                              that resource; Replicas: those of replica counts and autoscalers; Always: every candidate; Nothing:
                              it is only reported. Default: Any.'
                            type: string
                            enum:
                            - Always
                            - Any
                            - Nodes
                            - CPU
                            - Memory
                            - Replicas
                            - Nothing
                          workloads:
                            description: 'Limits it to changes of these workloads, named as in Deployment shop/web. Empty:
                              no limit.'
                            type: array
                            items:
                              type: string
                            maxItems: 100000
                            x-kubernetes-list-type: atomic
                      maxItems: 20000
                      x-kubernetes-list-type: atomic
                    inBatches:
                      description: 'The change is rolled out a few workloads at a time, so spec.controllers.clientQPS does
                        not hold it up during spec.settle. Default: false.'
                      type: boolean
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
                description: 'Metrics that candidates are judged by, most important first. Empty: cost, work not served, downtime,
                  latency and SLOs, and the wait for capacity.'
                type: array
                items:
                  description: What counts. The first goal is the most important one.
                  type: object
                  required:
                  - metric
                  properties:
                    metric:
                      description: The metric, as in cost, downtime, slo.NAME, waiting.p95, or waiting.p95.NAMESPACE/NAME
                        for one workload.
                      type: string
                      maxLength: 400
                    limit:
                      description: 'The limit to meet: a duration (60s) for times, a fraction (0.99 or 99%) for shares, otherwise
                        a number.'
                      anyOf:
                      - type: integer
                      - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                    tolerance:
                      description: 'Differences up to this size are ignored: a percentage of the baseline (1%; for slo.NAME,
                        of its misses), or an amount as for limit. Default: 1%.'
                      anyOf:
                      - type: integer
                      - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                maxItems: 50
                x-kubernetes-list-type: atomic
              timeline:
                description: Recorded changes to the cluster, which every candidate replays.
                type: object
                required:
                - file
                properties:
                  file:
                    description: A JSON file, relative to this file, with deploys, scaling by hand, one-off pods, lost nodes
                      and edits.
                    type: string
                    maxLength: 4096
                    minLength: 1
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
                    description: Warnings about the quality of the history, repeated in every result.
                    type: array
                    items:
                      type: string
                    maxItems: 20000
                    x-kubernetes-list-type: atomic
                  notes:
                    description: Like warnings, but finished runs are still reused after these change.
                    type: array
                    items:
                      type: string
                    maxItems: 20000
                    x-kubernetes-list-type: atomic
                  assumptions:
                    description: What was assumed where the history does not tell; the results list it.
                    type: array
                    items:
                      type: string
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                  manifestsAlone:
                    description: 'The objects are written workloads and pools, without a cluster. Default: false.'
                    type: boolean
                  assumedLoad:
                    description: The workloads whose entry in spec.demand is assumed. It does not count as recorded usage.
                    type: array
                    items:
                      type: string
                    maxItems: 20000
                    x-kubernetes-list-type: atomic
                  gaps:
                    description: What the simulation leaves out.
                    type: array
                    items:
                      description: Something that the simulation leaves out. A change that it applies to is not evaluated,
                        unless it does harm.
                      type: object
                      required:
                      - code
                      - reason
                      properties:
                        code:
                          description: A stable name for this kind of gap, such as poor-backtest.
                          type: string
                          maxLength: 63
                          minLength: 1
                        reason:
                          description: What is left out, as a clause without a full stop.
                          type: string
                          minLength: 1
                        remedy:
                          description: What closes the gap, as an imperative clause.
                          type: string
                        part:
                          description: 'The part of the coverage that it belongs to. Default: load.'
                          type: string
                          enum:
                          - change
                          - load
                          - fit
                        bearsOn:
                          description: 'The changes that it applies to. Any: all that affect capacity; Nodes: those that can
                            change which nodes are needed; CPU, Memory: those of requests, limits and autoscalers of that
                            resource; Replicas: those of replica counts and autoscalers; Always: every candidate; Nothing:
                            it is only reported. Default: Any.'
                          type: string
                          enum:
                          - Always
                          - Any
                          - Nodes
                          - CPU
                          - Memory
                          - Replicas
                          - Nothing
                        workloads:
                          description: 'Limits it to changes of these workloads, named as in Deployment shop/web. Empty: no
                            limit.'
                          type: array
                          items:
                            type: string
                          maxItems: 100000
                          x-kubernetes-list-type: atomic
                    maxItems: 20000
                    x-kubernetes-list-type: atomic
                  measured:
                    description: Timings that replace defaults.
                    type: array
                    items:
                      description: A timing that the real cluster showed.
                      type: object
                      required:
                      - timing
                      - value
                      - nodes
                      properties:
                        timing:
                          description: What was measured.
                          type: string
                          enum:
                          - NodeBoot
                          - NodeReady
                          - FirstStart
                          - FirstRun
                          - UnneededTime
                          - DelayAfterAdd
                        value:
                          description: The time.
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        nodes:
                          description: 'On how many nodes. 0: Karpenter''s mean.'
                          type: integer
                          minimum: 0
                          format: int64
                        subject:
                          description: 'Its pool or workload. Empty: all.'
                          type: string
                          maxLength: 512
                    maxItems: 20000
                    x-kubernetes-list-type: atomic
                  replayed:
                    description: 'How much of the recorded load is replayed. Absent: not known.'
                    type: object
                    properties:
                      cpuPercent:
                        description: 'Percent of the recorded CPU usage. Default: 100.'
                        type: integer
                        maximum: 100
                        minimum: 0
                        format: int32
                      requestsPercent:
                        description: 'Percent of the recorded requests: of CPU or memory, the lower. Default: 100.'
                        type: integer
                        maximum: 100
                        minimum: 0
                        format: int32
                  missingSeries:
                    description: Prometheus series that the history lacks.
                    type: array
                    items:
                      type: string
                    maxItems: 256
                    x-kubernetes-list-type: atomic
                  maxErrorPercent:
                    description: 'A change is not evaluated if the backtest of what it changes is off by more than this. Default:
                      10.'
                    type: integer
                    maximum: 1000
                    minimum: 0
                    format: int32
                  incidents:
                    description: OOM kills, throttling and evictions.
                    type: array
                    items:
                      description: An incident is a container's failure in the real cluster. A run reports it, unless it repairs
                        it.
                      type: object
                      required:
                      - workload
                      - container
                      properties:
                        workload:
                          description: Named as in Deployment shop/web.
                          type: string
                          maxLength: 512
                          minLength: 1
                        container:
                          description: The container. Empty for evictions and warm-ups, which are of the whole pod.
                          type: string
                          maxLength: 63
                        oomKills:
                          description: 'How often it was OOM-killed, in all pods together. Default: 0.'
                          type: integer
                          minimum: 0
                          format: int64
                        throttled:
                          description: 'Share of the time in which some pod was throttled in over 25% of its CFS periods.
                            Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        cpuLimit:
                          description: 'Its CPU limit in the snapshot, in cores, if it was throttled. 0: not known. Default:
                            0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryLimit:
                          description: 'The memory limit of its pods, if it was OOM-killed. 0: none, or not known. Default:
                            0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        leaks:
                          description: 'Its memory kept growing between OOM kills. Default: false.'
                          type: boolean
                        evictions:
                          description: 'How many of the workload''s pods a kubelet evicted because its node ran short. Default:
                            0.'
                          type: integer
                          minimum: 0
                          format: int64
                        largest:
                          description: After evictions, the container that used most memory above its request.
                          type: string
                          maxLength: 63
                        peakMemory:
                          description: 'The most memory that the container `largest` used in one pod. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        memoryRequest:
                          description: 'The memory request of the container `largest`. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        warmUp:
                          description: 'How long new pods used more CPU after they were ready, if that added replicas. Default:
                            0s.'
                          type: string
                          maxLength: 64
                          pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                        warmUpCPU:
                          description: 'The cores that one pod used more during its warm-up. Default: 0.'
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        replicasBefore:
                          description: 'The replicas at the beginning of the worst warm-up. Default: 0.'
                          type: integer
                          minimum: 0
                          format: int64
                        mostReplicas:
                          description: 'The most replicas during that warm-up. Default: 0.'
                          type: integer
                          minimum: 0
                          format: int64
                    maxItems: 100000
                    x-kubernetes-list-type: atomic
              sampling:
                description: Sampling of the result time series.
                type: object
                properties:
                  period:
                    description: 'Time between samples. Default: 15s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  fullPeriod:
                    description: 'Time between samples at which every workload and every usage demand gets a row. At the others,
                      they get one only if pods have changed, are throttled or lose work. 0s: every sample is full. Default:
                      0s.'
                    type: string
                    maxLength: 64
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
              bounds:
                description: Limits that stop a runaway simulation.
                type: object
                properties:
                  eventsPerInstant:
                    description: 'Maximum number of events within one millisecond of simulated time. Default: 20000000.'
                    type: integer
                    maximum: 1000000000000
                    minimum: 1
                    format: int64
                  pods:
                    description: 'Maximum number of pods at any time. Default: 1000000.'
                    type: integer
                    maximum: 10000000
                    minimum: 1
                    format: int32
              run:
                description: 'Has the operator run it, once for each generation; {} takes the defaults. Absent: without a
                  change, the operator only checks it. The command line ignores it.'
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
                    pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  memory:
                    description: 'Memory limit, at least 256Mi. Absent: the operator''s maximum; in a Job at most 1Gi, or
                      4Gi for tune.'
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^\+?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$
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
                      peak:
                        description: 'With spec.change.failOn or a duration of 24h or more, also judge at the usual peak of
                          the last 14 days. Default: true.'
                        type: boolean
                      minHistory:
                        description: 'Under spec.change.failOn, a cut is not evaluated with less history than this. Default:
                          168h.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
                  drills:
                    description: Drills to run on the baseline, and on spec.change, as `stowplan drill` does.
                    type: array
                    items:
                      type: string
                      enum:
                      - zone
                      - node
                      - spot
                      - upgrade
                      - traffic
                    maxItems: 5
                    x-kubernetes-list-type: atomic
                  schedule:
                    description: 'Cron schedule (UTC) on which it runs again. Empty: once for each generation.'
                    type: string
                    maxLength: 128
                  gateOnly:
                    description: 'Run only for the gates that name it, and never by itself. It excludes drills and schedule.
                      Default: false.'
                    type: boolean
                  tune:
                    description: 'Review the cluster: its costs, findings and advice. It needs live, and excludes drills and
                      any change.'
                    type: object
                    properties:
                      wholeCluster:
                        description: 'Run the whole cluster, and so advise on pools and profiles too. Default: false.'
                        type: boolean
                      lookback:
                        description: 'How much history containers are sized from. Absent: 14d, or spec.duration if that is
                          set.'
                        type: string
                        maxLength: 6
                        pattern: ^[1-9][0-9]{0,4}[mhd]$
                      only:
                        description: 'Workloads that may change, as NS or NS/NAME. Empty: all but kube-system.'
                        type: array
                        items:
                          type: string
                          maxLength: 320
                          minLength: 1
                        maxItems: 256
                        x-kubernetes-list-type: atomic
                      skip:
                        description: Workloads that stay as they are.
                        type: array
                        items:
                          type: string
                          maxLength: 320
                          minLength: 1
                        maxItems: 256
                        x-kubernetes-list-type: atomic
                      keep:
                        description: Settings that stay.
                        type: array
                        items:
                          type: string
                          enum:
                          - cpu
                          - memory
                          - hpa
                          - consolidation
                          - families
                          - scheduler
                        maxItems: 6
                        x-kubernetes-list-type: atomic
                      include:
                        description: Opportunities to patch too, if they save and harm nothing. It needs wholeCluster.
                        type: array
                        items:
                          type: string
                          enum:
                          - spot
                          - arm64
                        maxItems: 2
                        x-kubernetes-list-type: atomic
                      repairs:
                        description: 'Raise requests, limits and maxReplicas that are too low. Default: true.'
                        type: boolean
                      lowerLimits:
                        description: 'Shrink Guaranteed pods and equal memory limits too, if safe. Default: false.'
                        type: boolean
                      minReplicas:
                        description: 'No minReplicas is lowered below this. Default: 2.'
                        type: integer
                        maximum: 10000
                        minimum: 1
                        format: int32
                      margin:
                        description: 'Headroom of requests, such as 20%. Absent: by each container''s volatility.'
                        type: string
                        maxLength: 10
                        pattern: ^(100|[0-9]{1,2}(\.[0-9]{1,6})?)%$
                      maxTarget:
                        description: 'The highest CPU target of an HPA. Absent: 15 points above today''s, and at most 80%.'
                        type: string
                        maxLength: 10
                        pattern: ^(100|[0-9]{1,2}(\.[0-9]{1,6})?)%$
                      tolerance:
                        description: 'How much more of a workload''s CPU use may be above its requests than today. Default:
                          1%.'
                        type: string
                        maxLength: 10
                        pattern: ^(100|[0-9]{1,2}(\.[0-9]{1,6})?)%$
                      allow:
                        description: 'How much a metric may get worse, as in downtime: 60s.'
                        type: object
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        maxProperties: 32
                      by:
                        description: Also export the cost by this label of pods or namespaces, such as team.
                        type: string
                        maxLength: 317
                        pattern: ^([a-z0-9.-]{1,253}/)?[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$
                      trials:
                        description: Simulate at most this many candidates beyond the first advice.
                        type: integer
                        maximum: 10000
                        minimum: 0
                        format: int32
                      budget:
                        description: 'Instead of trials: how long it may take. With neither, only wholeCluster searches, for
                          10m.'
                        type: string
                        maxLength: 64
                        pattern: ^(0|((\d+(\.\d*)?|\.\d+)(h|m|[muµμn]?s))+)$
              ttlSecondsAfterFinished:
                description: 'The operator deletes it so long after its run, unless a gate names it. Absent: never.'
                type: integer
                maximum: 2147483647
                minimum: 0
                format: int32
            x-kubernetes-validations:
            - rule: has(self.duration) || (has(self.run) && has(self.run.live))
              message: must be set, unless spec.run.live is
              fieldPath: .duration
            - rule: '!has(self.change) || !has(self.candidates) || size(self.candidates) == 0'
              message: excludes candidates
              fieldPath: .change
            - rule: '!has(self.baseline) || self.baseline == '''' || (has(self.candidates) && self.candidates.exists(c, c.name
                == self.baseline))'
              message: baseline must be the name of a candidate
              fieldPath: .baseline
            - rule: (has(self.cluster) && has(self.cluster.objects) && size(self.cluster.objects) > 0) || (has(self.cluster)
                && has(self.cluster.nodeGroups) && size(self.cluster.nodeGroups) > 0) || (has(self.nodePools) && size(self.nodePools)
                > 0) || (has(self.run) && has(self.run.live))
              message: 'has no nodes: give nodeGroups, or Nodes as objects; or spec.nodePools; or set spec.run.live to {}
                to ask about this cluster'
              fieldPath: .cluster
          status:
            description: Whether it is valid, and how its run went.
            type: object
            properties:
              observedGeneration:
                description: The metadata.generation that this status is based on.
                type: integer
                minimum: 0
                format: int64
              conditions:
                description: 'Accepted; Ready: it runs, or ran; Succeeded and Finished, with spec.run; Harmless, with spec.change.
                  StatusRefused is added while the API server refuses the status of a run that is under way.'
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
                      description: Type of the condition.
                      type: string
                      maxLength: 316
                      minLength: 1
                    status:
                      description: Status of the condition.
                      type: string
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    reason:
                      description: Machine-readable reason for the status.
                      type: string
                      maxLength: 1024
                      minLength: 1
                    message:
                      description: Why, for readers.
                      type: string
                      maxLength: 32768
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      type: integer
                      minimum: 0
                      format: int64
                    lastTransitionTime:
                      description: When `status` last changed.
                      type: string
                      format: date-time
                maxItems: 16
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
              summary:
                description: The answer to this generation, in short.
                type: object
                properties:
                  state:
                    description: The reason of Ready, or Queued or Running during a later run.
                    type: string
                    maxLength: 64
                  headline:
                    description: That of lastResult, for a change that is not applied yet. Otherwise it equals outcome.
                    type: string
                    maxLength: 16
                  outcome:
                    description: 'That of lastResult. For a review: NeedsRepair, HasAdvice or NoAdvice. For an undo: that
                      of its payback.'
                    type: string
                    maxLength: 16
                  saving:
                    description: That of lastResult.
                    type: string
                    maxLength: 64
                  findingCount:
                    description: That of lastResult.
                    type: integer
                    minimum: 0
                    format: int64
                  verdict:
                    description: 'Deprecated: read outcome and the conditions. That of lastResult.'
                    type: string
                    maxLength: 64
                  drillSummary:
                    description: That of lastResult.
                    type: string
                    maxLength: 128
                  recommended:
                    description: That of lastResult.
                    type: string
                    maxLength: 63
                  backtestErrorPercent:
                    description: That of lastResult.
                    type: integer
                    minimum: 0
                    format: int64
                  message:
                    description: The headline, the progress of the first run, or why there is no answer.
                    type: string
                    maxLength: 256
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
                    description: The headline of the answer, or what went wrong.
                    type: string
                    maxLength: 4096
                  verdict:
                    description: 'Deprecated: read lastResult.outcome and the conditions. Passed, Failed (also by a drill),
                      or NoLimits for a Simulation whose goals have none.'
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
                  predicted:
                    description: The figures of the baseline; for a gate, of the judged generation.
                    type: object
                    properties:
                      nodes:
                        description: Mean number of nodes.
                        type: string
                        maxLength: 32
                      pendingSeconds:
                        description: 95% of the new pods had a node within this time.
                        type: string
                        maxLength: 32
                      costPerHour:
                        description: Mean cost of the nodes per hour.
                        type: string
                        maxLength: 32
                  drills:
                    description: The drills, the worst first.
                    type: array
                    items:
                      description: The result of one drill.
                      type: object
                      required:
                      - kind
                      - status
                      properties:
                        kind:
                          description: zone, node, spot, upgrade or traffic.
                          type: string
                          maxLength: 16
                        target:
                          description: The zone or node.
                          type: string
                          maxLength: 253
                        status:
                          description: passed, degraded, failed, not applicable or not evaluated.
                          type: string
                          maxLength: 16
                        summary:
                          description: The result in words.
                          type: string
                          maxLength: 4096
                        candidate:
                          description: 'The changed cluster that was drilled. Absent: the baseline.'
                          type: string
                          maxLength: 63
                        before:
                          description: The status without the change.
                          type: string
                          maxLength: 16
                        fix:
                          description: The first change that may fix it. It was not tried.
                          type: string
                          maxLength: 1000
                        durationSeconds:
                          description: How long an upgrade takes.
                          type: integer
                          minimum: 0
                          format: int64
                        headroom:
                          description: The largest multiple of the load that is served.
                          type: string
                          maxLength: 32
                    maxItems: 32
                    x-kubernetes-list-type: atomic
                  progress:
                    description: How far the run is that is under way, which may be the next one.
                    type: string
                    maxLength: 256
                  startTime:
                    description: When the run started.
                    type: string
                    format: date-time
                  completionTime:
                    description: When it ended.
                    type: string
                    format: date-time
                  requestedAt:
                    description: The annotation stowplan.io/requested-at when the run started.
                    type: string
                    maxLength: 256
                  version:
                    description: 'The version of Stowplan that answered. Absent: 0.12.0 or older.'
                    type: string
                    maxLength: 64
                  failures:
                    description: The attempts in a row that failed for a cause outside the Simulation.
                    type: integer
                    minimum: 0
                    format: int64
              lastResult:
                description: The last run that was completed, of any generation.
                type: object
                required:
                - reason
                - generation
                properties:
                  reason:
                    description: Queued, Running, Completed, or why it could not run.
                    type: string
                    maxLength: 64
                  message:
                    description: The headline of the answer, or what went wrong.
                    type: string
                    maxLength: 4096
                  verdict:
                    description: 'Deprecated: read lastResult.outcome and the conditions. Passed, Failed (also by a drill),
                      or NoLimits for a Simulation whose goals have none.'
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
                  predicted:
                    description: The figures of the baseline; for a gate, of the judged generation.
                    type: object
                    properties:
                      nodes:
                        description: Mean number of nodes.
                        type: string
                        maxLength: 32
                      pendingSeconds:
                        description: 95% of the new pods had a node within this time.
                        type: string
                        maxLength: 32
                      costPerHour:
                        description: Mean cost of the nodes per hour.
                        type: string
                        maxLength: 32
                  drills:
                    description: The drills, the worst first.
                    type: array
                    items:
                      description: The result of one drill.
                      type: object
                      required:
                      - kind
                      - status
                      properties:
                        kind:
                          description: zone, node, spot, upgrade or traffic.
                          type: string
                          maxLength: 16
                        target:
                          description: The zone or node.
                          type: string
                          maxLength: 253
                        status:
                          description: passed, degraded, failed, not applicable or not evaluated.
                          type: string
                          maxLength: 16
                        summary:
                          description: The result in words.
                          type: string
                          maxLength: 4096
                        candidate:
                          description: 'The changed cluster that was drilled. Absent: the baseline.'
                          type: string
                          maxLength: 63
                        before:
                          description: The status without the change.
                          type: string
                          maxLength: 16
                        fix:
                          description: The first change that may fix it. It was not tried.
                          type: string
                          maxLength: 1000
                        durationSeconds:
                          description: How long an upgrade takes.
                          type: integer
                          minimum: 0
                          format: int64
                        headroom:
                          description: The largest multiple of the load that is served.
                          type: string
                          maxLength: 32
                    maxItems: 32
                    x-kubernetes-list-type: atomic
                  progress:
                    description: How far the run is that is under way, which may be the next one.
                    type: string
                    maxLength: 256
                  startTime:
                    description: When the run started.
                    type: string
                    format: date-time
                  completionTime:
                    description: When it ended.
                    type: string
                    format: date-time
                  requestedAt:
                    description: The annotation stowplan.io/requested-at when the run started.
                    type: string
                    maxLength: 256
                  version:
                    description: 'The version of Stowplan that answered. Absent: 0.12.0 or older.'
                    type: string
                    maxLength: 64
                  failures:
                    description: The attempts in a row that failed for a cause outside the Simulation.
                    type: integer
                    minimum: 0
                    format: int64
                  generation:
                    description: The metadata.generation that was run.
                    type: integer
                    minimum: 0
                    format: int64
                  drillSummary:
                    description: The number of drills by status, the worst first.
                    type: string
                    maxLength: 128
                  headline:
                    description: 'The word that the message begins with: NoHarm, Caution, NotEvaluated or Harm. Of several
                      candidates, it is that of the best one, or else the worst word.'
                    type: string
                    maxLength: 16
                  outcome:
                    description: 'The worst outcome of the candidates. With Applied or PartlyApplied, the other fields keep
                      the answer from before, except for an undo. Absent: nothing is changed.'
                    type: string
                    maxLength: 16
                  saving:
                    description: What the change, the advice or the recommended candidate, saves a month.
                    type: string
                    maxLength: 64
                  currency:
                    description: The currency of all amounts.
                    type: string
                    maxLength: 32
                  candidates:
                    description: The first candidates, without the baseline.
                    type: array
                    items:
                      description: The answer about one change.
                      type: object
                      required:
                      - name
                      - outcome
                      properties:
                        name:
                          description: Name of the candidate; proposed for a change without alternatives.
                          type: string
                          maxLength: 63
                        outcome:
                          description: NoHarm, Harm or NotEvaluated; Applied if it never had an answer.
                          type: string
                          maxLength: 16
                        headline:
                          description: 'The word that its headline begins with: NoHarm, Caution, NotEvaluated or Harm.'
                          type: string
                          maxLength: 16
                        changes:
                          description: What it changes, as old and new values.
                          type: array
                          items:
                            type: string
                            maxLength: 1000
                          maxItems: 10
                          x-kubernetes-list-type: atomic
                        savingPerMonth:
                          description: 'Negative if it costs more, and 0 without a clear difference. Absent: not known.'
                          type: string
                          maxLength: 32
                        savingDoubt:
                          description: Why the saving may not be real.
                          type: string
                          maxLength: 1000
                        placement:
                          description: How a scheduler profile changes where pods land.
                          type: string
                          maxLength: 1000
                        wait:
                          description: The wait for new replicas, if it clearly changes.
                          type: object
                          required:
                          - message
                          - beforeSeconds
                          - afterSeconds
                          - stage
                          properties:
                            message:
                              description: The change in words.
                              type: string
                              maxLength: 1000
                            beforeSeconds:
                              description: The wait without the change.
                              type: integer
                              minimum: 0
                              format: int64
                            afterSeconds:
                              description: The wait with the change.
                              type: integer
                              minimum: 0
                              format: int64
                            stage:
                              description: 'The stage that moves most: autoscaler, node or start.'
                              type: string
                              maxLength: 16
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  findings:
                    description: 'The first findings: what speaks against the change, then its side effects, or without a
                      change, what is wrong with the cluster.'
                    type: array
                    items:
                      description: A problem with its fix.
                      type: object
                      required:
                      - message
                      properties:
                        code:
                          description: The code of the finding, failed check or gap, or the kind of harm.
                          type: string
                          maxLength: 64
                        object:
                          description: The first object that it is about.
                          type: string
                          maxLength: 400
                        message:
                          description: The problem in words.
                          type: string
                          maxLength: 1000
                        fix:
                          description: What would address it.
                          type: string
                          maxLength: 1000
                        set:
                          description: The fix as entries for spec.change.set.
                          type: array
                          items:
                            type: string
                            maxLength: 1000
                          maxItems: 10
                          x-kubernetes-list-type: atomic
                        trial:
                          description: 'What a short run of the fix showed: fixed, harmless (the run cannot show the problem),
                            failed or not-run.'
                          type: string
                          maxLength: 16
                        costPerMonth:
                          description: What the problem costs at most.
                          type: string
                          maxLength: 32
                    maxItems: 10
                    x-kubernetes-list-type: atomic
                  findingCount:
                    description: The number of all findings; the report has them.
                    type: integer
                    minimum: 0
                    format: int64
                  failedOn:
                    description: The conditions of change.failOn that are met, and max-cost-increase.
                    type: array
                    items:
                      type: string
                      maxLength: 1000
                    maxItems: 16
                    x-kubernetes-list-type: atomic
                  costPerMonth:
                    description: 'The cluster''s cost, for spec.run.tune. Absent: no prices.'
                    type: object
                    required:
                    - notRequested
                    properties:
                      used:
                        description: The cost of the requests that pods use.
                        type: string
                        maxLength: 32
                      idle:
                        description: The cost of what pods request and do not use.
                        type: string
                        maxLength: 32
                      requested:
                        description: The cost of all requests, where no usage is known.
                        type: string
                        maxLength: 32
                      notRequested:
                        description: The cost of the room that no pod requests.
                        type: string
                        maxLength: 32
                  advice:
                    description: The advice of spec.run.tune.
                    type: object
                    properties:
                      summary:
                        description: The cost, the saving, the repairs and the findings in one line.
                        type: string
                        maxLength: 256
                      hash:
                        description: 'A hash of the settings to change, without the amounts. Absent: no advice.'
                        type: string
                        maxLength: 64
                      isNew:
                        description: Whether that hash differs from the one of the run before.
                        type: boolean
                      savingPerMonth:
                        description: 'What all of it saves. Absent: no saving was shown.'
                        type: string
                        maxLength: 32
                      doubt:
                        description: The harm that a run of the advice showed. It then has only repairs.
                        type: string
                        maxLength: 1000
                      repairCount:
                        description: The number of repairs, which raise what is too low.
                        type: integer
                        minimum: 0
                        format: int64
                      repairs:
                        description: The first repairs.
                        type: array
                        items:
                          description: The advice about one workload or setting.
                          type: object
                          required:
                          - object
                          - change
                          properties:
                            object:
                              description: What it is about.
                              type: string
                              maxLength: 1000
                            change:
                              description: The old and new values.
                              type: string
                              maxLength: 1000
                            reason:
                              description: Why.
                              type: string
                              maxLength: 1000
                        maxItems: 10
                        x-kubernetes-list-type: atomic
                      changeCount:
                        description: The number of the other changes.
                        type: integer
                        minimum: 0
                        format: int64
                      changes:
                        description: Those that save most.
                        type: array
                        items:
                          description: The advice about one workload or setting.
                          type: object
                          required:
                          - object
                          - change
                          properties:
                            object:
                              description: What it is about.
                              type: string
                              maxLength: 1000
                            change:
                              description: The old and new values.
                              type: string
                              maxLength: 1000
                            reason:
                              description: Why.
                              type: string
                              maxLength: 1000
                        maxItems: 10
                        x-kubernetes-list-type: atomic
                      forJobs:
                        description: Packing, or a shorter timer, for pods that run once. The patches lack these.
                        type: array
                        items:
                          description: One setting. `reason` is the verdict of its plan.
                          type: object
                          required:
                          - object
                          - change
                          properties:
                            object:
                              description: What it is about.
                              type: string
                              maxLength: 1000
                            change:
                              description: The old and new values.
                              type: string
                              maxLength: 1000
                            reason:
                              description: Why.
                              type: string
                              maxLength: 1000
                            set:
                              description: The setting, as for --set or spec.change.set.
                              type: array
                              items:
                                type: string
                                maxLength: 1000
                              maxItems: 10
                              x-kubernetes-list-type: atomic
                            savingPerMonth:
                              description: 'What it saves alone. Absent: its plan could not tell.'
                              type: string
                              maxLength: 32
                        maxItems: 10
                        x-kubernetes-list-type: atomic
                  payback:
                    description: The answer to an undo in spec.change.patches.
                    type: object
                    properties:
                      outcome:
                        description: 'Paid, MayPay (no history confirms it), NoClearEffect, CostsMore or NotKnown. Without
                          the change in the cluster: RolledBack, NotApplied or ChangedSince.'
                        type: string
                        maxLength: 16
                      savingPerMonth:
                        description: 'What it saves at the replayed load, and 0 with NoClearEffect. Absent: not known.'
                        type: string
                        maxLength: 32
                      predictedSavingPerMonth:
                        description: What was predicted when it was planned.
                        type: string
                        maxLength: 32
                  assumptions:
                    description: What the answer about a change takes for granted.
                    type: array
                    items:
                      type: string
                      maxLength: 1000
                    maxItems: 10
                    x-kubernetes-list-type: atomic
                  restsOn:
                    description: The history and the checks that a pass rests on.
                    type: string
                    maxLength: 1000
                  changeHash:
                    description: A hash of the spec.change that was answered.
                    type: string
                    maxLength: 64
                  unappliedEdits:
                    description: How many of its edits the live cluster lacked then.
                    type: integer
                    minimum: 0
                    format: int64
