// Package config reads the settings of ostor's programs. Flags win over the environment (OSTOR_ and
// the name in capitals, with "_" for "-"), the environment wins over the configuration file, and
// that over the defaults.
//
// Each source gives the text that its author wrote. Only the setting decides what the text means,
// so a value is the same in a flag, a variable and a file of any format.
package config

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ostor/daemon"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/logkey"
)

// defaultFile is read when it exists and no other file is named.
const defaultFile = "/etc/ostor/ostor.yaml"

// Other marks a flag that has the name of a setting and another meaning.
const Other = "ostor_other"

// Add adds the named settings as flags, and --config, to a command. It returns the function that
// reads the settings when the command runs. Its errors are wrong usage.
func Add(cmd *cobra.Command, names ...string) func() (daemon.Config, error) {
	for _, name := range names {
		addFlag(cmd.Flags(), name)
	}
	file := cmd.Flags().String("config", "",
		"configuration `FILE` in YAML, TOML or JSON (default "+defaultFile+" if it exists)")
	warned := false
	return func() (daemon.Config, error) {
		l := loader{config: daemon.Defaults(), flags: cmd.Flags(), own: names}
		err := l.load(*file)
		if err == nil && !warned {
			warned = true
			err = l.warn(cmd)
		}
		return l.config, command.Usage(err)
	}
}

// value is what somebody wrote for a setting.
type value struct {
	where  string   // its name and place, for messages
	text   string   // unless it is a list
	items  []string // if it is a list
	isList bool
	// isNumber is true for a number without quotes in a file.
	isNumber bool
}

// loader reads the settings of one command.
type loader struct {
	config   daemon.Config
	flags    *pflag.FlagSet
	own      []string // the settings that the command uses
	warnings []warning
}

// warning is about a value that works, but perhaps not as its author thinks.
type warning struct{ message, where, advice string }

// load reads all settings. An empty name stands for the default file.
func (l *loader) load(file string) error {
	explicit := file != ""
	if !explicit {
		file = defaultFile
	}
	values, err := readFile(file)
	if err != nil && (explicit || !errors.Is(err, fs.ErrNotExist)) {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		v, ok := l.flag(name)
		if !ok {
			v, ok = variable(name)
		}
		if !ok {
			v, ok = values[name]
		}
		if !ok {
			continue
		}
		if err := l.set(name, v); err != nil {
			return fault.Wrap(fault.Invalid, err, "%s", v.where)
		}
	}
	return l.config.Complete(l.flags.Lookup("local-dir") != nil)
}

// flag returns the value of a setting on the command line. The command may have defined the flag
// by itself.
func (l *loader) flag(name string) (value, bool) {
	f := l.flags.Lookup(name)
	if f == nil || !f.Changed {
		return value{}, false
	}
	if _, other := f.Annotations[Other]; other {
		return value{}, false
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return value{where: "--" + name, items: list.GetSlice(), isList: true}, true
	}
	return value{where: "--" + name, text: f.Value.String()}, true
}

// warn logs the warnings about values and variables. It logs no values, which may be secrets.
func (l *loader) warn(cmd *cobra.Command) error {
	log, err := l.config.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	process := nameOf(cmd, &l.config)
	for _, w := range l.warnings {
		log.Warn(w.message, logkey.Process, process, "setting", w.where, "advice", w.advice)
	}
	if ctx := cmd.Context(); ctx != nil {
		if unknown, ok := ctx.Value(unknownKey{}).(*unknownVariables); ok {
			unknown.report(l.config, process)
		}
	}
	return nil
}
