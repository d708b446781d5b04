//go:build linux

package upgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"

	"ostor/discovery"
	"ostor/internal/testkit/must"
)

// TestRepairsOfReleases lets each release repair a damaged object from a backup. Today's programs
// must read the repaired block without that backup, keep the record of the repair, and record their
// own repairs too.
func TestRepairsOfReleases(t *testing.T) {
	eachRelease(t, "0.4.0", func(s *store) {
		server := &serve{}
		backups := archive{store: s, name: "backups"}
		startWithBackups := func() { server.startWith(s, "--backup-dir", s.path(backups.name)) }
		server.create(s)
		server.start(s)
		c := s.client("repairs").manager().createBucket()
		// The release will repair the object "early", and today's programs will repair the object
		// "late". "early" has two blocks, of which only the first gets damaged.
		early := content("early", 9<<20)
		late := content("late", 300_000)
		c.put("early", early)
		c.put("copy", "", c.source("early"))
		c.put("late", late)
		c.askAll(bucketListing, "early", "copy", "late")
		s.record()
		backups.backUp()
		server.stop(s, syscall.SIGTERM)

		// Reading the damaged object makes the release repair it.
		s.damage(early)
		startWithBackups()
		c.wantContent("early", early)
		recorded := s.awaitRepairs(1)
		server.stop(s, syscall.SIGKILL)

		// Today's programs run without the backup, and must read the repaired block.
		s.useToday()
		s.fsck()
		s.inspect()
		server.start(s)
		s.compare("after the upgrade")
		if shown := s.awaitRepairs(1); !reflect.DeepEqual(shown, recorded) {
			s.Errorf("status shows the repairs %+v, and has shown %+v", shown, recorded)
		}
		server.stop(s, syscall.SIGTERM)

		// With the backup, today's programs repair a second object. The copy must stay readable
		// after its origin, which the release has repaired, is deleted.
		s.damage(late)
		startWithBackups()
		c.wantContent("late", late)
		s.awaitRepairs(2)
		c.delete("early")
		c.wantContent("copy", early)
		server.stop(s, syscall.SIGTERM)
		s.fsck()
	})
}

// damage finds the beginning of body in the pool files of the stopped store, and flips a bit there.
func (s *store) damage(body string) {
	s.Helper()
	files, err := filepath.Glob(s.mount() + "/services/*/gen/*/pool-*")
	must.Succeed(s.T, err)
	for _, name := range files {
		b, err := os.ReadFile(name)
		must.Succeed(s.T, err)
		const searchedBytes = 32 // enough to be unique, because the content is pseudo-random
		if at := bytes.Index(b, []byte(body[:searchedBytes])); at >= 0 {
			flipBit(s.T, name, int64(at))
			return
		}
	}
	s.Fatalf("none of %d pool files has the object", len(files))
}

// flipBit inverts the lowest bit of the byte at offset in a file.
func flipBit(t *testing.T, name string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	must.Succeed(t, err)
	defer f.Close()
	var b [1]byte
	_, err = f.ReadAt(b[:], offset)
	must.Succeed(t, err)
	b[0] ^= 1
	_, err = f.WriteAt(b[:], offset)
	must.Succeed(t, err)
}

// awaitRepairs waits until ostor-ctl status finds no problem, and reports this number of repaired
// objects. It returns the reported repairs.
func (s *store) awaitRepairs(objects int64) discovery.Repairs {
	s.Helper()
	var status struct{ Repairs discovery.Repairs }
	wait.For(s.T, "the repairs", func() error {
		out, err := s.output("ostor-ctl", "status", "--json")
		if err != nil {
			return err
		}
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return err
		}
		if status.Repairs.Repaired != objects {
			return fmt.Errorf("status shows %+v, want %d repaired objects", status.Repairs, objects)
		}
		return nil
	})
	return status.Repairs
}
