//go:build linux

package upgrade

import (
	"strings"
	"syscall"
	"testing"

	"ostor/internal/testkit/must"
)

// TestClonesOfReleases checks the records with which clones are repaired. Each release makes a copy
// of a copy, which records the sources of its bytes. It also repairs a deleted object that only its
// copies still use, which leaves a hollow block. Today's programs must read the copies, and repair
// them again with the recorded sources. They must never serve the hollow block as the deleted
// object.
func TestClonesOfReleases(t *testing.T) {
	eachRelease(t, "0.5.0", func(s *store) {
		server := &serve{}
		backups := archive{store: s, name: "backups"}
		server.create(s)
		server.start(s)

		// Copy a range of the object "film" to the object "clip", and delete the film. Its blocks
		// stay, because the clip shares them.
		c := s.client("clones").manager().createBucket()
		film := content("film", 4<<20)
		clip := film[5 : 1<<20]
		c.put("film", film)
		part := c.begin("clip")
		part.add(1, "", c.source("film"), "X-Amz-Copy-Source-Range: bytes=5-1048575")
		part.complete()
		c.delete("film")
		s.awaitRecord("deleted, has clones")
		// The film is deleted, so this backup has only the bytes of the clip.
		backups.backUp()

		// A copy of the clip records which objects its bytes come from.
		c.put("copy", "", c.source("clip"))
		c.delete("clip")
		s.awaitRecord("made from")
		server.stop(s, syscall.SIGTERM)

		// Damage the film outside the clip. No backup has these bytes, so the repair leaves a
		// hollow block.
		s.damage(film[3<<20:])
		backups.run("fsck", s.mount(), "--payloads", "--repair")
		s.awaitRecord("with hollow blocks")

		// Today's programs find no damage, and read the copy.
		s.useToday()
		s.fsck()
		s.inspect()
		server.start(s)
		c.wantContent("copy", clip)
		server.stop(s, syscall.SIGTERM)

		// Damage bytes that the copy needs. Today's programs must find them in the backup of the
		// clip.
		s.damage(clip[1000:])
		server.startWith(s, "--backup-dir", s.path(backups.name))
		c.wantContent("copy", clip)
		// A read returns before the repair is written, so wait until fsck finds no damage.
		wait.For(s.T, "the repair", func() error {
			_, err := s.output("ostor-ctl", "fsck", s.mount(), "--payloads", "--running")
			return err
		})
		c.do(404, "GET film", "")
		server.stop(s, syscall.SIGTERM)
		s.fsck()
		s.awaitRecord("with hollow blocks")
	})
}

// awaitRecord waits until a record of an object server contains text, as ostor-ctl inspect dump
// prints it.
func (s *store) awaitRecord(text string) {
	s.Helper()
	var last error
	found := wait.Reached(func() bool {
		var dump string
		const objectServers = "10*" // the id of each object server begins with 10
		dump, last = s.dump(objectServers)
		return strings.Contains(dump, text)
	})
	if !found {
		must.Succeed(s.T, last)
		s.Fatalf("no record of an object server says %q", text)
	}
}
