//go:build linux

package e2e

import (
	"bytes"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/transcript"
)

// TestCertificates makes certificates with the commands of docs/reference/cluster.md, and runs
// the services of a volume on TCP with them. Without certificates they must refuse to start there.
func TestCertificates(t *testing.T) {
	p := newProcs(t)
	dir, local, certs := filepath.Join(t.TempDir(), "s3"), t.TempDir(), t.TempDir()
	steps := slices.Concat(transcript.Read(t, "reference/cluster.md", "Certificates")...)
	if len(steps) != 4 {
		t.Fatalf("the manual has %d commands for certificates, want 4", len(steps))
	}
	for _, step := range steps {
		sh := exec.Command("sh", "-c", strings.ReplaceAll(step.Command, "10.0.0.1", "127.0.0.1"))
		sh.Dir = certs
		harness.Run(t, sh)
	}

	common := []string{dir, "--local-dir", local, "--run-dir", filepath.Join(local, "run"), "--profile", "fast"}
	harness.VolumeIn(t, p.run("ostor", append([]string{"init", "--json"}, common[:5]...)...))
	var errOut bytes.Buffer
	open := exec.Command(filepath.Join(p.bin, "ostor-ns"), append(common, "--service", "0800000000000000", "--rpc",
		"127.0.0.1:0")...)
	open.Stderr = &errOut
	if err := open.Run(); err == nil || !strings.Contains(errOut.String(), "--tls-cert") {
		t.Errorf("a name server on TCP without certificates: %v\n%s", err, errOut.String())
	}

	secure := []string{"--tls-cert", filepath.Join(certs, "c.pem"), "--tls-key", filepath.Join(certs, "k.pem"),
		"--tls-ca", filepath.Join(certs, "ca.pem")}
	company := []string{"--tls-cert", filepath.Join(certs, "company.pem"), "--tls-key",
		filepath.Join(certs, "company.key"), "--tls-ca", filepath.Join(certs, "ca.pem")}
	p.service("ostor-os", slices.Concat(common, company, []string{"--service", "1000000000000000", "--rpc",
		"127.0.0.1:0"})...)
	common = append(common, secure...)
	p.service("ostor-ns", append(common, "--service", "0800000000000000", "--rpc", "127.0.0.1:0")...)
	p.run("ostor-s3-admin", append([]string{"create-user", "-e", "e2e@example.com", "--mount", dir}, secure...)...)
	gw := p.service("ostor-s3gw", append(common, "--listen", "127.0.0.1:0")...)
	if status := httpStatus(t, gw+"/none"); status != http.StatusNotFound { // this needs the name server
		t.Errorf("the gateway answers %d", status)
	}
}
