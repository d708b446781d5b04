//go:build linux

package guide

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
)

// newPlainServers returns hosts that have no shared file system, for a recipe that makes one.
func newPlainServers(t *testing.T, hostCount int) *site {
	t.Helper()
	s := (&site{t: t, bare: true, copies: true}).start(hostCount)
	for _, h := range s.hosts {
		s.must(os.Mkdir(s.path("srv", h.number), 0o755)) //nolint:gosec // as /srv
		h.run(fmt.Sprintf(ownFiles, s.path("srv", h.number)) + " <<'END'\n" + systemUnits + "END")
		h.run("hostname " + h.name())
	}
	return s
}

// ownFiles gives a host the files that belong to it and not to this machine.
const ownFiles = `
mount -t tmpfs none /etc/systemd/system
mount --bind %s /srv
touch /run/fstab && mount --bind /run/fstab /etc/fstab
cat >/run/system-units`

// systemUnits starts and stops the daemons of Debian's packages as their units say, with the
// changes in /etc/systemd/system. The systemctl of the tests calls it.
const systemUnits = `set -e
action=$1 name=${2%.service}
case $name in
haproxy) exec haproxy -D -f /etc/haproxy/haproxy.cfg ;;
glusterd) exec glusterd -p /run/glusterd.pid >/run/glusterd.log 2>&1 </dev/null ;;
mnt-cluster.mount) exec mount /mnt/cluster ;;
esac
settings() {
	cat /lib/systemd/system/$name.service /etc/systemd/system/$name.service.d/*.conf 2>/dev/null | sed -n "s/^$1=//p"
}
log=/run/$name
if [ $action = stop ]; then
	pid=$(cat $log.pid)
	kill $pid
	while readlink /proc/$pid/exe >/dev/null; do sleep 0.1; done
	exit 0
fi
while read -r line; do [ -z "$line" ] || $line; done <<<"$(settings ExecStartPre)"
$(settings ExecStart | tail -n 1) >$log.log 2>&1 </dev/null &
echo $! >$log.pid
`

// signal sends a signal to the daemons of a host, and to their children. Daemons are children of
// the process that keeps the host's namespaces.
func (h *host) signal(signal syscall.Signal) {
	pids := harness.Children(h.pid)
	for i := 0; i < len(pids); i++ {
		pids = append(pids, harness.Children(pids[i])...)
	}
	for _, pid := range pids {
		_ = syscall.Kill(pid, signal) // it may have ended by itself
	}
}
