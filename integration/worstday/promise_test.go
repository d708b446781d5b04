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

// fault is a row of a table in docs/reference/status.md, with the functions that cause the fault
// and repair it.
type fault struct {
	promise.Row
	// prepare starts the store, which must be well afterwards. If prepare is nil, the store is
	// started with store.up.
	prepare func(s *store)
	cause   func(s *store)
	// follow does what the advice of the status says. It runs printed commands with
	// store.runAdvice.
	follow func(s *store, a promise.Advice)
}

// TestPromise causes each fault on its own store. `ostor status`, the console and an alert must
// report the fault in time, and following the printed advice must make the store well again.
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

			// After a fault that ostor has repaired by itself, the alert only informs, and keeps
			// firing. Any other alert must stop.
			if f.State == promise.Well {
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

// watch returns a promise.Watch that observes the store through its status, console and metrics.
func (s *store) watch() *promise.Watch {
	return &promise.Watch{T: s.T, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, //nolint:gosec // the test has made the certificate
		Status: func() (string, int) {
			out, err := s.Shell(`ostor status "$OSTOR_MOUNT"`).CombinedOutput()
			return string(out), harness.ExitCode(err)
		},
		JSON: func() string {
			// Ignore the exit code, which is the same as that of Status.
			out, _ := s.Shell(`ostor status "$OSTOR_MOUNT" --json`).Output()
			return string(out)
		},
		Console: func() (string, harness.Keys) {
			return consoleAddress.FindStringSubmatch(s.Server.Printed())[1], s.Keys
		},
		Targets: map[string]func() (string, error){
			"store": func() (string, error) { return harness.Metrics(s.Path("metrics")) }}}
}

// runAdvice runs the command from the advice that contains words. It unsets OSTOR_MOUNT, so the
// command must name the store itself.
func (s *store) runAdvice(a promise.Advice, words string, wantCode int) string {
	s.Helper()
	return s.run("unset OSTOR_MOUNT; "+a.Command(words), wantCode)
}

// TestBusyStoreStaysWell checks that `ostor status` reports no problem while a client writes. The
// store is in ./ostor-data, which read-only commands find without an argument.
func TestBusyStoreStaysWell(t *testing.T) {
	t.Parallel()
	s := newStore(t, nil)
	s.Dir = s.Path("ostor-data")
	s.upAs("unset OSTOR_MOUNT; exec ostor serve")

	// Write objects while a shell asks for the status again and again. The shell stops at the first
	// command that fails.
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
