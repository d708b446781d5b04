package inspect

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/fsbackend/btree"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/storetest"
	"ostor/internal/text/escape"
	"ostor/pools"
)

func TestMain(m *testing.M) { storetest.Main(m) }

const nsID, osID = storetest.NameServer, storetest.ObjectServer

var check, dump = Options{Check: true}, Options{}

// run returns the output of an inspection. Damage is an error.
func run(t *testing.T, o Options, paths ...string) (string, error) {
	t.Helper()
	var out strings.Builder
	s, err := Run(t.Context(), &out, paths, o)
	if err != nil {
		return out.String(), err
	}
	return out.String(), s.Err()
}

// TestCleanDirectoryPasses checks that an intact store has no damage and no unknown files, and that
// the check changes nothing.
func TestCleanDirectoryPasses(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	before := digest(t, dir)
	out, err := run(t, check, dir)
	if err != nil {
		t.Fatalf("check: %v\n%s", err, out)
	}
	for _, want := range []string{"service id=" + nsID, "service id=" + osID, "can be a file that is being written",
		"damages=0", "entries_in_tree="} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if strings.Contains(out, "unknown file") {
		t.Errorf("a file of ours is not known:\n%s", out)
	}
	if after := digest(t, dir); after != before {
		t.Error("check changed the directory")
	}
}

// digest lists the name, size, time and mode of all files below dir, so that any change shows.
func digest(t *testing.T, dir string) string {
	t.Helper()
	var s strings.Builder
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		st, err := d.Info()
		if err == nil {
			fmt.Fprintln(&s, p, st.Size(), st.ModTime().UnixNano(), st.Mode())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return s.String()
}

// TestDumpSaysWhatIsThere checks that the dump of a store has a line for each kind of item, and
// does not show the cluster key in any spelling.
func TestDumpSaysWhatIsThere(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	out, err := run(t, dump, dir)
	if err != nil {
		t.Fatalf("dump: %v", err)
	}
	for _, want := range []string{
		"manifest generation=1 home=1", "claim service=" + nsID + " generation=2",
		"release service=" + osID + " generation=1", "owner service=" + osID,
		"volume id=", "name-server id=" + nsID + " slots=4096", "object-server id=" + osID, "host id=", "secret text=",
		"segment home=", "record lsn=", `\x01`, `bucket \"photos\"`, "etag \\\"" + storetest.ETag + "\\\"",
		"crc32c", "page id=",
		"type=leaf", "entry key=", "root slot=",
		"deleted, has clones", fmt.Sprintf("clone with the bytes %d+%d of object", 130<<10, 70<<10), "has 1 clones",
		"pool service=" + osID, "block number=0 object=", fmt.Sprintf("object_bytes=%d", storetest.BigBytes),
		"region 0 of",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("dump lacks %q", want)
		}
	}
	key, err := os.ReadFile(filepath.Join(dir, "control", "cluster.key"))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(out, string(key)) || strings.Contains(out, fmt.Sprintf("%x", key)) ||
		strings.Contains(out, fmt.Sprintf("%q", key)) {
		t.Error("dump shows the cluster key")
	}
}

