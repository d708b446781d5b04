//go:build linux

package backup

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestLaterBackupsCostTheChanges checks that a backup after a small change reads and writes little,
// and changes no existing file of the repository. It also checks that a prune frees space.
func TestLaterBackupsCostTheChanges(t *testing.T) {
	begin(t)
	h := newHost(t).serve("--ns", "2", "--os", "2")
	repo := newDirectory(t)
	const size = 4 << 20     // the size of the large object
	const little = 200 << 10 // what a backup may read or write after a small change
	h.put("photos", "")
	h.put("photos/large", content("large", size))
	h.put("photos/copy", "", "X-Amz-Copy-Source: photos/large")
	h.put("photos/single", content("single", 1<<20))
	h.putMany("photos/small/", 256, 4096)
	h.backUp(repo)

	// The first backup stores the large object once for both of its names, and 2 MiB of other
	// objects. It packs them into few files.
	before := filesOf(t, repo.name)
	if len(before) > 30 || before.bytes() > size+2<<20+little {
		t.Errorf("the first backup has %d bytes in %d files", before.bytes(), len(before))
	}
	for _, step := range []struct {
		name   string
		change func()
		reads  bool // whether the next backup may read contents, to find out that it has them already
	}{
		{"no change", func() {}, false},
		{"an overwrite", func() { h.put("photos/small/7", content("new", 4096)) }, false},
		{"new tags", func() { h.put("photos/single?tagging", tagging) }, false},
		{"a copy", func() { h.put("photos/second", "", "X-Amz-Copy-Source: photos/large") }, true},
		{"a kill", func() {
			h.delete("photos/small/8")
			h.Kill()
			h.serve()
		}, false},
		{"a slot move", h.moveSlots, false},
		{"a stop", func() {
			h.delete("photos/small/9")
			h.Stop()
		}, false},
	} {
		step.change()
		made := h.backUp(repo)
		after := filesOf(t, repo.name)
		grown := after.bytes() - before.bytes()
		writesTooMuch := max(grown, made.Written) > little
		readsTooMuch := !step.reads && made.Read > little
		if writesTooMuch || readsTooMuch {
			t.Errorf("after %s the repository grows by %d bytes: %+v", step.name, grown, made)
		}
		for name, text := range after {
			if old, ok := before[name]; ok && old != text {
				t.Errorf("after %s the file %s has changed", step.name, name)
			}
		}
		before = after
	}
	h.restores(h.serve().view(), repo)

	// Once no snapshot has the large object under any name, a prune frees its space.
	for _, key := range []string{"large", "copy", "second"} {
		h.delete("photos/" + key)
	}
	h.backUp(repo)
	h.backUp(repo, "--backup-keep", now())
	if left := filesOf(t, repo.name).bytes(); left > size {
		t.Errorf("%d bytes are left, although no snapshot needs the large object", left)
	}
	h.restores(h.view(), repo)
}

// TestChangesSurviveKills checks that a backup stays incremental after kills and restarts of the
// server: it may read only a fifth of what the first backup has read.
func TestChangesSurviveKills(t *testing.T) {
	begin(t)
	h := newHost(t).serve("--ns", "2")
	repo := newDirectory(t)
	h.put("photos", "")
	h.putMany("photos/", 1000, 100)
	first := h.backUp(repo)
	for i := range 4 {
		h.delete(fmt.Sprint("photos/", i))

		// Each round restarts the server twice. The two bits of i choose a kill or a clean stop for
		// each restart, so the four rounds try all combinations.
		for _, kill := range []bool{i&1 == 0, i&2 == 0} {
			h.put(fmt.Sprint("photos/new", i, kill), content(fmt.Sprint(i, kill), 600))
			if kill {
				h.Kill()
			} else {
				h.Stop()
			}
			h.serve()
		}
		if made := h.backUp(repo); made.Read > first.Read/5 {
			t.Errorf("backup %d: %+v, the first: %+v", i, made, first)
		}
	}
	h.restores(h.view(), repo)
}

const tagging = "<Tagging><TagSet><Tag><Key>new</Key><Value>tag</Value></Tag></TagSet></Tagging>"

// moveSlots moves most slots of the first name server to the second.
func (h *host) moveSlots() {
	h.ctl("slots move", "--service", "0800000000000000", "--to", "0800000000000001", "--count", "1500")
}

