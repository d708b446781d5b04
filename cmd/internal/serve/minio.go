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
	"ostor/internal/text/parse"
)

// minioFlags are the flags of `minio server`.
type minioFlags struct {
	address, console, certs string
	browser                 string   // MINIO_BROWSER
	domains                 []string // MINIO_DOMAIN
	quiet, json             bool
}

// idleFlags are accepted, and get a line in the log.
var idleFlags = []struct {
	name, short string
	isSwitch    bool
}{{"anonymous", "", true}, {"compat", "", true}, {"no-compat", "", true}, {"config-dir", "C", false},
	{"ftp", "", false}, {"sftp", "", false}}

func serverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server [DIR]",
		Short: "serve, with the command line of MinIO",
		Long: `server is serve for compose files and scripts that were written for MinIO. It takes one directory.
Each empty directory in it becomes a bucket.

If DIR is the single drive of a stopped MinIO, the first start imports its buckets, objects and users
into DIR/.ostor.sys, and then serves them. MinIO's files stay as they are. An import that is stopped
continues at the next start. What cannot be imported is named, and stops it. Encrypted objects need
MINIO_KMS_SECRET_KEY.

The settings of serve come from the environment or from --config. In the container image, a new store
without MINIO_ROOT_USER gets MinIO's well-known keys.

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
			flags.StringP(idle.name, idle.short, "", "has no effect")
		}
	}
	var variables config.MinIOVariables
	cmd.PreRunE = func(*cobra.Command, []string) error { return cli.Usage(f.takeVariables(&variables)) }
	run := func(args []string, c daemon.Config, log *slog.Logger) error {
		s := start{asMinIO: true, config: c, log: log, minio: variables, asJSON: f.json, quiet: f.quiet,
			noSecret: f.json}
		if err := s.takeDrive(args); err != nil {
			return err
		}
		return s.runAsMinIO(cmd)
	}
	config.Service{Flags: serveSettings, Others: firstSteps, Adjust: f.apply, Run: run}.Attach(cmd)
	for _, name := range serveSettings {
		flags.Lookup(name).Hidden = !slices.Contains(importSettings, name)
	}
	return cmd
}

// severalDrives matches /data{1...4} and the URLs of a distributed MinIO.
var severalDrives = regexp.MustCompile(`\{\w+\.\.\.?\w+\}|^https?://`)

// takeDrive finds the directory to serve.
func (s *start) takeDrive(args []string) (err error) {
	if len(args) == 0 {
		args = strings.Fields(s.minio.Get("VOLUMES"))
	}
	if len(args) > 1 || len(args) == 1 && severalDrives.MatchString(args[0]) {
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

// takeVariables reads the variables that stand for flags. A flag wins.
func (f *minioFlags) takeVariables(variables *config.MinIOVariables) error {
	if err := variables.ReadFile(); err != nil {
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
	c.Listen, c.Console = cmp.Or(f.address, c.Listen), cmp.Or(f.console, c.Console)
	if len(c.Domains) == 0 {
		c.Domains = f.domains
	}
	if on, err := parse.Bool(cmp.Or(f.browser, "on")); err != nil {
		return fault.New(fault.Invalid, "MINIO_BROWSER must be on or off")
	} else if !on {
		c.Console = daemon.NoConsole
	}
	if c.LogJSON = c.LogJSON || f.json; f.quiet {
		c.Log = "warn"
	}
	home := os.Getenv("HOME")
	if inImage() {
		home = "/root" // of the user in MinIO's image
	}
	certs := cmp.Or(f.certs, filepath.Join(home, ".minio", "certs"))
	cert := filepath.Join(certs, "public.crt")
	if _, err := os.Stat(cert); !os.IsNotExist(err) && c.HTTPSCert == "" { // an unreadable one must not mean HTTP
		c.HTTPSCert, c.HTTPSKey = cert, filepath.Join(certs, "private.key")
	}
	return nil
}

// runAsMinIO is run with what MinIO does at its start.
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
	if s.minio.TakeOlderKeys(c); inImage() && s.isNew() {
		config.TakeSecrets(c)
	}
	// Not on a host, where server may be a slip of the finger, and never for a store that has keys.
	chosen := c.RootUser+c.RootUserFile+c.RootPassword+c.RootPasswordFile != "" || s.minio.MayChooseKeys()
	if s.defaultKeys = inImage() && !chosen && s.isNew(); s.defaultKeys {
		c.RootUser, c.RootPassword = driveimport.DefaultKey, driveimport.DefaultKey
	}
	s.bucketDirs = true
	return s.run(cmd)
}
