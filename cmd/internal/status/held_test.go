package status

import (
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/daemon"
)

// TestHeldIn adds up the held requests of three gateways. The mount of gateway b has stalled, so
// its 7 running requests count for the file system, and so does one held request of gateway c,
// whose label names no service.
func TestHeldIn(t *testing.T) {
	t.Parallel()
	host := func(samples string) daemon.HostMetrics {
		var text string
		for _, name := range HeldMetrics {
			text += "# TYPE " + name + " gauge\n"
		}
		p := expfmt.NewTextParser(model.UTF8Validation)
		families, err := p.TextToMetricFamilies(strings.NewReader(text + samples))
		if err != nil {
			t.Fatal(err)
		}
		return daemon.HostMetrics{Families: families}
	}
	got := HeldIn([]daemon.HostMetrics{{}, host(`ostor_s3gw_outlook{service="a",state="stalled"} 0
ostor_s3gw_outlook{service="a",state="connected"} 1
ostor_s3gw_outlook{service="b",state="stalled"} 1
ostor_s3gw_in_flight{service="a"} 100
ostor_s3gw_in_flight{service="b"} 7
ostor_s3gw_held_requests{service="a",waits_for="0800000000000001"} 10
ostor_s3gw_held_requests{service="b",waits_for="0800000000000001"} 5
`), host(`ostor_s3gw_held_requests{service="c",waits_for="0800000000000001"} 2
ostor_s3gw_held_requests{service="c",waits_for="1000000000000000"} 1
ostor_s3gw_held_requests{service="c",waits_for="0000000000000000"} 1
`)})
	if want := "12 for NS 0800000000000001, 8 for the file system, 1 for OS 1000000000000000"; got.String() != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
