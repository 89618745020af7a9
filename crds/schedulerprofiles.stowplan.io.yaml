# Written by `make crds` from the models in operator/stowplan_operator/resources: do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: schedulerprofiles.stowplan.io
  labels:
    app.kubernetes.io/name: stowplan
    app.kubernetes.io/part-of: stowplan
spec:
  group: stowplan.io
  scope: Cluster
  names:
    kind: SchedulerProfile
    listKind: SchedulerProfileList
    plural: schedulerprofiles
    singular: schedulerprofile
    shortNames:
    - sprof
    categories:
    - stowplan
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: SCHEDULER
      type: string
      jsonPath: .spec.schedulerName
    - name: MODE
      type: string
      jsonPath: .spec.rollout.mode
    - name: READY
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: PENDING
      type: integer
      jsonPath: .status.pending
    - name: UTIL%
      type: integer
      jsonPath: .status.utilizationPercent
    - name: AGE
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: REASON
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
      priority: 1
    - name: AGREE%
      type: integer
      jsonPath: .status.shadow.agreementPercent
      priority: 1
    - name: STRATEGY
      type: string
      jsonPath: .spec.scoringStrategy.type
      priority: 1
    - name: GROUP
      type: string
      jsonPath: .spec.workers.group
      priority: 1
    - name: WORKERS
      type: integer
      jsonPath: .spec.workers.replicas
      priority: 1
    - name: LEADER
      type: string
      jsonPath: .status.workers[?(@.leading==true)].name
      priority: 1
    - name: HASH
      type: string
      jsonPath: .status.appliedHash
      priority: 1
    - name: GATE
      type: string
      jsonPath: .status.gate.verdict
      priority: 1
    selectableFields:
    - jsonPath: .spec.schedulerName
    - jsonPath: .spec.workers.group
    schema:
      openAPIV3Schema:
        type: object
        description: A profile of a scheduler, and the workers that run it.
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
            description: The profile, and how it is run.
            type: object
            required:
            - schedulerName
            properties:
              schedulerName:
                description: The name that pods ask for with spec.schedulerName. It cannot be changed. Of two profiles with
                  one name the older one counts.
                type: string
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: 'schedulerName cannot be changed: make another profile'
                  reason: FieldValueForbidden
              takeOver:
                description: 'Must be true for the name default-scheduler: its pods would otherwise be bound by two schedulers.
                  Set it when kube-scheduler no longer runs, or no longer has this name.'
                type: boolean
                default: false
              percentageOfNodesToScore:
                description: 'The search ends when so many nodes, in percent of all, are found feasible; never before 100
                  are. Absent or 0: 50 less the number of nodes divided by 125, at least 5.'
                type: integer
                maximum: 100
                minimum: 0
                format: int32
              plugins:
                description: Changes of the default plugins.
                type: object
                properties:
                  preEnqueue:
                    description: Before a pod enters the queue.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  queueSort:
                    description: 'The order of the queue: exactly one, and the same for a group of workers.'
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-validations:
                        - rule: size(self) <= 1
                          message: at most one plugin at queueSort
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  preFilter:
                    description: What filter needs to know about the pod, once per attempt.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  filter:
                    description: Which nodes a pod can run on.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  postFilter:
                    description: 'What is tried if there is none: preemption.'
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  preScore:
                    description: What score needs to know about the pod, once per attempt.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  score:
                    description: Which of the nodes is best.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  reserve:
                    description: What is set aside before binding, and given back if that fails.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  permit:
                    description: Whether binding begins, waits, or is denied.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  preBind:
                    description: What must be done before binding.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  bind:
                    description: How a pod is bound; at least one.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  postBind:
                    description: What is done after binding.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  multiPoint:
                    description: Plugins at every point that they implement.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  placementGenerate:
                    description: Placements of a group of pods; at most one.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-validations:
                        - rule: size(self) <= 1
                          message: at most one plugin at placementGenerate
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  placementScore:
                    description: Which of the placements is best.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  podGroupPostFilter:
                    description: What is tried for a group of pods that fits nowhere.
                    type: object
                    properties:
                      enabled:
                        description: Plugins that are added after the default ones, in this order. A default plugin that is
                          named here takes this place and weight.
                        type: array
                        items:
                          description: 'A plugin at an extension point (upstream: Plugin).'
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: 'How much its score counts. Absent or 0: 1. It counts at score, placementScore
                                and multiPoint only.'
                              type: integer
                              maximum: 2147483647
                              minimum: 0
                              format: int32
                          x-kubernetes-validations:
                          - rule: self.name != '*'
                            message: '* can be disabled only'
                            fieldPath: .name
                          - rule: '!has(self.weight) || self.weight == 0'
                            message: a weight counts at score, placementScore, multiPoint only
                            fieldPath: .weight
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      disabled:
                        description: Default plugins that are left out.
                        type: array
                        items:
                          description: A default plugin that is left out.
                          type: object
                          required:
                          - name
                          properties:
                            name:
                              description: Name of the plugin; * stands for all default plugins.
                              type: string
                              maxLength: 128
                              minLength: 1
                            weight:
                              description: Must be 0 or absent; configurations that kube-scheduler writes itself have it.
                              type: integer
                              maximum: 0
                              minimum: 0
                              format: int32
                        maxItems: 64
                        x-kubernetes-list-type: atomic
              pluginConfig:
                description: Arguments of plugins. Plugins that are not listed have their default ones.
                type: array
                items:
                  description: 'Arguments of one plugin (upstream: PluginConfig).'
                  type: object
                  required:
                  - name
                  properties:
                    name:
                      description: Name of the plugin.
                      type: string
                      maxLength: 128
                      minLength: 1
                    args:
                      description: Its arguments, of the kind <name>Args of kubescheduler.config.k8s.io/v1. apiVersion and
                        kind may be left out. They are checked by the operator, as a configuration file is; the condition
                        Accepted says what is wrong.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                maxItems: 64
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              scoringStrategy:
                description: Short for scoringStrategy in the args of NodeResourcesFit; instead of an entry in pluginConfig.
                type: object
                required:
                - type
                properties:
                  type:
                    description: LeastAllocated prefers empty nodes and so spreads pods. MostAllocated prefers full nodes
                      and so packs them. RequestedToCapacityRatio follows the function that is given.
                    type: string
                    enum:
                    - LeastAllocated
                    - MostAllocated
                    - RequestedToCapacityRatio
                  resources:
                    description: 'Resources that count. None: cpu and memory alike.'
                    type: array
                    items:
                      description: 'A resource and how much it counts (upstream: ResourceSpec).'
                      type: object
                      required:
                      - name
                      properties:
                        name:
                          description: Name of the resource, as in cpu or nvidia.com/gpu.
                          type: string
                          maxLength: 317
                          minLength: 1
                        weight:
                          description: 'How much it counts beside the others. Absent: 1.'
                          type: integer
                          maximum: 100
                          minimum: 1
                          format: int32
                    maxItems: 64
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                  requestedToCapacityRatio:
                    description: The function; for RequestedToCapacityRatio, and for that only.
                    type: object
                    required:
                    - shape
                    properties:
                      shape:
                        description: Its points by rising utilization; straight lines between them.
                        type: array
                        items:
                          description: 'A point of a piecewise linear function (upstream: UtilizationShapePoint).'
                          type: object
                          required:
                          - utilization
                          - score
                          properties:
                            utilization:
                              description: Percent of a node's allocatable that pods request.
                              type: integer
                              maximum: 100
                              minimum: 0
                              format: int32
                            score:
                              description: Score there, 0 to 10.
                              type: integer
                              maximum: 10
                              minimum: 0
                              format: int32
                        maxItems: 101
                        minItems: 1
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - rule: self.map(p, p.utilization).isSorted() && self.all(p, self.exists_one(q, q.utilization == p.utilization))
                          message: points must stand by rising utilization, each once
                x-kubernetes-validations:
                - rule: (self.type == 'RequestedToCapacityRatio') == has(self.requestedToCapacityRatio)
                  message: requestedToCapacityRatio must be set for the type RequestedToCapacityRatio, and for that only
                  fieldPath: .requestedToCapacityRatio
              extenders:
                description: HTTP services that filter and score nodes, trim preemption candidates, or bind. They need callExtenders,
                  and all profiles of a group of workers must have the same ones.
                type: array
                items:
                  description: 'An HTTP endpoint that filters, ranks, preempts or binds (upstream: Extender).'
                  type: object
                  required:
                  - urlPrefix
                  properties:
                    urlPrefix:
                      description: URL at which it is reached, without the verb.
                      type: string
                      maxLength: 2048
                      minLength: 1
                    filterVerb:
                      description: 'Appended to the URL for filter. Empty: it does not filter.'
                      type: string
                      maxLength: 253
                    preemptVerb:
                      description: The same for preemption.
                      type: string
                      maxLength: 253
                    prioritizeVerb:
                      description: The same for scores.
                      type: string
                      maxLength: 253
                    weight:
                      description: How much its scores count.
                      type: integer
                      maximum: 2147483647
                      minimum: 0
                      default: 0
                      format: int32
                    bindVerb:
                      description: The same as the other verbs, for binding.
                      type: string
                      maxLength: 253
                    enableHTTPS:
                      description: Whether to talk HTTPS.
                      type: boolean
                      default: false
                    tlsConfig:
                      description: How to talk HTTPS.
                      type: object
                      properties:
                        insecure:
                          description: Do not verify its certificate.
                          type: boolean
                          default: false
                        serverName:
                          description: Name that its certificate must have.
                          type: string
                          maxLength: 253
                        certFile:
                          description: File with the client's certificate.
                          type: string
                          maxLength: 4096
                        keyFile:
                          description: File with the client's key.
                          type: string
                          maxLength: 4096
                        caFile:
                          description: File with the authority's certificates.
                          type: string
                          maxLength: 4096
                        certData:
                          description: The client's certificate, base64.
                          type: string
                          maxLength: 65536
                        keyData:
                          description: The client's key, base64. Who may read the profile reads it.
                          type: string
                          maxLength: 65536
                        caData:
                          description: The authority's certificates, base64.
                          type: string
                          maxLength: 65536
                    httpTimeout:
                      description: 'Longest time for an answer, as in 5s. Empty: 5s.'
                      type: string
                      maxLength: 64
                    nodeCacheCapable:
                      description: Whether it knows the nodes, so that names are enough.
                      type: boolean
                      default: false
                    managedResources:
                      description: 'Resources that it looks after. None: it is asked about every pod.'
                      type: array
                      items:
                        description: 'A resource that an extender looks after (upstream: ExtenderManagedResource).'
                        type: object
                        required:
                        - name
                        properties:
                          name:
                            description: Name of the extended resource.
                            type: string
                            maxLength: 317
                            minLength: 1
                          ignoredByScheduler:
                            description: Whether NodeResourcesFit leaves it to the extender.
                            type: boolean
                            default: false
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                    ignorable:
                      description: Whether pods are scheduled if it does not answer.
                      type: boolean
                      default: false
                maxItems: 16
                x-kubernetes-list-type: atomic
              callExtenders:
                description: 'Must be true for a profile with extenders: the workers then send pods and nodes to those URLs.'
                type: boolean
                default: false
              scheduleGangs:
                description: Must be true for a profile that enables the plugin Coscheduling.
                type: boolean
                default: false
              rollout:
                description: What is done with the profile's decisions.
                type: object
                properties:
                  mode:
                    description: Active binds the pods that ask for schedulerName. Shadow decides about the pods of shadowOf,
                      without binding any, and reports how often it agrees with what happened. Paused does nothing; pods wait.
                    type: string
                    enum:
                    - Active
                    - Shadow
                    - Paused
                    default: Active
                  shadowOf:
                    description: The scheduler whose pods a shadow decides about.
                    type: string
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    default: default-scheduler
                  gate:
                    description: Until a new generation has passed it, the last good one runs.
                    type: object
                    required:
                    - simulation
                    properties:
                      simulation:
                        description: Name of the Simulation that is the scenario. It is run with the Active profile and with
                          this one.
                        type: string
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      require:
                        description: 'NoWorse: it keeps the limits of the Simulation''s goals, and no goal gets worse by more
                          than its tolerance. WithinLimits: it keeps the limits.'
                        type: string
                        enum:
                        - NoWorse
                        - WithinLimits
                        default: NoWorse
                      maxBacktestErrorPercent:
                        description: A live simulation whose backtest is off by more passes nothing.
                        type: integer
                        maximum: 1000
                        minimum: 0
                        default: 25
                        format: int32
                default: {}
              workers:
                description: The workers that run it.
                type: object
                properties:
                  group:
                    description: Name of the group. It cannot be changed.
                    type: string
                    maxLength: 40
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    default: default
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: 'group cannot be changed: delete the profile and make it anew'
                      reason: FieldValueForbidden
                  replicas:
                    description: Workers of the group. One of them leads, the others stand by and take over from it.
                    type: integer
                    maximum: 10
                    minimum: 1
                    default: 1
                    format: int32
                  runtime:
                    description: 'Child: a process beside the operator, without stand-by. Deployment: pods of their own. Absent:
                      what the operator was started with.'
                    type: string
                    enum:
                    - Child
                    - Deployment
                default: {}
                x-kubernetes-validations:
                - rule: '!has(self.runtime) || self.runtime != ''Child'' || self.replicas == 1'
                  message: replicas must be 1 with runtime Child, which has no stand-by
                  fieldPath: .replicas
            x-kubernetes-validations:
            - rule: self.schedulerName != 'default-scheduler' || self.takeOver
              message: 'default-scheduler needs takeOver: true, since kube-scheduler binds the pods of this name'
              fieldPath: .schedulerName
            - rule: '!has(self.scoringStrategy) || !has(self.pluginConfig) || !self.pluginConfig.exists(c, c.name == ''NodeResourcesFit'')'
              message: 'scoringStrategy is short for args of NodeResourcesFit: keep it or the entry in pluginConfig'
              fieldPath: .scoringStrategy
            - rule: self.rollout.mode != 'Shadow' || self.rollout.shadowOf != self.schedulerName
              message: shadowOf must be another scheduler than schedulerName
              fieldPath: .rollout.shadowOf
          status:
            description: What runs.
            type: object
            properties:
              observedGeneration:
                description: The metadata.generation that this status is about.
                type: integer
                minimum: 0
                format: int64
              appliedHash:
                description: Hash of the profile that the leading worker runs.
                type: string
                maxLength: 64
              hashVersion:
                description: How hashes are computed. Hashes of different versions say nothing about each other.
                type: integer
                minimum: 0
                format: int64
              lastGood:
                description: The last spec that was accepted.
                type: object
                required:
                - generation
                - hash
                properties:
                  generation:
                    description: Its metadata.generation.
                    type: integer
                    minimum: 0
                    format: int64
                  hash:
                    description: Its hash.
                    type: string
                    maxLength: 64
              workers:
                description: The workers, and what each of them runs.
                type: array
                items:
                  description: What one worker says that it runs.
                  type: object
                  required:
                  - name
                  properties:
                    name:
                      description: Name of the worker.
                      type: string
                      maxLength: 253
                      minLength: 1
                    generation:
                      description: The metadata.generation of the profile that it runs.
                      type: integer
                      minimum: 0
                      format: int64
                    hash:
                      description: Hash of the profile that it runs.
                      type: string
                      maxLength: 64
                    leading:
                      description: Whether it is the one that acts.
                      type: boolean
                maxItems: 64
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              pending:
                description: 'Pods of the profile that wait. Absent: not known.'
                type: integer
                minimum: 0
                format: int64
              utilizationPercent:
                description: 'Share of the nodes'' allocatable that pods request, in percent: cpu or memory, whichever is
                  more. Absent: not known.'
                type: integer
                minimum: 0
                format: int64
              shadow:
                description: 'Figures of a shadow since its worker started. agreementPercent: the share of compared pods for
                  which it chose the same node (agreed) or an equally good one (tied). Names that end in Percent are percentages;
                  the others count pods.'
                type: object
                additionalProperties:
                  type: integer
                  format: int64
                maxProperties: 64
              shadowSummary:
                description: The figures of a shadow in words.
                type: string
                maxLength: 1024
              gate:
                description: The simulation of the newest generation, with rollout.gate.
                type: object
                required:
                - reason
                - generation
                - simulation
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
                  generation:
                    description: The profile's metadata.generation that is judged.
                    type: integer
                    minimum: 0
                    format: int64
                  simulation:
                    description: Name of the Simulation.
                    type: string
                    maxLength: 253
                  simulationVersion:
                    description: Its UID and generation.
                    type: string
                    maxLength: 128
                  durationSeconds:
                    description: The simulated time.
                    type: integer
                    minimum: 0
                    format: int64
                  predicted:
                    description: The figures of the run with this generation.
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
              prediction:
                description: Predicted and observed figures of the last gated rollout.
                type: object
                required:
                - generation
                - hash
                - since
                - durationSeconds
                properties:
                  generation:
                    description: The generation that was rolled out.
                    type: integer
                    minimum: 0
                    format: int64
                  hash:
                    description: Its hash.
                    type: string
                    maxLength: 64
                  since:
                    description: When it was rolled out.
                    type: string
                    format: date-time
                  durationSeconds:
                    description: The simulated time. The cluster is observed for as long.
                    type: integer
                    minimum: 0
                    format: int64
                  predicted:
                    description: From the gate's simulation.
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
                  observed:
                    description: From the cluster.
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
                  samples:
                    description: How often the cluster was read.
                    type: integer
                    minimum: 0
                    format: int64
                  observedAt:
                    description: When it was read last.
                    type: string
                    format: date-time
              conditions:
                description: Ready, Accepted, Programmed, Degraded, Paused.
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
