package daemon

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"ostor/nameserver"
	"ostor/objserver"
)

// TestOldMetricValues checks that each old name shows the right figure. 0.1.0 named a metric after
// its field in the statistics of the server. integration/compat checks that no name is missing.
func TestOldMetricValues(t *testing.T) {
	t.Parallel()
	var names nameserver.Stats
	var objects objserver.Stats
	want := map[string]float64{}
	numberFields(reflect.ValueOf(&names).Elem(), "ostor_ns", want)
	numberFields(reflect.ValueOf(&objects).Elem(), "ostor_os", want)
	want["ostor_os_creates"] += want["ostor_os_clones"]

	seen := map[string]bool{}
	for _, x := range append(nameMetrics(names, true), objectMetrics(objects, true)...) {
		if !x.old {
			continue
		}
		if x.value != want[x.name] || seen[x.name] {
			t.Errorf("%s is %v, want %v once", x.name, x.value, want[x.name])
		}
		seen[x.name] = true
	}
	for _, m := range oldMetrics {
		for _, server := range []string{"ns", "os"} {
			if name := strings.Replace(m.name, "*", server, 1); !seen[name] {
				t.Errorf("%s is not exported", name)
			}
		}
	}
	for _, x := range append(nameMetrics(names, false), objectMetrics(objects, false)...) {
		if seen[x.name] {
			t.Errorf("%s is exported although old names are off", x.name)
		}
	}
}

var wordBreak = regexp.MustCompile(`([a-z])([A-Z])`)

// numberFields gives each integer in v another value, and adds it to values under the name that
// 0.1.0 would give to the field.
func numberFields(v reflect.Value, name string, values map[string]float64) {
	n := 1000 + len(values)
	switch {
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			numberFields(field, name+"_"+strings.ToLower(wordBreak.ReplaceAllString(f.Name, "${1}_$2")), values)
		}
	case v.Type() == reflect.TypeFor[time.Duration]():
		v.SetInt(int64(n) * int64(time.Second))
		values[name+"_seconds"] = float64(n)
	case v.CanInt() || v.CanUint():
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
		values[name] = float64(n)
	}
}
