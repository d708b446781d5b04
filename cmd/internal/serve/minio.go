package serve

import (
	"cmp"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/driveimport"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/settings"
	"ostor/internal/text/parse"
)

// minioFlags are the flags of `minio server`.
type minioFlags struct {
	address, console, certs string
	browser                 string   // the value of the variable MINIO_BROWSER
	domains                 []string // the domains in the variable MINIO_DOMAIN
	quiet, json             bool
}

// idleFlags are flags of MinIO that have no effect. The server accepts them, and logs a warning.
var idleFlags = []struct {
	name     string
	isSwitch bool
}{{"anonymous", true}, {"compat", true}, {"no-compat", true}, {"ftp", false}, {"sftp", false}}

// serverCommand returns ostor server, which accepts MinIO's command line.
func serverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server [DIR]",
		Short: "like serve, but with MinIO's command line",
		Long: `server does the same as ostor serve, but accepts MinIO's command line. Use it to keep compose files
and scripts that were written for MinIO. It takes a single directory, DIR. Each empty directory in
DIR becomes a bucket, even if you create it while the server runs.

If DIR is the single drive of a stopped MinIO, the first start imports its buckets, objects and
users into DIR/.ostor.sys, and then serves them. MinIO's files stay as they are. An interrupted
import continues at the next start. If something cannot be imported, the server names it and stops;
--import-skip continues without it. To import encrypted objects, set MINIO_KMS_SECRET_KEY or the
older MINIO_KMS_MASTER_KEY. The guide is docs/minio-drive.md.

To use the other settings of ostor serve, put them in the environment or in the file that --config
names. In the container image, a new store gets MinIO's well-known default keys unless you set
MINIO_ROOT_USER.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `  ostor server /data --address :9000 --console-address :9001
  ostor migrate /data --dry-run       see what an import of MinIO's drive would leave out
  ostor server /data --import-move    import a drive that is more than half full`,
	}
	flags := cmd.Flags()
	var f minioFlags
	flags.StringVar(&f.address, "address", "", "serve S3 on `ADDR` (default MINIO_ADDRESS, or as serve)")
	flags.StringVar(&f.console, "console-address", "",
		"serve the web console on `ADDR` (default MINIO_CONSOLE_ADDRESS, or the port after the S3 port)")
	flags.StringVarP(&f.certs, "certs-dir", "S", "",
		"serve HTTPS if `DIR` has public.crt and private.key (default ~/.minio/certs)")
	flags.BoolVar(&f.quiet, "quiet", false, "print only warnings and errors")
	flags.BoolVar(&f.json, "json", false, "log in JSON")
	for _, idle := range idleFlags {
		if idle.isSwitch {
			flags.Bool(idle.name, false, "has no effect")
		} else {
			flags.String(idle.name, "", "has no effect")
		}
	}
	flags.StringP("config-dir", "C", "", "in the container image, a new store takes its root keys from "+
		"`DIR`/config.json; otherwise it has no effect")
	var variables config.MinIOVariables
	cmd.PreRunE = func(*cobra.Command, []string) error { return cli.Usage(f.takeVariables(&variables)) }
	run := func(args []string, c daemon.Config, log *slog.Logger) error {
		s := start{asMinIO: true, config: c, log: log, minio: variables, asJSON: f.json, quiet: f.quiet,
			noSecret: f.json, ownKeys: config.HasOwnKeys(&c)}
		if err := s.takeDrive(args); err != nil {
			return err
		}
		return s.runAsMinIO(cmd)
	}
	// store finds the directory from which the cluster's settings are read before the start.
	store := func(args []string) (string, error) {
		s := start{minio: variables}
		err := s.takeDrive(args)
		return s.dir, err
	}
	config.Service{Program: settings.Serve, Store: store, Adjust: f.apply, Run: run}.Attach(cmd)
	// Hide the flags of ostor serve from the help, except for those of the import.
	for _, s := range settings.UsedBy(settings.Serve) {
		if s.HasFlag() {
			flags.Lookup(s.Name).Hidden = !slices.Contains(importSettings, s.Name)
		}
	}
	return cmd
}

// severalDrives matches /data{1...4} and the URLs of a distributed MinIO.
var severalDrives = regexp.MustCompile(`\{\w+\.\.\.?\w+\}|^https?://`)

// takeDrive finds the directory to serve, from the argument or from MINIO_VOLUMES. It refuses
// several drives, and a drive of MinIO that is not going to be imported.
func (s *start) takeDrive(args []string) (err error) {
	// Use the directories in MINIO_VOLUMES if there is no argument, or if the variable wins.
	named := strings.Fields(s.minio.Get("VOLUMES"))
	if len(args) == 0 || beatsArgument(named, args) {
		args = named
	} else if !slices.Equal(named, args) {
		s.minio.Ignore("VOLUMES")
	}
	if len(args) > 1 || slices.ContainsFunc(args, severalDrives.MatchString) {
		return cli.Usage(fault.New(fault.Invalid, "these are several drives or hosts, but ostor serves one "+
			"directory and has no erasure coding: name one directory on RAID or a cluster file system, such as "+
			"server /data; to take over the data of MinIO, see ostor migrate --help"))
	}
	dir, err := cli.DirArg(args)
	if err != nil {
		return err
	}
	s.useDir(dir)
	if driveimport.IsPending(s.dir) {
		return nil
	}
	return daemon.RefuseMinIO(s.dir)
}

