//go:build linux

package packages

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/transcript"
)

// TestCluster makes a cluster of one host with the commands that the manual has for its first host,
// except those for nginx. A tmpfs stands in for the cluster file system.
func TestCluster(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	m.AddAddress("10.0.0.1")
	install := installDeb(t)[0]
	m.Run(install, "mkdir /mnt/cluster", "mount -t tmpfs -o mode=755 cluster /mnt/cluster")
	m.Append(settings, "accept-unsafe-mount: true")
	r := m.reader()
	k := parseKeys(t, r.Type(slices.DeleteFunc(stepsByHand(t), func(s transcript.Step) bool {
		return s.Prompt != "host1#"
	})...))
	const gateway = "10.0.0.1:9000"
	u := m.user(gateway, k)
	m.awaitCluster(u)
	u.makeBucket("first")
	u.put("first", "one")
	const withContents = true
	m.backUpByTimer(withContents)

	// systemd must restart both services after a kill.
	m.KillUnit("ostor-cfgd", "KILL")
	m.KillUnit("ostor-agentd", "KILL")
	m.awaitCluster(u)
	u.check("first", "one")

	// The manual's recovery from lost replicas must keep the configuration.
	r.Type(referenceSteps(t, "reference/cluster.md", "Most replicas are lost")...)
	contains(t, m.Run("ostor-ctl get-config"), gateway)

	// A reinstallation of the package must restart both services, as an upgrade does.
	units := []string{"ostor-cfgd", "ostor-agentd"}
	before := map[string]string{}
	for _, unit := range units {
		before[unit] = m.Property(unit, "InvocationID")
	}
	m.Run(install + " --reinstall")
	for _, unit := range units {
		m.WantUnit(unit, "SubState=running")
		if m.Property(unit, "InvocationID") == before[unit] {
			t.Errorf("%s was not restarted", unit)
		}
	}
	m.awaitCluster(u)
	u.check("first", "one")

	// The removal of the package must stop all units.
	m.Run("apt remove --yes ostor")
	for _, unit := range append(units, "ostor-backup.timer") {
		m.WantUnit(unit, "ActiveState=inactive")
	}
}

// attributeFlag matches the flag --vstorage-attr, which the manual says to leave out on file
// systems without such attributes.
var attributeFlag = regexp.MustCompile(` --vstorage-attr \S+`)

// stepsByHand returns the manual's commands that set up a cluster by hand, except those for nginx.
func stepsByHand(t *testing.T) []transcript.Step {
	t.Helper()
	all := referenceSteps(t, "reference/cluster-by-hand.md", "Set up a cluster by hand")
	for i := range all {
		// Drop the flag --vstorage-attr, as the manual says for file systems without such
		// attributes.
		all[i].Command = attributeFlag.ReplaceAllString(all[i].Command, "")
	}
	return slices.DeleteFunc(all, func(s transcript.Step) bool { return strings.Contains(s.Command, "nginx") })
}

// referenceSteps returns the commands in a section of a reference page. Such a page does not show
// their output, so the steps accept any output.
func referenceSteps(t *testing.T, page, title string) []transcript.Step {
	t.Helper()
	all := slices.Concat(transcript.Read(t, page, title)...)
	for i := range all {
		all[i].Shown = "...\n"
	}
	return all
}

// awaitCluster waits until all services work, and until the gateway that u uses answers.
func (m *machine) awaitCluster(u user) {
	m.t.Helper()
	await(m.t, "the cluster", func() (string, bool) {
		if status, err := m.Try("ostor-ctl status"); err != nil {
			return status, false
		}
		if _, err := u.client().ListBuckets(m.t.Context(), nil); err != nil {
			return err.Error(), false
		}
		return "", true
	})
}
