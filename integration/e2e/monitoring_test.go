//go:build linux

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// monitoring is the directory with ostor's configuration for Prometheus and Grafana.
const monitoring = "../../contrib/monitoring/"

// TestMonitoring lets a real Prometheus with our configuration watch a host whose agent
// runs a gateway, a name server and an object server. Each query of the dashboards and each
// recording rule must return data, and no alert may have an error.
func TestMonitoring(t *testing.T) {
	t.Parallel()
	s, target, token := onAgent(t)
	p := startPrometheus(t, target, token)
	c := newSDK(s)
	c.makeBucket(t, "watched")
	// load sends some requests of each kind, with a small and a larger object.
	load := func() {
		for i, size := range []int{100, 100 << 10} {
			key := strconv.Itoa(i)
			in := &awss3.PutObjectInput{Bucket: ptr("watched"), Key: &key,
				Body: strings.NewReader(strings.Repeat("x", size))}
			if _, err := c.c.PutObject(t.Context(), in); err != nil {
				t.Fatal(err)
			}
			// This anonymous request gets status 403, so that the metrics also count errors.
			httpStatus(t, s.endpoint+"/watched/"+key)
			out, err := c.c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: ptr("watched"), Key: &key})
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, out.Body)
			_ = out.Body.Close()
		}
		c.count(t, "watched", "")
		c.remove(t, "watched", "0")
	}

	queries := p.recordedNames()
	for _, name := range []string{"overview", "host"} {
		queries = append(queries, dashboardQueries(t, name, target)...)
	}

	// Keep sending requests until each query has returned data. If the wait times out, the queries
	// that are left are reported.
	rig.Wait.Reached(func() bool {
		load()
		queries = slices.DeleteFunc(queries, func(q query) bool { return p.hasData(q) })
		return len(queries) == 0
	})
	for _, q := range queries {
		t.Errorf("%s returns no data: %s", q.from, q.text)
	}
	p.checkAlerts()
	checkTop(t, s, load)
}

// checkTop runs the examples of ostor top in docs/reference/status.md. It calls work again and
// again meanwhile, so that there is load to show.
func checkTop(t *testing.T, s *remote, work func()) {
	t.Helper()
	document, err := os.ReadFile("../../docs/reference/status.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`(?m)^    ostor top .*$`).FindAllString(string(document), -1)
	cmd := s.store.Shell(strings.ReplaceAll(strings.Join(commands, "\n"), "/mnt/cluster/ostor", s.store.Dir))

	// Run the commands in the background, and send requests until they have ended.
	var out []byte
	done := make(chan struct{})
	go func() {
		defer close(done)
		out, err = cmd.CombinedOutput()
	}()
	for running := true; running; {
		work()
		select {
		case <-done:
			running = false
		default:
		}
	}
	// The output must show each kind of service, and the bucket "watched", which gets the requests.
	for _, want := range []string{"S3GW", "NS", "OS", "watched"} {
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("ostor-ctl top does not show %s: %v\n%s", want, err, out)
		}
	}

	// The manual's last example has written its result to load.json.
	var load struct {
		Total struct {
			Requests float64 `json:"requests_per_second"`
		}
		Services []struct {
			CPU float64 `json:"processors"`
		}
		Silent []string
	}
	b, err := os.ReadFile(filepath.Join(cmd.Dir, "load.json"))
	if err == nil {
		err = json.Unmarshal(b, &load)
	}
	if err != nil {
		t.Fatalf("ostor-ctl top --json: %v\n%s", err, b)
	}
	if load.Total.Requests <= 0 {
		t.Errorf("ostor-ctl top --json shows no requests:\n%s", b)
	}
	if len(load.Services) != 3 || len(load.Silent) > 0 {
		t.Errorf("ostor-ctl top --json does not show all three services:\n%s", b)
	}
}

