package daemon

import (
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ostor/fsbackend/lease"
	"ostor/gateway/proxies"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/miniodrive/drivestore"
	"ostor/internal/observe/trace"
	"ostor/internal/settings"
)

// Config has the settings of ostor's programs. Begin with [Defaults]. The commands fill it from
// flags, the environment, files and the settings of the cluster. The mapstructure tag of a field
// names its row in the table of internal/settings, which has its default, its range and its help.
type Config struct {
	// Settings of this host.
	Local string `mapstructure:"local-dir"` // directory for the host's id and for the locks of leases
	Run   string `mapstructure:"run-dir"`   // host-local directory of unix sockets
	// Metrics is the address of the Prometheus metrics: host:port, unix:/path, or "" for none.
	Metrics string `mapstructure:"metrics"`
	// MetricsToken is the file with the token that a request for the metrics must carry. A unix
	// socket needs no token. "" = no token.
	MetricsToken string `mapstructure:"metrics-token"`
	// OldMetricNames says whether metrics also have the names that they had in 0.1.0. nil = true.
	OldMetricNames *bool `mapstructure:"old-metric-names"`

	// Traces is the URL of the OpenTelemetry collector. If it is empty, the environment variable
	// OTEL_EXPORTER_OTLP_ENDPOINT gives the URL.
	Traces string `mapstructure:"traces"`

	Log     string `mapstructure:"log"`      // log level: debug, info, warn, error
	LogJSON bool   `mapstructure:"log-json"` // log in JSON instead of text
	Memory  int64  `mapstructure:"memory"`   // soft limit of the Go heap in MiB; 0 = a quarter of the machine's memory

	// Settings of the cluster.
	Profile string `mapstructure:"profile"`     // lease profile: auto, test, fast, default, safe
	Volume  string `mapstructure:"volume"`      // id of the volume; "" = the only volume
	Key     string `mapstructure:"cluster-key"` // file of the cluster key; "" = control/cluster.key on the mount
	Names   int    `mapstructure:"ns"`          // number of name servers in a new volume
	Objects int    `mapstructure:"os"`          // number of object servers in a new volume
	New     bool   `mapstructure:"new"`         // make or serve a store although its mount seems to be missing

	// AcceptUnsafeMount says that the operator knows why the mount is not safe, and bears the risk.
	AcceptUnsafeMount bool `mapstructure:"accept-unsafe-mount"`

	// Fencing: how an agent cuts a lost host off from the file system.
	Fence         bool   `mapstructure:"fence"`           // fence lost hosts with the blocklist of Ceph
	FenceCephUser string `mapstructure:"fence-ceph-user"` // the Ceph user whose key may change the blocklist
	FenceCommand  string `mapstructure:"fence-command"`   // a program that fences instead of the blocklist; "" = none

	// Settings for the import of a drive of MinIO.
	ImportSkip bool `mapstructure:"import-skip"` // skip what cannot be imported, and serve the rest
	ImportMove bool `mapstructure:"import-move"` // remove each object from the drive after its copy

	// Settings for the calls between services.
	RPC string `mapstructure:"rpc"` // where servers listen: "unix" for a unix socket, or host:port
	// TLSCert, TLSKey and TLSCA are the PEM files for mutual TLS.
	TLSCert string `mapstructure:"tls-cert"`
	TLSKey  string `mapstructure:"tls-key"`
	TLSCA   string `mapstructure:"tls-ca"`

	// Settings of a name server or an object server.
	Service  string `mapstructure:"service"`  // id of the service to run
	Takeover bool   `mapstructure:"takeover"` // wait, then take the service from an owner that may be alive
	// Over makes the service start only if its newest claim has this generation. 0 accepts any
	// generation.
	Over uint64 `mapstructure:"over"`
	// DryRun makes the process go through its start, but exit before it would claim the service.
	DryRun   bool          `mapstructure:"dry-run"`
	Garbage  time.Duration `mapstructure:"garbage-delay"` // time between a delete and the freeing of its bytes
	Cache    int64         `mapstructure:"cache"`         // MiB of B-tree pages in memory
	Memtable int64         `mapstructure:"memtable"`      // MiB of changes in memory before a checkpoint
	LogBytes int64         `mapstructure:"log-size"`      // MiB of redo log before a checkpoint
	Scrub    int64         `mapstructure:"scrub-rate"`    // MiB per second that the scrub reads; 0 = no scrub
	Reads    int64         `mapstructure:"scrub-reads"`   // reads per second that the scrub may make
	Trash    time.Duration `mapstructure:"trash-for"`     // how long orphans stay in the trash

	// Settings for backups. The packages backups and internal/backup make the backups.
	BackupDir  string `mapstructure:"backup-dir"`  // directory of the backups, or s3://bucket/prefix
	BackupKeep string `mapstructure:"backup-keep"` // how long backups are kept; "" = for ever

	BackupContents bool   `mapstructure:"backup-contents"` // backup --all saves the whole store
	BackupProfile  string `mapstructure:"backup-profile"`  // AWS profile for an S3 server
	// BackupRate limits the speed of a backup. It is a number of bytes a second, or "unlimited". If
	// it is empty, the backup gives way to the requests of clients.
	BackupRate       string `mapstructure:"backup-rate"`
	BackupKeyFile    string `mapstructure:"backup-key-file"`   // file with the passphrase of the backups
	BackupPassphrase string `mapstructure:"backup-passphrase"` // The passphrase is a secret, so it has no flag.
	// BackupEvery is how often ostor serve or an agent makes a backup. 0 = it makes none.
	BackupEvery time.Duration `mapstructure:"backup-every"`

	// KeepAllBackups is true if backup-keep says "never", as opposed to being unset. It is no
	// setting of its own.
	KeepAllBackups bool `mapstructure:"-"`
	// UnclearPassphrase is nil unless a configuration file has BackupPassphrase in an ambiguous
	// form. It is no setting of its own.
	UnclearPassphrase *Unclear `mapstructure:"-"`

	// Settings of S3 gateways.
	Listen   string   `mapstructure:"listen"`  // host:port of the S3 endpoint
	Gateways []string `mapstructure:"gateway"` // addresses of the gateways that an agent runs
	Domains  []string `mapstructure:"domain"`  // base domains of virtual-hosted buckets
	// Region is the only S3 region that the gateway accepts. If it is empty, the gateway accepts
	// all regions.
	Region    string `mapstructure:"region"`
	AccessLog string `mapstructure:"access-log"`    // file of the access log; "-" = standard error, "" = none
	AuditHook string `mapstructure:"audit-webhook"` // URL that gets the lines of the audit log; "" = none
	// AccessLogSize is the size limit of the access log, in MiB. With a limit, an empty AccessLog
	// stands for a default file (see accessLogPath). With 0, ostor does not rotate the file.
	AccessLogSize int64 `mapstructure:"access-log-size"`
	// NoAccessLog is true if access-log says "off", as opposed to being unset. It is no setting of
	// its own.
	NoAccessLog bool `mapstructure:"-"`
	// AuditToken is sent to the webhook. It is a secret, so there is no flag for it.
	AuditToken string `mapstructure:"audit-token"`
	// HoldFor is how long a request waits for a service that moves or pauses. 0 = requests do not
	// wait.
	HoldFor time.Duration `mapstructure:"hold-for"`
	// MountReads selects the object servers whose pool files a gateway reads directly from the
	// mount: "own-host" or "all-hosts". With any other value, the kind of file system decides.
	MountReads string `mapstructure:"mount-reads"`
	// ShutdownDelay is how long a gateway of a cluster still serves after it was asked to stop.
	ShutdownDelay time.Duration `mapstructure:"shutdown-delay"`
	// Websites are the base domains of websites.
	Websites []string `mapstructure:"website-domain"`

	// Switches of features. false turns a feature off on this host, whatever the cluster's settings
	// say. nil counts as true.
	SigV2       *bool `mapstructure:"sigv2"`        // the gateway accepts signature version 2
	DefaultCORS *bool `mapstructure:"default-cors"` // buckets without a CORS configuration allow all origins

	// Settings for the key management service of SSE-KMS.
	KMS      string `mapstructure:"kms"`       // URL of the transit engine of Vault, or file with keys; "" = none
	KMSToken string `mapstructure:"kms-token"` // file with the token for Vault

	// Settings for an OpenID Connect provider that does not show its public keys to everybody.
	OIDCIssuer string `mapstructure:"oidc-issuer"` // the issuer as it appears in the provider's tokens; "" = none
	OIDCURL    string `mapstructure:"oidc-url"`    // URL at which the provider answers; "" = OIDCIssuer
	OIDCCA     string `mapstructure:"oidc-ca"`     // file with the CA of the provider's certificate
	OIDCToken  string `mapstructure:"oidc-token"`  // file with the bearer token for requests to the provider

	// The first user and the buckets that `ostor serve` creates if they are missing
	// (firststeps.go).
	RootUser         string   `mapstructure:"root-user"` // access key of the first user; "" = a random one
	RootUserFile     string   `mapstructure:"root-user-file"`
	RootPassword     string   `mapstructure:"root-password"` // secret key of the first user
	RootPasswordFile string   `mapstructure:"root-password-file"`
	DefaultBuckets   []string `mapstructure:"default-buckets"`

	// Settings for proxies and TLS between clients and gateways.
	Proxies     []string `mapstructure:"trusted-proxy"` // addresses and networks of trusted proxies (proxies.Parse)
	ProxyHeader string   `mapstructure:"proxy-header"`  // the header in which trusted proxies name their client
	// HTTPSCert and HTTPSKey are the PEM files with the certificate and the private key of the S3
	// endpoint. Without them, the endpoint uses HTTP.
	HTTPSCert string `mapstructure:"https-cert"`
	HTTPSKey  string `mapstructure:"https-key"`

	Console string `mapstructure:"console"` // address of the web console; "" = none
	// PublicURL is the URL at which browsers reach S3. If it is empty, the console uses the host
	// name of the browser's request, with the port of Listen.
	PublicURL string `mapstructure:"public-url"`
	SignOn    string `mapstructure:"sign-on"` // file that describes single sign-on to the console; "" = none

	// Sources says which settings come from the host, and which from the cluster. It is no setting
	// itself.
	Sources settings.Sources `mapstructure:"-"`
}

