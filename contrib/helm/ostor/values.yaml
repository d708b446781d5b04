# Settings of the chart. docs/kubernetes.md is the guide, and docs/reference/helm.md has the rest.

image:
  repository: ostor
  tag: "" # default: latest. With a version such as 0.3.0, each upgrade pulls its image
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One pod serves a volume of any kind. With cluster.enabled, several pods share a volume with the
# access mode ReadWriteMany, and take the work of lost pods over.
cluster:
  enabled: false
  hosts: 3 # pods
  nameServers: 3 # of a new volume
  objectServers: 6 # of a new volume
  # The certificate authority of the calls between pods: a secret with tls.crt and tls.key.
  # Without it, helm makes one. Argo CD and "helm template" need it.
  existingAuthority: ""

storage:
  existingClaim: "" # a PersistentVolumeClaim; without it, the chart makes one
  storageClass: "" # default: the cluster's default class
  size: 100Gi

# The first user, who manages all others. In a cluster, run "ostor account create --system".
rootUser:
  name: admin # access key
  # A secret with root-user and root-password. Without it, helm makes a random password.
  existingSecret: ""
buckets: [] # to make at the start, not in a cluster

# Buckets, users, policies and keys, as for "ostor-s3-admin apply": docs/reference/management.md#declared-users
# Files are written SECRET/KEY, and come from secrets that you make.
declared: {}
#  buckets: [photos]
#  users:
#    - name: web
#      readWrite: [photos]
#      keys: [{accessKey: web, secretFile: s3-keys/web}]

# Other settings of ostor, as in /etc/ostor/ostor.yaml: docs/reference/configuration.md#settings-of-a-host
settings: {}
#  region: eu-central-1
#  hold-for: 50s
#  shutdown-delay: 10s
#  trusted-proxy: [10.244.0.0/16]

# The access log, which "ostor trace --since" searches. Each pod keeps it on the store's volume.
accessLog:
  enabled: auto # true or false; auto is on for a new installation, and an upgrade changes nothing
  size: 1GiB # for each pod

# HTTPS at the pods: a secret with tls.crt and tls.key.
httpsSecret: ""

# Pods get temporary keys with the tokens of their service accounts. issuer names this
# Kubernetes, such as https://kubernetes.default.svc.cluster.local; "" = off.
serviceAccountTokens:
  issuer: ""

# Single sign-on to the console: docs/sign-on.md
signOn:
  config: {} # the content of sign-on.yaml; console-url defaults to ingress.console
  existingSecret: "" # a secret with client-secret
  caConfigMap: "" # a ConfigMap with ca.crt, if the identity provider has a private authority

service:
  type: ClusterIP
  annotations: {}

ingress:
  s3:
    host: "" # such as s3.example.com; "" = no ingress
    buckets: false # also BUCKET.s3.example.com
    className: ""
    annotations: {} # the chart adds timeouts for ingress-nginx; other controllers need 3 times hold-for
    tlsSecret: "" # for HTTPS
  console:
    host: ""
    className: ""
    annotations: {}
    tlsSecret: ""

metrics:
  enabled: false
  tokenSecret: "" # a secret with the key "token", which requests for metrics then need
  serviceMonitor: false # for the Prometheus operator
  alerts: false # the alerts of docs/monitoring.md, for the Prometheus operator
  labels: {} # of both, if your Prometheus selects by labels

# Backups of the whole store, either to S3 or to a volume.
backup:
  enabled: false
  s3: "" # s3://BUCKET/PREFIX
  existingClaim: "" # a PersistentVolumeClaim
  # A secret with variables: OSTOR_BACKUP_PASSPHRASE to encrypt, and for S3 AWS_ACCESS_KEY_ID,
  # AWS_SECRET_ACCESS_KEY, AWS_ENDPOINT_URL and AWS_REGION.
  existingSecret: ""
  every: 1m
  schedule: "" # such as "0 0 * * *", instead of every; only in a cluster
  keep: "" # such as 30d; "" = for ever
  verify:
    schedule: "0 21 * * *" # "" = never
    sample: 2%
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 1Gi}

# Stops ostor, and restores the backup into the volume, which must be empty.
restore:
  enabled: false
  args: [] # of "ostor-ctl restore --all", such as [--at, "2026-12-22T10:00:00Z"]

resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 4Gi}

# The user of the image owns the files. On OpenShift, remove the three numbers with null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 791
  runAsGroup: 791
  fsGroup: 791
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {} # default: pods of a cluster prefer different nodes
extraVolumes: [] # such as a secret with the token for Vault
extraVolumeMounts: []