// TestFlippedByteIsFound flips one byte in each kind of file, and checks that the damage is
// reported at the right offset.
func TestFlippedByteIsFound(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		pattern string
		off     int64 // the offset of the flipped byte
		at      int64 // the reported offset
		lone    bool  // the check also finds the damage in a copy of the file outside of the store
	}{
		{"segment header", "services/" + nsID + "/gen/*/log-*", 20, 0, true},
		{"manifest", "services/" + nsID + "/gen/*/manifest", 30, 0, true},
		{"manifest of object server", "services/" + osID + "/gen/*/manifest", 60, 0, true},
		{"owner", "services/" + nsID + "/gen/*/owner", 40, 0, true},
		{"claim", "services/" + nsID + "/gen/*.claim", 30, 0, true},
		{"release", "services/" + osID + "/gen/*.release", 50, 0, true},
		// A slot in the ring of roots has 4096 bytes, and its second copy of the root begins at
		// byte 2048. The next two cases damage the second slot.
		{"first copy of a root", "services/" + nsID + "/gen/*/roots", 4096 + 40, 4096, true},
		{"second copy of a root", "services/" + nsID + "/gen/*/roots", 4096 + 2048 + 40, 4096 + 2048, true},
		{"system block", "services/" + osID + "/gen/*/pool-*", 100, 0, true},
		{"volume", "volumes/*/*", 3000, 0, true},
		{"id file", "services/" + nsID + "/volume", 16, 0, false},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir := storetest.Copy(t)
			name := storetest.First(t, dir, tc.pattern)
			storetest.Flip(t, name, tc.off)
			wantDamage(t, name, tc.at, dir, name)
			if !tc.lone {
				return
			}
			b, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			lone := filepath.Join(t.TempDir(), filepath.Base(name))
			if err := os.WriteFile(lone, b, 0o600); err != nil {
				t.Fatal(err)
			}
			// Check the copy, which is outside of the store. For the copy of a volume descriptor,
			// the check must fail but need not name the offset, because the file's name alone does
			// not show its kind.
			if filepath.Dir(filepath.Dir(name)) != filepath.Join(dir, "volumes") {
				wantDamage(t, lone, tc.at, lone)
			} else if _, err := run(t, check, lone); err == nil {
				t.Error("a damaged copy passes")
			}
		})
	}
}

// wantDamage runs check on paths. It must report damage at an offset of a file.
func wantDamage(t *testing.T, name string, off int64, paths ...string) {
	t.Helper()
	for _, p := range paths {
		out, err := run(t, check, p)
		if err == nil {
			t.Errorf("check %s passes:\n%s", p, out)
			continue
		}
		if want := fmt.Sprintf("%s+%d DAMAGE ", name, off); !strings.Contains(out, want) {
			t.Errorf("check %s lacks %q:\n%s", p, want, out)
		}
	}
}

// offsetOf returns the offset of the first line of a dump that holds all words.
func offsetOf(t *testing.T, name string, words ...string) int64 {
	t.Helper()
	out, err := run(t, Options{JSON: true}, name)
	if err != nil {
		t.Fatal(err)
	}
next:
	for _, l := range strings.Split(out, "\n") {
		for _, w := range words {
			if !strings.Contains(l, w) {
				continue next
			}
		}
		var v struct{ Offset int64 }
		if err := json.Unmarshal([]byte(l), &v); err != nil {
			t.Fatal(err)
		}
		return v.Offset
	}
	t.Fatalf("dump of %s has no line with %q", name, words)
	return 0
}

// TestFlippedRecordIsFound checks that a flipped byte in the first record of a log segment is
// reported at that record's offset.
func TestFlippedRecordIsFound(t *testing.T) {
	t.Parallel()
	for _, id := range []string{nsID, osID} {
		dir := storetest.Copy(t)
		name := storetest.First(t, dir, "services/"+id+"/gen/*/log-*")
		// Choose a segment with many records, so that later ones show that the first was durable.
		for _, l := range storetest.Glob(t, filepath.Join(dir, "services", id, "gen", "*", "log-*")) {
			if out, _ := run(t, dump, l); strings.Count(out, " record ") > 10 {
				name = l
			}
		}
		off := offsetOf(t, name, `"kind":"record"`)
		// The first record, store.Begin, is short. A small offset keeps the flipped byte inside of
		// it.
		storetest.Flip(t, name, off+40)
		wantDamage(t, name, off, name)
	}
}

// TestFlippedPageIsFound checks that a flipped byte in a leaf is reported, whether the check is
// given the store, the service, the generation or the file.
func TestFlippedPageIsFound(t *testing.T) {
	t.Parallel()
	for _, id := range []string{nsID, osID} {
		dir := storetest.Copy(t)
		name := storetest.First(t, dir, "services/"+id+"/gen/*/tree-*")
		off := offsetOf(t, name, `"type":"leaf"`)
		// Flip a byte near the end of the page. The damage must be reported at the page's start.
		storetest.Flip(t, name, off+btree.PageBytes-10)
		wantDamage(t, name, off, dir, filepath.Join(dir, "services", id), filepath.Dir(name), name)
	}
}

