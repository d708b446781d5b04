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

// chart has the values of the Helm chart.
type chart struct {
	Schema   *jsonSchema
	Defaults any
}

var chartTopic = topic[chart]{"chart", "0.2.0", func(t *testing.T, v *version) chart {
	dir := v.source + "/contrib/helm/ostor/"
	return chart{readDocument[*jsonSchema](t, dir+"values.schema.json"), readDocument[any](t, dir+"values.yaml")}
}}

// meantInChart has differences from the chart of a release, each with its reason.
var meantInChart = map[string]string{}

// TestChartValues checks that the Helm chart takes the values of each release, and that their
// defaults are the same.
func TestChartValues(t *testing.T) {
	t.Parallel()
	now := chartTopic.observe(t, today(t))
	breaks := map[string][]string{}
	for release, old := range chartTopic.records(t) {
		c := schemaComparison{old: old.Schema.Definitions, now: now.Schema.Definitions}
		c.compare("values", fromUser, old.Schema, now.Schema)
		c.compareDefaults("values", old.Defaults, now.Defaults)
		breaks[release] = c.breaks
	}
	reportBreaks(t, breaks, meantInChart)
}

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

// meantInUnits has differences from the units of a release, each with its reason.
var meantInUnits = map[string]string{}

// unitSettings matches what administrators and other units rely on: where settings and data are,
// and how a unit is enabled.
var unitSettings = regexp.MustCompile(`(?m)^(EnvironmentFile|StateDirectory|LogsDirectory|Alias|WantedBy)=-?(.*)$`)

// TestUnitNames checks that each unit of systemd that a release had exists, with the same paths.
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

// unitsOf returns the unitSettings of each unit in the source of ostor, by the unit's name.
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
				for _, value := range strings.Fields(m[2]) {
					settings = append(settings, m[1]+"="+value)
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
