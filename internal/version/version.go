package version

import (
	"runtime/debug"
	"strings"
	"time"
)

// Number is the release that this source is. Between releases it is the next one, with "-dev".
// contrib/packages/version.sh reads this line.
const Number = "0.6.0-dev"

// Of returns the version of a program. Between releases it has the time and the hash of the commit
// if Go has noted them, as in 0.6.0-dev.20261226132600.gdf382ff, so that later builds sort later.
// Uncommitted changes add "+dirty". contrib/packages/version.sh gives the same answer.
func Of(program *debug.BuildInfo) string {
	if program == nil || program.Main.Path != "ostor" { // the commit of another module says nothing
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
