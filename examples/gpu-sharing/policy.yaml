# Sends pods that ask for GPU memory to the scheduler with the extender. HAMi does this with a webhook.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: gpu-sharing
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  matchConditions:
  - name: names-no-scheduler
    expression: object.spec.schedulerName == 'default-scheduler'
  - name: asks-for-gpu-memory
    expression: object.spec.containers.exists(c, 'example.com/gpumem' in c.?resources.?limits.orValue({}))
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: "[JSONPatch{op: 'replace', path: '/spec/schedulerName', value: 'gpu-sharing'}]"
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: gpu-sharing
spec:
  policyName: gpu-sharing
