package rig

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"ostor/internal/testkit/must"
)

// Property returns the value of one property of a systemd unit.
func (m *Machine) Property(unit, name string) string {
	m.t.Helper()
	return strings.TrimSpace(m.Run("systemctl show --value --property " + name + " " + unit))
}

// WantUnit checks properties of a unit, given as NAME=VALUE.
func (m *Machine) WantUnit(unit string, properties ...string) {
	m.t.Helper()
	must.Succeed(m.t, m.compareUnit(unit, properties))
}

// AwaitUnit waits until a unit has all the properties at once.
func (m *Machine) AwaitUnit(unit string, properties ...string) {
	m.t.Helper()
	Wait.Every(time.Second).For(m.t, unit, func() error { return m.compareUnit(unit, properties) })
}

// compareUnit returns an error unless a unit has all the properties, which are given as NAME=VALUE.
func (m *Machine) compareUnit(unit string, properties []string) error {
	m.t.Helper()
	script := "systemctl show " + unit
	for _, property := range properties {
		name, _, _ := strings.Cut(property, "=")
		script += " --property " + name
	}
	got := m.Run(script)
	for _, property := range properties {
		if !strings.Contains(got, property+"\n") {
			return fmt.Errorf("%s has\n%swant %q", unit, got, properties)
		}
	}
	return nil
}

// AwaitJournal waits until the journal of a unit has a text, and returns the journal.
func (m *Machine) AwaitJournal(unit, text string) string {
	m.t.Helper()
	var journal string
	Wait.Every(time.Second).For(m.t, "the journal of "+unit, func() error {
		journal = m.Run("journalctl -u " + unit)
		if !strings.Contains(journal, text) {
			return fmt.Errorf("%q is missing in:\n%s", text, journal)
		}
		return nil
	})
	return journal
}

// Override gives a unit a drop-in, as `systemctl edit` does.
func (m *Machine) Override(unit string, lines ...string) {
	m.t.Helper()
	m.Append("/etc/systemd/system/"+unit+".d/override.conf", lines...)
	m.Run("systemctl daemon-reload")
}

// KillUnit sends a signal to the main process of a service, and waits until systemd has replaced
// that process.
func (m *Machine) KillUnit(unit, signal string) {
	m.t.Helper()
	restarts, err := strconv.Atoi(m.Property(unit, "NRestarts"))
	must.Succeed(m.t, err)
	m.Run("kill -" + signal + " " + m.Property(unit, "MainPID"))
	m.AwaitUnit(unit, "SubState=running", "NRestarts="+strconv.Itoa(restarts+1))
}
