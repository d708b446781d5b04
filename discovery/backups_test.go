package discovery

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestBackupRecords records backups and damage step by step, and checks what ReadBackups returns.
// Files with other names must be ignored and kept.
func TestBackupRecords(t *testing.T) {
	t.Parallel()
	const repo = "00000000000000ab"
	fsys := memfs.New()
	at := time.Unix(1700000000, 0)
	// check fails if the step has returned an error, or if ReadBackups does not return want.
	check := func(step string, err error, want Backups) {
		t.Helper()
		got, errRead := ReadBackups(fsys)
		if err := errors.Join(err, errRead); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %+v, %v; want %+v", step, got, err, want)
		}
	}
	const (
		damaged    = true
		intact     = false
		noInterval = 0
	)
	check("no records", RecordBackupDamage(fsys, repo, intact), Backups{})
	foreign := []string{"damaged.x", "good.1.2", "store." + repo}
	for _, name := range foreign {
		check(name, createBackupRecord(fsys, name), Backups{})
	}

	// A backup with the right time replaces a record from the future. Each step can be repeated.
	future := at.AddDate(200, 0, 0)
	check("wrong clock", RecordBackup(fsys, future, noInterval), Backups{Last: future})
	for range 2 {
		check("right clock", RecordBackup(fsys, at, noInterval), Backups{Last: at})
		check("damage", RecordBackupDamage(fsys, repo, damaged), Backups{Last: at, Damaged: []string{repo}})
		check("healed", RecordBackupDamage(fsys, repo, intact), Backups{Last: at})
	}

	// An older backup does not replace a newer one. An interval is rounded up to whole seconds.
	check("slow backup to another repository", RecordBackup(fsys, at.Add(-time.Hour), noInterval), Backups{Last: at})
	check("continuous", RecordBackup(fsys, at, time.Millisecond), Backups{Last: at, Every: time.Second})

	// Only the foreign files and the record of the last backup remain, in the order of their names.
	want := slices.Insert(foreign, 2, "good.1700000000.0000000001")
	if got, err := fsys.List(BackupsDir); err != nil || !slices.Equal(got, want) {
		t.Errorf("files: got %q, %v; want %q", got, err, want)
	}
	if err := RecordBackupDamage(fsys, "/backup", damaged); !errors.Is(err, fault.Invalid) {
		t.Errorf("a path as id: got %v", err)
	}
}

// TestBackupOverdue checks, for several intervals between backups, the exact age after which the
// last backup is overdue.
func TestBackupOverdue(t *testing.T) {
	t.Parallel()
	at := time.Unix(1700000000, 0)
	for every, limit := range map[time.Duration]time.Duration{
		0: 48 * time.Hour, time.Minute: time.Hour, time.Hour: 3 * time.Hour,
	} {
		if b := (Backups{Last: at, Every: every}); b.Overdue(at.Add(limit)) || !b.Overdue(at.Add(limit+1)) {
			t.Errorf("every %v: overdue after %v, want %v", every, b.MaxAge(), limit)
		}
	}
	if (Backups{}).Overdue(at) {
		t.Error("a store without backups is overdue")
	}
}
