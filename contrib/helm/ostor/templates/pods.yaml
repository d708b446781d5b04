{{- $name := include "ostor.name" . }}
{{- $image := include "ostor.image" . }}
{{- $sidecar := eq (include "ostor.backup.mode" .) "sidecar" }}
{{- $declared := eq (include "ostor.declared.mode" .) "sidecar" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-hosts
  {{- if (.Values.restore).enabled }}
  replicas: 0 # During a restore, a pod would create a new store on the empty volume.
  {{- else }}
  replicas: {{ ternary .Values.cluster.hosts 1 .Values.cluster.enabled }}
  {{- end }}
  podManagementPolicy: Parallel
  {{- if .Values.cluster.enabled }}
  minReadySeconds: 30 # A rolling update waits this long, so that the new pod has services again.
  {{- end }}
  selector:
    matchLabels: {{- include "ostor.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ostor.labels" . | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: ostor
        checksum/config: {{ include "ostor.config" . | sha256sum }}
        {{- if (.Values.signOn).config }}
        checksum/sign-on: {{ include "ostor.signOn" . | sha256sum }}
        {{- end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "ostor.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ ternary 180 60 .Values.cluster.enabled }}
      {{- if .Values.cluster.enabled }}
      initContainers:
        {{- include "ostor.certificate" . | nindent 8 }}
        - name: volume
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [ostor, init, /data, --once, --ns, "{{ .Values.cluster.nameServers }}", --os, "{{ .Values.cluster.objectServers }}"]
          {{- include "ostor.container" . | nindent 10 }}
          volumeMounts:
            - {name: host, mountPath: /host}
            - {name: data, mountPath: /data}
      {{- end }}
      containers:
        - name: ostor
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- if .Values.cluster.enabled }}
          command: [ostor-agentd, /data]
          {{- else }}
          # The previous pod may have been on a node that is lost. --takeover waits until that pod
          # cannot write any more.
          command: [ostor, serve, /data, --takeover]
          {{- end }}
          {{- include "ostor.container" . | nindent 10 }}
            {{- if .Values.cluster.enabled }}
            # Clear the variable that the image sets for ostor serve. An agent would warn about it.
            - {name: OSTOR_LISTEN, value: ""}
            {{- end }}
            {{- if and .Values.cluster.enabled (not (hasKey (.Values.settings | default dict) "shutdown-delay")) }}
            # Delay the shutdown, because proxies still send requests for a moment. This is a
            # variable, because an older image ignores an unknown variable, but refuses an unknown
            # setting in its file.
            - {name: OSTOR_SHUTDOWN_DELAY, value: 10s}
            {{- end }}
            {{- with include "ostor.accessLogSize" . }}
            # These are variables too, so that an older image ignores them. The log's directory has
            # the pod's name, so a recreated pod finds its log again.
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: LOGS_DIRECTORY, value: /data/logs/$(POD_NAME)}
            {{- if not (hasKey ($.Values.settings | default dict) "access-log-size") }}
            - {name: OSTOR_ACCESS_LOG_SIZE, value: {{ . }}}
            {{- end }}
            {{- end }}
          ports:
            - {name: s3, containerPort: 9000}
            - {name: console, containerPort: 9001}
            {{- if .Values.metrics.enabled }}
            - {name: metrics, containerPort: 9100}
            {{- end }}
          readinessProbe:
            httpGet: {path: /-/ready, port: s3{{ if .Values.httpsSecret }}, scheme: HTTPS{{ end }}}
            timeoutSeconds: 5
            periodSeconds: 5
          {{- if not .Values.cluster.enabled }}
          # Only a single pod has these probes. In a cluster, the agent watches the services itself.
          startupProbe: # after a crash, the start can take minutes
            httpGet: {path: /-/healthy, port: s3{{ if .Values.httpsSecret }}, scheme: HTTPS{{ end }}}
            failureThreshold: 360
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /-/healthy, port: s3{{ if .Values.httpsSecret }}, scheme: HTTPS{{ end }}}
            timeoutSeconds: 10
            failureThreshold: 6
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: host, mountPath: /host}
            - {name: config, mountPath: /etc/ostor, readOnly: true}
            {{- if not .Values.cluster.enabled }}
            - {name: root-user, mountPath: /secrets/root, readOnly: true}
            {{- end }}
            {{- if .Values.httpsSecret }}
            - {name: https, mountPath: /secrets/https, readOnly: true}
            {{- end }}
            {{- if (.Values.signOn).existingSecret }}
            - {name: sign-on, mountPath: /secrets/sign-on, readOnly: true}
            {{- end }}
            {{- if (.Values.signOn).caConfigMap }}
            - {name: sign-on-ca, mountPath: /secrets/sign-on-ca, readOnly: true}
            {{- end }}
            {{- if .Values.metrics.tokenSecret }}
            - {name: metrics-token, mountPath: /secrets/metrics, readOnly: true}
            {{- end }}
            {{- if (.Values.serviceAccountTokens).issuer }}
            - {name: kubernetes, mountPath: /secrets/kubernetes, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- if $sidecar }}
        {{- include "ostor.backup.container" (dict "Values" .Values "Release" .Release "task" "backup") | nindent 8 }}
        {{- end }}
        {{- if $declared }}{{ include "ostor.declared.container" . | nindent 8 }}{{ end }}
      volumes:
        {{- include "ostor.volumes" . | nindent 8 }}
        {{- if $declared }}{{ include "ostor.declared.volumes" . | nindent 8 }}{{ end }}
        {{- if and $sidecar .Values.backup.existingClaim }}
        - name: ostor-backup
          persistentVolumeClaim: {claimName: {{ .Values.backup.existingClaim }}}
        {{- end }}
        {{- if not .Values.cluster.enabled }}
        - name: root-user
          secret: {secretName: {{ include "ostor.rootSecret" . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.httpsSecret }}
        - name: https
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with (.Values.signOn).existingSecret }}
        - name: sign-on
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with (.Values.signOn).caConfigMap }}
        - name: sign-on-ca
          configMap: {name: {{ . }}}
        {{- end }}
        {{- with .Values.metrics.tokenSecret }}
        - name: metrics-token
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- if (.Values.serviceAccountTokens).issuer }}
        - name: kubernetes # Any service account's token is enough to fetch the issuer's public keys.
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
      {{- if .Values.affinity }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- else if .Values.cluster.enabled }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "ostor.selector" . | nindent 20 }}
      {{- end }}
{{- if .Values.cluster.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "ostor.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "ostor.selector" . | nindent 6 }}
{{- end }}
