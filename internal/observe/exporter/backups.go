package exporter

import (
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/observe/metrics"
)

// Backups exports the state of the backups of the whole store. It exports the time of the last
// backup and not its age, so that the last reading stays true while the mount hangs.
func Backups(fsys fsbackend.FS) *metrics.Slow {
	return &metrics.Slow{Read: func() ([]metrics.Sample, error) {
		b, err := discovery.ReadBackupState(fsys, time.Now())
		return []metrics.Sample{
			// A zero time has a negative Unix time, which max turns into 0.
			{Name: "ostor_backup_time_seconds", Kind: metrics.Gauge, Value: float64(max(b.Last.Unix(), 0)),
				Help: "Unix time of the last good backup of the whole store; 0 = there is none"},
			{Name: "ostor_backup_max_age_seconds", Kind: metrics.Gauge, Value: b.MaxAge().Seconds(),
				Help: "age at which the last backup of the whole store is overdue"},
			{Name: "ostor_backup_damaged_places", Kind: metrics.Gauge, Value: float64(len(b.Damaged)),
				Help: "repositories in which ostor backup --verify has found damage that is not healed"},
			{Name: "ostor_backup_failing_repositories", Kind: metrics.Gauge, Value: float64(b.Failing),
				Help: "repositories that are gone or hang, or whose last backup or verification has failed"},
			{Name: "ostor_backup_only_names", Kind: metrics.Gauge, Value: metrics.Flag(b.OnlyNames),
				Help: "1 if the store has only name backups, which cannot restore it"},
			{Name: "ostor_backup_verified_time_seconds", Kind: metrics.Gauge, Value: float64(max(b.Verified.Unix(), 0)),
				Help: "Unix time at which the repository of the last backup was last verified; 0 = never"},
		}, err
	}}
}
