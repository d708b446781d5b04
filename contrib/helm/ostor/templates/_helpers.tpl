{{- define "ostor.name" -}}
{{- if contains "ostor" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-ostor{{ end -}}
{{- end }}

{{- define "ostor.selector" -}}
app.kubernetes.io/name: ostor
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "ostor.labels" -}}
{{ include "ostor.selector" . }}
app.kubernetes.io/version: {{ .Values.image.tag | default .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "ostor.rootSecret" -}}
{{ .Values.rootUser.existingSecret | default (printf "%s-root" (include "ostor.name" .)) }}
{{- end }}

{{- define "ostor.authority" -}}
{{ .Values.cluster.existingAuthority | default (printf "%s-authority" (include "ostor.name" .)) }}
{{- end }}

{{- define "ostor.signOn" -}}
{{- $c := dict }}
{{- if .Values.signOn.existingSecret }}{{ $_ := set $c "client-secret-file" "/secrets/sign-on/client-secret" }}{{ end }}
{{- if .Values.signOn.caConfigMap }}{{ $_ := set $c "ca-file" "/secrets/sign-on-ca/ca.crt" }}{{ end }}
{{- with .Values.ingress.console }}
{{- if .host }}{{ $_ := set $c "console-url" (printf "%s://%s" (ternary "https" "http" (ne .tlsSecret "")) .host) }}{{ end }}
{{- end }}
{{- $c = merge (deepCopy .Values.signOn.config) $c }}
{{- range list "issuer" "client-id" "console-url" "rules" }}
{{- if not (get $c .) }}{{ fail (printf "signOn.config needs %s" .) }}{{ end }}
{{- end }}
{{- toYaml $c }}
{{- end }}

{{- /* Raise the timeouts of ingress-nginx from 60 s. While the mount stalls, a request can wait three times hold-for. */ -}}
{{- define "ostor.timeouts" -}}
{{- $zero := toDate "2006-01-02" "2000-01-01" }}
{{- $holdFor := sub (unixEpoch (dateModify (get (.Values.settings | default dict) "hold-for" | toString) $zero)) (unixEpoch $zero) }}
{{- $seconds := max 300 (add 30 (mul 3 $holdFor)) | quote }}
nginx.ingress.kubernetes.io/proxy-read-timeout: {{ $seconds }}
nginx.ingress.kubernetes.io/proxy-send-timeout: {{ $seconds }}
{{- end }}

{{- /*
The size of the access log, or nothing if the chart does not turn that log on. With "auto", a new
installation gets the log, and an upgrade keeps it if the installed pods have it. "auto" does nothing
if the user's settings already mention access-log.
*/ -}}
{{- define "ostor.accessLogSize" -}}
{{- $values := .Values.accessLog | default dict }}
{{- $enabled := dig "enabled" "auto" $values | toString }}
{{- $on := eq $enabled "true" }}
{{- if and (eq $enabled "auto") (not (hasKey (.Values.settings | default dict) "access-log")) }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ostor.name" .) }}
{{- $on = .Release.IsInstall }}
{{- range dig "spec" "template" "spec" "containers" list $installed }}
{{- range .env }}{{ if eq .name "LOGS_DIRECTORY" }}{{ $on = true }}{{ end }}{{ end }}
{{- end }}
{{- end }}
{{- if $on }}{{ $values.size | default "1GiB" }}{{ end }}
{{- end }}

{{- /* The content of ostor.yaml. The user's settings override those that the chart derives. */ -}}
{{- define "ostor.config" -}}
{{- $c := dict "console" "0.0.0.0:9001" }}
{{- if .Values.cluster.enabled }}
{{- $_ := set $c "gateway" (list "0.0.0.0:9000") }}
{{- $_ := set $c "tls-cert" "/host/tls/tls.crt" }}
{{- $_ := set $c "tls-key" "/host/tls/tls.key" }}
{{- $_ := set $c "tls-ca" "/host/tls/ca.crt" }}
{{- else }}
{{- $_ := set $c "root-user-file" "/secrets/root/root-user" }}
{{- $_ := set $c "root-password-file" "/secrets/root/root-password" }}
{{- with .Values.buckets }}{{ $_ := set $c "default-buckets" . }}{{ end }}
{{- end }}
{{- if .Values.httpsSecret }}
{{- $_ := set $c "https-cert" "/secrets/https/tls.crt" }}
{{- $_ := set $c "https-key" "/secrets/https/tls.key" }}
{{- end }}
{{- with (.Values.serviceAccountTokens).issuer }}
{{- $_ := set $c "oidc-issuer" . }}
{{- $_ := set $c "oidc-url" "https://kubernetes.default.svc" }}
{{- $_ := set $c "oidc-ca" "/secrets/kubernetes/ca.crt" }}
{{- $_ := set $c "oidc-token" "/secrets/kubernetes/token" }}
{{- end }}
{{- if (.Values.signOn).config }}{{ $_ := set $c "sign-on" "/etc/ostor/sign-on.yaml" }}{{ end }}
{{- with .Values.ingress.s3 }}
{{- if .host }}{{ $_ := set $c "public-url" (printf "%s://%s" (ternary "https" "http" (ne .tlsSecret "")) .host) }}{{ end }}
{{- if .buckets }}{{ $_ := set $c "domain" (list .host) }}{{ end }}
{{- end }}
{{- if .Values.metrics.enabled }}
{{- $_ := set $c "metrics" "0.0.0.0:9100" }}
{{- if .Values.metrics.tokenSecret }}{{ $_ := set $c "metrics-token" "/secrets/metrics/token" }}{{ end }}
{{- end }}
{{- toYaml (merge (deepCopy .Values.settings) $c) }}
{{- end }}
