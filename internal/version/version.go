package version

import (
	"runtime/debug"
	"strings"
	"time"
)

// Number is the version of this source. Between releases it is the next version, with "-dev".
// contrib/packages/version.sh reads this line.
const Number = "0.6.0-dev"

// Of returns the version of a program. Between releases, it appends the time and the hash of the
// commit if Go has recorded them, as in 0.6.0-dev.20261226132600.gdf382ff. With the time in it,
// later builds sort later. Uncommitted changes add "+dirty". contrib/packages/version.sh gives the
// same answer.
func Of(program *debug.BuildInfo) string {
	// If ostor is a library in another program, the recorded commit is that program's, so leave it
	// out.
	if program == nil || program.Main.Path != "ostor" {
		return Number
	}
	settings := map[string]string{}
	for _, s := range program.Settings {
		settings[s.Key] = s.Value
	}
	v := Number
	const shortHash = 7
	hash := settings["vcs.revision"]
	committed, err := time.Parse(time.RFC3339, settings["vcs.time"])
	if strings.HasSuffix(Number, "-dev") && err == nil && len(hash) >= shortHash {
		v += committed.UTC().Format(".20060102150405") + ".g" + hash[:shortHash]
	}
	if settings["vcs.modified"] == "true" {
		v += "+dirty"
	}
	return v
}
