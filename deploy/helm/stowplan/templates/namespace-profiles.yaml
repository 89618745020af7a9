{{- if .Values.namespaceProfiles.enabled }}
{{- $version := "admissionregistration.k8s.io/v1" }}
{{- if semverCompare "<1.36.0-0" .Capabilities.KubeVersion.Version }}
{{- $version = "admissionregistration.k8s.io/v1beta1" }}
{{- if not (.Capabilities.APIVersions.Has (printf "%s/MutatingAdmissionPolicy" $version)) }}
{{- fail "namespaceProfiles.enabled needs Kubernetes 1.36, or 1.34 with the MutatingAdmissionPolicy feature gate and admissionregistration.k8s.io/v1beta1 enabled" }}
{{- end }}
{{- end }}
{{- range include "stowplan.kustomization" (list . "namespace-profiles") | fromJsonArray }}
{{- include "stowplan.print" (list $ (set . "apiVersion" $version)) }}
{{- end }}
{{- end }}
