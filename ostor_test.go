package ostor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/internal/testkit/storetest"
)

// smallStore returns the settings of a store with one name server and one object server, and its
// directory, which does not exist yet.
func smallStore(t *testing.T) (c daemon.Config, dir string) {
	return storetest.Config(t), filepath.Join(t.TempDir(), "s3")
}

// startStore starts a store for the time of a test.
func startStore(t *testing.T, c daemon.Config, dir string) *Server {
	t.Helper()
	s3, err := Start(t.Context(), Options{Dir: dir, Config: &c, OnLost: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s3.Close(); err != nil {
			t.Error(err)
		}
	})
	return s3
}

// TestStartWithoutItsFiles checks that a start fails if the files of a store that this host has
// served are gone. It must not create a new store in their place, unless --new is given.
func TestStartWithoutItsFiles(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	serve := func() (fresh bool, err error) {
		t.Helper()
		s3, err := Start(t.Context(), Options{Dir: dir, Config: &c})
		if err != nil {
			return false, err
		}
		return s3.NewVolume, s3.Close()
	}
	if fresh, err := serve(); err != nil || !fresh {
		t.Fatalf("first start: fresh %t, %v", fresh, err)
	}
	// Leave an empty directory, as an unmount does.
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := serve(); err == nil || !strings.Contains(err.Error(), "--new") {
		t.Errorf("the store is missing: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v was made in its place, %v", left, err)
	}

	// With --new, the empty directory gets a new store.
	c.New = true
	if fresh, err := serve(); err != nil || !fresh {
		t.Errorf("with --new: fresh %t, %v", fresh, err)
	}

	// When the first store is back, it is served without --new.
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
	c.New = false
	if fresh, err := serve(); err != nil || fresh {
		t.Errorf("the store is back: fresh %t, %v", fresh, err)
	}
}

// TestCheckContent checks which entries a directory may have if it is to be served as a store.
func TestCheckContent(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		files []string
		ok    bool
	}{
		{"empty", nil, true},
		{"an interrupted first start", []string{"control", "services"}, true},
		{"a volume beside other files", []string{"volumes", "notes.txt"}, true},
		{"files of something else", []string{"Documents"}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for _, f := range tc.files {
				if err := os.Mkdir(filepath.Join(dir, f), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			const bucketDirs = false
			if err := new(daemon.Config).CheckContent(dir, bucketDirs); (err == nil) != tc.ok {
				t.Errorf("got %v", err)
			}
		})
	}
}
