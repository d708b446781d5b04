//go:build linux

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"ostor/integration/internal/harness"
)

var numbers = regexp.MustCompile(`[0-9a-f]{8,}|[0-9]+`)

// plantLinks checks that the server does not follow symbolic links out of its store. It replaces
// one file or directory of a stopped store with a link, and starts the server. It does that for
// each kind of file and directory there, and for some that the server will create next. The server
// may refuse to start, but it must not change anything that a link points to.
func plantLinks(c config, _ *server) (t tally, err error) {
	err = c.withServer(func(s *server) (err error) {
		t, err = s.plantEach()
		return err
	})
	return t, err
}

// plantEach creates a store, and then tries a symbolic link in place of each kind of file in it.
// Each try starts from a fresh copy of that store.
func (s *server) plantEach() (t tally, err error) {
	s.Serve()
	s.Stop()
	original := s.Path("original")
	if err := os.Rename(s.Dir, original); err != nil {
		return t, err
	}
	// Choose one path of each kind. Paths that differ only in their numbers are of the same kind.
	var paths []string
	kinds := map[string]bool{}
	err = filepath.WalkDir(original, func(path string, _ fs.DirEntry, err error) error {
		kind := numbers.ReplaceAllString(strings.TrimPrefix(path, original), "#")
		if kind != "" && !kinds[kind] {
			kinds[kind] = true
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		return t, err
	}

	// Also try the names that the server creates at its next start: the directory and the claim of
	// a service's second generation. The last, empty path plants no link, and shows that the copy
	// itself starts.
	next := original + "/services/1000000000000000/gen/0000000002"
	for _, path := range append(paths, next, next+".claim", "") {
		t.sent++
		if out, err := exec.Command("cp", "-a", original, s.Dir).CombinedOutput(); err != nil {
			return t, fmt.Errorf("cp: %w: %s", err, out)
		}
		changed, err := s.plant(strings.TrimPrefix(path, original))
		if err := errors.Join(err, os.RemoveAll(s.Dir), os.RemoveAll(s.Path("outside"))); err != nil {
			return t, fmt.Errorf("link at %s: %w", path, err)
		}
		if changed != "" {
			t.unexpected = append(t.unexpected, fmt.Sprintf("link at %s: the server changed %s", path, changed))
		}
	}
	return t, nil
}

// startAndStop returns an error unless the server gets ready and stops cleanly.
func (s *server) startAndStop() error {
	p := harness.Start(s.t, s.ServeCommand(), syscall.SIGKILL)
	defer p.Kill()
	if _, err := p.WaitServed(timeout); err != nil {
		return err
	}
	return p.Stop(syscall.SIGTERM, timeout)
}

// plant moves the named file or directory out of the store, puts a symbolic link in its place, and
// starts the server. If the name does not exist, the link points to an empty directory. plant
// returns the name of a file that the server has changed outside of the store, "the directory" if
// files have vanished there, or "" if nothing has changed. With an empty name it plants no link,
// and the server must start.
func (s *server) plant(name string) (changed string, err error) {
	if name == "" {
		return "", s.startAndStop()
	}
	outside := s.Path("outside")
	link := s.Dir + name
	err = os.Rename(link, outside)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.Mkdir(outside, 0o700)
	}
	if err := errors.Join(err, os.Symlink(outside, link)); err != nil {
		return "", err
	}
	before, err := contents(outside)
	if err != nil {
		return "", err
	}

	// Start the server, and compare what the link points to with what was there before.
	_ = s.startAndStop() // the server may refuse to start or to work
	after, err := contents(outside)
	for name, text := range after {
		if old, ok := before[name]; !ok || old != text {
			changed = name
		}
	}
	if len(after) < len(before) {
		changed = "the directory"
	}
	return changed, err
}

// contents returns the text of all files below root, by path. A directory has an empty text.
func contents(root string) (map[string]string, error) {
	all := map[string]string{}
	return all, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			all[path] = ""
			return err
		}
		b, err := os.ReadFile(path)
		all[path] = string(b)
		return err
	})
}
