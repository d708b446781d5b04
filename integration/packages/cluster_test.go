//go:build linux

package packages

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// copies is the flag that the manual leaves out on file systems without such attributes.
var copies = regexp.MustCompile(` --vstorage-attr \S+`)

// TestCluster makes a cluster of one host with the commands that the manual has for its first host,
// up to nginx. A tmpfs stands for the cluster file system.
func TestCluster(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	m.addAddress("10.0.0.1")
	install := installDeb(t)[0]
	m.run(install, "mkdir /mnt/cluster", "mount -t tmpfs -o mode=755 cluster /mnt/cluster")
	var out string
	for _, step := range blocks(t, "reference/cluster-by-hand.md", "Set up a cluster by hand") {
		if strings.Contains(step[0], "nginx") {
			break
		}
		for _, line := range step {
			if command, ok := strings.CutPrefix(line, "host1# "); ok {
				out = m.run(copies.ReplaceAllString(command, ""))
			}
		}
	}
	k := parseKeys(t, out)
	const gateway = "10.0.0.1:9000"
	u := m.user(gateway, k)
	m.awaitCluster(u)
	u.makeBucket("first")
	u.put("first", "one")
	m.backUpByTimer(true)

	m.kill("ostor-cfgd", "KILL")
	m.kill("ostor-agentd", "KILL")
	m.awaitCluster(u)
	u.check("first", "one")

	for _, line := range commands(t, "cluster.md", "The configuration service") {
		m.run(strings.TrimPrefix(line, "host1# "))
	}
	contains(t, m.run("ostor-ctl get-config"), gateway)

	// A package restarts both services, as in an upgrade.
	units := []string{"ostor-cfgd", "ostor-agentd"}
	before := map[string]string{}
	for _, unit := range units {
		before[unit] = m.property(unit, "InvocationID")
	}
	m.run(install + " --reinstall")
	for _, unit := range units {
		m.expect(unit, "SubState=running")
		if m.property(unit, "InvocationID") == before[unit] {
			t.Errorf("%s was not restarted", unit)
		}
	}
	m.awaitCluster(u)
	u.check("first", "one")

	m.run("apt remove --yes ostor")
	for _, unit := range append(units, "ostor-backup.timer") {
		m.expect(unit, "ActiveState=inactive")
	}
}

// awaitCluster waits until all services work, and the gateway of a user answers.
func (m *machine) awaitCluster(u user) {
	m.Helper()
	await(m.T, "the cluster", func() (string, bool) {
		if status, err := m.try("ostor-ctl status"); err != nil {
			return status, false
		}
		if _, err := u.client().ListBuckets(m.Context(), nil); err != nil {
			return err.Error(), false
		}
		return "", true
	})
}

// addAddress gives the machine one more IP address.
func (m *machine) addAddress(ip string) {
	m.Helper()
	onHost(m.T, "nsenter", "--target", strconv.Itoa(m.pid), "--net", "ip", "address", "add", ip+"/32", "dev", "lo")
}
