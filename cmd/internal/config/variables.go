package config

import (
	"os"
	"slices"

	"ostor/internal/settings"
	"ostor/internal/text/parse"
)

const prefix = settings.VariablePrefix

// variableOf returns the variable that has a value for a setting. A blank variable has none, unless
// an agent has set it for its child.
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

func isPassedByAgent(name string) bool {
	return os.Getenv(settings.FromAgentVariable) != "" && settings.Get(name).UsedBy&settings.Agentd != 0
}

// adviceForCluster says how to make a setting that no host has for itself.
func adviceForCluster(name string) string {
	return "this is a setting of the whole cluster: run ostor config set " + name + "=VALUE"
}
