package config

import "github.com/spf13/pflag"

// Rename gives a flag a clearer name. The former name keeps working, and the program keeps using it
// to look the flag up.
func Rename(flags *pflag.FlagSet, former, name string) {
	f := flags.Lookup(former)
	flags.AddFlag(&pflag.Flag{Name: name, Usage: f.Usage, DefValue: f.DefValue, Value: renamed{f.Value, flags, former}})
	f.Usage = "the same as --" + name
}

// renamed is the value of a flag that sets another flag.
type renamed struct {
	pflag.Value
	flags  *pflag.FlagSet
	former string
}

// Set sets the flag with the former name. So that flag, which the program looks up, counts as
// changed.
func (r renamed) Set(text string) error { return r.flags.Set(r.former, text) }
