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

{{- if eq $values.workers.runtime "none" }}
{{- $_ := set $deployment.spec "replicas" 1 }}
{{- $_ := set $template.metadata.annotations "stowplan.io/min-ready" "0" }}
{{- end }}
{{- if not (kindIs "invalid" $operator.replicas) }}{{ $_ := set $deployment.spec "replicas" $operator.replicas }}{{ end }}
{{- $_ := merge $template.metadata.labels $operator.podLabels $values.commonLabels }}
{{- with $operator.podAnnotations }}{{ $_ := mergeOverwrite $template.metadata.annotations . }}{{ end }}

{{- $_ := unset $pod "priorityClassName" }}
{{- range $key, $value := pick $operator "nodeSelector" "tolerations" "affinity" "priorityClassName" "schedulerName" }}
{{- if $value }}{{ $_ := set $pod $key $value }}{{ end }}
{{- end }}
{{- if and (eq $values.workers.runtime "none") (eq $operator.priorityClassName "system-cluster-critical") }}
{{- $_ := unset $pod "priorityClassName" }}
{{- end }}
{{- with $values.imagePullSecrets }}{{ $_ := set $pod "imagePullSecrets" . }}{{ end }}
{{- /* OpenShift assigns IDs from the namespace's range, and refuses others. */}}
{{- if $root.Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- $_ := set $pod "securityContext" (omit $pod.securityContext "runAsUser" "runAsGroup" "fsGroup") }}
{{- end }}
{{- $_ := mergeOverwrite $pod.securityContext $operator.podSecurityContext }}
{{- /* An empty string removes a field, since null does not survive a parent chart or Argo CD. */}}
{{- range $key, $value := $operator.podSecurityContext }}
{{- if eq (toString $value) "" }}{{ $_ := unset $pod.securityContext $key }}{{ end }}
{{- end }}
{{- $_ := set $pod "volumes" (concat $pod.volumes $operator.extraVolumes) }}

{{- $_ := set $container "image" $image }}
{{- $_ := set $container "imagePullPolicy" $values.image.pullPolicy }}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts $operator.extraVolumeMounts) }}
{{- with $operator.envFrom }}{{ $_ := set $container "envFrom" . }}{{ end }}

{{- if ne $values.workers.runtime "child" }}
{{- range ($root.Files.Get "files/kustomize/separate-workers/kustomization.yaml" | fromYaml).patches }}
{{- if .target }}
{{- range fromYamlArray .patch }}
{{- if hasSuffix "/resources" .path }}{{ $_ := set $container "resources" .value }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- include "stowplan.resources" (list $values $container.resources) }}

