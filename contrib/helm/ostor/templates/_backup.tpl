{{- /*
What makes the backups: "sidecar", "deployment", "cronjob", or "" for nothing. The services of one
pod answer only on sockets in its /dev/shm, so its backup must run in the same pod.
*/ -}}
{{- define "ostor.backup.mode" -}}
{{- if or (not (.Values.backup).enabled) (.Values.restore).enabled }}
{{- else if .Values.cluster.enabled }}{{ ternary "deployment" "cronjob" (empty .Values.backup.schedule) }}
{{- else if .Values.backup.schedule }}
{{- fail "backup.schedule needs cluster.enabled: with one pod, set an interval such as backup.every: 24h" }}
{{- else }}sidecar
{{- end }}
{{- end }}

{{- /* Another name keeps these pods out of the services and the disruption budget. */ -}}
{{- define "ostor.backup.selector" -}}
app.kubernetes.io/name: ostor-{{ .task }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The container of .task, which is "backup", "verify" or "restore". */ -}}
{{- define "ostor.backup.container" -}}
{{- $b := .Values.backup }}
{{- if eq (empty $b.s3) (empty $b.existingClaim) }}
{{- fail "name the repository with either backup.s3 or backup.existingClaim" }}
{{- end }}
{{- if eq $b.existingClaim (.Values.storage.existingClaim | default (include "ostor.name" .)) }}
{{- fail "backup.existingClaim is the volume of the store: name another one" }}
{{- end -}}
- name: {{ .task }}
  image: {{ include "ostor.image" . }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  {{- if eq .task "restore" }}
  command: [ostor-ctl, restore, /data, --all{{ range .Values.restore.args }}, {{ quote . }}{{ end }}]
  {{- else if eq .task "verify" }}
  command: [ostor-ctl, backup, /data, --verify, --sample, {{ quote $b.verify.sample }}]
  {{- else }}
  command: [ostor-ctl, backup, /data, --all, --contents, --running
    {{- if not $b.schedule }}, --every, {{ quote $b.every }}{{ end }}]
  {{- end }}
  {{- include "ostor.container" . | nindent 2 }}
    - {name: OSTOR_BACKUP_DIR, value: {{ $b.s3 | default "/backup" | quote }}}
    {{- with $b.keep }}
    - {name: OSTOR_BACKUP_KEEP, value: {{ quote . }}}
    {{- end }}
  {{- with $b.existingSecret }}
  envFrom:
    - secretRef: {name: {{ . }}}
  {{- end }}
  resources: {{- toYaml $b.resources | nindent 4 }}
  volumeMounts:
    - {name: data, mountPath: /data}
    - {name: host, mountPath: /host}
    - {name: config, mountPath: /etc/ostor, readOnly: true}
    {{- if $b.existingClaim }}
    - {name: ostor-backup, mountPath: /backup}
    {{- end }}
    {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}

{{- /* The template of a pod that does only .task. .beside selects a pod whose node it needs. */ -}}
{{- define "ostor.backup.pod" -}}
metadata:
  labels: {{- include "ostor.backup.selector" . | nindent 4 }}
  annotations:
    kubectl.kubernetes.io/default-container: {{ .task }}
    checksum/config: {{ include "ostor.config" . | sha256sum }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  restartPolicy: {{ .restart | default "Never" }}
  {{- include "ostor.pod" . | nindent 2 }}
  {{- if .Values.cluster.enabled }}
  initContainers: {{- include "ostor.certificate" . | nindent 4 }}
  {{- end }}
  containers: {{- include "ostor.backup.container" . | nindent 4 }}
  volumes:
    {{- include "ostor.volumes" . | nindent 4 }}
    {{- with .Values.backup.existingClaim }}
    - name: ostor-backup
      persistentVolumeClaim: {claimName: {{ . }}}
    {{- end }}
  {{- if .beside }}
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- .beside | nindent 14 }}
  {{- else if (.Values.affinity).nodeAffinity }}
  affinity: {{- pick .Values.affinity "nodeAffinity" | toYaml | nindent 4 }}
  {{- end }}
{{- end }}
