{{- /*
This template says how the backups run: "sidecar", "deployment", "cronjob", or "" if there are none.
Without a cluster, the services answer only on sockets in their pod's /dev/shm, so the backup must
run as a sidecar in that pod.
*/ -}}
{{- define "ostor.backup.mode" -}}
{{- if or (not (.Values.backup).enabled) (.Values.restore).enabled }}
{{- else if .Values.cluster.enabled }}{{ ternary "deployment" "cronjob" (empty .Values.backup.schedule) }}
{{- else if .Values.backup.schedule }}
{{- fail "backup.schedule needs cluster.enabled: with one pod, set an interval such as backup.every: 24h" }}
{{- else }}sidecar
{{- end }}
{{- end }}

{{- /* The name differs from the store's, so that the services and the disruption budget do not select these pods. */ -}}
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

{{- /* The pod that runs only .task. If .beside has the labels of another pod, both run on the same node. */ -}}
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
