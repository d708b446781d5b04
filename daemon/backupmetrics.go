package daemon

import (
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
)

// newBackupCollector exports the state of the whole-store backups. It exports a time and not an
// age, so that the last reading stays true while the mount hangs.
func newBackupCollector(fsys fsbackend.FS) *slowCollector {
	return &slowCollector{read: func() ([]sample, error) {
		b, err := discovery.ReadBackupState(fsys, time.Now())
		onlyNames := 0
		if b.OnlyNames {
			onlyNames = 1
		}
		return []sample{
			{name: "ostor_backup_time_seconds", kind: gauge, value: number(max(b.Last.Unix(), 0)),
				help: "Unix time of the last good backup of the whole store; 0 = there is none"},
			{name: "ostor_backup_max_age_seconds", kind: gauge, value: b.MaxAge().Seconds(),
				help: "age at which the last backup of the whole store is overdue"},
			{name: "ostor_backup_damaged_places", kind: gauge, value: number(len(b.Damaged)),
				help: "repositories in which ostor backup --verify has found damage that is not healed"},
			{name: "ostor_backup_failing_repositories", kind: gauge, value: number(b.Failing),
				help: "repositories that are gone or hang, or whose last backup or verification has failed"},
			{name: "ostor_backup_only_names", kind: gauge, value: number(onlyNames),
				help: "1 if the store has only name backups, which cannot restore it"},
			{name: "ostor_backup_verified_time_seconds", kind: gauge, value: number(max(b.Verified.Unix(), 0)),
				help: "Unix time at which the repository of the last backup was last verified; 0 = never"},
		}, err
	}}
}
