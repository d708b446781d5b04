package config

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"ostor/discovery"
	"ostor/internal/testkit/manualtest"
)

const manualPage = "../../../docs/reference/configuration.md"

// withoutFlag describes the settings that help lacks. They are secrets, which the list of processes
// would show, or come from the environment of a container.
var withoutFlag = map[string]string{
	"backup-contents": "let ostor ctl backup --all, and so the daily timer, save the whole store. Without " +
		"it, that command makes only a name backup",
	"backup-passphrase": "passphrase that encrypts the repository. Use either this or --backup-key-file",
	"audit-token":       "bearer token for --audit-webhook",
	"default-buckets": "buckets that ostor serve creates when it starts. They can also be " +
		"[public](minio.md#variables)",
	"root-user":      "access key of the first account, which ostor serve creates (default random)",
	"root-user-file": "file that contains the value of root-user",
	"root-password": "secret key of the first account. Use the variable or root-password-file, since all users may " +
		"be able to read a configuration file (default random)",
	"root-password-file": "file that contains the value of root-password",
}

var describedDefault = regexp.MustCompile(` \(default:? (.*)\)$`)

// TestManualHostSettings checks the table of all fields of daemon.Config.
func TestManualHostSettings(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"flag or key", "variable", "default", "meaning"}}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		shown, preset, text := name, "", withoutFlag[name]
		if _, isFlag := help[name]; isFlag {
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			addFlag(flags, name)
			shown, preset, text = "--"+name, strings.Trim(flags.Lookup(name).DefValue, "[]"), help[name]
		}
		if text == "" {
			t.Errorf("the setting %s has no text in help.go", name)
		}
		if m := describedDefault.FindStringSubmatch(text); m != nil {
			preset, text = cmp.Or(preset, m[1]), strings.TrimSuffix(text, m[0])
		}
		text = flagName.ReplaceAllString(strings.ReplaceAll(text, "`", ""), "`$0`")
		rows = append(rows, []string{"`" + shown + "`", "`" + prefix + capitals(name) + "`", preset, text})
	}
	manualtest.Table(t, manualPage, "host-settings", rows)
}

// TestManualClusterSettings checks the table of the settings of ostor-ctl put-settings.
func TestManualClusterSettings(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"setting", "default", "range", "meaning"}}
	for _, k := range discovery.KnownSettings {
		rows = append(rows, []string{"`" + k.Key + "`", strconv.Itoa(k.Default), fmt.Sprintf("%d..%d", k.Min, k.Max),
			k.Meaning})
	}
	manualtest.Table(t, manualPage, "cluster-settings", rows)
}
