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
    objectSelector: {}
    namespaceSelector:
      matchExpressions:
      - {key: stowplan.io/profile, operator: Exists}
      - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, stowplan-system]}
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: Namespaced}
  matchConditions:
  - name: pod-names-no-scheduler
    expression: object.spec.schedulerName == 'default-scheduler'
  # The status has the mode that runs. The spec may hold a newer one that was refused.
  - name: profile-binds-pods
    expression: >-
      params.?status.?conditions.orValue([]).exists(c, c.type == 'Paused' && c.message == 'rollout.mode is Active')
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
