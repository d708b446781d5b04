package promise

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// AlertWithin is how many minutes a fault may last before its alert fires.
const AlertWithin = 10

// monitoring returns the path of contrib/monitoring, which has the rules for Prometheus. The path
// is relative: tests run in a folder of integration, and programs at the top of the repository.
func monitoring() string {
	const dir = "contrib/monitoring"
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	return "../../" + dir
}

// samples has the values of one scrape of all targets, by series.
type samples map[string]float64

var sampleLine = regexp.MustCompile(`(?m)^(ostor_\w+)(?:\{(.*)\})? (\S+)$`)

// scrape reads the metrics of all targets, as Prometheus does. It makes Unix timestamps relative to
// the present, because the clock of promtool starts at 0.
func (w *Watch) scrape() samples {
	all := samples{}
	now := float64(time.Now().Unix())
	for name, metrics := range w.Targets {
		target := fmt.Sprintf(`job="ostor",instance=%q`, name)
		text, err := metrics()
		if err != nil {
			all["up{"+target+"}"] = 0
			continue
		}
		all["up{"+target+"}"] = 1
		for _, m := range sampleLine.FindAllStringSubmatch(text, -1) {
			metric, labels, printed := m[1], m[2], m[3]
			value, err := strconv.ParseFloat(printed, 64)
			must.Succeed(w.T, err)
			// A number of seconds that is this large is a Unix time, and not a duration.
			isTimestamp := strings.HasSuffix(metric, "_seconds") && value > now/2
			if isTimestamp {
				value -= now
			}
			all[metric+"{"+target+","+labels+"}"] = value
		}
	}
	return all
}

// fires lets promtool evaluate the alerting rules of contrib/monitoring, and returns an error
// unless the result is as wanted. Each series starts with its value from before the fault, and then
// keeps its present value for AlertWithin minutes. If want is true, one of the named alerts must
// fire at the end. Otherwise none of them may fire.
func (w *Watch) fires(present samples, want bool, alerts ...string) error {
	rules, err := filepath.Abs(monitoring())
	must.Succeed(w.T, err)
	dir := w.T.TempDir()
	chosen := w.rulesOf(alerts)
	harness.WriteFile(w.T, dir+"/chosen.yml", chosen)

	// Write a unit test for promtool, starting with its input series.
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q, %q]\ntests:\n  - interval: 1m\n    input_series:\n",
		rules+"/ostor.rules.yml", dir+"/chosen.yml")
	for series, value := range present {
		// Leave out the series that no rule can need. "excuses" adds the metrics about planned
		// work, which the alerts use only through a recording rule.
		if !mayUse(chosen+excuses, series) {
			continue
		}
		// In promtool's notation, "_" is a missing sample, and "V+0xN" repeats the value V N more
		// times.
		first := "_"
		if before, found := w.healthy[series]; found {
			first = fmt.Sprintf("%f", before)
		}
		fmt.Fprintf(&b, "      - {series: %q, values: '%s %f+0x%d'}\n", series, first, value, AlertWithin)
	}
	// A target that is down has no series any more. The rules still need its last ostor_host_info,
	// to know which host it was.
	for series := range w.healthy {
		if _, found := present[series]; !found && strings.HasPrefix(series, "ostor_host_info{") {
			fmt.Fprintf(&b, "      - {series: %q, values: '1 stale'}\n", series)
		}
	}

	// End the unit test with a query that yields one sample if any of the alerts fires, and run it.
	expected := ""
	if want {
		expected = "{value: 1}"
	}
	fmt.Fprintf(&b, "    promql_expr_test:\n      - {expr: %q, eval_time: %dm, exp_samples: [%s]}\n",
		`group(ALERTS{alertstate="firing",alertname=~"`+strings.Join(alerts, "|")+`"})`, AlertWithin, expected)
	file := filepath.Join(dir, "test.yml")
	harness.WriteFile(w.T, file, b.String())
	_, err = harness.Output(exec.Command("promtool", "test", "rules", file))
	return err
}

// excuses names the metrics that say which hosts are excused from alerts because of planned work.
// The alerts use them through a recording rule, so a search in the text of the alerts could miss
// them.
const excuses = " ostor_host_info ostor_host_excused"

// rulesOf returns the text of ostor.alerts.yml with only the named alerts. promtool would be slow
// with all rules and their series.
func (w *Watch) rulesOf(alerts []string) string {
	var file struct {
		Groups []*struct {
			Rules  []map[string]any
			Others map[string]any `yaml:",inline"`
		}
	}
	must.Succeed(w.T, yaml.Unmarshal([]byte(harness.ReadFile(w.T, monitoring()+"/ostor.alerts.yml")), &file))
	for _, group := range file.Groups {
		group.Rules = slices.DeleteFunc(group.Rules, func(rule map[string]any) bool {
			name, isAlert := rule["alert"].(string)
			return isAlert && !slices.Contains(alerts, name)
		})
	}
	text, err := yaml.Marshal(file)
	must.Succeed(w.T, err)
	return string(text)
}

// mayUse reports whether the text of some rules may refer to a series. It ignores the prefixes
// ostor_ns_ and ostor_os_ of the series, because a rule can match both with one pattern. It returns
// false for the buckets of histograms, because only the alerts about speed use them, and no fault
// expects such an alert.
func mayUse(rules, series string) bool {
	name, _, _ := strings.Cut(series, "{")
	stem := strings.TrimPrefix(strings.TrimPrefix(name, "ostor_ns_"), "ostor_os_")
	return strings.Contains(rules, stem) && !strings.HasSuffix(stem, "_bucket")
}
