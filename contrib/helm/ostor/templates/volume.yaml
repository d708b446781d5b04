{{- if not .Values.storage.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "ostor.name" . }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep} # "helm uninstall" deletes no data
spec:
  accessModes: [{{ ternary "ReadWriteMany" "ReadWriteOnce" .Values.cluster.enabled }}]
  {{- with .Values.storage.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.storage.size }}
{{- end }}
