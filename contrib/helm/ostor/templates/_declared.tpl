{{- /*
This template says what applies the chart's value "declared": "job", "sidecar", or "" if nothing is
declared. Without a cluster, the services answer only on sockets in their pod's /dev/shm, which no
job can reach.
*/ -}}
{{- define "ostor.declared.mode" -}}
{{- if and (.Values.declared | default dict | values | compact) (not (.Values.restore).enabled) }}
{{- ternary "job" "sidecar" .Values.cluster.enabled }}
{{- end }}
{{- end }}

{{- define "ostor.declared.name" -}}
{{ include "ostor.name" . | trunc 57 | trimSuffix "-" }}-apply
{{- end }}

{{- /* The file for ostor-s3-admin apply. The schema allows no SECRET/KEY that would need quotes. */ -}}
{{- define "ostor.declared.file" -}}
{{ regexReplaceAll "(?m)^[ -]*(secretFile|accessKeyFile): " (toYaml .Values.declared) "${0}/secrets/declared/" }}
{{- end }}

{{- /* The names of the secrets that the declared file refers to, as a JSON array. */ -}}
{{- define "ostor.declared.secrets" -}}
{{- $names := list }}
{{- range regexFindAll "File: /secrets/declared/[^/]+" (include "ostor.declared.file" .) -1 }}
{{- $names = append $names (base .) }}
{{- end }}
{{- $names | uniq | sortAlpha | toJson }}
{{- end }}

{{- define "ostor.declared.container" -}}
- name: apply
  image: {{ include "ostor.image" . }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  command: [ostor-s3-admin, apply, --mount, /data, --file, /declared/declared.yaml, --wait, 30m,
    {{- ternary " --create-first-user" " --watch" .Values.cluster.enabled }}]
  terminationMessagePolicy: FallbackToLogsOnError
  {{- include "ostor.container" . | nindent 2 }}
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 256Mi}
  volumeMounts:
    - {name: data, mountPath: /data}
    - {name: host, mountPath: /host}
    - {name: config, mountPath: /etc/ostor, readOnly: true}
    - {name: ostor-declared, mountPath: /declared, readOnly: true}
    {{- range $i, $name := include "ostor.declared.secrets" . | fromJsonArray }}
    - {name: ostor-declared-{{ $i }}, mountPath: /secrets/declared/{{ $name }}, readOnly: true}
    {{- end }}
    {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}

{{- /* The secrets are optional, so that a missing one does not keep the store from starting. apply reports it. */ -}}
{{- define "ostor.declared.volumes" -}}
- name: ostor-declared
  configMap: {name: {{ include "ostor.declared.name" . }}}
{{- range $i, $name := include "ostor.declared.secrets" . | fromJsonArray }}
- name: ostor-declared-{{ $i }}
  secret: {secretName: {{ quote $name }}, defaultMode: 0440, optional: true}
{{- end }}
{{- end }}