// TestFlippedPayloadIsFound checks that a flipped byte in the first block of each pool file is
// reported at that block's offset.
func TestFlippedPayloadIsFound(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	for _, name := range storetest.Glob(t, filepath.Join(dir, "services", osID, "gen", "*", "pool-*")) {
		off := offsetOf(t, name, `"kind":"block"`)
		storetest.Flip(t, name, off+100)
		wantDamage(t, name, off, dir, name)
	}
}

// TestTruncatedFilesAreFound cuts each kind of file to several sizes, and checks that the damage is
// reported.
func TestTruncatedFilesAreFound(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "checks many copies of a store")
	for _, pattern := range []string{"services/" + nsID + "/gen/*/log-*", "services/" + nsID + "/gen/*/manifest",
		"services/" + nsID + "/gen/*/roots", "services/" + nsID + "/gen/*/tree-*",
		"services/" + osID + "/gen/*/pool-*", "services/" + nsID + "/gen/*/owner", "services/" + nsID + "/gen/*.claim",
		"volumes/*/*"} {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			dir := storetest.Copy(t)
			name := storetest.First(t, dir, pattern)
			st, err := os.Stat(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, size := range []int64{st.Size() - 1, st.Size() / 2, 50} {
				// Cut off at least half of a pool file, because its last bytes may belong to no
				// object.
				if strings.Contains(name, "pool-") && size > 50 {
					size = st.Size() / 2
				}
				if err := os.Truncate(name, size); err != nil {
					t.Fatal(err)
				}
				out, err := run(t, check, dir)
				// The report names the location of damage as FILE+OFFSET.
				if err == nil || !strings.Contains(out, name+"+") || !strings.Contains(out, " DAMAGE ") {
					t.Errorf("truncated to %d bytes: %v\n%s", size, err, out)
				}
			}
		})
	}
}

func TestMissingFilesAreFound(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"services/" + nsID + "/gen/*/tree-*", "services/" + osID + "/gen/*/pool-*",
		"services/" + nsID + "/gen/0000000002/manifest"} {
		dir := storetest.Copy(t)
		name := storetest.First(t, dir, pattern)
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
		if out, err := run(t, check, dir); err == nil || !strings.Contains(out, "DAMAGE") {
			t.Errorf("without %s: %v\n%s", name, err, out)
		}
	}
}

// TestUnknownFilesAreTold checks that a foreign file in a store causes a note, and is no damage.
func TestUnknownFilesAreTold(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	name := filepath.Join(dir, "services", nsID, "gen", "strange")
	if err := os.WriteFile(name, []byte("hello"), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := run(t, check, dir)
	if err != nil || !strings.Contains(out, name+"+0 note text=\"unknown file") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestForeignText checks that a file name with control characters is escaped, and cannot forge
// another line.
func TestForeignText(t *testing.T) {
	t.Parallel()
	const evil = "a\x1b[31m\nforged\u009b\u202e"
	var b strings.Builder
	r := newReport(&b, Options{})
	r.note(evil, 0, "unknown file")
	r.flush()
	line := strings.TrimSuffix(b.String(), "\n")
	if !strings.Contains(line, escape.Line(evil)) || strings.ContainsAny(line, "\x1b\n") {
		t.Errorf("printed %q", line)
	}
}

// TestBlankBlocks truncates a pool file after its headers. A check of the whole service must report
// damage. A check of the file alone cannot know that objects need the blocks.
func TestBlankBlocks(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	name := storetest.First(t, dir, "services/"+osID+"/gen/*/pool-*")
	alone := filepath.Join(t.TempDir(), "pool")
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	sys, err := pools.DecodeSystem(b[:pools.SystemBytes])
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range []string{name, alone} {
		if err := os.WriteFile(to, b[:sys.Geometry.BlockOffset(sys.File.Pool, 0)], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := run(t, check, alone); err != nil || !strings.Contains(out, "without any payload") {
		t.Errorf("the file by itself: %v\n%s", err, out)
	}
	if out, err := run(t, check, dir); err == nil || !strings.Contains(out, " DAMAGE ") {
		t.Errorf("the file in its service: %v\n%s", err, out)
	}
}
