{{- if or (eq .Release.Namespace "default") (hasPrefix "kube-" .Release.Namespace) }}
{{- fail (printf "Stowplan needs a namespace of its own, not %q: the operator may create workloads in it, and its NetworkPolicy applies to all its pods. Use --namespace stowplan-system --create-namespace." .Release.Namespace) }}
{{- end }}

{{- $hasScheduler := ne .Values.workers.runtime "none" }}
{{- if not $hasScheduler }}{{ include "stowplan.checkNoScheduler" .Values }}{{ end }}

{{- /* By kind or by name; everything else in the base is always installed. */}}
{{- $wanted := dict
  "Namespace" false
  "FlowSchema" .Values.flowSchemas.enabled
  "NetworkPolicy" .Values.networkPolicy.enabled
  "PodDisruptionBudget" .Values.podDisruptionBudget.enabled
  "ResourceQuota" (and .Values.resourceQuota.enabled $hasScheduler)
  "stowplan-worker" $hasScheduler
  "stowplan-workers" $hasScheduler
  "stowplan-child-workers" (eq .Values.workers.runtime "child")
  "stowplan-viewer" .Values.userRoles.enabled
  "stowplan-editor" .Values.userRoles.enabled
  "stowplan-admin" .Values.userRoles.enabled
}}
{{- range $object := include "stowplan.kustomization" (list . "base") | fromJsonArray }}
{{- if and (dig .kind true $wanted) (dig .metadata.name true $wanted) }}
{{- $id := printf "%s/%s" .kind .metadata.name }}
{{- if eq $id "Deployment/stowplan-operator" }}
{{- include "stowplan.operator" (list $ $object) }}
{{- else if eq $id "NetworkPolicy/stowplan-allowed" }}
{{- include "stowplan.networkPolicy" (list $.Values.networkPolicy $object) }}
{{- else if and (eq $id "Role/stowplan-operator") (not $hasScheduler) }}
{{- include "stowplan.noSchedulerRole" $object }}
{{- else if eq $id "ServiceAccount/stowplan-operator" }}
{{- with $.Values.operator.serviceAccountAnnotations }}{{ $_ := set $object.metadata "annotations" (deepCopy .) }}{{ end }}
{{- end }}
{{- include "stowplan.print" (list $ $object) }}
{{- end }}
{{- end }}
