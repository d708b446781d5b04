package survey

import (
	"fmt"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/health/maintenance"
	"ostor/internal/ops/loss"
)

// readRecords adds to the facts what processes and operators have recorded on the mount. It returns
// the state of backups and repairs, which the status shows even if they are no problem.
func (s *survey) readRecords() (*Backup, *discovery.Repairs) {
	var err error
	s.Maintenance, err = maintenance.Read(s.fs, s.facts.Now)
	s.note(err)
	s.facts.Maintenance = s.Maintenance
	s.readAlarms()
	s.readStartFiles()
	s.compareSettings()
	for _, id := range s.volumeIDs {
		s.readLosses(id)
	}
	return s.readBackups(), s.readRepairs()
}

// note adds the error of a record that can't be read to the facts. It does nothing if err is nil.
func (s *survey) note(err error) {
	if err != nil {
		s.facts.Unreadable = append(s.facts.Unreadable, err)
	}
}

// readAlarms adds the alarms of the gateways to the facts, except those that have expired.
func (s *survey) readAlarms() {
	alarms, err := discovery.Alarms(s.fs)
	s.note(err)
	for _, a := range alarms {
		if !a.Current(s.facts.Now) {
			continue
		}
		alarm := health.Alarm{Host: a.Host, Target: a.Problem.Target()}
		// An alarm that names no event target is taken to be about the KMS.
		if alarm.Target == "" {
			alarm.KMS = health.KMSCause(a.Problem)
		}
		s.facts.Alarms = append(s.facts.Alarms, alarm)
	}
}

// readStartFiles adds damaged start files to the facts. These are files that the next start needs,
// and whose content ostor has saved.
func (s *survey) readStartFiles() {
	damaged, err := discovery.RescuedFiles(s.fs)
	s.note(err)
	for _, r := range damaged {
		s.facts.StartFiles = append(s.facts.StartFiles, health.DamagedFile{Name: r.Name, Damage: r.Damage})
	}
}

// readLosses adds the loss records of a volume to the facts. Outdated records are removed only when
// somebody asks the servers, so the callers of a survey do that first (loss.Dir.Recheck).
func (s *survey) readLosses(volume cluster.ServiceID) {
	losses, err := loss.In(s.fs, discovery.VolumeDir(volume)).List()
	if err != nil {
		s.note(fmt.Errorf("volume %s: %w", volume, err))
	}
	services := map[loss.Kind][]cluster.ServiceID{}
	for _, r := range losses {
		services[r.Kind] = append(services[r.Kind], r.Service)
	}
	s.facts.Losses = append(s.facts.Losses, health.Losses{Volume: volume, Missing: len(services[loss.Missing]),
		Damaged: len(services[loss.Damaged]), Incomplete: services[loss.Incomplete], Restored: services[loss.Restored],
		Unconfirmed: services[loss.Unconfirmed], Copied: len(services[loss.Copied]) > 0})
}

// readBackups adds the state of the backups to the facts, and returns its summary for the status.
// It returns nil if the state can't be read.
func (s *survey) readBackups() *Backup {
	now := s.facts.Now
	b, err := discovery.ReadBackupState(s.fs, now)
	if err != nil {
		s.note(err)
		return nil
	}
	s.facts.Backups = b.Facts
	backup := &Backup{Time: b.Last.UTC(), Overdue: b.Overdue(now), Damaged: len(b.Damaged) > 0,
		Failing: b.Failing > 0, Verified: b.Verified.UTC(), OnlyNames: b.OnlyNames}
	if !b.Last.IsZero() {
		// The age could be negative, because the clocks of hosts differ.
		backup.Age = new(max(now.Unix()-b.Last.Unix(), 0))
	}
	return backup
}

// readRepairs returns the record of the damage that the object servers have found, or nil if there
// is none. It adds no problem: after a repair clients have all their data, and objects that stay
// damaged are reported as losses.
func (s *survey) readRepairs() *discovery.Repairs {
	const allVolumes = 0
	r, err := discovery.ReadRepairs(s.fs, allVolumes, s.facts.Now)
	s.note(err)
	if err != nil || len(r.Files)+len(r.Unrepaired) == 0 {
		return nil
	}
	return &r
}