// onAgent starts an agent with a gateway, a name server and an object server. It also returns the
// address of the agent's metrics, and the file with the token that protects them.
func onAgent(t *testing.T) (s *remote, metrics, token string) {
	t.Helper()
	store := programs(t).NewStore(t, "OSTOR_PROFILE=safe")
	store.Init("--ns", "1", "--os", "1")
	token = secretFile(t, "secret\n")
	metrics = harness.FreeAddress(t)
	listen := harness.FreeAddress(t)
	agent := store.Start("ostor-agentd", store.Dir, "--gateway", listen, "--metrics", metrics, "--metrics-token", token)
	stopAtEnd(t, agent)
	rig.Wait.For(t, "the services", func() error {
		if status := store.Run("ostor-ctl", "agent-status"); strings.Count(status, " ACTIVE ") != 3 {
			return errors.New(status)
		}
		return nil
	})
	store.Endpoint = "http://" + listen
	store.Keys = store.CreateUser("e2e@example.com").Keys
	return remoteOf(store), metrics, token
}

// prometheus is a running Prometheus.
type prometheus struct {
	t   *testing.T
	url string
}

// startPrometheus starts Prometheus with our configuration, but with short intervals, and with the
// address target as the one that it scrapes. token is the file with the token for the metrics.
// TestMonitoringGuides in integration/packages tests how the manual installs Prometheus.
func startPrometheus(t *testing.T, target, token string) *prometheus {
	t.Helper()
	dir := t.TempDir()
	must.Succeed(t, os.CopyFS(dir, os.DirFS(monitoring)))
	must.Succeed(t, os.Symlink(token, filepath.Join(dir, "ostor-token")))

	file := filepath.Join(dir, "prometheus.yml")
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.NewReplacer("127.0.0.1:9110", target, "_interval: 15s", "_interval: 500ms", "_timeout: 10s",
		"_timeout: 500ms").Replace(string(b))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("/usr/bin/prometheus", "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address=127.0.0.1:0")
	server := harness.Start(t, harness.EndWithParent(cmd, syscall.SIGKILL), syscall.SIGKILL)

	// Prometheus chooses a free port, and names it in its log.
	listening := regexp.MustCompile(`msg="Listening on" address=(\S+)\s`)
	harness.Within(10*time.Minute).Until(t, "Prometheus", func() bool {
		return !server.Running() || listening.MatchString(server.Log())
	})
	m := listening.FindStringSubmatch(server.Log())
	if m == nil {
		t.Fatal("Prometheus does not listen")
	}
	return &prometheus{t, "http://" + m[1]}
}

// get calls the HTTP API of Prometheus, and decodes the field "data" of the reply into data. It
// returns false if Prometheus is still starting.
func (p *prometheus) get(path string, data any) bool {
	p.t.Helper()
	resp, err := testhttp.Client.Get(p.url + path)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		return false
	}
	reply := struct {
		Data any
	}{data}
	if err := json.Unmarshal(b, &reply); err != nil || resp.StatusCode != http.StatusOK {
		p.t.Fatalf("%s: status %d, %v\n%s", path, resp.StatusCode, err, b)
	}
	return true
}

// query is a PromQL query that must return data.
type query struct {
	from   string // the dashboard panel or file that has the query
	text   string
	labels []string // the labels that the result must have
}

// hasData reports whether a query returns at least one number, and all labels that it must have.
func (p *prometheus) hasData(q query) bool {
	p.t.Helper()
	var data struct {
		Result []struct {
			Metric map[string]string
			Value  [2]any // the time, and the number as a string
		}
	}
	if !p.get("/api/v1/query?query="+url.QueryEscape(q.text), &data) {
		return false
	}
	missing := slices.Clone(q.labels)
	number := false
	for _, r := range data.Result {
		v, err := strconv.ParseFloat(fmt.Sprint(r.Value[1]), 64)
		if err == nil && !math.IsNaN(v) {
			number = true
		}
		missing = slices.DeleteFunc(missing, func(l string) bool { return r.Metric[l] != "" })
	}
	return number && len(missing) == 0
}

// recordedNames returns a query for the result of each of our recording rules, except for those in
// absentMetrics.
func (p *prometheus) recordedNames() (all []query) {
	p.t.Helper()
	b, err := os.ReadFile(monitoring + "ostor.rules.yml")
	if err != nil {
		p.t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`record: (\S+)`).FindAllStringSubmatch(string(b), -1) {
		if !slices.Contains(absentMetrics, m[1]) {
			all = append(all, query{from: "ostor.rules.yml", text: m[1]})
		}
	}
	return all
}

