// Package promise checks that ostor status says "All is well" only when that is true. After a test
// has caused a fault, [Watch.Notice] waits until ostor status, its exit code, the console and an
// alert report the fault. The test then follows the printed advice, and [Watch.Well] waits until
// all four report no problem again.
//
// The faults of one host are in integration/worstday, and those of a cluster in package faults.
// Their tables are in docs/reference/status.md. The package has no goroutines.
package promise

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/manualtest"
)

// State is a headline of ostor status.
type State string

// These are the headlines that ostor status can print.
const (
	Well     State = "All is well"
	Degraded State = "DEGRADED"
	Down     State = "DOWN"
	Unknown  State = "UNKNOWN"
)

var (
	exitCodes = map[State]int{Well: 0, Degraded: 1, Down: 3, Unknown: 4}
	inConsole = map[State]string{Well: "well", Degraded: "degraded", Down: "down", Unknown: "unknown"}
)

// Row is a line of the manual's table: a fault, and how ostor reports it. A fault that ostor mends
// by itself has the state Well, and needs no alert.
type Row struct {
	Fault  string
	State  State
	Check  string        // the id of the problem in ostor status --json
	Says   string        // words that status and the console must show for the problem
	Within time.Duration // how soon status and the console must report the fault
	Alert  string        // the alert that must fire within AlertWithin minutes
	// NoConsole says that the fault stops the console too.
	NoConsole bool
	// Alone says that status must report no other problem: one cause must show as one problem.
	Alone bool
}

// Mended returns the row of a fault that ostor mends by itself. alert may be "".
func Mended(fault, alert string) Row {
	return Row{Fault: fault, State: Well, Within: 90 * time.Second, Alert: alert}
}

// Table checks that the named table in docs/reference/status.md has these rows. Under make docs it
// writes the table instead.
func Table(t *testing.T, name string, rows []Row) {
	t.Helper()
	cells := [][]string{{"fault", "status", "id", "it says", "within", "alert"}}
	for _, r := range rows {
		state := string(r.State)
		alert := "none"
		if r.State == Well {
			state = "recovers by itself"
		}
		if r.Alert != "" {
			alert = "`" + r.Alert + "`"
		}
		id := ""
		if r.Check != "" {
			id = "`" + r.Check + "`"
		}
		cells = append(cells, []string{r.Fault, state, id, r.Says, fmt.Sprintf("%.0f s", r.Within.Seconds()), alert})
	}
	manualtest.Table(t, "../../docs/reference/status.md", name, cells)
}

// Watch observes a store as its operator does: with ostor status, the console and the alerts.
type Watch struct {
	T harness.T
	// Status runs ostor status, and returns both outputs and the exit code.
	Status func() (string, int)
	// JSON runs ostor status --json, and returns its standard output.
	JSON func() string
	// Console returns the address of the console, and the keys of a system account.
	Console   func() (string, harness.Keys)
	Transport http.RoundTripper // connects to the console; nil for the default transport
	// Targets has a function for each target of Prometheus, which returns its metrics.
	Targets map[string]func() (string, error)

	browser *http.Client // keeps the session of the console; nil until the first request
	healthy samples      // the metrics from the last time that all was well
}

// recovery is how long a store may take to become well again, on a very busy machine.
const recovery = 5 * time.Minute

// Well waits until ostor status and the console say that all is well, and the status mentions no
// planned work. It then waits until neither the named alerts would fire, nor the general ones:
// OstorDown, OstorDegraded and OstorHostDown.
func (w *Watch) Well(alerts ...string) {
	w.T.Helper()
	wait := harness.Within(recovery).Every(time.Second)
	wait.For(w.T, "a status that is well", func() error {
		// Demand a full stop after the headline. If the status has notes about planned work, the
		// headline goes on after a comma instead.
		_, err := w.status(Well, string(Well)+".")
		return err
	})
	const anyWords, wantFiring = "", false
	wait.For(w.T, "a console that is well", func() error { return w.console(Well, anyWords) })
	wait.For(w.T, "the end of the alerts", func() error {
		w.healthy = w.scrape()
		return w.fires(w.healthy, wantFiring, append(alerts, "OstorDown", "OstorDegraded", "OstorHostDown")...)
	})
}

