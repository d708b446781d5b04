//go:build linux

package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// This file sends odd requests to server processes, while the tenants work.

// oddCase is an attack with malformed or hostile requests. Each has a row in the table of odd
// requests.
type oddCase struct {
	name     string
	separate bool // the services are separate processes
	run      func(c config, s *server) (tally, error)
}

// cases has all attacks with odd requests: the tests of integration/s3 that can run against a
// server process, and three attacks of this package.
var cases = append(casesOfTests(
	"TestAttacks/V4_header", "TestAttacks/V4_header,_virtual_host", "TestAttacks/V4_presigned",
	"TestAttacks/V2_header", "TestAttacks/V2_query", "TestFormAttacks", "TestChunkAttacks", "TestAnnouncedLengths",
	"TestDocumentBombs", "TestHostileNames", "TestOthersUploads", "TestHeaderInjection", "TestNoSideDoors",
	"TestServiceBucketHasNoName", "TestVersionsHaveOneName", "TestHugeHeader", "TestEarlyEnd", "TestNothingSmuggled",
	"TestUnknownKeyLooksLikeBadSignature", "TestStrangersUseNoLimits", "TestManagementIsClosed", "TestSTSErrors"),
	oddCase{"garbage to a name server", true, sendGarbage}, oddCase{"guesses of the password", false, guessPasswords},
	oddCase{"planted links", false, plantLinks})

// casesOfTests returns a case for each named test of integration/s3.
func casesOfTests(tests ...string) (all []oddCase) {
	for _, name := range tests {
		all = append(all, oddCase{name: name, run: func(c config, s *server) (tally, error) {
			return runTest(s, c.tests, name)
		}})
	}
	return all
}

// tally counts attacks and their unexpected results.
type tally struct {
	sent       int
	unexpected []string
}

// These patterns sort the output of a test. logLine matches any line that the test has logged. Such
// a line reports a failure, unless one of the other two patterns shows that it is only a count.
var (
	sentRequests = regexp.MustCompile(`_test\.go:\d+: sent (\d+) requests`)
	otherLogs    = regexp.MustCompile(`_test\.go:\d+: \d+ (attacks|requests|bodies|documents)`)
	logLine      = regexp.MustCompile(`^ +\w+_test\.go:\d+: `)
)

// runTest runs the named test of integration/s3 against a server. program is the compiled test
// binary. The test's failures become the unexpected results of the tally.
func runTest(s *server, program, name string) (t tally, err error) {
	// Match each level of the test's name exactly.
	pattern := "^" + strings.Join(strings.Split(name, "/"), "$/^") + "$"
	cmd := lowPriorityCommand(program, "-test.v", "-test.run", pattern)
	cmd.Env = append(os.Environ(), "OSTOR_LONG=1", "OSTOR_SITE="+s.Home, "OSTOR_ENDPOINT=http://"+s.endpoint)
	out, err := cmd.CombinedOutput()
	// The test logs how many requests it has sent. Its other log lines are failures, except the
	// lines with other counts, which the pattern otherLogs matches.
	for line := range strings.Lines(string(out)) {
		if m := sentRequests.FindStringSubmatch(line); m != nil {
			t.sent, _ = strconv.Atoi(m[1]) // the pattern allows only digits
		} else if logLine.MatchString(line) && !otherLogs.MatchString(line) {
			t.unexpected = append(t.unexpected, strings.TrimSpace(line))
		}
	}

	// A test that fails with messages is a result, and not an error of this function.
	var exit *exec.ExitError
	if errors.As(err, &exit) && len(t.unexpected) > 0 {
		err = nil
	}
	if err == nil && t.sent == 0 {
		err = errors.New("it sent nothing")
	}
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, out)
	}
	return t, err
}

// startForTests runs a server with the options that the tests of integration/s3 need. The server
// logs every request, so that the later search for secret keys in its log can find a leak.
func (s *server) startForTests() {
	keys := s.Path("kms")
	must.Succeed(s.t, os.WriteFile(keys, []byte(conform.KMSKeys), 0o600))
	s.start("--log", "debug", "--access-log", "-", "--kms", keys, "--domain", "s3.example.com",
		"--website-domain", conform.WebsiteDomain)
}

