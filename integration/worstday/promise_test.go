//go:build linux

package worstday

import (
	"crypto/tls"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/promise"
)

// fault is a row of a table in docs/reference/status.md, with the way to cause it and to end it.
type fault struct {
	promise.Row
	// prepare starts the store, which must be healthy afterwards. If it is nil, store.up does that.
	prepare func(s *store)
	cause   func(s *store)
	// follow does what the advice says. It runs printed commands with store.obey.
	follow func(s *store, a promise.Advice)
}

// TestPromise causes each fault on a store of its own. ostor status, the console and an alert must
// report the fault in time, and the printed advice must make the store healthy again.
func TestPromise(t *testing.T) {
	t.Parallel()
	page := readPage(t)
	for _, f := range slices.Concat(storeFaults, fileFaults, vaultFaults, backupFaults) {
		t.Run(f.Fault, func(t *testing.T) {
			t.Parallel()
			s := newStore(t, page)
			if _, err := exec.LookPath("promtool"); err != nil {
				t.Skip("needs promtool: contrib/install-e2e-deps.sh installs it")
			}
			if f.prepare == nil {
				s.up()
			} else {
				f.prepare(s)
			}
			w := s.watch()
			w.Well()
			f.cause(s)
			f.follow(s, w.Notice(f.Row))
			if f.State == promise.Well { // The alert of such a row only informs, and does not clear.
				w.Well()
			} else {
				w.Well(f.Alert)
			}
		})
	}
}

// TestManualFaults checks that the manual lists the faults of TestPromise.
func TestManualFaults(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string][]fault{
		"store-faults": slices.Concat(storeFaults, fileFaults, vaultFaults), "backup-faults": backupFaults,
	} {
		var rows []promise.Row
		for _, f := range faults {
			rows = append(rows, f.Row)
		}
		promise.Table(t, name, rows)
	}
}

var consoleAddress = regexp.MustCompile(`console +(http\S+)`)

func (s *store) watch() *promise.Watch {
	return &promise.Watch{T: s.T, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, //nolint:gosec // the test has made the certificate
		Status: func() (string, int) {
			out, err := s.Shell(`ostor status "$OSTOR_MOUNT"`).CombinedOutput()
			return string(out), harness.ExitCode(err)
		},
		JSON: func() string {
			out, _ := s.Shell(`ostor status "$OSTOR_MOUNT" --json`).Output() // Status checks the exit code.
			return string(out)
		},
		Console: func() (string, harness.Keys) {
			return consoleAddress.FindStringSubmatch(s.Server.Printed())[1], s.Keys
		},
		Targets: map[string]func() (string, error){
			"store": func() (string, error) { return harness.Metrics(s.Path("metrics")) }}}
}

// obey runs the command in the advice that contains some words. Its shell has no variable that
// names the store.
func (s *store) obey(a promise.Advice, words string, wantCode int) string {
	s.Helper()
	return s.run("unset OSTOR_MOUNT; "+a.Command(words), wantCode)
}

// TestBusyStoreStaysWell checks that the status stays healthy while a client works. The store is in
// ./ostor-data, where commands that change nothing find it without an argument.
func TestBusyStoreStaysWell(t *testing.T) {
	t.Parallel()
	s := newStore(t, nil)
	s.Dir = s.Path("ostor-data")
	s.upAs("unset OSTOR_MOUNT; exec ostor serve")
	asking := harness.Start(t, s.Shell(`unset OSTOR_MOUNT
		for i in $(seq 20); do ostor status >&2; done
		ostor ctl agent-status; ostor ctl get-settings`), syscall.SIGKILL)
	for asking.Running() {
		s.put("a", 10)
	}
	if err := asking.Wait(); err != nil {
		t.Errorf("%v:\n%s", err, asking.Log())
	}
}
