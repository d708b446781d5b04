package rig

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// IsolatedHost is a host with namespaces of its own for the network, the processes and the mounts.
// It looks as the manual expects: the file system is on /mnt/cluster, and the settings are in
// /etc/ostor. A small script stands in for systemctl, and starts the systemd units in the folder
// contrib as the user ostor.
type IsolatedHost struct {
	*Link
	Env []string // additional environment variables for the host's commands

	host  *Host
	pid   int    // the id of the host's first process, as seen from outside the host's PID namespace
	files string // the directory with the host's own systemctl, passwd and group
}

//go:embed host_systemctl.sh
var systemctlScript string

// IsolatedCluster returns a cluster of hosts that have Linux namespaces of their own, and that a
// new network connects. It needs root, and starts nothing. If fs is nil, the test must mount
// /mnt/cluster itself.
func IsolatedCluster(t T, fs FileSystem, hosts int) *Cluster {
	t.Helper()
	NeedFUSE(t)
	c := newCluster(t, Today(t), fs)
	must.Succeed(t, os.Chmod(string(c.Programs), 0o755)) //nolint:gosec // the services run as another user
	c.Network = NewNetwork(t)
	c.Dial = DialerOf(c.Network.Pid)
	for range hosts {
		c.AddHost()
	}
	return c
}

// AddHost makes one more host with namespaces of its own, which uses the next mount of the file
// system. It does not add the host to ostor's configuration.
func (c *Cluster) AddHost() *Host {
	c.t.Helper()
	h := c.newHost()
	link := c.Network.Join(h.Number)
	files := writeHostFiles(c.t)
	// The keeper is a process that keeps the host's namespaces alive. It is outside the new PID
	// namespace, whose first process is the keeper's only child.
	keeper := keepNamespaces(c.t, "nsenter", "--net="+link.Path(),
		"unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child")
	h.Isolated = &IsolatedHost{Link: link, host: h, pid: harness.Children(keeper)[0], files: files}
	h.system = h.Isolated
	h.Gateway = link.Address + ":9000"
	h.Dial = DialerOf(link.Pid)

	// Set up the host's mounts: its own files, and the shared file system.
	units, err := filepath.Abs("../../contrib") // tests run in a folder of integration
	must.Succeed(c.t, err)
	h.Run(fmt.Sprintf(mountHostFiles, Quote(string(c.Programs)), Quote(units), Quote(files)))
	if c.FS != nil {
		h.Run("mount --bind " + Quote(c.FS.Mounts()[h.mount()]) + " /mnt/cluster")
	}
	h.Run(unmountOthers)
	c.t.Cleanup(h.showLogAfterFailure)
	return h
}

// writeHostFiles returns a new directory with the script that stands in for systemctl, and with
// copies of passwd and group that also have the user ostor.
func writeHostFiles(t T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range map[string]string{
		"systemctl": systemctlScript,
		"passwd":    harness.ReadFile(t, "/etc/passwd") + "ostor:x:791:791::/var/lib/ostor:/usr/sbin/nologin\n",
		"group":     harness.ReadFile(t, "/etc/group") + "ostor:x:791:\n",
	} {
		harness.WriteFile(t, filepath.Join(dir, name), text)
	}
	return dir
}

// mountHostFiles is the template of the script that gives a new host its own directories and users.
// Its arguments are three directories: the programs, the units of systemd, and the result of
// writeHostFiles.
const mountHostFiles = `mkdir -p /var/lib/ostor /etc/ostor /mnt/cluster
mount -t proc none /proc
mount -t tmpfs -o mode=700 none /var/lib/ostor
mount -t tmpfs none /etc/ostor
mount -t tmpfs none /run
mkdir -m 700 /run/ostor
mkdir /run/bin /run/units
mount --bind %s /run/bin
mount --bind %s /run/units
cd %s
chmod +x systemctl
chmod 644 passwd group
for f in passwd group; do mount --bind $f /etc/$f; done
for d in /etc/nginx/conf.d /var/log/nginx; do [ ! -d $d ] || mount -t tmpfs none $d; done`

// unmountOthers is a script that drops the mounts of other hosts and tests. A new namespace
// inherits them, and would keep them busy. The script ignores errors, because such a mount may
// vanish meanwhile.
const unmountOthers = `awk '$1 $3 ~ /^mfs#|fuse.ostor/ && $2 != "/mnt/cluster" {print $2}' /proc/mounts |
	xargs -r umount --lazy --no-canonicalize || true`

