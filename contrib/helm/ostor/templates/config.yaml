apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ostor.name" . }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
data:
  ostor.yaml: |
    {{- include "ostor.config" . | nindent 4 }}
