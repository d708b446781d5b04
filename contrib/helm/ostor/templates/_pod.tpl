{{- /* What the pods of the store and the pods of its backups have in common. */ -}}

{{- define "ostor.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default "latest" }}
{{- end }}

{{- define "ostor.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false # ostor would take their variables, such as OSTOR_PORT, for settings.
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The fields that all containers share. env comes last, so that a caller can append variables. */ -}}
{{- define "ostor.container" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
env:
  - name: POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
  - {name: OSTOR_LOCAL_DIR, value: /host/local}
  # Keep the sockets out of volumes, where fsGroup would open them to the group.
  - {name: OSTOR_RUN_DIR, value: /dev/shm/ostor}
  {{- if .Values.cluster.enabled }}
  - {name: OSTOR_RPC, value: "[$(POD_IP)]:2530"}
  {{- end }}
{{- end }}

{{- define "ostor.certificate" -}}
# The address of a pod changes, so each pod makes its certificate itself.
- name: certificate
  image: {{ include "ostor.image" . }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  command: [ostor-ctl, make-certificate, --authority, /secrets/authority, -a, $(POD_IP), /host/tls]
  {{- include "ostor.container" . | nindent 2 }}
  volumeMounts:
    - {name: host, mountPath: /host}
    - {name: authority, mountPath: /secrets/authority, readOnly: true}
{{- end }}

{{- define "ostor.volumes" -}}
- name: data
  persistentVolumeClaim: {claimName: {{ .Values.storage.existingClaim | default (include "ostor.name" .) }}}
# This volume has the identity of a host, and the locks that prove that its processes have ended. It
# must not move to another node, so it is no PersistentVolume.
- name: host
  emptyDir: {}
- name: config
  configMap: {name: {{ include "ostor.name" . }}}
{{- if .Values.cluster.enabled }}
- name: authority
  secret: {secretName: {{ include "ostor.authority" . }}, defaultMode: 0440}
{{- end }}
{{- with .Values.extraVolumes }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}
