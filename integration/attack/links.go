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

// plantLinks plants symbolic links in the store of a server that is stopped, and starts it: one for
// each kind of file and directory there, and some that the server will make next. It may refuse to
// start, but it must not change anything that the links point to.
func plantLinks(c config, _ *server) (t tally, err error) {
	err = c.withServer(func(s *server) (err error) {
		t, err = s.plantEach()
		return err
	})
	return t, err
}

func (s *server) plantEach() (t tally, err error) {
	s.Serve()
	s.Stop()
	original := s.Path("original")
	if err := os.Rename(s.Dir, original); err != nil {
		return t, err
	}
	var places []string
	kinds := map[string]bool{}
	err = filepath.WalkDir(original, func(path string, _ fs.DirEntry, err error) error {
		kind := numbers.ReplaceAllString(strings.TrimPrefix(path, original), "#")
		if kind != "" && !kinds[kind] {
			kinds[kind] = true
			places = append(places, path)
		}
		return err
	})
	if err != nil {
		return t, err
	}
	// What the server makes at its next start.
	next := original + "/services/1000000000000000/gen/0000000002"
	for _, place := range append(places, next, next+".claim", "") {
		t.sent++
		if out, err := exec.Command("cp", "-a", original, s.Dir).CombinedOutput(); err != nil {
			return t, fmt.Errorf("cp: %w: %s", err, out)
		}
		changed, err := s.plant(strings.TrimPrefix(place, original))
		if err := errors.Join(err, os.RemoveAll(s.Dir), os.RemoveAll(s.Path("outside"))); err != nil {
			return t, fmt.Errorf("link at %s: %w", place, err)
		}
		if changed != "" {
			t.unexpected = append(t.unexpected, fmt.Sprintf("link at %s: the server changed %s", place, changed))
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

// plant moves a file or directory out of the store, and starts the server with a link at its place.
// If there is none, the link is to an empty directory. Without a name there is no link, and the
// server must start. plant returns what the server has changed outside.
func (s *server) plant(name string) (changed string, err error) {
	if name == "" {
		return "", s.startAndStop()
	}
	outside := s.Path("outside")
	place := s.Dir + name
	err = os.Rename(place, outside)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.Mkdir(outside, 0o700)
	}
	if err := errors.Join(err, os.Symlink(outside, place)); err != nil {
		return "", err
	}
	before, err := contents(outside)
	if err != nil {
		return "", err
	}
	_ = s.startAndStop() // it may refuse to start or to work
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

// contents returns the text of all files below a path. Directories have none.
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
