package settings

import (
	"strings"

	"ostor/internal/text/parse"
)

// Spelled converts a key of a configuration file, or the name of an environment variable without
// its prefix, to the spelling of a host's settings: lower case, with hyphens.
func Spelled(key string) string { return strings.ReplaceAll(strings.ToLower(key), "_", "-") }

// ClusterSettingFor returns the setting with the scope [Cluster] that a name stands for, or nil.
// The name may be spelled as a variable, and may lack "ostor." and ".enabled".
func ClusterSettingFor(name string) *Setting {
	short := func(name string) string {
		return strings.TrimSuffix(strings.TrimPrefix(Capitals(name), VariablePrefix), "_ENABLED")
	}
	for _, s := range sorted {
		if s.Scope == Cluster && short(s.Name) == short(name) {
			return s
		}
	}
	return nil
}

// Similar returns the name in names that somebody probably meant by the misspelled name wrong. It
// prefers the name with the fewest differing letters. If none is close, it takes the longest name
// that differs from wrong only by more or fewer words at its end.
func Similar(wrong string, names []string) (meant string, ok bool) {
	const tooFar = 3 // the edit distance from which a name no longer counts as close
	best := tooFar
	for _, name := range names {
		distance := parse.Distance(wrong, name)
		isTypo := distance <= len(name)/4
		isPlural := wrong == name+"s"
		isClose := isTypo || isPlural
		if isClose && distance < best {
			meant = name
			best = distance
		}
	}
	if meant != "" {
		return meant, true
	}
	for _, name := range names {
		differsAtEnd := strings.HasPrefix(wrong, name+"-") || strings.HasPrefix(name, wrong+"-")
		if differsAtEnd && len(name) > len(meant) {
			meant = name
		}
	}
	return meant, meant != ""
}
