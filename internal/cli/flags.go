package cli

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// typeFlags makes the flags of a command, and of all commands below it, parse their numbers,
// booleans and durations with package parse.
func typeFlags(cmd *cobra.Command) {
	parse.Flags(cmd.Flags())
	parse.Flags(cmd.PersistentFlags())
	for _, c := range cmd.Commands() {
		typeFlags(c)
	}
}

// flagError rewords pflag's error about a wrong value of a flag, so that it reads like the errors
// about wrong values in environment variables and files.
func flagError(_ *cobra.Command, err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return err
	}
	flag := invalid.GetFlag()
	cause := invalid.Unwrap()
	// cobra adds --help and --version after typeFlags has run, so package parse does not read them.
	if flag.Value.Type() == "bool" && !parse.IsFlag(flag) {
		return fault.New(fault.Invalid, "--%s takes no value", flag.Name)
	}
	if !errors.Is(cause, fault.Invalid) {
		return err
	}
	return fault.Wrap(fault.Invalid, cause, "--%s", flag.Name)
}

// RefuseEmptyFlags makes cmd refuse any flag with an empty value, and returns cmd. An empty value
// usually comes from a script's unset variable, and would silently turn off a setting such as the
// key of backups.
func RefuseEmptyFlags(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if parse.Trim(f.Value.String()) == "" {
				err = fault.New(fault.Invalid, "--%s is empty: give it a value, or leave it out", f.Name)
			}
		})
		if err != nil {
			return Usage(err)
		}
		return run(cmd, args)
	}
	return cmd
}

// checkSwitches refuses a command line such as "serve --new false". A switch, that is a boolean
// flag, takes its value only after "=". So --new would be on, and the store would be created in a
// directory named "false".
func checkSwitches(cmd *cobra.Command, line []string) error {
	for i := 1; i < len(line) && line[i-1] != "--"; i++ {
		name := line[i-1]
		word := line[i]
		if !slices.Contains([]string{"true", "false", "yes", "no", "on", "off"}, strings.ToLower(word)) {
			continue
		}

		// The word looks like a boolean value. Check whether the word before it is a switch.
		var flag *pflag.Flag
		if long, ok := strings.CutPrefix(name, "--"); ok {
			flag = cmd.Flags().Lookup(long)
		} else if len(name) == 2 && name[0] == '-' {
			flag = cmd.Flags().ShorthandLookup(name[1:])
		}
		if flag == nil || flag.Value.Type() != "bool" {
			continue
		}
		// If a file with that name exists, the word may really be meant as an argument.
		if _, err := os.Lstat(word); err != nil {
			return fault.New(fault.Invalid, "%s %s: a switch takes its value only after =; write %[1]s=%[2]s, or put "+
				"the argument %[2]s before the flag", name, word)
		}
	}
	return nil
}
