{{- $mode := include "ostor.declared.mode" . }}
{{- if $mode }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ostor.declared.name" . }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
data:
  declared.yaml: |
    {{- include "ostor.declared.file" . | nindent 4 }}
{{- end }}

{{- if eq $mode "job" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "ostor.declared.name" . }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 1
  ttlSecondsAfterFinished: 86400 # Keep the finished job for a day, so that people can read its log.
  template:
    metadata:
      labels: # The name differs from the store's, so that the services do not select this pod.
        app.kubernetes.io/name: ostor-apply
        app.kubernetes.io/instance: {{ .Release.Name }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      {{- include "ostor.pod" . | nindent 6 }}
      initContainers: {{- include "ostor.certificate" . | nindent 8 }}
      containers: {{- include "ostor.declared.container" . | nindent 8 }}
      volumes:
        {{- include "ostor.volumes" . | nindent 8 }}
        {{- include "ostor.declared.volumes" . | nindent 8 }}
      {{- if (.Values.affinity).nodeAffinity }}
      affinity: {{- pick .Values.affinity "nodeAffinity" | toYaml | nindent 8 }}
      {{- end }}
{{- end }}

{{- /*
helm uninstall leaves hooks behind, and the finished pod of the job above would keep the claim from
being deleted. So before an uninstall, this job of the same name replaces that job. It needs no pod,
and is deleted when it has succeeded.

Tools that only render the chart delete hooks themselves, and must not see one name twice. They do
not get this job, because for them lookup returns nothing, not even an empty list.
*/}}
{{- $name := include "ostor.declared.name" . }}
{{- if and .Values.cluster.enabled (lookup "batch/v1" "Job" .Release.Namespace (ternary "" $name (eq $mode "job"))) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  completions: 0
  template:
    spec:
      restartPolicy: Never
      {{- include "ostor.pod" . | nindent 6 }}
      containers:
        - name: none
          image: {{ include "ostor.image" . }}
          {{- include "ostor.container" . | nindent 10 }}
{{- end }}
