package config

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/spf13/pflag"
	"github.com/spf13/viper"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// layers has the flags, variables, files and defaults from one reading of the settings. viper only
// decides which of them wins. It must not convert any value: its decoders and getters would read
// 012345 as 5349, and a duration of 3600 as nanoseconds.
//
// Only this file uses viper. A Viper is not safe for concurrent use, so each reading creates its
// own.
type layers struct {
	viper *viper.Viper
	// texts has the source of each flag and variable, because viper returns only their text.
	texts map[string]source
}

// newLayers returns layers with the defaults, the variables and the flags, but without any
// configuration file.
func newLayers(flags *pflag.FlagSet) (*layers, error) {
	l := &layers{viper: viper.New(), texts: map[string]source{}}
	// The function variableOf decides whether a blank variable counts, so viper must not drop it.
	l.viper.AllowEmptyEnv(true)
	for _, name := range hostNames {
		l.viper.SetDefault(name, value{Kind: fromDefault, isDefault: true})
		if variable, ok := variableOf(name); ok {
			if err := l.viper.BindEnv(name, variable); err != nil {
				return nil, err
			}
			l.texts[name] = source{Kind: fromVariable, Variable: variable}
		}
		// Bind a flag that the command line has set, also one that the command has defined itself.
		// Skip it if its annotation says that it only shares the setting's name.
		if f := flags.Lookup(name); f != nil && f.Changed {
			if _, other := f.Annotations[Other]; other {
				continue
			}
			if err := l.viper.BindFlagValue(name, typedFlag{f}); err != nil {
				return nil, err
			}
			l.texts[name] = source{Kind: fromFlag}
		}
	}
	return l, nil
}

// mergeDir adds the configuration files of a directory. The files in conf.d come last, and so win.
func (l *layers) mergeDir(dir string) error {
	for _, name := range []string{packageFile, clusterFile, mainFile} {
		if err := l.mergeFile(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	files, err := dropIns(filepath.Join(dir, dropInDir))
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := l.mergeFile(file); err != nil {
			return err
		}
	}
	return nil
}

// mergeFile adds a file, which wins over all earlier files. It reads the file itself, because viper
// has no limit on the size.
func (l *layers) mergeFile(file string) error {
	content, err := parse.ReadFile(file, parse.SettingsLimit)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "read the configuration file")
	}
	values, err := parse.Await(file, func() (map[string]value, error) { return decodeFile(file, content) })
	if err != nil {
		return err
	}
	layer := map[string]any{}
	for name, v := range values {
		// A key without a value must not replace a value from an earlier file.
		if !v.isDefault || !l.viper.InConfig(name) {
			// viper treats a struct as one value and does not merge its fields, so v keeps its file
			// and line.
			layer[name] = v
		}
	}
	return l.viper.MergeConfigMap(layer)
}

// get returns the value that wins.
func (l *layers) get(name string) value {
	// Flags and variables come back as plain text. Files and defaults were stored with the type
	// value.
	switch v := l.viper.Get(name).(type) {
	case string:
		return value{source: l.texts[name], text: v}
	case []string:
		return value{source: l.texts[name], items: v, isList: true}
	default:
		return v.(value)
	}
}

// typedFlag is a flag with the text that the user has entered. It implements viper.FlagValue, and
// hides the flag's type, so that viper does not convert the value.
type typedFlag struct{ flag *pflag.Flag }

func (f typedFlag) Name() string        { return f.flag.Name }
func (f typedFlag) HasChanged() bool    { return f.flag.Changed }
func (f typedFlag) ValueString() string { return f.flag.Value.String() }

// ValueType reports every flag as a string or a list of strings, so that viper converts nothing.
func (f typedFlag) ValueType() string {
	if _, isList := f.flag.Value.(pflag.SliceValue); isList {
		return "stringSlice"
	}
	return "string"
}
