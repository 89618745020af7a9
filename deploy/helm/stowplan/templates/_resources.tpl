{{/* A quantity of memory in MiB, rounded down. Argument: the quantity. */}}
{{- define "stowplan.mebibytes" -}}
{{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- divf (mulf (trimSuffix $unit (toString .)) (dig $unit 1 $units)) 1048576 | int64 }}
{{- end }}

{{/* Not empty if the review runs in the operator's pod. Argument: .Values. */}}
{{- define "stowplan.hostsReview" -}}
{{- if and (.simulations.review).enabled (ne ((.simulations.review.run).executor | default "") "Job") }}true{{ end }}
{{- end }}

{{/* The most memory of a run in the operator's pod, or nothing for the operator's own default. Argument: .Values. */}}
{{- define "stowplan.runMemory" -}}
{{- if .simulations.maxMemory }}{{ .simulations.maxMemory }}{{ else if include "stowplan.hostsReview" . }}2Gi{{ end }}
{{- end }}

{{/* Makes room for runs, and then applies operator.resources, in place. Arguments: .Values, a container's resources. */}}
{{- define "stowplan.resources" -}}
{{- $values := index . 0 }}
{{- $resources := index . 1 }}
{{- $ownLimits := $values.operator.resources.limits | default dict }}
{{- with include "stowplan.runMemory" $values }}
{{- $run := include "stowplan.mebibytes" . | int64 }}
{{- if gt $run 1024 }}{{ $_ := set $resources.limits "memory" (printf "%dMi" (add $run 1024)) }}{{ end }}
{{- if include "stowplan.hostsReview" $values }}
{{- /* The default covers the review of about 60 nodes. Whoever sets maxMemory expects a review to need it. */}}
{{- $review := ternary 640 $run (empty $values.simulations.maxMemory) }}
{{- $request := add (include "stowplan.mebibytes" $resources.requests.memory) $review }}
{{- /* A request above the user's own limit would make the Deployment invalid. */}}
{{- with $ownLimits.memory }}{{ $request = min $request (include "stowplan.mebibytes" .) }}{{ end }}
{{- $_ := set $resources.requests "memory" (printf "%dMi" $request) }}
{{- if not $ownLimits.cpu }}{{ $_ := set $resources.requests "cpu" "250m" }}{{ end }}
{{- end }}
{{- end }}
{{- $_ := mergeOverwrite $resources $values.operator.resources }}
{{- end }}
