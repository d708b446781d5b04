package harness

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

const timeout = time.Minute

func shell(script string) *exec.Cmd { return exec.Command("sh", "-c", script) }

// Ready matches only whole lines, even if a line is printed in two pieces. After a timeout, the
// error of WaitLine shows what the process has printed.
func TestReady(t *testing.T) {
	t.Parallel()
	p := Start(t, shell(`echo starting; printf 'ready 1'; echo 23; exec sleep 600`), syscall.SIGTERM)
	if got := p.Ready(t, `ready (\d+)`, timeout)[1]; got != "123" {
		t.Errorf("got %q, want the whole line", got)
	}
	if _, err := p.WaitLine("never", time.Millisecond); err == nil || !strings.Contains(err.Error(), "starting") {
		t.Errorf("a line that never comes: %v", err)
	}
}

// A process that has exited keeps its exit code and its output. A wait for a line that it has not
// printed fails at once, with the log in the error.
func TestEarlyEnd(t *testing.T) {
	t.Parallel()
	p := Start(t, shell(`echo last; echo the reason >&2; exit 3`), syscall.SIGTERM)
	if code := ExitCode(p.Wait()); code != 3 || p.Running() {
		t.Errorf("exit code %d, running %t", code, p.Running())
	}
	p.Ready(t, "last", timeout)
	if _, err := p.WaitLine("ready", time.Hour); err == nil || !strings.Contains(err.Error(), "the reason") {
		t.Errorf("the error lacks the log: %v", err)
	}
	if _, err := Launch(exec.Command("/no/such/program")); err == nil {
		t.Error("a program that does not exist starts")
	}
}

// The collected output is complete when Wait returns, even if a child writes its last part after
// the process has exited.
func TestLateOutput(t *testing.T) {
	t.Parallel()
	p := Start(t, shell(`echo first; (sleep 0.1; echo last) 2>/dev/null &`), syscall.SIGTERM)
	if err := p.Wait(); err != nil || p.Printed() != "first\nlast\n" {
		t.Errorf("got %q, %v", p.Printed(), err)
	}
}

// Stop kills a process that ignores the signal, and returns ErrStuck.
func TestStuckProcess(t *testing.T) {
	t.Parallel()
	p := Start(t, shell(`trap '' TERM; echo ready; exec sleep 600`), syscall.SIGTERM)
	p.Ready(t, AnyLine, timeout)
	if err := p.Stop(syscall.SIGTERM, time.Millisecond); !errors.Is(err, ErrStuck) || p.Running() {
		t.Errorf("got %v, running %t", err, p.Running())
	}
}

// Stop signals the whole process group. The child here inherits the outputs, so the Process ends
// only if the signal reaches the child too.
func TestProcessGroup(t *testing.T) {
	t.Parallel()
	cmd := shell(`sh -c 'echo ready; exec sleep 600' & wait`)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p := Start(t, cmd, syscall.SIGKILL)
	p.Ready(t, AnyLine, timeout)
	if err := p.Stop(syscall.SIGTERM, timeout); errors.Is(err, ErrStuck) {
		t.Error(err)
	}
}

// Output returns the standard output of a failed command, and has the standard error in its error.
func TestOutput(t *testing.T) {
	t.Parallel()
	// tr makes the standard error differ from the command line, which the error contains too.
	out, err := Output(shell(`echo one; echo two | tr a-z A-Z >&2; exit 2`))
	if out != "one\n" || ExitCode(err) != 2 || !strings.Contains(err.Error(), "TWO") {
		t.Errorf("got %q, %v", out, err)
	}
}

// Retry stops after a success, or after a final error. Once the timeout has passed, it makes one
// more try. It returns the result of its last try.
func TestRetry(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		timeout time.Duration
		results []error // what each try returns; Retry must make exactly these tries
	}{
		"success":       {timeout, []error{io.EOF, io.EOF, nil}},
		"a final error": {timeout, []error{io.EOF, Final(io.ErrClosedPipe)}},
		"no time":       {-1, []error{io.EOF}},
		"a slow try":    {time.Nanosecond, []error{io.EOF, nil}},
		"in vain":       {time.Nanosecond, []error{io.EOF, io.ErrClosedPipe}},
	} {
		calls := 0
		err := Within(tc.timeout).Every(time.Millisecond).Retry(t.Context(), func() error {
			calls++
			return tc.results[calls-1]
		})
		if calls != len(tc.results) || !errors.Is(err, tc.results[calls-1]) {
			t.Errorf("%s: %v after %d calls", name, err, calls)
		}
	}
}

func TestFreePortsDiffer(t *testing.T) {
	t.Parallel()
	first := FreePort(t)
	second := FreePort(t)
	if first == second {
		t.Errorf("got port %d twice", first)
	}
}

func TestParseUser(t *testing.T) {
	t.Parallel()
	want := Keys{AccessKey: "key", SecretKey: "secret"}
	for _, output := range []string{
		"KeyPair[0]:S3AccessKeyId:key\nKeyPair[0]:S3SecretAccessKey:secret\n",
		`{"UserId": "1", "AWSAccessKeys": [{"AWSAccessKeyId": "key", "AWSSecretAccessKey": "secret"}]}`,
	} {
		if got := UserIn(t, output).Keys; got != want {
			t.Errorf("%s: got %+v", output, got)
		}
	}
	if u, err := ParseUser("{}"); err == nil {
		t.Errorf("a user without keys: %+v", u)
	}
}

// Send keeps the Host header and the escaping of the path, signs only if the request has keys, and
// returns any status without an error.
func TestRequest(t *testing.T) {
	t.Parallel()
	// The server answers with the host, the path, and whether the access key "key" has signed.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusTeapot)
		fmt.Fprint(w, r.Host, " ", r.RequestURI, " ", strings.Contains(r.Header.Get("Authorization"), "=key/"))
	}))
	defer server.Close()
	for want, keys := range map[string]Keys{
		"box /a%2Fb true":  {AccessKey: "key", SecretKey: "s"},
		"box /a%2Fb false": {},
	} {
		q := Request{Method: "GET", URL: server.URL + "/a%2Fb", Header: []string{"Host: box"}, Keys: keys}
		got, err := q.Send(t.Context(), server.Client().Transport)
		if err != nil || got.Status != http.StatusTeapot || got.Body != want {
			t.Errorf("got %+v, %v, want %q", got, err, want)
		}
	}
}
