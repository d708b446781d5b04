//go:build linux

package packages

import "testing"

// TestReload changes the settings of a running service with systemctl reload.
func TestReload(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	u := m.firstObject(installDeb(t)...)
	pid := m.property("ostor", "MainPID")
	const dropIn = "/etc/ostor/conf.d/50-test.yaml"

	m.add(dropIn, "log: error", "region: eu-1")
	contains(t, m.run("ostor config"), dropIn+", line 2")
	m.run("systemctl reload ostor")
	contains(t, m.awaitLog("ostor", "need_restart=1"), "setting=region")

	m.add(dropIn, "trash-for: 3600")
	m.run("systemctl reload ostor")
	contains(t, m.awaitLog("ostor", "nothing has changed"), dropIn+", line 3")

	m.expect("ostor", "SubState=running", "MainPID="+pid)
	u.check("first", "one")
	for _, unit := range []string{"ostor-agentd", "ostor-cfgd"} {
		m.expect(unit, "CanReload=yes")
	}
}
