// Package config reads the settings of ostor's programs, whose table is in internal/settings. Flags
// win over the environment, the environment wins over the configuration files, and the files win
// over the defaults (layers.go). The settings of the cluster win over the defaults, but not over
// what the operator has written on the host (cluster.go).
//
// Each source gives the text that its author wrote. Only the setting decides what the text means,
// so a value is the same in a flag, a variable and a file of any format.
//
// A [Service] has a goroutine that reads the settings again at SIGHUP, and one that follows the
// settings of the cluster (reload.go). They share only the log level with the rest of the process.
package config

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/settings"
)

// Other is the annotation for a flag that has the name of a setting, but means something else.
const Other = "ostor_other"

// Add adds the named settings as flags, and --config, to a command. It returns the function that
// reads the settings when the command runs. That function reports a bad setting as a usage error.
func Add(cmd *cobra.Command, names ...string) func() (daemon.Config, error) {
	r := newReader(cmd, names)
	return r.forCommand(r.readClusterOfCommand)
}

// AddOfHost is Add without the settings of the cluster. It is for commands that must answer when
// the mount hangs.
func AddOfHost(cmd *cobra.Command, names ...string) func() (daemon.Config, error) {
	return newReader(cmd, names).forCommand(func() error { return nil })
}

// forCommand returns the function with which a command reads its settings. After its first success,
// that function does not read the cluster's settings again, and logs no more warnings.
func (r *reader) forCommand(readCluster func() error) func() (daemon.Config, error) {
	warned := false
	return func() (daemon.Config, error) {
		if !warned {
			if err := readCluster(); err != nil {
				return daemon.Config{}, err
			}
		}
		l, err := r.read()
		if err == nil && !warned {
			warned = true
			err = l.warn(r.cmd)
		}
		return l.config, cli.Usage(err)
	}
}

// reader reads the settings of one command, as often as it is asked.
type reader struct {
	cmd  *cobra.Command
	own  []string // the names of the settings that the command uses
	file string   // the value of --config
	// cluster has the values that the cluster has for its hosts, by name. It is nil while no store
	// has been read.
	cluster map[string]string
	// forced names the settings for which the cluster's value wins even over the operator's value
	// on this host. ostor config set uses it to check a new value before storing it.
	forced []string
}

// newReader returns a reader for the named settings, and adds their flags and --config to cmd.
func newReader(cmd *cobra.Command, names []string) *reader {
	r := &reader{cmd: cmd, own: names}
	for _, name := range names {
		if s := settings.Get(name); s.HasFlag() {
			addFlag(cmd.Flags(), s)
		}
		// Give --profile the second name --lease-profile, because in other commands --profile names
		// a profile of the AWS tools.
		if name == "profile" {
			Rename(cmd.Flags(), name, "lease-profile")
		}
	}
	cmd.Flags().StringVar(&r.file, "config", "", "read only this configuration `FILE`, in YAML, TOML or JSON "+
		"(default "+mainFile+" and "+dropInDir+"/*.yaml in /etc/ostor and, unless root, in ~/.config/ostor)")
	return r
}

// read reads all settings. The loader that it returns is never nil, even with an error.
func (r *reader) read() (*loader, error) { return r.loadUnless(r.layers()) }

// readFrom is like read, but takes the configuration files from dirs, followed by files.
func (r *reader) readFrom(dirs []string, files ...string) (*loader, error) {
	return r.loadUnless(r.layersFrom(dirs, files...))
}

// loadUnless calls load, unless reading the layers has failed with err.
func (r *reader) loadUnless(layers *layers, err error) (*loader, error) {
	if err != nil {
		return &loader{}, err
	}
	return r.load(layers)
}

// layers reads the flags, the variables and the configuration files. With --config, it reads only
// that file, and searches no directory.
func (r *reader) layers() (*layers, error) {
	if r.file != "" {
		return r.layersFrom(nil, r.file)
	}
	return r.layersFrom(searchDirs())
}

// layersFrom reads the flags, the variables, the configuration files in dirs, and then files. A
// later file wins over an earlier one.
func (r *reader) layersFrom(dirs []string, files ...string) (*layers, error) {
	layers, err := newLayers(r.cmd.Flags())
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		if err := layers.mergeDir(dir); err != nil {
			return nil, err
		}
	}
	for _, file := range files {
		if err := layers.mergeFile(file); err != nil {
			return nil, err
		}
	}
	return layers, nil
}

