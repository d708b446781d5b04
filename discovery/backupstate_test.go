package discovery

import (
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
)

func sampleRunner() *BackupRunner {
	return &BackupRunner{Schedule: "ostor-backup.service", Every: 60, Mounts: "mnt:[4026531841]", Store: "/srv/ostor",
		Forget: "ostor backup /srv/ostor /backup --forget", Again: "systemctl restart ostor-backup.service"}
}

func sampleFailure() BackupFailure {
	return BackupFailure{Backend: "00000000000000ab", Task: TaskBackup, Location: "/backup", Hostname: "node1",
		Maker: *sampleRunner(), Cause: CauseFull, Error: "/backup is full"}
}

// TestOlderRepository checks whether a repository whose last backup is two hours old counts as
// overdue, while another repository has a fresh backup. The result depends on the runner of the old
// repository.
func TestOlderRepository(t *testing.T) {
	t.Parallel()
	// Each case has the runner of the old repository.
	for name, c := range map[string]struct {
		runner  BackupRunner
		overdue bool
	}{
		"by hand":                   {BackupRunner{}, false},
		"a daily timer":             {BackupRunner{Schedule: "ostor-backup.service"}, false},
		"a command with --every":    {BackupRunner{Every: 60}, true},
		"a unit that has stopped":   {BackupRunner{Schedule: "ostor-backup-continuous.service", Every: 60}, true},
		"a schedule that has moved": {BackupRunner{Schedule: ServerSchedule, Every: 60}, false},
	} {
		fsys := memfs.New()
		now := time.Now()
		publish := func(id, location string, at time.Time, runner BackupRunner) {
			const host = 1
			err := PublishCatalog(fsys, host, Catalog{Repository: id, Location: location, Time: at, Maker: &runner,
				Snapshots: []CatalogSnapshot{{Time: at}}})
			if err == nil {
				err = RecordBackup(fsys, at, time.Minute)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		old := now.Add(-2 * time.Hour)
		publish("00000000000000ab", "/old", old, c.runner)
		publish("00000000000000cd", "/new", now, BackupRunner{Schedule: ServerSchedule, Every: 60})
		s, err := ReadBackupState(fsys, now)
		if err != nil || len(s.Problems) != s.Failing {
			t.Fatalf("%s: %d repositories fail: %+v, %v", name, s.Failing, s.Problems, err)
		}
		if overdue := s.Failing == 1; overdue != c.overdue {
			t.Fatalf("%s: overdue is %t: %+v", name, overdue, s.Problems)
		}
		if c.overdue && !strings.Contains(s.Problems[0].What, "/old") {
			t.Errorf("%s: the problem does not name the old repository: %+v", name, s.Problems)
		}

		// When the newer repository is forgotten, the old one has the store's last backup.
		if err := ForgetRepositories(fsys, func(c Catalog) bool { return c.Location == "/new" }); err != nil {
			t.Fatal(err)
		}
		s, err = ReadBackupState(fsys, now)
		if err != nil || s.Last.Unix() != old.Unix() {
			t.Errorf("%s: without the newer repository, the last backup is from %s: %v", name, s.Last, err)
		}
	}
}

// TestScheduleMovesToAnotherHost checks for which schedules a newer backup from another host
// supersedes a repository. That is so only in Kubernetes, where each pod has a new host name.
func TestScheduleMovesToAnotherHost(t *testing.T) {
	t.Parallel()
	for schedule, want := range map[string]bool{PodSchedule: true, CronJobSchedule + "ostor-backup": true,
		ServerSchedule: false, "ostor-backup.service": false, "": false} {
		runner := &BackupRunner{Schedule: schedule}
		old := Catalog{Hostname: "a", Maker: runner}
		if got := old.IsSupersededBy(Catalog{Hostname: "b", Maker: runner, Time: time.Now()}); got != want {
			t.Errorf("%q: superseded is %t", schedule, got)
		}
	}
}

// TestCheckAfterForget checks that a failed check of a repository is no problem if the repository
// has no catalog. That happens when the check ends after the operator has forgotten the repository.
func TestCheckAfterForget(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	now := time.Now()
	f := sampleFailure()
	f.Task = TaskCheck
	f.Cause = CauseGone
	if err := RecordBackupFailure(fsys, f); err != nil {
		t.Fatal(err)
	}
	if s, err := ReadBackupState(fsys, now); err != nil || len(s.Problems) > 0 {
		t.Errorf("without a catalog: %+v, %v", s.Problems, err)
	}
	const host = 1
	if err := PublishCatalog(fsys, host, Catalog{Repository: "00000000000000ab", Location: f.Location, Time: now,
		Snapshots: []CatalogSnapshot{{Time: now}}}); err != nil {
		t.Fatal(err)
	}
	if s, err := ReadBackupState(fsys, now); err != nil || len(s.Problems) != 1 {
		t.Errorf("with a catalog: %+v, %v", s.Problems, err)
	}
}
