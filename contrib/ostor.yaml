# Settings of ostor on this host. All commands and services read this file. Remove a # to change a
# setting, and restart the service: systemctl restart ostor
# Flags and OSTOR_ variables win over this file. `ostor serve --help` lists all settings.
#
# Everybody on this host can read this file. Secrets are in files of their own: give those to the
# user ostor, with mode 0600.

# Where S3 is served. 127.0.0.1 is only for programs on this host, 0.0.0.0 for the network.
#listen: 127.0.0.1:9000

# PEM files for HTTPS. They may be replaced at any time.
#https-cert: /etc/ostor/cert.pem
#https-key: /etc/ostor/key.pem

# With a domain, clients also find the bucket b at b.s3.example.com.
#domain: [s3.example.com]
#region: us-east-1

# Buckets that ostor.service makes when it starts.
#default-buckets: [backup, pictures]

# The first user's access key, and a file with his secret key. Without them both are random, and
# this command shows them: ostor account show admin@ostor.local --secrets
#root-user: admin
#root-password-file: /etc/ostor/root-password

# Prometheus metrics, and a line for each S3 request.
#metrics: 127.0.0.1:9100
#access-log: /var/log/ostor/access.log

# A collector of OpenTelemetry, such as Jaeger, that gets traces of requests.
#traces: http://127.0.0.1:4318

# Backups of the whole store, from which ostor also repairs damage. The directory belongs on another
# disk: install -d -o ostor -g ostor -m 700 /backup/ostor
# For one backup a day, leave backup-every out: systemctl enable --now ostor-backup.timer
# Without backup-contents, that timer saves only names, which cannot restore the store.
#backup-dir: /backup/ostor
#backup-every: 1h
#backup-contents: true
#backup-keep: 30d

# Proxies and load balancers that may say who their client is.
#trusted-proxy: [10.0.0.5]
