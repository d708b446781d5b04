package daemon

import (
	"os"
	"testing"
	"time"

	"ostor/internal/observe/metrics"
	"ostor/internal/testkit/metricstest"
)

// TestCertificateEnd checks the metric for the expiry of the S3 certificate, also for a file in
// which the key comes first. A host without certificates has no such metric.
func TestCertificateEnd(t *testing.T) {
	t.Parallel()
	if got := metricstest.Values(t, metrics.Certificates{}); len(got) != 0 {
		t.Errorf("without certificates: %v", got)
	}
	before := float64(time.Now().Add(time.Hour).Unix())
	cert, key := newCA(t, t.TempDir()).issue(t, "s3") // The certificate is valid for an hour.
	var both []byte
	for _, name := range []string{key, cert} {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, b...)
	}
	keyFirst := cert + ".after-key"
	if err := os.WriteFile(keyFirst, both, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{cert, keyFirst} {
		end := metricstest.Values(t, metrics.Certificates{S3: name})["ostor_certificate_end_seconds"]
		const slackSeconds = 600
		if end < before || end > before+slackSeconds {
			t.Errorf("%s is for an hour and ends at %v, want about %v", name, end, before)
		}
	}
}

// TestCertificateLifetime checks the lifetime metric of a certificate that has been valid since the
// year 1, which is longer than a time.Duration can hold.
func TestCertificateLifetime(t *testing.T) {
	t.Parallel()
	// The test's certificates have no NotBefore, so they are valid from the zero time.
	cert, _ := newCA(t, t.TempDir()).issue(t, "s3")
	values := metricstest.Values(t, metrics.Certificates{S3: cert})
	start := values["ostor_certificate_end_seconds"] - values[metrics.CertificateLifetime]
	if int64(start) != (time.Time{}).Unix() {
		t.Errorf("a certificate that is valid from the zero time starts at %v", start)
	}
}
