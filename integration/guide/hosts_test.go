//go:build linux

package guide

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/transcript"
	"ostor/integration/programs"
	"ostor/internal/testkit/longtest"
)

// site is a number of hosts. Each has its own network and its own files in /var/lib/ostor, and all
// mount one cluster file system on /mnt/cluster. It is simulated or real (clusterfs_test.go).
type site struct {
	t      *testing.T
	root   string
	bin    string
	units  string // the directory contrib
	bridge int    // a process in the network that connects the hosts
	hosts  []*host
	copies bool     // the file system keeps copies of files, as attributes say
	bare   bool     // nothing is mounted: the test makes its own file system
	env    []string // variables of the commands on all hosts

	reader *transcript.Reader // types the commands of the manual
	home   string             // the directory in which the reader's shells begin

	released bool // the hosts began with the programs of a release
}

// host is a pair of namespaces, which a sleeping process keeps.
type host struct {
	site   *site
	number int // from 1
	pid    int
}

// password is the password of the cluster.
const password = "correct horse"

func newSite(t *testing.T, hostCount int) *site { return makeSite(t, hostCount, false) }

func makeSite(t *testing.T, hostCount int, copies bool) *site {
	t.Helper()
	return (&site{t: t, copies: copies}).start(hostCount)
}

func (s *site) start(hostCount int) *site {
	t := s.t
	t.Helper()
	longtest.Only(t, "builds the programs, and starts several hosts")
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs FUSE and root")
	}
	s.root, s.home, s.reader = t.TempDir(), t.TempDir(), transcript.NewReader(t, s.typeStep)
	s.build()
	s.bridge = s.sleep("-n")
	s.must(s.command(s.bridge, "ip link add br0 type bridge && ip link set br0 up"))
	s.mount(hostCount)
	for i := 1; i <= hostCount; i++ {
		h := &host{site: s, number: i, pid: s.sleep("-n", "-m", "-u")}
		s.hosts = append(s.hosts, h)
		s.must(s.command(s.bridge, fmt.Sprintf("ip link add h%d type veth peer name eth0 netns %d && "+
			"ip link set h%[1]d master br0 up", i, h.pid)))
		h.run(fmt.Sprintf("ip addr add 10.0.0.%d/24 dev eth0 && ip link set eth0 up && ip link set lo up", i))
		h.run(fmt.Sprintf(`mkdir -p /var/lib/ostor /etc/ostor /mnt/cluster
			mount -t tmpfs -o mode=700 none /var/lib/ostor && mount -t tmpfs none /run && mkdir -m 700 /run/ostor
			mount -t tmpfs none /etc/ostor
			mkdir /run/bin /run/units && mount --bind %s /run/bin && mount --bind %s /run/units
			for f in passwd group; do mount --bind %s-$f /etc/$f; done
			for d in /etc/nginx/conf.d /var/log/nginx; do [ ! -d $d ] || mount -t tmpfs none $d; done
			mount -t proc none /proc
			%s
			awk '$1 $3 ~ /^mfs#|fuse.ostor/ && $2 != "/mnt/cluster" {print $2}' /proc/mounts | xargs -r umount -l`,
			s.bin, s.units, s.path("etc"), s.mountCommand(i)))
	}
	return s
}

func (s *site) path(name string, number ...int) string {
	for _, n := range number {
		name += fmt.Sprint(n)
	}
	return filepath.Join(s.root, name)
}

var commands = sync.OnceValues(func() (string, error) {
	return programs.Build("ostor/cmd/...", "ostor/integration/ostor-fuse")
})

func TestMain(m *testing.M) { programs.MainParallel(m, 3) }

// serviceUser is the number of the user in contrib/ostor.sysusers.
const serviceUser = "791"

// build makes all programs, and a systemctl that starts the ExecStart of the units in contrib as
// their user.
func (s *site) build() {
	s.t.Helper()
	var err error
	s.bin, err = commands()
	s.must(err)
	s.units, err = filepath.Abs("../../contrib")
	s.must(err)
	s.must(os.Mkdir(s.path("sbin"), 0o700))
	s.must(os.WriteFile(s.path("sbin/systemctl"), []byte(fmt.Sprintf(systemctl, serviceUser)), 0o700))
	s.must(os.Chmod(s.bin, 0o755)) //nolint:gosec // the services run as another user
	for name, line := range map[string]string{"passwd": "ostor:x:%s:%[1]s::/var/lib/ostor:/usr/sbin/nologin\n",
		"group": "ostor:x:%s:\n"} {
		b, err := os.ReadFile("/etc/" + name)
		s.must(err)
		s.must(os.WriteFile(s.path("etc-"+name), fmt.Appendf(b, line, serviceUser), 0o644)) //nolint:gosec // as in /etc
	}
}

