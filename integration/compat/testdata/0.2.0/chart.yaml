# Written by make record RELEASE=0.2.0.
defaults:
  affinity: {}
  buckets: []
  cluster: {enabled: false, existingAuthority: "", hosts: 3, nameServers: 3, objectServers: 6}
  extraVolumeMounts: []
  extraVolumes: []
  httpsSecret: ""
  image: {pullPolicy: IfNotPresent, repository: ostor, tag: ""}
  imagePullSecrets: []
  ingress:
    console: {annotations: {}, className: "", host: "", tlsSecret: ""}
    s3: {annotations: {}, buckets: false, className: "", host: "", tlsSecret: ""}
  metrics: {alerts: false, enabled: false, labels: {}, serviceMonitor: false, tokenSecret: ""}
  nodeSelector: {}
  podAnnotations: {}
  podSecurityContext:
    fsGroup: 791
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 791
    runAsNonRoot: true
    runAsUser: 791
    seccompProfile: {type: RuntimeDefault}
  resources: {limits: {memory: 4Gi}, requests: {cpu: 250m, memory: 1Gi}}
  rootUser: {existingSecret: "", name: admin}
  service: {annotations: {}, type: ClusterIP}
  settings: {}
  storage: {existingClaim: "", size: 100Gi, storageClass: ""}
  tolerations: []
schema:
  $schema: http://json-schema.org/draft-07/schema#
  additionalProperties: {type: [nothing]}
  properties:
    affinity: {type: [object]}
    buckets: {items: {pattern: '^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$', type: [string]}, type: [array]}
    cluster:
      additionalProperties: {type: [nothing]}
      properties:
        enabled: {type: [boolean]}
        existingAuthority: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
        hosts: {minimum: 1, type: [integer]}
        nameServers: {maximum: 1024, minimum: 1, type: [integer]}
        objectServers: {maximum: 1024, minimum: 1, type: [integer]}
      type: [object]
    extraVolumeMounts: {type: [array]}
    extraVolumes: {type: [array]}
    global: {type: [object]}
    httpsSecret: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
    image:
      additionalProperties: {type: [nothing]}
      properties:
        pullPolicy: {enum: [Always, IfNotPresent, Never]}
        repository: {minLength: 1, type: [string]}
        tag: {type: [string]}
      type: [object]
    imagePullSecrets: {type: [array]}
    ingress:
      additionalProperties: {type: [nothing]}
      properties:
        console:
          additionalProperties: {type: [nothing]}
          properties:
            annotations: {type: [object]}
            className: {type: [string]}
            host: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
            tlsSecret: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
          type: [object]
        s3:
          additionalProperties: {type: [nothing]}
          properties:
            annotations: {type: [object]}
            buckets: {type: [boolean]}
            className: {type: [string]}
            host: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
            tlsSecret: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
          type: [object]
      type: [object]
    metrics:
      additionalProperties: {type: [nothing]}
      properties:
        alerts: {type: [boolean]}
        enabled: {type: [boolean]}
        labels: {type: [object]}
        serviceMonitor: {type: [boolean]}
        tokenSecret: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
      type: [object]
    nodeSelector: {type: [object]}
    podAnnotations: {type: [object]}
    podSecurityContext: {type: [object]}
    resources: {type: [object]}
    rootUser:
      additionalProperties: {type: [nothing]}
      properties:
        existingSecret: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
        name: {minLength: 3, type: [string]}
      type: [object]
    service:
      additionalProperties: {type: [nothing]}
      properties: {annotations: {type: [object]}, type: {enum: [ClusterIP, NodePort, LoadBalancer]}}
      type: [object]
    settings: {type: [object]}
    storage:
      additionalProperties: {type: [nothing]}
      properties:
        existingClaim: {pattern: '^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$', type: [string]}
        size: {pattern: '^[0-9.]+([KMGTPE]i?)?$', type: [string]}
        storageClass: {type: [string]}
      type: [object]
    tolerations: {type: [array]}
  type: [object]
