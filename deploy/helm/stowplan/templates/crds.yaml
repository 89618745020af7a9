{{- /* Templates, because Helm never upgrades a crds/ directory. Edited as text: parsing would round their 64-bit bounds. */}}
{{- if .Values.crds.enabled }}
{{- $annotations := dict }}
{{- if .Values.crds.keep }}
{{- $_ := set $annotations "helm.sh/resource-policy" "keep" }}
{{- $_ := set $annotations "argocd.argoproj.io/sync-options" "Delete=false,Prune=false" }}
{{- end }}
{{- if .Values.argocd.syncWaves }}{{ $_ := set $annotations "argocd.argoproj.io/sync-wave" "-1" }}{{ end }}
{{- range (.Files.Get "files/crds/kustomization.yaml" | fromYaml).resources }}
{{- $text := include "stowplan.text" (list $ (printf "files/crds/%s" .)) }}
{{- with $annotations }}
{{- $text = replace "\nmetadata:\n" (printf "\nmetadata:\n  annotations:%s\n" (toYaml . | nindent 4)) $text }}
{{- end }}
---
{{ $text }}
{{- end }}
{{- end }}
