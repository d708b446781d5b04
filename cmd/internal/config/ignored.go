package config

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/internal/base/stall"
	"ostor/internal/observe/logkey"
	"ostor/internal/settings"
)

// warnOfIgnored logs the files and settings that are meant for a server but have no effect on it.
// Like the warnings about unknown variables, these warnings show at every log level.
func (r *reader) warnOfIgnored(l *loader, server string, w io.Writer) error {
	c := l.config
	c.Log = "warn"
	log, err := c.Logger(w)
	if err != nil {
		return err
	}
	log = log.With(logkey.Process, nameOf(r.cmd, &c))
	// With --config, other files are not meant to be read, so they cause no warning.
	if r.file == "" {
		for _, f := range strayFiles() {
			log.Warn("ignoring a configuration file", "file", f.where, "advice", f.advice)
		}
	}
	for _, name := range hostNames {
		s := l.sources[name]
		// Skip a setting that has its default value, even if somebody has written that value.
		if s.Kind == fromDefault || spell(&l.config, name) == settings.Get(name).DefaultValue().Text {
			continue
		}
		if advice := whyIdle(name, s, &l.config, server); advice != "" {
			log.Warn("a setting has no effect", "setting", s.where(name), "advice", advice)
		}
	}
	return nil
}

// whyIdle returns advice for a setting that has no effect on a server, or "" if there is nothing to
// say. All programs of a host share its files and variables, so whyIdle does not complain about a
// setting in them that another program may use.
func whyIdle(name string, s source, c *daemon.Config, server string) string {
	// A standalone server, unlike one in a cluster, has a console by default.
	alone := server == serveName || server == serverName
	noConsole := c.Console == daemon.NoConsole || (c.Console == "" && !alone)
	isFlag := s.Kind == fromFlag
	// These settings make the first user and the first buckets of a new store.
	isFirstStep := strings.HasPrefix(name, "root-") || name == "default-buckets"
	switch {
	case !alone && server != agentName && server != gatewayName:
		// There is no advice for name servers and object servers.
	case isChosenForUser(s.File), name == "listen" && slices.Contains(c.Gateways, c.Listen):
		// The operator has not written the value, or a gateway listens on the address anyway.
	case name == "listen" && server == agentName && isMember(c):
		return "to move the gateway of this host, run ostor cluster join DIR --listen " + c.Listen
	case name == "listen" && server == agentName:
		return "an agent takes the addresses of its gateways from the setting gateway"
	case name == "gateway" && alone:
		return "only ostor agentd reads it; this server has the setting listen"
	case !alone && isFirstStep:
		return "only ostor serve makes a first user and buckets; in a cluster, use ostor apply"
	case name == "backup-every" && server == gatewayName && !isMember(c):
		return "only ostor serve and ostor agentd make backups"
	case name == "audit-token" && c.AuditHook == "":
		return "set audit-webhook"
	case name == "metrics-token" && c.Metrics == "":
		return "set metrics"
	case name == "kms-token" && !strings.Contains(c.KMS, "://"):
		return "set kms to the URL of Vault"
	case name == "proxy-header" && len(c.Proxies) == 0:
		return "set trusted-proxy"
	case name == "sign-on" && noConsole:
		return "set console"
	case name == "backup-profile" && c.BackupDir != "" && !strings.Contains(c.BackupDir, "://") && isFlag:
		return "it is for a backup-dir that begins with s3://"
	case name == "backup-keep" && isFlag && c.BackupEvery == 0:
		return "set backup-every"
	case strings.HasPrefix(name, "backup-") && isFlag && c.BackupDir == "":
		return "set backup-dir"
	}
	return ""
}

// strayFiles returns the files that look like settings of ostor, and are not read.
func strayFiles() (found []warning) {
	// add records a warning for each file that matches a pattern, except for hidden files.
	add := func(advice string, patterns ...string) {
		for _, pattern := range patterns {
			files, _ := stall.Call(pattern, func() ([]string, error) { return filepath.Glob(pattern) })
			for _, file := range files {
				if !strings.HasPrefix(filepath.Base(file), ".") {
					found = append(found, warning{where: file, advice: advice})
				}
			}
		}
	}

	// Look for files with a wrong name or extension in the directories that are read.
	read := searchDirs()
	for _, dir := range read {
		for _, name := range []string{"ostor.yml", "ostor.toml", "ostor.json", "ostor.conf",
			"config.yaml", "config.yml"} {
			add("write its settings into "+filepath.Join(dir, mainFile), filepath.Join(dir, name))
		}
		for _, extension := range []string{"toml", "json", "conf", "env"} {
			add("only files that end in .yaml or .yml are read here", filepath.Join(dir, dropInDir, "*."+extension))
		}
	}

	// Look for files in directories that are not read: /etc, the working directory, and the user's
	// directories of settings.
	elsewhere := []string{filepath.Dir(systemDir)}
	if dir, err := os.Getwd(); err == nil {
		elsewhere = append(elsewhere, dir)
	}
	if base, err := os.UserConfigDir(); err == nil && os.Getenv(noUserDir) == "" {
		dir := filepath.Join(base, "ostor")
		elsewhere = append(elsewhere, base, dir)
		// The user's directory exists, but is not among the directories that are read.
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) && !slices.Contains(read, dir) {
			add("root reads no such files, and other users only their own", filepath.Join(dir, dropInDir, "*.y*ml"))
		}
	}
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(elsewhere))) {
		if !slices.Contains(read, dir) {
			add("name it with --config, or move it to "+filepath.Join(systemDir, mainFile),
				filepath.Join(dir, mainFile), filepath.Join(dir, "ostor.yml"))
		}
	}
	return found
}