// startSlowBackup starts a rate-limited first backup, and returns its process once it has stored a
// pack of contents.
func (h *host) startSlowBackup(repo repository) *harness.Process {
	h.Helper()
	backup := harness.Start(h.T, h.backupCommand(repo, "--backup-rate", "8MiB"), syscall.SIGKILL)
	rig.Wait.Every(10*time.Millisecond).Until(h.T, "the first contents", func() bool {
		return len(packsOf(h.T, repo)) > 0 || !backup.Running()
	})
	if !backup.Running() {
		h.Fatalf("the backup has ended too early: %v", backup.Wait())
	}
	return backup
}

// packsOf returns the names of the finished packs of contents in a repository.
func packsOf(t *testing.T, repo repository) []string {
	names, err := filepath.Glob(repo.name + "/contents/*/*")
	must.Succeed(t, err)
	return names
}

// fillForSlowBackup writes enough objects to fill several pack files of a repository, in buckets on
// all name servers. It returns their total size: 8 buckets with 7 objects of 1 MiB.
func (h *host) fillForSlowBackup() (bytes int) {
	for i := range 8 {
		h.put(fmt.Sprint("bucket", i), "")
		h.putMany(fmt.Sprint("bucket", i, "/"), 7, 1<<20)
	}
	return 56 << 20
}

// TestBackupDuringMaintenance checks that a running backup still saves the state at its start,
// although objects are deleted and overwritten, and slots move or an object server is removed.
func TestBackupDuringMaintenance(t *testing.T) {
	begin(t)
	// Each maintenance task gets its own store, because the removal of a service after a move of
	// slots would wait for 20 minutes.
	for _, chore := range []string{"move-slots", "remove-service"} {
		t.Run(chore, func(t *testing.T) {
			t.Parallel()
			h := newHost(t).serve("--ns", "2", "--os", "2")
			repo := newDirectory(t)
			h.fillForSlowBackup()
			want := h.view()
			backup := h.startSlowBackup(repo)
			if chore == "move-slots" {
				h.moveSlots()
			}
			for i := range 8 {
				h.delete(fmt.Sprint("bucket", i, "/6"))
				h.put(fmt.Sprint("bucket", i, "/5"), "overwritten")
			}
			if chore == "remove-service" {
				h.ctl("remove-service", "1000000000000001")
			}

			// The snapshot must show the state before these changes, and the next backup must
			// recognise the contents that have moved.
			must.Succeed(t, backup.Wait())
			h.restores(want, repo)
			if next := h.backUp(repo); next.Written > 512<<10 {
				t.Errorf("moved contents are stored again: %+v", next)
			}
			h.restores(h.view(), repo)
		})
	}
}

// TestKilledCommandsContinue checks that a killed backup and a killed restore can be run again, and
// that nobody can use their half-finished results.
func TestKilledCommandsContinue(t *testing.T) {
	begin(t)
	h := newHost(t).serve()
	repo := newDirectory(t)
	size := h.fillForSlowBackup()

	// A killed backup leaves no snapshot, but the next backup reuses the contents that the killed
	// one has stored.
	h.startSlowBackup(repo).Kill()
	next := newHost(t)
	next.exits(1, "no .*backup", next.restoreCommand(repo))
	if made := h.backUp(repo); made.Written >= size {
		t.Errorf("the backup has begun anew: %+v", made)
	}

	// After a killed restore, the store must refuse to start until a second restore has finished.
	restore := harness.Start(t, next.restoreCommand(repo), syscall.SIGKILL)
	rig.Wait.Every(time.Millisecond).Until(t, "restored contents", func() bool {
		return poolBytes(next.Dir) > 1<<20 || !restore.Running()
	})
	restore.Kill()
	if restore.Wait() != nil { // On a busy machine, the restore can finish before the kill.
		server := harness.Start(t, next.ServeCommand(), syscall.SIGKILL)
		if _, err := server.WaitServed(rig.Timeout); err == nil || !strings.Contains(server.Log(), "restore") {
			t.Fatalf("serve after a killed restore: %v", err)
		}
		next.run(next.restoreCommand(repo))
	}
	next.ctl("fsck", "--payloads", "--orphan-age", "1ms")
	next.serve().shows(h.view())
}

// TestKilledBackupReleasesGarbage checks that the store still frees the space of deleted objects
// after a backup was killed.
func TestKilledBackupReleasesGarbage(t *testing.T) {
	begin(t)
	h := newHost(t).serve()
	repo := newDirectory(t)
	size := h.fillForSlowBackup()
	full := poolBytes(h.Dir)
	h.startSlowBackup(repo).Kill()

	// Delete all objects. The names without a slash in the view are the buckets.
	for version := range h.view() {
		if strings.Contains(version, "/") {
			h.delete(version)
		}
	}
	rig.Wait.Until(t, "free space", func() bool { return poolBytes(h.Dir) < full-int64(size)/4 })
}

