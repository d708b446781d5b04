package promise

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ostor/integration/internal/harness"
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
	all, now := samples{}, float64(time.Now().Unix())
	rules, err := os.ReadFile(monitoring() + "/ostor.alerts.yml")
	harness.Must(w.T, err)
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
			harness.Must(w.T, err)
			if strings.HasSuffix(m[1], "_seconds") && value > now/2 {
				value -= now
			}
			// promtool is slow with all series. Buckets matter only to the alerts about speed.
			stem := strings.TrimPrefix(strings.TrimPrefix(m[1], "ostor_ns_"), "ostor_os_")
			if strings.Contains(string(rules), stem) && !strings.HasSuffix(stem, "_bucket") {
				all[m[1]+"{"+target+","+m[2]+"}"] = value
			}
		}
	}
	return all
}

// fires lets promtool evaluate the rules of contrib/monitoring. The series have the healthy values
// at first, and then the present ones for AlertWithin minutes. It returns an error unless one of
// the alerts fires at the end, or none if that is wanted.
func (w *Watch) fires(present samples, want bool, alerts ...string) error {
	rules, err := filepath.Abs(monitoring())
	harness.Must(w.T, err)
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q, %q]\ntests:\n  - interval: 1m\n    input_series:\n",
		rules+"/ostor.rules.yml", rules+"/ostor.alerts.yml")
	for series, value := range present {
		first := "_"
		if before, found := w.healthy[series]; found {
			first = fmt.Sprintf("%f", before)
		}
		fmt.Fprintf(&b, "      - {series: %q, values: '%s %f+0x%d'}\n", series, first, value, AlertWithin)
	}
	expected := ""
	if want {
		expected = "{value: 1}"
	}
	fmt.Fprintf(&b, "    promql_expr_test:\n      - {expr: %q, eval_time: %dm, exp_samples: [%s]}\n",
		`group(ALERTS{alertstate="firing",alertname=~"`+strings.Join(alerts, "|")+`"})`, AlertWithin, expected)
	file := filepath.Join(w.T.TempDir(), "alerts.yml")
	harness.Must(w.T, os.WriteFile(file, []byte(b.String()), 0o600))
	_, err = harness.Output(exec.Command("promtool", "test", "rules", file))
	return err
}