// systemctl is what the manual needs of it. Like systemd, start gives the directories of a service
// to its user, takes all rights of root from it, and waits until it is ready if its type is notify.
// The programs are in /run/bin, and the units in /run/units.
//
// A service gets no session of its own. Linux divides the processors evenly among sessions
// (sched_autogroup_enabled), so each service would get as much as all tests and mounts together.
const systemctl = `#!/bin/bash
set -e
cd /
if [ "$2" = --now ]; then
	case $1 in enable) set start "$3.service" ;; disable) set stop "$3.service" ;; esac
fi
case $2 in ostor-cfgd|ostor-agentd) set $1 $2.service ;; esac
case $2 in moosefs-*|glusterd.service|mnt-cluster.mount|haproxy) exec bash /run/system-units "$1" "$2" ;; esac
if [ "$2" = nginx.service ]; then
	[ "$1" != start ] || nginx
	exit 0
fi
log=/var/lib/ostor/$2.log
if [ "$1" = restart ]; then
	! kill -0 $(cat $log.pid) 2>/dev/null || "$0" stop $2
	set start $2
fi
if [ "$1" = stop ]; then
	pid=$(cat $log.pid)
	kill $pid
	while readlink /proc/$pid/exe >/dev/null; do sleep 0.1; done
fi
[ "$1" = start ] || exit 0
unit=/run/units/$2
start=/run/bin/$(sed -n 's|^ExecStart=/usr/local/bin/||p' $unit)
unset OSTOR_MOUNT
for f in $(sed -n 's/^EnvironmentFile=-\?//p' $unit); do [ ! -e $f ] || { set -a; . $f; set +a; }; done
if grep -q ^User=ostor $unit; then
	user=%s
	for d in /var/lib/ostor /run/ostor; do
		[ $(stat -c %%u $d) = $user ] || chown -R $user:$user $d
	done
	export STATE_DIRECTORY=/var/lib/ostor RUNTIME_DIRECTORY=/run/ostor
	start="setpriv --reuid $user --regid $user --clear-groups --inh-caps=-all --bounding-set=-all --no-new-privs $start"
fi
$start >$log 2>&1 </dev/null &
echo $! >$log.pid
grep -q ^Type=notify $unit || exit 0
for i in {1..600}; do grep -q ^ready $log && exit 0; sleep 0.1; done
cat $log >&2
exit 1
`

// mount starts the simulated file system, unless a real one runs.
func (s *site) mount(hostCount int) {
	s.t.Helper()
	if s.bare {
		return
	}
	if realFS() != "" {
		s.connectStorage()
		s.env = append(s.env, "OSTOR_ACCEPT_UNSAFE_MOUNT=true") // MooseFS is not safe in a power cut
		return
	}
	s.must(os.Mkdir(s.path("source"), 0o700))
	args := []string{"--source", s.path("source"), "--fast-sync", "--control", s.path("control")}
	for i := 1; i <= hostCount; i++ {
		s.must(os.Mkdir(s.path("m", i), 0o700))
		if args = append(args, s.path("m", i)); s.copies {
			s.must(os.Mkdir(s.path("store", i), 0o700))
			args = append(args, "--store", s.path("store", i))
		}
	}
	cmd := exec.Command(filepath.Join(s.bin, "ostor-fuse"), args...)
	harness.Start(s.t, cmd, syscall.SIGTERM).Ready(s.t, "ready", 10*time.Minute)
}

// sleep starts a process in new namespaces, which keeps them. All processes in them end with it.
func (s *site) sleep(namespaces ...string) (pid int) {
	s.t.Helper()
	cmd := exec.Command("unshare", append(namespaces, "--pid", "--fork", "--kill-child", "sleep", "infinity")...)
	keeper := harness.Start(s.t, cmd, syscall.SIGKILL)
	harness.Within(time.Minute).Until(s.t, "the namespaces of unshare", func() bool {
		children := harness.Children(keeper.Pid())
		if len(children) > 0 {
			pid = children[0]
		}
		return pid != 0
	})
	return pid
}

func (s *site) must(err error) { s.t.Helper(); harness.Must(s.t, err) }

// command runs a shell command in the network of a process.
func (s *site) command(pid int, script string) error {
	_, err := harness.Output(exec.Command("nsenter", "-t", fmt.Sprint(pid), "-n", "bash", "-ec", script))
	return err
}

// run runs a shell command on a host, and returns what it prints. The password is on its standard
// input.
func (h *host) run(script string) string {
	h.site.t.Helper()
	out, err := h.try(script)
	if err != nil {
		h.site.t.Fatalf("%s: %v", h.name(), err)
	}
	return out
}

// try is run for a command that may fail.
func (h *host) try(script string) (string, error) {
	cmd := exec.Command("nsenter", "-t", fmt.Sprint(h.pid), "-n", "-m", "-u", "-p", "bash", "-ec", script)
	cmd.Env = append(os.Environ(), "PATH="+h.site.path("sbin")+":"+h.site.bin+":"+os.Getenv("PATH"))
	cmd.Env = append(cmd.Env, h.site.env...)
	cmd.Stdin = strings.NewReader(password + "\n" + password + "\n")
	return harness.Output(cmd)
}

func (h *host) name() string { return fmt.Sprint("host", h.number) }

// checkOwners fails unless the services' user owns the files that some arguments of find choose. It
// may need several looks: running services remove files, and the simulator makes each file as root
// before it gives it away.
func (h *host) checkOwners(files string) {
	h.site.t.Helper()
	h.await("! find " + files + " -ignore_readdir_race ! -user " + serviceUser + " 2>&1 | grep .")
}

// dial connects from the network of a host.
func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	type result struct {
		c   net.Conn
		err error
	}
	done := make(chan result, 1)
	go func() {
		runtime.LockOSThread() // for ever: the thread ends with this goroutine
		ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", h.pid))
		if err == nil {
			err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
			_ = ns.Close()
		}
		if err != nil {
			done <- result{nil, err}
			return
		}
		c, err := (&net.Dialer{}).DialContext(ctx, network, address)
		done <- result{c, err}
	}()
	r := <-done
	return r.c, r.err
}
