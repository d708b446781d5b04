package hosts

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ostor/cmd/internal/config"
	"ostor/internal/cli"
	"ostor/internal/settings"
	"ostor/internal/settings/stored"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// A host that joins gets its settings from the cluster, but must bring its secrets. The checks in
// this file name all that it lacks in one go.

// namedFiles returns the files that a server would read because a setting of this host names them.
// It maps each path to the name of its setting.
func (s *Setup) namedFiles() map[string]string {
	fields := settings.FieldsOf(&s.Settings)
	files := map[string]string{}
	for _, row := range settings.UsedBy(settings.Agentd) {
		if path := fields.Get(row).Text; row.NamesFile && path != "" && !strings.Contains(path, "://") {
			files[path] = row.Name
		}
	}
	for _, path := range keyPaths(s.Settings) {
		files[path] = "cluster-key"
	}
	return files
}

// checkFiles returns an error for each file of the settings that the services could not read.
func (s *Setup) checkFiles(ctx context.Context, user *serviceUser) error {
	var problems []error
	files := s.namedFiles()
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if !user.lacks(ctx, "-r", path) {
			continue
		}
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			problems = append(problems, refuse("this host lacks %s, which the setting %s names: put the file there, "+
				"and run chown ostor %[1]s", cli.Quote(path), files[path]))
			continue
		}
		problems = append(problems, refuse("the settings name %s, which the user ostor cannot read: run "+
			"chown ostor %[1]s", cli.Quote(path)))
	}
	return errors.Join(problems...)
}

// compareWithOthers looks for settings that all other hosts have in their own files, and that this
// host lacks. A missing secret that the settings of the cluster need is an error. All else becomes
// a note, because the operator may be about to copy the files.
func (s *Setup) compareWithOthers() error {
	state, err := stored.Read(s.fs)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(state.Reports, func(r *stored.Report) bool { return r.Host == s.id })
	if len(others) == 0 {
		return nil
	}
	var problems []error
	// lacksSecret reports a missing secret. The parameter "feature" names the setting that needs
	// the secret. A missing secret is an error only for a new host, and only if the cluster has set
	// that setting.
	lacksSecret := func(feature, name, remedy string) {
		text := escape.Sprintf("the other hosts have the secret %s, and this host lacks it: %s", name, remedy)
		if _, isNeeded := s.Settings.Sources.Cluster[feature]; isNeeded && !s.isMember() {
			problems = append(problems, refuse("%s", text))
		} else {
			s.note("Note that %s.", text)
		}
	}

	// Look for settings that all other hosts set themselves, and that must be equal on all hosts.
	var lacking []string
	for _, row := range settings.UsedBy(settings.Agentd) {
		value, allHave := ownOfAll(others, row)
		switch {
		// Skip the setting if some other host has no value of its own, if hosts may differ in it,
		// or if this host has a value.
		case !allHave || !row.Equal || s.hasValue(row, value):
		case row.IsSecret():
			lacksSecret(row.SecretFor, row.Name, "copy it from "+settingsDir()+" on one of them")
		// The setting can also be made for the whole cluster, so the note below can suggest that.
		case row.IsShared():
			lacking = append(lacking, assignment(row, value))
		}
	}

	// Look for environment variables with secrets for backups that all other agents have, and that
	// this host lacks.
	for _, variable := range others[0].Variables {
		if allHaveVariable(others, variable) && !unitHas(variable) {
			lacksSecret("backup-dir", variable, "copy "+unitFiles()[0]+" from one of them")
		}
	}
	if len(lacking) > 0 {
		s.note("The other hosts have settings in their own files that this host lacks. To give them to all hosts, "+
			"run:\n  ostor config set %s\n  ostor cluster restart", strings.Join(lacking, " "))
	}
	return errors.Join(problems...)
}

// hasValue reports whether this host has a value for a setting: somebody has set it for the host or
// the cluster, or its default equals wanted.
func (s *Setup) hasValue(row *settings.Setting, wanted string) bool {
	_, isShared := s.Settings.Sources.Cluster[row.Name]
	isOwn := slices.Contains(s.Settings.Sources.Own, row.Name) || unitHas(row.Variable())
	return isShared || isOwn || settings.FieldsOf(&s.Settings).Get(row).Text == wanted
}

// ownOfAll reports whether every one of the hosts has its own, local value for a setting. If so, it
// also returns the first host's value.
func ownOfAll(hosts stored.Hosts, row *settings.Setting) (value string, allHave bool) {
	for _, r := range hosts {
		if running := r.Settings[row.Name]; running.Source != settings.FromHost || running.Value == "" {
			return "", false
		}
	}
	return hosts[0].Settings[row.Name].Value, true
}

// allHaveVariable reports whether the agent of each host has reported this environment variable.
func allHaveVariable(hosts stored.Hosts, variable string) bool {
	for _, r := range hosts {
		if !slices.Contains(r.Variables, variable) {
			return false
		}
	}
	return true
}

// assignment returns the argument NAME=VALUE with which ostor config set gives one host's value to
// all hosts.
func assignment(row *settings.Setting, value string) string {
	return row.Name + "=" + cli.Quote(row.Shareable(value))
}

func settingsDir() string { return filepath.Dir(config.ClusterFile()) }

// unitFiles returns the files from which systemd takes the variables of the agent.
func unitFiles() []string {
	return []string{filepath.Join(settingsDir(), "backup.env"), filepath.Join(settingsDir(), "agentd.env")}
}

// unitHas reports whether systemd gives the agent a variable. It reads the unit's files, because
// the operator's shell need not have that variable.
func unitHas(variable string) bool {
	line := regexp.MustCompile(`(?m)^\s*` + regexp.QuoteMeta(variable) + `\s*=`)
	return slices.ContainsFunc(unitFiles(), func(file string) bool {
		text, err := parse.TextFile(file, parse.SettingsLimit)
		return err == nil && line.Match(text)
	})
}
