package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ostor/internal/testkit/longtest"
)

// TestAlerts runs the unit tests of the alerts in contrib/monitoring with promtool. Each alert must
// fire in one of them, and must name a section of the documents that exists.
func TestAlerts(t *testing.T) {
	t.Parallel()
	const dir = "../contrib/monitoring/"
	tests, err := filepath.Glob(dir + "tests/*.yml")
	if err != nil || len(tests) == 0 {
		t.Fatalf("tests of the alerts: %v, %v", tests, err)
	}

	// A test that makes an alert fire has the alert's name in the labels that it expects.
	testTexts := ""
	for _, name := range tests {
		testTexts += readDocument(t, strings.TrimPrefix(name, "../"))
	}
	alerts := readDocument(t, "contrib/monitoring/ostor.alerts.yml")
	names := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(alerts, -1)
	for _, n := range names {
		if !strings.Contains(testTexts, `{alertname="`+n[1]+`"}`) {
			t.Errorf("no test makes the alert %s fire", n[1])
		}
	}

	// The runbook of an alert is a link to a section of a document.
	runbooks := regexp.MustCompile(`runbook: (\S+)#(\S+)`).FindAllStringSubmatch(alerts, -1)
	if len(names) == 0 || len(runbooks) != len(names) {
		t.Errorf("%d alerts have %d runbooks", len(names), len(runbooks))
	}
	for _, link := range runbooks {
		page, anchor := link[1], link[2]
		if !hasSection(readDocument(t, page), anchor) {
			t.Errorf("%s has no section #%s", page, anchor)
		}
	}

	longtest.Only(t, "promtool computes days of samples")
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool: contrib/install-e2e-deps.sh installs it")
	}
	out, err := exec.Command("promtool", append([]string{"test", "rules"}, tests...)...).CombinedOutput()
	if err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// repairsTest is the start of a test file for promtool, with made-up metrics. In them, two gateways
// report the same damage of the volume v1, and the volume v2 has no damage.
const repairsTest = `tests:
  - interval: 1m
    input_series:
      - {values: 1, series: 'ostor_s3gw_in_flight{instance="a", volume="v1"}'}
      - {values: 1, series: 'ostor_s3gw_in_flight{instance="c", volume="v2"}'}
      - {values: 3, series: 'ostor_repaired_objects{instance="a", volume="v1", host="h1", file="f"}'}
      - {values: 3, series: 'ostor_repaired_objects{instance="b", volume="v1", host="h1", file="f"}'}
      - {values: 4, series: 'ostor_repaired_objects{instance="a", volume="v1", host="h1", file="g"}'}
      - {values: 2, series: 'ostor_unrepairable_objects{instance="a", volume="v1", host="h2", file="f"}'}
      - {values: 2, series: 'ostor_unrepairable_objects{instance="b", volume="v1", host="h2", file="f"}'}
    promql_expr_test:
`

// TestPanelsOfRepairs checks the dashboard's panels about repairs with made-up metrics, because
// these metrics exist only after damage. e2e.TestMonitoring queries the same panels on a real
// store, which has no damage.
func TestPanelsOfRepairs(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool: contrib/install-e2e-deps.sh installs it")
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	text := readDocument(t, "contrib/monitoring/dashboards/overview.json")
	if err := json.Unmarshal([]byte(text), &dashboard); err != nil {
		t.Fatal(err)
	}
	queries := map[string]string{}
	for _, p := range dashboard.Panels {
		if len(p.Targets) > 0 {
			queries[p.Title] = p.Targets[0].Expr
		}
	}

	// Add a case for each panel and each choice of the dashboard's variable $volume. Damage that
	// two gateways report must count once. The volume "silent" has no metrics at all, so its panels
	// must show no value instead of 0.
	test := repairsTest
	for _, tc := range []struct{ panel, volume, want string }{
		{"Repaired objects", ".*", "{value: 7}"},
		{"Repaired objects", "v2", "{value: 0}"},
		{"Repaired objects", "silent", ""},
		{"Objects beyond repair", ".*", "{value: 2}"},
		{"Objects beyond repair", "v2", "{value: 0}"},
		{"Objects beyond repair", "silent", ""},
		{"Repairs by host", ".*", `{value: 7, labels: '{host="h1"}'}`},
		{"Repairs by host", "v2", `{value: 0, labels: '{host="no repairs"}'}`},
		{"Repairs by host", "silent", ""},
	} {
		if queries[tc.panel] == "" {
			t.Fatalf("there is no panel %q", tc.panel)
		}
		test += fmt.Sprintf("      - {expr: %q, exp_samples: [%s]}\n",
			strings.ReplaceAll(queries[tc.panel], "$volume", tc.volume), tc.want)
	}

	// Check that the made-up metrics and the queries use real names. The table in the manual is
	// generated from the real metrics, so it has all names that exist.
	manual := readDocument(t, "docs/reference/metrics.md")
	for _, name := range regexp.MustCompile(`ostor_\w+`).FindAllString(test, -1) {
		if !strings.Contains(manual, "| `"+name+"`") && !strings.Contains(manual, "| `"+name+"{") {
			t.Errorf("there is no metric %s", name)
		}
	}
	file := filepath.Join(t.TempDir(), "repairs.yml")
	if err := os.WriteFile(file, []byte(test), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

var notInAnchors = regexp.MustCompile(`[^a-z0-9 -]`)

// hasSection reports whether a Markdown document has a heading that yields the given anchor. As on
// web sites, the anchor is the heading in lower case, without punctuation and with hyphens for
// spaces.
func hasSection(document, anchor string) bool {
	for _, h := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(document, -1) {
		if strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}