// sendGarbage sends malformed bytes to the port of a name server: without TLS, without a
// certificate, with a certificate of another cluster, and with the right certificate. The server
// must answer with nothing, or with "malformed frame".
func sendGarbage(_ config, s *server) (t tally, err error) {
	// Make a second certificate, which stands for another cluster.
	other := filepath.Join(s.Home, "other")
	if err := errors.Join(os.Mkdir(other, 0o700), certificate(other)); err != nil {
		return t, err
	}
	ours, err := tls.LoadX509KeyPair(s.Path("c.pem"), s.Path("k.pem"))
	if err != nil {
		return t, err
	}
	theirs, err := tls.LoadX509KeyPair(other+"/c.pem", other+"/k.pem")
	if err != nil {
		return t, err
	}

	// "OR" are the bytes with which a message between ostor's processes begins.
	payloads := []string{"GET / HTTP/1.1\r\n\r\n", "OR", "OR\x01\x01",
		strings.Repeat("OR\x01\x01\xff\xff\xff\xff", 1000), strings.Repeat("\x00", 1<<20),
		strings.Repeat("\xff", 1<<20)}
	for name, security := range map[string]*tls.Config{
		"no TLS":            nil,
		"no certificate":    {InsecureSkipVerify: true},
		"wrong certificate": {InsecureSkipVerify: true, Certificates: []tls.Certificate{theirs}},
		"right certificate": {InsecureSkipVerify: true, Certificates: []tls.Certificate{ours}},
	} {
		for i, p := range payloads {
			for range 10 {
				t.sent++
				got := answerTo(s.nameServer(), security, p)
				if got != "" && !strings.Contains(got, "malformed frame") {
					t.unexpected = append(t.unexpected, fmt.Sprintf("%s, payload %d: got %.100q", name, i, got))
				}
			}
		}
	}
	return t, nil
}

// answerTo sends some bytes to a server, closes its own side of the connection, and returns the
// server's answer. It uses TLS unless security is nil. If it can't connect, it returns the text of
// the error.
func answerTo(address string, security *tls.Config, bytes string) string {
	nc, err := net.Dial("tcp", address)
	if err != nil {
		return err.Error()
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(timeout)) // a broken connection also fails in the calls below
	var c io.ReadWriter = nc
	if security != nil {
		c = tls.Client(nc, security)
	}
	_, _ = io.WriteString(c, bytes) // the server may close the connection at any time
	if security != nil {
		_ = c.(*tls.Conn).CloseWrite()
	} else {
		_ = nc.(*net.TCPConn).CloseWrite()
	}
	got, _ := io.ReadAll(c)
	return string(got)
}

// guessPasswords tries to join the configuration service of a cluster with wrong passwords.
func guessPasswords(_ config, s *server) (t tally, err error) {
	address := harness.FreeAddress(s.t)
	// ctl runs ostor-ctl with a text as its standard input. host names the directory below s.Home
	// that has the local files of the host.
	ctl := func(host, input string, args ...string) (string, error) {
		cmd := lowPriorityCommand(s.Programs.Path("ostor-ctl"), append(args, "--local-dir", s.Home+host, "--run-dir",
			s.Home+host+"/run")...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	// Start a configuration service with the password "correct horse".
	if out, err := ctl("/host", "correct horse\ncorrect horse\n", "create", "-r", s.Path("cfg"), "-n",
		address); err != nil {
		return t, fmt.Errorf("ostor-ctl create: %w: %s", err, out)
	}
	s.running = append(s.running, s.Start("ostor-cfgd", s.Path("cfg")))

	// A second host must be refused with each wrong password, and then accepted with the right one.
	join := []string{"join", "-n", address, "-a", "127.0.0.2:23532", "-r", s.Path("cfg2")}
	for _, guess := range []string{"", "ostor", "correct horse ", "CORRECT HORSE", "correct", "\x00", "' or ''='",
		strings.Repeat("x", 1<<16)} {
		for range 3 {
			t.sent++
			if out, err := ctl("/guest", guess+"\n", join...); err == nil {
				t.unexpected = append(t.unexpected, fmt.Sprintf("the password %.20q is accepted: %s", guess, out))
			}
		}
	}
	if out, err := ctl("/guest", "correct horse\n", join...); err != nil {
		return t, fmt.Errorf("the right password is refused: %w: %s", err, out)
	}
	return t, nil
}
