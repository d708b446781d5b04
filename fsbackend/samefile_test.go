package fsbackend_test

import (
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
)

// TestSameFile checks that a file that is opened twice counts as the same file, and that a new file
// with the name of a removed one does not.
func TestSameFile(t *testing.T) {
	t.Parallel()
	disk, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	counted, _ := fsbackend.Count(disk)
	for name, fsys := range map[string]fsbackend.FS{"disk": disk, "counted": counted, "memory": memfs.New()} {
		// keep returns a file that was just opened, and keeps it open until the test ends.
		keep := func(f fsbackend.File, err error) fsbackend.File {
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = f.Close() })
			return f
		}
		first := keep(fsys.Create(name))
		if same, err := fsbackend.SameFile(first, keep(fsys.OpenRead(name))); !same || err != nil {
			t.Errorf("%s: opened again: %t, %v", name, same, err)
		}
		if err := fsys.Remove(name); err != nil {
			t.Fatal(err)
		}
		if same, err := fsbackend.SameFile(first, keep(fsys.Create(name))); same || err != nil {
			t.Errorf("%s: created again: %t, %v", name, same, err)
		}
	}
}