// Notice waits until ostor status, the console and the alert report a fault as its row says, and
// returns the advice that the status gives. Call Well before the fault, because it records the
// healthy metrics.
func (w *Watch) Notice(r Row) Advice {
	w.T.Helper()
	var advice Advice
	end := time.Now().Add(r.Within)
	w.await(r.Within, "the status after: "+r.Fault, func() (err error) {
		advice, err = w.status(r.State, r.Says)
		return err
	})
	if r.State != Well {
		w.await(r.Within, "the id after: "+r.Fault, func() error { return w.hasProblem(r) })
	}
	if !r.NoConsole {
		w.await(max(time.Until(end), consoleLag), "the console after: "+r.Fault,
			func() error { return w.console(r.State, r.Says) })
	}
	if r.Alert != "" {
		const wantFiring = true
		w.await(time.Minute, "the alert after: "+r.Fault,
			func() error { return w.fires(w.scrape(), wantFiring, r.Alert) })
	}
	return advice
}

// Quiet waits until ostor status says that all is well, and the named check has added a note, which
// is a remark about planned work. It then waits until none of the general alerts would fire.
func (w *Watch) Quiet(check string) {
	w.T.Helper()
	wait := harness.Within(recovery).Every(time.Second)
	wait.For(w.T, "the note "+check, func() error {
		r, err := w.report()
		if err != nil {
			return err
		}
		isNoted := slices.ContainsFunc(r.Notes, func(n entry) bool { return n.ID == check })
		if r.Status != "well" || !isNoted {
			return fmt.Errorf("got %+v", r)
		}
		return nil
	})
	wait.For(w.T, "alerts that keep quiet", func() error {
		const wantFiring = false
		return w.fires(w.scrape(), wantFiring, "OstorDown", "OstorDegraded", "OstorHostDown")
	})
}

// report has the fields of ostor status --json that the checks need.
type report struct {
	Status          string
	Problems, Notes []entry
}

// entry is a problem or a note in the output of ostor status --json.
type entry struct{ ID, What string }

// report runs ostor status --json, and decodes its output.
func (w *Watch) report() (r report, err error) {
	printed := w.JSON()
	if err := json.Unmarshal([]byte(printed), &r); err != nil {
		return r, fmt.Errorf("ostor status --json: %w:\n%s", err, printed)
	}
	return r, nil
}

// hasProblem returns an error unless ostor status --json reports the row's problem with the
// expected id. With row.Alone, it must be the only problem.
func (w *Watch) hasProblem(row Row) error {
	r, err := w.report()
	if err != nil {
		return err
	}
	isExpected := func(p entry) bool { return p.ID == row.Check && strings.Contains(p.What, row.Says) }
	hasTooMany := row.Alone && len(r.Problems) > 1
	if !slices.ContainsFunc(r.Problems, isExpected) || hasTooMany {
		return fmt.Errorf("want the problem %s (alone: %t), got %+v", row.Check, row.Alone, r.Problems)
	}
	return nil
}

// await fails the test unless try succeeds within a promised time. The promise assumes that ostor
// has a processor to itself. On an overloaded machine, the time is multiplied by the highest load
// per processor during the wait.
func (w *Watch) await(promised time.Duration, what string, try func() error) {
	w.T.Helper()
	begun := time.Now()
	stretch := 1.0
	harness.Within(promised+recovery).Every(2*time.Second).For(w.T, what, func() error {
		stretch = max(stretch, loadPerProcessor())
		if time.Since(begun).Seconds() > stretch*promised.Seconds() {
			// The time is up, so this try is the last one.
			return harness.Final(try())
		}
		return try()
	})
}

// loadPerProcessor returns the load average of the last minute, divided by the number of
// processors. It returns 0 if the system does not report its load.
func loadPerProcessor() float64 {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0
	}
	var load float64
	if _, err := fmt.Sscan(string(b), &load); err != nil {
		return 0
	}
	return load / float64(runtime.NumCPU())
}

