package hosts

import (
	"context"
	"time"

	"ostor/daemon"
	"ostor/discovery/agent"
	"ostor/gateway/admin"
	"ostor/internal/health/maintenance"
)

// CheckMaintenance returns an error unless d is a valid duration for a maintenance.
func CheckMaintenance(d time.Duration) error { return maintenance.Check(d) }

// Maintain announces that a host is in maintenance for the duration d from now. If d is 0, it ends
// the maintenance. host is the host's name, address or id. Maintain needs only the mount, and
// writes to the audit log.
func Maintain(ctx context.Context, o Options, host string, d time.Duration) (admin.Maintenance, error) {
	s, err := readSiteOfStore(o)
	if err != nil {
		return admin.Maintenance{}, err
	}
	const noWait = 0
	view, err := agent.ReadOverview(ctx, s.fs, time.Now(), noWait)
	if err != nil {
		return admin.Maintenance{}, err
	}
	row, err := s.findHost(&view, host)
	if err != nil {
		return admin.Maintenance{}, err
	}

	log, closeLog := s.Settings.CommandAudit(s.fs)
	defer closeLog()
	m := admin.New(admin.Options{Mount: s.fs, Audit: log})
	ctx = admin.WithCaller(ctx, daemon.Commander())
	if d == 0 {
		return admin.Maintenance{Host: row.Host.String(), HostName: row.Name}, m.EndMaintenance(ctx, row.Host, row.Name)
	}
	return m.AnnounceMaintenance(ctx, row.Host, row.Name, d)
}
