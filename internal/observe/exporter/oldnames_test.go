package exporter

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/internal/observe/metrics"
	"ostor/internal/testkit/manualtest"
	"ostor/internal/testkit/must"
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
	want["ostor_os_creates"] += want["ostor_os_clones"] // 0.1.0 counted clones as creates

	// exported returns all metrics of both servers by name, with or without the old names.
	exported := func(oldNames bool) map[string]*dto.MetricFamily {
		reg := prometheus.NewRegistry()
		reg.MustRegister(metrics.Func(func(ch chan<- prometheus.Metric) {
			Server{ID: 1, OldNames: oldNames}.CollectName(ch, &names, 0)
			Server{ID: 2, OldNames: oldNames}.CollectObject(ch, &objects)
		}))
		families, err := reg.Gather() // Gather fails if a series is sent twice
		must.Succeed(t, err)
		byName := map[string]*dto.MetricFamily{}
		for _, f := range families {
			byName[f.GetName()] = f
		}
		return byName
	}
	with := exported(true)
	without := exported(false)
	for _, m := range oldMetrics {
		for _, server := range []string{"ns", "os"} {
			name := strings.Replace(m.name, "*", server, 1)
			series := with[name].GetMetric()
			if len(series) != 1 || series[0].GetUntyped().GetValue() != want[name] {
				t.Errorf("%s is %v, want %v once", name, series, want[name])
			}
			if without[name] != nil {
				t.Errorf("%s is exported although old names are off", name)
			}
		}
	}
}

// TestManualOldMetrics checks the manual's table of the metric names of 0.1.0 against oldMetrics.
func TestManualOldMetrics(t *testing.T) {
	t.Parallel()

	// The table has a row for each renamed metric. Those that only got "_total" share one row, and
	// so do those without a current name.
	rows := [][]string{{"name in 0.1.0", "name today"}}
	var withTotal, without []string
	for _, m := range oldMetrics {
		switch name := "`" + m.name + "`"; {
		case m.get != nil:
			without = append(without, name)
		case slices.Equal(m.today, []string{m.name + "_total"}):
			withTotal = append(withTotal, name)
		default:
			rows = append(rows, []string{name, "`" + strings.Join(m.today, " + ") + "`"})
		}
	}
	manualtest.Table(t, "../../../docs/reference/metrics.md", "old-metrics", append(rows,
		[]string{strings.Join(withTotal, ", "), "the same with `_total`"},
		[]string{strings.Join(without, ", "), "none"}))
}

var wordBreak = regexp.MustCompile(`([a-z])([A-Z])`)

// numberFields gives each integer field in v a distinct value. It records that value in values,
// under the metric name that 0.1.0 would give to the field.
func numberFields(v reflect.Value, name string, values map[string]float64) {
	// values grows with each field, so each field gets another number.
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
