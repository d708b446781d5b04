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
		h := &serve{}
		a := archive{store: s, name: "backups"}
		h.create(s)
		h.start(s)
		c := s.client("clones").manager().create()
		film := content("film", 4<<20)
		clip := film[5 : 1<<20]
		c.put("film", film)
		part := c.begin("clip")
		part.add(1, "", c.source("film"), "X-Amz-Copy-Source-Range: bytes=5-1048575")
		part.complete()
		c.delete("film")
		s.awaitRecord("deleted, has clones")
		a.backUp() // the film is deleted, so the backup has only the bytes of the clip
		c.put("copy", "", c.source("clip"))
		c.delete("clip")
		s.awaitRecord("made from")
		h.stop(s, syscall.SIGTERM)
		s.damage(film[3<<20:])
		a.run("fsck", s.mount(), "--payloads", "--repair")
		s.awaitRecord("with hollow blocks")

		s.useToday()
		s.fsck()
		s.inspect()
		h.start(s)
		c.wantContent("copy", clip)
		h.stop(s, syscall.SIGTERM)

		s.damage(clip[1000:])
		h.startWith(s, "--backup-dir", s.path(a.name))
		c.wantContent("copy", clip)
		// A read returns before the repair is written, so wait until fsck finds no damage.
		wait.For(s.T, "the repair", func() error {
			_, err := s.output("ostor-ctl", "fsck", s.mount(), "--payloads", "--running")
			return err
		})
		c.do(404, "GET film", "")
		h.stop(s, syscall.SIGTERM)
		s.fsck()
		s.awaitRecord("with hollow blocks")
	})
}

// awaitRecord waits until the output of inspect dump for the object servers contains text.
func (s *store) awaitRecord(text string) {
	s.Helper()
	var last error
	found := wait.Reached(func() bool {
		var dump string
		dump, last = s.dump("10*")
		return strings.Contains(dump, text)
	})
	if !found {
		must.Succeed(s.T, last)
		s.Fatalf("no record of an object server says %q", text)
	}
}
