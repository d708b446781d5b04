//go:build linux

package e2e

import (
	"bytes"
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/testhttp"
)

// remote is what an S3 client knows of a server: its address, and the keys of one user. If the test
// has started the server with package rig, the field store also controls it.
type remote struct {
	endpoint, access, secret string
	console                  string     // the URL of the web console, if there is one
	store                    *rig.Store // nil for other servers, such as those of other vendors
}

// remoteOf returns the remote of the first user of a running store.
func remoteOf(store *rig.Store) *remote {
	return &remote{endpoint: store.Endpoint, access: store.Keys.AccessKey, secret: store.Keys.SecretKey,
		console: store.Console, store: store}
}

// customer creates an ordinary account, which is not a system account. It returns a copy of s with
// the keys of that account.
func (s *remote) customer(t *testing.T, email string) *remote {
	t.Helper()
	own := *s
	own.store = s.store.For(t)
	user := own.store.CreateUser(email)
	own.access = user.AccessKey
	own.secret = user.SecretKey
	return &own
}

func (s *remote) keys() harness.Keys { return harness.Keys{AccessKey: s.access, SecretKey: s.secret} }

// tool runs a program from /usr/bin, such as an S3 client, with the keys of s, and returns its
// output. It fails the test if the program fails.
func (s *remote) tool(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := s.try(t, name, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

// try runs a client from Debian's packages with the keys of s, and returns its standard output. If
// the client fails, the output also has its standard error.
func (s *remote) try(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var out, errOut bytes.Buffer
	cmd := exec.CommandContext(ctx, filepath.Join("/usr/bin", name), args...)
	// Use a clean environment, without the proxies, CA bundles and profiles of this machine.
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LANG=C.UTF-8", "HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir(),
		"AWS_ACCESS_KEY_ID=" + s.access, "AWS_SECRET_ACCESS_KEY=" + s.secret,
		"AWS_DEFAULT_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "AWS_PAGER="}
	cmd.Stdout = &out
	cmd.Stderr = &errOut
	if err := cmd.Run(); err != nil {
		return out.String() + errOut.String(), err
	}
	return out.String(), nil
}

// host returns the host and port of the endpoint.
func (s *remote) host(t *testing.T) string {
	t.Helper()
	h, ok := strings.CutPrefix(s.endpoint, "http://")
	if !ok {
		t.Fatalf("endpoint %q", s.endpoint)
	}
	return h
}

// httpStatus sends an anonymous GET, and returns the status of the reply.
func httpStatus(t *testing.T, url string) int {
	t.Helper()
	resp, err := testhttp.Client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}
