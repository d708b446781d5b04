// Package config reads the settings of ostor's programs. Flags win over the environment (OSTOR_ and
// the name in capitals, with "_" for "-"), the environment wins over the configuration file, and
// that over the defaults.
package config

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/spf13/viper"

	"ostor/daemon"
	"ostor/internal/command"
	"ostor/internal/fault"
)

// defaultFile is read when it exists and no other file is named.
const defaultFile = "/etc/ostor/ostor.yaml"

// defaults has the default of each setting by its name.
var defaults = func() (all map[string]any) {
	if err := mapstructure.Decode(daemon.Defaults(), &all); err != nil {
		panic(err) // daemon.Config has a field that cannot be a setting
	}
	return all
}()

// help has the text of each flag. Each setting has one.
var help = map[string]string{
	"local-dir": "host-local `DIR` for the host's identity and locks " +
		"(default /var/lib/ostor/local, or ~/.local/state/ostor when not root)",
	"run-dir": "host-local `DIR` for unix sockets (default /run/ostor, or a private directory of the user)",
	"profile": "lease profile: test, fast, default or safe; the same on all hosts of a cluster",
	"metrics": "serve Prometheus metrics on `ADDR`, for example 127.0.0.1:9100 or unix:/run/ostor/metrics " +
		"(default off)",
	"metrics-token": "`FILE` with the bearer token that requests for metrics need, except on a unix socket; may be " +
		"replaced (default none)",
	"log":        "log `LEVEL`: debug, info, warn, error",
	"log-json":   "log in JSON",
	"access-log": "write one line per S3 request to `FILE`, which may be rotated; - is standard error (default off)",
	"audit-webhook": "send each line of the audit log to `URL`, with the bearer token in OSTOR_AUDIT_TOKEN or " +
		"audit-token of the configuration file (default nowhere)",
	"memory":      "soft limit of the heap in `MIB`; 0 is a quarter of the memory that the process may use",
	"cluster-key": "`FILE` with the 32-byte cluster key that seals secrets (default control/cluster.key on the mount)",
	"traces": "`URL` of an OpenTelemetry collector that gets traces of requests, such as http://127.0.0.1:4318 " +
		"(default OTEL_EXPORTER_OTLP_ENDPOINT, or none)",
	"listen": "serve S3 on `ADDR`",
	"domain": "base `DOMAIN` for virtual-hosted buckets; may be repeated",
	"region": "S3 region",
	"website-domain": "base `DOMAIN` for the websites of buckets, which are at BUCKET.DOMAIN; may be repeated " +
		"(default no websites)",
	"trusted-proxy": "`ADDRESS` or network of a proxy that may say who its client is; this-host stands for all " +
		"programs on this host; may be repeated (default nobody)",
	"proxy-header": "`HEADER` in which trusted proxies name their client: X-Forwarded-For, Forwarded or PROXY",
	"https-cert":   "PEM `FILE` with the certificates of the S3 endpoint, which serves HTTPS then; may be replaced",
	"https-key":    "PEM `FILE` with the private key of --https-cert",
	"kms": "`URL` of the transit engine of HashiCorp Vault, such as https://vault:8200/v1/transit, or a file with " +
		"keys: the keys of SSE-KMS (default none)",
	"console": "serve the web console on `ADDR`, none switches it off (default of ostor serve: the port after that " +
		"of --listen)",
	"public-url": "`URL` of the S3 endpoint for browsers, such as https://s3.example.com (default: the name in the " +
		"address of the console, with the port of --listen)",
	"kms-token": "`FILE` with the token for Vault; may be replaced",
	"ns":        "name servers of a new volume; with 2 or more, users and buckets survive the loss of one",
	"os":        "object servers of a new volume",
	"volume":    "volume `ID` (default: the only one; gateways: the first one)",
	"service":   "`ID` of the service, 16 hex digits",
	"rpc": "where the service answers: unix, for services of one host, or `HOST:PORT` with the three " +
		"--tls- flags",
	"tls-cert":      "PEM `FILE` with the certificate of this service",
	"tls-key":       "PEM `FILE` with its private key",
	"tls-ca":        "PEM `FILE` with the CA of the cluster",
	"new":           "make a new store, or serve the one that is there, although a mount seems to be missing",
	"takeover":      "take the service over from a host that may be alive; waits until that host can no longer reply",
	"over":          "start only if `GEN` is the newest generation of the service; 0 is any. For agents",
	"dry-run":       "end before taking the service from its owner: shows whether it could start here",
	"gateway":       "run an S3 gateway that listens on `ADDR`; may be repeated",
	"garbage-delay": "time between a delete and the freeing of its bytes",
	"backup-dir":    "`DIR` with the backups of all name servers",
	"backup-keep":   "remove backups that are older than `AGE`, for example 30d (default never)",
	"cache":         "`MIB` of B-tree pages in memory per service",
	"memtable":      "`MIB` of changes in memory per service before a checkpoint",
	"log-size":      "`MIB` of redo log per service since the last checkpoint: bounds the recovery time",
	"trash-for":     "keep orphaned objects in the trash for this long",
	"scrub-rate":    "`MIB` a second that each object server reads to find damage; 0 turns that off",
	"scrub-reads":   "`READS` a second that each object server makes at most to find damage",
}

