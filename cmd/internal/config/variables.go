package config

import (
	"os"
	"slices"

	"ostor/internal/settings"
	"ostor/internal/text/parse"
)

const prefix = settings.VariablePrefix

// variableOf returns the name of the environment variable that sets a setting. A blank variable
// counts as unset, unless an agent has passed it to its child.
func variableOf(name string) (variable string, ok bool) {
	own := settings.Get(name).Variable()
	if _, isSet := os.LookupEnv(own); isSet && isPassedByAgent(name) {
		return own, true
	}
	names := []string{own}
	if slices.Contains(fromMinIO, name) {
		names = append(names, minioPrefix+settings.Capitals(name))
	}
	for _, n := range names {
		if parse.Line(os.Getenv(n)) != "" {
			return n, true
		}
	}
	return "", false
}

// isPassedByAgent reports whether this process was started by an agent, and the setting is one that
// agents pass on in variables.
func isPassedByAgent(name string) bool {
	return os.Getenv(settings.FromAgentVariable) != "" && settings.Get(name).UsedBy&settings.Agentd != 0
}

// adviceForCluster says how to set a setting that exists only for the whole cluster.
func adviceForCluster(name string) string {
	return "this is a setting of the whole cluster: run ostor config set " + name + "=VALUE"
}
