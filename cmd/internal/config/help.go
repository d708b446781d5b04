package config

// help has the text of each setting that is also a flag. `make docs` copies it to
// docs/reference/configuration.md. A default that daemon.Defaults does not have stands at the end of the
// text, in parentheses.
var help = map[string]string{
	"local-dir": "`DIR` on the host's own disk for its identity and locks; never share or clone it " +
		"(default /var/lib/ostor/local, or ~/.local/state/ostor when not root)",
	"run-dir": "host-local `DIR` for unix sockets (default /run/ostor, or a private directory of the user)",
	"profile": "lease profile: test, fast, default or safe; the same on all hosts",
	"metrics": "serve Prometheus metrics on `ADDR`: HOST:PORT or unix:PATH (default off)",
	"metrics-token": "`FILE` with the bearer token for metrics, except on a unix socket; reloaded " +
		"(default none)",
	"old-metric-names": "also export the metric names of ostor 0.1.0",
	"log":              "log `LEVEL`: debug, info, warn, error",
	"log-json":         "log in JSON",
	"access-log":       "log each S3 request to `FILE`, which may be rotated; - is standard error (default off)",
	"audit-webhook": "send the audit log to `URL`, with the setting audit-token (OSTOR_AUDIT_TOKEN) as bearer " +
		"token (default nowhere)",
	"memory": "soft heap limit in `MIB`, unless GOMEMLIMIT is set; 0 is a quarter of the memory of the machine " +
		"or control group",
	"cluster-key": "`FILE` with the 32-byte cluster key that seals secrets (default control/cluster.key on the mount)",
	"traces":      "`URL` of an OpenTelemetry collector for traces (default OTEL_EXPORTER_OTLP_ENDPOINT, or none)",
	"listen":      "serve S3 on `ADDR`",
	"domain":      "base `DOMAIN` for virtual-hosted buckets; may be repeated",
	"region":      "the only S3 region that clients may sign with; without it, all are accepted",
	"hold-for": "how long a request waits for a service that moves or pauses, before it gets 503; at most 10m; " +
		"0 holds none",
	"shutdown-delay": "how long a gateway of a cluster still serves after SIGTERM, while it reports that it is " +
		"not ready, so that a load balancer can drop it; at most 1m",
	"website-domain": "serve the websites of buckets at BUCKET.`DOMAIN`; may be repeated " +
		"(default no websites)",
	"trusted-proxy": "`ADDRESS` or network whose forwarding headers are trusted; this-host is every local program; " +
		"may be repeated (default nobody)",
	"proxy-header": "`HEADER` in which trusted proxies name the client: X-Forwarded-For, Forwarded or PROXY",
	"https-cert":   "serve S3 over HTTPS with the certificates in this PEM `FILE`; reloaded",
	"https-key":    "PEM `FILE` with the private key of --https-cert",
	"kms": "keys of SSE-KMS: the `URL` of Vault's transit engine, such as https://vault:8200/v1/transit, or a " +
		"key file (default none)",
	"kms-token": "`FILE` with the token for Vault; reloaded",
	"console": "serve the web console on `ADDR`; none switches it off (default for ostor serve: the port " +
		"after the S3 port)",
	"sign-on":     "YAML `FILE` with the identity provider and the rules for single sign-on to the console",
	"public-url":  "`URL` of the S3 endpoint for browsers (default: the console's host name, with the S3 port)",
	"oidc-issuer": "`URL` of the OpenID Connect issuer to which the other oidc settings apply (default none)",
	"oidc-url":    "`URL` at which gateways reach --oidc-issuer (default: that URL itself)",
	"oidc-ca":     "PEM `FILE` with the certificate authority of --oidc-issuer (default: the system's authorities)",
	"oidc-token":  "`FILE` with the bearer token to read the keys of --oidc-issuer; reloaded",
	"ns":          "name servers of a new volume; with 2 or more, users and buckets survive the loss of one",
	"os":          "object servers of a new volume",
	"volume":      "volume `ID` (default: the only one; gateways: the first one)",
	"service":     "`ID` of the service, 16 hex digits",
	"rpc":         "where the service listens: unix, or `HOST:PORT` with the three --tls- flags",
	"tls-cert":    "PEM `FILE` with this host's certificate for calls between services",
	"tls-key":     "PEM `FILE` with the private key of --tls-cert",
	"tls-ca":      "PEM `FILE` with the CA of the cluster",
	"import-skip": "serve a drive of MinIO without the objects and users that cannot be imported",
	"import-move": "delete each object from a drive of MinIO once its copy is verified; MinIO cannot use it again",
	"new":         "create or serve a store although its mount seems to be missing",
	"takeover":    "take the service from a host that may be alive, once its lease has expired",
	"over":        "for agents: start only if `GEN` is the service's newest generation; 0 is any",
	"dry-run":     "check that the service could start here, without taking it from its owner",
	"gateway":     "run an S3 gateway that listens on `ADDR`; may be repeated",

	"garbage-delay": "time between a delete and the freeing of its bytes",
	"backup-dir": "`REPOSITORY` of the backups, from which servers also repair damage: a directory, or " +
		"s3://BUCKET/PREFIX; name backups need a directory",
	"backup-every":    "back up the whole store to --backup-dir in each `INTERVAL`, such as 1m; 0 makes no backups",
	"backup-key-file": "`FILE` with the passphrase or key that encrypts the repository (default none)",
	"backup-profile":  "`NAME` of the AWS profile with the endpoint and keys for s3:// (default as the AWS tools)",
	"backup-rate": "`BYTES` a second for backups and repairs, such as 50MiB, or unlimited; auto yields to clients " +
		"(default auto)",
	"backup-keep": "remove snapshots and name backups older than `AGE`, such as 30d (default never, but 7d in a " +
		"repository that --backup-every has begun)",
	"cache":        "`MIB` of B-tree page cache per service",
	"memtable":     "`MIB` of changes in memory per service before a checkpoint",
	"log-size":     "`MIB` of redo log per service before a checkpoint; bounds the recovery time",
	"trash-for":    "how long orphaned objects stay in the trash",
	"scrub-rate":   "`MIB` per second that each object server reads to find damage; 0 is off",
	"scrub-reads":  "`READS` per second that each object server makes at most to find damage",
	"sigv2":        "false refuses signature version 2 on this host, whatever the cluster's settings say",
	"default-cors": "false disables the default CORS rule on this host, whatever the cluster's settings say",
}
