package config

// help has the text of each setting that is also a flag. `make docs` copies it to
// docs/reference/configuration.md. A default that daemon.Defaults does not have stands at the end
// of the text, in parentheses.
var help = map[string]string{
	"local-dir": "`DIR` on this host's own disk that holds the host's identity, locks and the index of its " +
		"backups. Never share it with another host, and never clone it (default /var/lib/ostor/local, or " +
		"~/.local/state/ostor when not root)",
	"run-dir": "`DIR` on this host for the unix sockets of the services (default /run/ostor, or a private " +
		"directory of the user)",
	"profile": "how soon a silent host loses its services to other hosts: test, fast, default or safe. Use " +
		"the same value on all hosts",
	"accept-unsafe-mount": "use a mount although ostor knows that it is not safe, and do not report that in " +
		"ostor status. Each start still logs what can be lost",
	"metrics": "serve Prometheus metrics on `ADDR`, which is HOST:PORT or unix:PATH (default off)",
	"metrics-token": "`FILE` with a bearer token that requests for metrics must send, unless they use a unix " +
		"socket. You can replace the file while ostor runs (default none)",
	"old-metric-names": "also export the metrics under the names that ostor 0.1.0 used",
	"log":              "log messages of this `LEVEL` and above: debug, info, warn or error",
	"log-json":         "write the log as JSON",
	"access-log": "log each S3 request to `FILE`, or to standard error if FILE is -. You can rotate the file " +
		"while ostor runs (default off, unless access-log-size is set)",
	"access-log-size": "keep an access log of at most `MIB`, and delete its oldest lines. Without access-log, " +
		"the file is in the service's directory of logs, or in local-dir. With 0, ostor does not rotate the file",
	"audit-webhook": "send the audit log to `URL`. The setting audit-token (OSTOR_AUDIT_TOKEN) gives the " +
		"bearer token (default nowhere)",
	"memory": "soft limit for the heap of each process, in `MIB`. 0 means a quarter of the memory of the " +
		"machine or control group. GOMEMLIMIT overrides it",
	"cluster-key": "`FILE` with the cluster key: 32 bytes that encrypt the secrets in the store (default " +
		"control/cluster.key in the store)",
	"traces": "`URL` of an OpenTelemetry collector for traces (default OTEL_EXPORTER_OTLP_ENDPOINT, or none)",
	"listen": "serve S3 on `ADDR`",
	"domain": "let clients address a bucket as BUCKET.`DOMAIN` (virtual-hosted style). May be repeated",
	"region": "accept only requests that are signed for this S3 region. Without it, all regions are accepted",
	"hold-for": "how long a request waits for a server that is down or moving, before the client gets 503. " +
		"At most 10m. With 0, requests are not held",
	"shutdown-delay": "how long a gateway of a cluster goes on serving after SIGTERM. Meanwhile it reports " +
		"that it is not ready, so that a load balancer can drop it. At most 1m",
	"website-domain": "serve the websites of buckets at BUCKET.`DOMAIN`. May be repeated (default no " +
		"websites)",
	"trusted-proxy": "`ADDRESS` or network of a proxy that ostor trusts to say who the client is. The value " +
		"this-host trusts every program on this host. May be repeated (default nobody)",
	"proxy-header": "`HEADER` in which trusted proxies name the client: X-Forwarded-For, Forwarded or PROXY",
	"https-cert": "serve S3 over HTTPS with the certificates in this PEM `FILE`. You can replace the file " +
		"while ostor runs",
	"https-key": "PEM `FILE` with the private key of --https-cert",
	"kms": "where the keys of SSE-KMS are: the `URL` of Vault's transit engine, such as " +
		"https://vault:8200/v1/transit, or the path of a key file (default none)",
	"kms-token": "`FILE` with the token for Vault. You can replace the file while ostor runs",
	"console": "serve the web console on `ADDR`. The value none switches the console off (default for ostor " +
		"serve: the port after the S3 port)",
	"sign-on": "YAML `FILE` with the identity provider and the rules for single sign-on to the console",
	"public-url": "`URL` at which the browsers of the console's users reach the S3 endpoint (default: the " +
		"console's host name, with the S3 port)",
	"oidc-issuer": "`URL` of the OpenID Connect issuer to which the other oidc settings apply (default none)",
	"oidc-url": "`URL` at which gateways reach --oidc-issuer, if they need another address (default: the " +
		"issuer's own URL)",
	"oidc-ca": "PEM `FILE` with the certificate authority of --oidc-issuer (default: the system's authorities)",
	"oidc-token": "`FILE` with a bearer token that gateways send to fetch the keys of --oidc-issuer. You can " +
		"replace the file while ostor runs",
	"ns": "how many name servers a new volume gets. With 2 or more, the records of users and buckets survive " +
		"the loss of one name server",
	"os": "how many object servers a new volume gets",
	"volume": "`ID` of the volume to use, if the store has several (default: the only volume, or for a " +
		"gateway the first one)",
	"service": "`ID` of the name server or object server, as 16 hex digits",
	"rpc": "where the service listens for calls from other services: unix, or `HOST:PORT`. HOST:PORT needs " +
		"--tls-cert, --tls-key and --tls-ca",
	"tls-cert": "PEM `FILE` with this host's certificate for calls between services",
	"tls-key":  "PEM `FILE` with the private key of --tls-cert",
	"tls-ca": "PEM `FILE` with the certificate authority that has signed the certificates of the cluster's " +
		"hosts",
	"import-skip": "serve a drive of MinIO even if some objects or users cannot be imported, and leave those " +
		"out",
	"import-move": "delete each object from MinIO's drive once its copy is verified. MinIO cannot use the " +
		"drive afterwards",
	"new": "create or serve a store even if its file system does not seem to be mounted",
	"takeover": "take the service over from a host that may still be running, after waiting for that host's " +
		"lease to expire",
	"over": "used by agents: start the service only if its newest generation is `GEN`. 0 accepts any " +
		"generation",
	"dry-run": "only check that the service could start on this host, and leave it with its present owner",
	"gateway": "run an S3 gateway that listens on `ADDR`. May be repeated",

	"garbage-delay": "how long ostor keeps the bytes of a deleted or replaced object before it frees them",
	"backup-dir": "`REPOSITORY` for backups: a directory, or s3://BUCKET/PREFIX. Servers also repair damaged " +
		"objects from it. Name backups need a directory",
	"backup-every": "back up the whole store to --backup-dir once in each `INTERVAL`, such as 1m. With 0, " +
		"the server makes no backups",
	"backup-key-file": "`FILE` with the passphrase or key that encrypts the repository (default none)",
	"backup-profile": "`NAME` of the AWS profile that has the endpoint and the keys for a repository in S3 " +
		"(default: what the AWS CLI would use)",
	"backup-rate": "how many `BYTES` a second backups and repairs may transfer, such as 50MiB, or unlimited. " +
		"With auto, they slow down while clients are busy (default auto)",
	"backup-keep": "remove snapshots and name backups that are older than `AGE`, such as 30d (default: 7d if " +
		"backup-every created the repository, and otherwise keep all)",
	"cache": "`MIB` of memory in which each service caches the pages of its B-tree",
	"memtable": "`MIB` of changes that each service collects in memory before it writes a checkpoint; " +
		"up to twice as much if they are scattered over a large store",
	"log-size": "`MIB` of redo log after which a service writes a checkpoint. A smaller log shortens the " +
		"recovery after a crash",
	"trash-for": "how long an object that no name refers to stays in the trash before it is deleted",
	"scrub-rate": "how many `MIB` a second each object server reads in the background to find damage. 0 " +
		"turns this scrub off",
	"scrub-reads": "how many `READS` a second each object server makes at most to find damage",
	"sigv2": "accept signature version 2 if the cluster's settings allow it. With false, this host always " +
		"refuses it",
	"default-cors": "apply the default CORS rule if the cluster's settings allow it. With false, this host " +
		"never applies it",
}
