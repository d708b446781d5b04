package longtest

import (
	"os"
	"strings"
)

// The commands that a test runs must not read the developer's settings in ~/.config/ostor. Changing
// XDG_CONFIG_HOME is no solution, because that would also hide the settings of the go tool.
func init() { _ = os.Setenv("_OSTOR_NO_USER_SETTINGS", "1") } // Setenv fails only for invalid names

// The variables that choose tests, such as OSTOR_LONG, have the same prefix as ostor's settings.
// The programs that a test starts inherit them, and would warn of unknown settings. So these
// programs are told to ignore them.
func init() {
	const list = "OSTOR_IGNORE_VARIABLES"
	var names []string
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "OSTOR_") && name != list {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		_ = os.Setenv(list, strings.Join(names, ",")) // Setenv fails only for invalid names
	}
}
