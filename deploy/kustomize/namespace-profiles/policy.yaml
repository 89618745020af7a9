# New pods in a namespace labelled stowplan.io/profile=NAME get the schedulerName of that SchedulerProfile. A pod stays
# with kube-scheduler if the profile does not exist or binds no pods, so a typo in the label leaves nothing pending.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: stowplan-namespace-profiles
  labels:
    app.kubernetes.io/name: stowplan
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
  paramKind:
    apiVersion: stowplan.io/v1alpha1
    kind: SchedulerProfile
  matchConstraints:
    matchPolicy: Equivalent
    objectSelector:
      matchExpressions:
      - {key: stowplan.io/route, operator: NotIn, values: ["false"]}
    namespaceSelector:
      matchExpressions:
      - {key: stowplan.io/profile, operator: Exists}
      - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, stowplan-system]}
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: Namespaced}
  matchConditions:
  - name: pod-names-no-scheduler-or-node
    expression: object.spec.schedulerName == 'default-scheduler' && object.spec.?nodeName.orValue('') == ''
  # The network, DNS and the node autoscaler must be able to start while Stowplan is down.
  - name: pod-is-not-critical
    expression: >-
      !(object.spec.?priorityClassName.orValue('') in ['system-node-critical', 'system-cluster-critical'])
      && !object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'DaemonSet')
  # Its PodGroup may be one of Kubernetes' own gangs, which only kube-scheduler starts together.
  - name: pod-has-no-native-group
    expression: >-
      !has(object.spec.schedulingGroup)
      || object.metadata.?labels[?'scheduling.x-k8s.io/pod-group'].orValue('') != ''
  - name: profile-binds-pods
    expression: params.?status.?running.?mode.orValue('') == 'Active'
  # The status is stale while no operator runs, so a pause or a deletion must work without it.
  - name: profile-is-wanted
    expression: >-
      params.spec.?rollout.?mode.orValue('Active') == 'Active' && !has(params.metadata.deletionTimestamp)
  # A refused edit can hide an accepted Shadow or Paused spec that the workers are about to load.
  - name: profile-keeps-its-mode
    expression: >-
      params.?status.?lastGood.?generation.orValue(0) == params.metadata.generation
      || params.?status.?conditions.orValue([]).exists(c, c.type == 'Programmed' && c.status == 'True')
  # A match condition cannot read the namespace's labels.
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: >-
        namespaceObject.metadata.labels['stowplan.io/profile'] == params.metadata.name
        ? [JSONPatch{op: 'replace', path: '/spec/schedulerName', value: params.spec.schedulerName}]
        : []
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: stowplan-namespace-profiles
  labels:
    app.kubernetes.io/name: stowplan
spec:
  policyName: stowplan-namespace-profiles
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
