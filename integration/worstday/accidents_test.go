//go:build linux

package worstday

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// Most of these constants are titles of sections in the manual. copyWarning and copyProblem are
// what ostor says about a copied store, and objects is the number of objects in a filled store.
const (
	namesAndKey   = "Make a name backup"
	wholeStore    = "Back up by hand or from cron"
	restoreStore  = "Restore a whole store"
	restoreBucket = "Restore a bucket or prefix"
	restore       = "A name server is damaged or gone"
	copyWarning   = "the files of this service are a copy"
	copyProblem   = "are a copy, perhaps made while ostor ran"
	objects       = 60
)

// accidents has a function for each section of docs/reference/repair.md, by its title. The function
// causes the accident, runs the commands of the section, and checks their effect. commands has the
// section's blocks of commands, in order. The number behind each script in s.run is the exit code
// that the script must have.
var accidents = map[string]func(s *store, commands []string){
	namesAndKey: func(s *store, commands []string) {
		s.upFilled()
		s.run(commands[0], 0)
		backups, err := filepath.Glob(filepath.Join(s.names, "*", "08*.all"))
		must.Succeed(s, err)
		if len(backups) != 2 {
			s.Errorf("backups of two name servers: %q", backups)
		}
		sameFile(s, filepath.Join(s.names, "cluster.key"), filepath.Join(s.Dir, "control", "cluster.key"))
	},

	wholeStore: func(s *store, commands []string) {
		s.upFilled()
		for range 2 { // The second run must keep the key that the first run has made.
			s.run(commands[0]+commands[1], 0)
		}
		if said := s.run(`ostor-ctl backup --list --backup-dir "$BACKUP"`, 1); !strings.Contains(said, "encrypted") {
			s.Errorf("without the key: %s", said)
		}
	},

	restoreStore: func(s *store, commands []string) {
		s.upFilled()
		s.run(s.block(wholeStore, 0)+s.block(wholeStore, 1), 0)
		s.down()
		must.Succeed(s, os.RemoveAll(s.Dir))
		s.run(commands[0], 0)
		s.up()
		s.checkObjects(objects)
	},

	restoreBucket: func(s *store, commands []string) {
		s.upFilled()
		s.run(s.block(wholeStore, 0)+s.block(wholeStore, 1), 0)
		asTyped := strings.NewReplacer("photos", bucket, "2026-12-22T10:00:00Z", time.Now().Format(time.RFC3339Nano))
		s.remove(key("a", 1))
		s.upload(key("a", 2), "other bytes")
		s.put("newer", 3)
		s.run(s.block(wholeStore, 0)+s.block(wholeStore, 1)+asTyped.Replace(commands[0]), 0)
		s.checkObjects(objects + 3)
	},

	"Copy a stopped store": func(s *store, commands []string) {
		s.upFilled()
		s.down()
		s.run(commands[0], 0)
		must.Succeed(s, os.RemoveAll(s.Dir))

		// Another host serves the copy of the store directly from the backup directory.
		lost := s.Dir
		s.Store = s.OnAnotherHost()
		s.Dir = filepath.Join(s.backup, "store")
		s.up()
		s.checkObjects(objects)
		if said := s.down(); strings.Contains(said, copyWarning) {
			s.Errorf("a copy of the stopped store is suspected:\n%s", said)
		}

		// A third host restores the copy of the store to the store's old path.
		s.Dir = lost
		must.Succeed(s, os.Mkdir(s.Dir, 0o700))
		s.Store = s.OnAnotherHost()
		s.run(commands[1], 0)
		s.up()
		s.checkObjects(objects)
		if said := s.down(); strings.Contains(said, copyWarning) {
			s.Errorf("a store that was checked is suspected:\n%s", said)
		}
	},

	"The store is empty": func(s *store, _ []string) {
		s.upFilled()
		s.down()
		must.Succeed(s, os.Rename(s.Dir, s.Dir+".away")) // Simulate an unmounted file system.
		must.Succeed(s, os.Mkdir(s.Dir, 0o700))
		if said := s.refusal(serve); !strings.Contains(said, "there is no store in "+s.Dir+" any more") {
			s.Errorf("started on an empty mount point: %s", said)
		}
		must.Succeed(s, os.Remove(s.Dir)) // This fails unless the refused start has left the directory empty.
		must.Succeed(s, os.Rename(s.Dir+".away", s.Dir))
		s.up()
		s.checkObjects(objects)
	},

	"Serve a store on another host": func(s *store, commands []string) {
		s.Env = append(s.Env, "OSTOR_PROFILE=fast")
		s.upFilled()
		s.kill()
		s.Store = s.OnAnotherHost()
		if said := s.refusal(serve); !strings.Contains(said, "takeover") {
			s.Errorf("another host starts without a word: %s", said)
		}
		begin := time.Now()
		s.upAs("exec " + commands[0])
		const wait = 9400 * time.Millisecond // The wait of one takeover with the profile "fast".
		if took := time.Since(begin); took < wait {
			s.Errorf("the takeover took %v, want a wait of %v", took, wait)
		}
		s.checkObjects(objects)
		log := s.down()

		// All five servers must have begun to wait for the former owners before the first server
		// became an owner.
		if before, _, _ := strings.Cut(log, "ownership acquired"); strings.Count(before, "waiting until a former") < 5 {
			s.Errorf("the five services did not wait at the same time:\n%s", log)
		}
	},

	"Files of an object server are damaged": func(s *store, commands []string) {
		s.upFilled()
		s.down()

		// Each of the three object servers loses another kind of file.
		for id, pattern := range map[string]string{
			"1000000000000000": "tree-*", "1000000000000001": "log-*", "1000000000000002": "manifest",
		} {
			for _, f := range s.files(id, pattern) {
				must.Succeed(s, os.Remove(f))
			}
		}
		said := s.refusal(serve)
		if !strings.Contains(said, "services/10") || !strings.Contains(said, "fsck --rebuild") {
			s.Errorf("the start does not say which file is missing, and what to do: %s", said)
		}
		s.run(commands[0], 0)
		if said := s.run(commands[1], 1); !strings.Contains(said, "nothing is missing") {
			s.Errorf("after a complete rebuild accept-loss says: %s", said)
		}
		s.up()
		s.checkObjects(objects)
	},

	"The directory of an object server is gone": func(s *store, commands []string) {
		s.upFilled()
		s.down()
		must.Succeed(s, os.RemoveAll(s.service("1000000000000001")))
		if said := s.refusal(serve); !strings.Contains(said, "accept-loss") {
			s.Errorf("the start does not say what to do: %s", said)
		}
		s.run(commands[0], 0)
		s.up()
		whole, lost := s.read("ContentLost")
		if len(lost) == 0 || len(whole)+len(lost) != objects {
			s.Errorf("%d objects are whole and %d lost, of %d", len(whole), len(lost), objects)
		}
		s.down()
		checkListed(s, s.run(commands[1], 1), lost)
		s.up()
		s.put("a", objects) // Upload all objects again.
		s.checkObjects(objects)
		s.down()
		s.run(commands[1], 0)
	},

	restore: func(s *store, commands []string) {
		s.up()
		// Move all names to the name server that will be lost.
		s.run("ostor-ctl slots move --service 0800000000000000 --to 0800000000000001 --count 2048", 0)
		s.put("a", objects)
		s.run(s.block(namesAndKey, 0), 0)

		// Save the pool files, then delete half of the objects, and wait until they are freed.
		s.down()
		s.run(`cd "$OSTOR_MOUNT" && cp -a --parents services/10*/gen/*/pool-* "$BACKUP"`, 0)
		s.up()
		var deleted []string
		for i := range 30 {
			deleted = append(deleted, key("a", i))
		}
		s.remove(deleted...)
		s.awaitFreed(len(deleted))
		s.down()

		// Put the old pool files back. The accident is meant to happen while the freed blocks still
		// have their bytes. But on a slow machine, the janitor has had time to return them to the
		// file system.
		s.run(`cp -a "$BACKUP/services" "$OSTOR_MOUNT"`, 0)
		must.Succeed(s, os.RemoveAll(s.service("0800000000000001")))
		s.run(commands[0], 0)
		s.up()
		whole, lost := s.read("ContentLost")
		back := slices.DeleteFunc(slices.Clone(deleted), func(k string) bool { return !slices.Contains(whole, k) })
		if len(lost) > 0 || len(back) != len(deleted) || len(whole) != objects {
			s.Errorf("%d objects are whole, %d of them were deleted after the backup, and %d are lost", len(whole),
				len(back), len(lost))
		}

		// The status must ask to confirm the restored names, until the operator has done so.
		const reminder = "ostor-ctl confirm-names"
		if said := s.status(); !strings.Contains(said, reminder) {
			s.Errorf("status does not ask to confirm the names:\n%s", said)
		}
		s.run(commands[1], 0)
		if said := s.status(); strings.Contains(said, reminder) {
			s.Errorf("status still asks to confirm the names:\n%s", said)
		}
	},

	"Roll back to a name backup": func(s *store, commands []string) {
		// The server keeps garbage for two weeks, while all other commands of the test have a
		// garbage delay of 10 ms.
		up := func() { s.upWith("--garbage-delay 336h") }
		backup := s.block(namesAndKey, 0)
		up()
		s.put("a", objects)
		s.run(backup, 0)

		// After the first backup, delete half of the objects, and overwrite the others.
		var deleted []string
		for i := range objects {
			if i%2 == 0 {
				deleted = append(deleted, key("a", i))
				continue
			}
			s.upload(key("a", i), "other bytes")
		}
		s.remove(deleted...)
		s.run(backup, 0)
		s.down()
		s.run(backup, 0) // This backup opens the stopped name servers itself.
		up()
		s.run("ostor-ctl slots move --service 0800000000000000 --to 0800000000000001 --count 2048", 0)
		s.put("b", objects) // New objects would reuse the deleted objects' blocks, if these were free.
		s.run(backup, 0)
		s.down()

		// Roll back to the first of the four backups.
		times := regexp.MustCompile(`(?m)^\S+Z`).FindAllString(s.run(commands[0], 0), -1)
		if len(times) != 4 {
			s.Fatalf("the list has the times %q", times)
		}
		s.run(strings.Replace(commands[1], "2026-12-22T10:00:00Z", times[0], 1), 0)
		up()
		s.checkObjects(objects)
		s.down()
		s.run(commands[2], 0)
		up()
		s.checkObjects(objects)
	},

	"A restore was interrupted": func(s *store, commands []string) {
		s.upFilled()
		s.run(s.block(namesAndKey, 0), 0)
		s.down()
		for _, command := range commands {
			// Create the file that an interrupted restore leaves behind.
			volumes, err := filepath.Glob(filepath.Join(s.Dir, "volumes", "*"))
			must.Succeed(s, err)
			must.Succeed(s, os.WriteFile(filepath.Join(volumes[0], "restoring.2026-12-22T10-00-00Z"), nil, 0o600))
			if said := s.refusal(serve); !strings.Contains(said, "restore DIR --all --at 2026-12-22T10:00:00Z") {
				s.Errorf("the start does not say what to do: %s", said)
			}
			s.run(command, 0)
			s.up()
			s.checkObjects(objects)
			s.down()
		}
	},

	"A file of the next start is damaged": func(s *store, commands []string) {
		s.upFilled()
		s.flip(filepath.Join(s.Dir, "control", "cluster.key"), 0)
		rig.Wait.Every(time.Second).Until(s, "the advice", func() bool {
			return strings.Contains(s.status(), "restore-files")
		})
		s.down()
		s.refusal(serve)
		s.run(commands[0], 0)
		s.up()
		s.checkObjects(objects)
		if said := s.status(); strings.Contains(said, "cluster.key") {
			s.Errorf("the status still reports the key:\n%s", said)
		}
	},

	"The cluster key is gone": func(s *store, commands []string) {
		s.upFilled()
		s.run(s.block(namesAndKey, 0), 0)
		s.down()
		key := filepath.Join(s.Dir, "control", "cluster.key")

		// The manual's first block of commands puts a copy of the cluster key back. The second
		// block needs no copy, and gives the users new access keys.
		for i, command := range commands {
			must.Succeed(s, os.Remove(key))
			if said := s.refusal(serve); !strings.Contains(said, "the cluster key is lost") {
				s.Errorf("the start does not say what is missing: %s", said)
			}
			said := s.run(command, 0)
			if i == 1 && !strings.Contains(said, "user admin@ostor.local has a new key pair: access key ") {
				s.Errorf("no new access key: %s", said)
			}
			s.Keys = harness.Keys{} // Forget the keys, so that up asks for the present ones.
			s.up()
			s.checkObjects(objects)
			s.down()
		}
	},

	"You only have a copy of a running store": func(s *store, commands []string) {
		s.upFilled()
		s.copyRunning("services/10*")
		s.put("b", objects) // The copy gets the names of these objects, but not their bytes.
		s.copyRunning("services/08* control volumes")
		s.kill()
		must.Succeed(s, os.RemoveAll(s.Dir))
		must.Succeed(s, os.Rename(filepath.Join(s.backup, "store"), s.Dir))
		s.up()
		if said := s.status(); strings.Count(said, copyProblem) != 1 {
			s.Errorf("the status does not name the copy once:\n%s", said)
		}
		if said := s.down(); strings.Count(said, copyWarning) != 5 {
			s.Errorf("no warning for each of the five services:\n%s", said)
		}

		// The manual's command must list the lost objects. Once they are deleted, it succeeds.
		said := s.run(commands[0], 1)
		s.up()
		whole, lost := s.read("ContentLost")
		if len(whole) < objects || len(lost) == 0 {
			s.Errorf("%d objects are whole and %d lost", len(whole), len(lost))
		}
		checkListed(s, said, lost)
		s.remove(lost...)
		s.down()
		s.run(commands[0], 0)
		s.up()
		s.checkObjects(len(whole))
		if said := s.status() + s.down(); strings.Contains(said, copyWarning) || strings.Contains(said, copyProblem) {
			s.Errorf("a store that was checked is suspected:\n%s", said)
		}
	},

	"The end of a log is missing": func(s *store, commands []string) {
		s.upFilled()
		s.down()

		// Create a file whose name says that the log had far more records than it has.
		roots := s.files("0800000000000000", "roots")
		harness.WriteFile(s, filepath.Join(filepath.Dir(roots[len(roots)-1]), "durable-00000000000000999999"), "")
		if said := s.refusal(serve); !strings.Contains(said, "record 999999 was durable") ||
			!strings.Contains(said, "accept-loss") {
			s.Errorf("the start does not say what is missing, and what to do: %s", said)
		}
		s.run(commands[0], 0)
		s.up()
		s.checkObjects(objects)
	},

	"Contents are lost": func(s *store, commands []string) {
		s.upFilled()
		s.down()
		for _, id := range []string{"1000000000000000", "1000000000000001", "1000000000000002"} {
			for _, f := range slices.Concat(s.files(id, "pool-*"), s.files(id, "tree-*"), s.files(id, "log-*")) {
				must.Succeed(s, os.Remove(f))
			}
		}
		said := s.run(commands[0], 1)
		s.up()
		if said := s.run(commands[1], 3); !strings.Contains(said, "is lost: reads get 410") {
			s.Errorf("status does not report the loss:\n%s", said)
		}
		_, lost := s.read("ContentLost")
		checkListed(s, said, lost)
		s.remove(lost...)
		// Ignore the exit code of status, which depends on the free space.
		if said, _ := s.Shell(commands[1]).CombinedOutput(); bytes.Contains(said, []byte("is lost")) {
			s.Errorf("status still reports the loss:\n%s", said)
		}
	},

	"Find all damaged objects": func(s *store, commands []string) {
		s.upFilled()
		s.down()
		victim := key("a", 7)
		damage(s, content(victim))
		said := s.run(commands[0], 1)
		checkListed(s, said, []string{victim})
		s.up()
		if whole, lost := s.read("InternalError"); len(whole) != objects-1 || !slices.Equal(lost, []string{victim}) {
			s.Errorf("%d objects are whole, damaged are %q", len(whole), lost)
		}
		s.put("a", objects)
		s.checkObjects(objects)
	},

	"A service does not start": func(s *store, _ []string) {
		s.upFilled()
		s.down()
		dir := s.service("1000000000000001")
		away := filepath.Join(s.backup, "away")
		must.Succeed(s, os.Rename(dir, away))
		if said := s.refusal(serve); !strings.Contains(said, "1000000000000001") {
			s.Errorf("the start does not name the service: %s", said)
		}
		must.Succeed(s, os.RemoveAll(dir))
		must.Succeed(s, os.Rename(away, dir))
		s.up()
		s.checkObjects(objects)
	},

	// This section has no commands. Its messages need separate processes, so
	// fuse.TestOneNameServerAway tests them.
	"A name server is down": testedElsewhere,

	// This section needs systemd, so packages.TestRecovery tests it.
	"Stop and start ostor": testedElsewhere,

	"A version number is damaged": func(s *store, commands []string) {
		s.upFilled()
		s.down()
		manifest := s.files("0800000000000000", "manifest")[0]
		b, err := os.ReadFile(manifest)
		must.Succeed(s, err)
		const versionAt = 8 // the offset of the version number in a manifest
		b[versionAt] ^= 0x40
		must.Succeed(s, os.WriteFile(manifest, b, 0o600))
		said := s.run(s.block("Inspect files", 0), 1)
		if !strings.Contains(said, manifest+"+") || !strings.Contains(said, "the manifest has version") {
			s.Errorf("inspect does not name the place:\n%s", said)
		}
		s.run(strings.Replace(commands[0], "FILE", manifest, 1), 0)
		s.up()
		s.checkObjects(objects)
	},

	"Check a store": func(s *store, commands []string) {
		s.upFilled()
		s.run(commands[0], 1) // The offline check must fail while the services run.
		s.run(commands[1], 0)
		s.down()
		s.run(commands[0], 0)
	},

	"The trash": func(s *store, commands []string) {
		s.up()
		s.run("ostor-ctl slots move --service 0800000000000000 --to 0800000000000001 --count 2048", 0)
		s.run(s.block(namesAndKey, 0), 0)
		s.put("a", objects) // The restore turns these objects into orphans.
		s.down()
		s.run(s.block(restore, 0)+s.block(restore, 1), 0)
		s.run("ostor-ctl fsck --repair --believe-orphans --orphan-age 1ms", 0)

		// The repair has moved the orphans to the trash. Take one, and save its bytes to a file.
		s.up()
		list := s.run(commands[0], 0)
		found := regexp.MustCompile(`([0-9a-f]{32})\s+(10[0-9a-f]{14})`).FindStringSubmatch(list)
		if found == nil {
			s.Fatalf("the trash is empty:\n%s", list)
		}
		s.run(strings.NewReplacer("OBJECT", found[1], "1000000000000000", found[2]).Replace(commands[1]), 0)
		s.run(commands[2], 0)
		saved, err := os.ReadFile(s.Path("saved"))
		must.Succeed(s, err)
		for i := range objects {
			if bytes.Equal(saved, content(key("a", i))) {
				return
			}
		}
		s.Errorf("the %d saved bytes belong to no object", len(saved))
	},

	"Inspect files": func(s *store, commands []string) {
		s.upFilled()
		s.down()
		if said := s.run(commands[0], 0); !strings.Contains(said, "damages=0") {
			s.Errorf("no summary:\n%s", said)
		}
		damage(s, content(key("a", 7)))
		if said := s.run(commands[0], 1); !regexp.MustCompile(`pool-\S+\+\d+ DAMAGE`).MatchString(said) {
			s.Errorf("inspect does not name the damaged block:\n%s", said)
		}
	},
}

