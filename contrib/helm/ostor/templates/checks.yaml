{{- /*
This file refuses values that would take a running store down. helm renders all templates before it
changes anything, so a refusal does no harm. The checks read only what every release of the chart
has written. Without access to Kubernetes, as in "helm template", lookup finds nothing.
*/ -}}
{{- $name := include "ostor.name" . }}
{{- $advice := printf "Nothing was changed. helm forgets earlier values when it gets new ones, so pass all of them with -f. This shows them: helm get values %s -n %s" .Release.Name .Release.Namespace }}
{{- $pod := dig "spec" "template" "spec" dict (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- $claim := dict }}
{{- if not .Values.storage.existingClaim }}
{{- $claim = lookup "v1" "PersistentVolumeClaim" .Release.Namespace $name }}
{{- end }}

{{- /* Prefer the chart's claim to find out whether the store is a cluster. It outlives an uninstall, and no failed upgrade changes it. */}}
{{- $wasCluster := .Values.cluster.enabled }}
{{- if $claim }}
{{- $wasCluster = has "ReadWriteMany" $claim.spec.accessModes }}
{{- else if $pod }}
{{- $wasCluster = has "ostor-agentd" (first $pod.containers).command }}
{{- end }}
{{- if ne $wasCluster .Values.cluster.enabled }}
{{- fail (printf "these values would turn %s (cluster.enabled). %s" (ternary "a cluster into one pod" "one pod into a cluster" $wasCluster) $advice) }}
{{- end }}

{{- range $pod.volumes }}
{{- if and (eq .name "data") (not $.Values.storage.existingClaim) (not $claim) (not ($.Values.restore).enabled) (ne .persistentVolumeClaim.claimName $name) }}
{{- fail (printf "these values would replace the volume %s with an empty one (storage.existingClaim). %s" .persistentVolumeClaim.claimName $advice) }}
{{- end }}
{{- end }}

{{- if and $claim .Values.storage.storageClass (ne .Values.storage.storageClass (dig "spec" "storageClassName" "" $claim)) }}
{{- fail (printf "the claim %s cannot get another class (storage.storageClass). %s" $name $advice) }}
{{- end }}

{{- if and $pod (eq .Values.image.repository "ostor") }}
{{- $image := (first $pod.containers).image }}
{{- if not (regexMatch "(^|library/)ostor:" $image) }}
{{- fail (printf "these values would replace the image %s with the default, docker.io/library/ostor (image.repository). %s" $image $advice) }}
{{- end }}
{{- end }}
