package config

import (
	"context"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/observe/logkey"
	"ostor/internal/settings"
	"ostor/internal/text/parse"
)

// ignoreVariable names a variable that lists other OSTOR_ variables about which ostor must not
// warn, because they belong to somebody else, such as a script.
const ignoreVariable = prefix + "IGNORE_VARIABLES"

// notSettings are the OSTOR_ variables that ostor reads although they are not settings. Their names
// are spelled like the names of settings.
var notSettings = []string{"fuse-control", "ignore-variables", "mount"}

// WarnOfVariables makes each command of a program warn of the variables with our prefix that no
// program reads. It returns root.
//
// A command that has settings warns only after reading them, because they choose the format of its
// log.
func WarnOfVariables(root *cobra.Command) *cobra.Command {
	if run := root.RunE; run != nil {
		root.RunE = func(cmd *cobra.Command, args []string) error {
			unknown := &unknownVariables{w: cmd.ErrOrStderr(), warnings: findUnknown()}
			cmd.SetContext(context.WithValue(cmd.Context(), unknownKey{}, unknown))
			defaults := daemon.Defaults()
			// A command without --config reads no settings, so warn at once.
			if cmd.Flags().Lookup("config") == nil {
				unknown.report(defaults, nameOf(cmd, &defaults))
			}
			// Also warn if the command returns before it has read its settings.
			defer unknown.report(defaults, nameOf(cmd, &defaults))
			return run(cmd, args)
		}
	}
	for _, c := range root.Commands() {
		WarnOfVariables(c)
	}
	return root
}

// unknownKey is the key of the *unknownVariables in the context of a command.
type unknownKey struct{}

// unknownVariables has the warnings that a command still has to print.
type unknownVariables struct {
	w        io.Writer
	warnings []warning
}

// report prints the warnings once. It does so at every log level, because a misspelt variable can
// leave a store unprotected. It prints no values, which may be secrets. It adds the variables to
// OSTOR_IGNORE_VARIABLES, so that child processes do not repeat the warnings.
func (u *unknownVariables) report(c daemon.Config, process string) {
	c.Log = "warn"
	log, err := c.Logger(u.w)
	if err != nil || len(u.warnings) == 0 {
		return
	}
	names := ignored()
	for _, w := range u.warnings {
		log.Warn(w.message, logkey.Process, process, "variable", w.where, "advice", w.advice)
		names = append(names, w.where)
	}
	u.warnings = nil
	_ = os.Setenv(ignoreVariable, strings.Join(names, ",")) // If this fails, the children just warn again.
}

// ignored returns the names that OSTOR_IGNORE_VARIABLES lists, separated by commas or spaces.
func ignored() []string {
	return strings.Fields(strings.ReplaceAll(os.Getenv(ignoreVariable), ",", " "))
}

// ofPlatform matches the variables that Kubernetes and Docker set for a service whose name is ostor
// or begins with ostor-, such as OSTOR_SERVICE_HOST.
var ofPlatform = regexp.MustCompile(
	`^\w*(_SERVICE_(HOST|PORT\w*)=|_PORT=(tcp|udp|sctp)://|_PORT_\d+_(TCP|UDP|SCTP)\w*=)`)

// findUnknown returns a warning for each variable with our prefix that nothing reads.
func findUnknown() (warnings []warning) {
	known := slices.Concat(hostNames, notSettings)
	others := ignored()
	for _, pair := range slices.Sorted(slices.Values(os.Environ())) {
		variable, _, _ := strings.Cut(pair, "=")
		// A name in lower case, or with a byte order mark or a space around it, is meant for ostor
		// too. It causes a warning, because only the exact name is read.
		rest, ours := strings.CutPrefix(settings.Capitals(strings.Trim(variable, "\ufeff ")), prefix)
		name := settings.Spelled(rest)
		isRead := variable == prefix+rest && slices.Contains(known, name)
		// Do not warn of the variables that OSTOR_IGNORE_VARIABLES lists, nor of those that
		// Kubernetes and Docker set to announce a service.
		if ours && !isRead && !slices.Contains(others, variable) && !ofPlatform.MatchString(pair) {
			advice := adviceForVariable(name, known)
			warnings = append(warnings, warning{"ignoring an unknown variable", variable, advice})
		}
	}
	return warnings
}

// adviceForVariable says what to write instead of a variable that nothing reads.
func adviceForVariable(name string, known []string) string {
	if s := settings.ClusterSettingFor(name); s != nil && !slices.Contains(known, name) {
		return adviceForCluster(s.Name)
	}
	if name == "config" {
		return "name the file with --config"
	}
	if meant, ok := settings.Similar(name, known); ok {
		return "did you mean " + prefix + settings.Capitals(meant) + "?"
	}
	nearest := slices.MinFunc(known, func(a, b string) int {
		return parse.Distance(name, a) - parse.Distance(name, b)
	})
	return "the nearest known name is " + prefix + settings.Capitals(nearest) +
		"; list your own variables in " + ignoreVariable
}
