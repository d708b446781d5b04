package exporter

import (
	"errors"
	"maps"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/observe/metrics"
	"ostor/internal/testkit/metricstest"
)

// hangingLists is a mount whose listings wait until answer is closed.
type hangingLists struct {
	fsbackend.FS
	answer chan struct{}
}

func (h hangingLists) List(dir string) ([]string, error) {
	<-h.answer
	return h.FS.List(dir)
}

// TestBackupMetrics checks the metrics of a store without a backup, and of one with a backup and a
// damaged repository. While the mount hangs, a request for metrics must still be answered.
func TestBackupMetrics(t *testing.T) {
	t.Parallel()
	check := func(c *metrics.Slow, backupTime, maxAge, damaged float64) {
		t.Helper()
		<-c.Refresh()
		want := map[string]float64{"ostor_backup_time_seconds": backupTime, "ostor_backup_max_age_seconds": maxAge,
			"ostor_backup_damaged_places": damaged, "ostor_backup_failing_repositories": 0,
			"ostor_backup_only_names": 0, "ostor_backup_verified_time_seconds": 0}
		if got := metricstest.Values(t, c); !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	fsys := memfs.New()
	const twoDays, oneHour = 172800, 3600 // in seconds
	// Without a backup, the time is 0, and the maximum age is the default.
	check(Backups(fsys), 0, twoDays, 0)

	// Record a backup that repeats every minute, and a damaged repository. So short an interval
	// gives the lowest maximum age, one hour.
	if err := errors.Join(discovery.RecordBackup(fsys, time.Unix(1700000000, 0), time.Minute),
		discovery.RecordBackupDamage(fsys, "00000000000000ab", true)); err != nil {
		t.Fatal(err)
	}
	// The mount hangs until mount.answer is closed.
	mount := hangingLists{fsys, make(chan struct{})}
	c := Backups(mount)
	if got := metricstest.Values(t, c); len(got) != 0 {
		t.Errorf("while the mount hangs: %v", got)
	}
	close(mount.answer)
	check(c, 1700000000, oneHour, 1)
}
