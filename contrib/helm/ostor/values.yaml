# Settings of the chart. docs/kubernetes.md is the guide, and docs/reference/helm.md has the rest.

image:
  repository: ostor
  tag: "" # "" stands for latest. With a version such as 0.3.0, each upgrade pulls that image.
  pullPolicy: IfNotPresent
imagePullSecrets: []

# By default, one pod serves a volume of any kind. With cluster.enabled, several pods share a volume
# with the access mode ReadWriteMany, and take over the work of lost pods.
cluster:
  enabled: false
  hosts: 3 # the number of pods
  nameServers: 3 # how many name servers a new store gets
  objectServers: 6 # how many object servers a new store gets
  # A secret with tls.crt and tls.key of the certificate authority for the calls between pods.
  # Without it, helm generates an authority. With Argo CD or "helm template" you must provide one.
  existingAuthority: ""

storage:
  existingClaim: "" # a PersistentVolumeClaim; without it, the chart makes one
  storageClass: "" # default: the cluster's default class
  size: 100Gi

# The first user, who manages all others. In a cluster, run "ostor account create --system".
rootUser:
  name: admin # the user's access key
  # A secret with root-user and root-password. Without it, helm makes a random password.
  existingSecret: ""
buckets: [] # the buckets that ostor creates when it starts; not available in a cluster

# Buckets, users, policies and keys, as for "ostor-s3-admin apply": docs/reference/management.md#declared-users
# Write the name of a file as SECRET/KEY. The file then comes from that key of a secret that you
# create.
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
  # true, false or auto. auto turns the log on for a new installation, and changes nothing in an
  # upgrade.
  enabled: auto
  size: 1GiB # for each pod

# To serve HTTPS from the pods, name a secret with tls.crt and tls.key.
httpsSecret: ""

# With an issuer, pods can exchange the tokens of their service accounts for temporary keys. The
# issuer is the URL of this Kubernetes cluster, such as
# https://kubernetes.default.svc.cluster.local. "" turns the feature off.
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
    host: "" # such as s3.example.com; with "", the chart creates no ingress
    buckets: false # true also routes the host names of buckets, such as BUCKET.s3.example.com
    className: ""
    # The chart adds timeouts for ingress-nginx. For another controller, set its timeouts to three
    # times the setting hold-for.
    annotations: {}
    tlsSecret: "" # a secret with the certificate for HTTPS
  console:
    host: ""
    className: ""
    annotations: {}
    tlsSecret: ""

metrics:
  enabled: false
  tokenSecret: "" # a secret with the key "token", which requests for metrics then need
  serviceMonitor: false # true creates a ServiceMonitor for the Prometheus operator
  alerts: false # the alerts of docs/monitoring.md, for the Prometheus operator
  labels: {} # for the ServiceMonitor and the alerts, if your Prometheus selects them by labels

# Backups of the whole store, either to S3 or to a volume.
backup:
  enabled: false
  s3: "" # s3://BUCKET/PREFIX
  existingClaim: "" # a PersistentVolumeClaim
  # A secret with variables: OSTOR_BACKUP_PASSPHRASE to encrypt, and for S3 AWS_ACCESS_KEY_ID,
  # AWS_SECRET_ACCESS_KEY, AWS_ENDPOINT_URL and AWS_REGION.
  existingSecret: ""
  # The time between two backups.
  every: 1m
  schedule: "" # a cron schedule such as "0 0 * * *", which replaces every; only in a cluster
  keep: "" # how long snapshots are kept, such as 30d; "" keeps them for ever
  verify:
    schedule: "0 21 * * *" # a cron schedule; "" turns the verification off
    sample: 2%
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 1Gi}

# With restore.enabled, the chart stops ostor, and restores the backup into the volume, which must
# be empty.
restore:
  enabled: false
  args: [] # more arguments for "ostor-ctl restore --all", such as [--at, "2026-12-22T10:00:00Z"]

resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 4Gi}

# The files belong to the image's user, who has the id 791. On OpenShift, set runAsUser, runAsGroup
# and fsGroup to null.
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
