{{- $name := include "ostor.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if eq "sidecar" (include "ostor.backup.mode" .) (include "ostor.declared.mode" .) }}
  publishNotReadyAddresses: true # a sidecar that cannot start must not take the only pod out of service
  {{- end }}
  selector: {{- include "ostor.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: 9000, targetPort: s3}
    - {name: console, port: 9001, targetPort: console}
---
# This service gives each pod a DNS name, and tells Prometheus the addresses of the pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-hosts
  labels:
    {{- include "ostor.labels" . | nindent 4 }}
    app.kubernetes.io/component: hosts
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "ostor.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: 9000, targetPort: s3}
    {{- if .Values.metrics.enabled }}
    - {name: metrics, port: 9100, targetPort: metrics}
    {{- end }}
{{- range $port, $i := .Values.ingress }}
{{- if $i.host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}-{{ $port }}
  labels: {{- include "ostor.labels" $ | nindent 4 }}
  annotations: {{- toYaml (merge (deepCopy ($i.annotations | default dict)) (include "ostor.timeouts" $ | fromYaml)) | nindent 4 }}
spec:
  {{- with $i.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- $hosts := ternary (list $i.host (printf "*.%s" $i.host)) (list $i.host) (get $i "buckets" | default false) }}
  {{- with $i.tlsSecret }}
  tls:
    - secretName: {{ . }}
      hosts: {{- toYaml $hosts | nindent 8 }}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ . | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ $name }}, port: {name: {{ $port }}}}}
    {{- end }}
{{- end }}
{{- end }}
