package settings

import (
	"time"

	"ostor/internal/base/hold"
)

// table has all settings. Each setting that a host can set has a field in daemon.Config, from which
// the code reads its value. `make docs` copies the rows to docs/reference/configuration.md.
var table = []*Setting{
	// Settings of this host and its processes.
	{
		Name: "local-dir", Type: Path, Example: "/var/lib/ostor/local",
		Scope: Host, UsedBy: Processes,
		Help: "`DIR` on this host's own disk that holds the host's identity, locks and the index of its " +
			"backups. Never share it with another host, and never clone it (default /var/lib/ostor/local, " +
			"or ~/.local/state/ostor when not root)",
	},
	{
		Name: "run-dir", Type: Path, Example: "/run/ostor",
		Scope: Host, UsedBy: Processes,
		Help: "`DIR` on this host for the unix sockets of the services (default /run/ostor, or a private " +
			"directory of the user)",
	},
	{
		Name: "profile", Type: Text, Default: "auto", Choices: []string{"auto", "test", "fast", "default", "safe"},
		Scope: Shared, Equal: true, UsedBy: Processes,
		Help: "how soon a silent host loses its services to other hosts: auto, fast, default, safe or test. " +
			"auto is the quickest for a cluster of three or more hosts",
	},
	{
		Name: "fence", Type: Switch,
		Scope: SharedByCommand, Equal: true, UsedBy: Agentd,
		Help: "on CephFS, put the mount of a lost host on Ceph's blocklist, so that its files are free at " +
			"once. That also cuts off all other users of that mount",
	},
	{
		Name: "fence-ceph-user", Type: Text, Default: "ostor-fence",
		Scope: SharedByCommand, UsedBy: Agentd,
		Help: "`NAME` of the Ceph user whose key may fence, without \"client.\"",
	},
	{
		Name: "fence-command", Type: Path, Example: "/usr/local/bin/power-off",
		Scope: Host, UsedBy: Agentd,
		Help: "fence a lost host by running this `PROGRAM`, in place of Ceph's blocklist. The variables " +
			"FENCE_HOST_NAME and FENCE_HOST_ADDRESS name the host (default none)",
	},
	{
		Name: "accept-unsafe-mount", Type: Switch,
		Scope: Host, UsedBy: Processes,
		Help: "use a mount although ostor knows that it is not safe, and do not report that in ostor " +
			"status. Each start still logs what can be lost",
	},
	{
		Name: "memory", Type: Mebibytes, Range: Range{0, 1 << 24}, CanBeOff: true,
		Scope: Shared, UsedBy: Processes,
		Help: "soft limit for the heap of each process, in `MIB`. 0 means a quarter of the memory of the " +
			"machine or control group. GOMEMLIMIT overrides it",
	},
	{
		Name: "cluster-key", Type: Path, Example: "/etc/ostor/cluster.key",
		Scope: Host, UsedBy: Gateways, Hide: HideUnlessFile,
		Help: "`FILE` with the cluster key: 32 bytes that encrypt the secrets in the store (default " +
			"control/cluster.key in the store)",
	},

	// Logs, metrics and traces.
	{
		Name: "log", Type: Text, Default: "info", Choices: []string{"debug", "info", "warn", "error"},
		Scope: Shared, Reloads: true, UsedBy: Processes | Cfgd,
		Help: "log messages of this `LEVEL` and above: debug, info, warn or error",
	},
	{
		Name: "log-json", Type: Switch,
		Scope: Shared, UsedBy: Processes | Cfgd,
		Help: "write the log as JSON",
	},
	{
		Name: "metrics", Type: Address, Example: "127.0.0.1:9100", CanBeOff: true,
		Scope: Shared, Equal: true, UsedBy: Processes,
		Help: "serve Prometheus metrics on `ADDR`, which is PORT, HOST:PORT or unix:PATH (default off)",
	},
	{
		Name: "metrics-token", Type: SidePath, NamesFile: true, Example: "/etc/ostor/metrics-token",
		Scope: SharedByCommand, Equal: true, UsedBy: Processes, Hide: HideUnlessFile, SecretFor: "metrics",
		Help: "`FILE` with a bearer token that requests for metrics must send, unless they use a unix " +
			"socket. You can replace the file while ostor runs (default none)",
	},
	{
		Name: "old-metric-names", Type: Switch, Default: "true",
		Scope: Shared, Equal: true, UsedBy: Processes,
		Help: "also export the metrics under the names that ostor 0.1.0 used",
	},
	{
		Name: "traces", Type: Text,
		Scope: SharedByCommand, UsedBy: Processes, Hide: HidePath,
		Help: "`URL` of an OpenTelemetry collector for traces (default OTEL_EXPORTER_OTLP_ENDPOINT, or " +
			"none)",
	},
	{
		Name: "access-log", Type: SidePath, Example: "/var/log/ostor/access.log", CanBeOff: true,
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways,
		Help: "log each S3 request to `FILE`, or to standard error if FILE is -. You can rotate the file " +
			"while ostor runs (default off, unless access-log-size is set)",
	},
	{
		Name: "access-log-size", Type: Mebibytes, Range: Range{0, 1 << 24}, CanBeOff: true,
		Scope: SharedByCommand, UsedBy: Gateways,
		Help: "keep an access log of at most `MIB`, and delete its oldest lines. Without access-log, the " +
			"file is in the service's directory of logs, or in local-dir. With 0, ostor does not rotate " +
			"the file",
	},
	{
		Name: "audit-webhook", Type: Webhook, Example: "https://logs.example.com/ostor", CanBeOff: true,
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways, Hide: HidePath,
		Help: "send the audit log to `URL`. The setting audit-token (OSTOR_AUDIT_TOKEN) gives the bearer " +
			"token (default nowhere)",
	},
	{
		Name: "audit-token", Type: Text,
		Scope: Host, Equal: true, UsedBy: Gateways, NoFlag: true, Hide: HideValue, SecretFor: "audit-webhook",
		Help: "bearer token for --audit-webhook",
	},

	// Settings for the addresses and names at which clients reach S3 and the console.
	{
		Name: "listen", Type: Address, Default: "127.0.0.1:9000", Example: "127.0.0.1:9000",
		Scope: Host, UsedBy: Serve | S3GW,
		Help: "serve S3 on `ADDR`",
	},
	{
		Name: "gateway", Type: List,
		Scope: Host, UsedBy: Agentd,
		Help: "run an S3 gateway that listens on `ADDR`. May be repeated",
	},
	{
		Name: "domain", Type: Domains,
		Scope: Shared, Equal: true, UsedBy: Gateways,
		Help: "let clients address a bucket as BUCKET.`DOMAIN` (virtual-hosted style). May be repeated",
	},
	{
		Name: "website-domain", Type: Domains,
		Scope: Shared, Equal: true, UsedBy: Gateways,
		Help: "serve the websites of buckets at BUCKET.`DOMAIN`. May be repeated (default no websites)",
	},
	{
		Name: "region", Type: Text,
		Scope: Shared, Equal: true, UsedBy: Gateways,
		Help: "accept only requests that are signed for this S3 region. Without it, all regions are " +
			"accepted",
	},
	{
		Name: "https-cert", Type: Path, NamesFile: true, Example: "/etc/ostor/cert.pem", Needs: "https-key",
		Scope: SharedByCommand, UsedBy: Gateways,
		Help: "serve S3 over HTTPS with the certificates in this PEM `FILE`. You can replace the file while " +
			"ostor runs",
	},
	{
		Name: "https-key", Type: Path, NamesFile: true, Example: "/etc/ostor/key.pem", Needs: "https-cert",
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways, Hide: HideUnlessFile,
		Help: "PEM `FILE` with the private key of --https-cert",
	},
	{
		Name: "trusted-proxy", Type: List,
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways,
		Help: "`ADDRESS` or network of a proxy that ostor trusts to say who the client is. The value " +
			"this-host trusts every program on this host. May be repeated (default nobody)",
	},
	{
		Name: "proxy-header", Type: Text, Default: "X-Forwarded-For",
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways,
		Help: "`HEADER` in which trusted proxies name the client: X-Forwarded-For, Forwarded or PROXY",
	},
	{
		Name: "console", Type: Address, Example: "127.0.0.1:9001", CanBeOff: true,
		Scope: Shared, UsedBy: Gateways,
		Help: "serve the web console on `ADDR`. The value none switches the console off (default for ostor " +
			"serve: the port after the S3 port)",
	},
	{
		Name: "public-url", Type: Text,
		Scope: SharedByCommand, UsedBy: Gateways, Hide: HideCredentials,
		Help: "`URL` at which the browsers of the console's users reach the S3 endpoint (default: the " +
			"console's host name, with the S3 port)",
	},
	{
		Name: "sign-on", Type: SidePath, NamesFile: true, Example: "/etc/ostor/sign-on.yaml", CanBeOff: true,
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways,
		Help: "YAML `FILE` with the identity provider and the rules for single sign-on to the console",
	},

	// Settings for how gateways answer requests.
	{
		Name: "hold-for", Type: Duration, Default: "50s", Range: Range{0, int64(hold.MaxLimit)},
		Scope: Shared, Equal: true, UsedBy: Gateways,
		Help: "how long a request waits for a server that is down or moving, before the client gets 503. At " +
			"most 10m. With 0, requests are not held",
	},
	{
		Name: "mount-reads", Type: Text, Default: "auto", Choices: []string{"auto", "own-host", "all-hosts"},
		Scope: Shared, UsedBy: Gateways,
		Help: "whose objects a gateway reads straight from the mount: those of its own-host, or of all-hosts. " +
			"auto chooses all-hosts where that is known to be faster and safe",
	},
	{
		// The limit is a minute, because an agent kills a gateway that takes much longer to stop.
		Name: "shutdown-delay", Type: Duration, Range: Range{0, int64(time.Minute)},
		Scope: Shared, UsedBy: Agentd | S3GW,
		Help: "how long a gateway of a cluster goes on serving after SIGTERM. Meanwhile it reports that it " +
			"is not ready, so that a load balancer can drop it. At most 1m",
	},
	{
		Name: "sigv2", Type: Switch, Default: "true",
		Scope: Host, Equal: true, UsedBy: Gateways,
		Help: "accept signature version 2 if the cluster's settings allow it. With false, this host always " +
			"refuses it",
	},
	{
		Name: "default-cors", Type: Switch, Default: "true",
		Scope: Host, Equal: true, UsedBy: Gateways,
		Help: "apply the default CORS rule if the cluster's settings allow it. With false, this host never " +
			"applies it",
	},

	// Settings for the external services that gateways call.
	{
		Name: "kms", Type: SidePath, NamesFile: true, Example: "https://vault:8200/v1/transit", CanBeOff: true,
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways, Hide: HideCredentials,
		Help: "where the keys of SSE-KMS are: the `URL` of Vault's transit engine, such as " +
			"https://vault:8200/v1/transit, or the path of a key file (default none)",
	},
	{
		Name: "kms-token", Type: SidePath, NamesFile: true, Example: "/etc/ostor/vault-token",
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways, Hide: HideUnlessFile, SecretFor: "kms",
		Help: "`FILE` with the token for Vault. You can replace the file while ostor runs",
	},
	{
		Name: "oidc-issuer", Type: Text,
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways, Hide: HideCredentials,
		Help: "`URL` of the OpenID Connect issuer to which the other oidc settings apply (default none)",
	},
	{
		Name: "oidc-url", Type: Text,
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways, Hide: HideCredentials,
		Help: "`URL` at which gateways reach --oidc-issuer, if they need another address (default: the " +
			"issuer's own URL)",
	},
	{
		Name: "oidc-ca", Type: SidePath, NamesFile: true, Example: "/etc/ostor/oidc-ca.pem",
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways,
		Help: "PEM `FILE` with the certificate authority of --oidc-issuer (default: the system's " +
			"authorities)",
	},
	{
		Name: "oidc-token", Type: SidePath, NamesFile: true, Example: "/etc/ostor/oidc-token",
		Scope: SharedByCommand, Equal: true, UsedBy: Gateways, Hide: HideUnlessFile, SecretFor: "oidc-issuer",
		Help: "`FILE` with a bearer token that gateways send to fetch the keys of --oidc-issuer. You can " +
			"replace the file while ostor runs",
	},

	// Calls between services.
	{
		Name: "rpc", Type: Text, Default: "unix",
		Scope: Host, UsedBy: Agentd | NS | OS,
		Help: "where the service listens for calls from other services: unix, or `HOST:PORT`. HOST:PORT " +
			"needs --tls-cert, --tls-key and --tls-ca",
	},
	{
		Name: "tls-cert", Type: Path, Example: "/etc/ostor/cert.pem",
		Scope: Host, UsedBy: Processes &^ Serve,
		Help: "PEM `FILE` with this host's certificate for calls between services",
	},
	{
		Name: "tls-key", Type: Path, Example: "/etc/ostor/key.pem",
		Scope: Host, UsedBy: Processes &^ Serve, Hide: HideUnlessFile,
		Help: "PEM `FILE` with the private key of --tls-cert",
	},
	{
		Name: "tls-ca", Type: Path, Example: "/etc/ostor/ca.pem",
		Scope: Host, UsedBy: Processes &^ Serve,
		Help: "PEM `FILE` with the certificate authority that has signed the certificates of the cluster's " +
			"hosts",
	},

	// Name servers and object servers.
	{
		Name: "cache", Type: Mebibytes, Default: "32", Range: Range{1, 1 << 20},
		Scope: Shared, UsedBy: Servers,
		Help: "`MIB` of memory in which each service caches the pages of its B-tree",
	},
	{
		Name: "memtable", Type: Mebibytes, Default: "24", Range: Range{1, 1 << 16},
		Scope: Shared, UsedBy: Servers,
		Help: "`MIB` of changes that each service collects in memory before it writes a checkpoint; up to " +
			"twice as much if they are scattered over a large store",
	},
	{
		Name: "log-size", Type: Mebibytes, Default: "64", Range: Range{16, 1 << 20},
		Scope: Shared, UsedBy: Servers,
		Help: "`MIB` of redo log after which a service writes a checkpoint. A smaller log shortens the " +
			"recovery after a crash",
	},
	{
		Name: "garbage-delay", Type: Duration, Default: "1m", Range: Range{0, noMax},
		Scope: SharedByCommand, Equal: true, UsedBy: NameServers,
		Help: "how long ostor keeps the bytes of a deleted or replaced object before it frees them",
	},
	{
		Name: "trash-for", Type: Duration, Default: "7d", Range: Range{0, noMax},
		Scope: SharedByCommand, Equal: true, UsedBy: ObjectServers,
		Help: "how long an object that no name refers to stays in the trash before it is deleted",
	},
	{
		Name: "scrub-rate", Type: MebibytesPerSecond, Default: "8", Range: Range{0, 1 << 20}, CanBeOff: true,
		Scope: Shared, UsedBy: ObjectServers,
		Help: "how many `MIB` a second each object server reads in the background to find damage. 0 turns " +
			"this scrub off",
	},
	{
		Name: "scrub-reads", Type: PerSecond, Default: "100", Range: Range{1, 1 << 20},
		Scope: Shared, UsedBy: ObjectServers,
		Help: "how many `READS` a second each object server makes at most to find damage",
	},

	// Settings for backups. If one host makes the backups with a systemd timer, the other hosts
	// need none of these settings. So most of them must be equal on all hosts only if backup-every
	// is set.
	{
		Name: "backup-dir", Type: SidePath, Example: "/backup/ostor",
		Scope: SharedByCommand, Equal: true, UsedBy: ObjectServers, Hide: HideCredentials,
		EqualIf: "backup-every",
		Help: "`REPOSITORY` for backups: a directory, or s3://BUCKET/PREFIX. Servers also repair damaged " +
			"objects from it. Name backups need a directory",
	},
	{
		Name: "backup-every", Type: Duration, Range: Range{int64(time.Second), noMax}, CanBeOff: true,
		Needs: "backup-dir",
		Scope: Shared, Equal: true, UsedBy: Serve | Agentd,
		Help: "back up the whole store to --backup-dir once in each `INTERVAL`, such as 1m. With 0, the " +
			"server makes no backups",
	},
	{
		Name: "backup-keep", Type: Age, Example: "30d", CanBeOff: true,
		Scope: SharedByCommand, Equal: true, UsedBy: Serve | Agentd,
		EqualIf: "backup-every",
		Help: "remove snapshots and name backups that are older than `AGE`, such as 30d (default: 7d if " +
			"backup-every created the repository, and otherwise keep all)",
	},
	{
		Name: "backup-key-file", Type: SidePath, NamesFile: true, Example: "/etc/ostor/backup.key",
		Scope: SharedByCommand, Equal: true, UsedBy: ObjectServers, Hide: HideUnlessFile, SecretFor: "backup-dir",
		EqualIf: "backup-every",
		Help:    "`FILE` with the passphrase or key that encrypts the repository (default none)",
	},
	{
		Name: "backup-passphrase", Type: Text,
		Scope: Host, Equal: true, UsedBy: ObjectServers, NoFlag: true, Hide: HideValue, SecretFor: "backup-dir",
		EqualIf: "backup-every",
		Help:    "passphrase that encrypts the repository. Use either this or --backup-key-file",
	},
	{
		Name: "backup-profile", Type: Text,
		Scope: SharedByCommand, Equal: true, UsedBy: ObjectServers,
		EqualIf: "backup-every",
		Help: "`NAME` of the AWS profile that has the endpoint and the keys for a repository in S3 " +
			"(default: what the AWS CLI would use)",
	},
	{
		Name: "backup-rate", Type: Rate, Example: "50MiB",
		Scope: Shared, UsedBy: ObjectServers,
		Help: "how many `BYTES` a second backups and repairs may transfer, such as 50MiB, or unlimited. " +
			"With auto, they slow down while clients are busy (default auto)",
	},
	{
		Name: "backup-contents", Type: Switch,
		Scope: Shared, Reloads: true, NoFlag: true,
		Help: "let ostor ctl backup --all, and so the daily timer, save the whole store. Without it, that " +
			"command makes only a name backup",
	},

	// Settings for what ostor serve creates or imports.
	{
		Name: "ns", Type: Number, Default: "1", Range: Range{1, 1024},
		Scope: Host, UsedBy: Serve,
		Help: "how many name servers a new volume gets. With 2 or more, the records of users and buckets " +
			"survive the loss of one name server",
	},
	{
		Name: "os", Type: Number, Default: "1", Range: Range{1, 1024},
		Scope: Host, UsedBy: Serve,
		Help: "how many object servers a new volume gets",
	},
	{
		Name: "new", Type: Switch,
		Scope: Host, UsedBy: Serve,
		Help: "create or serve a store even if its file system does not seem to be mounted",
	},
	{
		Name: "root-user", Type: Text,
		Scope: Host, UsedBy: Serve, NoFlag: true,
		Help: "access key of the first account, which ostor serve creates (default random)",
	},
	{
		Name: "root-user-file", Type: Path, Example: "/etc/ostor/root-user",
		Scope: Host, UsedBy: Serve, NoFlag: true,
		Help: "file that contains the value of root-user",
	},
	{
		Name: "root-password", Type: Password,
		Scope: Host, UsedBy: Serve, NoFlag: true, Hide: HideValue,
		Help: "secret key of the first account. Use the variable or root-password-file, since all users may " +
			"be able to read a configuration file (default random)",
	},
	{
		Name: "root-password-file", Type: Path, Example: "/etc/ostor/root-password",
		Scope: Host, UsedBy: Serve, NoFlag: true, Hide: HideUnlessFile,
		Help: "file that contains the value of root-password",
	},
	{
		Name: "default-buckets", Type: List,
		Scope: Host, UsedBy: Serve, NoFlag: true,
		Help: "buckets that ostor serve creates when it starts. NAME:download, NAME:upload and NAME:public " +
			"allow anonymous access",
	},
	{
		Name: "import-skip", Type: Switch,
		Scope: Host, UsedBy: Serve,
		Help: "serve a drive of MinIO even if some objects or users cannot be imported, and leave those out",
	},
	{
		Name: "import-move", Type: Switch,
		Scope: Host, UsedBy: Serve,
		Help: "delete each object from MinIO's drive once its copy is verified. MinIO cannot use the drive " +
			"afterwards",
	},

	// Settings that choose which volume or service a process serves, and how it takes that over.
	{
		Name: "volume", Type: Text,
		Scope: Host, UsedBy: Gateways | NS,
		Help: "`ID` of the volume to use, if the store has several (default: the only volume, or for a " +
			"gateway the first one)",
	},
	{
		Name: "service", Type: Text,
		Scope: Host, UsedBy: NS | OS,
		Help: "`ID` of the name server or object server, as 16 hex digits",
	},
	{
		Name: "takeover", Type: Switch,
		Scope: Host, UsedBy: Serve | NS | OS,
		Help: "take the service over from a host that may still be running, after waiting for that host's " +
			"lease to expire",
	},
	{
		Name: "over", Type: Count,
		Scope: Host, UsedBy: NS | OS,
		Help: "used by agents: start the service only if its newest generation is `GEN`. 0 accepts any " +
			"generation",
	},
	{
		Name: "dry-run", Type: Switch,
		Scope: Host, UsedBy: NS | OS,
		Help: "only check that the service could start on this host, and leave it with its present owner",
	},

	// Settings of the whole cluster. Package discovery has constants for these names.
	{
		Name: "OS.max_count", Type: Number, Default: "100", Range: Range{1, 1024},
		Scope: Cluster, Reloads: true,
		Help: "automatic growth stops at this many object servers in a storage class",
	},
	{
		Name: "OS.max_size", Type: Gigabytes, Default: "1000", Range: Range{1, 16000},
		Scope: Cluster, Reloads: true,
		Help: "a storage class grows when its object servers hold more GB than this on average",
	},
	{
		Name: "cfg.autosplit.enabled", Type: Switch,
		Scope: Cluster, Reloads: true,
		Help: "storage classes get new object servers automatically",
	},
	{
		Name: "cfg.autosplit.max_active", Type: Number, Default: "1", Range: Range{1, 100},
		Scope: Cluster, Reloads: true,
		Help: "how many object servers a storage class gets at a time",
	},
	{
		Name: "ostor.abandoned_uploads.seconds", Type: Seconds, Range: Range{0, 3650 * 86400}, CanBeOff: true,
		Scope: Cluster, Reloads: true,
		Help: "a multipart upload is aborted when it has got no part for this many seconds, unless a " +
			"lifecycle rule of its bucket applies to it. 0 means never",
	},
	{
		Name: "ostor.any_storage_class.enabled", Type: Switch,
		Scope: Cluster, Reloads: true,
		Help: "objects with a storage class that the volume does not have go to STANDARD",
	},
	{
		Name: "ostor.balance.enabled", Type: Switch, Default: "true",
		Scope: Cluster, Reloads: true,
		Help: "name servers that have many names move some of them to name servers that have fewer",
	},
	{
		Name: "ostor.block_public_access.enabled", Type: Switch,
		Scope: Cluster, Reloads: true,
		Help: "every bucket blocks all public access, whatever its owner sets",
	},
	{
		Name: "ostor.bucket_logs.seconds", Type: Seconds, Default: "300", Range: Range{1, 86400},
		Scope: Cluster, Reloads: true,
		Help: "how many seconds pass between two deliveries of the access logs of buckets",
	},
	{
		Name: "ostor.default_cors.enabled", Type: Switch, Default: "true",
		Scope: Cluster, Reloads: true,
		Help: "buckets without a CORS configuration allow web pages of all origins",
	},
	{
		Name: "ostor.encryption.enabled", Type: Switch,
		Scope: Cluster, Reloads: true,
		Help: "buckets without a default encryption encrypt new objects with SSE-S3",
	},
	{
		Name: "ostor.events.max_waiting", Type: Number, Default: "1000000", Range: Range{1000, 100_000_000},
		Scope: Cluster, Reloads: true,
		Help: "how many events each name server keeps for targets that it cannot reach. Each takes about " +
			"400 bytes, and further events are lost",
	},
	{
		Name: "ostor.lifecycle.day_seconds", Type: Seconds, Default: "86400", Range: Range{1, 86400},
		Scope: Cluster, Reloads: true,
		Help: "how many seconds count as a day in lifecycle rules. Change it only for tests, because a " +
			"shorter day deletes objects too early",
	},
	{
		Name: "ostor.local_issuers.enabled", Type: Switch,
		Scope: Cluster, Reloads: true,
		Help: "customers can use OpenID providers with private addresses. That lets customers send requests " +
			"into your network",
	},
	{
		Name: "ostor.local_replication.enabled", Type: Switch,
		Scope: Cluster, Reloads: true,
		Help: "buckets can replicate to servers with private addresses. That lets their owners send " +
			"requests into your network",
	},
	{
		Name: "ostor.self_service.enabled", Type: Switch, Default: "true",
		Scope: Cluster, Reloads: true,
		Help: "customers manage their own users, keys and policies",
	},
	{
		Name: "ostor.self_service.max_policies", Type: Number, Default: "1000", Range: Range{0, 10_000},
		Scope: Cluster, Reloads: true,
		Help: "how many managed policies each customer can have",
	},
	{
		Name: "ostor.self_service.max_users", Type: Number, Default: "1000", Range: Range{0, 10_000},
		Scope: Cluster, Reloads: true,
		Help: "how many users, and how many roles, each customer can have",
	},
	{
		Name: "ostor.sigv2.enabled", Type: Switch, Default: "true",
		Scope: Cluster, Reloads: true,
		Help: "signature version 2 is accepted",
	},
	{
		Name: "ostor.unsigned_management.enabled", Type: Switch,
		Scope: Cluster, Reloads: true,
		Help: "the management API accepts signature version 2, although that leaves its parameters " +
			"unsigned. Such requests must use TLS or come from the same host",
	},
	{
		Name: "ostor.usage.days", Type: Days, Default: "92", Range: Range{1, 3660},
		Scope: Cluster, Reloads: true,
		Help: "for how many days ostor keeps its counts of requests and bytes",
	},
	{
		Name: "ostor.usage.enabled", Type: Switch, Default: "true",
		Scope: Cluster, Reloads: true,
		Help: "ostor counts the requests and bytes of each account and bucket",
	},
}
