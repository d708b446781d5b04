package daemon

import (
	"os"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/discovery/agent"
	"ostor/fsbackend/redolog"
	"ostor/fsbackend/store"
)

// TestCertificateEnd checks the end of the certificate for clients, and that a host without
// certificates has no such metric.
func TestCertificateEnd(t *testing.T) {
	t.Parallel()
	if got := valuesOf(t, certificateCollector{&Config{}}); len(got) != 0 {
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
		end := valuesOf(t, certificateCollector{&Config{HTTPSCert: name}})["ostor_certificate_end_seconds"]
		if end < before || end > before+600 {
			t.Errorf("%s is for an hour and ends at %v, want about %v", name, end, before)
		}
	}
}

// TestCertificateWarning lets certificates of several lifetimes come near their end.
func TestCertificateWarning(t *testing.T) {
	t.Parallel()
	cert, _ := newCA(t, t.TempDir()).issue(t, "s3")
	values := valuesOf(t, certificateCollector{&Config{HTTPSCert: cert}})
	if start := values["ostor_certificate_end_seconds"] - values[lifetimeMetric]; int64(start) != (time.Time{}).Unix() {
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
			m.Families[lifetimeMetric] = family(tc.lifetime * 86400)
		}
		if got := answerOf(m, agent.Shell).Problems; len(got) != tc.problems {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}

// TestCommitLatency checks the histogram of commits: its buckets add up, and its last one has the
// commits without a limit.
func TestCommitLatency(t *testing.T) {
	t.Parallel()
	s := store.Stats{}
	s.Log.CommitTimes[0], s.Log.CommitTimes[3], s.Log.CommitTimes[redolog.CommitClasses-1] = 5, 2, 1
	s.Log.CommitTime = time.Second
	x := commitLatency(&s)
	var out dto.Metric
	if err := x.metric(nil).Write(&out); err != nil {
		t.Fatal(err)
	}
	h := out.GetHistogram()
	if h.GetSampleCount() != 8 || h.GetSampleSum() != 1e6 || len(h.Bucket) != redolog.CommitClasses-1 {
		t.Errorf("%d commits took %v µs, in %d buckets", h.GetSampleCount(), h.GetSampleSum(), len(h.Bucket))
	}
	for i, want := range map[int]uint64{0: 5, 2: 5, 3: 7, redolog.CommitClasses - 2: 7} {
		if b := h.Bucket[i]; b.GetCumulativeCount() != want || b.GetUpperBound() != float64(int(64)<<i) {
			t.Errorf("bucket %d has %d up to %v µs, want %d", i, b.GetCumulativeCount(), b.GetUpperBound(), want)
		}
	}
}
