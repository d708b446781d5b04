package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/base/hostdisk"
	"ostor/internal/cli"
)

// ownerError is a lack of permission, with the command that ends it.
type ownerError struct {
	cause  error
	advice string
}

func (e *ownerError) Error() string { return e.cause.Error() + "\n" + e.advice }
func (e *ownerError) Unwrap() error { return e.cause }

// ExplainOwner adds the command that helps to an error, if permission was denied and files of the
// store in dir or of this host belong to another user. It returns other errors as they are.
func ExplainOwner(err error, c Config, dir string) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if earlier, ok := errors.AsType[*ownerError](err); ok {
		err = earlier.cause // its advice may be for a part of the volume
	}
	advice := ownerAdvice(os.Geteuid(), os.Getegid(), dir, c.Local, c.Run)
	if advice == "" {
		return err
	}
	return &ownerError{err, advice}
}

// AddSentence adds a sentence to an error. After advice that ends with a command, the sentence gets
// a line of its own, so that the command can be copied.
func AddSentence(err error, sentence string) error {
	if strings.Contains(err.Error(), "\n") {
		return fmt.Errorf("%w\n%s", err, sentence)
	}
	return fmt.Errorf("%w. %s", err, sentence)
}

// ownerAdvice says how a user gets the directories that belong to another user, or "" if there
// are none.
func ownerAdvice(user, group int, dirs ...string) string {
	var found []string
	commands := ""
	other := -1
	for _, dir := range dirs {
		abs, err := filepath.Abs(dir)
		if dir == "" || err != nil || slices.ContainsFunc(found, func(d string) bool { return within(abs, d) }) {
			continue
		}
		if parent := hostdisk.NearestExisting(abs); parent != abs {
			if owner := ownerOf(parent); owner != user && !mayCreateIn(parent) {
				found = append(found, abs)
				other = owner
				commands += fmt.Sprintf("\n  install -d -m 700 -o %d -g %d %s", user, group, cli.Quote(abs))
			}
			continue
		}
		if target, err := filepath.EvalSymlinks(abs); err == nil {
			abs = target // chown -R does not follow a link
		}
		if owner := otherOwner(abs, user); owner >= 0 {
			found = append(found, abs)
			other = owner
			commands += fmt.Sprintf("\n  chown -R %d:%d %s", user, group, cli.Quote(abs))
		}
	}
	if commands == "" {
		return ""
	}
	return fmt.Sprintf("ostor runs as user %d, but needs files of user %d. Start it as that user, or run this as "+
		"root (for a container: on its host, with the path of the volume there):%s", user, other, commands)
}

// otherOwner returns the owner of the first file in or below dir that is not the user's, or -1. It
// also returns -1 for a directory that all users share, such as /tmp: nobody should be told to take
// that.
func otherOwner(dir string, user int) int {
	other := -1
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return fs.SkipDir
		}
		st, _ := e.Info()
		switch {
		case st == nil: // removed meanwhile
		case path == dir && st.Mode()&fs.ModeSticky != 0:
			return fs.SkipAll
		case path != dir && fsbackend.IsClutter(e.Name()):
			if e.IsDir() {
				return fs.SkipDir
			}
		case userOf(st) != user:
			other = userOf(st)
			return fs.SkipAll
		}
		return nil
	})
	return other
}
