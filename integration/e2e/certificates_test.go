//go:build linux

package e2e

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/transcript"
)

// TestCertificates makes certificates with the commands of docs/reference/cluster.md, and uses them
// to run the services of a volume on TCP. Without certificates, a service must refuse to listen on
// TCP.
func TestCertificates(t *testing.T) {
	store := programs(t).NewStore(t, "OSTOR_PROFILE=safe")
	certs := t.TempDir()
	steps := slices.Concat(transcript.Read(t, "reference/cluster.md", "Certificates")...)
	if len(steps) != 4 {
		t.Fatalf("the manual has %d commands for certificates, want 4", len(steps))
	}
	for _, step := range steps {
		sh := exec.Command("sh", "-c", strings.ReplaceAll(step.Command, "10.0.0.1", "127.0.0.1"))
		sh.Dir = certs
		harness.Run(t, sh)
	}

	// Without certificates, a name server must not start on a TCP address.
	store.Init()
	names := []string{store.Dir, "--service", store.Volume.NameServers[0], "--rpc", "127.0.0.1:0"}
	objects := []string{store.Dir, "--service", store.Volume.ObjectServers[0], "--rpc", "127.0.0.1:0"}
	out, err := store.Command("ostor-ns", names...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "--tls-cert") {
		t.Errorf("a name server on TCP without certificates: got %v, want advice about --tls-cert\n%s", err, out)
	}

	// The manual's commands have made two certificates: one directly, and one as a company's CA
	// would issue it. The services must start with either of them.
	secure := []string{"--tls-cert", filepath.Join(certs, "c.pem"), "--tls-key", filepath.Join(certs, "k.pem"),
		"--tls-ca", filepath.Join(certs, "ca.pem")}
	company := []string{"--tls-cert", filepath.Join(certs, "company.pem"), "--tls-key",
		filepath.Join(certs, "company.key"), "--tls-ca", filepath.Join(certs, "ca.pem")}
	stopAtEnd(t, store.Start("ostor-os", slices.Concat(objects, company)...))
	stopAtEnd(t, store.Start("ostor-ns", slices.Concat(names, secure)...))
	store.Keys = store.CreateUser("e2e@example.com", secure...).Keys
	startGateway(t, store, secure...)
	// The gateway can only know that the bucket is missing if it reaches the name server.
	store.Want(http.StatusNotFound, harness.Request{Method: "GET", URL: "/none"})
}
