//go:build linux

package backup

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// flip changes one bit in the byte at offset at of a file.
func flip(t *testing.T, name string, at int) {
	b, err := os.ReadFile(name)
	must.Succeed(t, err)
	b[at] ^= 1
	must.Succeed(t, os.Remove(name)) // The file may be read-only, so replace it.
	harness.WriteFile(t, name, string(b))
}

// TestDamagedContentHeals damages the contents of one object in the repository. Verification and
// restores must report the damage, and the next backup must repair it.
func TestDamagedContentHeals(t *testing.T) {
	h, repo, want := backedUp(t)
	first := h.snapshots(repo)[0]
	h.run(h.verifyCommand(repo, "--sample", "2%"))

	// Find the large object in the repository by its first 32 bytes. photos/copy has the same
	// contents.
	for name, text := range filesOf(t, repo.name+"/contents") {
		if at := strings.Index(text, content("large", 32)); at >= 0 {
			flip(t, name, at)
		}
	}
	report := h.exits(1, "photos/holiday/large", h.verifyCommand(repo))
	if !strings.Contains(report, "photos/copy") || strings.Contains(report, "holiday/small") {
		t.Error("the report must name the object and its copy, and no other")
	}

	// A full restore fails, unless it may skip the damaged objects. All other objects are then
	// intact.
	partial := newHost(t)
	partial.exits(1, "(?s)damaged.*--skip-damaged", partial.restoreCommand(repo))
	out, _ := partial.restoreCommand(repo, "--skip-damaged").CombinedOutput()
	if !strings.Contains(string(out), "photos/copy") {
		t.Errorf("the restore does not name what it skips: %s", out)
	}
	partial.serve()
	for _, target := range []string{"photos/holiday/large", "photos/copy"} {
		// Ignore the error of try, because the status may be 404 or 410.
		if r, _ := partial.try(404, "GET", target, ""); r.Status != 404 && r.Status != 410 {
			t.Errorf("the damaged object %s has the status %d", target, r.Status)
		}
		partial.delete(target)
	}
	partial.shows(want.without("photos/holiday/large").without("photos/copy"))

	// A restore into the running store must not replace an object with damaged contents.
	h.put("photos/copy", "newer")
	h.exits(1, "damaged", h.bucketCommand(repo, "photos/copy"))
	h.wantContent("photos/copy", "newer")

	// The store still has the right bytes, so the next backup repairs the first snapshot too.
	if made := h.backUp(repo); made.Healed == 0 || made.Lost != 0 {
		t.Errorf("the next backup heals nothing: %+v", made)
	}
	h.run(h.verifyCommand(repo))
	h.restores(want, repo, "--at", first)
}

// TestAnyFileHeals checks that verification notices a damaged file in the repository, and that the
// next backup repairs it. It takes the largest file of each kind, and damages it in three ways: by
// a flipped bit, by removal and by truncation.
func TestAnyFileHeals(t *testing.T) {
	h, original, want := backedUp(t)
	first := h.snapshots(original)[0]
	// The kinds are directories of the repository. The directory "points" has the snapshots.
	for _, kind := range []string{"contents", "names", "points", "header"} {
		for way, damage := range map[string]func(name, text string){
			"flipped": func(name, text string) { flip(t, name, len(text)/3) },
			"removed": func(name, _ string) { must.Succeed(t, os.Remove(name)) },
			"cut": func(name, text string) {
				must.Succeed(t, os.Remove(name))
				harness.WriteFile(t, name, text[:len(text)/2])
			},
		} {
			t.Logf("a file of %s is %s", kind, way)

			// Each case damages a fresh copy of the repository.
			repo := newDirectory(t)
			must.Succeed(t, os.CopyFS(repo.name, os.DirFS(original.name)))
			files := filesOf(t, filepath.Join(repo.name, kind))
			name := slices.MaxFunc(slices.Sorted(maps.Keys(files)),
				func(a, b string) int { return len(files[a]) - len(files[b]) })
			damage(name, files[name])

			// The repository has two copies of each file that holds no contents, so a restore can
			// use the intact one.
			hasSecondCopy := kind != "contents"
			if hasSecondCopy && way == "flipped" {
				h.restores(want, repo)
			}

			// A file that lacks one of its two copies does not count as damage, because a killed
			// backup can also leave only one copy.
			const incomplete = "lack their second copy"
			if hasSecondCopy && way == "removed" {
				h.exits(0, incomplete, h.verifyCommand(repo))
			} else {
				h.exits(1, "damaged", h.verifyCommand(repo))
			}
			h.backUp(repo)
			if report := harness.RunCombined(t, h.verifyCommand(repo)); strings.Contains(report, incomplete) {
				t.Errorf("after the next backup: %s", report)
			}
			// The repair of the contents must make the first snapshot usable again.
			if kind == "contents" {
				h.restores(want, repo, "--at", first)
			}
		}
	}
}
