//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// TestMinIOImageCopiesAsMC runs the upload commands that the start scripts of containers use, once
// with MinIO's client mc and once with ostor's imitation of it. The same objects must arrive. In
// the commands, T stands for the target bucket.
func TestMinIOImageCopiesAsMC(t *testing.T) {
	w := newTwin(t).start("ostor")
	// ostor behaves as mc if it is called by that name.
	own := filepath.Join(t.TempDir(), "mc")
	must.Succeed(t, os.Symlink(programs(t).Path("ostor"), own))
	// Add unusual sources: an empty and a hidden file, a name with special characters, symbolic
	// links to a file, to a directory and to nothing, and an empty directory.
	must.Succeed(t, os.CopyFS(w.Dir+"/src", fstest.MapFS{"empty": {}, ".hidden": {}, "ä +%#?.MOV": {Data: []byte("x")},
		"link.md": {Data: []byte("a.txt"), Mode: os.ModeSymlink}, "linked": {Data: []byte("dir"), Mode: os.ModeSymlink},
		"broken": {Data: []byte("nothing"), Mode: os.ModeSymlink}, "nothing-inside": {Mode: os.ModeDir}}))
	for i, line := range []string{"cp src/a.txt T", "cp src/a.txt T/new.png", "cp src/a.txt T//new/",
		"cp src/a.txt T/old",
		"cp src/a.txt src/link.md T/old", "cp src/a.txt src/link.md T/new", "cp src T/", "cp missing T/",
		"cp src/a.txt T-missing/", "cp -r src/dir T", "cp --recursive ./src/ T/new", "cp -r src/dir/. T/new/",
		"cp -r src/a.txt T/new", "cp -r src/dir src/a.txt T/new/", "cp -r src/linked/ T", "cp -r src/nothing-inside T",
		"cp --attr Cache-Control=max-age=9;room=12;Content-Type=a/b --tags a=b src/a.txt T", "mirror src T/new",
		"mirror src/dir T/old", "mirror --overwrite src/dir/ T/old", "mirror src/a.txt T"} {
		var got [2]string // the results of the real mc and of ostor's mc
		// Each program gets its own bucket, which already has the object old/b.csv. A result says
		// whether the command has succeeded, and lists the objects afterwards.
		for j := range got {
			bucket := fmt.Sprintf("s/box-%d-%d", i, j)
			w.do("mb "+bucket, "cp src/a.txt "+bucket+"/old/b.csv")
			cmd := w.mc(strings.Replace(line, " T", " "+bucket, 1))
			if useOstor := j == 1; useOstor {
				cmd.Path = own
				cmd.Args[0] = own
			}
			got[j] = fmt.Sprintln("succeeds:", cmd.Run() == nil)
			for text := range strings.Lines(harness.Run(t, w.mc("stat --json --recursive "+bucket+"/"))) {
				var o struct {
					Name, ETag string
					Metadata   map[string]string
				}
				must.Succeed(t, json.Unmarshal([]byte(text), &o))
				bucketName := bucket[2:] // without the alias "s/"
				got[j] += fmt.Sprintln(strings.TrimPrefix(o.Name, bucketName), o.ETag, o.Metadata)
			}
		}
		if got[0] != got[1] {
			t.Errorf("mc %s: got\n%swant\n%s", line, got[1], got[0])
		}
	}
}
