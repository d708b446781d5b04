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

// monitoring returns the directory with the rules. Tests run in a folder of integration, and
// programs at the top of the repository.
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

// scrape reads all targets as Prometheus does. The clock of promtool begins at 0, so Unix times
// become relative to the present.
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
			value, err := strconv.ParseFloat(m[3], 64)
			must.Succeed(w.T, err)
			if strings.HasSuffix(m[1], "_seconds") && value > now/2 {
				value -= now
			}
			all[m[1]+"{"+target+","+m[2]+"}"] = value
		}
	}
	return all
}

// fires lets promtool evaluate the rules of contrib/monitoring. The series have the healthy values
// at first, and then the present ones for AlertWithin minutes. It returns an error unless one of
// the alerts fires at the end, or none if that is wanted.
func (w *Watch) fires(present samples, want bool, alerts ...string) error {
	rules, err := filepath.Abs(monitoring())
	must.Succeed(w.T, err)
	dir := w.T.TempDir()
	chosen := w.rulesOf(alerts)
	harness.WriteFile(w.T, dir+"/chosen.yml", chosen)
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q, %q]\ntests:\n  - interval: 1m\n    input_series:\n",
		rules+"/ostor.rules.yml", dir+"/chosen.yml")
	for series, value := range present {
		if !mayUse(chosen+excuses, series) {
			continue
		}
		first := "_"
		if before, found := w.healthy[series]; found {
			first = fmt.Sprintf("%f", before)
		}
		fmt.Fprintf(&b, "      - {series: %q, values: '%s %f+0x%d'}\n", series, first, value, AlertWithin)
	}
	for series := range w.healthy { // which host a target was, before it went away
		if _, found := present[series]; !found && strings.HasPrefix(series, "ostor_host_info{") {
			fmt.Fprintf(&b, "      - {series: %q, values: '1 stale'}\n", series)
		}
	}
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

// excuses are the metrics that the alerts use through a recording rule.
const excuses = " ostor_host_info ostor_host_excused"

// rulesOf returns the file of alerts without the rules of other alerts. promtool is slow with all
// rules and their series.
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

// mayUse reports whether some rules may use a series. A rule can match the metrics of both kinds of
// servers with one pattern. The buckets of histograms matter only to the alerts about speed, which
// no fault names.
func mayUse(rules, series string) bool {
	name, _, _ := strings.Cut(series, "{")
	stem := strings.TrimPrefix(strings.TrimPrefix(name, "ostor_ns_"), "ostor_os_")
	return strings.Contains(rules, stem) && !strings.HasSuffix(stem, "_bucket")
}
