package daemon

import (
	"os"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/discovery/agent"
	"ostor/internal/observe/metrics"
	"ostor/internal/testkit/metricstest"
)

// TestCertificateEnd checks the end of the certificate for clients, and that a host without
// certificates has no such metric.
func TestCertificateEnd(t *testing.T) {
	t.Parallel()
	if got := metricstest.Values(t, metrics.Certificates{}); len(got) != 0 {
		t.Errorf("without certificates: %v", got)
	}
	before := float64(time.Now().Add(time.Hour).Unix())
	cert, key := newCA(t, t.TempDir()).issue(t, "s3") // for an hour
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
		if end < before || end > before+600 {
			t.Errorf("%s is for an hour and ends at %v, want about %v", name, end, before)
		}
	}
}

// TestCertificateWarning lets certificates of several lifetimes come near their end.
func TestCertificateWarning(t *testing.T) {
	t.Parallel()
	cert, _ := newCA(t, t.TempDir()).issue(t, "s3")
	values := metricstest.Values(t, metrics.Certificates{S3: cert})
	start := values["ostor_certificate_end_seconds"] - values[metrics.CertificateLifetime]
	if int64(start) != (time.Time{}).Unix() {
		t.Errorf("a certificate that is valid from the zero time starts at %v", start)
	}
	family := func(value float64) *dto.MetricFamily {
		return &dto.MetricFamily{Metric: []*dto.Metric{{Gauge: &dto.Gauge{Value: &value}}}}
	}
	for _, tc := range []struct {
		lifetime, left float64 // in days; earlier releases have no lifetime
		problems       int
	}{{6, 6, 0}, {6, 2.1, 0}, {6, 1.9, 1}, {6, -1, 1}, {90, 15, 0}, {90, 13, 1}, {3e6, 13, 1}, {0, 15, 0}, {0, 13, 1}} {
		m := HostMetrics{Families: map[string]*dto.MetricFamily{
			"ostor_certificate_end_seconds": family(float64(time.Now().Unix()) + tc.left*86400)}}
		if tc.lifetime > 0 {
			m.Families[metrics.CertificateLifetime] = family(tc.lifetime * 86400)
		}
		if got := answerOf(m, agent.Shell).Problems; len(got) != tc.problems {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}