// Add adds the named settings as flags, and --config, to a command. It returns the function that
// reads the settings when the command runs. Its errors are wrong usage.
func Add(cmd *cobra.Command, names ...string) func() (daemon.Config, error) {
	for _, name := range names {
		addFlag(cmd.Flags(), name)
	}
	file := cmd.Flags().String("config", "",
		"configuration `FILE` in YAML, TOML or JSON (default "+defaultFile+" if it exists)")
	return func() (daemon.Config, error) {
		c, err := load(*file, cmd.Flags())
		return c, command.Usage(err)
	}
}

// Other marks a flag that has the name of a setting and another meaning.
const Other = "ostor_other"

func addFlag(flags *pflag.FlagSet, name string) {
	text, ok := help[name]
	if !ok {
		panic("config: there is no setting " + name)
	}
	switch d := defaults[name].(type) {
	case string:
		flags.String(name, d, text)
	case bool:
		flags.Bool(name, d, text)
	case int:
		flags.Int(name, d, text)
	case int64:
		flags.Int64(name, d, text)
	case uint64:
		flags.Uint64(name, d, text)
	case time.Duration:
		flags.Duration(name, d, text)
	case []string:
		flags.StringSlice(name, d, text)
	default:
		panic("config: setting " + name + " has a type without a flag")
	}
}

// load reads the settings of a command with these flags. An empty name stands for the default file.
func load(file string, flags *pflag.FlagSet) (c daemon.Config, err error) {
	v := viper.New()
	for name, d := range defaults {
		v.SetDefault(name, d)
	}
	v.SetEnvPrefix("ostor")
	v.SetEnvKeyReplacer(strings.NewReplacer("-", "_"))
	v.AutomaticEnv()
	for _, name := range []string{"root-user", "root-user-file", "root-password", "root-password-file",
		"default-buckets"} { // people bring these settings along from MinIO
		variable := strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		if err := v.BindEnv(name, "OSTOR_"+variable, "MINIO_"+variable); err != nil {
			return c, err
		}
	}
	explicit := file != ""
	if !explicit {
		file = defaultFile
	}
	v.SetConfigFile(file)
	// Viper's own error would be about the type of a file that does not exist.
	if _, err := os.Stat(file); explicit && err != nil {
		return c, fault.Wrap(fault.Invalid, err, "read the configuration file")
	}
	if err := v.ReadInConfig(); err != nil && (explicit || !errors.Is(err, fs.ErrNotExist)) {
		return c, fault.Wrap(fault.Invalid, err, "read the configuration file %s", file)
	}
	// A file may have settings of other commands, but none that no command knows.
	for _, name := range v.AllKeys() {
		if _, known := defaults[name]; !known {
			return c, fault.New(fault.Invalid, "%s: unknown key %q", file, name)
		}
	}
	if v.InConfig("root-password") {
		return c, fault.New(fault.Invalid, "%s: everybody may be able to read this file: write root-password into a "+
			"file of its own, and name that in root-password-file", file)
	}
	flags.VisitAll(func(f *pflag.Flag) {
		if _, other := f.Annotations[Other]; !other {
			err = errors.Join(err, v.BindPFlag(f.Name, f))
		}
	})
	if err != nil {
		return c, err
	}
	if err := v.Unmarshal(&c); err != nil {
		return c, fault.Wrap(fault.Invalid, err, "configuration")
	}
	return c, c.Complete(flags.Lookup("local-dir") != nil)
}