// absentMetrics lists the metrics that alerts use, but that the host of this test does not export.
var absentMetrics = []string{
	// The host has no certificates.
	"ostor_certificate_end_seconds",
	"ostor_certificate_lifetime_seconds",

	// The host has no event targets. integration/brokers tests this metric.
	"ostor_s3gw_events_total",

	// The host has no damaged objects. integration/backup tests these metrics.
	"ostor_repair_time_seconds",
	"ostor_unrepairable_objects",

	// The host is not in maintenance. integration/faults has a host that is.
	"ostor_host_excused",
	"instance:ostor_host_excused:max",
}

// checkAlerts checks that Prometheus evaluates all alerts, and that their metrics exist.
func (p *prometheus) checkAlerts() {
	p.t.Helper()
	var names []string
	p.get("/api/v1/label/__name__/values", &names)
	var rules struct {
		Groups []struct {
			Rules []struct{ Name, Query, Health, LastError string }
		}
	}
	p.get("/api/v1/rules?type=alert", &rules)
	alerts := 0
	metric := regexp.MustCompile(`\b(ostor|process|go|instance\w*:ostor)_[a-z0-9_:]+\b`)
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			alerts++
			if r.Health != "ok" {
				p.t.Errorf("alert %s is %s: %s", r.Name, r.Health, r.LastError)
			}
			// Some alerts select their metrics with the pattern (ns|os), which covers both kinds of
			// server. For these, check only the metric of the name servers.
			for _, name := range metric.FindAllString(strings.ReplaceAll(r.Query, "(ns|os)", "ns"), -1) {
				if !slices.Contains(names, name) && !slices.Contains(absentMetrics, name) {
					p.t.Errorf("alert %s: there is no metric %s", r.Name, name)
				}
			}
		}
	}
	if alerts == 0 {
		p.t.Error("Prometheus has no alerts")
	}
}

// dashboardQueries returns the queries of a Grafana dashboard, with its variables filled in for one
// host. It also checks that each panel has a description and a query, and that no panels overlap.
func dashboardQueries(t *testing.T, name, instance string) (all []query) {
	t.Helper()
	b, err := os.ReadFile(monitoring + "dashboards/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	var d struct {
		Panels []struct {
			Title, Description, Type string
			GridPos                  struct{ X, Y, W, H int }
			Targets                  []struct{ Expr, LegendFormat string }
		}
		Templating struct {
			List []struct{ Name, Type, Definition string }
		}
	}
	if err := json.Unmarshal(b, &d); err != nil {
		t.Fatal(err)
	}
	fill := strings.NewReplacer("$__rate_interval", "1m", "$instance", instance)
	variables := regexp.MustCompile(`\$\w+`)
	label := regexp.MustCompile(`\{\{(\w+)\}\}`)
	// add adds a query. Grafana's variables that have no value here become a pattern for any value.
	add := func(from, text string, labels ...string) {
		text = variables.ReplaceAllString(fill.Replace(text), ".*")
		all = append(all, query{name + ", " + from, text, labels})
	}

	// The query of a variable must return the label from which the variable takes its values.
	for _, v := range d.Templating.List {
		if m := regexp.MustCompile(`^label_values\((.+), (\w+)\)$`).FindStringSubmatch(v.Definition); m != nil {
			add("variable "+v.Name, m[1], m[2])
		} else if v.Type == "query" {
			t.Errorf("%s: the variable %s is %q", name, v.Name, v.Definition)
		}
	}

	// The query of a panel must return the labels that its legend uses.
	const columns = 24           // Grafana's grid has this many columns.
	taken := map[[2]int]string{} // the title of the panel in each cell of the grid
	for _, p := range d.Panels {
		incomplete := p.Description == "" || len(p.Targets) == 0
		if p.Type != "row" && incomplete {
			t.Errorf("%s: the panel %q has no description or no query", name, p.Title)
		}
		for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
			for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
				if other := taken[[2]int{x, y}]; other != "" || x >= columns {
					t.Fatalf("%s: the panel %q is over %q, or outside", name, p.Title, other)
				}
				taken[[2]int{x, y}] = p.Title
			}
		}
		for _, q := range p.Targets {
			var labels []string
			for _, m := range label.FindAllStringSubmatch(q.LegendFormat, -1) {
				labels = append(labels, m[1])
			}
			add(p.Title, q.Expr, labels...)
		}
	}
	return all
}