// Unclear describes an ambiguous value in a configuration file, which different programs would
// parse differently.
type Unclear struct {
	Where    string   // names the setting, and the file that sets it
	Readings []string // what the author of the file may have meant, the literal text first
}

// allows reports whether an optional switch of Config is on. A nil switch is on.
func allows(setting *bool) bool { return setting == nil || *setting }

// Defaults returns the default settings.
func Defaults() Config {
	var c Config
	fields := settings.FieldsOf(&c)
	for _, s := range settings.Where((*settings.Setting).OfHost) {
		fields.Reset(s)
	}
	return c
}

// Complete checks the settings and fills in the directories that depend on the user. local says
// whether the program uses host-local files. If it does not, Local may stay empty, so the user
// needs no home directory.
func (c *Config) Complete(local bool) (err error) {
	if c.Local == "" && local {
		c.Local, err = LocalDir()
		if err != nil {
			return err
		}
	}
	// If the host-local directory is at the top of a MinIO's drive, where it could be a bucket, use
	// a directory inside the drive's store instead.
	c.Local = drivestore.LocalDir(c.Local)
	// If no TLS files are configured, use those that this host got when it was added to a cluster.
	c.useMembership()

	// Choose the directory for unix sockets.
	uid := os.Getuid()
	if c.Run == "" {
		service, _, _ := strings.Cut(os.Getenv("RUNTIME_DIRECTORY"), ":") // systemd sets this variable.
		switch dir := os.Getenv("XDG_RUNTIME_DIR"); {
		case uid == 0:
			c.Run = "/run/ostor"
		case service != "":
			c.Run = service
		case dir != "":
			c.Run = filepath.Join(dir, "ostor")
		default:
			c.Run = filepath.Join(os.TempDir(), fmt.Sprintf("ostor-%d", uid))
		}
	}
	// Make the path absolute, because processes with other working directories read the addresses
	// of the sockets in it.
	c.Run, err = filepath.Abs(c.Run)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--run-dir")
	}

	// Check the range of each setting, and then the settings that have a syntax of their own.
	fields := settings.FieldsOf(c)
	for _, s := range settings.Where((*settings.Setting).OfHost) {
		if err := s.CheckRange(fields.Get(s)); err != nil {
			return err
		}
	}
	c.completePorts()
	if c.Volume != "" {
		if _, err := cluster.ParseID(c.Volume); err != nil {
			return fault.Wrap(fault.Invalid, err, "--volume")
		}
	}
	if _, err := proxies.Parse(c.Proxies, c.ProxyHeader); err != nil {
		return fault.Wrap(fault.Invalid, err, "--trusted-proxy and --proxy-header")
	}
	if (c.HTTPSCert == "") != (c.HTTPSKey == "") {
		return fault.New(fault.Invalid, "HTTPS needs both --https-cert and --https-key")
	}
	if err := trace.CheckCollector(c.Traces); err != nil {
		return fault.Wrap(fault.Invalid, err, "--traces")
	}
	if c.PublicURL != "" && !isHTTPOrigin(c.PublicURL) {
		return fault.New(fault.Invalid, "--public-url is %q: want a URL without a path, such as https://s3.example.com",
			c.PublicURL)
	}
	if _, err := c.level(); err != nil {
		return err
	}
	_, err = c.LeaseProfile()
	return err
}

