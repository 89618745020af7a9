{{/* Applies the values to the operator's Deployment, in place. Arguments: root context, Deployment. */}}
{{- define "stowplan.operator" -}}
{{- $root := index . 0 }}
{{- $deployment := index . 1 }}
{{- $values := $root.Values }}
{{- $operator := $values.operator }}
{{- $template := $deployment.spec.template }}
{{- $pod := $template.spec }}
{{- $container := first $pod.containers }}
{{- $image := include "stowplan.image" $root }}

{{- $_ := set $deployment.spec "replicas" $operator.replicas }}
{{- $_ := merge $template.metadata.labels $operator.podLabels $values.commonLabels }}
{{- with $operator.podAnnotations }}{{ $_ := set $template.metadata "annotations" . }}{{ end }}

{{- $_ := unset $pod "priorityClassName" }}
{{- range $key, $value := pick $operator "nodeSelector" "tolerations" "affinity" "priorityClassName" "schedulerName" }}
{{- if $value }}{{ $_ := set $pod $key $value }}{{ end }}
{{- end }}
{{- with $values.imagePullSecrets }}{{ $_ := set $pod "imagePullSecrets" . }}{{ end }}
{{- $_ := mergeOverwrite $pod.securityContext $operator.podSecurityContext }}
{{- $_ := set $pod "volumes" (concat $pod.volumes $operator.extraVolumes) }}

{{- $_ := set $container "image" $image }}
{{- $_ := set $container "imagePullPolicy" $values.image.pullPolicy }}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts $operator.extraVolumeMounts) }}
{{- with $operator.envFrom }}{{ $_ := set $container "envFrom" . }}{{ end }}

{{- if eq $values.workers.runtime "deployment" }}
{{- range ($root.Files.Get "files/kustomize/separate-workers/kustomization.yaml" | fromYaml).patches }}
{{- if .target }}
{{- range fromYamlArray .patch }}
{{- if hasSuffix "/resources" .path }}{{ $_ := set $container "resources" .value }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- $_ := mergeOverwrite $container.resources $operator.resources }}

{{- $args := list }}
{{- range $container.args }}
{{- $args = append $args (ternary (printf "--runtime=%s" $values.workers.runtime) . (hasPrefix "--runtime=" .)) }}
{{- end }}
{{- with $operator.logLevel }}{{ $args = append $args (printf "--log-level=%s" .) }}{{ end }}
{{- with $operator.logFormat }}{{ $args = append $args (printf "--log-format=%s" .) }}{{ end }}
{{- $_ := set $container "args" (concat $args $operator.extraArgs) }}

{{- $env := $container.env }}
{{- range $env }}
{{- if eq .name "STOWPLAN_WORKER_IMAGE" }}{{ $_ := set . "value" $image }}{{ end }}
{{- end }}
{{- with $values.workers.pod }}{{ $env = append $env (dict "name" "STOWPLAN_WORKER_POD" "value" (toJson .)) }}{{ end }}
{{- with $operator.schedulerName }}{{ $env = append $env (dict "name" "STOWPLAN_WORKER_SCHEDULER_NAME" "value" .) }}{{ end }}
{{- $_ := set $container "env" (concat $env $operator.env) }}
{{- end }}
