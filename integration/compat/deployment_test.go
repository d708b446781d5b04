package compat

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// chart has the schema and the defaults of the Helm chart's values.
type chart struct {
	Schema   *jsonSchema
	Defaults any
}

var chartTopic = topic[chart]{"chart", "0.2.0", func(t *testing.T, v *version) chart {
	dir := v.source + "/contrib/helm/ostor/"
	return chart{readDocument[*jsonSchema](t, dir+"values.schema.json"), readDocument[any](t, dir+"values.yaml")}
}}

// meantInChart maps each intended difference from the Helm chart of a release to its reason.
var meantInChart = map[string]string{}

// TestChartValues checks that today's Helm chart accepts all values that the chart of each release
// accepted, and has the same defaults.
func TestChartValues(t *testing.T) {
	t.Parallel()
	now := chartTopic.observe(t, today(t))
	breaks := map[string][]string{}
	for release, old := range chartTopic.records(t) {
		c := schemaComparison{old: old.Schema.Definitions, now: now.Schema.Definitions}
		// Users write the values, so today's schema must accept all that the old one did.
		c.compare("values", fromUser, old.Schema, now.Schema)
		c.compareDefaults("values", old.Defaults, now.Defaults)
		breaks[release] = c.breaks
	}
	reportBreaks(t, breaks, meantInChart)
}

// compareDefaults reports each default value of an old Helm chart that is different today. It
// descends into maps, and where is the path of the value.
func (c *schemaComparison) compareDefaults(where string, old, now any) {
	oldFields, wasMap := old.(map[string]any)
	fields, isMap := now.(map[string]any)
	if wasMap && isMap {
		for name, value := range oldFields {
			c.compareDefaults(where+"."+name, value, fields[name])
		}
	} else if !reflect.DeepEqual(old, now) {
		c.note(where, "the default was %#v, and is %#v", old, now)
	}
}

var unitsTopic = topic[map[string][]string]{"units", "0.1.0", unitsOf}

// meantInUnits maps each intended difference from the systemd units of a release to its reason.
var meantInUnits = map[string]string{}

// unitSettings matches the lines of a systemd unit on which administrators and other units rely.
// They say where settings and data are kept, and how the unit is enabled.
var unitSettings = regexp.MustCompile(`(?m)^(EnvironmentFile|StateDirectory|LogsDirectory|Alias|WantedBy)=-?(.*)$`)

// TestUnitNames checks that each systemd unit of each release still exists, and still has its
// paths, its aliases and the targets that want it.
func TestUnitNames(t *testing.T) {
	t.Parallel()
	now := unitsOf(t, today(t))
	breaks := map[string][]string{}
	for release, old := range unitsTopic.records(t) {
		for unit, settings := range old {
			if _, ok := now[unit]; !ok {
				breaks[release] = append(breaks[release], "contrib/"+unit+": is gone")
				continue
			}
			for _, s := range settings {
				if !slices.Contains(now[unit], s) {
					breaks[release] = append(breaks[release], "contrib/"+unit+": "+s+" is gone")
				}
			}
		}
	}
	reportBreaks(t, breaks, meantInUnits)
}

// unitsOf returns the systemd units in a version's source. For each unit it lists the settings on
// which others rely, such as "WantedBy=multi-user.target".
func unitsOf(t *testing.T, v *version) map[string][]string {
	t.Helper()
	units := map[string][]string{}
	for _, kind := range []string{"service", "timer", "socket", "target"} {
		files, _ := filepath.Glob(v.source + "/contrib/*." + kind)
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			var settings []string
			for _, m := range unitSettings.FindAllStringSubmatch(string(text), -1) {
				name, values := m[1], m[2]
				for _, value := range strings.Fields(values) {
					settings = append(settings, name+"="+value)
				}
			}
			units[filepath.Base(file)] = settings
		}
	}
	if len(units) == 0 {
		t.Fatalf("%s/contrib has no units", v.source)
	}
	return units
}
