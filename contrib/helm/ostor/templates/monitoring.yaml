{{- if and .Values.metrics.enabled .Values.metrics.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "ostor.name" . }}
  labels: {{- merge (include "ostor.labels" . | fromYaml) .Values.metrics.labels | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name # This label gives the job the name "ostor", which the alerts expect.
  selector:
    matchLabels:
      {{- include "ostor.selector" . | nindent 6 }}
      app.kubernetes.io/component: hosts
  endpoints:
    - port: metrics
      {{- with .Values.metrics.tokenSecret }}
      authorization: {credentials: {name: {{ . }}, key: token}}
      {{- end }}
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
{{- if .Values.metrics.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ostor.name" . }}
  labels: {{- merge (include "ostor.labels" . | fromYaml) .Values.metrics.labels | toYaml | nindent 4 }}
spec:
  groups:
    {{- range list "files/ostor.rules.yml" "files/ostor.alerts.yml" }}
    {{- ($.Files.Get . | fromYaml).groups | toYaml | nindent 4 }}
    {{- end }}
{{- end }}
