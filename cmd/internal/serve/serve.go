package serve

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"os"
	"strconv"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor"
	"ostor/cmd/internal/config"
	"ostor/cmd/internal/driveimport"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/observe/logkey"
	"ostor/internal/settings"
)

var importSettings = []string{"import-skip", "import-move"}

// serveCommand returns ostor serve.
func serveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "serve [DIR]",
		Short: "serve S3 from a directory, all services in this process",
		Long: `serve runs a complete store in one process, and serves S3 and the web console. Use it on a single
host. For several hosts, see ostor cluster.

The store is in DIR. Without DIR, serve uses OSTOR_MOUNT, or else ./ostor-data. If the directory is
empty or does not exist, serve creates a new store with one account, admin@ostor.local. An existing
store keeps its accounts, keys and data.

serve prints the endpoint when it is ready. On a terminal, the first successful start also prints
the secret key of the first account. When the output is not a terminal, serve leaves the secret key
out, because that output often ends up in a log. This command shows the key at any time:

  ostor account show DIR admin@ostor.local --secrets

Do not use --json in a service: it prints the secret key at every start, unless you have chosen the
key in the settings.

These variables choose the keys of the first account, and the buckets to create:
  OSTOR_ROOT_USER, OSTOR_ROOT_PASSWORD             access key and secret key
  OSTOR_ROOT_USER_FILE, OSTOR_ROOT_PASSWORD_FILE   files that contain them
  OSTOR_DEFAULT_BUCKETS                            bucket names, separated by commas. NAME:download,
                                                   NAME:upload and NAME:public allow anonymous
                                                   access to a new bucket
MinIO's names for these variables, such as MINIO_ROOT_USER, work too.

An empty directory may be the mount point of a file system that is not mounted. Therefore serve
refuses to create a store where this host has served one before, or where /etc/fstab or a systemd
unit names a mount that is missing. If you do want a new store there, add --new.

With --backup-dir, serve repairs damaged objects from the snapshots in that repository. If you add
--backup-every, serve also makes the snapshots, removes old ones, and verifies a sample each day.
ostor jobs shows this work.

serve stops cleanly on SIGINT and SIGTERM. After kill -9 or a power cut, just start it again. No
acknowledged write is lost.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `  ostor serve ~/s3
  ostor serve /mnt/cluster/ostor --listen 0.0.0.0:9000 --domain s3.example.com
  ostor serve ~/s3 --backup-dir /backup/ostor --backup-every 1m
  ostor serve --json          print one line of JSON for scripts`,
		Args: cobra.MaximumNArgs(1),
	}
	asJSON := cmd.Flags().Bool("json", false,
		`print {"endpoint": ..., "console": ..., "accessKey": ..., "secretKey": ...}`)
	// If the container image is started without a command, it runs serve without arguments and
	// flags. serve then behaves like Bitnami's image of MinIO.
	isImageDefault := func(args []string) bool { return inImage() && len(args) == 0 && cmd.Flags().NFlag() == 0 }
	// The function "store" returns the directory from which serve takes the settings of the
	// cluster, and "run" serves until the command is stopped.
	store := func(args []string) (string, error) {
		dir, err := dirToServe(args)
		s := start{dir: dir}
		if isImageDefault(args) && s.isNew() {
			s.findBitnamiVolume(daemon.OnOwnMount)
		}
		return s.dir, err
	}
	run := func(args []string, c daemon.Config, log *slog.Logger) error {
		dir, err := dirToServe(args)
		if err != nil {
			return err
		}
		s := start{config: c, log: log, dir: dir, asJSON: *asJSON, ownKeys: config.HasOwnKeys(&c)}
		if isImageDefault(args) {
			s.asMinIO = true
			s.followBitnami(daemon.OnOwnMount)
		}
		return s.run(cmd)
	}
	config.Service{Program: settings.Serve, Store: store, Run: run}.Attach(cmd)
	// serve only continues an import that ostor server has begun, so its help omits these flags.
	for _, name := range importSettings {
		cmd.Flags().Lookup(name).Hidden = true
	}
	return cmd
}

// dirToServe returns the directory of the arguments, of OSTOR_MOUNT, or the default one.
func dirToServe(args []string) (string, error) {
	dir, err := cli.DirArg(args)
	if errors.Is(err, cli.ErrNoDir) {
		return config.DefaultDir, nil
	}
	return dir, err
}

// start is the state of one start of ostor serve or ostor server.
type start struct {
	config      daemon.Config
	log         *slog.Logger
	dir         string
	minio       config.MinIOVariables
	bucketDirs  bool // empty directories become buckets
	asMinIO     bool // the command line is that of MinIO, or of Bitnami's image
	defaultKeys bool // the first user's keys are those of a MinIO without settings
	asBitnami   bool // variables of Bitnami's image have chosen keys or ports
	keyFiles    bool // the first user's keys may come from the secret files of MinIO's image
	ownKeys     bool // ostor's own settings have the first user's keys

	// These fields select how the endpoint is printed: as JSON, quietly, or without the secret key.
	asJSON, quiet, noSecret bool
}

// run serves until the command's context is cancelled.
func (s *start) run(cmd *cobra.Command) error {
	c := &s.config
	warnings, err := s.warnings()
	if err != nil {
		return err
	}

	// Complete the settings. A secret key that the user has chosen is never printed.
	config.FindKeyFiles(c)
	if c.Console == "" {
		c.Console = consoleBeside(c.Listen)
	}
	root, err := c.RootKey()
	if err != nil {
		return cli.Usage(err)
	}
	s.noSecret = s.noSecret || root.Secret != ""

	// Begin the import of a MinIO drive, if one is due. Warn of MinIO's variables even if that
	// fails.
	drive, err := s.beginImport()
	// Only an import copies MinIO's expiry of uploads into the store. Without one, warn if MinIO's
	// variable for it is ignored.
	if drive == nil && err == nil {
		s.checkUploadExpiry()
	}
	s.obeyRootAccess(warnings)
	s.minio.WarnOfOthers(warnings)
	if err != nil {
		return err
	}

	// Start the server, which runs the import before it serves.
	o := ostor.Options{Dir: s.dir, Listen: c.Listen, Log: s.log, OnLost: daemon.ExitOnLoss, Config: c,
		TuneRuntime: true, MinIONames: s.asMinIO, BucketDirs: s.bucketDirs,
		Announce: func(s3 *ostor.Server) error { return s.announce(cmd.OutOrStdout(), warnings, s3) }}
	if drive != nil {
		o.Fill = drive.Fill
	} else {
		// Warn if MinIO has written to the drive after its import.
		driveimport.WarnOfWrites(s.dir, warnings)
	}
	s3, err := ostor.Start(cmd.Context(), o)
	if drive != nil {
		err = errors.Join(err, drive.Close())
	}
	if errors.Is(err, driveimport.ErrStopped) {
		// A signal has stopped the import. That is a clean exit, and the next start continues.
		return nil
	}
	if err != nil {
		return err
	}
	cli.NotifyReady()
	return cli.WaitAndStop(cmd.Context(), s3.Shutdown)
}

// warnings returns a log that prints warnings whatever level the settings choose.
func (s *start) warnings() (*slog.Logger, error) {
	c := s.config
	c.Log = "warn"
	return c.Logger(os.Stderr)
}

// announce is the last step of the start. It writes the files that later starts and health checks
// need, and prints the endpoint.
func (s *start) announce(w io.Writer, log *slog.Logger, s3 *ostor.Server) error {
	if s3.SecretKey == driveimport.DefaultKey {
		log.Warn("everybody knows the first user's secret key", "advice", "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD")
	}
	if inImage() {
		if err := os.WriteFile(endpointFile(&s.config), []byte(s3.Endpoint), 0o600); err != nil {
			log.Warn("cannot note the endpoint for health checks", logkey.Error, err)
		}
	}
	if s.asBitnami {
		if err := os.WriteFile(bitnamiFile(&s.config), nil, 0o600); err != nil {
			log.Warn("cannot note that this store follows Bitnami's variables", logkey.Error, err)
		}
	}
	// keyFiles says that the first user's keys may come from the secret files of MinIO's image.
	if s.keyFiles {
		if err := os.WriteFile(keyFilesFile(&s.config), nil, 0o600); err != nil {
			log.Warn("cannot note that this store follows the secrets of MinIO's image", logkey.Error, err)
		}
	}
	if s.quiet {
		return nil
	}
	// Output that does not go to a terminal often ends up in a log, so it gets no secret key unless
	// JSON was asked for.
	isFirstOnTerminal := s3.NewUser && term.IsTerminal(int(os.Stdout.Fd()))
	wantsSecret := s.asJSON || isFirstOnTerminal
	secret := ""
	if wantsSecret && !s.noSecret {
		secret = s3.SecretKey
	}
	return printServer(w, s3, secret, s.dir, findHints(&s.config, s.dir, s3.Volume), s.asJSON)
}

// consoleBeside returns the address of the console when the user has not chosen one: the port after
// the S3 port, or any free one if that is taken.
func consoleBeside(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	n, nerr := strconv.ParseUint(port, 10, 16)
	// Port 0 lets the system choose a free port.
	if err != nil || nerr != nil || n == 0 || n == math.MaxUint16 {
		return net.JoinHostPort(host, "0")
	}
	address := net.JoinHostPort(host, strconv.FormatUint(n+1, 10))
	l, err := net.Listen("tcp", address)
	if err != nil {
		return net.JoinHostPort(host, "0")
	}
	_ = l.Close() // The listener has only tested that the port is free.
	return address
}

// printServer prints the endpoint and the keys of the first user. Without a secret, it says how to
// find it.
func printServer(w io.Writer, s3 *ostor.Server, secret, dir string, h hints, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(struct {
			Endpoint  string `json:"endpoint"`
			Console   string `json:"console,omitempty"`
			AccessKey string `json:"accessKey"`
			SecretKey string `json:"secretKey,omitempty"`
		}{s3.Endpoint, s3.Console, s3.AccessKey, secret})
	}
	kind := "existing"
	if s3.NewVolume {
		kind = "new"
	}
	text := fmt.Sprintf("ostor serves S3 from %s (%s volume %s)\n\n  endpoint    %s\n", dir, kind, s3.Volume,
		s3.Endpoint)
	if s3.Console != "" {
		text += fmt.Sprintf("  console     %s\n", s3.Console)
	}
	const showKeys = "ostor account show " + ostor.FirstUser + " --secrets"
	switch {
	case s3.AccessKey == "":
		text += fmt.Sprintf("\nThe user %s is disabled, deleted or without keys.\n", ostor.FirstUser) +
			h.adminCommand("your users and their keys", "ostor key list --secrets")
	case secret == "":
		text += fmt.Sprintf("  access key  %s\n\n", s3.AccessKey) +
			h.adminCommand("the secret key", showKeys)
	default:
		text += fmt.Sprintf("  access key  %s\n  secret key  %s\n\n", s3.AccessKey, secret) +
			h.adminCommand("the keys again", showKeys) + "\nTry it:\n" + h.tryIt(s3, secret)
	}
	_, err := io.WriteString(w, text+"\nStop with Ctrl-C.\n")
	return err
}