// consoleLag is the least time that the console gets to report a fault. The console is asked only
// after ostor status has reported the fault, and by then the promised time may be used up.
const consoleLag = 20 * time.Second

// status runs ostor status, and returns an error unless its headline and exit code are those of the
// wanted state, and its output contains the text in the parameter "says". The returned advice is
// the line below that text.
func (w *Watch) status(want State, says string) (Advice, error) {
	out, code := w.Status()
	// If ostor status can't read the store, it may print only an error. Such output has no
	// headline, and so no empty line.
	onlyError := want == Unknown && !strings.Contains(out, "\n\n")
	hasState := code == exitCodes[want] && (onlyError || strings.Contains(out, string(want)))
	if !hasState || !strings.Contains(out, says) {
		return Advice{}, fmt.Errorf("want %s with %q, got exit code %d:\n%s", want, says, code, out)
	}
	if onlyError {
		return Advice{w.T, out}, nil
	}
	// Take the line below the one that has the text in "says".
	_, rest, _ := strings.Cut(out[strings.Index(out, says):], "\n")
	text, _, _ := strings.Cut(rest, "\n")
	return Advice{w.T, strings.TrimSpace(text)}, nil
}

var headline = regexp.MustCompile(`<h1>cluster <span class="state (\w+)">`)

// console returns an error unless the console's page "Cluster" shows the wanted state, and contains
// the text in the parameter "says". It signs in if necessary.
func (w *Watch) console(want State, says string) error {
	address, keys := w.Console()
	if w.browser == nil {
		jar, err := cookiejar.New(nil)
		if err != nil {
			return err
		}
		w.browser = &http.Client{Transport: w.Transport, Jar: jar, Timeout: time.Minute}
	}
	page, err := text(w.browser.Get(address + clusterPage)) //nolint:bodyclose // text does
	if err == nil && strings.Contains(page, `name="secret-key"`) {
		// The console has shown the form for signing in instead of the page.
		page, err = text(w.browser.PostForm(address+"/login", //nolint:bodyclose // text does
			url.Values{"access-key": {keys.AccessKey}, "secret-key": {keys.SecretKey}, "next": {clusterPage}}))
	}
	if err != nil {
		return err
	}
	page = strings.ToLower(html.UnescapeString(page))
	// m[1] is the state in the page's headline, and inConsole has the console's words for each
	// state.
	m := headline.FindStringSubmatch(page)
	hasState := m != nil && m[1] == inConsole[want]
	if !hasState || !strings.Contains(page, strings.ToLower(says)) {
		_, main, _ := strings.Cut(page, "<main")
		return fmt.Errorf("want %s with %q, got:\n%.2000s", inConsole[want], says, main)
	}
	return nil
}

const clusterPage = "/admin"

// text reads and closes the body of a response.
func text(r *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Body.Close() }()
	b, err := io.ReadAll(r.Body)
	return string(b), err
}

// Advice is what ostor status has printed below a problem.
type Advice struct {
	t    harness.T
	Text string
}

// command matches a command in a sentence. It ends at the next punctuation mark.
var command = regexp.MustCompile(`\b((?:ostor (?:ctl|cluster|admin|serve|backup|restore|status|fsck|jobs)|` +
	`systemctl|journalctl|rm) .*?)(?:[.,:;](?: |$)| \(|$)`)

// Command returns the command in the advice that contains the given words. The test fails if there
// is none.
func (a Advice) Command(words string) string {
	a.t.Helper()
	for _, m := range command.FindAllStringSubmatch(a.Text, -1) {
		if strings.Contains(m[1], words) {
			return m[1]
		}
	}
	a.t.Fatalf("the advice has no command with %q: %s", words, a.Text)
	return ""
}

// Says fails the test unless the advice contains the given words. A test calls it before it does
// what these words advise.
func (a Advice) Says(words string) {
	a.t.Helper()
	if !strings.Contains(a.Text, words) {
		a.t.Fatalf("the advice does not say %q: %s", words, a.Text)
	}
}
