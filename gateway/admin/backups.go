package admin

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/health"
)

// BackupList is what backups have recorded about themselves in the store. Listing it does not
// contact the backends of the repositories.
type BackupList struct {
	Backup       Backup       `json:"backup"`
	Repositories []Repository `json:"repositories" doc:"The one with the newest backup first."`
	DamageFiles  []string     `json:"damageFiles" doc:"In the store, one for each damaged repository, listed or not."`
	Problems     []Problem    `json:"problems,omitempty" doc:"Those of ostor status that are about backups."`
}

// Repository describes a backup repository as it was at the end of its last backup.
type Repository struct {
	ID        string     `json:"id"`
	Location  string     `json:"location" doc:"A directory, or s3://BUCKET/PREFIX."`
	HostName  string     `json:"hostName,omitempty" doc:"Where that backup ran."`
	Time      time.Time  `json:"time" doc:"When it ended. Later changes of the repository's files are not known."`
	Damaged   bool       `json:"damaged" doc:"A verification has found damage that is not healed."`
	Count     int        `json:"count" doc:"Of all snapshots."`
	Oldest    time.Time  `json:"oldest" doc:"Time of the first snapshot."`
	Snapshots []Snapshot `json:"snapshots" doc:"The newest 100, the newest first."`
}

// Snapshot describes a saved copy of the store, as it was at one moment.
type Snapshot struct {
	Time    time.Time `json:"time"`
	Bytes   int64     `json:"bytes" doc:"What the object servers held, about. Embedded objects do not count."`
	Written int64     `json:"writtenBytes" doc:"What it added to the repository."`
	Lost    int64     `json:"lost" doc:"Entries whose contents the store could not read."`
}

// registerBackups adds the operation that lists the repositories of backups.
func (m *Manager) registerBackups(api huma.API) {
	operation(api, "list-backups", http.MethodGet, "/backups", "Repositories of backups, and their newest snapshots",
		http.StatusOK, func(ctx context.Context, _ *empty) (*struct{ Body BackupList }, error) {
			if m.Mount == nil {
				return nil, fault.New(fault.NotSupported, "this program can't list backups")
			}
			list, err := readMount(ctx, m, func() (BackupList, error) { return readBackups(m.Mount) })
			return &struct{ Body BackupList }{list}, err
		})
}

// readBackups reads what backups have recorded about themselves on the mount, and judges it as
// ostor status does.
func readBackups(mount fsbackend.FS) (BackupList, error) {
	now := time.Now()
	state, err := discovery.ReadBackupState(mount, now)
	if err != nil {
		return BackupList{}, err
	}
	list := BackupList{Repositories: []Repository{}, DamageFiles: []string{},
		Backup: Backup{Time: state.Last.UTC(), Overdue: state.Overdue(now), Damaged: len(state.Damaged) > 0,
			Failing: state.Failing > 0, Verified: state.Verified.UTC()}}
	list.Problems = ProblemsOf(state.Facts.Judge(now, health.Environment{}).Problems)
	for _, id := range state.Damaged {
		list.DamageFiles = append(list.DamageFiles, discovery.DamagedBackupFile(id))
	}
	for _, c := range state.Catalogs {
		r := Repository{ID: c.Repository, Location: c.Location, HostName: c.Hostname, Time: c.Time, Count: c.Count,
			Oldest: c.Oldest, Damaged: slices.Contains(state.Damaged, c.Repository), Snapshots: []Snapshot{}}
		for _, s := range c.Snapshots {
			r.Snapshots = append(r.Snapshots, Snapshot(s))
		}
		list.Repositories = append(list.Repositories, r)
	}
	return list, nil
}
