//go:build linux

package guide

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestHostWithoutNetwork takes the network of one host away, but not its mount: of host 2 with its
// link, and of host 1 behind a switch, so that the host still has a link. The clients of another
// host's gateway get no error, and the gateway of the host itself holds no request.
func TestHostWithoutNetwork(t *testing.T) {
	slow(t)
	t.Parallel()
	tr := newTrial(t, 3)
	for _, h := range tr.hosts { // with the default level, a start writes few lines, which name their writers
		log := strings.Split(strings.TrimSpace(h.run("grep time= /var/lib/ostor/ostor-agentd.service.log")), "\n")
		for _, line := range log {
			if !strings.Contains(line, " process=") {
				t.Errorf("a line does not say who wrote it: %s", line)
			}
		}
		processes, err := strconv.Atoi(strings.TrimSpace(h.run("pgrep -c 'ostor-(ns|os|s3gw|agentd)'")))
		if tr.must(err); len(log) > 5*processes {
			t.Errorf("%d processes wrote %d lines:\n%s", processes, len(log), strings.Join(log, "\n"))
		}
	}
	tr.awaitBalance()
	for i, cut := range []struct {
		host          *host
		name, off, on string
	}{
		{tr.hosts[1], "has no link", "ip link set h2 down", "ip link set h2 up"},
		{tr.hosts[0], "has a link, but reaches nobody", "ip link set h1 nomaster", "ip link set h1 master br0"},
	} {
		if i > 0 {
			time.Sleep(40 * time.Second) // until the host of the first cut counts as reachable, after 8N
		}
		tr.lose(cut.name, cut.host, func() {
			tr.must(tr.command(tr.bridge, cut.off))
			tr.checkCutOff(cut.host)
		})
		tr.awaitServices(tr.hosts[0], 11, "OS", "NS", "S3GW")
		if out := tr.hosts[0].run("ostor-ctl status || true"); !strings.Contains(out, "is cut off from the network") {
			t.Errorf("%s: the status does not say what is wrong:\n%s", cut.name, out)
		}
		tr.must(tr.command(tr.bridge, cut.on))
	}
	tr.must(tr.load.Check(t.Context(), 0, 1))
}
