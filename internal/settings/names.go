package settings

import (
	"strings"

	"ostor/internal/text/parse"
)

// Spelled returns a key of a file, or the end of a variable, as the settings of a host are spelled.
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

// Similar returns the name that somebody probably meant: one with few other letters, or else one
// with more or fewer words at its end.
func Similar(wrong string, names []string) (meant string, ok bool) {
	best := 3
	for _, name := range names {
		if d := parse.Distance(wrong, name); d < best && (d <= len(name)/4 || wrong == name+"s") {
			meant = name
			best = d
		}
	}
	if meant != "" {
		return meant, true
	}
	for _, name := range names {
		if (strings.HasPrefix(wrong, name+"-") || strings.HasPrefix(name, wrong+"-")) && len(name) > len(meant) {
			meant = name
		}
	}
	return meant, meant != ""
}
