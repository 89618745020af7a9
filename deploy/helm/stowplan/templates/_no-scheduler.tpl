{{/* Fails for a value that needs more permissions than workers.runtime=none grants. Argument: .Values. */}}
{{- define "stowplan.checkNoScheduler" -}}
{{- $needs := dict }}
{{- if .pools.kwok.enabled }}{{ $_ := set $needs "pools.kwok.enabled" "create and drain nodes" }}{{ end }}
{{- if .pools.scaleTargets }}{{ $_ := set $needs "pools.scaleTargets" "resize node groups" }}{{ end }}
{{- if .namespaceProfiles.enabled }}{{ $_ := set $needs "namespaceProfiles.enabled" "change new pods" }}{{ end }}
{{- range .operator.extraArgs }}
{{- if regexMatch "^--(runtime|allow-kwok-pools|allow-scale-target)(=|$)" . }}
{{- $_ := set $needs (printf "%s in operator.extraArgs" .) "change pods or nodes" }}
{{- end }}
{{- end }}
{{- range $value, $need := $needs }}
{{- fail (printf "%s lets Stowplan %s, which workers.runtime=none rules out. Unset it, or set workers.runtime to child or deployment." $value $need) }}
{{- end }}
{{- end }}

{{/* Takes the permission to create and change workers out of the operator's Role, in place. Argument: the Role. */}}
{{- define "stowplan.noSchedulerRole" -}}
{{- range .rules }}
{{- if or (has "deployments" .resources) (has "poddisruptionbudgets" .resources) }}
{{- $_ := set . "verbs" (without .verbs "create" "patch") }}
{{- end }}
{{- end }}
{{- end }}
