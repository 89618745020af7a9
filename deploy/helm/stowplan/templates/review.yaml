{{- if (.Values.simulations.review).enabled }}
{{- if not .Values.simulations.live.enabled }}{{ fail "simulations.review.enabled needs simulations.live.enabled=true" }}{{ end }}
{{- $review := include "stowplan.kustomization" (list . "review") | fromJsonArray | first }}
{{- $_ := mergeOverwrite $review.spec.run (.Values.simulations.review.run | default dict) }}

{{- /* In the last wave, so that no sync waits for its run. */}}
{{- $annotations := ternary (dict "argocd.argoproj.io/sync-wave" "1000") dict .Values.argocd.syncWaves }}

{{- /*
Helm checks a release's objects before it installs the CRDs among them. So while the cluster's CRD lacks run.tune, the
review is a hook, with the marks that let the next upgrade adopt it. `helm template` sees no cluster, and gets no hook.
*/}}
{{- if and .Values.crds.enabled (lookup "v1" "Namespace" "" "kube-system") }}
{{- $definition := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "simulations.stowplan.io" }}
{{- $version := dig "spec" "versions" (list dict) $definition | first }}
{{- if not (dig "schema" "openAPIV3Schema" "properties" "spec" "properties" "run" "properties" "tune" "" $version) }}
{{- $_ := set $annotations "helm.sh/hook" "post-install,post-upgrade" }}
{{- $_ := set $annotations "meta.helm.sh/release-name" .Release.Name }}
{{- $_ := set $annotations "meta.helm.sh/release-namespace" .Release.Namespace }}
{{- $_ := set $review.metadata "labels" (dict "app.kubernetes.io/managed-by" "Helm") }}
{{- /* A hook would replace a Simulation of that name. */}}
{{- if $definition }}{{ if lookup "stowplan.io/v1alpha1" "Simulation" "" $review.metadata.name }}
{{- fail "simulations.review.enabled: the cluster already has a Simulation named nightly: add run.tune to it, or delete it" }}
{{- end }}{{ end }}
{{- end }}
{{- end }}
{{- with $annotations }}{{ $_ := set $review.metadata "annotations" . }}{{ end }}
{{- include "stowplan.print" (list . $review) }}
{{- end }}