{{- $args := list }}
{{- range $container.args }}
{{- $args = append $args (ternary (printf "--runtime=%s" $values.workers.runtime) . (hasPrefix "--runtime=" .)) }}
{{- end }}
{{- range include "stowplan.components" $root | fromJsonArray }}
{{- range ($root.Files.Get (printf "files/kustomize/components/%s/kustomization.yaml" .) | fromYaml).patches }}
{{- range fromYamlArray .patch }}
{{- if hasSuffix "/args/-" .path }}{{ $args = append $args .value }}{{ end }}
{{- if hasSuffix "/volumeMounts/-" .path }}{{ $_ := set $container "volumeMounts" (append $container.volumeMounts .value) }}{{ end }}
{{- if hasSuffix "/volumes/-" .path }}{{ $_ := set $pod "volumes" (append $pod.volumes .value) }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- range $values.pools.scaleTargets }}
{{- $args = append $args (printf "--allow-scale-target=%s/%s/%s" .resource (.namespace | default "") .name) }}
{{- end }}
{{- with ($values.pools.managementKubeconfig).secret }}
{{- if eq $values.workers.runtime "child" }}
{{- fail "pools.managementKubeconfig.secret needs workers.runtime=deployment: a child worker's plugins could read this credential, which may delete Machines" }}
{{- end }}
{{- /* Optional, so that a missing Secret stops the pools and not the scheduler. A subPath would miss a rotation. */}}
{{- $item := dict "key" ($values.pools.managementKubeconfig.key | default "value") "path" "kubeconfig" }}
{{- $volume := dict "name" "stowplan-management" "secret" (dict "secretName" . "items" (list $item) "optional" true) }}
{{- $mount := dict "name" $volume.name "mountPath" "/etc/stowplan-management" "readOnly" true }}
{{- $_ := set $pod "volumes" (append $pod.volumes $volume) }}
{{- $_ := set $container "volumeMounts" (append $container.volumeMounts $mount) }}
{{- $args = append $args (printf "--management-kubeconfig=%s/%s" $mount.mountPath $item.path) }}
{{- end }}
{{- if and $values.simulations.live.prometheusURLs (not $values.simulations.live.enabled) }}
{{- fail "simulations.live.prometheusURLs needs simulations.live.enabled=true" }}
{{- end }}
{{- range $values.simulations.live.prometheusURLs }}{{ $args = append $args (printf "--simulation-prometheus=%s" .) }}{{ end }}
{{- with $values.simulations.live.prometheusSecret }}
{{- if not $values.simulations.live.prometheusURLs }}{{ fail "simulations.live.prometheusSecret needs simulations.live.prometheusURLs" }}{{ end }}
{{- /* Optional, so that a missing Secret fails the runs and not the scheduler. */}}
{{- $volume := dict "name" "stowplan-prometheus" "secret" (dict "secretName" . "optional" true) }}
{{- $mount := dict "name" $volume.name "mountPath" "/etc/stowplan-prometheus" "readOnly" true }}
{{- $_ := set $pod "volumes" (append $pod.volumes $volume) }}
{{- $_ := set $container "volumeMounts" (append $container.volumeMounts $mount) }}
{{- $args = append $args (printf "--simulation-prometheus-secret=%s" $mount.mountPath) }}
{{- end }}
{{- range $name, $value := $values.simulations.live.clusterLabels }}{{ $args = append $args (printf "--simulation-cluster-label=%s=%s" $name $value) }}{{ end }}
{{- if $values.simulations.live.allowNewQueries }}{{ $args = append $args "--simulation-allow-new-queries" }}{{ end }}
{{- range $values.simulations.daskAddresses }}{{ $args = append $args (printf "--simulation-dask=%s" .) }}{{ end }}
{{- with $values.simulations.maxTime }}{{ $args = append $args (printf "--simulation-max-time=%s" .) }}{{ end }}
{{- with include "stowplan.runMemory" $values }}{{ $args = append $args (printf "--simulation-max-memory=%s" .) }}{{ end }}
{{- with $values.simulations.maxDisk | default (include "stowplan.runMemory" $values) }}
{{- $disk := max 512 (include "stowplan.mebibytes" .) }}
{{- $args = append $args (printf "--simulation-max-disk=%dMi" $disk) }}
{{- range $pod.volumes }}{{ if eq .name "tmp" }}{{ $_ := set .emptyDir "sizeLimit" (printf "%dMi" (mul 2 $disk)) }}{{ end }}{{ end }}
{{- end }}
{{- with $values.simulations.jobs.maxMemory }}{{ $args = append $args (printf "--simulation-job-max-memory=%s" .) }}{{ end }}
{{- if $values.monitoring.exposePodMetrics }}{{ $args = append $args "--expose-pod-metrics" }}{{ end }}
{{- with $operator.logLevel }}{{ $args = append $args (printf "--log-level=%s" .) }}{{ end }}
{{- with $operator.logFormat }}{{ $args = append $args (printf "--log-format=%s" .) }}{{ end }}
{{- $_ := set $container "args" (concat $args $operator.extraArgs) }}

{{- $env := $container.env }}
{{- range $env }}
{{- if eq .name "STOWPLAN_WORKER_IMAGE" }}{{ $_ := set . "value" $image }}{{ end }}
{{- end }}
{{- with $values.commonLabels }}{{ $env = append $env (dict "name" "STOWPLAN_COMMON_LABELS" "value" (toJson .)) }}{{ end }}
{{- with $values.workers.pod }}{{ $env = append $env (dict "name" "STOWPLAN_WORKER_POD" "value" (toJson .)) }}{{ end }}
{{- with $operator.schedulerName }}{{ $env = append $env (dict "name" "STOWPLAN_WORKER_SCHEDULER_NAME" "value" .) }}{{ end }}
{{- $_ := set $container "env" (concat $env $operator.env) }}
{{- end }}
