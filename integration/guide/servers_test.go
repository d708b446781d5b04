//go:build linux

package guide

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// newPlainServers returns hosts that have no shared file system, for a recipe that makes one.
func newPlainServers(t *testing.T, hostCount int) *site {
	t.Helper()
	longtest.Only(t, "builds the programs, and starts several hosts")
	disks := t.TempDir() // Created before the hosts, this directory is removed after they have stopped.
	s := siteOn(t, nil, hostCount)
	s.copies = true
	for _, h := range s.Hosts {
		srv := filepath.Join(disks, h.Name)
		must.Succeed(t, os.Mkdir(srv, 0o755)) //nolint:gosec // as /srv
		// Give the host its own system files, and store the script that stands in for the units of
		// Debian's packages.
		h.Run(fmt.Sprintf(ownFiles, srv) + " <<'END'\n" + systemUnits + "END")
		h.Run("hostname " + h.Name)
	}
	return s
}

// ownFiles is a script that gives a host its own /etc/systemd/system, /srv and /etc/fstab, so that
// a recipe does not change those of this machine. It then stores its standard input as
// /run/system-units. Its format argument is the directory that becomes /srv.
const ownFiles = `
mount -t tmpfs none /etc/systemd/system
mount --bind %s /srv
touch /run/fstab && mount --bind /run/fstab /etc/fstab
cat >/run/system-units`

// systemUnits is a script that starts and stops the daemons of Debian's packages as their systemd
// units say, including the overrides in /etc/systemd/system. The tests' fake systemctl calls it.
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
