//go:build linux

package packages

import "testing"

// TestReload changes the settings of a running service with systemctl reload.
func TestReload(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	u := m.firstObject(installDeb(t)...)
	pid := m.Property("ostor", "MainPID")
	const dropIn = "/etc/ostor/conf.d/50-test.yaml"

	// The log level can change at once, but the region needs a restart.
	m.Append(dropIn, "log: error", "region: eu-1")
	contains(t, m.Run("ostor config"), dropIn+", line 2")
	m.Run("systemctl reload ostor")
	contains(t, m.AwaitJournal("ostor", "need_restart=1"), "setting=region")

	// A duration without a unit is invalid. The reload must name its line, and change nothing.
	m.Append(dropIn, "trash-for: 3600")
	m.Run("systemctl reload ostor")
	contains(t, m.AwaitJournal("ostor", "nothing has changed"), dropIn+", line 3")

	m.WantUnit("ostor", "SubState=running", "MainPID="+pid)
	u.check("first", "one")
	for _, unit := range []string{"ostor-agentd", "ostor-cfgd"} {
		m.WantUnit(unit, "CanReload=yes")
	}
}