// testedElsewhere stands for a section that another package tests. It only checks that the section
// has no commands which this package should run.
func testedElsewhere(s *store, commands []string) {
	if len(commands) > 0 {
		s.Errorf("no test runs %q", commands)
	}
}

// status returns what `ostor-ctl status` prints. It ignores the exit code, which depends on the
// free space.
func (s *store) status() string {
	said, _ := s.Shell("ostor-ctl status").CombinedOutput()
	return string(said)
}

// checkListed checks that the output of a command names each of the keys exactly once.
func checkListed(s *store, said string, keys []string) {
	s.Helper()
	for _, k := range keys {
		if n := strings.Count(said, "bucket "+bucket+`, key "`+k+`"`); n != 1 {
			s.Errorf("%s is in the list %d times:\n%s", k, n, said)
			return
		}
	}
}

// damage flips a bit of the object with the given content, in its pool file.
func damage(s *store, content []byte) {
	s.Helper()
	// These are the ids of the store's three object servers.
	for _, id := range []string{"1000000000000000", "1000000000000001", "1000000000000002"} {
		for _, name := range s.files(id, "pool-*") {
			b, err := os.ReadFile(name)
			must.Succeed(s, err)
			if at := bytes.Index(b, content[:64]); at >= 0 {
				b[at] ^= 1
				must.Succeed(s, os.WriteFile(name, b, 0o600))
				return
			}
		}
	}
	s.Fatal("the content is in no pool file")
}

func sameFile(s *store, a, b string) {
	s.Helper()
	if harness.ReadFile(s, a) != harness.ReadFile(s, b) {
		s.Errorf("%s and %s differ", a, b)
	}
}