// poolBytes returns the disk space that the pool files below dir take.
func poolBytes(dir string) (n int64) {
	filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && strings.HasPrefix(info.Name(), "pool-") {
			n += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil // Ignore errors, because the running server creates and removes files.
	})
	return n
}

// TestEvery checks that each snapshot of `backup --every` is a state that the store really had. It
// writes rising numbers round-robin to keys on several name servers, so in each real state the keys
// have consecutive numbers.
func TestEvery(t *testing.T) {
	begin(t)
	h := newHost(t).serve("--ns", "3")
	repo := newDirectory(t)
	const keys = 12
	written := 0
	write := func() {
		// Pad the number to 5000 bytes, so that the object is stored on an object server.
		h.put(fmt.Sprint("bucket", written%keys, "/key"), fmt.Sprintf("%5000d", written))
		written++
	}
	for i := range keys {
		h.put(fmt.Sprint("bucket", i), "")
		write()
	}
	backup := harness.Start(t, h.backupCommand(repo, "--every", "1s", "--running"), syscall.SIGKILL)
	// The command prints one line for each snapshot.
	printed := func() int { return strings.Count(backup.Printed(), "\n") }

	// least[i] is a lower bound for the number of writes that snapshot i must contain.
	least := map[int]int{}

	// writeForSnapshots keeps writing until n more snapshots are made.
	writeForSnapshots := func(n int) {
		n += printed()
		rig.Wait.Every(time.Millisecond).Until(t, "more snapshots", func() bool {
			write()
			// One more snapshot may be finished but not printed yet, and the next may have begun.
			// So only the snapshot after these two is sure to have this write.
			least[printed()+2] = written
			return printed() >= n || !backup.Running()
		})
	}
	writeForSnapshots(2)
	h.Kill()
	h.serve()
	writeForSnapshots(2)
	if err := backup.Stop(syscall.SIGTERM, rig.Timeout); err != nil || printed() < 4 {
		t.Fatalf("the backup ends with %v after %d snapshots", err, printed())
	}

	// Restore each snapshot, and read the number in each key.
	for i, line := range slices.Collect(strings.Lines(backup.Printed())) {
		then := h.restored(repo, "--at", harness.Decode[snapshot](t, line).Time)
		numbers := make([]int, keys)
		for k := range numbers {
			numbers[k] = harness.Decode[int](t, then.do(200, "GET", fmt.Sprint("bucket", k, "/key"), "").Body)
		}
		// The numbers count from 0, so a snapshot has newest+1 writes.
		newest := slices.Max(numbers)
		consecutive := newest-slices.Min(numbers) == keys-1
		if !consecutive || newest+1 < least[i] {
			t.Errorf("snapshot %d has the writes %v, and began after %d writes", i, numbers, least[i])
		}
		then.lose()
	}
}

// TestTwoVolumes backs up a stopped volume and a running one, which have buckets of the same name.
func TestTwoVolumes(t *testing.T) {
	begin(t)
	h := newHost(t)
	next := newHost(t)
	repo := newDirectory(t)
	keys := map[string]harness.Keys{}
	views := map[string]facts{}

	// Create and fill two volumes. The first is stopped afterwards, and the second keeps running.
	// Clearing h.Keys makes the client take the keys of the new volume's first user.
	for i, flag := range []string{"--ns=2", "--add"} {
		id := harness.VolumeIn(t, h.Run("ostor", "init", h.Dir, "--json", flag)).ID
		h.Keys = harness.Keys{}
		h.serve("--volume", id).fill()
		h.put("photos/"+id, content(id, 9000))
		keys[id] = h.Keys
		views[id] = h.view()
		if i == 0 {
			h.Stop()
		}
	}
	h.backUp(repo)
	h.lose()
	next.run(next.restoreCommand(repo, "--ns", "3", "--os", "2"))

	// One restore has brought back both volumes. A restore of a bucket must use the right volume
	// too.
	for id, want := range views {
		next.ctl("fsck", "--payloads", "--volume", id)
		next.Keys = keys[id]
		next.serve("--volume", id).shows(want)
		next.delete("photos/" + id)
		next.run(next.bucketCommand(repo, "photos", "--volume", id))
		next.shows(want)
		next.Stop()
	}
}
