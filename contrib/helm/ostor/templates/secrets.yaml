{{- /* Reuse the content of existing secrets. Otherwise each upgrade would generate new random ones. */ -}}
{{- if .Values.cluster.enabled }}
{{- if not .Values.cluster.existingAuthority }}
{{- $name := include "ostor.authority" . }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
{{- with lookup "v1" "Secret" .Release.Namespace $name }}
data: {{- toYaml .data | nindent 2 }}
{{- else }}
{{- $ca := genCA "ostor pods" 10950 }}
data:
  tls.crt: {{ $ca.Cert | b64enc }}
  tls.key: {{ $ca.Key | b64enc }}
{{- end }}
{{- end }}
{{- else if not .Values.rootUser.existingSecret }}
{{- $name := include "ostor.rootSecret" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
{{- with lookup "v1" "Secret" .Release.Namespace $name }}
data: {{- toYaml .data | nindent 2 }}
{{- else }}
data:
  root-user: {{ .Values.rootUser.name | b64enc }}
  root-password: {{ randAlphaNum 32 | b64enc }}
{{- end }}
{{- end }}
