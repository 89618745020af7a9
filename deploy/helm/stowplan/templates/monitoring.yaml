{{- $values := .Values.monitoring }}

{{- if $values.podMonitor.enabled }}
{{- range include "stowplan.read" (list . "files/monitoring/pod-monitors.yaml") | fromJsonArray }}
{{- $_ := merge .metadata.labels $values.podMonitor.labels }}
{{- range .spec.podMetricsEndpoints }}{{ $_ := set . "interval" $values.podMonitor.interval }}{{ end }}
{{- include "stowplan.print" (list $ .) }}
{{- end }}
{{- end }}

{{- if $values.prometheusRule.enabled }}
{{- $spec := .Files.Get "files/monitoring/alerts.yaml" | fromYaml }}
{{- $unknown := $values.prometheusRule.disabled }}
{{- range $group := $spec.groups }}
{{- $rules := list }}
{{- range $group.rules }}
{{- $unknown = without $unknown .alert }}
{{- if not (has .alert $values.prometheusRule.disabled) }}{{ $rules = append $rules . }}{{ end }}
{{- end }}
{{- $_ := set $group "rules" $rules }}
{{- end }}
{{- with $unknown }}{{ fail (printf "monitoring.prometheusRule.disabled: no alert is named %s" (join ", " .)) }}{{ end }}
{{- $labels := merge (dict "app.kubernetes.io/name" "stowplan") $values.prometheusRule.labels }}
{{- $metadata := dict "name" "stowplan" "namespace" .Release.Namespace "labels" $labels }}
{{- include "stowplan.print" (list . (dict "apiVersion" "monitoring.coreos.com/v1" "kind" "PrometheusRule" "metadata" $metadata "spec" $spec)) }}
{{- end }}

{{- if $values.dashboards.enabled }}
{{- $labels := merge (dict "app.kubernetes.io/name" "stowplan") $values.dashboards.labels }}
{{- $metadata := dict "name" "stowplan-dashboards" "namespace" .Release.Namespace "labels" $labels }}
{{- $data := (.Files.Glob "files/monitoring/dashboards/*.json").AsConfig | fromYaml }}
{{- include "stowplan.print" (list . (dict "apiVersion" "v1" "kind" "ConfigMap" "metadata" $metadata "data" $data)) }}
{{- end }}
