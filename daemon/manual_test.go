package daemon

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/health"
	"ostor/internal/health/report"
	"ostor/internal/mounts"
	"ostor/internal/observe/exporter"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/metrics"
	"ostor/internal/testkit/manualtest"
)

const manualPage = "../docs/reference/metrics.md"

// documented is a row of the manual's table of metrics.
type documented struct {
	help      string
	labels    []string
	histogram bool
}

// TestManualMetrics compares the manual's table of metrics with the registry of a process that has
// every role. It also fails if the source defines a metric that this registry lacks.
func TestManualMetrics(t *testing.T) {
	t.Parallel()
	reg := registryOfAllRoles(t)
	named := metricsInSource(t)
	var all map[string]documented
	// Wait until the registry has all metrics of the source. Some collectors export nothing until
	// the mount has answered.
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		all = metricsOf(t, reg)
		missing := slices.DeleteFunc(slices.Clone(named), func(name string) bool { return all[name].help != "" })
		if len(missing) == 0 {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("registryOfAllRoles does not export %v", missing)
		}
	}

	// Build the table that the manual must have.
	rows := [][]string{{"metric", "meaning"}}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := all[name]
		if strings.HasPrefix(name, "ostor_os_store_") {
			// This metric of an object server shares its row with the name server's metric of the
			// same name.
			continue
		}
		name = strings.Replace(name, "ostor_ns_store_", "ostor_*_store_", 1)
		if len(m.labels) > 0 {
			name += "{" + strings.Join(m.labels, ",") + "}"
		}
		help := strings.TrimSuffix(m.help, ".")
		// Begin the help with a small letter, unless its first word is an acronym or a name.
		first, _, _ := strings.Cut(help, " ")
		keepsCapital := first[1:] != strings.ToLower(first[1:]) || first == "S3" || first == "Unix"
		if !keepsCapital {
			help = strings.ToLower(help[:1]) + help[1:]
		}
		if m.histogram {
			help = "histogram: " + help
		}
		rows = append(rows, []string{"`" + name + "`", strings.ReplaceAll(help, "_other", "`_other`")})
	}
	manualtest.Table(t, manualPage, "metrics", rows)
}

// registryOfAllRoles returns the registry of a process with a name server, an object server, a
// gateway and the collector of an agent. It leaves out the old metric names of release 0.1.0.
func registryOfAllRoles(t *testing.T) *prometheus.Registry {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	atEnd := func(stop func(context.Context) error) { t.Cleanup(func() { check(stop(context.Background())) }) }
	e := testHost(t, t.TempDir(), t.TempDir())
	reg := prometheus.NewRegistry()
	e.Config.OldMetricNames = new(false)
	e.verdict = mounts.Verdict{Hazards: []mounts.Hazard{{ID: "example"}}}
	v, err := InitVolume(e.FS, e.Config)
	check(err)
	served, err := ServeMetrics(e, reg)
	check(err)
	topology, err := e.Topology(v)
	check(err)
	t.Cleanup(func() { check(errors.Join(topology.Close(), served.Close())) })
	objects, err := StartObject(t.Context(), e, v.Objects()[0])
	check(err)
	atEnd(objects.Stop)
	names, err := StartName(t.Context(), e, v.Names[0], topology)
	check(err)
	atEnd(names.Stop)
	served.Watch(objects, names)
	accounts, err := OpenAccounts(e.FS, e.Config, topology)
	check(err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	gateway, err := StartGateway(e, topology, accounts, l, reg)
	check(err)
	atEnd(gateway.Shutdown)

	// Register the collectors that these servers do not bring along, with made-up data.
	idle, err := agent.New(agent.Options{FS: e.FS, Host: e.Host.ID, Boot: e.Boot, Unit: time.Second,
		Runner: struct{ agent.Runner }{}, Logger: e.Log})
	check(err)
	check(reg.Register(exporter.Agent(idle, new(atomic.Int64))))
	verdict := report.VerdictSamples(e.Host.ID, agent.Health{Excused: make([]health.Excuse, 1)})
	check(reg.Register(&metrics.Slow{Read: func() ([]metrics.Sample, error) { return verdict, nil }}))
	damage := discovery.Repairs{Files: make([]discovery.RepairedFile, 1),
		Unrepaired: make([]discovery.UnrepairedObject, 1)}
	repairs := func() ([]metrics.Sample, error) { return exporter.RepairSamples(damage), nil }
	check(reg.Register(&metrics.Slow{Read: repairs}))
	return reg
}

// description parses the result of prometheus.Desc.String, which is the only way to read a Desc.
var description = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*").*variableLabels: {(.*)}}$`)

// metricsOf returns ostor's metrics in a registry. It reads both the descriptions and the series,
// because a vector without a series has only a description, and some collectors have only series.
func metricsOf(t *testing.T, reg *prometheus.Registry) map[string]documented {
	t.Helper()
	all := map[string]documented{}
	// The channel must have room for all descriptions, because nobody reads it while Describe runs.
	descriptions := make(chan *prometheus.Desc, 1000)
	reg.Describe(descriptions)
	close(descriptions)
	for d := range descriptions {
		match := description.FindStringSubmatch(d.String()) // The groups are the name, the help and the labels.
		if match == nil {
			t.Fatalf("cannot read %s", d)
		}
		help, err := strconv.Unquote(match[2])
		if err != nil {
			t.Fatal(err)
		}
		all[match[1]] = documented{help: help, labels: strings.Fields(strings.ReplaceAll(match[3], ",", " "))}
	}

	// Add the help, the type and the labels that the gathered series show. The manual does not list
	// the labels for the service and the volume.
	families, err := report.WithoutFacts(jobs.WithoutDetails(reg)).Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		m := all[f.GetName()]
		m.help = cmp.Or(m.help, f.GetHelp())
		m.histogram = f.GetType() == dto.MetricType_HISTOGRAM
		for _, l := range f.GetMetric()[0].GetLabel() {
			name := l.GetName()
			if name != metrics.ServiceLabel && name != metrics.VolumeLabel && !slices.Contains(m.labels, name) {
				m.labels = append(m.labels, name)
			}
		}
		all[f.GetName()] = m
	}
	maps.DeleteFunc(all, func(name string, _ documented) bool { return !strings.HasPrefix(name, "ostor_") })
	return all
}

// metricName matches the full name of a metric where the source defines it.
var metricName = regexp.MustCompile(`(?:[Nn]ame: +|NewDesc\(|counter\()"(ostor_\w+[a-z])"`)

// metricsInSource returns the names of the metrics that ostor's source spells out in full, in one
// string literal.
func metricsInSource(t *testing.T) (names []string) {
	t.Helper()
	source := os.DirFS("..")
	err := fs.WalkDir(source, ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "dist", "integration", "testdata"}, d.Name()):
			return fs.SkipDir
		case filepath.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(source, file)
		for _, m := range metricName.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	})
	if err != nil || len(names) == 0 {
		t.Fatalf("found %d metrics in the source: %v", len(names), err)
	}
	return names
}
