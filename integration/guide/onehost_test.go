//go:build linux

package guide

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ostor/integration/internal/rig"
)

// separateProcesses starts a volume without an agent, as `ostor init --help` shows it.
const separateProcesses = `ostor init /mnt/cluster/ostor --ns 2 --os 2
ostor-os /mnt/cluster/ostor --service 1000000000000000 &
ostor-os /mnt/cluster/ostor --service 1000000000000001 &
ostor-ns /mnt/cluster/ostor --service 0800000000000000 &
ostor-ns /mnt/cluster/ostor --service 0800000000000001 &
ostor-s3-admin create-user -e user@example.com --mount /mnt/cluster/ostor
ostor-s3gw /mnt/cluster/ostor --listen 127.0.0.1:9000 &`

// TestOneHost runs those sections of the manual that need only one host.
func TestOneHost(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	h := s.Hosts[0]
	dir := s.home

	// Start one store with `ostor serve`, and another one as separate processes.
	serve(h, dir, "ostor serve DIR --listen 127.0.0.1:9001")
	s.do(commandsOf("ostor-s3-admin query-user-info -e admin@ostor.local --mount DIR")...)
	s.do(commandsOf(separateProcesses)...)
	s.do(steps(t, "reference/cluster.md", "Certificates")...)
	if out := h.Run("ostor-ctl agent-status /mnt/cluster/ostor"); strings.Count(out, " MANUAL ") != 4 {
		t.Errorf("want four services that were started by hand:\n%s", out)
	}
	s.do(steps(t, "reference/cluster.md", "Replace the cluster key")...)
	for _, st := range steps(t, "reference/configuration.md", "Settings of the cluster") {
		if out := s.do(st); strings.HasPrefix(st.Command, "ostor ctl get-settings") && out != documentedSettings(t) {
			t.Errorf("the manual has other settings:\n%s", documentedSettings(t))
		}
	}
	s.do(steps(t, "reference/cluster.md", "Balance name servers")...)
	h.Run("ostor init /mnt/cluster/ostor --add") // A new gateway must still use the first volume.
	serve(h, dir, "ostor-s3gw /mnt/cluster/ostor --listen 127.0.0.1:9003")

	// The remaining sections need a fresh host, on which an agent runs.
	s = newSite(t, 1)
	h = s.Hosts[0]
	s.home = dir // Reuse the certificates that the first site has made.
	h.Run("echo 'profile: fast' >/etc/ostor/ostor.yaml")
	s.do(steps(t, "reference/proxies.md", "The client address")...)
	s.do(steps(t, "reference/metrics.md", "The metrics endpoint")...)
	s.do(steps(t, "reference/cluster.md", "Without the configuration service")...)
	// The manual's commands start nine servers and a gateway.
	const services = 10
	h.AwaitActive(services)
	h.Run("ostor ns /mnt/cluster/ostor --dry-run --metrics off --service 0800000000000000")

	// The metrics endpoint must demand its token.
	h.Run(`ask() { curl -so /dev/null -w '%{http_code}\n' -H "Authorization: Bearer $1" http://10.0.0.1:9110/metrics; }
		[ $(ask wrong) = 401 ] && [ $(ask $(cat /etc/ostor/metrics-token)) = 200 ]`)
	s.do(steps(t, "reference/configuration.md", "Files")...)
	h.Run("ostor config | grep -E '^log +debug +/etc/ostor/conf.d/50-debug.yaml, line 1$'")
}

// settingRow matches a row in the manual's table of settings, and captures the name and the
// default.
var settingRow = regexp.MustCompile("(?m)^\\| `(\\w+\\.[\\w.]+)` \\| (\\d+) \\|")

// documentedSettings returns the table of the cluster's settings as get-settings prints it.
func documentedSettings(t *testing.T) (text string) {
	t.Helper()
	for _, m := range settingRow.FindAllStringSubmatch(readPage(t, "reference/configuration.md"), -1) {
		// The two groups of the match are the name of a setting and its default.
		text += " " + m[1] + "=" + m[2] + "\n"
	}
	return text
}

// serve starts a server command in the background, in the directory dir, and waits until it is
// ready.
func serve(h *rig.Host, dir, command string) {
	// The script waits up to five minutes for the line that says that the server is ready.
	// Otherwise it prints the log and fails.
	h.Run(fmt.Sprintf(`cd %s; log=$(mktemp -p .)
		bash -c '%s' >$log 2>&1 </dev/null &
		for i in {1..3000}; do grep -Eq '^(ready|ostor serves)' $log && exit; sleep 0.1; done
		cat $log; exit 1`, dir, command))
}