// load parses, for each setting, the value of the source that wins. The loader that it returns is
// never nil, even with an error.
func (r *reader) load(layers *layers) (*loader, error) {
	l := &loader{own: r.own, sources: map[string]source{}}
	l.config.Sources.Cluster = r.cluster
	fields := settings.FieldsOf(&l.config)
	for _, s := range hostSettings {
		v := r.withCluster(s, layers.get(s.Name))
		l.sources[s.Name] = v.source
		if v.isOwn() {
			l.config.Sources.Own = append(l.config.Sources.Own, s.Name)
		}
		if err := l.set(fields, s, v); err != nil {
			return l, fault.Wrap(fault.Invalid, err, "%s", v.where(s.Name))
		}
		l.noteWritten(s.Name, v)
	}
	// The access-log-size that the installation package has set is meant for the default log file.
	// Ignore it if the operator has named another file: ostor must not delete lines from that file,
	// and another program may rotate it.
	if l.config.AccessLog != "" && isChosenForUser(l.sources["access-log-size"].File) {
		l.config.AccessLogSize = 0
		l.sources["access-log-size"] = source{Kind: fromDefault}
	}
	usesLocalDir := r.cmd.Flags().Lookup("local-dir") != nil
	if err := l.config.Complete(usesLocalDir); err != nil {
		return l, l.locate(err)
	}
	return l, l.refusePortsAlone()
}

// value is what somebody wrote for a setting, or its default.
type value struct {
	source
	written
	text   string   // the value, unless it is a list
	items  []string // the value, if it is a list
	isList bool
	// isNumber is true for a number without quotes in a file.
	isNumber bool
	// isDefault is true if no source sets the setting, or if its key in a file has no value.
	isDefault bool
}

// isOwn reports whether the operator has set the value on this host.
func (v value) isOwn() bool { return !v.isDefault && v.Kind != fromCluster && !isChosenForUser(v.File) }

// source is where a value comes from.
type source struct {
	Kind     string `json:"source"`
	Variable string `json:"variable,omitempty"`
	File     string `json:"file,omitempty"`
	Line     int    `json:"line,omitempty"` // 0 if the line is unknown
}

// The kinds of sources.
const (
	fromFlag     = "flag"
	fromVariable = "variable"
	fromFile     = "file"
	fromCluster  = "cluster"
	fromDefault  = "default"
)

// location names the source for people.
func (s source) location() string {
	switch {
	case s.Kind == fromVariable:
		return s.Variable
	case s.Kind == fromFile && s.Line > 0:
		return fmt.Sprintf("%s, line %d", s.File, s.Line)
	case s.Kind == fromFile:
		return s.File
	}
	return s.Kind
}

// where returns the text by which a message refers to a setting in this source, such as "--region"
// or "region in FILE, line 3".
func (s source) where(name string) string {
	switch s.Kind {
	case fromFlag:
		return "--" + name
	case fromFile:
		return name + " in " + s.location()
	case fromCluster:
		return name + " in the settings of the cluster"
	}
	return s.location()
}

// loader parses the values of all settings once, and keeps the result.
type loader struct {
	config   daemon.Config
	sources  map[string]source // where each setting comes from, by name
	own      []string          // the names of the settings that the command uses
	warnings []warning
}

// warning is about a value that works, but perhaps not as its author thinks.
type warning struct{ message, where, advice string }

var flagName = regexp.MustCompile(`--[a-z0-9-]+`)

// locate extends an error of Config.Complete with the file, variable or cluster from which each
// setting that it names has come. Complete names every setting as a flag, so locate searches the
// error's text for flags, outside of quoted values. That is reliable, because the names of flags
// never change.
func (l *loader) locate(err error) error {
	if err == nil {
		return nil
	}
	var locations []string
	for _, flag := range flagName.FindAllString(withoutValues(err), -1) {
		name := strings.TrimPrefix(flag, "--")
		if s := l.sources[name]; s.Kind == fromFile || s.Kind == fromVariable || s.Kind == fromCluster {
			locations = append(locations, s.where(name))
		}
	}
	if len(locations) == 0 {
		return err
	}
	return fmt.Errorf("%w (%s)", err, strings.Join(locations, "; "))
}

// warn logs the warnings about values and variables. It logs no values, which may be secrets.
func (l *loader) warn(cmd *cobra.Command) error {
	log, err := l.config.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	process := nameOf(cmd, &l.config)
	l.warnOfValues(log.With(logkey.Process, process))
	// WarnOfVariables has put the warnings about unknown variables into the context.
	if ctx := cmd.Context(); ctx != nil {
		if unknown, ok := ctx.Value(unknownKey{}).(*unknownVariables); ok {
			unknown.report(l.config, process)
		}
	}
	return nil
}

// warnOfValues logs the warnings that were collected while the values were parsed.
func (l *loader) warnOfValues(log *slog.Logger) {
	for _, w := range l.warnings {
		log.Warn(w.message, "setting", w.where, "advice", w.advice)
	}
}
