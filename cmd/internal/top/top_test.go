package top

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/text/escape"
)

// hostMetrics parses metrics in the text format of Prometheus, and returns them as a sample of a
// host. The argument "second" is the Unix time of the sample.
func hostMetrics(t *testing.T, host cluster.HostID, second int64, text string) daemon.HostMetrics {
	t.Helper()
	p := expfmt.NewTextParser(model.UTF8Validation)
	families, err := p.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return daemon.HostMetrics{Host: host, Name: "host" + string(rune('0'+host)), At: time.Unix(second, 0),
		Families: families}
}

const topBefore = `# TYPE ostor_s3gw_req_total counter
ostor_s3gw_req_total{class="2xx",operation="GetObject",service="8000000000000100"} 100
# TYPE ostor_s3gw_bucket_req_total counter
ostor_s3gw_bucket_req_total{bucket="busy",kind="get",service="8000000000000100"} 100
ostor_s3gw_bucket_req_total{bucket="quiet",kind="get",service="8000000000000100"} 0
# TYPE ostor_s3gw_req_latency_ms histogram
ostor_s3gw_req_latency_ms_bucket{operation="GetObject",service="8000000000000100",le="10"} 100
ostor_s3gw_req_latency_ms_bucket{operation="GetObject",service="8000000000000100",le="100"} 100
ostor_s3gw_req_latency_ms_bucket{operation="GetObject",service="8000000000000100",le="+Inf"} 100
ostor_s3gw_req_latency_ms_sum{operation="GetObject",service="8000000000000100"} 500
ostor_s3gw_req_latency_ms_count{operation="GetObject",service="8000000000000100"} 100
`

const topAfter = `# TYPE ostor_s3gw_req_total counter
ostor_s3gw_req_total{class="2xx",operation="GetObject",service="8000000000000100"} 120
# TYPE ostor_s3gw_bucket_req_total counter
ostor_s3gw_bucket_req_total{bucket="busy",kind="get",service="8000000000000100"} 116
ostor_s3gw_bucket_req_total{bucket="quiet",kind="get",service="8000000000000100"} 4
# TYPE ostor_s3gw_req_latency_ms histogram
ostor_s3gw_req_latency_ms_bucket{operation="GetObject",service="8000000000000100",le="10"} 110
ostor_s3gw_req_latency_ms_bucket{operation="GetObject",service="8000000000000100",le="100"} 120
ostor_s3gw_req_latency_ms_bucket{operation="GetObject",service="8000000000000100",le="+Inf"} 120
ostor_s3gw_req_latency_ms_sum{operation="GetObject",service="8000000000000100"} 900
ostor_s3gw_req_latency_ms_count{operation="GetObject",service="8000000000000100"} 120
`

// TestTopRates checks the rates between two samples of two hosts. The gateway of the second host
// has restarted between the samples, and a third host does not answer.
func TestTopRates(t *testing.T) {
	t.Parallel()
	restarted := `# TYPE ostor_s3gw_out_bytes_total counter
ostor_s3gw_out_bytes_total{service="8000000000000200"} `
	c := ratesBetween(
		// The samples are two seconds apart. The restart has reset the counter from 5000, so all
		// 400 bytes are new.
		[]daemon.HostMetrics{hostMetrics(t, 1, 10, topBefore), hostMetrics(t, 2, 10, restarted+"5000\n")},
		[]daemon.HostMetrics{hostMetrics(t, 1, 12, topAfter), hostMetrics(t, 2, 12, restarted+"400\n"),
			{Host: 3, Name: "host3", Err: context.DeadlineExceeded}})
	// In the two seconds, the first gateway has answered 20 requests in 400 ms altogether. Half of
	// the requests took between 10 and 100 ms, so the 95th percentile is estimated at 91 ms.
	if c.Total.Requests != 10 || c.Total.Out != 200 || c.Total.Latency != 20 || c.Total.Slow != 91 {
		t.Errorf("the total is %+v, want 10 requests/s, 200 B/s, 20 ms and 91 ms", c.Total)
	}
	if len(c.Services) != 2 || c.Services[0].Host != "host1" || c.Services[0].Type != "S3GW" {
		t.Errorf("services: %+v", c.Services)
	}
	if len(c.Buckets) != 2 || c.Buckets[0].Name != "busy" || c.Buckets[0].Requests != 8 || c.Buckets[1].Requests != 2 {
		t.Errorf("buckets: %+v", c.Buckets)
	}
	if len(c.Silent) != 1 || !strings.HasPrefix(c.Silent[0], "host3: ") {
		t.Errorf("silent: %q", c.Silent)
	}
}

