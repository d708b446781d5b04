# Settings of ostor on this host. All commands and services read this file, but flags and OSTOR_
# variables override it. To change a setting, remove the # before it and edit its value. Then check
# the file and restart the service, which is ostor-agentd in a cluster:
#   ostor config && systemctl restart ostor
# `ostor serve --help` explains the other settings. In a cluster, `ostor config set` makes a setting
# for all hosts at once. A value in this file wins over it.
#
# Everybody on this host can read this file, so keep each secret in a file of its own. Such a file
# should belong to the user ostor, and have the mode 0600.

# The address for S3. With 127.0.0.1, only programs on this host can connect. With 0.0.0.0, other
# computers can connect too.
#listen: 127.0.0.1:9000

# The certificate and its key for HTTPS, as PEM files. You can replace them without a restart.
#https-cert: /etc/ostor/cert.pem
#https-key: /etc/ostor/key.pem

# With a domain, clients can also address the bucket photos as photos.s3.example.com.
#domain: [s3.example.com]

# With a region, ostor refuses requests that are signed for any other region.
#region: us-east-1

# Buckets that ostor.service creates when it starts.
#default-buckets: [backup, pictures]

# The access key of the first account, and a file with its secret key. Without these settings, both
# keys are random. This command shows them: ostor account show admin@ostor.local --secrets
#root-user: admin
#root-password-file: /etc/ostor/root-password

# The address at which Prometheus can fetch metrics.
#metrics: 127.0.0.1:9110

# The access log has one line for each request. With a size, ostor keeps it in /var/log/ostor and
# deletes its oldest lines. A new installation has 1GiB. To keep no log, write access-log: off
#access-log-size: 1GiB

# An OpenTelemetry collector, such as Jaeger, to which ostor sends traces of requests.
#traces: http://127.0.0.1:4318

# The repository for backups. ostor also repairs damaged objects from it. Create the directory on
# another disk than the store: install -d -o ostor -g ostor -m 700 /backup/ostor
#backup-dir: /backup/ostor
# How often the server makes a backup, and how long it keeps each one.
#backup-every: 1h
#backup-keep: 30d
# Instead of backup-every, a timer can make one backup a day: systemctl enable --now ostor-backup.timer
# The timer needs this setting. Without it, the timer saves only names, which cannot restore the store.
#backup-contents: true

# The proxies and load balancers that ostor trusts to say who the client is.
#trusted-proxy: [10.0.0.5]
