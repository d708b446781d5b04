package rates

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/internal/cluster"
	"ostor/internal/observe/live"
)

// sampleOf returns the sample of a process on a host with the name "node", taken at the given Unix
// time. It has the processor time that the process has used, and its memory in bytes.
func sampleOf(t *testing.T, host cluster.HostID, second int64, cpuSeconds, memory int) live.Host {
	t.Helper()
	text := fmt.Sprintf("# TYPE %[1]s counter\n%[1]s %[2]d\n# TYPE %[3]s gauge\n%[3]s %[4]d\n", cpuMetric, cpuSeconds,
		memoryMetric, memory)
	p := expfmt.NewTextParser(model.UTF8Validation)
	families, err := p.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return live.Host{Host: host, Name: "node", At: time.Unix(second, 0), Families: families}
}

// TestProcessesOfOneHost checks that the loads of two processes without an agent are added up,
// although their metrics have equal labels.
func TestProcessesOfOneHost(t *testing.T) {
	t.Parallel()
	// In 4 s, one process uses 2 s of processor time and the other 1 s. The numbers of each sample
	// are the host, the time, the processor time and the memory.
	got := Between([]live.Host{sampleOf(t, 1, 10, 900, 1), sampleOf(t, 1, 10, 5, 1)},
		[]live.Host{sampleOf(t, 1, 14, 902, 300), sampleOf(t, 1, 14, 6, 40)})
	if len(got.Hosts) != 1 || got.Hosts[0].CPU != 0.75 || got.Hosts[0].Memory != 340 {
		t.Errorf("got %+v, want one host with 0.75 processors and 340 bytes", got.Hosts)
	}
}

// TestHostsWithOneName checks that two hosts with the same name stay apart. The second host is
// missing in the first sample, so the processor time that it has used since its start must not
// count.
func TestHostsWithOneName(t *testing.T) {
	t.Parallel()
	// In 2 s, the first host uses 1 s of processor time. The numbers of a sample are the host, the
	// time in seconds, the processor time and the memory.
	got := Between([]live.Host{sampleOf(t, 1, 10, 100, 1)},
		[]live.Host{sampleOf(t, 1, 12, 101, 10), sampleOf(t, 2, 12, 5000, 20)})
	if len(got.Hosts) != 2 || got.Hosts[1].HostID != 2 || got.Total.CPU != 0.5 || got.Total.Memory != 30 {
		t.Errorf("got the hosts %+v, and the total %+v", got.Hosts, got.Total)
	}
}
