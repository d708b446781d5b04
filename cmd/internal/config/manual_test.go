package config

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/internal/settings"
	"ostor/internal/testkit/manualtest"
)

const manualPage = "../../../docs/reference/configuration.md"

var describedDefault = regexp.MustCompile(` \(default:? (.*)\)$`)

// TestManualHostSettings checks the manual's table of the settings that a host can make.
func TestManualHostSettings(t *testing.T) {
	t.Parallel()
	scopes := map[settings.Scope]string{settings.Host: "no", settings.Shared: "yes",
		settings.SharedByCommand: "by command"}
	rows := [][]string{{"flag or key", "variable", "for the cluster", "default", "meaning"}}
	for _, s := range hostSettings {
		name := s.Name
		if s.HasFlag() {
			name = "--" + name
		}
		preset := s.DefaultValue().Text
		text := s.Meaning()
		// Move a "(default ...)" at the end of the meaning into the column of defaults.
		if m := describedDefault.FindStringSubmatch(text); m != nil {
			preset = cmp.Or(preset, m[1])
			text = strings.TrimSuffix(text, m[0])
		}
		text = flagName.ReplaceAllString(text, "`$0`")
		rows = append(rows, []string{"`" + name + "`", "`" + s.Variable() + "`", scopes[s.Scope], preset, text})
	}
	manualtest.Table(t, manualPage, "host-settings", rows)
}

// TestManualClusterSettings checks the manual's table of the settings that only the whole cluster
// has.
func TestManualClusterSettings(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"setting", "default", "range", "meaning"}}
	for _, k := range discovery.KnownSettings {
		rows = append(rows, []string{"`" + k.Key + "`", strconv.Itoa(k.Default), fmt.Sprintf("%d..%d", k.Min, k.Max),
			k.Meaning})
	}
	manualtest.Table(t, manualPage, "cluster-settings", rows)
}
