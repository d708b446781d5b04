{{- $name := include "ostor.name" . | trunc 45 | trimSuffix "-" }}{{/* A CronJob's name may have only 52 characters. */}}
{{- $mode := include "ostor.backup.mode" . }}
{{- $backup := dict "Values" .Values "Release" .Release "task" "backup" }}
{{- if eq $mode "deployment" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-backup
  labels: {{- include "ostor.labels" . | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate} # only one backup at a time can write to a repository
  selector:
    matchLabels: {{- include "ostor.backup.selector" $backup | nindent 6 }}
  template: {{- include "ostor.backup.pod" (set $backup "restart" "Always") | nindent 4 }}
{{- else if eq $mode "cronjob" }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "ostor.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template: {{- include "ostor.backup.pod" $backup | nindent 8 }}
{{- end }}

{{- if and $mode .Values.backup.verify.schedule }}
{{- $verify := dict "Values" .Values "Release" .Release "task" "verify" }}
{{- /* Only pods of the same node can share a volume that is ReadWriteOnce. */}}
{{- if eq $mode "sidecar" }}
{{- $_ := set $verify "beside" (include "ostor.selector" .) }}
{{- else if and (eq $mode "deployment") .Values.backup.existingClaim }}
{{- $_ := set $verify "beside" (include "ostor.backup.selector" $backup) }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-verify
  labels: {{- include "ostor.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.verify.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0 # Do not retry, because another random sample could miss the damage.
      template: {{- include "ostor.backup.pod" $verify | nindent 8 }}
{{- end }}

{{- if (.Values.restore).enabled }}
{{- $restore := dict "Values" .Values "Release" .Release "task" "restore" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: {{- include "ostor.labels" . | nindent 4 }}
spec:
  backoffLimit: 0
  template: {{- include "ostor.backup.pod" $restore | nindent 4 }}
{{- end }}
