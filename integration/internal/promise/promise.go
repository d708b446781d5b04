// Package promise checks that "All is well" is a promise. After a test has caused a fault,
// [Watch.Notice] waits until ostor status, its exit code, the console and an alert say so. The test
// then follows the printed advice, and [Watch.Well] waits until all four are content again.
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

// The states.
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
	Check  string        // the id in ostor status --json
	Says   string        // a part of the problem, in status and in the console
	Within time.Duration // for status and the console
	Alert  string        // it fires within AlertWithin
	// NoConsole says that the fault stops the console too.
	NoConsole bool
	// Alone says that status must have no other problem, because one cause is one problem.
	Alone bool
}

// Mended returns the row of a fault that ostor mends by itself. alert may be "".
func Mended(fault, alert string) Row {
	return Row{Fault: fault, State: Well, Within: 90 * time.Second, Alert: alert}
}

// Table checks the table with a name in docs/reference/status.md. make docs writes it.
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

// Watch looks at a store as its operator does.
type Watch struct {
	T harness.T
	// Status runs ostor status, and returns both outputs and the exit code.
	Status func() (string, int)
	// JSON runs ostor status --json, and returns its standard output.
	JSON func() string
	// Console returns the address of the console, and the keys of a system account.
	Console   func() (string, harness.Keys)
	Transport http.RoundTripper // to the console; nil = the default
	// Targets has a function for each target of Prometheus, which returns its metrics.
	Targets map[string]func() (string, error)

	browser *http.Client
	healthy samples // of the last call of Well
}

// recovery is how long a store may need to be well, on a very busy machine.
const recovery = 5 * time.Minute

// Well waits until status and the console say that all is well without a note, and none of the
// alerts of status would fire, nor one of the others that are named.
func (w *Watch) Well(alerts ...string) {
	w.T.Helper()
	wait := harness.Within(recovery).Every(time.Second)
	wait.For(w.T, "a status that is well", func() error {
		_, err := w.status(Well, string(Well)+".")
		return err
	})
	wait.For(w.T, "a console that is well", func() error { return w.console(Well, "") })
	wait.For(w.T, "the end of the alerts", func() error {
		w.healthy = w.scrape()
		return w.fires(w.healthy, false, append(alerts, "OstorDown", "OstorDegraded", "OstorHostDown")...)
	})
}

// Notice waits until a fault is reported as its row says, and returns the advice of status. Call
// Well before the fault.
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
		w.await(time.Minute, "the alert after: "+r.Fault,
			func() error { return w.fires(w.scrape(), true, r.Alert) })
	}
	return advice
}

// Quiet waits until status says that all is well with a note of some check, and none of the alerts
// of status would fire.
func (w *Watch) Quiet(check string) {
	w.T.Helper()
	wait := harness.Within(recovery).Every(time.Second)
	wait.For(w.T, "the note "+check, func() error {
		r, err := w.report()
		isNoted := slices.ContainsFunc(r.Notes, func(n entry) bool { return n.ID == check })
		if err == nil && (r.Status != "well" || !isNoted) {
			return fmt.Errorf("got %+v", r)
		}
		return err
	})
	wait.For(w.T, "alerts that keep quiet", func() error {
		return w.fires(w.scrape(), false, "OstorDown", "OstorDegraded", "OstorHostDown")
	})
}

// report is a part of ostor status --json.
type report struct {
	Status          string
	Problems, Notes []entry
}

type entry struct{ ID, What string }

func (w *Watch) report() (r report, err error) {
	printed := w.JSON()
	if err := json.Unmarshal([]byte(printed), &r); err != nil {
		return r, fmt.Errorf("ostor status --json: %w:\n%s", err, printed)
	}
	return r, nil
}

// hasProblem returns an error unless the problem of a row has its id.
func (w *Watch) hasProblem(row Row) error {
	r, err := w.report()
	if err != nil {
		return err
	}
	isIt := func(p entry) bool { return p.ID == row.Check && strings.Contains(p.What, row.Says) }
	if !slices.ContainsFunc(r.Problems, isIt) || row.Alone && len(r.Problems) > 1 {
		return fmt.Errorf("want the problem %s (alone: %t), got %+v", row.Check, row.Alone, r.Problems)
	}
	return nil
}

// await ends the test unless try succeeds within a promised time. The promise is for a machine that
// has a processor for ostor, so the time grows with the highest overload during the wait.
func (w *Watch) await(promised time.Duration, what string, try func() error) {
	w.T.Helper()
	begun := time.Now()
	stretch := 1.0
	harness.Within(promised+recovery).Every(2*time.Second).For(w.T, what, func() error {
		stretch = max(stretch, loadPerProcessor())
		if time.Since(begun).Seconds() > stretch*promised.Seconds() {
			return harness.Final(try())
		}
		return try()
	})
}

// loadPerProcessor returns how many threads have wanted each processor in the last minute, or 0 if
// the system does not tell.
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

// consoleLag is how long the console may need from its first visit, which comes after status.
const consoleLag = 20 * time.Second

// status returns an error unless ostor status has a state, and a problem that contains some words.
func (w *Watch) status(want State, says string) (Advice, error) {
	out, code := w.Status()
	unread := want == Unknown && !strings.Contains(out, "\n\n") // only an error is printed
	if code != exitCodes[want] || !unread && !strings.Contains(out, string(want)) || !strings.Contains(out, says) {
		return Advice{}, fmt.Errorf("want %s with %q, got exit code %d:\n%s", want, says, code, out)
	}
	if unread {
		return Advice{w.T, out}, nil
	}
	_, rest, _ := strings.Cut(out[strings.Index(out, says):], "\n")
	text, _, _ := strings.Cut(rest, "\n")
	return Advice{w.T, strings.TrimSpace(text)}, nil
}

var headline = regexp.MustCompile(`<h1>cluster <span class="state (\w+)">`)

// console is status for the page "Cluster".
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
		page, err = text(w.browser.PostForm(address+"/login", //nolint:bodyclose // text does
			url.Values{"access-key": {keys.AccessKey}, "secret-key": {keys.SecretKey}, "next": {clusterPage}}))
	}
	if err != nil {
		return err
	}
	page = strings.ToLower(html.UnescapeString(page))
	if m := headline.FindStringSubmatch(page); m == nil || m[1] != inConsole[want] ||
		!strings.Contains(page, strings.ToLower(says)) {
		_, main, _ := strings.Cut(page, "<main")
		return fmt.Errorf("want %s with %q, got:\n%.2000s", inConsole[want], says, main)
	}
	return nil
}

const clusterPage = "/admin"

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

// Command returns the whole printed command that contains some words.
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

// Says ends the test unless the advice contains some words. The test then does what they say.
func (a Advice) Says(words string) {
	a.t.Helper()
	if !strings.Contains(a.Text, words) {
		a.t.Fatalf("the advice does not say %q: %s", words, a.Text)
	}
}
