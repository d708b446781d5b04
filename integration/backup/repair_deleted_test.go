//go:build linux

package backup

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

var film = content("film", 4<<20)

// repairDeletedFilm sets up an object that has a name again, but has lost its bytes. It deletes
// photos/film, of which photos/clip is a range copy, and damages the film outside of that range. A
// repair then keeps only the bytes that the clip needs, and a name backup brings back the film's
// name. It returns a repository that has the film's bytes.
func (h *host) repairDeletedFilm() repository {
	h.Helper()
	repo := newDirectory(h.T)
	names := newDirectory(h.T)
	h.serve().put("photos", "")
	h.put("photos/film", film)
	h.copyRange("photos/film", "photos/clip", 5, 1<<20)
	h.backUp(repo)

	// Make the name backup, delete the film, and wait until its object server has learned of that.
	h.run(h.at(names, "backup", h.Dir, "--all", "--contents=false"))
	h.delete("photos/film")
	h.backUp(repo)
	rig.Wait.Until(h.T, "the deletion", func() bool {
		out, _ := h.Command("ostor-ctl", "inspect", "dump", h.Dir+"/services/1000000000000000").Output()
		return bytes.Contains(out, []byte("deleted, has clones"))
	})

	// Damage the last MiB of the film, which the clip does not use.
	h.Stop()
	h.rot(film[3<<20:])
	h.ctl("fsck", "--payloads", "--repair")
	h.exits(0, "bytes of 1 name are missing", h.at(names, "restore", h.Dir, "--all"))
	return repo
}

// TestDeletedSourceOfACopyComesBack starts from the state that repairDeletedFilm sets up: an object
// was deleted and damaged, and then a name backup has brought its name back. fsck --repair must
// restore the object's bytes from the repository, although a copy of a range still uses its object
// id. fsck --rebuild must refuse to bring the object back. The state is set up once with the
// programs of the working tree, and once with each release since 0.4.0.
func TestDeletedSourceOfACopyComesBack(t *testing.T) {
	begin(t)
	repairers := []string{"today"}
	for _, r := range releases.Since(t, "0.4.0") {
		repairers = append(repairers, r.Version)
	}
	for _, repairer := range repairers {
		t.Run(repairer, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			today := h.Programs
			if repairer != "today" {
				h.Programs = rig.Programs(releases.Since(t, repairer)[0].Bin(t))
			}
			repo := h.repairDeletedFilm()
			h.Programs = today
			h.exits(1, "damaged after its deletion", h.Command("ostor-ctl", "fsck", h.Dir, "--rebuild"))
			h.serve().do(410, "GET", "photos/film", "")
			// The clip is the MiB of the film that begins at offset 5.
			h.wantContent("photos/clip", film[5:][:1<<20])
			h.Stop()
			h.exits(0, "repaired.*photos/film", h.at(repo, "fsck", h.Dir, "--repair"))
			h.ctl("fsck", "--payloads")
			h.serve().wantContent("photos/film", film)
			h.wantContent("photos/clip", film[5:][:1<<20])
		})
	}
}

// TestManualFindsWhat040HasHarmed checks that the commands in docs/reference/upgrades.md find an
// object that a repair and a rebuild by release 0.4.0 have left with wrong bytes.
func TestManualFindsWhat040HasHarmed(t *testing.T) {
	begin(t)
	h := newHost(t)
	today := h.Programs
	h.Programs = rig.Programs(releases.Since(t, "0.4.0")[0].Bin(t))
	h.repairDeletedFilm()
	h.ctl("fsck", "--rebuild")
	h.Programs = today
	if h.serve().do(200, "GET", "photos/film", "").Body == film {
		t.Fatal("0.4.0 has not harmed the film")
	}
	page, err := os.ReadFile("../../docs/reference/upgrades.md")
	must.Succeed(t, err)
	_, section, _ := strings.Cut(string(page), "### Objects that a repair may have harmed")
	// Run the section's first code block, whose lines are indented.
	shell := h.Shell(regexp.MustCompile("(?m:^    .*\n)+").FindString(section))
	if out := h.run(shell); !regexp.MustCompile(`^belongs to ."film." of bucket \w+"\n$`).MatchString(out) {
		t.Errorf("the commands print %q", out)
	}
}
