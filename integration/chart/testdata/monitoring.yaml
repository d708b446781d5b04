# Everything for the Prometheus operator, and all optional fields.
image: {repository: registry.example.com/ostor, tag: "1.2"}
imagePullSecrets: [{name: registry}]
cluster: {enabled: true, hosts: 5, existingAuthority: authority}
storage: {existingClaim: shared}
metrics: {enabled: true, tokenSecret: ostor-metrics, serviceMonitor: true, alerts: true, labels: {release: prometheus}}
podAnnotations: {example.com/team: storage}
nodeSelector: {disk: fast}
tolerations: [{key: storage, operator: Exists}]
affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone}]}}
extraVolumes: [{name: vault, secret: {secretName: vault-token}}]
extraVolumeMounts: [{name: vault, mountPath: /secrets/vault}]
