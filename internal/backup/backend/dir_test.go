package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"ostor/internal/testkit/longtest"
)

// TestRootWritesForOwner lets several writers make the same directories at once, in a repository
// of another user. All files must belong to that user. In half of the rounds, a killed writer has
// left empty directories that belong to root.
func TestRootWritesForOwner(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 4711
	for round := range longtest.Size(t, 10, 100) {
		dir := t.TempDir()
		if err := os.Chown(dir, user, user); err != nil {
			t.Fatal(err)
		}
		if round%2 == 1 {
			if err := errors.Join(os.Mkdir(dir+"/"+Unfinished, 0o700), os.Mkdir(dir+"/a", 0o700)); err != nil {
				t.Fatal(err)
			}
		}
		var writers sync.WaitGroup
		for i := range 8 {
			writers.Go(func() {
				if _, err := Dir(dir).Write(t.Context(), fmt.Sprint("a/b/", i), nil); err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		if err := filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
			if err == nil && info.Sys().(*syscall.Stat_t).Uid != user {
				t.Errorf("%s belongs to root", name)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
}