// isHTTPOrigin reports whether text is an http or https URL with a host and without a path.
func isHTTPOrigin(text string) bool {
	u, err := url.Parse(text)
	if err != nil {
		return false
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasPath := strings.Trim(u.Path, "/") != ""
	return isHTTP && u.Host != "" && !hasPath
}

// autoProfile is the name of the lease profile "auto", which has the same times as the profile
// "default". In a cluster, it also uses short leases if the mount suits them, and detects lost
// hosts over the network.
const autoProfile = "auto"

// LeaseProfile returns the lease profile that Config.Profile names.
func (c *Config) LeaseProfile() (lease.Profile, error) {
	switch c.Profile {
	case "test":
		return lease.Test, nil
	case "fast":
		return lease.Fast, nil
	case autoProfile, "default", "":
		return lease.Default, nil
	case "safe":
		return lease.Safe, nil
	}
	return lease.Profile{}, fault.New(fault.Invalid, "--profile is %q: want auto, test, fast, default or safe",
		c.Profile)
}

// level parses the log level in the settings.
func (c *Config) level() (level slog.Level, err error) {
	if err := level.UnmarshalText([]byte(c.Log)); err != nil {
		return level, fault.New(fault.Invalid, "--log is %q: want debug, info, warn or error", c.Log)
	}
	return level, nil
}