// TestTopScreen checks that keys change the table, that the output fits the screen, and that a
// host's name cannot send escape sequences to the terminal.
func TestTopScreen(t *testing.T) {
	t.Parallel()
	polls := 0
	poll := func(ctx context.Context) ([]daemon.HostMetrics, error) {
		polls++
		// Block after the second sample. A third could arrive before the key, and empty the tables.
		if polls > 2 {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		if polls == 1 {
			return []daemon.HostMetrics{hostMetrics(t, 1, 10, topBefore)}, nil
		}
		after := hostMetrics(t, 1, 12, topAfter)
		after.Name = "evil\x1b]0;"
		return []daemon.HostMetrics{after}, nil
	}
	v := &view{dir: "/mnt/ostor", every: time.Millisecond, table: 's', sort: "requests"}
	keys := make(chan byte, 1)
	out := &bytes.Buffer{}
	ended := make(chan error, 1)
	// view.run asks for the terminal's size before each drawing. Use that call to press q as soon
	// as the view has a load to show.
	size := func() (int, int) {
		if v.load != nil {
			select {
			case keys <- 'q': // The view draws the load before it reads the key that quits.
			default:
			}
		}
		return 60, 8
	}
	go func() { ended <- v.run(t.Context(), out, poll, keys, size) }()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if s := out.String(); !strings.HasSuffix(s, leaveScreen) || strings.Contains(s, "evil\x1b") {
		t.Errorf("wrote %q", s)
	}
	// Press an arrow key, then b for buckets, and o to sort by output.
	for _, key := range "\x1b[Abo" {
		if !v.press(byte(key)) {
			t.Errorf("key %q ends top", key)
		}
	}
	screen := v.draw(60, 8, time.Unix(0, 0))
	lines := strings.Split(screen, "\r\n")
	if len(lines) != 8 || !strings.Contains(screen, "busy") || !strings.Contains(screen, "*OUT/S") {
		t.Errorf("buckets by their output, in %d lines: %q", len(lines), screen)
	}
	if v.press('q') {
		t.Error("q does not end top")
	}
}

// TestForeignText checks that a name with control characters is escaped, and cannot forge another
// line.
func TestForeignText(t *testing.T) {
	t.Parallel()
	const evil = "a\x1b[31m\nforged\u009b\u202e"
	line := clip(evil, 80)
	if !strings.Contains(line, escape.Line(evil)) || strings.ContainsAny(line, "\x1b\n") {
		t.Errorf("printed %q", line)
	}
}

// TestNames checks that accounts and users are shown by name, and that the output for scripts keeps
// the released columns where they are.
func TestNames(t *testing.T) {
	t.Parallel()
	const account, user = "00000000000000aa", "00000000000000bb"
	c := ratesBetween([]daemon.HostMetrics{hostMetrics(t, 1, 10, "")}, []daemon.HostMetrics{hostMetrics(t, 1, 11,
		`# TYPE ostor_s3gw_user_req_total counter
ostor_s3gw_user_req_total{user="`+account+`"} 30
# TYPE ostor_s3gw_sender_req_total counter
ostor_s3gw_sender_req_total{sender="`+account+`"} 10
ostor_s3gw_sender_req_total{sender="`+user+`"} 20
`)})
	c.addNames(t.Context(), func(context.Context, ...string) admin.Names {
		return admin.Names{account: {Account: "a@example.com"}, user: {Account: "a@example.com", User: "web"}}
	})
	// The expected tables have a single space in place of each run of white space. The output for
	// scripts has the table of senders first, and the other output has it last.
	const senders = " SENT BY *REQ/S IN/S OUT/S a@example.com/web 20 0 0 a@example.com 10 0 0"
	for forScripts, want := range map[bool]string{
		true:  "USER *REQ/S IN/S OUT/S ACCOUNT " + account + " 30 0 0 a@example.com",
		false: "ACCOUNT *REQ/S IN/S OUT/S a@example.com 30 0 0" + senders,
	} {
		var out strings.Builder
		if err := c.WriteTables(&out, "requests", forScripts); err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("want %q at the end of\n%s", want, &out)
		}
		// Blank lines separate the tables, and the summary comes before the first one.
		first := strings.Split(out.String(), "\n\n")[1]
		if forScripts && " "+strings.Join(strings.Fields(first), " ") != senders {
			t.Errorf("want %q as the first table of\n%s", senders, &out)
		}
	}
}