// beatsArgument reports whether the directory in MINIO_VOLUMES wins over the argument. The
// parameter "named" has the directories in that variable. In MinIO the variable always wins. In
// ostor it does not if that would hide data in the argument's directory.
func beatsArgument(named, args []string) bool {
	if len(named) != 1 || len(args) != 1 {
		return false
	}
	variable := named[0]
	argument := args[0]
	// The argument counts as a store if it has one inside a MinIO drive, or unless IsStore says for
	// certain that it has none.
	argumentHasStore := cli.StoreIn(argument) != argument || fault.KindOf(daemon.IsStore(argument)) != fault.NotFound
	if argumentHasStore {
		return false
	}
	if st, err := os.Stat(variable); err != nil || !st.IsDir() {
		return false
	}
	// The variable wins if its directory has data, or if the argument's directory is no drive of
	// MinIO.
	variableHasData := daemon.IsDrive(variable) || daemon.IsStore(cli.StoreIn(variable)) == nil
	return variableHasData || !daemon.IsDrive(argument)
}

// takeVariables reads the variables of MinIO that correspond to flags. A flag wins over its
// variable.
func (f *minioFlags) takeVariables(variables *config.MinIOVariables) error {
	if err := variables.ReadFile(inImage()); err != nil {
		return err
	}
	f.domains = strings.FieldsFunc(variables.Get("DOMAIN"), func(r rune) bool { return r == ',' || r == ' ' })
	f.address = cmp.Or(f.address, variables.Get("ADDRESS"))
	f.console = cmp.Or(f.console, variables.Get("CONSOLE_ADDRESS"))
	f.browser = variables.Get("BROWSER")
	return nil
}

// apply turns MinIO's flags into settings, at the start and at each reload.
func (f *minioFlags) apply(c *daemon.Config) error {
	c.Listen = cmp.Or(f.address, c.Listen)
	c.Console = cmp.Or(f.console, c.Console)
	if len(c.Domains) == 0 {
		c.Domains = f.domains
	}
	if on, err := parse.Bool(cmp.Or(f.browser, "on")); err != nil {
		return fault.New(fault.Invalid, "MINIO_BROWSER must be on or off")
	} else if !on {
		c.Console = daemon.NoConsole
	}
	c.LogJSON = c.LogJSON || f.json
	if f.quiet {
		c.Log = "warn"
	}

	// Serve HTTPS if MinIO's directory for certificates has a certificate, unless ostor's settings
	// name another one.
	dirs := []string{f.certs}
	if f.certs == "" {
		dirs = inHomes("certs")
	}
	for _, dir := range dirs {
		cert := filepath.Join(dir, "public.crt")
		// Take the certificate even if it is unreadable. The start then fails, instead of serving
		// plain HTTP.
		if _, err := os.Stat(cert); !os.IsNotExist(err) && c.HTTPSCert == "" {
			c.HTTPSCert = cert
			c.HTTPSKey = filepath.Join(dir, "private.key")
		}
	}
	return nil
}

// inHomes returns the paths at which a file of this name may be in ~/.minio. In the container image
// it also tries /root/.minio, because compose files for MinIO mount their files there. In the
// image, it skips either directory if that is missing, or if this user cannot reach it.
func inHomes(name string) (paths []string) {
	own := filepath.Join(os.Getenv("HOME"), ".minio")
	if !inImage() {
		return []string{filepath.Join(own, name)}
	}
	for _, dir := range []string{"/root/.minio", own} {
		if _, err := os.Lstat(dir); err == nil {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// runAsMinIO does what MinIO does at its start, such as finding the root keys, and then calls run.
func (s *start) runAsMinIO(cmd *cobra.Command) error {
	c := &s.config
	log, err := s.warnings()
	if err != nil {
		return err
	}
	for _, idle := range idleFlags {
		if cmd.Flags().Changed(idle.name) {
			log.Warn("ignoring a flag of MinIO", "flag", "--"+idle.name, "advice", "ostor has no such setting")
		}
	}
	if c.HTTPSCert == "" && cmd.Flags().Changed("certs-dir") {
		log.Warn("serving without HTTPS, because --certs-dir has no public.crt")
	}
	// An unreadable default config.env stops only a new store. One that has served must still
	// start.
	if err := s.minio.UsualFileError; err != nil && s.isNew() {
		return cli.Usage(err)
	} else if err != nil {
		log.Warn("ignoring a file of MinIO", logkey.Error, err)
	}
	configDir, _ := cmd.Flags().GetString("config-dir")
	if err := s.chooseKeys(s.isNew(), configDir); err != nil {
		return err
	}
	// --config-dir has an effect only if the first user gets MinIO's default keys. Otherwise warn
	// that it is ignored.
	if configDir != "" && !s.defaultKeys {
		log.Warn("ignoring a flag of MinIO", "flag", "--config-dir", "advice",
			"ostor reads it only in the container image, for a new store that is given no root keys")
	}
	// A start with MinIO's command line turns empty directories into buckets.
	s.bucketDirs = true
	return s.run(cmd)
}
