# What a snapshot lists; `make crds` writes these rules.
# The account stowplan-simulation exists only with ../simulation-jobs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stowplan-snapshots
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
rules:
- apiGroups: [""]
  resources: [events, limitranges, namespaces, nodes, persistentvolumeclaims, persistentvolumes, pods, podtemplates,
    replicationcontrollers, resourcequotas, serviceaccounts, services]
  verbs: [list]
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingadmissionpolicies, mutatingwebhookconfigurations, validatingwebhookconfigurations]
  verbs: [list]
- apiGroups: [aks.azure.com]
  resources: [schedulerconfigurations]
  verbs: [list]
- apiGroups: [apps]
  resources: [daemonsets, deployments, replicasets, statefulsets]
  verbs: [list]
- apiGroups: [argoproj.io]
  resources: [rollouts]
  verbs: [list]
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
  verbs: [list]
- apiGroups: [autoscaling.k8s.io]
  resources: [verticalpodautoscalers]
  verbs: [list]
- apiGroups: [autoscaling.x-k8s.io]
  resources: [capacitybuffers]
  verbs: [list]
- apiGroups: [batch]
  resources: [cronjobs, jobs]
  verbs: [list]
- apiGroups: [cloud.google.com]
  resources: [computeclasses]
  verbs: [list]
- apiGroups: [cluster.x-k8s.io]
  resources: [machinedeployments, machinepools, machinesets]
  verbs: [list]
- apiGroups: [config.openshift.io]
  resources: [schedulers]
  verbs: [list]
- apiGroups: [eks.amazonaws.com]
  resources: [nodeclasses]
  verbs: [list]
- apiGroups: [karpenter.azure.com]
  resources: [aksnodeclasses]
  verbs: [list]
- apiGroups: [karpenter.k8s.aws]
  resources: [ec2nodeclasses]
  verbs: [list]
- apiGroups: [karpenter.k8s.gcp]
  resources: [gcenodeclasses]
  verbs: [list]
- apiGroups: [karpenter.sh]
  resources: [nodeclaims, nodeoverlays, nodepools]
  verbs: [list]
- apiGroups: [keda.sh]
  resources: [scaledjobs, scaledobjects]
  verbs: [list]
- apiGroups: [machine.openshift.io]
  resources: [machinesets]
  verbs: [list]
- apiGroups: [node.k8s.io]
  resources: [runtimeclasses]
  verbs: [list]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list]
- apiGroups: [resource.k8s.io]
  resources: [deviceclasses, devicetaintrules, resourceclaims, resourceclaimtemplates, resourceslices]
  verbs: [list]
- apiGroups: [scheduling.k8s.io]
  resources: [podgroups, priorityclasses]
  verbs: [list]
- apiGroups: [scheduling.x-k8s.io]
  resources: [podgroups]
  verbs: [list]
- apiGroups: [storage.k8s.io]
  resources: [csidrivers, csinodes, csistoragecapacities, storageclasses, volumeattachments]
  verbs: [list]
- apiGroups: [stowplan.io]
  resources: [nodepools, schedulerprofiles]
  verbs: [list]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [cilium-config, cluster-autoscaler-priority-expander, cluster-autoscaler-status]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: stowplan-snapshots
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: stowplan-snapshots
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
- kind: ServiceAccount
  name: stowplan-simulation
  namespace: stowplan-system
---
# The report of a live Simulation is served only to those who may list pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stowplan-report-access
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
rules:
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: stowplan-report-access
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: stowplan-report-access
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
