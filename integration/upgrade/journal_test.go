//go:build linux

package upgrade

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor/internal/testkit/must"
)

// TestJournalsOfReleases lets each release change objects after its last backup. Some of these
// changes reach the journals of its name servers, and others are only in their redo logs. The next
// backup, by today's programs, must include all of them.
func TestJournalsOfReleases(t *testing.T) {
	eachRelease(t, "0.5.0", func(s *store) {
		s.host = &serve{}
		s.host.create(s)
		s.host.start(s)
		backups := archive{store: s, name: "backups"}
		c := s.client("journal").manager().createBucket()
		keys := []string{"same"}
		for _, r := range []round{inTree, inLog} {
			keys = append(keys, "changed-"+string(r), "deleted-"+string(r))
		}
		for _, key := range keys {
			c.put(key, content(key, 70_000))
		}

		// Both sets of changes follow the release's only backup. A clean stop writes the first set
		// to the journals, and a kill leaves the second in the redo logs.
		first := backups.backUp()
		change := func(r round) {
			c.put("changed-"+string(r), "new")
			c.put("added-"+string(r), "new")
			c.delete("deleted-" + string(r))
		}
		change(inTree)
		s.host.stop(s, syscall.SIGTERM)
		const nameServerJournals = "services/08*/journal/*"
		s.hasFiles(nameServerJournals)
		s.host.start(s)
		change(inLog)
		c.askAll(bucketListing, "same", "changed-tree", "changed-log", "added-tree", "added-log")
		s.record()
		s.host.stop(s, syscall.SIGKILL)

		// Today's programs make the next backup. The store that is restored from it must have all
		// changes.
		s.useToday()
		s.inspect()
		s.host.start(s)
		backups.check([]backup{first, backups.backUp()})
		s.loseAndRestore()
	})
}

// TestFailedBackupsOfReleases lets a backup fail in each release. After the upgrade, ostor status
// must report that failure until a backup succeeds.
func TestFailedBackupsOfReleases(t *testing.T) {
	eachRelease(t, "0.5.0", func(s *store) {
		s.host = &serve{}
		s.host.create(s)
		s.host.start(s)
		backups := archive{store: s, name: "backups", secret: "OSTOR_BACKUP_PASSPHRASE=ein grünes Pferd"}
		backups.backUp()
		// The first backup records its runner. The second fails, because it has the wrong
		// passphrase.
		s.hasFiles("control/backups/maker.*")
		wrong := archive{store: s, name: backups.name, secret: "OSTOR_BACKUP_PASSPHRASE=ein blaues Pferd"}
		if out, err := wrong.output("backup", s.mount(), "--all", "--contents", "--running"); err == nil {
			s.Fatalf("a backup works with the wrong passphrase: %s", out)
		}
		s.hasFiles("control/backups/failed.*")
		s.host.stop(s, syscall.SIGKILL)

		s.useToday()
		s.inspect()
		s.host.start(s)
		if !s.reportsProblem("passphrase") {
			s.Error("status does not report the failed backup")
		}
		backups.backUp()
		if s.reportsProblem("passphrase") {
			s.Error("status still reports the failed backup")
		}
	})
}

// hasFiles checks that at least one file in the store's directory matches a glob pattern.
func (s *store) hasFiles(pattern string) {
	s.Helper()
	found, err := filepath.Glob(filepath.Join(s.mount(), pattern))
	if err != nil || len(found) == 0 {
		s.Fatalf("%s has not stored %s: %v", s.release.Version, pattern, err)
	}
}

// reportsProblem reports whether ostor-ctl status lists a problem that contains text.
func (s *store) reportsProblem(text string) bool {
	s.Helper()
	// Ignore the error, because status exits with 1 if it finds a problem.
	out, _ := s.rig.Command("ostor-ctl", "status", "--json").Output()
	var status struct{ Problems []json.RawMessage }
	must.Succeed(s.T, json.Unmarshal(out, &status))
	return slices.ContainsFunc(status.Problems, func(p json.RawMessage) bool {
		return strings.Contains(string(p), text)
	})
}