// shell returns a command that runs a script in the host's namespaces. Its standard input has the
// password of the cluster, for the commands that ask for it.
func (i *IsolatedHost) shell(script string) *exec.Cmd {
	programs := i.host.cluster.Programs
	cmd := exec.Command("nsenter", "--target", strconv.Itoa(i.pid), "--net", "--mount", "--uts", "--pid",
		"bash", "-ec", script)
	cmd.Env = append(programs.Environ(), "PATH="+i.files+":"+string(programs)+":"+os.Getenv("PATH"))
	cmd.Env = append(cmd.Env, i.Env...)
	// The password comes twice, for commands that ask to confirm it.
	cmd.Stdin = strings.NewReader("correct horse\ncorrect horse\n")
	return cmd
}

func (i *IsolatedHost) storeDir() string { return "/mnt/cluster/ostor" }
func (i *IsolatedHost) localDir() string { return "/var/lib/ostor/local" }
func (i *IsolatedHost) startAgent()      { i.host.Run("systemctl start ostor-agentd") }
func (i *IsolatedHost) stopAgent()       { i.host.Run("systemctl stop ostor-agentd") }

// set replaces the line of a setting in the host's ostor.yaml, or adds such a line.
func (i *IsolatedHost) set(name, value string) {
	i.host.Run(fmt.Sprintf("cd /etc/ostor; touch ostor.yaml; sed -i '/^%s:/d' ostor.yaml; echo %s >>ostor.yaml",
		name, Quote(name+": "+value)))
}

// start starts the agent, and before it the configuration service if that has ever run on this
// host.
func (i *IsolatedHost) start() {
	// The configuration service has a log only if it has run here.
	i.host.Run("[ ! -e /var/lib/ostor/ostor-cfgd.service.log ] || systemctl start ostor-cfgd")
	i.startAgent()
}

// kill kills all processes of the host, and waits until those of ostor have closed their files.
func (i *IsolatedHost) kill() {
	i.signal(syscall.SIGKILL)
	Wait.Until(i.host.t, "the end of the processes of "+i.host.Name, func() bool {
		// Wait until ps lists no thread of ostor other than zombies, which have the state Z. A
		// process has closed its files only when all its threads have exited.
		return i.host.Run("ps -A -L -o stat=,comm= | grep '^[^Z].* ostor' || true") == ""
	})
}

// signal signals all processes of the host at once, with kill -1. Outside of the host's PID
// namespace that would hit the whole machine, so the script first checks that it runs inside.
func (i *IsolatedHost) signal(sig syscall.Signal) {
	outside, err := os.Readlink("/proc/self/ns/pid")
	must.Succeed(i.host.t, err)
	i.host.Run(fmt.Sprintf(`here=$(readlink /proc/self/ns/pid); [ "$here" != %s ]; kill -%d -1`, Quote(outside), sig))
}

func (i *IsolatedHost) log() (string, error) {
	return i.host.Try("cat /var/lib/ostor/ostor-agentd.service*.log")
}

// configure sets a cluster of isolated hosts up, with the steps of
// docs/reference/cluster-by-hand.md that come before the start of the agents. Each host gets a
// replica of the configuration.
func (c *Cluster) configure(nameServers, objectServers int) {
	c.t.Helper()
	first := c.Hosts[0]

	// Start the configuration service on the first host, which has the address 10.0.0.1, and let
	// the others join.
	first.Run("ostor ctl create -r /var/lib/ostor/configuration -n 10.0.0.1; systemctl start ostor-cfgd")
	for _, h := range c.Hosts[1:] {
		h.Run("ostor ctl join -n 10.0.0.1 -a " + h.Isolated.Address + "; systemctl start ostor-cfgd")
	}

	// Register the storage, the hosts, a volume and the gateways.
	first.Run("ostor ctl init-storage -n 10.0.0.1 -s /mnt/cluster")
	for _, h := range c.Hosts {
		h.Run("ostor ctl add-host --roles OBJ --hostname " + h.Name)
	}
	volume := first.Run(fmt.Sprintf("ostor ctl add-vol -s /mnt/cluster --ns-count %d --os-count %d",
		nameServers, objectServers))
	for _, h := range c.Gateways() {
		h.Run("ostor ctl add-s3gw -a " + h.Gateway + " -V " + volume)
	}
}
